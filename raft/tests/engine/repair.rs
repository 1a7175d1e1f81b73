//! Members whose disks have rotted in different places help each other. Messages and disks are
//! moved by hand.
//!
//! The storm covers the same with faults (`sim/scenarios/disks`).

use bytes::Bytes;
use squall_raft::applier::kv::Kv;
use squall_raft::membership::Change;
use squall_raft::message::{Body, Envelope, Message};
use squall_raft::node::request::{Reply, Request};
use squall_raft::observation::Observation;
use squall_raft::process::Input;
use squall_raft::types::{ClusterId, LogId, LogIndex, NodeId, Peer, SessionId, Term};

use crate::group::{ALL, Group};
use crate::member::{Member, command};

/// A leader, and four commands that every member has applied.
fn settled() -> Group {
    let mut group = Group::new(3);
    group.lead(0);
    group.members[0].ask(1, Request::Register);
    group.deliver();
    for (sequence, bytes) in (1..).zip([&b"-first-"[..], b"-second-", b"-third-", b"-fourth-"]) {
        group.members[0].command(2, SessionId(2), sequence, bytes);
        group.deliver();
    }
    group.tick();
    assert_eq!(group.told(2), b"-first--second--third--fourth-");
    group
}

/// Node 3 is gone for ever, and each of the others lacks what the other one has.
#[test]
fn two_disks_that_rotted_in_different_places_lose_nothing() {
    let mut group = settled();
    group.is_down[2] = true;
    group.rot(0, b"-second-");
    group.rot(0, b"-fourth-");
    group.rot(1, b"-first-");
    for at in 0..2 {
        group.restart(at);
    }

    assert_eq!((group.lost(0), group.lost(1)), (vec![4, 6], vec![3]));
    group.leader(60).expect("a leader without damage");
    group.tick();
    for at in 0..2 {
        assert_eq!(
            (group.lost(at), group.told(at)),
            (vec![], &b"-first--second--third--fourth-"[..])
        );
        assert!(
            group.members[at]
                .observed
                .iter()
                .any(|seen| matches!(seen, Observation::Mended { .. }))
        );
        // The payloads are on the disks, too.
        group.restart(at);
        assert_eq!(group.lost(at), []);
    }
}

/// The same entry is damaged on both disks, and node 3 may have it.
#[test]
fn an_entry_that_may_be_committed_is_waited_for() {
    let mut group = settled();
    group.is_down[2] = true;
    for at in 0..2 {
        group.rot(at, b"-third-");
        group.restart(at);
    }
    assert_eq!(group.leader(60), None);
    assert_eq!((group.lost(0), group.lost(1)), (vec![5], vec![5]));
    group.is_down[2] = false;
    group.restart(2);
    group.leader(60).expect("a leader");
    for _ in 0..9 {
        group.tick();
    }
    assert_eq!((group.lost(0), group.lost(1)), (vec![], vec![]));
}

/// Nodes 1 and 2 have written a command each that nobody else got, and both are damaged. Their logs
/// are longer than that of node 3, so they would never vote for it.
#[test]
fn a_command_that_a_quorum_lacks_is_given_up() {
    let mut group = settled();
    group.hears = |body| !matches!(body, Body::Append { .. });
    group.members[0].ask(3, command(SessionId(2), 5, b"-lost-"));
    group.deliver();
    group.is_down[0] = true;
    group.wake(1);
    group.members[1].ask(3, command(SessionId(2), 5, b"-gone-"));
    group.deliver();
    group.rot(0, b"-lost-");
    group.rot(1, b"-gone-");
    (group.is_down, group.hears) = (vec![false; 3], ALL);
    for at in 0..3 {
        group.restart(at);
    }

    assert_eq!((group.lost(0), group.lost(1).len(), group.lost(2)), (vec![7], 1, vec![]));
    let leader = group.leader(90).expect("a leader");
    assert_eq!(group.lost(leader), []);
    group.members[leader].ask(
        4,
        Request::Command {
            session: SessionId(2),
            sequence: 5,
            first_outstanding: 5,
            command: Bytes::from_static(b"-fifth-"),
        },
    );

    group.deliver();
    let answered = |event: &crate::member::Event| {
        matches!(event, crate::member::Event::Replied(4, Reply::Applied { .. }))
    };
    assert!(group.members[leader].events().iter().any(answered));

    for _ in 0..9 {
        group.tick();
    }
    for at in 0..3 {
        assert_eq!(
            (group.lost(at), group.told(at)),
            (vec![], &b"-first--second--third--fourth--fifth-"[..])
        );
    }
}

/// A follower does not vouch for a payload that it lacks, unless the entry is committed.
#[test]
fn a_damaged_entry_is_not_acknowledged() {
    let mut group = settled();
    group.is_down[2] = true;
    group.hears = |body| !matches!(body, Body::Appended { .. } | Body::HeartbeatAck { .. });
    group.members[0].ask(3, command(SessionId(2), 5, b"-fifth-"));
    group.deliver();
    group.rot(1, b"-fifth-");
    group.restart(1);
    assert_eq!(group.lost(1), [7]);

    group.hears = |body| !matches!(body, Body::Entries { .. });
    let committed = |group: &Group| group.members[0].node.core().expect("it runs").commit_index();
    for _ in 0..9 {
        group.tick();
    }

    assert_eq!(committed(&group), LogIndex(6));
    group.hears = ALL;
    for _ in 0..9 {
        group.tick();
    }
    assert!(committed(&group) >= LogIndex(7));
    assert_eq!(group.lost(1), []);
}

/// The member has read the second entry before it rotted. Only the repair of the first one meets
/// this damage.
#[test]
fn a_repair_gets_further_payloads_that_its_segment_has_lost() {
    for cache_bytes in [0, 1 << 20] {
        let mut group = settled();
        group.members[1].config.raft.limits.log_cache_bytes_max = cache_bytes;
        group.rot(1, b"-third-");
        group.restart(1);
        group.hears = |body| !matches!(body, Body::Entries { .. });
        group.tick();
        group.rot(1, b"-first-");
        group.hears = ALL;
        for _ in 0..9 {
            group.tick();
        }

        assert_eq!(
            group.told(1),
            b"-first--second--third--fourth-",
            "with a cache of {cache_bytes} bytes"
        );
        group.restart(1);
        assert_eq!(group.lost(1), []);
    }
}

/// No payload can repair the header of a segment.
#[test]
fn a_member_asks_for_a_snapshot_if_repairs_do_not_help() {
    let mut group = settled();
    group.rot(1, b"-third-");
    group.restart(1);
    group.members[1].files.values_mut().for_each(|bytes| bytes[0] ^= 1);
    for _ in 0..20 {
        group.tick();
    }
    // The leader tries to take one. This state machine has none.
    assert!(
        group.members[0]
            .observed
            .iter()
            .any(|seen| matches!(seen, Observation::SnapshotDropped { .. }))
    );
}

#[test]
fn a_follower_without_room_for_a_repair_asks_for_a_snapshot() {
    let mut group = settled();
    group.rot(1, b"-second-");
    group.restart(1);
    // The next segment fits, and a copy of the damaged one does not.
    group.members[1].room = group.members[1].used() * 5 / 2;
    (0..20).for_each(|_| group.tick());
    assert_eq!((group.members[1].halted, group.lost(1)), (None, vec![4]));
    let has_tried = group.members[0]
        .observed
        .iter()
        .any(|seen| matches!(seen, Observation::SnapshotDropped { .. }));
    assert!(has_tried, "the leader was asked, though its state machine has no snapshots");
}

#[test]
fn the_only_voter_gets_an_entry_from_a_learner() {
    let mut group = Group::new(1);
    group.lead(0);
    group.join(1);
    group.members[0].ask(1, Request::Change(Change::default().learner(NodeId(2))));
    group.members[0].ask(2, Request::Register);
    group.deliver();
    group.members[0].command(3, SessionId(3), 1, b"-first-");
    (0..9).for_each(|_| group.tick());
    group.rot(0, b"-first-");
    group.restart(0);
    assert_eq!(group.lost(0).len(), 1);
    assert_eq!(group.leader(20), Some(0));
}

/// Its votes would restart the others' timers before these ever end.
#[test]
fn a_damaged_member_that_cannot_lead_leaves_campaigns_to_those_of_a_lower_priority() {
    let mut group = settled();
    group.rot(0, b"-first-");
    group.members[0].config.raft.elections.priority = 3;
    group.members[1..].iter_mut().for_each(|member| member.config.raft.elections.priority = 1);
    group.hears = |_| false;
    (0..3).for_each(|at| group.restart(at));
    (0..9).for_each(|_| group.wake(0));
    group.hears = |body| !matches!(body, Body::Entries { .. });
    group.wake(0);
    assert!(matches!(group.leader(60), Some(1 | 2)));
}

/// The leader finds the rot when it reads the entry for another node. Nobody else has it.
#[test]
fn a_snapshot_replaces_an_entry_that_rots_after_it_was_applied() {
    let mut member = Member::new(1, 1, Kv::default());
    member.limit_cache(0);
    member.answers(Request::Register);
    member.answers(command(SessionId(2), 1, b"-first-"));
    member.rot(b"-first-");
    let [from, to] = [2, 1].map(|node| Peer { node: NodeId(node), ..Peer::default() });
    let envelope =
        Envelope { cluster: ClusterId(1), from, to, term: Term(1), ..Envelope::default() };
    let message = Message { envelope, body: Body::RequestEntries { first: LogId::new(1, 3) } };
    member.input(Input::Message { from: from.node, message });
    member.disk_works();
    assert!(member.node.core().expect("it runs").log().is_damaged());
    (0..9).for_each(|_| member.lead());
    assert!(matches!(member.answers(Request::Register), Reply::Registered { .. }));
}
