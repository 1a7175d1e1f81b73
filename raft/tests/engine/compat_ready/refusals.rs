//! Input that makes no sense. Each mistake has its own error, and changes nothing.

use bytes::Bytes;
use squall_raft::compat::ready::{OperatorError, RawNode, SnapshotError, Ticks};
use squall_raft::config::Config;
use squall_raft::core::RequestError;
use squall_raft::core::handover::HandoverError;
use squall_raft::membership::{Change, ChangeError, Configuration, ConfigurationError};
use squall_raft::types::{ClusterId, LogIndex, NodeId};

const LEARNER: NodeId = NodeId(2);
const STRANGER: NodeId = NodeId(9);

fn node(voters: &[u64]) -> RawNode {
    let voters =
        Configuration::of_voters(voters.iter().copied().map(NodeId)).expect("distinct voters");
    let mut config = Config::new(ClusterId(7), NodeId(1), voters);
    config.timing = Ticks { election: 10, heartbeat: 1 }.timing();
    config.snapshots.trailing_entries = 0;
    RawNode::start(config, 1).expect("the settings are valid")
}

fn settle(node: &mut RawNode) {
    while node.has_ready() {
        let ready = node.ready();
        node.advance(ready);
    }
}

/// A leader that is the only voter, beside a learner. Its log has a no-op and the learner's entry.
fn leader() -> RawNode {
    let mut node = node(&[1]);
    node.campaign().expect("nobody leads");
    settle(&mut node);
    node.change(Change::default().learner(LEARNER)).expect("it leads");
    settle(&mut node);
    assert!(node.next_outcome().is_some());
    node
}

/// Checks that a call fails, and leaves the node as it was.
fn refused<T, E>(node: &mut RawNode, call: impl FnOnce(&mut RawNode) -> Result<T, E>) -> E {
    let before = node.core().clone();
    let Err(why) = call(node) else { panic!("it was accepted") };
    assert_eq!(*node.core(), before);
    assert!(!node.has_ready(), "nothing to persist, to send or to apply");
    assert_eq!(node.next_outcome(), None, "the caller knows the outcome already");
    why
}

#[test]
fn a_change_that_makes_no_sense_is_refused_with_its_reason() {
    let mut node = leader();
    let change = Change::default;
    for (change, why) in [
        (change(), ChangeError::Nothing),
        (change().voter(NodeId(1)).learner(LEARNER), ChangeError::Nothing),
        (change().without(STRANGER), ChangeError::NoMember(STRANGER)),
        (change().voter(STRANGER).voter(STRANGER), ChangeError::Twice(STRANGER)),
        (change().voter(LEARNER).without(LEARNER), ChangeError::Twice(LEARNER)),
        (change().without(NodeId(1)), ChangeError::Invalid(ConfigurationError::NoVoters)),
        (
            change().voter(STRANGER).only_if(Configuration::of_voters([NodeId(1)]).unwrap()),
            ChangeError::OtherMembers,
        ),
    ] {
        assert_eq!(refused(&mut node, |node| node.change(change)), OperatorError::Refused(why));
    }

    node.change(change().learner(STRANGER)).unwrap();
    let early = node.change(change().without(LEARNER));
    assert_eq!(
        early,
        Err(OperatorError::Refused(ChangeError::UnderWay)),
        "the entry is not durable"
    );
}

#[test]
fn the_leadership_goes_to_another_voter_only() {
    let mut node = leader();
    for to in [LEARNER, STRANGER, NodeId(1)] {
        let why = refused(&mut node, |node| node.hand_over(Some(to), 10));
        assert_eq!(why, OperatorError::Refused(HandoverError::NoVoter(to)));
    }
    let why = refused(&mut node, |node| node.hand_over(None, 10));
    assert_eq!(why, OperatorError::Refused(HandoverError::Silent));
}

#[test]
fn only_a_leader_takes_orders() {
    let mut node = node(&[1, 2, 3]);
    settle(&mut node);
    let nobody = RequestError::NotLeader { leader: None };
    let change = Change::default().without(NodeId(3));
    assert_eq!(refused(&mut node, |node| node.change(change)), OperatorError::Request(nobody));
    assert_eq!(refused(&mut node, |node| node.hand_over(None, 10)), OperatorError::Request(nobody));
}

#[test]
fn a_snapshot_covers_applied_entries_and_more_than_the_last_one() {
    let mut node = leader();
    let state = || Bytes::from_static(b"state");
    let [nothing, one, two, three] = [0, 1, 2, 3].map(LogIndex);
    let why = refused(&mut node, |node| node.compact(three, state()));
    assert_eq!(why, SnapshotError::NotApplied { found: three, last: two });

    let why = refused(&mut node, |node| node.compact(nothing, state()));
    assert_eq!(why, SnapshotError::NothingNew { found: nothing, newest: nothing });
    node.compact(two, state()).unwrap();
    settle(&mut node);
    for again in [two, one] {
        let why = refused(&mut node, |node| node.compact(again, state()));
        assert_eq!(why, SnapshotError::NothingNew { found: again, newest: two });
    }

    // A committed entry counts when the caller has got it.
    node.propose(state()).unwrap();
    let ready = node.ready();
    node.advance(ready);
    assert_eq!(node.core().commit_index(), three);
    assert_eq!(
        node.compact(three, state()),
        Err(SnapshotError::NotApplied { found: three, last: two })
    );
    assert_eq!(node.ready().committed_entries.len(), 1);
    node.compact(three, state()).unwrap();
}
