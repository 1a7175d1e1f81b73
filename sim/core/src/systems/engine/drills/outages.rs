//! Crashes that could have happened: a copy of a running node's disk loses power in the middle of
//! an operation on the log.
//!
//! Real faults seldom hit the one step of a rotation or a start that is unsafe, and then seldom
//! tear the sector that shows it. So a drill picks rare steps, and tears every unsynced write. In
//! some trials the process is killed first, and the power fails during the next starts.
//!
//! The log has one change in flight. So each trial must end with one of two logs: the one with all
//! unsynced changes, or the one with none. Not here: whether a node acknowledges too early
//! (`systems::engine::judge::shadow`).

use std::collections::BTreeMap;

use squall_raft::entry::HardState;
use squall_raft::observation::Observation;
use squall_raft::process::{DiskOp, FileName};
use squall_raft::store::names::Owner;
use squall_raft::store::revival::read_snapshot;
use squall_raft::store::snapshot::SnapshotFault;
use squall_raft::store::{Recovered, StoreError};
use squall_raft::types::LogId;

use super::copy::DiskCopy;
use super::same;
use crate::entropy::v1::{between, mix};

/// The trials of a drill. The first one has no interrupted start, and each further one has one
/// more.
const TRIALS: u64 = 3;

/// The maximum number of drills in a run. Each one reads the log about eight times.
const DRILLS_MAX: u32 = 10;

/// The nth step of its kind has a drill with a chance of one in n times this: without an event
/// before it, and after one.
const ONE_IN: (u64, u64) = (12, 6);

/// The operations for which an event counts.
const AFTERMATH: u32 = 8;

/// Picks the steps that get a drill.
#[derive(Clone, Debug, Default)]
pub(crate) struct Steps {
    /// Each node's last step, and the number of further operations for which its event counts.
    last: BTreeMap<u64, (Step, u32)>,
    /// The number of steps of each kind so far.
    seen: BTreeMap<Step, u64>,
    picked: u32,
}

/// An operation on the log in its context.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Step {
    /// The kinds of the two operations before it, and its own.
    kinds: [u8; 3],
    /// An event that has changed the log shortly before.
    event: Option<Event>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Truncated,
    Replaced,
    Purged,
}

impl Steps {
    /// Notes a node's report.
    pub fn observed(&mut self, node: u64, observation: &Observation) {
        let event = match observation {
            Observation::Truncated { .. } => Event::Truncated,
            Observation::LogReplaced { .. } => Event::Replaced,
            Observation::Purged { .. } => Event::Purged,
            _ => return,
        };
        let (step, left) = self.last.entry(node).or_default();
        // A purge is the most common one, and follows each replacement.
        if event != Event::Purged || *left == 0 {
            (step.event, *left) = (Some(event), AFTERMATH);
        }
    }

    /// Notes an operation that begins. Returns whether it gets a drill.
    pub fn picks(&mut self, node: u64, op: &DiskOp, key: u64) -> bool {
        let Some(kind) = kind(op).filter(|_| self.picked < DRILLS_MAX) else { return false };
        let (step, left) = self.last.entry(node).or_default();
        *step = Step {
            kinds: [step.kinds[1], step.kinds[2], kind],
            event: step.event.filter(|_| *left > 0),
        };
        *left = left.saturating_sub(1);
        let seen = self.seen.entry(*step).or_default();
        *seen += 1;
        let is_picked =
            key.is_multiple_of(*seen * if step.event.is_none() { ONE_IN.0 } else { ONE_IN.1 });
        self.picked += u32::from(is_picked);
        is_picked
    }
}

/// A number for the kind of an operation; `None` for reads, and for files beside the log.
fn kind(op: &DiskOp) -> Option<u8> {
    let of = |file: &FileName, kind: u8| match Owner::of(file) {
        Owner::Segment(_) => Some(kind),
        Owner::Unfinished(_) => Some(kind + 16),
        _ => None,
    };
    match op {
        DiskOp::SyncDir => Some(1),
        DiskOp::Write { file, .. } => of(file, 2),
        DiskOp::WriteSync { file, .. } => of(file, 3),
        DiskOp::Sync { file } => of(file, 4),
        DiskOp::Rename { to, .. } => of(to, 5),
        DiskOp::Remove { file } => of(file, 6),
        _ => None,
    }
}

/// Judges crashes during an operation. With `needs_snapshot`, a whole snapshot must cover the
/// purged entries.
pub(super) fn judge(
    mut disk: DiskCopy,
    op: &DiskOp,
    needs_snapshot: bool,
    key: u64,
) -> Result<(), String> {
    if disk.execute_unsynced(op).is_err() {
        return Ok(()); // It depends on an operation that is still under way.
    }
    let mut without = disk.clone();
    without.disk.lose_unsynced();

    let without = match without.start() {
        Err(StoreError::NoLog { .. }) => return Ok(()), // The first segment is being made.
        started => started.map_err(|error| {
            format!("after the loss of all unsynced changes, a start refuses the log: {error}")
        })?,
    };
    let with = disk
        .clone()
        .start()
        .map_err(|error| format!("after a kill, a start refuses the log: {error}"))?;
    let expected = [facts(&without), facts(&with)];
    (0..TRIALS).try_for_each(|starts| {
        let what = if starts == 0 {
            "a power loss".to_owned()
        } else {
            format!("a kill and {starts} starts that lost power")
        };
        trial(disk.clone(), starts, mix(key, starts, 0, 0, 0), &expected, needs_snapshot)
            .map_err(|error| format!("after {what}, {error}"))
    })
}

/// Term and vote, the last purged entry, and the last entry.
type Facts = (HardState, LogId, LogId);

fn facts(recovered: &Recovered) -> Facts {
    (recovered.hard_state, recovered.log.head(), recovered.log.last())
}

fn trial(
    mut disk: DiskCopy,
    starts: u64,
    key: u64,
    expected: &[Facts],
    needs_snapshot: bool,
) -> Result<(), String> {
    if starts == 0 {
        disk.disk.tear_unsynced(key);
    }
    for number in 0..starts {
        disk.start_until(between(mix(key, number, 0, 1, 0), 1, 4), mix(key, number, 0, 2, 0));
    }

    let recovered = disk.start().map_err(|error| format!("a start refuses the log: {error}"))?;
    let found = facts(&recovered);
    if !expected.contains(&found) {
        return Err(format!(
            "found {found:?} as term, vote and ends of the log, expected one of {expected:?}"
        ));
    }

    same("the entry before the log", recovered.log.head(), recovered.purged)?;
    if recovered.log.is_damaged() {
        return Err("found damaged entries, and nothing has rotted".to_owned());
    }
    if recovered.published.as_ref().map(|snapshot| snapshot.last.index).unwrap_or_default()
        < recovered.purged.index
    {
        return Err(format!(
            "found the log purged up to {}, and it names no snapshot of that",
            recovered.purged
        ));
    }

    let is_whole =
        |last| read_snapshot::<SnapshotFault>(last, &mut |op| disk.execute(op), |_| Ok(())).is_ok();
    let mut covering = recovered
        .snapshots
        .iter()
        .map(|(last, _)| *last)
        .filter(|last| last.index >= recovered.purged.index);
    if needs_snapshot && recovered.purged != LogId::default() && !covering.any(is_whole) {
        return Err(format!(
            "found the log purged up to {}, and no whole snapshot of that",
            recovered.purged
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use squall_raft::store::format::SegmentId;
    use squall_raft::types::LogIndex;

    use super::*;

    #[test]
    fn a_rare_step_is_picked_where_a_common_one_is_not() {
        let file = SegmentId { base: LogIndex(1), unique: 1 }.file_name();
        let batch = DiskOp::WriteSync { file, offset: 512, bytes: Bytes::new() };
        let mut steps = Steps::default();
        assert!((0..100).all(|_| !steps.picks(1, &batch, 1)));
        assert!(!steps.picks(1, &batch, ONE_IN.0) && !steps.picks(1, &DiskOp::List, 0));
        steps.observed(1, &Observation::Truncated { last: LogIndex(1), from: LogIndex(2) });
        assert!(steps.picks(1, &batch, ONE_IN.1), "a batch behind a truncation is rare");
        assert!(steps.picks(2, &DiskOp::SyncDir, ONE_IN.0));
        assert_eq!((0..100).filter(|_| steps.picks(1, &batch, 0)).count(), DRILLS_MAX as usize - 2);
    }
}
