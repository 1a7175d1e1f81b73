//! Payloads that a disk has lost are written again, whatever happens meanwhile.

use bytes::Bytes;
use squall_raft::entry::{Entry, Payload, Persist, StoredEntry};
use squall_raft::log_view::View;
use squall_raft::process::{DiskError, DiskOp, DiskReply, OpId};
use squall_raft::store::wal::Wal;
use squall_raft::store::{Identity, Options, Recovered, StoreEvent};
use squall_raft::types::{BootNumber, IoId, LogId, LogIndex};

use crate::disk::{Disk, Draws};

/// Segments of a few entries.
fn options() -> Options {
    Options { segment_bytes: 8 << 10, ..Options::new(Identity::default()) }
}

fn entry(index: u64) -> Entry {
    let fill = u8::try_from(index).expect("a short log");
    Entry { id: LogId::new(1, index), payload: Payload::Command(Bytes::from(vec![fill; 900])) }
}

/// A running log, the operations in flight, and the events so far.
struct Log {
    wal: Wal,
    disk: Disk,
    in_flight: Vec<(OpId, DiskOp)>,
    events: Vec<StoreEvent>,
}

impl Log {
    /// Boots on a disk that works.
    fn boot(disk: Disk, boot: u32) -> (Self, Recovered) {
        let mut in_flight = Vec::new();
        let wal = Wal::boot(options(), BootNumber(boot), &mut in_flight);
        let mut log = Self { wal, disk, in_flight, events: Vec::new() };
        log.work(|_, disk, op| Some(disk.carry_out(op)));
        let Some(StoreEvent::Recovered(recovered)) = log.events.pop() else {
            panic!("{:?}", log.events)
        };
        (log, recovered)
    }

    /// Carries out all operations, by number, until `end` has no result for one.
    fn work(
        &mut self,
        mut end: impl FnMut(usize, &mut Disk, &DiskOp) -> Option<Result<DiskReply, DiskError>>,
    ) {
        for nth in 0.. {
            self.wal.flush(&mut self.in_flight);
            if self.in_flight.is_empty() {
                return;
            }
            let (op, what) = self.in_flight.remove(0);
            let Some(result) = end(nth, &mut self.disk, &what) else { return };
            self.events.extend(self.wal.disk_done(op, result, &mut self.in_flight));
        }
    }

    fn append(&mut self, index: u64) {
        self.wal.persist(
            IoId { boot: BootNumber(1), seq: index },
            Persist::Append([entry(index)].into()),
        );
        self.work(|_, disk, op| Some(disk.carry_out(op)));
    }
}

/// Twenty entries in several segments, and the same disk with some payloads damaged.
fn damaged(indexes: &[u64]) -> (Disk, Disk) {
    let (mut log, _) = Log::boot(Disk::default(), 1);
    (1..=20).for_each(|index| log.append(index));
    let whole = log.disk.contents();
    let mut rotten = whole.clone();
    for index in indexes {
        let fill = u8::try_from(*index).expect("a short log");
        let payload = rotten.iter_mut().find_map(|(_, bytes)| {
            let at =
                bytes.windows(400).position(|window| window.iter().all(|byte| *byte == fill))?;
            bytes.get_mut(at + 7)
        });
        *payload.expect("it is there") ^= 0x10;
    }

    let on_disk = |files: &[_]| {
        Disk::holding(files.iter().map(|(name, bytes): &(_, Vec<u8>)| (name, bytes.clone())))
    };
    (on_disk(&whole), on_disk(&rotten))
}

fn lost(recovered: &Recovered) -> Vec<u64> {
    let lost = recovered.log.iter().filter(|(_, payload)| matches!(payload, View::Damaged(_)));
    lost.map(|(id, _)| id.index.0).collect()
}

/// The segments of a disk, without leftovers.
fn segments(disk: &Disk) -> Vec<(String, Vec<u8>)> {
    let files = disk.contents().into_iter().map(|(name, bytes)| (name.to_string(), bytes));
    files.filter(|(name, _)| name.ends_with(".log")).collect()
}

#[test]
fn a_damaged_seal_is_made_anew() {
    let (whole, rotten) = damaged(&[2]);
    let mut files = rotten.contents();
    let first = &mut files[0].1;
    let seal = first.iter().rposition(|byte| *byte != 0).unwrap() / 512 * 512;
    first[seal + 9] ^= 1;

    let (mut log, _) =
        Log::boot(Disk::holding(files.iter().map(|(name, bytes)| (name, bytes.clone()))), 2);
    log.wal.mend(vec![entry(2)]);
    log.work(|_, disk, op| Some(disk.carry_out(op)));
    assert!(segments(&log.disk) == segments(&whole));
}

/// The last entry is in the segment that is being written.
#[test]
fn every_segment_becomes_what_it_was() {
    let (whole, rotten) = damaged(&[2, 3, 11, 20]);
    let (mut log, recovered) = Log::boot(rotten, 2);
    assert_eq!(lost(&recovered), [2, 3, 11, 20]);
    log.wal.mend([2, 3, 11, 20].map(entry).into());
    log.work(|_, disk, op| Some(disk.carry_out(op)));

    let repaired = |event: &StoreEvent| match event {
        StoreEvent::Fetched(entries) => {
            entries.iter().map(|entry| entry.id.index.0).collect::<Vec<_>>()
        }
        other => panic!("{other:?}"),
    };
    assert_eq!(log.events.iter().flat_map(repaired).collect::<Vec<_>>(), [2, 3, 11, 20]);

    let (before, after) = (segments(&whole), segments(&log.disk));
    // The newest segment was closed, so it has a seal now, and another one follows.
    let full = before.len() - 1;
    assert_eq!(after[..full], before[..full]);
    assert_eq!(after.len(), before.len() + 1);
    assert_eq!(lost(&Log::boot(log.disk, 3).1), []);
}

#[test]
fn nothing_changes_before_all_payloads_of_a_segment_are_there_and_right() {
    let (_, rotten) = damaged(&[2, 3]);
    let before = segments(&rotten);
    let (mut log, _) = Log::boot(rotten, 2);
    let wrong = Entry { payload: Payload::Command(Bytes::from(vec![9; 900])), ..entry(3) };
    let short = Entry { payload: Payload::Noop, ..entry(3) };
    let later = Entry { id: LogId::new(2, 3), ..entry(3) };
    for (third, in_the_way) in [(None, 3), (Some(wrong), 2), (Some(short), 2), (Some(later), 3)] {
        log.wal.mend([entry(2)].into_iter().chain(third).collect());
        log.work(|_, disk, op| Some(disk.carry_out(op)));
        let damaged =
            StoreEvent::Fetched(vec![StoredEntry { id: entry(in_the_way).id, payload: None }]);
        assert_eq!(
            (segments(&log.disk), std::mem::take(&mut log.events)),
            (before.clone(), vec![damaged])
        );
    }

    log.wal.mend(vec![entry(3)]);
    log.work(|_, disk, op| Some(disk.carry_out(op)));
    assert_eq!(log.events.len(), 1);
}

/// The operations of a repair in turn: each one fails, or is the last one before a power loss.
#[test]
fn a_repair_may_fail_or_end_at_any_point() {
    let (_, rotten) = damaged(&[5]);
    let mut steps = 0;
    for nth in 0.. {
        let (mut log, _) = Log::boot(rotten.clone(), 2);
        log.wal.mend(vec![entry(5)]);
        let mut failed = None;
        log.work(|at, disk, op| {
            failed = failed.take().or_else(|| (at == nth).then(|| op.clone()));
            Some(if at == nth { Err(DiskError::NoSpace) } else { disk.carry_out(op) })
        });

        let Some(failed) = failed else { break };
        steps += 1;
        let told = |payload| [StoreEvent::Fetched(vec![StoredEntry { id: entry(5).id, payload }])];
        if failed == DiskOp::SyncDir {
            // The name of a new segment may be lost with that of the repaired one.
            assert!(matches!(log.events[..], [StoreEvent::Failed(_)]), "{:?}", log.events);
        } else {
            assert_eq!(
                std::mem::take(&mut log.events),
                told(None),
                "after a failure of operation {nth}"
            );
            log.wal.mend(vec![entry(5)]);
            let mut is_synced = false;
            log.work(|_, disk, op| {
                is_synced |= matches!(op, DiskOp::SyncDir);
                Some(disk.carry_out(op))
            });
            assert_eq!(
                (is_synced, &log.events[..]),
                (true, &told(Some(entry(5).payload))[..]),
                "after a failure of operation {nth}"
            );
        }

        for seed in 0..20 {
            let (mut log, _) = Log::boot(rotten.clone(), 2);
            log.wal.mend(vec![entry(5)]);
            log.work(|at, disk, op| (at <= nth).then(|| disk.carry_out(op)));
            log.disk.lose_power(&mut Draws(seed));
            let (_, recovered) = Log::boot(log.disk, 3);
            assert!(
                [&[5][..], &[]].contains(&&lost(&recovered)[..]),
                "power loss {seed} after operation {nth}"
            );
            assert_eq!(recovered.log.last(), LogId::new(1, 20));
        }
    }
    assert!(steps >= 6, "{steps} operations: read, create, reserve, write, rename, sync");
}

/// Only the entry that counts is needed.
#[test]
fn a_damaged_entry_that_another_one_has_replaced_does_no_harm() {
    let (mut log, _) = Log::boot(Disk::default(), 1);
    (1..=3).for_each(|index| log.append(index));
    let other = Entry { id: LogId::new(2, 2), ..entry(9) };
    let change = [Persist::Truncate { last: LogIndex(1) }, Persist::Append([other.clone()].into())];
    for (seq, what) in (4..).zip(change) {
        log.wal.persist(IoId { boot: BootNumber(1), seq }, what);
    }
    log.work(|_, disk, op| Some(disk.carry_out(op)));

    let mut files = log.disk.contents();
    for fill in [2, 9] {
        let bytes = &mut files[0].1;
        let at = bytes
            .windows(400)
            .position(|window| window.iter().all(|byte| *byte == fill))
            .expect("it is there");
        bytes[at] = 0;
    }

    let (mut log, recovered) =
        Log::boot(Disk::holding(files.iter().map(|(name, bytes)| (name, bytes.clone()))), 2);
    assert_eq!(lost(&recovered), [2]);
    log.wal.mend(vec![other]);
    log.work(|_, disk, op| Some(disk.carry_out(op)));
    assert_eq!(lost(&Log::boot(log.disk, 3).1), []);
}

/// The request waits behind another read. Meanwhile a leader's snapshot replaces the log, and its
/// segments are removed.
#[test]
fn an_entry_that_was_truncated_is_not_read_back() {
    let (mut log, _) = Log::boot(damaged(&[]).0, 2);
    let id = |seq| IoId { boot: BootNumber(2), seq };
    [1, 20].into_iter().for_each(|index| log.wal.fetch(entry(index).id));
    log.wal.flush(&mut log.in_flight);
    let first_read = log.in_flight.remove(0);
    log.wal.persist(id(1), Persist::Truncate { last: LogIndex(9) });
    log.wal.purge(id(2), LogId::new(2, 10));
    log.work(|_, disk, op| Some(disk.carry_out(op)));
    log.in_flight.push(first_read);
    let mut reads = 0;
    log.work(|_, disk, op| {
        reads += usize::from(matches!(op, DiskOp::Read { .. }));
        Some(disk.carry_out(op))
    });
    assert_eq!(reads, 1, "{:?}", log.events.last());
}
