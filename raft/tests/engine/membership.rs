//! Members come and go. Messages and disks are moved by hand.

use squall_raft::core::role::Role;
use squall_raft::entry::{Entry, Payload};
use squall_raft::membership::{Change, ChangeError, Configuration, ConfigurationError};
use squall_raft::message::Body;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::observation::Observation;
use squall_raft::process::{DiskOp, Input, OpId};
use squall_raft::store::configuration::encode_configuration;
use squall_raft::types::{NodeId, SessionId};

use crate::group::{ALL, Group};
use crate::member::{Event, command};

/// Hears everything but appends that name members.
pub const NO_CHANGES: fn(&Body) -> bool = |body| {
    !matches!(
        body,
        Body::Append { entries, .. }
            if entries.iter().any(|entry| matches!(entry.payload, Payload::Configuration(_)))
    )
};

/// Lets at least this many milliseconds pass.
pub fn pass_ms(group: &mut Group, ms: u64) {
    let until = group.members[0].boot.now.plus_ns(ms * 1_000_000);
    group.deliver();
    while group.members[0].boot.now < until {
        group.tick();
    }
}

/// Lets a member's disk hang in the write of what the first member has just sent. Returns the
/// operations that do not end.
pub fn hang(group: &mut Group, at: usize) -> Vec<(OpId, DiskOp)> {
    let me = group.members[at].config.raft.me.node;
    let (its, others) =
        group.members[0].sent.drain(..).partition(|message| message.envelope.to.node == me);
    group.members[0].sent = others;
    its.into_iter()
        .for_each(|message| group.members[at].input(Input::Message { from: node(1), message }));
    assert!(!group.members[at].disk.is_empty(), "found no write");
    group.members[at].disk.drain(..).collect()
}

/// Three members with a command, of which the first one leads.
fn three() -> Group {
    let mut group = Group::new(3);
    group.lead(0);
    group.members[0].ask(1, Request::Register);
    group.deliver();
    write(&mut group, 1, b"-one-");
    group
}

fn write(group: &mut Group, sequence: u64, bytes: &'static [u8]) {
    let leader = group.leader(99).expect("a leader");
    group.members[leader].ask(2, command(SessionId(2), sequence, bytes));
    group.deliver();
    let events = group.members[leader].events();
    assert!(
        events.iter().any(|event| matches!(event, Event::Replied(2, Reply::Applied { .. }))),
        "{events:?}"
    );
}

/// The answer to a change, after some time.
fn change(group: &mut Group, change: Change) -> Reply {
    let leader = group.leader(99).expect("a leader");
    group.members[leader].events();
    group.members[leader].ask(9, Request::Change(change));
    for _ in 0..40 {
        group.deliver();
        let reply = |event| if let Event::Replied(9, reply) = event { Some(reply) } else { None };
        if let Some(reply) = group.members[leader].events().into_iter().find_map(reply) {
            return reply;
        }
        group.tick();
    }
    panic!("no answer")
}

fn node(id: u64) -> NodeId {
    NodeId(id)
}

fn voters(group: &Group, at: usize) -> Vec<u64> {
    let members = group.members[at].node.core().expect("it runs").membership();
    assert!(!members.is_joint());
    members.voters().iter().map(|node| node.0).collect()
}

fn pass(group: &mut Group, ticks: usize) {
    (0..ticks).for_each(|_| group.tick());
}

#[test]
fn a_new_voter_gets_the_log_first() {
    let mut group = three();
    group.join(3);
    group.is_down[3] = true;
    group.members[0].ask(9, Request::Change(Change::default().voter(node(4))));
    group.deliver();
    pass(&mut group, 9);

    let members = group.members[0].node.core().expect("it runs").membership().clone();
    assert_eq!((members.voters().len(), members.learners()), (3, &[node(4)][..]), "it is silent");
    group.is_down[3] = false;
    pass(&mut group, 9);
    assert!((0..4).all(|at| voters(&group, at) == [1, 2, 3, 4]));
    assert_eq!(group.told(3), b"-one-");

    let answered = group.members[0]
        .events()
        .iter()
        .any(|event| matches!(event, Event::Replied(9, Reply::Changed { .. })));
    assert!(answered);
}

/// Both sets of voters would have to decide, and the new one has no quorum.
#[test]
fn new_voters_that_have_died_since_they_caught_up_get_no_vote() {
    let mut group = three();
    (0..3).for_each(|_| group.join(3));
    group.is_down[5] = true;
    let replaced =
        (1..=3).fold(Change::default(), |change, id| change.without(node(id)).voter(node(id + 3)));
    group.members[0].ask(9, Request::Change(replaced));
    pass(&mut group, 9);
    (group.is_down[3], group.is_down[4]) = (true, true);
    pass(&mut group, 20);
    group.is_down[5] = false;
    pass(&mut group, 20);
    assert_eq!((voters(&group, 0), group.told(5)), (vec![1, 2, 3], &b"-one-"[..]));
    write(&mut group, 2, b"-two-");
}

/// The voters commit each command before the new member's answer about the one before arrives.
#[test]
fn a_distant_member_gets_its_vote_under_steady_writes() {
    let mut group = three();
    group.join(3);
    group.is_down[3] = true;
    group.members[0].ask(9, Request::Change(Change::default().voter(node(4))));

    let (mut there, mut back) = (Vec::new(), Vec::new());
    for sequence in 2..40 {
        // The first append is dropped, because the two have not greeted each other. Heartbeats make
        // up for it.
        if sequence % 5 == 0 {
            group.members[0].tick();
        }
        group.members[0].ask(2, command(SessionId(2), sequence, b"-"));
        there.extend(
            group.members[0]
                .sent
                .iter()
                .filter(|message| message.envelope.to.node == node(4))
                .cloned(),
        );

        group.deliver();
        for message in back.drain(..) {
            group.members[0].input(Input::Message { from: node(4), message });
        }

        for message in there.drain(..) {
            group.members[3].input(Input::Message { from: node(1), message });
        }
        group.members[3].disk_works();
        back.extend(group.members[3].sent.drain(..));
    }
    assert_eq!(voters(&group, 0), [1, 2, 3, 4]);
}

#[test]
fn a_removed_leader_answers_before_its_state_machine_has_come_to_the_change() {
    let mut group = three();
    group.members[0].node.apply_when_asked();
    assert!(matches!(
        change(&mut group, Change::default().without(node(1))),
        Reply::Changed { .. }
    ));
}

/// Two of three members are replaced at once. They learn of it and stay quiet.
#[test]
fn several_members_are_replaced_in_one_request() {
    let mut group = three();
    (0..2).for_each(|_| group.join(3));
    let replaced =
        Change::default().voter(node(4)).voter(node(5)).without(node(2)).without(node(3));
    assert!(matches!(change(&mut group, replaced), Reply::Changed { .. }));

    pass(&mut group, 9);
    assert!(
        (0..5).all(|at| voters(&group, at) == [1, 4, 5]),
        "all know, the removed ones included"
    );

    (group.is_down[1], group.is_down[2]) = (true, true);
    write(&mut group, 2, b"-two-");
    (group.is_down[1], group.is_down[2], group.is_down[0]) = (false, false, true);
    let term = |group: &Group, at: usize| {
        group.members[at].node.core().expect("it runs").hard_state().term
    };
    let before = term(&group, 1);
    write(&mut group, 3, b"-three-");
    pass(&mut group, 30);
    assert_eq!(
        (term(&group, 1), term(&group, 2)),
        (before, before),
        "they neither campaign nor are asked"
    );
    assert_eq!(group.told(4), b"-one--two--three-");
}

#[test]
fn a_leader_that_is_removed_finishes_the_change_and_steps_down() {
    let mut group = three();
    assert!(matches!(
        change(&mut group, Change::default().without(node(1))),
        Reply::Changed { .. }
    ));
    pass(&mut group, 30);
    assert!(matches!(group.members[0].node.core().expect("it runs").role(), Role::Follower(_)));
    let leader = group.leader(99).expect("a leader");
    assert_ne!(leader, 0);
    assert_eq!(voters(&group, leader), [2, 3]);
    write(&mut group, 2, b"-two-");
}

/// Nobody hears of the last step, and then the leader dies.
#[test]
fn the_next_leader_finishes_what_it_finds() {
    let mut group = three();
    (0..2).for_each(|_| group.join(3));
    group.hears = |body| {
        let is_last = |entry: &Entry| {
            matches!(
                &entry.payload,
                Payload::Configuration(now) if now.voters().len() == 4 && !now.is_joint()
            )
        };
        !matches!(body, Body::Append { entries, .. } if entries.iter().any(is_last))
    };

    group.members[0]
        .ask(9, Request::Change(Change::default().voter(node(4)).voter(node(5)).without(node(3))));
    group.deliver();
    pass(&mut group, 20);

    let is_joint = |group: &Group, at: usize| {
        group.members[at].node.core().expect("it runs").membership().is_joint()
    };
    assert!(!is_joint(&group, 0) && is_joint(&group, 1) && is_joint(&group, 3));

    group.hears = ALL;
    group.is_down[0] = true;
    write(&mut group, 2, b"-two-");
    pass(&mut group, 9);
    let leader = group.leader(99).expect("a leader");
    assert_eq!(voters(&group, leader), [1, 2, 4, 5]);
}

#[test]
fn a_change_that_is_lost_with_its_entry_counts_no_more() {
    let mut group = three();
    group.hears = NO_CHANGES;
    group.members[0].ask(9, Request::Change(Change::default().without(node(3))));
    group.deliver();
    assert_eq!((voters(&group, 0), voters(&group, 1)), (vec![1, 2], vec![1, 2, 3]));
    group.hears = ALL;
    group.is_down[0] = true;
    write(&mut group, 2, b"-two-");
    group.is_down[0] = false;
    pass(&mut group, 20);
    assert_eq!(voters(&group, 0), [1, 2, 3]);
}

/// Only this member has the entry that removes it, so nobody else can win. It starts with old
/// commits, when it was no member yet.
#[test]
fn a_member_that_finds_its_own_removal_after_a_restart_still_campaigns() {
    let mut group = three();
    group.join(3);
    assert!(matches!(
        change(&mut group, Change::default().voter(node(4)).without(node(2)).without(node(3))),
        Reply::Changed { .. }
    ));

    pass(&mut group, 9);
    (group.is_down[1], group.is_down[2]) = (true, true);
    group.lead(3);
    group.hears = NO_CHANGES;
    group.members[3].ask(9, Request::Change(Change::default().without(node(4))));
    group.deliver();
    assert_eq!((voters(&group, 0), voters(&group, 3)), (vec![1, 4], vec![1]));

    group.hears = ALL;
    group.restart(3);
    assert!(group.leader(99).is_some());
    pass(&mut group, 30);
    assert_eq!(voters(&group, 0), [1]);
    write(&mut group, 2, b"-two-");
}

/// The log's head holds the entry that made node 3 a learner. A snapshot takes its place.
#[test]
fn members_are_part_of_snapshots_and_survive_restarts() {
    let mut group = three();
    assert!(matches!(
        change(&mut group, Change::default().learner(node(3))),
        Reply::Changed { .. }
    ));
    for at in 0..3 {
        group.restart(at);
        let members = group.members[at].node.core().expect("it runs").membership().clone();
        assert_eq!(
            (members.voters(), members.learners()),
            (&[node(1), node(2)][..], &[node(3)][..]),
            "{at}"
        );
    }
    group.is_down[1] = true;
    assert_eq!(group.leader(99), None, "a learner has no vote");
}

/// The member does not know whose votes count, so it must not ask for any.
#[test]
fn a_member_that_has_lost_the_list_of_members_does_not_campaign() {
    let mut group = three();
    assert!(matches!(
        change(&mut group, Change::default().learner(node(3))),
        Reply::Changed { .. }
    ));

    let mut written = Vec::new();
    encode_configuration(group.members[0].node.core().expect("it runs").membership(), &mut written);
    (group.is_down[1], group.is_down[2]) = (true, true);
    group.rot(0, &written);
    group.restart(0);
    assert_eq!(group.lost(0).len(), 1);

    for _ in 0..40 {
        group.tick();
        assert!(matches!(group.members[0].node.core().expect("it runs").role(), Role::Follower(_)));
    }
    (group.is_down[1], group.is_down[2]) = (false, false);

    let leader = group.leader(99).expect("a leader");
    pass(&mut group, 9);
    assert_eq!(
        (group.lost(0), voters(&group, 0), voters(&group, leader)),
        (vec![], vec![1, 2], vec![1, 2])
    );
}

#[test]
fn a_change_that_makes_no_sense_is_refused_with_the_reason() {
    let mut group = three();
    let none = Change::default;
    let other = Configuration::of_voters([node(1)]).expect("a voter");
    for (wrong, why) in [
        (none(), ChangeError::Nothing),
        (none().voter(node(2)), ChangeError::Nothing),
        (none().voter(node(4)).learner(node(4)), ChangeError::Twice(node(4))),
        (none().without(node(9)), ChangeError::NoMember(node(9))),
        (
            none().without(node(1)).without(node(2)).without(node(3)),
            ConfigurationError::NoVoters.into(),
        ),
        (none().without(node(2)).only_if(other), ChangeError::OtherMembers),
    ] {
        assert_eq!(change(&mut group, wrong), Reply::NotChanged(why));
    }

    group.members[1].ask(9, Request::Change(none().without(node(3))));
    let refused = Reply::Refused(Refused::NotLeader { leader: Some(node(1)) });
    assert!(group.members[1].events().contains(&Event::Replied(9, refused)));
    group.is_down[2] = true;
    pass(&mut group, 20);

    let silent = ChangeError::Silent(vec![node(3)]);
    assert_eq!(
        change(&mut group, none().without(node(2))),
        Reply::NotChanged(silent),
        "only one of two would be left"
    );
    assert!(
        matches!(change(&mut group, none().without(node(3))), Reply::Changed { .. }),
        "nobody waits for the dead"
    );
}

#[test]
fn a_change_is_refused_if_one_of_its_steps_needs_a_silent_member() {
    let mut group = three();
    group.is_down[1] = true;
    pass(&mut group, 20);
    let both = Change::default().learner(node(2)).learner(node(3));
    assert_eq!(change(&mut group, both), Reply::NotChanged(ChangeError::Silent(vec![node(2)])));
    write(&mut group, 2, b"-two-");
}

#[test]
fn a_new_leader_does_not_count_on_its_dead_predecessor() {
    let mut group = three();
    group.is_down[0] = true;
    let other = if group.leader(99) == Some(1) { node(3) } else { node(2) };
    assert_eq!(
        change(&mut group, Change::default().without(other)),
        Reply::NotChanged(ChangeError::UnderWay)
    );
    write(&mut group, 2, b"-two-");
}

#[test]
fn a_learner_of_an_older_release_can_be_removed() {
    let mut group = three();
    group.join(3);
    assert!(matches!(
        change(&mut group, Change::default().learner(node(4))),
        Reply::Changed { .. }
    ));
    group.members[0].node.meet_changes(node(4), false);
    assert_eq!(
        change(&mut group, Change::default().without(node(3))),
        Reply::NotChanged(ChangeError::OlderRelease(node(4)))
    );
    assert!(matches!(
        change(&mut group, Change::default().without(node(4))),
        Reply::Changed { .. }
    ));
}

/// The disk hangs in an idle cluster, so its node lacks nothing.
#[test]
fn no_removal_relies_on_a_voter_that_stores_nothing() {
    let mut group = three();
    group.members[0].ask(9, Request::Change(Change::default().without(node(2))));
    hang(&mut group, 2);
    group.deliver();
    write(&mut group, 2, b"-two-");
    pass_ms(&mut group, 2_000);
    assert!(
        group.members[0]
            .events()
            .contains(&Event::Replied(9, Reply::NotChanged(ChangeError::Silent(vec![node(3)]))))
    );
    assert!(matches!(
        change(&mut group, Change::default().without(node(3))),
        Reply::Changed { .. }
    ));
    assert_eq!(voters(&group, 0), [1, 2]);
}

#[test]
fn a_learner_whose_disk_hangs_gets_no_vote() {
    let mut group = three();
    assert!(matches!(
        change(&mut group, Change::default().learner(node(2)).without(node(3))),
        Reply::Changed { .. }
    ));
    group.members[0].ask(9, Request::Change(Change::default().voter(node(2))));
    let hung = hang(&mut group, 1);
    pass_ms(&mut group, 2_000);
    write(&mut group, 2, b"-two-");
    assert_eq!(voters(&group, 0), [1]);
    group.members[1].disk.extend(hung);
    pass_ms(&mut group, 200);
    assert_eq!(voters(&group, 0), [1, 2]);
}

#[test]
fn a_late_answer_to_a_probe_gives_no_vote_to_a_dead_learner() {
    let mut group = three();
    assert!(matches!(
        change(&mut group, Change::default().learner(node(2)).without(node(3))),
        Reply::Changed { .. }
    ));

    group.members[0].ask(9, Request::Change(Change::default().voter(node(2))));
    let hung = hang(&mut group, 1);
    pass_ms(&mut group, 500);
    group.members[1].disk.extend(hung);
    group.members[1].disk_works();
    group.is_down[1] = true;
    for message in std::mem::take(&mut group.members[1].sent) {
        group.members[0].input(Input::Message { from: node(2), message });
    }
    write(&mut group, 2, b"-two-");
    assert_eq!(voters(&group, 0), [1]);

    group.is_down[1] = false;
    pass_ms(&mut group, 200);
    assert_eq!(voters(&group, 0), [1, 2]);
}

#[test]
fn a_promotion_that_waits_can_be_taken_back() {
    let mut group = three();
    group.join(3);
    group.is_down[3] = true;
    group.members[0].ask(8, Request::Change(Change::default().voter(node(4))));
    pass_ms(&mut group, 500);
    assert_eq!(
        change(&mut group, Change::default().voter(node(2))),
        Reply::NotChanged(ChangeError::Nothing)
    );

    group.members[0].ask(9, Request::Change(Change::default().learner(node(4))));
    group.is_down[3] = false;
    pass_ms(&mut group, 500);
    let events = group.members[0].events();
    assert!(
        events.contains(&Event::Replied(8, Reply::NotChanged(ChangeError::Replaced))),
        "{events:?}"
    );
    assert!(
        events.iter().any(|event| matches!(event, Event::Replied(9, Reply::Changed { .. }))),
        "{events:?}"
    );
    assert_eq!((voters(&group, 0), group.told(3)), (vec![1, 2, 3], &b"-one-"[..]));
}

#[test]
fn a_node_learns_of_its_removal() {
    let is_removed =
        |group: &Group, at: usize| group.members[at].node.core().expect("it runs").is_removed();
    let mut group = three();
    group.join(3);
    assert!(!is_removed(&group, 3), "it has not joined yet");
    assert!(matches!(
        change(&mut group, Change::default().learner(node(4))),
        Reply::Changed { .. }
    ));

    pass_ms(&mut group, 200);
    assert!(matches!(
        change(&mut group, Change::default().without(node(4))),
        Reply::Changed { .. }
    ));
    assert!(is_removed(&group, 3), "a learner never asks");

    group.is_down[2] = true;
    assert!(matches!(
        change(&mut group, Change::default().without(node(3))),
        Reply::Changed { .. }
    ));

    pass_ms(&mut group, 1_000);
    write(&mut group, 2, b"-two-");
    group.restart(2);
    group.is_down[2] = false;
    pass_ms(&mut group, 1_000);
    assert!(is_removed(&group, 2) && !is_removed(&group, 1), "it was down");
    assert_eq!(group.told(2), b"-one-");
}

/// This state machine has no snapshots, so each member reports its first attempt as dropped.
#[test]
fn members_that_joined_later_take_their_snapshots_in_turn() {
    let mut group = Group::new(1);
    (0..3).for_each(|_| group.join(1));
    for at in 0..4 {
        group.members[at].config.raft.snapshots.entries = 40;
        group.restart(at);
    }

    assert_eq!(group.leader(99), Some(0));
    group.members[0].ask(1, Request::Register);
    let join = (2..=4).map(node).fold(Change::default(), Change::voter);
    assert!(matches!(change(&mut group, join), Reply::Changed { .. }));

    (1..=40).for_each(|sequence| write(&mut group, sequence, b"-"));
    let attempt = |seen: &Observation| {
        if let Observation::SnapshotDropped { last } = seen { Some(last.index.0) } else { None }
    };
    let attempts: Vec<_> = group
        .members
        .iter()
        .filter_map(|member| member.observed.iter().find_map(attempt))
        .collect();
    assert_eq!(attempts, [40, 10, 20, 30]);
}
