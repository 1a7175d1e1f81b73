//! A new cluster that begins with one member's log gets what a start of that member would have
//! found, after any crash.
//!
//! Not here: folders and servers (`sim/tests/cli/revive.rs`).

use std::iter::repeat_n;

use squall_raft::entry::{Entry, Payload};
use squall_raft::log_view::View;
use squall_raft::membership::Configuration;
use squall_raft::process::{DiskOp, FileName, OpId};
use squall_raft::store::revival::{RevivalError, Survivor};
use squall_raft::store::snapshot::{SnapshotHeader, aside_name, file_name, put_record};
use squall_raft::store::{Identity, Options, Recovered, StoreEvent, wal::Wal};
use squall_raft::types::{BootNumber, ClusterId, LogId, LogIndex, NodeId, Term};

use crate::disk::{Disk, Draws};
use crate::store::crash::live;
use crate::store::folders::sample::{Files, Sample, frames, options, recover};
use crate::store::model::{Do, Ended, Life, Planted};

const CLUSTER: ClusterId = ClusterId(99);

/// Entries of one and of several sectors, members that change, and truncations, each in a frame of
/// its own. Nothing is purged. Each truncation has a later term after it, because no two entries
/// share an id.
fn program() -> Vec<Do> {
    let steps = [
        Do::Vote(Some(1)),
        Do::Append(vec![10, 300, 0]),
        Do::Append(vec![900]),
        Do::Configure(2),
        Do::Truncate(2),
        Do::Vote(None),
        Do::Append(vec![20, 400]),
        Do::Configure(4),
        Do::Append(vec![700, 30]),
        Do::Truncate(1),
        Do::Vote(None),
        Do::Append(vec![60, 0]),
    ];

    // A frame may need a new segment first, which takes several operations.
    steps
        .into_iter()
        .flat_map(|step| [step, Do::Flush].into_iter().chain(repeat_n(Do::Complete, 8)))
        .collect()
}

fn holding(files: &Files) -> Disk {
    Disk::holding(files.iter().map(|(name, content)| (name, content.clone())))
}

/// Reads a folder as a survivor and writes the new log.
fn revive(files: &Files, cache_bytes: u64) -> Result<(LogId, Recovered), RevivalError> {
    let (mut old, mut new) = (holding(files), Disk::default());
    let mut read = |op: &DiskOp| {
        assert!(matches!(op, DiskOp::List | DiskOp::Read { .. }), "{op:?} is no look");
        old.carry_out(op)
    };
    let mut survivor = Survivor::read(Options { cache_bytes, ..options(true) }, &mut read)?;
    let (identity, last) =
        survivor.write(CLUSTER, BootNumber(1), &mut read, &mut |op| new.carry_out(op))?;
    assert_eq!((identity.cluster, identity.me.node), (CLUSTER, NodeId(0)));
    // Everything is durable, and a start reads it.
    new.lose_power(&mut Draws(1));
    Ok((last, boot(&mut new, identity)))
}

fn boot(disk: &mut Disk, identity: Identity) -> Recovered {
    let mut out: Vec<(OpId, DiskOp)> = Vec::new();
    let mut wal = Wal::boot(
        Options { identity, initialize: false, ..options(true) },
        BootNumber(2),
        &mut out,
    );
    loop {
        let (op, what) = out.pop().expect("an operation is under way until the end");
        match wal.disk_done(op, disk.carry_out(&what), &mut out) {
            None => {}
            Some(StoreEvent::Recovered(recovered)) => return recovered,
            other => panic!("found {other:?}, expected a log"),
        }
    }
}

fn entries(recovered: &Recovered) -> Vec<Entry> {
    recovered.whole_entries().expect("a short log without damage")
}

/// The entries of the new log, by those of the old one.
fn expected(old: &Recovered, last: LogId) -> Vec<Entry> {
    let alone =
        Payload::Configuration(Configuration::of_voters([NodeId(0)]).expect("a voter").into());
    let mut expected = entries(old);
    for entry in &mut expected {
        if matches!(entry.payload, Payload::Configuration(_)) {
            entry.payload = alone.clone();
        }
    }
    expected.push(Entry { id: last, payload: alone });
    expected
}

/// Compares the new log with the result of a start. Returns whether there is one.
fn check(files: &Files) -> bool {
    let Ok(old) = recover(files).0 else { return false };
    for cache_bytes in [u64::MAX, 0] {
        match revive(files, cache_bytes) {
            Ok((last, new)) => {
                assert!(entries(&new) == expected(&old, last), "{new:?}");
                assert!(last.term > old.hard_state.term && new.hard_state.term == last.term);
            }
            Err(error) => assert_eq!((error, old.log.len()), (RevivalError::Empty, 0)),
        }
    }
    !old.log.is_empty()
}

/// Power losses after every operation of the program, and of the recovery that follows. The last
/// frame may then be whole in a backup only.
#[test]
fn after_any_crash_the_new_log_is_the_one_that_a_start_would_find() {
    let (mut revived, mut from_backup, mut draws) = (0, 0, Draws(3));
    for first in (0..).step_by(squall_effort::pick(5, 1)) {
        let mut life = Life::new(options(first % 2 == 0), Planted::default());
        let ended = live(&mut life, &program(), Some(first)).expect("a healthy disk");
        life.lose_power(&mut draws);
        for second in life.ops.. {
            let mut again = life.clone();
            let interrupted = again.boot(Some(second)).expect("a healthy disk");
            for _ in 0..4 {
                let mut again = again.clone();
                again.lose_power(&mut draws);
                let files = again.disk.contents();
                revived += usize::from(check(&files));
                from_backup += usize::from(needs_backup(&files));
            }
            if interrupted == Ended::Quiet {
                break;
            }
        }

        if ended == Ended::Quiet {
            break;
        }
    }

    let (least, least_from_backup) = squall_effort::pick((200, 0), (1_001, 6));
    assert!(
        revived >= least && from_backup >= least_from_backup,
        "{revived} logs, {from_backup} with a frame from a backup"
    );
}

/// Returns whether a start finds less without the unfinished files.
fn needs_backup(files: &Files) -> bool {
    let log = |files: &Files| recover(files).0.map(|found| found.log);
    let others = files.iter().filter(|(name, _)| !name.0.ends_with(".new")).cloned().collect();
    log(files) != log(&others)
}

/// A snapshot of the cluster 0 that consists of a header and an end.
fn snapshot(last: LogId) -> (FileName, Vec<u8>) {
    let members = Configuration::of_voters([1, 2, 3].map(NodeId)).expect("three voters");
    let header = SnapshotHeader { cluster: ClusterId(0), last, hash: 5, members };
    let mut bytes = Vec::new();
    [header.encode(), vec![3; 9]].iter().for_each(|record| put_record(record, &mut bytes));
    (file_name(last), bytes)
}

#[test]
fn the_new_log_begins_behind_the_newest_whole_snapshot() {
    let sample = Sample::live(false, &program());
    let old = recover(sample.files()).0.expect("a log in order");
    let id = |index| old.log.id_at(LogIndex(index)).expect("it is there");
    let whole = [snapshot(id(2)), snapshot(id(4))];
    let mut damaged = snapshot(id(5));
    damaged.1.truncate(60);
    let foreign = snapshot(LogId { term: Term(99), ..id(5) });

    let mut files = sample.files().clone();
    files.extend(whole.into_iter().chain([damaged, foreign]));
    let (last, new) = revive(&files, u64::MAX).expect("a whole snapshot");
    assert_eq!((new.purged, new.log.head(), new.snapshots.len()), (id(4), id(4), 1));
    assert_eq!(entries(&new), expected(&old, last)[4..]);

    // A leader's snapshot is further on than the log, and takes its place.
    let later = LogId::new(7, 50);
    files.push(snapshot(later));
    let (last, new) = revive(&files, u64::MAX).expect("a whole snapshot");
    assert_eq!((new.purged, last), (later, LogId::new(8, 51)));
    assert_eq!(new.log.iter().map(|(id, _)| id).collect::<Vec<_>>(), [last]);
    let named = |(_, payload): (_, View<&Payload>)| {
        matches!(payload, View::Ready(Payload::Configuration(_)))
    };
    assert!(new.log.iter().all(named));
}

#[test]
fn a_snapshot_that_a_crashed_start_has_left_aside_counts_once() {
    let later = LogId::new(7, 50);
    let (name, bytes) = snapshot(later);
    let mut files = Sample::live(false, &program()).files().clone();
    for name in [aside_name(later), name] {
        files.push((name, bytes.clone()));
        assert_eq!(revive(&files, u64::MAX).map(|(_, new)| new.purged), Ok(later));
        let mut disk = holding(&files);
        assert_eq!(
            boot(&mut disk, options(true).identity).snapshots,
            [(later, bytes.len() as u64)]
        );
        disk.lose_power(&mut Draws(1));
        let mut has = |file| disk.carry_out(&DiskOp::Read { file, offset: 0, len: 1 }).is_ok();
        assert_eq!((has(file_name(later)), has(aside_name(later))), (true, false));
    }
}

#[test]
fn the_new_cluster_needs_another_id() {
    let sample = Sample::live(false, &program());
    let mut old = holding(sample.files());
    let mut read = |op: &DiskOp| old.carry_out(op);
    let mut survivor = Survivor::read(options(true), &mut read).expect("a log in order");
    let written = survivor.write(ClusterId(0), BootNumber(1), &mut read, &mut |op| {
        panic!("{op:?} changes something")
    });
    assert_eq!(written, Err(RevivalError::SameCluster(ClusterId(0))));
}

/// A log may be larger than the memory. A batch ends with 1 MiB of payloads, or with 4,096 entries.
#[test]
fn a_long_log_is_copied_in_batches() {
    const HALF: usize = 512 << 10;
    // The vote comes first, and the new members end the last batch.
    for (sizes, records) in
        [(vec![HALF, HALF - 1, 1, 5, 5, 5], [1, 3, 4]), (vec![1; 4_097], [1, 4_096, 2])]
    {
        let sample = Sample::live(false, &[Do::Vote(None), Do::Append(sizes)]);
        let (mut old, mut new) = (holding(sample.files()), Disk::default());
        let mut read = |op: &DiskOp| old.carry_out(op);
        let mut survivor =
            Survivor::read(Options { segment_bytes: 4 << 20, ..options(false) }, &mut read)
                .expect("a log");
        let (identity, last) = survivor
            .write(CLUSTER, BootNumber(1), &mut read, &mut |op| new.carry_out(op))
            .expect("a copy");
        assert_eq!(
            frames(&new.only().1).iter().map(|frame| frame.header.records).collect::<Vec<_>>(),
            records
        );
        assert!(
            entries(&boot(&mut new, identity))
                == expected(&recover(sample.files()).0.expect("a log"), last)
        );
    }
}

#[test]
fn a_log_without_entries_is_no_survivor() {
    let mut disk = holding(Sample::live(true, &[Do::Vote(Some(1))]).files());
    let survivor = Survivor::read(options(true), &mut |op| disk.carry_out(op));
    assert_eq!(survivor.err(), Some(RevivalError::Empty));
}
