//! The part of a boot between the log and the first step: restoring the state machine from the newest whole snapshot.
//!
//! A damaged snapshot is skipped. An older one, or the beginning of the log, takes its place if the log still reaches it. A disk may
//! fail once, or read from a wrong place, so a snapshot counts as damaged only if it is so each time.
//! Not here: reading the log ([`crate::store::recovery`]), reading one snapshot ([`super::restore`]).

use super::restore::{Restore, Restored};
use super::{NodeConfig, UnderWay, Work};
use crate::applier::StateMachine;
use crate::entry::Payload;
use crate::log_view::{LogView, View};
use crate::process::{DiskError, DiskReply, OpId};
use crate::store::{Output, Recovered, wal::Wal};
use crate::types::{LogId, NodeId};

/// A snapshot is read so often before it counts as damaged.
const ATTEMPTS: u32 = 3;

/// A recovered log whose state machine is being restored.
#[derive(Clone, Debug)]
pub(super) struct Booting<S> {
    pub recovered: Recovered,
    restore: Restore<S>,
    reading: OpId,
    attempts: u32,
    /// The snapshots that turned out to be damaged.
    pub damaged: Vec<LogId>,
}

/// The next step of a boot.
pub(super) enum Next<S> {
    /// Another read is under way.
    Reads(Box<Booting<S>>),
    /// The state machine is restored.
    Starts(Box<Booting<S>>, Restored<S>),
    /// No snapshot is left. The whole log must be applied.
    StartsEmpty(Box<Recovered>, Vec<LogId>),
}

/// Returns whether a node can start from a snapshot. Its last entry is in the log, or the log ends before it. Then the snapshot takes
/// the place of the whole log, because all that it covers is committed.
pub(super) fn fits(log: &LogView, last: LogId) -> bool {
    log.holds(last) || last.index > log.last().index
}

impl<S: StateMachine> Booting<S> {
    /// Begins with the newest snapshot that fits the log.
    pub fn begin(recovered: Recovered, damaged: Vec<LogId>, store: &mut Wal, out: &mut impl Output) -> Next<S> {
        let snapshots = recovered.snapshots.iter().map(|(last, _)| *last);
        let newest = snapshots.filter(|last| fits(&recovered.log, *last) && !damaged.contains(last)).max();
        let Some(last) = newest else { return Next::StartsEmpty(Box::new(recovered), damaged) };
        let restore = Restore::begin(last);
        let reading = store.start_beside(restore.next_read(), out);
        Next::Reads(Box::new(Self { recovered, restore, reading, attempts: 1, damaged }))
    }

    /// The snapshot that is being restored.
    pub fn under_way(&self) -> UnderWay {
        let last = self.restore.last();
        let total_bytes = self.recovered.snapshots.iter().find(|(found, _)| *found == last).map(|(_, bytes)| *bytes);
        UnderWay { work: Work::Restoring, last, bytes: self.restore.bytes(), total_bytes }
    }

    /// Returns whether an operation reads the snapshot.
    pub fn is_under_way(&self, op: OpId) -> bool {
        self.reading == op
    }

    /// Takes the end of an operation.
    pub fn disk_done(
        mut self: Box<Self>,
        config: &NodeConfig<S>,
        op: OpId,
        result: &Result<DiskReply, DiskError>,
        store: &mut Wal,
        out: &mut impl Output,
    ) -> Next<S> {
        if op != self.reading {
            return Next::Reads(self);
        }
        match result.as_ref().map(|reply| self.restore.take(config, reply)) {
            Ok(Ok(Some(restored))) => Next::Starts(self, restored),
            Ok(Ok(None)) => {
                self.reading = store.start_beside(self.restore.next_read(), out);
                Next::Reads(self)
            }
            Ok(Err(_)) | Err(_) if self.attempts < ATTEMPTS => {
                self.attempts += 1;
                self.restore = Restore::begin(self.restore.last());
                self.reading = store.start_beside(self.restore.next_read(), out);
                Next::Reads(self)
            }
            Ok(Err(_)) | Err(_) => {
                self.damaged.push(self.restore.last());
                Self::begin(self.recovered, self.damaged, store, out)
            }
        }
    }
}

/// Returns whether another member may send the snapshot that the log names. A single member may have got company since.
pub(super) fn may_get_another(recovered: &Recovered, me: NodeId) -> bool {
    let Some(lost) = &recovered.published else { return false };
    let mut later = recovered.log.iter().filter(|(id, _)| id.index > lost.last.index);
    lost.has_others(me) || later.any(|(_, payload)| matches!(payload, View::Ready(Payload::Configuration(_))))
}
