//! The nodes of a run: looks into them, and the actions of their operators. Judge and observers see
//! each action's events.

use squall_raft::process::Process;
use squall_raft::types::{LocalTime, NodeId};

use super::Context;
use crate::disk::mount::Note;
use crate::disk::{Disk, DiskFault, DiskWeather, SlipKind};
use crate::run::{AlarmToken, Both, OPERATOR, settings};
use crate::system::{Hooks, Judging, Notice, Proposal, RequestOf, System};
use crate::world::Status;

/// Looks.
impl<S: System> Context<'_, S> {
    /// The nodes of the plan, in ascending order.
    pub fn node_ids(&self) -> impl Iterator<Item = NodeId> + use<S> {
        (1..=self.plan.nodes).map(NodeId)
    }

    /// Calls `look` with a node's process; `None` if the node is down.
    pub fn with_process<R>(
        &self,
        node: NodeId,
        mut look: impl FnMut(&S::Process) -> R,
    ) -> Option<R> {
        let mut seen = None;
        self.arena.with_process(node, &mut |process| seen = Some(look(process)));
        seen
    }

    /// Calls `look` with a node's disk; `None` if there is no such node.
    pub fn with_disk<R>(&self, node: NodeId, mut look: impl FnMut(&Disk) -> R) -> Option<R> {
        let mut seen = None;
        self.arena.with_disk(node, &mut |disk| seen = Some(look(disk)));
        seen
    }

    /// See [`Arena::take_persisted`](crate::arena::Arena::take_persisted).
    pub(crate) fn take_persisted(&self, node: NodeId) -> Option<S::Process> {
        self.arena.take_persisted(node)
    }

    /// Returns whether a node has no process.
    pub fn is_down(&self, node: NodeId) -> bool {
        self.arena.status(node) == Some(Status::Down)
    }

    /// The time on a node's clock. `None` if the arena does not report it.
    pub fn local_now(&self, node: NodeId) -> Option<LocalTime> {
        self.arena.local_now(node)
    }
}

/// Processes.
impl<S: System> Context<'_, S> {
    /// Starts a node, unless its system does so later.
    #[doc(hidden)]
    pub fn start(&mut self, hooks: &mut S::Hooks, node: NodeId) {
        if !hooks.agrees(self, Proposal::Start(node)) {
            return;
        }
        hooks.notice(self, Notice::Starts(node));
        let is_up = self.judge.sight().cluster.get(node.0).is_some_and(|view| view.up);
        let both = &mut Both::of(self.judge, self.observer);
        if !is_up && let Some(rate_ppm) = self.faults.starts(node.0) {
            self.arena.set_clock_rate(node, rate_ppm, both);
        }
        self.arena.start(node, both);
        self.arena.break_before_disk_op(node, self.faults.next_disk_op(0));
    }

    /// Lets the supervisor start a node after its next delay.
    pub fn restart_later(&mut self, node: NodeId) {
        let at_ns = self.now_ns().saturating_add(self.supervisor.delay_ns(node.0));
        self.arena.wake_at(
            at_ns,
            AlarmToken::Supervisor(node.0).pack(),
            &mut Both::of(self.judge, self.observer),
        );
    }

    /// Kills a process. The page cache survives.
    #[doc(hidden)]
    pub fn kill(&mut self, node: NodeId) {
        self.arena.kill(node, &mut Both::of(self.judge, self.observer));
    }

    /// Changes a node's configuration from its next start on.
    pub fn reconfigure(
        &mut self,
        node: NodeId,
        change: impl FnOnce(&mut <S::Process as Process>::Config),
    ) {
        self.arena.reconfigure(node, Box::new(change), &mut Both::of(self.judge, self.observer));
    }

    /// Sends a request that no client waits for. Each answer is a [`Notice::Answered`].
    pub fn request(&mut self, to: NodeId, request: RequestOf<S>) {
        let (client, handle) = OPERATOR;
        self.arena.request(client, handle, to, request, &mut Both::of(self.judge, self.observer));
    }

    /// Sends a message for a node without its process.
    pub fn send_for(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: <S::Process as Process>::Message,
    ) {
        self.arena.send_for(from, to, message, &mut Both::of(self.judge, self.observer));
    }

    /// Lets the supervisor forget the halts of a node whose disk was replaced.
    #[doc(hidden)]
    pub fn forget_halts(&mut self, node: NodeId) {
        self.supervisor.forget(node.0);
    }

    /// Notes that the run ends with idle nodes and no fault in force. The arena's last audit may
    /// then demand more.
    pub(crate) fn came_to_rest(&mut self) {
        self.arena.came_to_rest();
    }
}

/// Disks. `fault` is a place in the plan.
impl<S: System> Context<'_, S> {
    /// Injects a fault into a disk, if the atlas and the system allow it.
    pub(crate) fn inflict(
        &mut self,
        hooks: &mut S::Hooks,
        node: NodeId,
        fault: u32,
        what: DiskFault,
        outside_atlas: bool,
    ) {
        let allowed = outside_atlas
            || self.atlas_allows(hooks, node, &what)
                && hooks.agrees(self, Proposal::DiskFault(node, &what));
        let outcome = self.arena.inflict(
            node,
            fault,
            what,
            allowed,
            &mut Both::of(self.judge, self.observer),
        );
        if allowed && matches!(what, DiskFault::Misdirect { writes: 1.., .. }) {
            self.faults.lets_damage(fault, node.0);
        }
        self.tried.injected(node.0, fault, what, outcome, &self.judge.sight().disks);
    }

    /// Gives a node a new, empty disk.
    #[doc(hidden)]
    pub fn replace_disk(&mut self, node: NodeId) {
        self.arena.inflict(
            node,
            u32::MAX,
            DiskFault::Replace,
            true,
            &mut Both::of(self.judge, self.observer),
        );
    }

    /// Gives a node that is down the files of another disk. This is no event, so [`Self::slipped`]
    /// must follow it.
    pub fn put_folder(&mut self, node: NodeId, folder: Disk) {
        self.arena.put_folder(node, folder);
    }

    /// Passes a note to the disk of a program.
    pub fn tell_disk(&mut self, node: NodeId, note: Note) {
        self.arena.tell_disk(node, note);
    }

    /// Records an operator error that has happened, or that the atlas has forbidden.
    #[doc(hidden)]
    pub fn note_operator_error(
        &mut self,
        node: NodeId,
        fault: u32,
        kind: SlipKind,
        happened: bool,
    ) {
        self.arena.inflict(
            node,
            fault,
            DiskFault::Slip(kind),
            happened,
            &mut Both::of(self.judge, self.observer),
        );
        self.tried.note(fault, happened);
    }

    /// Takes the tail of latencies from the disks of the healthy quorum.
    #[doc(hidden)]
    pub fn end_slow_operations(&mut self) {
        let weather =
            DiskWeather { slow_ppm: 0, ..settings::disks(self.plan, self.plan.disk.fsync, false) };
        for node in self.healing.quorum.iter().filter(|_| self.plan.disk.slow_ppm > 0) {
            self.arena.set_disk_weather(*node, weather, &mut Both::of(self.judge, self.observer));
        }
    }
}
