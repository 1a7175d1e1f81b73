//! A node tells a slow disk from a stalled one. The clock and the disk are moved by hand.
//!
//! Not here: the election after a stall (`stories/leader-with-a-stalled-disk-gives-way.story`).

use std::collections::VecDeque;
use std::mem::take;

use squall_raft::applier::StateMachine;
use squall_raft::applier::kv::Kv;
use squall_raft::message::Body;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::process::{DiskError, DiskOp, DiskReply, Input, OpId};
use squall_raft::types::{BootNumber, LogIndex, NodeId, SessionId};

use crate::group::Group;
use crate::member::{Event, Member, Told};

/// A leader whose third entry waits for a new segment.
fn leader() -> Member<Told> {
    let mut member = Member::new(1, 1, Told::default());
    member.config.raft.log.segment_bytes = 2_048;
    // Check-quorum would end the leadership of a single voter earlier.
    member.config.raft.elections.check_quorum = false;
    member.files.clear();
    member.restart();
    member.lead();
    member.answers(Request::Register);
    member.command(1, SessionId(2), 1, &[7; 3_000]);
    member
}

/// Lets nearly the time of a stall pass, and returns whether the leader has stepped down.
fn stalls(member: &mut Member<impl StateMachine>) -> bool {
    member.boot.now = member.boot.now.plus_ns(member.config.raft.timing.disk_stall_ns - 1);
    member.input(Input::Timer);
    member.node.core().expect("it runs").leader().is_none()
}

#[test]
fn each_step_towards_a_new_segment_shows_that_the_disk_works() {
    let (mut member, mut steps) = (leader(), 0);
    while member.node.applied() < LogIndex(3) {
        assert!(!stalls(&mut member), "after {steps} steps");
        member.disk.retain(|(op, _)| !member.node.is_of_snapshot(*op));
        assert!(member.disk_works_once());
        steps += 1;
    }
    assert!(steps > 3, "{steps} steps");
}

#[test]
fn an_operation_of_an_earlier_boot_hides_no_stall() {
    let mut member = leader();
    assert!(!stalls(&mut member));
    member.input(Input::DiskDone {
        op: OpId { boot: BootNumber(1), seq: 1 },
        result: Ok(DiskReply::Done),
    });
    assert!(stalls(&mut member));
}

#[test]
fn a_failed_operation_of_a_snapshot_hides_no_stall() {
    let mut member = Member::new(1, 1, Kv::default());
    member.config.raft.elections.check_quorum = false;
    member.restart();
    member.lead();
    member.ask(1, Request::Register);
    member.ask(2, Request::Snapshot);
    assert!(!stalls(&mut member));
    let (op, _) = member
        .disk
        .iter()
        .find(|(_, what)| matches!(what, DiskOp::Create { .. }))
        .expect("a snapshot begins");
    member.input(Input::DiskDone { op: *op, result: Err(DiskError::Io) });
    assert!(stalls(&mut member));
}

/// The followers commit each command, so only the leader's own disk is behind.
#[test]
fn a_leader_is_busy_while_its_disk_is_far_behind() {
    let mut group = Group::new(3);
    let limits = &mut group.members[0].config.raft.limits;
    (limits.command_bytes_max, limits.uncommitted_bytes_max) = (2_000, 2_000);
    group.restart(0);
    group.lead(0);

    let (mut held, mut busy) = (VecDeque::new(), Vec::new());
    for sequence in 1..=9 {
        let leader = &mut group.members[0];
        if sequence == 8 {
            // Only the first command becomes durable.
            leader.disk = take(&mut held);
            let durable =
                |leader: &Member<Told>| leader.node.core().expect("it runs").durable_log();
            let before = durable(leader);
            while durable(leader) == before {
                assert!(leader.disk_works_once());
            }
        }
        leader.command(sequence, SessionId(2), sequence, &[7; 1_000]);
        busy.push(
            leader.events().contains(&Event::Replied(sequence, Reply::Refused(Refused::Busy))),
        );
        held.append(&mut leader.disk);
        group.deliver();
    }
    assert_eq!(busy, [false, false, false, false, true, true, true, false, true]);
}

/// Its answers to heartbeats show that the first append has arrived. Each copy would add an answer
/// that waits for its disk.
#[test]
fn a_follower_with_a_stalled_disk_gets_no_copies_of_an_append() {
    let mut group = Group::new(3);
    group.is_down[2] = true;
    group.lead(0);
    let mut appends = 0;
    for _ in 0..20 {
        group.members[0].tick();
        for message in take(&mut group.members[0].sent) {
            let to = usize::from(message.envelope.to.node == NodeId(3)) + 1;
            appends += usize::from(
                matches!(&message.body, Body::Append { entries, .. } if !entries.is_empty()),
            );
            group.members[to].input(Input::Message { from: NodeId(1), message });
            for message in take(&mut group.members[to].sent) {
                group.members[0]
                    .input(Input::Message { from: message.envelope.from.node, message });
            }
        }
    }
    assert_eq!((appends, group.members[2].node.backlog().messages), (1, 1));

    // The answer gets lost, and a heartbeat takes its place.
    group.members[2].disk_works();
    group.members[2].sent.clear();
    group.is_down[2] = false;
    group.members[0].ask(1, Request::Register);
    (0..3).for_each(|_| group.wake(0));
    assert_eq!(group.members[2].node.applied(), LogIndex(2));
}
