//! Controls for a walk over crash points: end a node at an exact point, restart it, end the safety
//! phase.
//!
//! Not here: the crash points and the demands on a run ([`crate::runner::crashpoints`]).

use squall_raft::types::NodeId;

use crate::arena::Arena;
use crate::run::{Both, Phase, Run};
use crate::system::{ArenaAction, Notice, System, Watcher};

impl<S: System> Run<S> {
    /// Ends a node's process by a power loss or by a kill. Returns false if the process does not
    /// run.
    pub(crate) fn crash(
        &mut self,
        node: NodeId,
        power: bool,
        observer: &mut Watcher<'_, S>,
    ) -> bool {
        let action = if power { ArenaAction::PowerLoss(node.0) } else { ArenaAction::Kill(node.0) };
        self.notify(Notice::ArenaActs(action), observer);
        let mut both = Both::of(&mut self.judge, observer);
        if power {
            Arena::power_loss(&mut self.arena, node, &mut both)
        } else {
            Arena::kill(&mut self.arena, node, &mut both)
        }
    }

    /// Restarts a node.
    pub(crate) fn restart(&mut self, node: NodeId, observer: &mut Watcher<'_, S>) {
        self.notify(Notice::Starts(node), observer);
        Arena::start(&mut self.arena, node, &mut Both::of(&mut self.judge, observer));
    }

    /// True if a node has read its disk and takes part.
    pub(crate) fn is_running(&self, node: NodeId) -> bool {
        self.sight().cluster.get(node.0).is_some_and(|view| view.running)
    }

    /// True while faults still happen.
    pub(crate) fn is_in_safety_phase(&self) -> bool {
        self.phase == Phase::Safety && self.ended.is_none()
    }

    /// Ends the safety phase now, before the time in the plan.
    pub(crate) fn end_safety_phase(&mut self, observer: &mut Watcher<'_, S>) {
        if self.is_in_safety_phase() {
            self.heal(observer);
        }
    }
}
