//! Runs candidates, and keeps the first one that fails for the same cause.
//!
//! Candidates are judged and paid for in the order of their list, so the result depends neither on
//! threads nor on the machine.

use std::sync::Arc;

use squall_checkers::violation::Property;
use squall_core::runner::cpu::system_calls;

use super::{Edit, edit, times};
use crate::campaign::in_order::in_order;
use crate::campaign::single::{How, Probe};
use crate::campaign::system::AnySystem;
use crate::entropy::{Entropy, Owner};
use crate::plan::short::{CALM_DISK, CALM_ENGINE, CALM_NETWORK};
use crate::plan::{Fault, Plan, When};
use crate::scenario::{Nanos, What};
use crate::seeds::retry::START_EVENTS;
use crate::story::chronicle::Chronicle;

/// A system call of a program is no event, but takes about as long as this many.
const EVENTS_PER_SYSTEM_CALL: u64 = 10;

/// A plan and its failing run.
#[derive(Clone, Debug)]
pub(crate) struct FailingRun {
    pub plan: Arc<Plan>,
    pub probe: Probe,
}

pub(crate) struct Search<'a> {
    pub system: &'a dyn AnySystem,
    pub how: How,
    /// The same without the mutant, if one is active. A candidate must pass then.
    pub control: Option<How>,
    pub jobs: usize,
    /// The events that candidates may still cost.
    pub budget: u64,
    /// The candidates that were run so far.
    pub runs: u64,
    pub best: FailingRun,
    /// Gets each better plan.
    pub found: &'a (dyn Fn(&FailingRun) + Sync),
    /// Gets the cost of each run, and returns whether to continue.
    pub spent: &'a (dyn Fn(u64) -> bool + Sync),
}

impl Search<'_> {
    /// Goes through a list of edits, which is made anew after each success. Each edit gets some
    /// tries.
    pub(super) fn pass(&mut self, tries: usize, edits: impl Fn(&FailingRun) -> Vec<Edit>) {
        let mut done = 0;
        while let Some(skipped) =
            self.first(tries, edits(&self.best).get(done..).unwrap_or_default(), u64::MAX)
        {
            done += skipped;
        }
    }

    /// Looks for seeds with which the same plan fails much sooner.
    pub(super) fn fail_sooner(&mut self, tries: usize) {
        let other_seed = [edit(|plan| plan.seed = plan.seed.wrapping_add(1))];
        while self.best.probe.course.end_ns > 0
            && self.first(tries, &other_seed, self.best.probe.course.end_ns / 4 * 3).is_some()
        {
        }
    }

    /// Keeps the first edit after which the run fails until a time. Returns its place in the list.
    pub(super) fn first(&mut self, tries: usize, edits: &[Edit], until_ns: u64) -> Option<usize> {
        let (mut budget, mut runs, mut winner) = (self.budget, self.runs, None);
        let work = |n: usize| {
            self.candidate(&edits[n / tries], n % tries, n as u64)
                .map(|plan| self.run(plan.into(), until_ns))
        };
        in_order(self.jobs, if budget > 0 { edits.len() * tries } else { 0 }, work, |n, ran| {
            let Some((cost, found)) = ran else { return true };
            budget = if (self.spent)(cost) { budget.saturating_sub(cost) } else { 0 };
            (runs, winner) = (runs + 1, found.map(|found| (n / tries, found)));
            winner.is_none() && budget > 0
        });
        (self.budget, self.runs) = (budget, runs);
        let (place, found) = winner?;
        self.keep(found);
        Some(place)
    }

    pub(super) fn keep(&mut self, found: FailingRun) {
        (self.found)(&found);
        self.best = found;
    }

    pub(super) fn chronicle(&self) -> Option<Chronicle> {
        (self.budget > 0)
            .then(|| Chronicle::of(self.system, &self.best.plan, self.how, None, false))
            .flatten()
    }

    /// The edited plan. Later tries have other times, or another seed. `None` if the edit changes
    /// nothing, or is of no use.
    fn candidate(&self, edit: &Edit, attempt: usize, number: u64) -> Option<Plan> {
        let mut plan = Plan::clone(&self.best.plan);
        edit(&mut plan);
        // This fault chooses the system, so no edit removes or moves it.
        let deploys = |fault: &Fault| matches!(fault.what, What::Deploy { .. });
        if !plan.faults.iter().any(deploys) {
            plan.faults
                .splice(..0, self.best.plan.faults.iter().find(|fault| deploys(fault)).cloned());
        }
        if plan == *self.best.plan {
            return None;
        }

        let mut stream = Entropy::new(self.runs).stream(Owner::Plan, number);
        if attempt > 0 && attempt % 4 != 2 {
            plan.seed = stream.below(1_000_000);
        }

        if attempt % 4 >= 2 {
            times::jitter(&mut plan, &mut stream);
        }
        times::fit_into_phase(&mut plan);
        plan.faults
            .iter_mut()
            .filter(|fault| deploys(fault))
            .for_each(|fault| fault.when = When::At(Nanos(0)));

        // A user's commands are longer as text than in the log, so a plan may be invalid only for
        // their length.
        let is_valid = plan.validate().is_ok()
            || self.best.plan.validate().is_err()
                && Plan { clients: Vec::new(), ..plan.clone() }.validate().is_ok();
        (is_valid && !self.hinders_progress(&plan)).then_some(plan)
    }

    /// Returns whether a stall could have a new reason: links and disks that are too slow for the
    /// election timeout.
    fn hinders_progress(&self, plan: &Plan) -> bool {
        let share = |plan: &Plan| {
            (plan.network.latency.high.0 + plan.disk.fsync.high.0) * 100
                / plan.engine.election_timeout.low.0
        };
        let calm = (CALM_NETWORK.latency.high.0 + CALM_DISK.fsync.high.0) * 100
            / CALM_ENGINE.election_timeout.low.0;
        let is_stall = self
            .best
            .probe
            .failure
            .as_ref()
            .is_some_and(|failure| failure.property == Property::Liveness);
        is_stall && share(plan) > share(&self.best.plan).max(calm)
    }

    /// Returns the cost of a candidate, and its run if that has the same failure.
    fn run(&self, plan: Arc<Plan>, until_ns: u64) -> (u64, Option<FailingRun>) {
        let mut steering = self.best.probe.patience();
        steering.until_ns = steering.until_ns.min(Some(until_ns));
        let (mut cost, calls_before) = (START_EVENTS, system_calls());
        let mut run = |how, steering| {
            self.system.probe(&plan, how, steering).inspect(|probe| cost += probe.course.events)
        };
        let probe = run(self.how, steering)
            .filter(|probe| probe.cause == self.best.probe.cause && probe.course.end_ns <= until_ns)
            .filter(|_| {
                self.control.is_none_or(|how| {
                    run(how, Default::default()).is_some_and(|probe| probe.failure.is_none())
                })
            });

        (
            cost + (system_calls() - calls_before) * EVENTS_PER_SYSTEM_CALL,
            probe.map(|probe| FailingRun { plan, probe }),
        )
    }
}
