//! The behaviour of mutants that take snapshots wrongly; compiled only with the feature `mutants`.
//!
//! Not here: their catalogue (`sim/docs/mutants.md`).

use super::snapshots::Snapshots;
use super::{Node, NodePhase};
use crate::applier::StateMachine;
use crate::applier::snapshot::Saving;
use crate::core::{self, Core, SnapshotInput};
use crate::membership::Configuration;
use crate::mutants::Mutant;
use crate::process::Effects;
use crate::types::{LocalTime, LogId};

use super::NodeConfig;

impl<S: StateMachine> Snapshots<S> {
    /// S10: the file names the next entry. D14: the older files are removed now.
    pub(super) fn take_wrongly(&mut self, config: &NodeConfig<S>, mut saving: Saving<S>, last: LogId) -> Saving<S> {
        if last.index > saving.index() {
            saving.name_next();
        }
        if config.raft.bug == Some(Mutant::D14) {
            self.retain(0, last.index, |_| false);
        }
        saving
    }
}

impl<S: StateMachine> Node<S> {
    /// S08: purges the log although the snapshot has only begun.
    pub(super) fn purge_early(&mut self, now: LocalTime, last: LogId, out: &mut Effects<Self>) {
        let NodePhase::Running(running) = &self.phase else { return };
        if self.config.raft.bug == Some(Mutant::S08) && !running.snapshots.schedule.is_due(running.seat.applied()) {
            self.step(now, core::Input::Snapshot(SnapshotInput::Kept { last, purge_to: last.index }), out);
        }
    }
}

/// S10: the entry that a snapshot of the present state names.
pub(super) fn named_wrongly(bug: Option<Mutant>, core: &Core, last: LogId) -> LogId {
    let next = core.log().id_at(last.index.next()).filter(|_| bug == Some(Mutant::S10));
    next.unwrap_or(last)
}

/// S07: the members that a snapshot names, if the last change is as good as none.
pub(super) fn members_wrongly(bug: Option<Mutant>, core: &Core, last: LogId) -> Option<&Configuration> {
    (bug == Some(Mutant::S07)).then(|| core.members_before_last_change(last.index))
}
