//! The view that a system's hooks have of a run.
//!
//! | part | a hook may |
//! | --- | --- |
//! | `plan`, `faults()`, `healing()` | read them |
//! | `judge` | do anything, because it is the system's own |
//! | `clients` | read their records, and tell them whom to ask |
//! | [`nodes`] | look into processes and disks, and act as an operator |
//! | [`health`] | ask of which nodes progress can be demanded |
//!
//! A hook cannot take a step, change the faults or the phase, or hide an event from the observers.
//! A method that needs the system's opinion takes its hooks as an argument.

mod any_arena;
mod health;
mod nodes;

use squall_checkers::violation::{Evidence, Violation};
use squall_raft::types::NodeId;

use self::any_arena::AnyArena;
use super::clients::all::Clients;
use super::faults::Faults;
use super::phases::liveness::Healing;
use super::phases::supervisor::Supervisor;
use super::record::state_at::NodeState;
use super::text::Seconds;
use super::tried::Tried;
use super::{AlarmToken, Both, Ending, Phase, Run};
use crate::arena::Arena;
use crate::plan::Plan;
use crate::system::{At, Hooks, Judging, Notice, Proposal, System, Watcher};

/// The parts of a run that are lent to one call of a hook.
pub struct Context<'a, S: System> {
    /// The plan.
    pub plan: &'a Plan,
    /// The system's observer.
    pub judge: &'a mut S::Judge,
    #[doc(hidden)]
    pub clients: &'a mut Clients<S>,
    arena: &'a mut dyn AnyArena<S::Process, S::Judge>,
    observer: &'a mut Watcher<'a, S>,
    phase: Phase,
    faults: &'a mut Faults,
    tried: &'a mut Tried,
    supervisor: &'a mut Supervisor,
    healing: &'a mut Healing,
    ended: &'a mut Option<Ending>,
}

impl<S: System, A: Arena<S::Process>> Run<S, A> {
    /// The system's hooks, and a context for them.
    pub(super) fn lend<'a>(
        &'a mut self,
        observer: &'a mut Watcher<'_, S>,
    ) -> (&'a mut S::Hooks, Context<'a, S>) {
        let Self {
            hooks,
            plan,
            judge,
            clients,
            arena,
            faults,
            tried,
            supervisor,
            healing,
            ended,
            ..
        } = self;

        (
            hooks,
            Context {
                plan,
                judge,
                clients,
                arena,
                observer,
                phase: self.phase,
                faults,
                tried,
                supervisor,
                healing,
                ended,
            },
        )
    }

    #[inline(never)] // Few steps need a context, so the others must not pay for it.
    pub(super) fn notify(&mut self, notice: Notice<'_, S>, observer: &mut Watcher<'_, S>) {
        let (hooks, mut cx) = self.lend(observer);
        hooks.notice(&mut cx, notice);
    }

    /// Returns whether the system agrees to a step.
    pub(super) fn propose(
        &mut self,
        proposal: Proposal<'_>,
        observer: &mut Watcher<'_, S>,
    ) -> bool {
        let (hooks, mut cx) = self.lend(observer);
        hooks.agrees(&mut cx, proposal)
    }

    /// Asks a question that changes nothing.
    pub(crate) fn ask<R>(&mut self, question: impl FnOnce(&S::Hooks, &Context<'_, S>) -> R) -> R {
        let nobody = &mut ();
        let (hooks, cx) = self.lend(nobody);
        question(hooks, &cx)
    }
}

impl<S: System> Context<'_, S> {
    /// Virtual time since the start.
    pub fn now_ns(&self) -> u64 {
        self.arena.now()
    }

    /// The number of events so far.
    pub(crate) fn events(&self) -> u64 {
        self.arena.events()
    }

    /// The present moment at a node.
    pub(crate) fn at(&self, node: NodeId) -> At {
        At { ns: self.now_ns(), event: self.events(), node: node.0 }
    }

    /// Asks for a [`Notice::Alarm`]. Its kind is at least
    /// [`FIRST_ALARM`](crate::system::FIRST_ALARM).
    pub fn wake(&mut self, at_ns: u64, kind: u8, number: u32) {
        self.arena.wake_at(
            at_ns,
            AlarmToken::OfSystem { kind, number }.pack(),
            &mut Both::of(self.judge, self.observer),
        );
    }

    /// True if checks and marks are on.
    #[doc(hidden)]
    pub fn has_checks(&self) -> bool {
        self.judge.sight().watch.checks
    }

    /// True until the healing.
    #[doc(hidden)]
    pub fn is_in_safety_phase(&self) -> bool {
        self.phase == Phase::Safety
    }

    /// The faults in force.
    #[doc(hidden)]
    pub fn faults(&self) -> &Faults {
        self.faults
    }

    /// Notes whether a fault that the system has carried out took effect. `fault` is its place in
    /// the plan.
    pub fn tried(&mut self, fault: u32, took_effect: bool) {
        self.tried.note(fault, took_effect);
    }

    /// The healthy quorum and the times of the liveness phase.
    #[doc(hidden)]
    pub fn healing(&self) -> &Healing {
        self.healing
    }

    /// Gives a healed cluster its whole time once more, because the system is about to disturb it.
    /// All of that time is quiet.
    pub(crate) fn restart_time_limit(&mut self) {
        (self.healing.at_ns, self.healing.quiet_at_ns) = (self.now_ns(), self.now_ns());
    }

    /// Ends the run with a violation that a check has found, unless it is over.
    #[doc(hidden)]
    pub fn fail(&mut self, check: &str, violation: Box<Violation>) {
        self.ended.get_or_insert_with(|| Ending::found_by(check, violation));
    }

    /// Adds to a failure of progress where it has stopped: the last entry that anyone has applied,
    /// and the state of each node.
    #[doc(hidden)]
    pub fn with_states(&self, violation: Box<Violation>) -> Box<Violation> {
        let now = |node: u64, what: String| Evidence {
            event: self.arena.events(),
            at_ns: self.arena.now(),
            node,
            what,
        };
        let last = self.judge.sight().applied_last.map(|(at_ns, node, index)| {
            now(
                node,
                format!(
                    "n{node} applied entry {index} at {}, and nobody has applied a later one",
                    Seconds(at_ns)
                ),
            )
        });

        let states = NodeState::all(&*self.arena);
        let lines = states
            .iter()
            .flat_map(|state| state.lines().into_iter().map(|line| now(state.node, line)));
        violation.because(last.into_iter().chain(lines))
    }
}
