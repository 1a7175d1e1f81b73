//! A node tells a slow disk from a stalled one. The clock and the disk are moved by hand.
//!
//! Not here: the election after a stall (`stories/leader-with-a-stalled-disk-gives-way.story`).

use std::collections::VecDeque;
use std::mem::take;

use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::process::{DiskReply, Input, OpId};
use squall_raft::types::{BootNumber, LogIndex, SessionId};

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
fn stalls(member: &mut Member<Told>) -> bool {
    member.boot.now = member.boot.now.plus_ns(member.config.raft.timing.disk_stall_ns - 1);
    member.input(Input::Timer);
    member.node.core().expect("it runs").leader().is_none()
}

#[test]
fn each_step_towards_a_new_segment_shows_that_the_disk_works() {
    let (mut member, mut steps) = (leader(), 0);
    while member.node.applied() < LogIndex(3) {
        assert!(!stalls(&mut member), "after {steps} steps");
        assert!(member.disk_works_once());
        steps += 1;
    }
    assert!(steps > 3, "{steps} steps");
}

#[test]
fn an_operation_of_an_earlier_boot_hides_no_stall() {
    let mut member = leader();
    assert!(!stalls(&mut member));
    member.input(Input::DiskDone { op: OpId { boot: BootNumber(1), seq: 1 }, result: Ok(DiskReply::Done) });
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
            let durable = |leader: &Member<Told>| leader.node.core().expect("it runs").durable_log();
            let before = durable(leader);
            while durable(leader) == before {
                assert!(leader.disk_works_once());
            }
        }
        leader.command(sequence, SessionId(2), sequence, &[7; 1_000]);
        busy.push(leader.events().contains(&Event::Replied(sequence, Reply::Refused(Refused::Busy))));
        held.append(&mut leader.disk);
        group.deliver();
    }
    assert_eq!(busy, [false, false, false, false, true, true, true, false, true]);
}
