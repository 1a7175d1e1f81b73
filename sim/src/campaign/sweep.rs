//! A sweep: hands jobs to workers and adds up the results.
//!
//! A run that passed leaves only its numbers. The sums do not depend on the order in which runs
//! end, and failures are sorted by job. Read next: [`Tally`], the sums.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

#[doc(hidden)]
pub use squall_core::runner::cpu::{cpu_ns, process_cpu_ns};
use squall_core::runner::single::Answers;

use super::single::{Accounted, How, Judged, Ran};
use super::system::AnySystem;
#[doc(inline)]
pub use super::system::Named;
#[doc(hidden)]
pub use super::tally::{RUNS_FOR_MARKS, Tally, UNAVAILABLE_ONE_IN, Untried};
use super::vacuity::{self, SEARCHED_RUNS_MAX};
use super::verdict::{Failure, Verdict};
use super::{key_value, panics};
use crate::arena::ArenaKind;
use crate::extras::ScenarioExtras;
use crate::plan::draw::stems;
use crate::run::account::Account;
use crate::run::settings::SettingsError;
use crate::run::subject::Subject;
use crate::scenario::Capability;
use crate::system::SystemKind;

/// One seed of one scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Job {
    /// The scenario, by its place in the list.
    pub scenario: usize,
    /// The seed.
    pub seed: u64,
    /// Run it twice and compare.
    pub twice: bool,
}

/// A run that failed.
#[derive(Clone, Debug)]
pub struct Failed {
    /// The scenario, by its place in the list.
    pub scenario: usize,
    /// The run.
    pub judged: Judged,
    /// The reason.
    pub failure: Failure,
}

/// The result of a sweep.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// The arena of the runs.
    pub arena: ArenaKind,
    /// One per scenario, in the order of the list.
    pub tallies: Vec<Tally>,
    /// The failures, in the order of the jobs.
    pub failed: Vec<Failed>,
    /// Set if the sweep was stopped before all jobs were done.
    pub interrupted: bool,
    /// Jobs that panicked outside of the system under test, with the panic's message. Such a panic
    /// is a bug of ours and does not count as a run.
    pub panicked: Vec<(Job, String)>,
}

impl Report {
    /// The worst verdict.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        self.tallies.iter().filter_map(|tally| tally.verdict).min().unwrap_or(Verdict::Pass)
    }
}

/// The results for which the released [`Report`] has no field. The lists have one item for each
/// scenario.
#[derive(Clone, Debug, Default)]
#[cfg_attr(not(feature = "cli"), expect(dead_code, reason = "only summaries show them"))]
pub(crate) struct Details {
    /// The listed marks of a user's system that enough runs have missed.
    pub missed_marks: Vec<Vec<String>>,
    pub accounts: Vec<Account>,
    /// The kinds of answers that a user's operations have got.
    pub answers: Answers,
}

/// Follows the runs of a sweep. Every worker calls it.
pub trait Listener: Sync {
    /// The sweep adds this many runs to those that were requested.
    fn more(&self, _runs: usize) {}

    /// A run begins.
    fn began(&self, _job: &Job) {}

    /// A run has failed. Its evidence is still missing: a second run, about as long, writes it.
    fn failed(&self, _job: &Job, _judged: &Judged) {}

    /// A run has ended, and its result is final.
    fn ended(&self, _job: &Job, _judged: &Judged) {}

    /// A job panicked outside of the system under test, so it will not end.
    fn panicked(&self, _job: &Job, _said: &str) {}

    /// As [`Self::failed`], with the cause of the failure.
    #[doc(hidden)]
    fn run_failed(&self, job: &Job, ran: &Ran) {
        self.failed(job, &ran.judged);
    }

    /// Gets the account of a run, right before its end.
    #[doc(hidden)]
    fn accounted(&self, _job: &Job, _account: &Account) {}

    /// As [`Self::ended`], with the cause of a failure.
    #[doc(hidden)]
    fn run_ended(&self, job: &Job, ran: &Ran) {
        self.ended(job, &ran.judged);
    }
}

/// Ignores everything.
impl Listener for () {}

/// A listener for the ends of runs only.
struct EndListener<'a>(&'a (dyn Fn(&Job, &Judged) + Sync));

impl Listener for EndListener<'_> {
    fn ended(&self, job: &Job, judged: &Judged) {
        self.0(job, judged);
    }
}

/// The system of a sweep, with the settings that it has read from the scenarios.
#[derive(Clone, Copy)]
pub(crate) struct Tested<'a> {
    pub system: &'a dyn AnySystem,
    /// One for each scenario, or none at all.
    pub extras: &'a [ScenarioExtras],
}

impl<'a> Tested<'a> {
    const fn plain(system: &'a dyn AnySystem) -> Self {
        Self { system, extras: &[] }
    }
}

/// The settings of a sweep.
pub struct Sweep<'a> {
    /// The scenarios.
    pub scenarios: &'a [Named],
    /// The jobs to run.
    pub jobs: &'a [Job],
    /// The number of jobs that run at the same time.
    pub workers: usize,
    /// The settings of each run.
    pub how: How,
    /// Ends the sweep early when it is set from outside.
    pub stop: &'a AtomicBool,
}

impl Sweep<'_> {
    /// Runs all jobs with the bundled state machine. Every worker calls `progress` with the result
    /// of each run.
    ///
    /// # Errors
    /// If the engine rejects a scenario's settings. The error names the scenario.
    ///
    /// # Panics
    /// If a job panics outside of the system under test, after all other jobs are done.
    pub fn run(
        &self,
        progress: &(dyn Fn(&Job, &Judged) + Sync),
    ) -> Result<Report, (String, SettingsError)> {
        self.report(Tested::plain(key_value()), progress)
    }

    /// As [`Self::run`], with another state machine.
    ///
    /// # Errors
    /// If the engine rejects a scenario's settings. The error names the scenario.
    ///
    /// # Panics
    /// If a job panics outside of the system under test, after all other jobs are done.
    pub fn run_subject<S: Subject + Sync>(
        &self,
        subject: &S,
        progress: &(dyn Fn(&Job, &Judged) + Sync),
    ) -> Result<Report, (String, SettingsError)> {
        self.report(Tested::plain(subject), progress)
    }

    fn report(
        &self,
        tested: Tested<'_>,
        progress: &(dyn Fn(&Job, &Judged) + Sync),
    ) -> Result<Report, (String, SettingsError)> {
        let sums = Sums::new(self.scenarios).keeping_failures();
        self.run_in_arenas(&|_| self.how.arena, &sums, tested, &EndListener(progress))?;
        let report = sums.take(self);
        if let Some((Job { scenario, seed, .. }, said)) = report.panicked.first() {
            panic!("{} seed {seed}: {said}", self.scenarios[*scenario].name);
        }
        Ok(report)
    }

    /// Runs all jobs and adds them up in `sums`. Other threads may take the sums so far at any
    /// moment.
    ///
    /// # Errors
    /// If the engine rejects a scenario's settings. The error names the scenario.
    pub fn run_into<S: Subject + Sync>(
        &self,
        sums: &Sums,
        subject: &S,
        listener: &dyn Listener,
    ) -> Result<(), (String, SettingsError)> {
        self.run_in_arenas(&|_| self.how.arena, sums, Tested::plain(subject), listener)
    }

    /// As [`Self::run_into`], with an arena for each job.
    pub(crate) fn run_in_arenas(
        &self,
        arena_of: &(dyn Fn(&Job) -> ArenaKind + Sync),
        sums: &Sums,
        tested: Tested<'_>,
        listener: &dyn Listener,
    ) -> Result<(), (String, SettingsError)> {
        let (next, before) = (AtomicUsize::new(0), lock(&sums.0).ask(self.jobs.len()));
        lock(&sums.0).cannot = tested.system.support().cannot;
        lock(&sums.0).has_handles = tested.system.has_handles();
        lock(&sums.0).listed_marks =
            tested.extras.iter().map(|extras| extras.marks.clone()).collect();

        let refused = Mutex::new(None);
        let work = || {
            while let Some((i, job)) = self.take(&next) {
                // A panic leaves only data of this job half changed.
                match catch_unwind(AssertUnwindSafe(|| {
                    self.run_job(tested, job, arena_of(job), listener)
                })) {
                    Ok(Ok((ran, cpu_ns))) => lock(&sums.0).add(before + i, job, ran, cpu_ns),
                    Ok(Err(error)) => {
                        lock(&refused)
                            .get_or_insert((self.scenarios[job.scenario].name.clone(), error));
                        return;
                    }
                    Err(_) => {
                        let said = panics::take();
                        listener.panicked(job, &said);
                        lock(&sums.0).panicked.insert(before + i, (*job, said));
                    }
                }
            }
        };
        in_parallel(self.workers, &work);
        refused.into_inner().unwrap_or_else(PoisonError::into_inner).map_or(Ok(()), Err)
    }

    /// Runs further seeds of each scenario that looks vacuous after [`RUNS_FOR_MARKS`] runs, up to
    /// 1,000 runs in all. Call it if the seeds are random: a mark of every fifth run is missed by
    /// one campaign of 20 runs in 87.
    ///
    /// # Errors
    /// If the engine rejects a scenario's settings. The error names the scenario.
    pub fn search_marks<S: Subject + Sync>(
        &self,
        sums: &Sums,
        subject: &S,
        listener: &dyn Listener,
    ) -> Result<(), (String, SettingsError)> {
        self.search(sums, Tested::plain(subject), listener)
    }

    /// Runs all jobs with the bundled state machine, on handles where a scenario says so. Then it
    /// searches for missing marks.
    #[doc(hidden)]
    pub fn run_bundled(&self, sums: &Sums) -> Result<(), (String, SettingsError)> {
        self.run_and_search(sums, Tested::plain(key_value()), &())
    }

    /// Runs all jobs, and then searches for missing marks.
    pub(crate) fn run_and_search(
        &self,
        sums: &Sums,
        tested: Tested<'_>,
        listener: &dyn Listener,
    ) -> Result<(), (String, SettingsError)> {
        lock(&sums.0).searches = true;
        self.run_in_arenas(&|_| self.how.arena, sums, tested, listener)?;
        self.search(sums, tested, listener)
    }

    fn search(
        &self,
        sums: &Sums,
        tested: Tested<'_>,
        listener: &dyn Listener,
    ) -> Result<(), (String, SettingsError)> {
        lock(&sums.0).searches = true;
        let mut last_seeds = vec![0; self.scenarios.len()];
        for job in self.jobs {
            last_seeds[job.scenario] = job.seed.max(last_seeds[job.scenario]);
        }

        loop {
            let mut jobs = Vec::new();
            for (scenario, last) in last_seeds.iter_mut().enumerate() {
                let runs = lock(&sums.0).further_runs(scenario, self);
                jobs.extend((1..=runs).map(|i| Job {
                    scenario,
                    seed: last.wrapping_add(i),
                    twice: false,
                }));
                *last = last.wrapping_add(runs);
            }

            if jobs.is_empty() || self.stop.load(Ordering::Relaxed) {
                return Ok(());
            }
            listener.more(jobs.len());
            Sweep { jobs: &jobs, ..*self }.run_in_arenas(
                &|_| self.how.arena,
                sums,
                tested,
                listener,
            )?;
        }
    }

    fn take(&self, next: &AtomicUsize) -> Option<(usize, &Job)> {
        if self.stop.load(Ordering::Relaxed) {
            return None;
        }
        let i = next.fetch_add(1, Ordering::Relaxed);
        Some((i, self.jobs.get(i)?))
    }

    /// Runs a job. Returns the result and its CPU time.
    fn run_job(
        &self,
        tested: Tested<'_>,
        job: &Job,
        arena: ArenaKind,
        listener: &dyn Listener,
    ) -> Result<(Accounted, u64), SettingsError> {
        let began = cpu_ns();
        listener.began(job);
        let named = &self.scenarios[job.scenario];
        let plan = Arc::new(tested.system.plan(
            named,
            tested.extras.get(job.scenario).unwrap_or(&ScenarioExtras::default()),
            job.seed,
        ));
        let how = How { arena, twice: job.twice, ..self.how };
        let (ran, account) =
            tested.system.judge_with_account(plan, how, &|ran| listener.run_failed(job, ran))?;
        let cpu_ns = cpu_ns().saturating_sub(began) + ran.judged.cpu_ns_apart;
        listener.accounted(job, &account);
        listener.run_ended(job, &ran);
        Ok(((ran, account), cpu_ns))
    }
}

/// The sums of a sweep so far.
#[derive(Debug)]
pub struct Sums(Mutex<Parts>);

#[derive(Debug, Default)]
struct Parts {
    /// The names of the faults, by scenario.
    stems: Vec<Vec<String>>,
    tallies: Vec<Tally>,
    /// The marks of a user's system that each scenario lists.
    listed_marks: Vec<Vec<String>>,
    /// The marks of a user's system that were reached, each with its scenario.
    own_marks: BTreeSet<(usize, String)>,
    answers: Answers,
    /// By scenario.
    accounts: Vec<Account>,
    /// The capabilities that the system lacks.
    cannot: Vec<Capability>,
    has_handles: bool,
    keeps_failures: bool,
    /// Set if the sweep searches for missing marks. They are then no verdict until that search is
    /// complete.
    searches: bool,
    /// Failures by job.
    failed: BTreeMap<usize, Failed>,
    /// Panics by job.
    panicked: BTreeMap<usize, (Job, String)>,
    asked: usize,
    ended: usize,
}

impl Sums {
    /// The sums before the first run.
    #[must_use]
    pub fn new(scenarios: &[Named]) -> Self {
        Self(Mutex::new(Parts {
            stems: scenarios.iter().map(|named| stems(&named.scenario.faults)).collect(),
            tallies: scenarios.iter().map(|named| Tally::of(&named.scenario)).collect(),
            accounts: vec![Account::default(); scenarios.len()],
            ..Parts::default()
        }))
    }

    /// Keeps failures, too, with their evidence. Otherwise only listeners see them, so that memory
    /// does not grow with their number.
    #[must_use]
    pub fn keeping_failures(self) -> Self {
        lock(&self.0).keeps_failures = true;
        self
    }

    /// True if each fault of each scenario took effect at least once.
    #[must_use]
    pub fn all_tried(&self) -> bool {
        lock(&self.0)
            .tallies
            .iter()
            .all(|tally| tally.attempts.iter().all(|attempts| attempts.took_effect > 0))
    }

    /// Takes the sums so far. Runs of this sweep that end later are not counted.
    #[must_use]
    pub fn take(&self, sweep: &Sweep<'_>) -> Report {
        self.take_with_details(sweep).0
    }

    pub(crate) fn take_with_details(&self, sweep: &Sweep<'_>) -> (Report, Details) {
        let parts = std::mem::take(&mut *lock(&self.0));
        let missed_marks = (0..parts.tallies.len()).map(|at| parts.missed_own_marks(at)).collect();
        let tallies = (0..parts.tallies.len()).filter_map(|at| parts.closed(at, sweep)).collect();
        let report = Report {
            arena: sweep.how.arena,
            tallies,
            failed: parts.failed.into_values().collect(),
            interrupted: parts.ended + parts.panicked.len() < parts.asked.max(sweep.jobs.len()),
            panicked: parts.panicked.into_values().collect(),
        };
        (report, Details { missed_marks, accounts: parts.accounts, answers: parts.answers })
    }
}

impl Parts {
    /// Counts more jobs. Returns the number of earlier ones.
    const fn ask(&mut self, jobs: usize) -> usize {
        self.asked += jobs;
        self.asked - jobs
    }

    /// The sums of a scenario with their verdict. `None` if the sums were taken already.
    fn closed(&self, at: usize, sweep: &Sweep<'_>) -> Option<Tally> {
        let (named, mut tally) = (sweep.scenarios.get(at)?, self.tallies.get(at)?.clone());
        if self.has_handles && named.scenario.has_handles() {
            tally.close(&named.scenario, &[]);
            tally.excused.extend(
                named.scenario.sometimes.iter().filter(|mark| !SystemKind::Handles.sees(**mark)),
            );
        } else {
            tally.close(
                &named.scenario,
                &[sweep.how.arena.cannot(), &self.cannot, &[Capability::Deployment]].concat(),
            );
        }

        let runs_min = if self.searches { SEARCHED_RUNS_MAX } else { RUNS_FOR_MARKS };
        let has_judged_nothing =
            !vacuity::missing_premises(&self.accounts, at, tally.runs).is_empty();
        if has_judged_nothing
            || tally.is_rarely_available()
            || tally.runs >= runs_min && self.misses_mark(at, named, &tally)
        {
            tally.verdict = tally.verdict.map(|verdict| verdict.min(Verdict::Vacuous));
        }
        Some(tally)
    }

    /// The runs to add to a scenario that looks vacuous. A scenario that fails already gets none.
    fn further_runs(&self, at: usize, sweep: &Sweep<'_>) -> u64 {
        let Some(tally) = self.closed(at, sweep).filter(|tally| tally.runs >= RUNS_FOR_MARKS)
        else {
            return 0;
        };
        let has_panicked = self.panicked.values().any(|(job, _)| job.scenario == at);
        let passes =
            matches!(tally.verdict, Some(Verdict::Pass | Verdict::Unavailable)) && !has_panicked;
        let looks_vacuous = self.misses_mark(at, &sweep.scenarios[at], &tally)
            || vacuity::is_above_limit(tally.unavailable, tally.runs);
        if passes && looks_vacuous { vacuity::further_runs(tally.runs) } else { 0 }
    }

    fn misses_mark(&self, at: usize, named: &Named, tally: &Tally) -> bool {
        !tally.missing(&named.scenario).is_empty() || !self.missed_own_marks(at).is_empty()
    }

    fn missed_own_marks(&self, at: usize) -> Vec<String> {
        let has_enough_runs =
            self.tallies.get(at).is_some_and(|tally| tally.runs >= RUNS_FOR_MARKS);
        let listed = self.listed_marks.get(at).into_iter().flatten().cloned();
        listed
            .filter(|mark| has_enough_runs && !self.own_marks.contains(&(at, mark.clone())))
            .collect()
    }

    fn add(
        &mut self,
        i: usize,
        job: &Job,
        (Ran { judged, tried, own_marks, answers, .. }, account): Accounted,
        cpu_ns: u64,
    ) {
        // The sums were taken already.
        let Some(tally) = self.tallies.get_mut(job.scenario) else { return };
        self.ended += 1;
        self.accounts[job.scenario].add(&account);
        self.own_marks.extend(own_marks.into_iter().map(|mark| (job.scenario, mark)));
        for (operation, kinds) in answers {
            let sums = self.answers.entry(operation).or_default();
            kinds.into_iter().for_each(|(kind, count)| *sums.entry(kind).or_default() += count);
        }
        tally.add(&judged, cpu_ns);
        tally.add_faults(&self.stems[job.scenario], &judged, &tried);
        if let Some(failure) = judged.failure.clone().filter(|_| self.keeps_failures) {
            self.failed.insert(i, Failed { scenario: job.scenario, judged, failure });
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    // The data are valid even if a worker panicked while it held the lock.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs the same work on several threads. Each run stays on one of them.
#[expect(clippy::disallowed_methods, reason = "threads between runs, never inside of one")]
fn in_parallel(workers: usize, work: &(impl Fn() + Sync)) {
    std::thread::scope(|scope| {
        for _ in 1..workers.max(1) {
            scope.spawn(work);
        }
        work();
    });
}
