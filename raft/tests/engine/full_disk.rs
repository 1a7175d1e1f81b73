//! A single node whose disk has little or no room: the room that it sets aside, and the snapshots
//! that free more.
//!
//! Not here: other snapshots (`snapshots.rs`).

use bytes::Bytes;
use squall_raft::applier::StateMachine;
use squall_raft::applier::kv::Kv;
use squall_raft::applier::snapshot::{Part, RestoreError};
use squall_raft::config::Snapshots;
use squall_raft::message::{Body, SnapshotPart};
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::observation::Observation;
use squall_raft::process::DiskError;
use squall_raft::store::names::reserve_name;
use squall_raft::store::snapshot::file_name;
use squall_raft::types::{LogId, LogIndex, SessionId};

use crate::late_snapshots::{append, hear};
use crate::member::{Event, Member};
use crate::snapshots::{is, leader, put, snapshots, value, write};

/// Others take the rest of the disk. The member may halt once, and is started again, as service
/// managers do. Without the room that it has set aside, it could not continue.
fn goes_on_with_a_full_disk(snapshots: Snapshots) {
    let mut member = Member::new(1, 1, Kv::default());
    member.config.raft.log.segment_bytes = 8 << 10;
    member.config.raft.snapshots = snapshots;
    member.restart();
    member.lead();

    let Reply::Registered { session } = member.answers(Request::Register) else {
        panic!("it leads")
    };
    member.answers(Request::Snapshot);

    let (mut starts, mut written) = (0, 0);
    while written < 600 && starts < 9 {
        let sequence = written + 1;
        let command = Request::Command {
            session,
            sequence,
            first_outstanding: sequence,
            command: put("a value"),
        };
        member.ask(7, command);
        member.disk_works();
        if written == 200 && member.room == usize::MAX {
            member.room = member.used();
        }

        if member.halted.take().is_some() {
            starts += 1;
            member.restart();
            member.lead();
            assert_eq!(member.halted, None, "it starts on a full disk");
        } else {
            written += 1;
        }
    }
    assert!(starts <= 1 && member.room < usize::MAX, "{starts} starts");
    assert_eq!(value(&mut member), is("a value"));
}

#[test]
fn a_full_disk_needs_no_person() {
    goes_on_with_a_full_disk(Snapshots {
        entries: 40,
        trailing_entries: 1_000,
        ..Snapshots::default()
    });
}

/// A start has applied nothing yet, so a snapshot at that moment frees no room.
#[test]
fn a_full_disk_needs_no_person_though_the_next_snapshot_is_far_away() {
    goes_on_with_a_full_disk(Snapshots {
        entries: 10_000,
        trailing_entries: 0,
        ..Snapshots::default()
    });
}

/// A state that grows by a multiple of each command's length, unless the command is made of zeros.
#[derive(Clone)]
struct Growing {
    factor: usize,
    len: usize,
}

impl StateMachine for Growing {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        self.len += self.factor * command.iter().filter(|byte| **byte != 0).count();
        Bytes::new()
    }

    fn query(&self, _: &[u8]) -> Bytes {
        Bytes::new()
    }

    fn digest(&self) -> u64 {
        self.len as u64
    }

    fn save(&self, _: Option<&[u8]>) -> Option<Part> {
        Some(Part { bytes: vec![1; self.len].into(), next: None })
    }

    fn restore(&mut self, part: &[u8]) -> Result<(), RestoreError> {
        self.len += part.len();
        Ok(())
    }
}

/// The state grows during 100 commands. Then others take the rest of the disk, and 300 more
/// commands follow.
#[test]
fn a_full_disk_needs_no_person_though_the_state_has_grown() {
    for (factor, snapshot_at) in [(1, Some(10)), (1, Some(70)), (1, None), (4, Some(20))] {
        let mut member = Member::new(1, 1, Growing { factor, len: 0 });
        member.config.raft.log.segment_bytes = 8 << 10;
        member.config.raft.snapshots.entries = 10_000;
        member.files.clear();
        member.restart();
        member.lead();
        member.answers(Request::Register);

        let (mut starts, mut sequence) = (0, 1);
        while sequence <= 400 {
            let command = vec![u8::from(sequence <= 100); 1_000].into();
            member.ask(
                7,
                Request::Command {
                    session: SessionId(2),
                    sequence,
                    first_outstanding: sequence,
                    command,
                },
            );

            member.disk_works();
            if member
                .events()
                .iter()
                .any(|event| matches!(event, Event::Replied(7, Reply::Applied { .. })))
            {
                if snapshot_at == Some(sequence) {
                    member.answers(Request::Snapshot);
                }
                if sequence == 100 {
                    member.room = member.used();
                }
                sequence += 1;
                continue;
            }

            starts += 1;
            assert!(
                member.halted.take().is_some() && starts <= 1,
                "factor {factor}, snapshot at {snapshot_at:?}"
            );
            member.restart();
            member.lead();
        }
        assert_eq!(member.node.applier().expect("it runs").machine().len, factor * 100_000);
    }
}

/// The crash came between the new snapshot and the removal. The disk may have no room for a third
/// one.
#[test]
fn a_start_removes_a_snapshot_that_a_newer_one_has_replaced() {
    let mut member = leader();
    member.answers(Request::Snapshot);
    write(&mut member, 2, "two");
    member.ask(7, Request::Snapshot);
    while snapshots(&member).iter().filter(|file| file.0.ends_with(".data")).count() < 2 {
        assert!(member.disk_works_once());
    }
    member.restart();
    assert_eq!(snapshots(&member), [file_name(LogId::new(1, 4))]);
}

/// The disk has no room to set aside, so the member takes another snapshot at once, of the same
/// state. That one fails.
#[test]
fn a_failed_snapshot_leaves_an_earlier_one_of_the_same_state() {
    let mut member = leader();
    member.room = member.used() + 4_096;
    member.fails_at = Some((4, DiskError::NoSpace));
    assert_eq!(member.answers(Request::Snapshot), Reply::SnapshotTaken { index: LogIndex(3) });
    assert_eq!((member.fails_at, snapshots(&member).len()), (None, 1));
    member.restart();
    member.lead();
    assert_eq!((member.halted, value(&mut member)), (None, is("one")));
}

/// Each attempt uses the room that was set aside. A node without any snapshot sets none aside.
#[test]
fn room_is_set_aside_again_after_a_failed_snapshot() {
    let reserved = |member: &Member<Kv>| member.files.get(&reserve_name()).map(Vec::len);
    let mut member = leader();
    for (sequence, has_snapshot) in [(2, false), (3, true)] {
        write(&mut member, sequence, "more");
        let before = (snapshots(&member), reserved(&member));
        assert_eq!(before.1.is_some(), has_snapshot);
        for failing in 0..3 {
            member.fails_at = Some((failing, DiskError::Io));
            assert_eq!(member.answers(Request::Snapshot), Reply::Refused(Refused::NoSnapshot));
            assert_eq!(
                (&snapshots(&member), reserved(&member).is_some()),
                (&before.0, has_snapshot),
                "operation {failing}"
            );
            assert!(reserved(&member) >= before.1, "operation {failing}");
        }
        member.answers(Request::Snapshot);
    }
}

fn follower() -> Member<Kv> {
    let mut member = Member::new(1, 3, Kv::default());
    member.config.raft.log.segment_bytes = 8 << 10;
    member.files.clear();
    member.restart();
    member
}

/// Sends an entry, and works until it is durable or the member halts. Snapshots advance only while
/// the log waits.
fn flood(member: &mut Member<Kv>, index: u64) {
    hear(member, append(index..=index));
    while member.node.core().is_some_and(|core| core.durable_log().index.0 < index) {
        let of_log =
            member.disk.iter().position(|(op, _)| !member.node.is_of_snapshot(*op)).unwrap_or(0);
        member.disk.make_contiguous()[..=of_log].rotate_right(1);
        member.disk_works_once();
    }
}

#[test]
fn a_follower_that_catches_up_leaves_the_last_room_to_its_snapshot() {
    let (mut member, mut starts, mut index) = (follower(), 0, 1);
    while index < 200 && starts < 2 {
        flood(&mut member, index);
        // It sees the shortage coming and need not halt, so it is restarted once.
        if member.halted.take().is_some() || (starts, index) == (0, 101) {
            starts += 1;
            member.begin_restart();
            while member.node.core().is_none() {
                assert!(member.disk_works_once(), "it starts on a full disk");
            }
            continue;
        }
        match index {
            5 => _ = member.answers(Request::Snapshot),
            100 => member.room = member.used(),
            _ => {}
        }
        index += 1;
    }
    assert_eq!((starts, index), (1, 200));
}

/// A follower with a snapshot, whose disk has refused to set room aside. It has room again now.
fn after_a_shortage() -> Member<Kv> {
    let mut member = follower();
    (1..=5).for_each(|index| flood(&mut member, index));
    member.room = member.used() + 4_096;
    member.answers(Request::Snapshot);
    assert!(member.node.may_lack_room());
    member.room = usize::MAX;
    member
}

#[test]
fn snapshots_for_room_end_when_the_disk_has_room_again() {
    let mut member = after_a_shortage();
    (6..200).for_each(|index| flood(&mut member, index));
    member.disk_works();
    assert!(!member.node.may_lack_room());
    let taken =
        member.observed.iter().filter(|seen| matches!(seen, Observation::SnapshotTaken { .. }));
    assert_eq!(taken.count(), 3, "on order, at the refusal, and for one segment");
}

#[test]
fn half_a_snapshot_of_an_earlier_leader_stops_no_snapshot_for_room() {
    let mut member = after_a_shortage();
    let part =
        SnapshotPart { last: LogId::new(1, 999), file_bytes: 9, offset: 0, bytes: vec![0].into() };
    hear(&mut member, Body::Snapshot { part: Box::new(part) });
    member.disk_works();
    (6..200).for_each(|index| flood(&mut member, index));
    member.disk_works();
    assert!(!member.node.may_lack_room());
}
