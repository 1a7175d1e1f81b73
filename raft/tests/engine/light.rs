//! Snapshots whose cost does not grow with the state: light ones of a database, and a schedule in
//! proportion.
//!
//! Not here: followers that need a file, and crashes (`sim/tests/library/light_snapshots.rs`).

use bytes::Bytes;
use squall_raft::applier::kv::{Kv, Operation};
use squall_raft::node::request::{Reply, Request};
use squall_raft::observation::Observation;
use squall_raft::types::{LogIndex, SessionId};

use crate::member::Member;
use crate::snapshots::{is, snapshots, value, write};

/// A single voter with a snapshot after each fourth entry, and a session.
fn member(machine: Kv, tune: impl FnOnce(&mut Member<Kv>)) -> Member<Kv> {
    let mut one = Member::new(1, 1, machine);
    one.config.raft.snapshots.entries = 4;
    tune(&mut one);
    one.restart();
    one.lead();
    one.answers(Request::Register);
    one
}

fn light() -> Kv {
    Kv::database().with_light_snapshots()
}

fn head(one: &Member<Kv>) -> u64 {
    one.node.core().expect("it runs").log().head().index.0
}

fn database(one: &Member<Kv>) -> Kv {
    one.node.applier().expect("it runs").machine().after_crash().expect("it has persisted")
}

fn write_long(one: &mut Member<Kv>, sequence: u64, bytes: usize) {
    let command =
        Operation::Put { key: Bytes::from_static(b"long"), value: vec![7; bytes].into() }.encode();
    one.answers(Request::Command {
        session: SessionId(2),
        sequence,
        first_outstanding: sequence,
        command,
    });
}

#[test]
fn the_log_is_purged_without_a_file_and_a_start_needs_none() {
    let mut one = member(light(), |_| ());
    (1..=10).for_each(|sequence| write(&mut one, sequence, "old"));
    write(&mut one, 11, "new");
    assert_eq!((head(&one), snapshots(&one)), (12, vec![]));
    one.config.machine = database(&one);
    one.restart();
    one.lead();
    assert_eq!((value(&mut one), snapshots(&one)), (is("new"), vec![]));
    assert_eq!(one.node.status(one.boot.now).snapshot.index, LogIndex(0));
}

#[test]
fn an_operator_gets_a_file_and_it_goes_when_it_is_stale() {
    let mut one = member(light(), |_| ());
    write_long(&mut one, 1, 1_000);
    write(&mut one, 2, "one");
    assert_eq!(
        one.answers(Request::Snapshot),
        Reply::SnapshotTaken { index: LogIndex(4) },
        "the light one does not count"
    );
    (3..=10).for_each(|sequence| write(&mut one, sequence, "two"));
    assert_eq!((head(&one), snapshots(&one).len()), (12, 1), "a backup may still read it");
    assert_eq!(one.node.status(one.boot.now).snapshot.index, LogIndex(4));
    (11..=50).for_each(|sequence| write(&mut one, sequence, "two"));
    assert_eq!(snapshots(&one), []);
}

#[test]
fn a_single_voter_with_a_lost_or_older_database_does_not_start() {
    let mut one = member(light(), |_| ());
    (1..=2).for_each(|sequence| write(&mut one, sequence, "old"));
    let older = database(&one);
    (3..=10).for_each(|sequence| write(&mut one, sequence, "new"));
    for machine in [older, light()] {
        one.config.machine = machine;
        one.restart();
        assert!(one.halted.take().is_some_and(|reason| reason.contains("own files are lost")));
    }
}

#[test]
fn a_state_that_was_not_persisted_gets_a_file() {
    let mut one = member(Kv::default().with_light_snapshots(), |_| ());
    (1..=2).for_each(|sequence| write(&mut one, sequence, "one"));
    assert_eq!((head(&one), snapshots(&one).len()), (4, 1));
}

#[test]
fn the_trailing_entries_have_the_bytes_of_four_periods_at_most() {
    let mut one = member(light(), |one| {
        (one.config.raft.snapshots.bytes, one.config.raft.snapshots.trailing_entries) =
            (1_000, 100);
    });
    (1..=20).for_each(|sequence| write_long(&mut one, sequence, 1_100));
    assert_eq!(head(&one), 22 - 3);
}

#[test]
fn a_large_state_waits_for_entries_in_proportion() {
    let taken = [false, true].map(|is_proportional| {
        let mut one = member(Kv::default(), |_| ());
        write_long(&mut one, 1, 10_000);
        write(&mut one, 2, "one");
        one.begin_restart();
        if is_proportional {
            one.node.snapshot_in_proportion();
        }
        one.disk_works();
        one.lead();
        one.observed.clear();
        (3..=102).for_each(|sequence| write(&mut one, sequence, "two"));
        one.observed.iter().filter(|seen| matches!(seen, Observation::SnapshotTaken { .. })).count()
    });
    assert_eq!(taken, [25, 1]);
}
