//! The state machine's work in the background.
//!
//! The node's lock is free while commands are applied, so votes and heartbeats do not wait for
//! them. Queries do: the state machine serves one or the other, in turns.
//! Not here: the commands that are due ([`crate::node::Job`]).

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, MutexGuard};

use tokio::sync::{OwnedSemaphorePermit, oneshot};

use super::{NodeState, SharedNode};
use crate::applier::{Applier, StateMachine};
use crate::node::{HaltReason, Job, Node, words_of};
use crate::server::env::Env;
use crate::types::{LocalTime, LogIndex};

/// The end of a read: the last entry that its state includes, and its result or the payload of its
/// panic.
pub(in crate::server) type Lent<R> = oneshot::Receiver<(LogIndex, Result<R, Box<dyn Any + Send>>)>;

/// The time after which a job ends, even if more commands wait. Their clients need not wait for the
/// rest.
const JOB_NS: u64 = 5_000_000;

/// Quick commands that take this long together have cost a heartbeat, at the default interval.
const SLOW_STEP_NS: u64 = 50_000_000;

/// Commands then stay in the background for this long. The cause may have been a stalled process.
const BACKGROUND_NS: u64 = 10_000_000_000;

impl<S: StateMachine + Send + 'static, E: Env> SharedNode<S, E> {
    /// Lets the state machine work if commands are due.
    pub(super) fn apply_if_due(&self, state: &mut NodeState<S>) {
        if state.applies || state.halted.is_some() {
            return;
        }
        let (Some(commands), Some(this)) = (state.node.commands_waiting(), self.this.upgrade())
        else {
            return;
        };

        state.applies = true;
        match Arc::clone(&self.turns).try_acquire_owned() {
            Ok(turn) => {
                let job = state.node.take_job();
                self.env.work(commands, move || this.apply(job, turn));
            }
            Err(_) => drop(self.env.spawn(async move {
                if let Ok(turn) = Arc::clone(&this.turns).acquire_owned().await {
                    let (env, job) = (this.env.clone(), this.take_job());
                    env.work(commands, move || this.apply(job, turn));
                }
            })),
        }
    }

    fn take_job(&self) -> Option<Job<S>> {
        let state = &mut *self.state();
        if state.halted.is_some() { None } else { state.node.take_job() }
    }

    /// Applies commands to the state machine, which was taken out of the node, and puts it back.
    fn apply(&self, job: Option<Job<S>>, turn: OwnedSemaphorePermit) {
        let until = self.env.now().plus_ns(JOB_NS);
        let worked = job.map(|mut job| {
            let before = job.applier().applied();
            match catch_unwind(AssertUnwindSafe(|| job.run(|| self.env.now() < until))) {
                Ok(()) => Ok(job),
                Err(panic) => {
                    Err(describe_panic(before, job.applier().applied(), &words_of(&*panic)))
                }
            }
        });
        let _told = self.report_panic();
        let mut state = self.give_back(worked.transpose());
        state.applies = false;
        drop(turn);
        self.carry_out(self.env.now(), &mut state);
    }

    /// Runs a read on the thread of the state machine, so that consensus continues meanwhile. The
    /// caller has the turn. Gives the query back if the state machine is not there.
    ///
    /// A read changes nothing, so its panic is the caller's and does not halt the node.
    pub(in crate::server) fn read_in_background<Q: Send + 'static, R: Send + 'static>(
        &self,
        query: Q,
        read: fn(&S, Q) -> R,
    ) -> Result<Lent<R>, Q> {
        self.read_applier(query, move |applier, query| read(applier.machine(), query))
    }

    /// Like [`Self::read_in_background`], with the sessions.
    pub(in crate::server) fn read_applier<Q: Send + 'static, R: Send + 'static>(
        &self,
        query: Q,
        read: impl FnOnce(&Applier<S>, Q) -> R + Send + 'static,
    ) -> Result<Lent<R>, Q> {
        let state = &mut *self.state();
        let has_state = state.halted.is_none()
            && state.node.applier().is_some_and(|applier| applier.witness().is_none());
        let Some(this) = self.this.upgrade().filter(|_| has_state) else { return Err(query) };
        let Some(job) = state.node.take_for_reading() else { return Err(query) };

        let (done, result) = oneshot::channel();
        self.env.work(0..0, move || {
            let result = (
                job.applier().applied(),
                catch_unwind(AssertUnwindSafe(|| read(job.applier(), query))),
            );
            let _told = this.report_panic();
            let mut state = this.give_back(Ok(Some(job)));
            this.carry_out(this.env.now(), &mut state);
            // The caller may have gone.
            drop(done.send(result));
        });
        Ok(result)
    }

    /// Puts the state machine of a job back into the node. After a panic the state machine is lost,
    /// and the node halts.
    fn give_back(&self, worked: Result<Option<Job<S>>, String>) -> MutexGuard<'_, NodeState<S>> {
        let mut state = self.state();
        match worked {
            Ok(Some(job)) if state.halted.is_none() => {
                let (now, state) = (self.env.now(), &mut *state);
                state.tap.applied(now);
                state.node.finish(now, job, &mut state.effects);
            }
            Ok(_) => {}
            Err(words) => self.halt_at_panic(&mut state, words),
        }

        // The next job would take the state machine again before they get the lock.
        while state.inspectors > 0 {
            self.back.notify_all();
            state = self.wait(state);
        }
        state
    }

    /// Halts the node if a quick command has panicked in its last step.
    pub(super) fn halt_if_panicked(&self, state: &mut NodeState<S>) {
        if let Some(panic) = state.node.panic.take().filter(|_| state.halted.is_none()) {
            let (entry, words) = *panic;
            self.halt_at_panic(state, describe_panic(entry.prev(), entry, &words));
        }
    }

    /// Moves the commands of a quick `Machine` to the background for a while, after a step with
    /// them took long. Several such steps in a row would cause an election.
    pub(super) fn watch_quick_commands(&self, began: LocalTime, state: &mut NodeState<S>) {
        if state.quick_again_at.take_if(|at| *at <= began).is_some() {
            state.node.set_quick(true);
        }
        let (first, last) = (self.applied.index().next(), state.node.applied());
        if last < first || !state.node.is_quick() || !self.profile.is_typed() {
            return;
        }

        let now = self.env.now();
        if !began.is_within_ns(SLOW_STEP_NS, now) {
            state.node.set_quick(false);
            state.quick_again_at = Some(now.plus_ns(BACKGROUND_NS));
            tracing::warn!(
                target: "squall",
                node = self.me.0,
                "the commands of entries {first} to {last} delayed consensus for {} ms; unless \
                 the whole process stalled, remove `Machine::IS_QUICK`",
                now.0.saturating_sub(began.0) / 1_000_000
            );
        }
    }

    fn halt_at_panic(&self, state: &mut NodeState<S>, words: String) {
        state.last_words = (!mutant!(PanickedCommandUnnamed)).then_some(words);
        self.halt(state, HaltReason::Panic);
    }

    /// Gives read access to the node and its state machine. Waits for the job in flight.
    pub(in crate::server) fn inspect<R>(&self, look: impl FnOnce(&Node<S>) -> R) -> R {
        let mut state = self.state();
        while state.halted.is_none()
            && state.node.core().is_some()
            && state.node.applier().is_none()
        {
            state.inspectors += 1;
            state = self.wait(state);
            state.inspectors -= 1;
            if state.inspectors == 0 {
                self.back.notify_all();
            }
        }
        look(&state.node)
    }

    fn wait<'a>(&'a self, state: MutexGuard<'a, NodeState<S>>) -> MutexGuard<'a, NodeState<S>> {
        self.back.wait(state).unwrap_or_else(|poisoned| {
            drop(poisoned);
            self.state()
        })
    }
}

/// A job begins its snapshot before its first command. The applier counts a command before it
/// applies it.
fn describe_panic(before: LogIndex, entry: LogIndex, words: &str) -> String {
    if entry == before {
        return format!(
            "the snapshot up to entry {entry} panicked: {words}; start a corrected program on the \
             same folder"
        );
    }
    format!(
        "the command of entry {entry} panicked: {words}; start a corrected program on the same \
         folder, which loses nothing; as a last resort, `squallctl wal revive --before {entry}` \
         begins a new cluster without this entry and all later ones"
    )
}
