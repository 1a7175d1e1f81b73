//! The behaviour of mutants that take snapshots wrongly; compiled only with the feature `mutants`.
//!
//! Not here: their catalogue (`sim/docs/mutants.md`).

use super::snapshots::Snapshots;
use super::{Node, NodePhase};
use crate::applier::StateMachine;
use crate::applier::snapshot::Saving;
use crate::core::{self, SnapshotInput};
use crate::process::Effects;
use crate::types::{LocalTime, LogId};

use super::NodeConfig;

impl<S: StateMachine> Snapshots<S> {
    /// `SnapshotIndexTooHigh`: the file names the next entry. `OldSnapshotRemovedEarly`: the older
    /// files are removed now.
    pub(super) fn take_wrongly(
        &mut self,
        config: &NodeConfig<S>,
        mut saving: Saving<S>,
        last: LogId,
    ) -> Saving<S> {
        if last.index > saving.index() {
            saving.name_next();
        }
        if mutant!(config.raft, OldSnapshotRemovedEarly) {
            self.retain(0, last.index, |_| false);
        }
        saving
    }
}

impl<S: StateMachine> Node<S> {
    /// `PurgeBeforeSnapshot`: purges the log although the snapshot has only begun.
    pub(super) fn purge_early(&mut self, now: LocalTime, last: LogId, out: &mut Effects<Self>) {
        let NodePhase::Running(running) = &self.phase else { return };
        if !running.snapshots.schedule.is_due(running.seat.applied()) {
            self.step(
                now,
                core::Input::Snapshot(SnapshotInput::Kept { last, purge_to: last.index }),
                out,
            );
        }
    }
}
