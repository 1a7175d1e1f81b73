//! Looks at the log of a run once more: it counts the kinds of answers, and repeats the commands on
//! fresh copies of the state machine.
//!
//! A few members may agree on the order of a hash map by chance, but many copies do not. So a
//! record of such a failure keeps failing.

use std::collections::BTreeMap;

use bytes::Bytes;
use squall_checkers::violation::Property;
use squall_raft::Applying;

use super::solo::{Answer, Solo};
use super::typed::{Code, NO_ANSWER};
use super::value::{Value, difference};
use crate::guard::{DETERMINISM, Guard};
use crate::runner::single::{Answers, How, Probe, Ran};
use crate::runner::verdict::of_violation;
use crate::scenario::Expect;
use crate::system::{Caught, Cause, Symptom, Template};

const COPIES_DIFFER: &str = "two copies with the same commands differ";

const COPIES_MAX: usize = 24;

/// The calls of all copies together, for a run that has passed.
const CALLS_MAX: usize = 6_000;

/// The first steps of a log, which are repeated after every run.
const COMPARED_MAX: usize = 200;

/// A command of the log, or a read between two of them.
pub(crate) struct Step {
    pub entry: Option<Applying>,
    pub bytes: Bytes,
    pub command: String,
    pub answer: String,
}

impl Step {
    fn operation(&self) -> String {
        Value::parse(&self.command).unwrap_or(Value::UNIT).operation().to_owned()
    }
}

pub(super) struct Review<'a> {
    code: &'a dyn Code,
    guard: &'a Guard,
    log: Vec<Step>,
}

impl<'a> Review<'a> {
    /// Takes the log that a guard has kept.
    pub fn of(code: &'a dyn Code, guard: &'a Guard) -> Self {
        Self { code, guard, log: guard.take_log() }
    }

    /// Returns whether a failure is the nondeterminism that a review finds.
    pub fn has_found(cause: &Cause) -> bool {
        cause.symptom == Symptom::Rule(Template::of(COPIES_DIFFER))
    }

    /// Adds the findings to a verdict.
    pub fn amend(&self, ran: &mut Ran, how: How) {
        ran.answers = self.answers();
        // The call that hangs would hang again.
        if self.log.is_empty()
            || ran.cause.as_ref().is_some_and(|cause| cause.property == Property::Stuck)
        {
            return;
        }

        let wrong = ran
            .cause
            .is_none()
            .then(|| self.wrong_query().or_else(|| self.lossy_snapshot()))
            .flatten();

        // The replay of a record is a run that is made twice.
        let copies = match (ran.cause.is_some() || wrong.is_some(), how.twice) {
            (true, _) => COPIES_MAX,
            (false, true) => (CALLS_MAX / self.log.len()).clamp(2, COPIES_MAX),
            (false, false) => return,
        };

        if let Some(caught) = self.nondeterminism(copies, &self.log).or(wrong) {
            (ran.judged.failure, ran.cause) = of_violation(&Expect::Pass, &caught).unzip();
        }
    }

    /// The same for a run that shrinking looks into. Nondeterminism is not shrunk.
    pub fn amend_probe(&self, probe: &mut Probe) {
        if let Some(caught) = probe
            .cause
            .is_none()
            .then(|| self.wrong_query().or_else(|| self.lossy_snapshot()))
            .flatten()
        {
            (probe.failure, probe.cause) = of_violation(&Expect::Pass, &caught).unzip();
        }
    }

    fn answers(&self) -> Answers {
        let mut answers = Answers::new();
        for step in self.log.iter().filter(|step| !step.answer.is_empty()) {
            let kind = Value::parse(&step.answer)
                .map_or_else(|_| NO_ANSWER.to_owned(), |answer| answer.kind());
            *answers.entry(step.operation()).or_default().entry(kind).or_default() += 1;
        }
        answers
    }

    fn copy(&self) -> Solo<'_> {
        Solo::new(self.code, self.guard)
    }

    /// The user's words stay out of the cause, so that shrinking may change them.
    fn caught(&self, property: Property, rule: &str, details: &str) -> Box<Caught> {
        Caught::new(property, format!("in {}, {rule}: {details}", self.guard.name))
            .showing(Some(Symptom::Rule(Template::of(rule))))
    }

    /// Finds the first command after which copies differ.
    fn nondeterminism(&self, copies: usize, log: &[Step]) -> Option<Box<Caught>> {
        // States are costly, so they are compared at each step only to find the command.
        let (end, details) = self.first_difference(copies, log, 32, false)?;
        let details = self
            .first_difference(COPIES_MAX, &log[..=end], 1, false)
            .map_or(details, |(_, details)| details);
        let details = format!("{details}; look at {}: {DETERMINISM}", self.guard.name);
        Some(self.caught(Property::Nondeterminism, COPIES_DIFFER, &details))
    }

    /// Finds a difference that snapshots cause, whether or not the scenario has any.
    fn lossy_snapshot(&self) -> Option<Box<Caught>> {
        let (_, details) =
            self.first_difference(2, &self.log[..self.log.len().min(COMPARED_MAX)], 32, true)?;
        let details = format!(
            "{details}; look at {}: it must not lose a field, as by `#[serde(skip)]`",
            self.guard.name
        );
        Some(self.caught(
            Property::StateMachineSafety,
            "a copy from a snapshot and its original differ",
            &details,
        ))
    }

    fn first_difference(
        &self,
        count: usize,
        log: &[Step],
        states_every: usize,
        reloads: bool,
    ) -> Option<(usize, String)> {
        let (mut first, mut others) =
            (self.copy(), Vec::from_iter((1..count).map(|_| self.copy())));
        for (at, Step { entry, bytes, command, .. }) in log.iter().enumerate() {
            let answer = first.call(entry.as_ref(), bytes);
            let state =
                (at.is_multiple_of(states_every) || at + 1 == log.len()).then(|| first.state());
            for other in &mut others {
                if reloads && at.is_power_of_two() {
                    other.reload();
                }
                let theirs =
                    Some(other.call(entry.as_ref(), bytes)).filter(|theirs| *theirs != answer);
                let answers = theirs.and_then(|theirs| {
                    Some(("answers to", difference(&first.text(&answer), &other.text(&theirs))?))
                });
                if let Some((what, how)) = answers.or_else(|| {
                    Some(("states after", difference(state.as_ref()?, &other.state())?))
                }) {
                    let entry =
                        entry.map(|at| format!(" at entry {}", at.index)).unwrap_or_default();
                    return Some((at, format!("in their {what} `{command}`{entry}, {how}")));
                }
            }
        }
        None
    }

    /// Finds a command that `query` answers in another way than `apply`.
    fn wrong_query(&self) -> Option<Box<Caught>> {
        let (mut copy, mut at, mut operations) =
            (self.copy(), Applying::default(), BTreeMap::<String, Compared>::new());
        for step in self.log.iter().take(COMPARED_MAX) {
            // A read shares the entry before it, so that ids from indexes stay valid.
            at = step.entry.unwrap_or(at);
            let (asked, applied) =
                (copy.call(None, &step.bytes), copy.call(Some(&at), &step.bytes));
            if asked.is_err() || applied.is_err() || copy.text(&asked) == NO_ANSWER {
                continue;
            }

            let compared = operations.entry(step.operation()).or_default();
            // `apply` may first let something expire.
            let agrees = applied == asked || applied == copy.call(None, &step.bytes);
            compared.varies |= *compared.first.get_or_insert_with(|| applied.clone()) != applied;
            if !agrees && compared.wrong.is_none() {
                let (command, asked, applied) =
                    (&step.command, copy.text(&asked), copy.text(&applied));
                let differs = asked != applied && applied != NO_ANSWER;
                compared.wrong = differs.then(|| {
                    format!(
                        "for `{command}`, `query` answers {asked} and `apply` answers {applied}"
                    )
                });
            }

            if let Some(details) = compared.wrong.as_ref().filter(|_| compared.varies) {
                return Some(self.caught(
                    Property::Linearizability,
                    "a query disagrees with its command",
                    details,
                ));
            }
        }
        None
    }
}

/// The answers of `apply` to the queries of one operation. A state machine may leave queries to
/// `query` alone.
#[derive(Default)]
struct Compared {
    first: Option<Answer>,
    /// Set if the answer is no placeholder.
    varies: bool,
    wrong: Option<String>,
}
