//! One seed, judged: runs a plan in an arena, catches panics, and gathers evidence of a failure.
//!
//! The evidence (tape, last events) comes from a second run, because the first one is fast and
//! keeps nothing. If the two differ, the difference is the failure.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;

use squall_checkers::violation::Property;
use squall_raft::process::Process;

use super::apart::{self, Ended};
use super::cpu::cpu_ns;
use super::determinism;
use super::panics::{self, Panic};
use super::probes::{Followed, Follower};
use super::verdict::{self, Failure, Verdict};
use crate::arena::{Arena, ArenaKind};
use crate::plan::Plan;
use crate::run::Run;
use crate::run::account::Account;
use crate::run::finish::{Finished, Outcome};
pub use crate::run::options::How;
use crate::run::record::course::{Course, Steering};
use crate::run::settings::SettingsError;
use crate::run::tape::{Line, Recorder};
use crate::run::text::Seconds;
use crate::scenario::{Expect, Mark};
use crate::system::{Caught, Cause, InArena, Symptom, System};
use crate::world::Observer;

/// The message for a difference that does not appear again.
const ELUSIVE: &str =
    "two runs of one seed differ, and two more that were compared event by event do not";

/// A seed with its verdict.
#[derive(Clone, Debug)]
pub struct Judged {
    /// The plan that was run.
    pub plan: Arc<Plan>,
    /// The arena of the run.
    pub arena: ArenaKind,
    /// The outcome. `None` after a panic, or if the run never ended.
    pub outcome: Option<Outcome>,
    /// The difference from the scenario's expectation, if there is one.
    pub failure: Option<Failure>,
    /// The random decisions; only of a failure.
    pub tape: Vec<Line>,
    /// Tape lines beyond the limit.
    pub tape_dropped: u64,
    /// The last events; only of a failure.
    pub last_events: Vec<String>,
    /// CPU time of the threads that were started for its runs.
    pub cpu_ns_apart: u64,
}

impl Judged {
    /// The verdict in one word.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        let unavailable = self.outcome.as_ref().is_some_and(|outcome| outcome.unavailable);
        match &self.failure {
            Some(failure) => failure.verdict,
            None if unavailable && !self.plan.expect.ends().contains(&Expect::Unavailable) => {
                Verdict::Unavailable
            }
            None => Verdict::Pass,
        }
    }
}

/// Faults of a plan that began, by their places in it, and whether they took effect.
#[doc(hidden)]
pub type Tried = BTreeMap<u32, bool>;

/// For each of a user's operations, the number of its answers of each kind.
#[doc(hidden)]
pub type Answers = BTreeMap<String, BTreeMap<String, u64>>;

/// A judged run, and the faults that were tried in it. After a panic there are none.
#[doc(hidden)]
#[derive(Clone)]
pub struct Ran {
    pub judged: Judged,
    /// The cause of its failure.
    pub cause: Option<Cause>,
    pub tried: Tried,
    /// The marks of a user's system that it has reached.
    pub own_marks: BTreeSet<String>,
    pub answers: Answers,
}

/// A judged run with its account, for which that released struct has no field.
#[doc(hidden)]
pub type Accounted = (Ran, Account);

impl Ran {
    /// A verdict without evidence.
    fn new(
        plan: Arc<Plan>,
        how: How,
        outcome: Option<Outcome>,
        failure: Option<(Failure, Cause)>,
    ) -> Self {
        let ((failure, cause), tape, last_events) = (failure.unzip(), Vec::new(), Vec::new());
        let judged = Judged {
            plan,
            arena: how.arena,
            outcome,
            failure,
            tape,
            tape_dropped: 0,
            last_events,
            cpu_ns_apart: 0,
        };

        Self {
            judged,
            cause,
            tried: Tried::new(),
            own_marks: BTreeSet::new(),
            answers: Answers::new(),
        }
    }

    /// A run that has not ended.
    #[doc(hidden)]
    pub fn left(plan: Arc<Plan>, how: How, caught: &Caught) -> Self {
        let failure = verdict::of_violation(&plan.expect, caught);
        Self::new(plan, how, None, failure)
    }

    /// Records that two runs differ. This replaces any other failure.
    fn differs(&mut self, message: String) {
        let (verdict, property) = (Verdict::Nondeterminism, Property::Nondeterminism);
        self.cause = Some(Cause::rule(property, &message));
        self.judged.failure = Some(Failure { verdict, property, message, evidence: Vec::new() });
    }
}

/// Builds a run of a plan in a [`World`](crate::world::World).
///
/// # Errors
/// If the engine rejects the plan's settings.
pub fn start<S: System>(
    plan: &Arc<Plan>,
    subject: &S,
    how: How,
    observer: &mut dyn Observer<S::Process>,
) -> Result<Run<S>, SettingsError> {
    start_in(plan, subject, how, observer)
}

/// Builds a run of a plan in an arena of any type. The arena in `how` is ignored.
///
/// # Errors
/// If the engine rejects the plan's settings.
pub fn start_in<S: System, A: Arena<S::Process>>(
    plan: &Arc<Plan>,
    subject: &S,
    how: How,
    observer: &mut dyn Observer<S::Process>,
) -> Result<Run<S, A>, SettingsError> {
    Run::boot(Arc::clone(plan), subject, how, observer)
}

/// Runs a plan on a [`Subject`](crate::run::subject::Subject) and judges it. A panic in the system
/// under test becomes a verdict.
///
/// # Errors
/// If the engine rejects the plan's settings, or this build does not have the arena.
pub fn judge<S: System>(plan: Arc<Plan>, subject: &S, how: How) -> Result<Judged, SettingsError> {
    Ok(judge_telling(plan, subject, how, &|_| ())?.0.judged)
}

/// As [`judge`]. Calls `failed` for a failure, before the second run begins that writes the
/// evidence.
#[inline(never)]
#[doc(hidden)]
pub fn judge_telling<S: System>(
    plan: Arc<Plan>,
    subject: &S,
    how: How,
    failed: &dyn Fn(&Ran),
) -> Result<Accounted, SettingsError> {
    let Attempt { came_to, tried, account, cpu_ns_apart, moments, .. } =
        attempt(&plan, subject, how, None, Box::new(()))?;
    let (hangs, (failure, wrong_at_ns)) =
        (matches!(came_to, CameTo::Nothing), came_to.failure(&plan, moments));
    let mut ran = Ran { tried, ..Ran::new(plan, how, came_to.outcome(), failure) };
    ran.judged.cpu_ns_apart = cpu_ns_apart;

    let is_repeatable = if hangs {
        true // Another run would not end either.
    } else if ran.judged.failure.is_some() {
        failed(&ran);
        gather(&mut ran.judged, subject, how, wrong_at_ns)?
    } else {
        !how.twice || again(&mut ran.judged, subject, how)?
    };

    if !is_repeatable {
        compare(&mut ran, subject, how)?;
    }
    Ok((ran, account))
}

/// Runs a plan for an observer and returns the observer. `None` if the run never ended. Nothing is
/// judged.
///
/// # Errors
/// If the engine rejects the plan's settings, or this build does not have the arena.
pub fn watch<S: System, O>(
    plan: &Arc<Plan>,
    subject: &S,
    how: How,
    observer: O,
) -> Result<Option<O>, SettingsError>
where
    O: Observer<S::Process> + Send + 'static,
{
    Ok(attempt(plan, subject, how, None, Box::new(observer))?.observer.map(taken_back))
}

/// An observer that goes to the thread of a run, and comes back. Its type is hidden, so that an
/// attempt is compiled only once.
pub(super) trait Carried<P: Process>: Observer<P> + Any + Send {}

impl<P: Process, O: Observer<P> + Any + Send> Carried<P> for O {}

/// Gives an observer its type again.
#[doc(hidden)]
pub fn taken_back<O: Any>(observer: Box<dyn Any + Send>) -> O {
    *observer.downcast().expect("a run returns the observer that it got")
}

/// A single run that is looked into.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Probe {
    pub failure: Option<Failure>,
    /// The cause of that failure.
    pub cause: Option<Cause>,
    /// The numbers of the events that the check has named.
    pub evidence: Vec<u64>,
    /// The time of the failure, which may be noticed only later.
    pub failed_at_ns: u64,
    pub course: Course,
}

/// Runs a plan once, and gathers no evidence by a second run. Also returns the observer, unless the
/// run hangs.
pub(super) fn follow<S: System>(
    plan: &Arc<Plan>,
    subject: &S,
    how: How,
    steering: Option<Steering>,
    follower: Follower,
) -> Result<Followed, SettingsError> {
    let Attempt { came_to, observer, moments, course, .. } =
        attempt(plan, subject, how, steering, follower.of_process())?;
    let (failure, wrong_at_ns) = came_to.failure(plan, moments);
    let (failure, cause) = failure.unzip();
    let evidence = came_to
        .caught()
        .into_iter()
        .flat_map(|caught| caught.violation.evidence)
        .map(|said| said.event)
        .collect();
    let probe = Probe {
        failure,
        cause,
        evidence,
        failed_at_ns: wrong_at_ns.unwrap_or(u64::MAX).min(course.end_ns),
        course,
    };
    Ok(observer.map(|observer| (probe, observer)))
}

/// The result of running a plan once.
struct Attempt {
    came_to: CameTo,
    /// `None` if the run's thread did not return it.
    observer: Option<Box<dyn Any + Send>>,
    tried: Tried,
    account: Account,
    cpu_ns_apart: u64,
    moments: Moments,
    /// Only a run with steering has one.
    course: Course,
}

impl Attempt {
    fn new(came_to: CameTo) -> Self {
        Self {
            came_to,
            observer: None,
            tried: Tried::new(),
            account: Account::default(),
            cpu_ns_apart: 0,
            moments: Moments::default(),
            course: Course::default(),
        }
    }
}

/// Times at which a run has failed before its end.
#[derive(Default)]
struct Moments {
    /// The time of a wrong answer to a client.
    wrong_at_ns: Option<u64>,
    /// Each mark of `never`, with the time at which it was reached if it was.
    excluded: Vec<(u64, Mark)>,
}

enum CameTo {
    /// The run ended, perhaps with a violation of this cause.
    Outcome(Box<Outcome>, Option<Cause>),
    /// The run panicked.
    Panic(Panic),
    /// The run did not end within the time limit.
    Nothing,
    /// The steering has stopped the run.
    Stopped,
}

impl CameTo {
    /// The difference from the plan's expectation, and its time if that is before the end of the
    /// run.
    fn failure(
        &self,
        plan: &Plan,
        Moments { wrong_at_ns, mut excluded }: Moments,
    ) -> (Option<(Failure, Cause)>, Option<u64>) {
        let failure = match (self.caught(), self) {
            (Some(caught), _) => verdict::of_violation(&plan.expect, &caught),
            (None, Self::Outcome(outcome, _)) => {
                verdict::of_sound_run(&plan.expect, outcome.unavailable)
            }
            (None, _) => return (None, None),
        };

        if let (None, Self::Outcome(outcome, _)) = (&failure, self) {
            excluded.retain(|(_, mark)| outcome.marks.contains_key(mark));
            if let Some((at_ns, first)) = excluded.into_iter().min() {
                let with_time = |failure: Failure| {
                    let message = format!("{}, at {}", failure.message, Seconds(at_ns));
                    let cause = Cause::rule(failure.property, &message);
                    (Failure { message, ..failure }, cause)
                };
                return (verdict::excluded(&[first], &outcome.marks).map(with_time), Some(at_ns));
            }
        }
        (failure, wrong_at_ns)
    }

    fn caught(&self) -> Option<Box<Caught>> {
        match self {
            Self::Outcome(outcome, cause) => {
                let violation = outcome.violation.clone()?;
                Some(Box::new(Caught {
                    violation,
                    cause: cause.clone().expect("a run states the cause of its violation"),
                }))
            }
            Self::Panic(Panic { message, place }) => Some(
                Caught::new(Property::Panic, message.clone())
                    .showing(place.clone().map(Symptom::PanicAt)),
            ),
            Self::Stopped => None,
            Self::Nothing => {
                let message =
                    format!("the run did not end within {} s of wall time", apart::LIMIT.as_secs());
                Some(Caught::new(Property::Stuck, message))
            }
        }
    }

    fn outcome(self) -> Option<Outcome> {
        match self {
            Self::Outcome(outcome, _) => Some(*outcome),
            Self::Panic(_) | Self::Nothing | Self::Stopped => None,
        }
    }

    /// True if an earlier attempt had the same result. An earlier attempt without an outcome was a
    /// panic.
    fn is_alike(&self, first: Option<&Outcome>) -> bool {
        match (first, self) {
            (Some(first), Self::Outcome(second, _)) => {
                first.hash == second.hash && first.events == second.events
            }
            (None, Self::Panic(_)) => true,
            _ => false,
        }
    }
}

/// Runs a plan to its end in the arena that `how` names.
#[inline(never)]
fn attempt<S: System>(
    plan: &Arc<Plan>,
    subject: &S,
    how: How,
    steering: Option<Steering>,
    observer: Box<dyn Carried<S::Process>>,
) -> Result<Attempt, SettingsError> {
    how.arena.built()?;
    S::in_arena(how.arena, Attempting { plan, subject, how, steering, observer })
}

/// The arguments of an attempt.
struct Attempting<'a, S: System> {
    plan: &'a Arc<Plan>,
    subject: &'a S,
    how: How,
    steering: Option<Steering>,
    observer: Box<dyn Carried<S::Process>>,
}

impl<S: System> InArena<S> for Attempting<'_, S> {
    type Output = Attempt;

    fn work<A: Arena<S::Process>>(self) -> Result<Attempt, SettingsError> {
        if self.how.is_apart() { self.apart::<A>() } else { self.here::<A>() }
    }
}

impl<S: System> Attempting<'_, S> {
    /// As [`Self::here`], but on a fresh thread and with a time limit.
    fn apart<A: Arena<S::Process>>(self) -> Result<Attempt, SettingsError> {
        let Self { plan, subject, how, steering, observer } = self;
        let (plan, subject) = (Arc::clone(plan), subject.clone());
        let ended = apart::apart(apart::LIMIT, move || {
            let attempt = Attempting { plan: &plan, subject: &subject, how, steering, observer }
                .here::<A>()?;
            Ok(Attempt { cpu_ns_apart: cpu_ns(), ..attempt })
        });
        match ended {
            Ended::Done(attempt) => attempt,
            Ended::Vanished => {
                let message = "the thread of the run ended without a result".to_owned();
                Ok(Attempt::new(CameTo::Panic(Panic { message, place: None })))
            }
            Ended::Left => Ok(Attempt::new(CameTo::Nothing)),
        }
    }

    /// Runs to the end, or to a panic, on this thread.
    fn here<A: Arena<S::Process>>(self) -> Result<Attempt, SettingsError> {
        let Self { plan, subject, how, mut steering, mut observer } = self;
        let mut course = Course::default();
        let caught = catch_unwind(AssertUnwindSafe(|| {
            let mut run = start_in::<S, A>(plan, subject, how, &mut *observer)?;
            let stepped = catch_unwind(AssertUnwindSafe(|| {
                while !run.is_over() && steering.as_mut().is_none_or(|steering| run.steer(steering))
                {
                    run.step(&mut *observer);
                }
            }));
            if steering.is_some() {
                course = run.course(observer.wants_events());
            }
            // A panic leaves the arena half changed. It is dropped while the panic unwinds.
            stepped.unwrap_or_else(|panic| resume_unwind(panic));
            if !run.is_over() {
                return Ok(Attempt::new(CameTo::Stopped));
            }
            let excluded =
                plan.never.iter().map(|mark| (run.excluded_at_ns(*mark), *mark)).collect();
            let tried = run.tried().clone();
            let Finished { outcome, cause, wrong_at_ns, account } =
                run.finish_with_cause(&mut *observer);
            let moments = Moments { wrong_at_ns, excluded };
            Ok::<_, SettingsError>(Attempt {
                tried,
                account,
                moments,
                ..Attempt::new(CameTo::Outcome(Box::new(outcome), cause))
            })
        }));
        let attempt = caught.unwrap_or_else(|_| Ok(Attempt::new(CameTo::Panic(Panic::take()))))?;
        Ok(Attempt { observer: Some(observer), course, ..attempt })
    }
}

/// Runs a failing plan again to write its tape. Its last events end with the wrong answer or the
/// excluded mark, if there is one. Returns whether the result is the same.
fn gather<S: System>(
    judged: &mut Judged,
    subject: &S,
    how: How,
    wrong_at_ns: Option<u64>,
) -> Result<bool, SettingsError> {
    let mut recorder = Recorder::of(&judged.plan, wrong_at_ns);
    if let Some(violation) = judged.outcome.as_ref().and_then(|outcome| outcome.violation.clone()) {
        recorder = recorder.explaining(violation);
    }

    let Attempt { came_to, observer, cpu_ns_apart, .. } =
        attempt(&judged.plan, subject, how, None, Box::new(recorder))?;
    judged.cpu_ns_apart += cpu_ns_apart;
    if let Some(recorder) = observer.map(taken_back::<Recorder>) {
        judged.tape = recorder.lines().to_vec();
        judged.tape_dropped = recorder.dropped();
        judged.last_events = recorder.last_events().map(str::to_owned).collect();
        // A replay of the evidence also knows the causes of its events.
        let evidence = recorder.evidence();
        if let Some(failure) = judged.failure.as_mut().filter(|_| !evidence.is_empty()) {
            failure.evidence = evidence.iter().map(ToString::to_string).collect();
        }
    }
    Ok(came_to.is_alike(judged.outcome.as_ref()))
}

/// Runs a plan once more. Returns whether the result is the same.
fn again<S: System>(judged: &mut Judged, subject: &S, how: How) -> Result<bool, SettingsError> {
    let Attempt { came_to, cpu_ns_apart, .. } =
        attempt(&judged.plan, subject, how, None, Box::new(()))?;
    judged.cpu_ns_apart += cpu_ns_apart;
    Ok(came_to.is_alike(judged.outcome.as_ref()))
}

/// Finds the place where two runs of a plan part, after they had different results. It runs the
/// plan twice more, side by side. The difference replaces any other failure.
fn compare<S: System>(ran: &mut Ran, subject: &S, how: How) -> Result<(), SettingsError> {
    // Two runs with their own threads cannot be driven step by step.
    let difference = if how.is_apart() {
        let (plan, subject) = (Arc::clone(&ran.judged.plan), subject.clone());
        determinism::compare_apart(move |lines| drop(watch(&plan, &subject, how, lines)))
    } else {
        let compared =
            catch_unwind(AssertUnwindSafe(|| determinism::compare(&ran.judged.plan, subject, how)));
        let Ok(difference) = compared else {
            let _ = panics::take();
            return Ok(()); // A panic that does not occur every time was already judged as a panic.
        };
        difference?
    };

    match difference {
        Some(difference) => {
            ran.judged.last_events.clone_from(&difference.events);
            ran.differs(difference.to_string());
        }
        None => ran.differs(ELUSIVE.to_owned()),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_that_never_ends_is_stuck_whatever_its_file_expects() {
        let caught = CameTo::Nothing.caught().expect("a violation");
        assert_eq!(
            (caught.cause.property, Verdict::of(caught.violation.property).code()),
            (Property::Stuck, 16)
        );
        for expect in [Expect::Pass, Expect::Stalls] {
            let (failure, cause) = verdict::of_violation(&expect, &caught).expect("a failure");
            assert_eq!(matches!(cause.symptom, Symptom::OtherEnd(..)), expect == Expect::Stalls);
            assert!(failure.message.contains("did not end within 120 s"), "{}", failure.message);
        }
        assert!(!CameTo::Nothing.is_alike(None), "a panic is something else");
    }
}
