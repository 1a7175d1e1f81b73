//! One seed, judged: runs a plan in an arena, catches panics, and gathers evidence of a failure.
//!
//! The evidence (tape, last events) comes from a second run, because the first one is fast and keeps nothing. If the
//! two differ, the difference is the failure.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;

use squall_checkers::violation::{Property, Violation};
use squall_raft::process::Process;

use super::apart::{self, Ended};
use super::cpu::cpu_ns;
use super::probes::{Followed, Follower};
use super::verdict::{self, Did, Failure, Verdict};
use super::{determinism, panics};
use crate::arena::{Arena, ArenaKind};
use crate::plan::Plan;
use crate::run::Run;
use crate::run::finish::Outcome;
pub use crate::run::options::How;
use crate::run::record::course::{Course, Steering};
use crate::run::settings::SettingsError;
use crate::run::tape::{Line, Recorder};
use crate::run::text::Seconds;
use crate::scenario::{Expect, Mark};
use crate::system::{InArena, System};
use crate::world::Observer;

/// The message for a difference that does not appear again.
const ELUSIVE: &str = "two runs of one seed differ, and two more that were compared event by event do not";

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
    /// A verdict without evidence.
    fn new(plan: Arc<Plan>, how: How, outcome: Option<Outcome>, failure: Option<Failure>) -> Self {
        let (tape, last_events) = (Vec::new(), Vec::new());
        Self { plan, arena: how.arena, outcome, failure, tape, tape_dropped: 0, last_events, cpu_ns_apart: 0 }
    }

    /// The verdict in one word.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        let unavailable = self.outcome.as_ref().is_some_and(|outcome| outcome.unavailable);
        match &self.failure {
            Some(failure) => failure.verdict,
            None if unavailable && !self.plan.expect.ends().contains(&Expect::Unavailable) => Verdict::Unavailable,
            None => Verdict::Pass,
        }
    }

    /// Records that two runs differ. This replaces any other failure.
    fn differs(&mut self, message: String) {
        let (verdict, property) = (Verdict::Nondeterminism, Property::Nondeterminism);
        self.failure = Some(Failure { verdict, property, message, evidence: Vec::new() });
    }
}

/// Faults of a plan that began, by their places in it, and whether they took effect.
#[doc(hidden)]
pub type Tried = BTreeMap<u32, bool>;

/// A judged run, and the faults that were tried in it. After a panic there are none.
#[doc(hidden)]
pub struct Ran {
    pub judged: Judged,
    pub tried: Tried,
    /// The marks of a user's system that it has reached.
    pub own_marks: BTreeSet<String>,
}

impl Ran {
    /// A run that has not ended.
    #[cfg(feature = "harness")]
    pub fn left(plan: Arc<Plan>, how: How, violation: &Violation) -> Self {
        let failure = verdict::against(&plan.expect, Did::Violated(violation));
        Self { judged: Judged::new(plan, how, None, failure), tried: Tried::new(), own_marks: BTreeSet::new() }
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

/// Runs a plan on a [`Subject`](crate::run::subject::Subject) and judges it. A panic in the system under test becomes a verdict.
///
/// # Errors
/// If the engine rejects the plan's settings, or this build does not have the arena.
pub fn judge<S: System>(plan: Arc<Plan>, subject: &S, how: How) -> Result<Judged, SettingsError> {
    Ok(judge_telling(plan, subject, how, &|_| ())?.judged)
}

/// As [`judge`]. Calls `failed` for a failure, before the second run begins that writes the evidence.
pub(crate) fn judge_telling<S: System>(
    plan: Arc<Plan>,
    subject: &S,
    how: How,
    failed: &dyn Fn(&Judged),
) -> Result<Ran, SettingsError> {
    let Attempt { came_to, tried, cpu_ns_apart, moments, .. } = attempt(&plan, subject, how, None, Box::new(()))?;
    let (hangs, (failure, wrong_at_ns)) = (matches!(came_to, CameTo::Nothing), came_to.failure(&plan, moments));
    let mut judged = Judged { cpu_ns_apart, ..Judged::new(plan, how, came_to.outcome(), failure) };
    if hangs {
        // Another run would not end either.
    } else if judged.failure.is_some() {
        failed(&judged);
        gather(&mut judged, subject, how, wrong_at_ns)?;
    } else if how.twice {
        again(&mut judged, subject, how)?;
    }
    Ok(Ran { judged, tried, own_marks: BTreeSet::new() })
}

/// Runs a plan for an observer and returns the observer. `None` if the run never ended. Nothing is judged.
///
/// # Errors
/// If the engine rejects the plan's settings, or this build does not have the arena.
pub fn watch<S: System, O>(plan: &Arc<Plan>, subject: &S, how: How, observer: O) -> Result<Option<O>, SettingsError>
where
    O: Observer<S::Process> + Send + 'static,
{
    Ok(attempt(plan, subject, how, None, Box::new(observer))?.observer.map(taken_back))
}

/// An observer that goes to the thread of a run, and comes back. Its type is hidden, so that an attempt is compiled only once.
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
    /// The numbers of the events that the check has named.
    pub evidence: Vec<u64>,
    /// The time of the failure, which may be noticed only later.
    pub failed_at_ns: u64,
    pub course: Course,
}

/// Runs a plan once, and gathers no evidence by a second run. Also returns the observer, unless the run hangs.
pub(super) fn follow<S: System>(
    plan: &Arc<Plan>,
    subject: &S,
    how: How,
    steering: Option<Steering>,
    follower: Follower,
) -> Result<Followed, SettingsError> {
    let Attempt { came_to, observer, moments, course, .. } = attempt(plan, subject, how, steering, follower.of_process())?;
    let (failure, wrong_at_ns) = came_to.failure(plan, moments);
    let evidence = came_to.violation().into_iter().flat_map(|violation| violation.evidence).map(|said| said.event).collect();
    let probe = Probe { failure, evidence, failed_at_ns: wrong_at_ns.unwrap_or(u64::MAX).min(course.end_ns), course };
    Ok(observer.map(|observer| (probe, observer)))
}

/// The result of running a plan once.
struct Attempt {
    came_to: CameTo,
    /// `None` if the run's thread did not return it.
    observer: Option<Box<dyn Any + Send>>,
    tried: Tried,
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
    /// Each mark of `never`, behind the time at which it was reached if it was.
    excluded: Vec<(u64, Mark)>,
}

enum CameTo {
    /// The run ended.
    Outcome(Box<Outcome>),
    /// The run panicked with this message.
    Panic(String),
    /// The run did not end within the time limit.
    Nothing,
    /// The steering has stopped the run.
    Stopped,
}

impl CameTo {
    /// The difference from the plan's expectation, and its time if that is before the end of the run.
    fn failure(&self, plan: &Plan, Moments { wrong_at_ns, mut excluded }: Moments) -> (Option<Failure>, Option<u64>) {
        let violation = self.violation();
        let did = match (&violation, self) {
            (Some(violation), _) => Did::Violated(violation),
            (None, Self::Stopped) => return (None, None),
            (None, Self::Outcome(outcome)) if outcome.unavailable => Did::Unavailable,
            (None, _) => Did::Nothing,
        };
        let failure = verdict::against(&plan.expect, did);
        if let (None, Self::Outcome(outcome)) = (&failure, self) {
            excluded.retain(|(_, mark)| outcome.marks.contains_key(mark));
            if let Some((at_ns, first)) = excluded.into_iter().min() {
                let at = |failure: Failure| Failure { message: format!("{}, at {}", failure.message, Seconds(at_ns)), ..failure };
                return (verdict::excluded(&[first], &outcome.marks).map(at), Some(at_ns));
            }
        }
        (failure, wrong_at_ns)
    }

    fn violation(&self) -> Option<Box<Violation>> {
        match self {
            Self::Outcome(outcome) => outcome.violation.clone(),
            Self::Panic(said) => Some(Violation::new(Property::Panic, said.clone())),
            Self::Stopped => None,
            Self::Nothing => {
                let message = format!("the run did not end within {} s of wall time", apart::LIMIT.as_secs());
                Some(Violation::new(Property::Stuck, message))
            }
        }
    }

    fn outcome(self) -> Option<Outcome> {
        match self {
            Self::Outcome(outcome) => Some(*outcome),
            Self::Panic(_) | Self::Nothing | Self::Stopped => None,
        }
    }

    /// True if an earlier attempt had the same result. An earlier attempt without an outcome was a panic.
    fn is_alike(&self, first: Option<&Outcome>) -> bool {
        match (first, self) {
            (Some(first), Self::Outcome(second)) => first.hash == second.hash && first.events == second.events,
            (None, Self::Panic(_)) => true,
            _ => false,
        }
    }
}

/// Runs a plan to its end in the arena that `how` names.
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
            let attempt = Attempting { plan: &plan, subject: &subject, how, steering, observer }.here::<A>()?;
            Ok(Attempt { cpu_ns_apart: cpu_ns(), ..attempt })
        });
        match ended {
            Ended::Done(attempt) => attempt,
            Ended::Vanished => Ok(Attempt::new(CameTo::Panic("the thread of the run ended without a result".to_owned()))),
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
                while !run.is_over() && steering.as_mut().is_none_or(|steering| run.steer(steering)) {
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
            let excluded = plan.never.iter().map(|mark| (run.excluded_at_ns(*mark), *mark)).collect();
            let tried = run.tried().clone();
            let (outcome, wrong_at_ns) = run.finish_with_time(&mut *observer);
            let moments = Moments { wrong_at_ns, excluded };
            Ok::<_, SettingsError>(Attempt { tried, moments, ..Attempt::new(CameTo::Outcome(Box::new(outcome))) })
        }));
        let attempt = caught.unwrap_or_else(|_| Ok(Attempt::new(CameTo::Panic(panics::take()))))?;
        Ok(Attempt { observer: Some(observer), course, ..attempt })
    }
}

/// Runs a failing plan again to write its tape. Its last events end with the wrong answer or the excluded mark, if there is one.
fn gather<S: System>(judged: &mut Judged, subject: &S, how: How, wrong_at_ns: Option<u64>) -> Result<(), SettingsError> {
    let mut recorder = Recorder::of(&judged.plan, wrong_at_ns);
    if let Some(violation) = judged.outcome.as_ref().and_then(|outcome| outcome.violation.clone()) {
        recorder = recorder.explaining(violation);
    }
    let Attempt { came_to, observer, cpu_ns_apart, .. } = attempt(&judged.plan, subject, how, None, Box::new(recorder))?;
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
    if came_to.is_alike(judged.outcome.as_ref()) { Ok(()) } else { compare(judged, subject, how) }
}

/// Runs a plan once more and compares the results.
fn again<S: System>(judged: &mut Judged, subject: &S, how: How) -> Result<(), SettingsError> {
    let Attempt { came_to, cpu_ns_apart, .. } = attempt(&judged.plan, subject, how, None, Box::new(()))?;
    judged.cpu_ns_apart += cpu_ns_apart;
    if came_to.is_alike(judged.outcome.as_ref()) { Ok(()) } else { compare(judged, subject, how) }
}

/// Finds the place where two runs of a plan part, after they had different results. It runs the plan twice more, side
/// by side. The difference replaces any other failure.
fn compare<S: System>(judged: &mut Judged, subject: &S, how: How) -> Result<(), SettingsError> {
    // Two runs with their own threads cannot be driven step by step.
    let difference = if how.is_apart() {
        let (plan, subject) = (Arc::clone(&judged.plan), subject.clone());
        determinism::compare_apart(move |lines| drop(watch(&plan, &subject, how, lines)))
    } else {
        let compared = catch_unwind(AssertUnwindSafe(|| determinism::compare(&judged.plan, subject, how)));
        let Ok(difference) = compared else {
            let _ = panics::take();
            return Ok(()); // A panic that does not occur every time was already judged as a panic.
        };
        difference?
    };
    match difference {
        Some(difference) => {
            judged.last_events.clone_from(&difference.events);
            judged.differs(difference.to_string());
        }
        None => judged.differs(ELUSIVE.to_owned()),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_that_never_ends_is_stuck_whatever_its_file_expects() {
        let violation = CameTo::Nothing.violation().expect("a violation");
        assert_eq!((violation.property, Verdict::of(violation.property).code()), (Property::Stuck, 16));
        for expect in [Expect::Pass, Expect::Stalls] {
            let failure = verdict::against(&expect, Did::Violated(&violation)).expect("a failure");
            assert!(failure.message.contains("did not end within 120 s"), "{}", failure.message);
        }
        assert!(!CameTo::Nothing.is_alike(None), "a panic is something else");
    }
}
