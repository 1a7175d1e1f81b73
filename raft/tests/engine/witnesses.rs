//! Voters without a state machine. Messages and disks are moved by hand.

use squall_raft::core::handover::HandoverError;
use squall_raft::core::role::Role;
use squall_raft::membership::Change;
use squall_raft::message::Body;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::process::{Effects, Input};
use squall_raft::types::{NodeId, SessionId};

use crate::group::{ALL, Group};
use crate::member::{Event, command};
use crate::membership::{NO_CHANGES, pass_ms};

const WITNESS: usize = 3;

/// Two replicas, of which the first one leads, and a witness that has taken the place of node 3.
fn with_witness() -> Group {
    let mut group = Group::new(3);
    group.lead(0);
    answer(&mut group, 0, Request::Register);
    group.join(3);
    let change = Change::default().witness(NodeId(4)).without(NodeId(3));
    assert!(matches!(answer(&mut group, 0, Request::Change(change)), Reply::Changed { .. }));
    group.is_down[2] = true;
    group
}

/// The answer of a member, after some time.
fn answer(group: &mut Group, at: usize, request: Request) -> Reply {
    group.members[at].events();
    group.members[at].ask(9, request);
    for _ in 0..40 {
        group.deliver();
        let reply = |event| if let Event::Replied(9, reply) = event { Some(reply) } else { None };
        if let Some(reply) = group.members[at].events().into_iter().find_map(reply) {
            return reply;
        }
        group.tick();
    }
    panic!("no answer")
}

fn write(group: &mut Group, at: usize, sequence: u64, bytes: &'static [u8]) {
    let reply = answer(group, at, command(SessionId(2), sequence, bytes));
    assert!(matches!(reply, Reply::Applied { .. }), "{reply:?}");
}

#[test]
fn a_witness_leads_until_a_replica_has_its_log() {
    let mut group = with_witness();
    group.is_down[1] = true;
    write(&mut group, 0, 1, b"-one-");
    (group.is_down[0], group.is_down[1]) = (true, false);
    group.hears = |body| !matches!(body, Body::TakeOver {});

    let leads = |group: &Group| {
        matches!(group.members[WITNESS].node.core().expect("it runs").role(), Role::Leader(_))
    };
    for _ in 0..99 {
        if !leads(&group) {
            group.tick();
        }
    }

    assert!(leads(&group), "nobody else has the command");
    assert_eq!(answer(&mut group, WITNESS, Request::Register), Reply::Refused(Refused::Busy));
    group.hears = ALL;
    group.tick();
    assert_eq!(group.leader(9), Some(1));
    write(&mut group, 1, 2, b"-two-");
    assert_eq!(group.told(1), b"-one--two-");
}

/// It may have the last entries, so it can still be elected. It has no state nevertheless, and its
/// snapshots help nobody.
#[test]
fn a_witness_that_finds_its_removal_leads_like_any_witness() {
    let mut group = with_witness();
    group.loses = |message| message.envelope.to.node == NodeId(2) && !NO_CHANGES(&message.body);
    group.members[0].ask(9, Request::Change(Change::default().without(NodeId(4))));
    group.deliver();
    let core = |group: &Group| group.members[WITNESS].node.core().expect("it runs").clone();
    assert!(!core(&group).membership().contains(NodeId(4)));
    group.loses = |_| false;
    group.restart(0);
    group.hears = |body| !matches!(body, Body::TakeOver {});
    for _ in 0..9 {
        if !matches!(core(&group).role(), Role::Leader(_)) {
            group.wake(WITNESS);
        }
    }
    assert!(core(&group).is_witness() && matches!(core(&group).role(), Role::Leader(_)));
    assert_eq!(answer(&mut group, WITNESS, Request::Register), Reply::Refused(Refused::Busy));
}

#[test]
fn a_witness_keeps_no_state_and_names_the_leader() {
    let mut group = with_witness();
    write(&mut group, 0, 1, b"-one-");
    (0..9).for_each(|_| group.tick());
    let here = |group: &Group| {
        let applier = group.members[WITNESS].node.applier().expect("it runs");
        (applier.witness().is_some(), applier.machine().0.clone(), applier.applied())
    };
    let applied = group.members[0].node.applier().expect("it runs").applied();
    assert_eq!(here(&group), (true, Vec::new(), applied));

    let leader = Some(NodeId(1));
    for request in
        [Request::LocalQuery { query: b"?"[..].into() }, command(SessionId(2), 2, b"-two-")]
    {
        assert_eq!(
            answer(&mut group, WITNESS, request),
            Reply::Refused(Refused::NotLeader { leader })
        );
    }

    let order = Request::HandOver { to: Some(NodeId(4)), within_ns: 1_000_000_000 };
    assert_eq!(
        answer(&mut group, 0, order),
        Reply::NotHandedOver(HandoverError::Witness(NodeId(4)))
    );

    group.restart(WITNESS);
    write(&mut group, 0, 3, b"-three-");
    (0..9).for_each(|_| group.tick());
    assert!(here(&group).0 && here(&group).1.is_empty());
}

/// It would vote for entries whose effect is lost.
#[test]
fn a_witness_needs_an_empty_folder_to_become_a_replica() {
    let mut group = with_witness();
    assert!(matches!(
        answer(&mut group, 0, Request::Change(Change::default().without(NodeId(4)))),
        Reply::Changed { .. }
    ));
    group.members[0].ask(9, Request::Change(Change::default().voter(NodeId(4))));
    for _ in 0..9 {
        group.deliver();
        group.is_down[WITNESS] |= group.members[WITNESS].halted.is_some();
        group.tick();
    }
    assert!(group.members[WITNESS].halted.is_some_and(|reason| reason.contains("empty folder")));
    let members = group.members[0].node.core().expect("it runs").membership();
    assert!(!members.is_voter(NodeId(4)), "it never catches up");
}

/// It gets the old entries that name it a witness before those that add it again.
#[test]
fn a_witness_that_returns_as_a_replica_keeps_its_new_state() {
    let mut group = with_witness();
    write(&mut group, 0, 1, b"-one-");
    group.members.iter_mut().for_each(|member| member.config.raft.limits.append_entries_max = 1);
    group.restart(0);
    group.is_down[1] = true;
    assert_eq!(group.leader(99), Some(0));

    group.is_down[1] = false;
    (0..9).for_each(|_| group.tick());
    assert!(matches!(
        answer(&mut group, 0, Request::Change(Change::default().without(NodeId(4)))),
        Reply::Changed { .. }
    ));

    group.is_down[WITNESS] = true;
    group.members[0].ask(9, Request::Change(Change::default().voter(NodeId(4))));
    group.deliver();
    let members =
        |group: &Group| group.members[0].node.core().expect("it runs").membership().clone();
    group.members[WITNESS].config.raft.me.incarnation = members(&group).incarnation(NodeId(4));
    group.members[WITNESS].files.clear();
    group.restart(WITNESS);
    group.is_down[WITNESS] = false;
    (0..20).for_each(|_| group.tick());
    write(&mut group, 0, 2, b"-two-");
    (0..9).for_each(|_| group.tick());
    assert!(members(&group).is_voter(NodeId(4)));
    assert_eq!(group.told(WITNESS), b"-one--two-");
}

#[test]
fn reads_at_a_replica_do_not_use_up_the_term_of_a_witness() {
    let mut group = with_witness();
    group.is_down[1] = true;
    write(&mut group, 0, 1, b"-one-");
    (group.is_down[0], group.is_down[1]) = (true, false);
    group.hears = |body| !matches!(body, Body::TakeOver {});

    let leads = |group: &Group| {
        matches!(group.members[WITNESS].node.core().expect("it runs").role(), Role::Leader(_))
    };
    for _ in 0..99 {
        if !leads(&group) {
            group.tick();
        }
    }

    for id in 100..200 {
        group.members[1].ask(id, Request::FollowerQuery { query: Default::default() });
        group.deliver();
    }
    group.tick();
    assert!(leads(&group));
}

#[test]
fn a_node_that_turns_out_to_be_a_witness_goes_on_with_its_jobs() {
    let mut group = with_witness();
    write(&mut group, 0, 1, b"a");
    group.members[WITNESS].config.raft.limits.append_entries_max = 1;
    group.restart(WITNESS);
    group.members[WITNESS].node.apply_when_asked();
    group.wake(0);
    let witness = &mut group.members[WITNESS];
    while let Some(mut job) = witness.node.take_job() {
        job.run(|| true);
        witness.node.finish(witness.boot.now, job, &mut Effects::default());
    }
    let committed = group.members[0].node.applied();
    assert_eq!(group.members[WITNESS].node.applied(), committed, "it needs no further heartbeat");
}

/// Node 1 ignores the order, as a replica does that has lost its state.
#[test]
fn a_witness_asks_another_replica_if_one_does_not_take_over() {
    let mut group = with_witness();
    let core = |group: &Group, at: usize| group.members[at].node.core().expect("it runs").clone();
    group.hears = |body| !matches!(body, Body::TakeOver {});
    (0..2).for_each(|at| group.restart(at));
    for _ in 0..9 {
        if !matches!(core(&group, WITNESS).role(), Role::Leader(_)) {
            group.wake(WITNESS);
        }
    }
    group.wake(WITNESS);
    assert!(matches!(core(&group, WITNESS).role(), Role::Leader(_)));

    group.hears = ALL;
    group.loses = |message| {
        message.envelope.to.node == NodeId(1) && matches!(message.body, Body::TakeOver {})
    };
    for _ in 0..4 {
        if matches!(core(&group, WITNESS).role(), Role::Leader(_)) {
            group.wake(WITNESS);
        }
    }
    assert!(matches!(core(&group, 1).role(), Role::Leader(_)));
}

/// The replica that is left lacks the entries after the damaged one.
#[test]
fn a_damaged_witness_keeps_the_entries_behind_the_damage() {
    let mut group = with_witness();
    group.members[WITNESS].config.raft.snapshots.trailing_entries = 100;
    group.restart(WITNESS);
    write(&mut group, 0, 1, b"-one-");
    group.is_down[1] = true;
    write(&mut group, 0, 2, b"-two-");
    group.tick();
    assert!(matches!(answer(&mut group, WITNESS, Request::Snapshot), Reply::SnapshotTaken { .. }));
    (group.is_down[0], group.is_down[1]) = (true, false);
    group.rot(WITNESS, b"-one-");
    group.restart(WITNESS);
    assert_eq!(group.leader(99), Some(1));
    assert_eq!(group.told(1), b"-one--two-");
}

/// The last entry that the witness purges after a new snapshot.
fn purged(group: &mut Group, witness: usize) -> u64 {
    pass_ms(group, 200);
    assert!(matches!(answer(group, witness, Request::Snapshot), Reply::SnapshotTaken { .. }));
    group.members[witness].node.core().expect("it runs").log().head().index.0
}

#[test]
fn a_witness_keeps_what_only_one_replica_has() {
    let mut group = with_witness();
    let shared = group.members[0].node.applied().0;
    group.is_down[1] = true;
    (1..=3).for_each(|sequence| write(&mut group, 0, sequence, b"-"));
    assert_eq!(purged(&mut group, WITNESS), shared);
    group.restart(WITNESS);
    (4..=6).for_each(|sequence| write(&mut group, 0, sequence, b"+"));
    assert_eq!(purged(&mut group, WITNESS), shared, "also after a restart");
    (group.is_down[0], group.is_down[1]) = (true, false);
    assert_eq!(group.leader(99), Some(1));
    assert_eq!(group.told(1), b"---+++");
    group.is_down[0] = false;
    assert!(purged(&mut group, WITNESS) > shared + 6, "both replicas have the entries");
}

/// Four replicas, of which the first one leads, and node 5 as a witness.
fn five() -> Group {
    let mut group = Group::new(4);
    group.lead(0);
    answer(&mut group, 0, Request::Register);
    group.join(4);
    assert!(matches!(
        answer(&mut group, 0, Request::Change(Change::default().witness(NodeId(5)))),
        Reply::Changed { .. }
    ));
    group
}

#[test]
fn a_witness_purges_what_a_replica_of_every_quorum_has() {
    let mut group = five();
    group.is_down[3] = true;
    write(&mut group, 0, 1, b"-");
    let shared = group.members[0].node.applied().0;
    group.is_down[2] = true;
    (2..=3).for_each(|sequence| write(&mut group, 0, sequence, b"-"));
    assert_eq!(purged(&mut group, 4), shared);
}

/// All messages take the same time, so all replicas get the whole log before an order arrives.
#[test]
fn a_witness_tells_one_replica_at_a_time() {
    let mut group = five();
    group.is_down[0] = true;
    (1..4).for_each(|at| group.restart(at));
    let mut ordered = Vec::new();
    for _ in 0..3 {
        let witness = &mut group.members[4];
        if ordered.is_empty() {
            witness.tick();
        }

        let now = witness.boot.now;
        for _ in 0..9 {
            group.members.iter_mut().for_each(|member| member.disk_works());
            for message in group
                .members
                .iter_mut()
                .flat_map(|member| member.sent.drain(..))
                .collect::<Vec<_>>()
            {
                let (from, to) = (message.envelope.from.node, message.envelope.to.node);
                ordered.extend(matches!(message.body, Body::TakeOver {}).then_some(to));
                let member = &mut group.members[usize::try_from(to.0).expect("a few") - 1];
                member.boot.now = now;
                if to != NodeId(1) {
                    member.input(Input::Message { from, message });
                }
            }
        }
    }

    ordered.dedup();
    assert_eq!(ordered, [NodeId(2)]);
    assert_eq!(group.leader(1), Some(1));
}
