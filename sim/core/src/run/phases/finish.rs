//! The end of a run: the clients' history, and the outcome.

use std::collections::BTreeMap;

use squall_checkers::history::{self, History, Operation};
use squall_checkers::linearizability::{self, Limits, Verdict as Linearizability};
use squall_checkers::model::{Call, Model};
use squall_checkers::violation::{Need, Property, Violation};

use crate::arena::{Arena, Traffic};
use crate::run::account::{Account, NO_ANSWER, SERVES_WITHIN};
use crate::run::{Ending, Run};
use crate::scenario::{Expect, Mark};
use crate::system::kind::OF_ROLES;
use crate::system::{
    Caught, Cause, HISTORY, Hooks, Judging, Symptom, System, WrongAnswer, name_of,
};

/// Up to this many operations in flight on one key, a search may explore as many configurations as
/// the options say.
const IN_FLIGHT: u64 = 64;

/// The key of [`Outcome::inexpressible`] for a run in which a user's state machine had bare nodes.
#[doc(hidden)]
pub const HANDLES: &str = "handles";

/// The result of a run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The first property that was violated, if any.
    pub violation: Option<Box<Violation>>,
    /// The permanent faults left no healthy quorum, so no progress was demanded.
    pub unavailable: bool,
    /// The trace hash: equal for equal runs, everywhere.
    pub hash: u64,
    /// The hash after every block of events, to find a first difference.
    pub blocks: Vec<u64>,
    /// Events in the trace hash.
    pub events: u64,
    /// Messages between nodes.
    pub messages: u64,
    /// Connections, frames and bytes, in an arena that has connections.
    pub traffic: Traffic,
    /// Operations with a definite outcome.
    pub operations: u64,
    /// Reads among them.
    pub reads: u64,
    /// Operations with an unknown outcome.
    pub unknown: u64,
    /// The maximum number of operations in flight at the same time.
    pub max_in_flight: u64,
    /// Virtual duration.
    pub virtual_ns: u64,
    /// How often a leader was elected.
    pub leaders: u64,
    /// Highest commit index.
    pub commits: u64,
    /// Faults that took effect, by kind.
    pub faults: BTreeMap<String, u64>,
    /// Faults that the atlas forbade, by kind.
    pub suppressed: BTreeMap<&'static str, u64>,
    /// Requests of the plan that the arena cannot carry out, by name, with their number.
    pub inexpressible: BTreeMap<&'static str, u64>,
    /// Marks that were reached.
    pub marks: BTreeMap<Mark, u64>,
    /// The clients' history in the subject's format, if
    /// [`Options::history`](crate::run::Options::history) asks for it.
    pub history: Option<String>,
}

/// An outcome, and the facts for which that released struct has no field.
pub(crate) struct Finished {
    pub outcome: Outcome,
    /// The cause of its violation.
    pub cause: Option<Cause>,
    /// The time of a wrong answer to a client.
    pub wrong_at_ns: Option<u64>,
    pub account: Account,
}

impl<S: System, A: Arena<S::Process>> Run<S, A> {
    /// Ends the clients, adds the last marks and judges the clients' history.
    #[inline(never)]
    pub(in crate::run) fn into_outcome(mut self) -> Finished {
        self.close();
        let commits = self.ask(Hooks::progress);
        let unavailable = matches!(self.ended, Some(Ending::Unavailable));
        let caught = match self.ended.take() {
            Some(Ending::Violated(caught)) => Some(caught),
            _ => self
                .arena
                .final_violation()
                .map(|violation| Caught::by("driver", violation))
                .or_else(|| self.judge_at_end()),
        };

        let (violation, cause) = caught.map(|caught| (caught.violation, caught.cause)).unzip();
        let mut inexpressible = self.arena.inexpressible();
        for (kind, count) in self.faults.inexpressible() {
            *inexpressible.entry(kind).or_default() += count;
        }

        let totals = S::totals(&self.judge, &self.clients);
        let outcome = Outcome {
            violation,
            unavailable,
            hash: self.arena.hash(),
            blocks: self.arena.blocks(),
            events: self.arena.events(),
            messages: self.arena.counters().messages,
            traffic: self.arena.traffic(),
            operations: totals.completed,
            reads: totals.reads,
            unknown: totals.unknown,
            max_in_flight: totals.in_flight_max,
            virtual_ns: self.arena.now(),
            leaders: self.sight().marks.leaders(),
            commits,
            faults: self.faults_that_took_effect(),
            suppressed: self.sight().disks.suppressed().clone(),
            inexpressible,
            marks: self.sight().marks.counts().clone(),
            history: self
                .options
                .history
                .then(|| self.system.history_text(&self.judge, &self.clients))
                .flatten(),
        };
        Finished { account: self.account(&outcome), outcome, cause, wrong_at_ns: self.wrong_at_ns }
    }

    fn account(&self, outcome: &Outcome) -> Account {
        let (kind, mut account) = (self.system.system_kind(), Account::default());
        let answers = self
            .clients
            .history()
            .iter()
            .filter(|it| matches!(it.outcome, history::Outcome::Ok(_)))
            .count() as u64;
        account.excused = self.sight().excuses.counts();
        account.count("answers", answers);
        if kind.row().properties.contains(&Property::LogMatching) {
            account.count("commits", outcome.commits);
            account.count("elections", outcome.leaders);
        }

        if self.plan.clients.iter().any(|client| !client.operations.is_empty()) {
            account.premise(answers > 0, NO_ANSWER);
        }

        if self.plan.expect.ends().iter().any(|end| matches!(end, Expect::ServesWithin(_))) {
            account.demand(SERVES_WITHIN, self.sight().has_outage_bound);
        }
        if self.plan.expect.ends().contains(&Expect::Progresses) {
            account.demand("Progresses", !outcome.inexpressible.contains_key("permanent"));
        }
        // In `never`, the mark `drilled` is a switch.
        for mark in self.plan.never.iter().filter(|mark| **mark != Mark::Drilled) {
            let is_seen = kind.sees(*mark) && (outcome.leaders > 0 || !OF_ROLES.contains(mark));
            account.demand(&format!("never {mark}"), is_seen || outcome.marks.contains_key(mark));
        }

        self.system.account(&self.plan, &self.judge, &mut account);
        if outcome.violation.is_some() || outcome.unavailable {
            account.keep_only_met_premises();
        }
        account
    }

    fn judge_at_end(&mut self) -> Option<Box<Caught>> {
        let is_judged = self.options.checks && A::PROVIDES.contains(&Need::ClientHistory);
        let is_known = self.clients.live.as_mut().is_some_and(|live| live.verdict() == Some(true));
        let wrong = (is_judged && !is_known).then(|| self.judge_history())??;
        Some(self.in_history(wrong))
    }

    /// Gives a violation of the clients' history its cause.
    #[cold]
    pub(in crate::run) fn in_history(
        &mut self,
        WrongAnswer { violation, at_ns, call }: WrongAnswer,
    ) -> Box<Caught> {
        self.wrong_at_ns = at_ns;
        let is_wrong = violation.property == Property::Linearizability;
        let named = call.map(|operation| Symptom::WrongAnswerTo { operation, by: None });
        Caught::by(HISTORY, violation)
            .showing(named.or_else(|| self.answer_at(at_ns?)).filter(|_| is_wrong))
    }

    /// Describes the answer that a client of the run has got at a time. Without a model that tells
    /// reads from writes, the operation is named.
    fn answer_at(&self, at_ns: u64) -> Option<Symptom> {
        let mut ended =
            self.clients.history().iter().filter(|operation| operation.returned_at == at_ns);
        let input =
            &ended.find(|operation| matches!(operation.outcome, history::Outcome::Ok(_)))?.input;
        let operation = match self.system.spec() {
            Some(model) => {
                if model.is_read_only(Call { input, output: None }) { "a read" } else { "a write" }
                    .to_owned()
            }
            None => name_of(&self.system.operation_words(input, None))?,
        };
        Some(Symptom::WrongAnswerTo { operation, by: self.sight().answerers.at(at_ns) })
    }

    fn close(&mut self) {
        self.clients.close(&self.system, self.arena.now());
        let marks = &mut self.judge.sight_mut().marks;
        marks.finish();
        marks.hit_if(self.faults.has_flapped(), Mark::LinkFlapped);
        marks.hit_if(self.clients.totals().retried > 0, Mark::ClientRetried);
        marks.hit_if(self.clients.totals().unknown > 0, Mark::UnknownOutcome);
    }

    /// Judges the clients' history so far.
    pub(in crate::run) fn judge_history(&self) -> Option<WrongAnswer> {
        match self.system.spec() {
            Some(model) => search(
                &model,
                self.clients.history().iter().cloned().collect(),
                self.options.search_max,
            ),
            None => self.system.judge_history(&self.judge, &self.clients),
        }
    }
}

/// Searches a history for an order that a model allows.
#[doc(hidden)]
pub fn search<M: Model>(
    model: &M,
    operations: Vec<Operation<M::Input, M::Output>>,
    search_max: u64,
) -> Option<WrongAnswer> {
    let history = match History::new(operations) {
        Ok(history) => history,
        Err(error) => {
            return Some(WrongAnswer::new(
                Violation::new(Property::GaveUp, format!("the history is no history: {error}")),
                None,
            ));
        }
    };

    let configurations = affordable(search_max, in_flight_max(model, &history));
    let limits = Limits { configurations, ..Limits::default() };
    match linearizability::check(model, &history, limits) {
        Linearizability::Ok(_) => None,
        Linearizability::Illegal(illegal) => {
            let explanation = linearizability::explain(model, &history, &illegal, limits);
            let violation =
                Violation::new(Property::Linearizability, explanation.text(model, &history));
            Some(WrongAnswer::new(violation, Some(explanation.died_at)))
        }
        Linearizability::Unknown { limit, .. } => {
            let advice = "a history with fewer operations at once on each key, by fewer clients or \
                          more keys, can be judged";
            Some(WrongAnswer::new(
                Violation::new(
                    Property::GaveUp,
                    format!("linearizability: {limit} and no verdict; {advice}"),
                ),
                None,
            ))
        }
    }
}

/// The number of configurations that a search may explore. Each one costs a try for every operation
/// in flight, and each try costs a set of all of them.
fn affordable(search_max: u64, in_flight: u64) -> u64 {
    search_max / in_flight.pow(2).div_ceil(IN_FLIGHT.pow(2)).max(1)
}

/// The maximum number of operations that are in flight at once on one key.
fn in_flight_max<M: Model>(model: &M, history: &History<M::Input, M::Output>) -> u64 {
    let mut events = Vec::with_capacity(2 * history.operations().len());
    for operation in history.operations() {
        let key = model.partition_key(&operation.input);
        events.push((key.clone(), operation.invoked_at, false));
        events.push((key, operation.returned_at, true));
    }
    events.sort_unstable();
    let (mut now, mut most) = (0, 0);
    for (_, _, has_ended) in events {
        now = if has_ended { now - 1 } else { now + 1 };
        most = most.max(now);
    }
    most
}
