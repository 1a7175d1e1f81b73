//! `squall wal revive` must give a new cluster the state and all entries of its survivor, and no
//! other member.

use std::sync::Arc;

use squall_raft::applier::snapshot::is_of_witness;
use squall_raft::entry::{Entry, Payload};
use squall_raft::log_view::View;
use squall_raft::membership::Configuration;
use squall_raft::store::Recovered;
use squall_raft::store::revival::{RevivalError, Survivor, read_snapshot};
use squall_raft::store::snapshot::{SnapshotFault, SnapshotHeader};
use squall_raft::types::{BootNumber, ClusterId, LogId, Term};

use super::copy::DiskCopy;
use super::same;
use crate::disk::Disk;

/// Revives a disk, and compares the new log with the one that a start finds in the old.
pub(super) fn judge(mut old: DiskCopy, before: &Recovered) -> Result<(), String> {
    let options = old.options;
    let alone = Configuration::of_voters([options.identity.me.node]).expect("one voter");
    let state = newest_state(&mut old, before);
    let head = state.as_ref().map_or_else(LogId::default, |(header, _)| header.last);
    let mut entries = entries_after(head, before, &alone);
    let last = entries.last().map_or(head, |entry| entry.id);

    let survivor =
        Survivor::read(options, &mut |op| old.execute(op)).and_then(Survivor::without_damage);
    if head.index < before.purged.index {
        return same(
            "its error",
            survivor.err(),
            Some(RevivalError::NoSnapshot { purged: before.purged.index }),
        );
    }
    if last == LogId::default() {
        return same("its error", survivor.err(), Some(RevivalError::Empty));
    }
    let (cluster, mut new) =
        (ClusterId(!options.identity.cluster.0), DiskCopy::of(&Disk::default(), options));
    let write = |mut survivor: Survivor| {
        survivor.write(cluster, BootNumber(1), &mut |op| old.execute(op), &mut |op| new.execute(op))
    };
    (new.options.identity, _) = survivor.and_then(write).map_err(|error| error.to_string())?;
    same("a file without a sync", new.disk.names().find(|file| !new.disk.is_synced(file)), None)?;

    let after = new.start().map_err(|error| format!("a start refuses the new log: {error}"))?;
    let term = Term(before.hard_state.term.max(last.term).0 + 1);
    entries.push(Entry {
        id: LogId { term, index: last.index.next() },
        payload: Payload::Configuration(Arc::new(alone.clone())),
    });
    same("the term and the head", (after.hard_state.term, after.log.head()), (term, head))?;
    if after.whole_entries() != Ok(entries) {
        return Err(format!("found other entries than the survivor has between {head} and {last}"));
    }
    if newest_state(&mut new, &after)
        != state
            .map(|(header, parts)| (SnapshotHeader { cluster, members: alone, ..header }, parts))
    {
        return Err(format!("found another snapshot than the survivor has up to {head}"));
    }
    Ok(())
}

/// The header and the parts of the newest whole snapshot that fits a log and has a state.
fn newest_state(
    disk: &mut DiskCopy,
    recovered: &Recovered,
) -> Option<(SnapshotHeader, Vec<Vec<u8>>)> {
    let Recovered { log, snapshots, .. } = recovered;
    let fitting =
        snapshots.iter().filter(|(last, _)| log.holds(*last) || last.index > log.last().index);
    let read = |(last, _): &(LogId, u64)| {
        let mut parts = Vec::new();
        let keep = |part: &[u8]| {
            parts.push(part.to_vec());
            if is_of_witness(part) { Err(SnapshotFault::Damaged) } else { Ok(()) }
        };
        Some((read_snapshot(*last, &mut |op| disk.execute(op), keep).ok()?, parts))
    };
    fitting.filter_map(read).max_by_key(|(header, _)| header.last)
}

/// The entries that the new log must have, up to the first damaged one.
fn entries_after(head: LogId, before: &Recovered, alone: &Configuration) -> Vec<Entry> {
    let copied = |(id, payload): (LogId, View<&Payload>)| match payload {
        View::Ready(Payload::Configuration(_)) => {
            Some(Entry { id, payload: Payload::Configuration(Arc::new(alone.clone())) })
        }
        View::Ready(payload) => Some(Entry { id, payload: payload.clone() }),
        View::Pending | View::Damaged(_) => None,
    };
    before.log.iter().filter(|(id, _)| id.index > head.index).map_while(copied).collect()
}
