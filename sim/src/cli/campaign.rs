//! A campaign from its first run to its exit code.
//!
//! Workers run on threads of their own. All results are shared, so that they can be summed up at
//! any moment: at the end, on Ctrl-C, or when the time is over. Not here: the choice of runs
//! ([`super::run`]). Read next: [`super::failures`].

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use squall_checkers::printable::counted;

use super::arguments::Run;
use super::failures::{Failures, Recorded};
use super::histories::Histories;
use super::interrupt::{self, Ended};
use super::loaded::Scenarios;
use super::output::{self, PanicJson, RunJson, Stopped};
use super::program::program;
use super::progress::Progress;
use super::results::Results;
use super::run::wall;
use super::shrink::write;
use super::watchdog::Watchdog;
use super::{INTERRUPTED, PANIC, Refused, USAGE, junit, shown, summary};
use crate::campaign::single::{How, Ran};
use crate::campaign::sweep::{Job, Listener, Report, Sums, Sweep};
use crate::campaign::verdict::Verdict;
use crate::run::Options;

/// The state that workers and the summary share.
pub(super) struct Campaign {
    pub scenarios: Scenarios,
    jobs: Vec<Job>,
    how: How,
    workers: usize,
    sums: Sums,
    failures: Failures,
    histories: Option<Histories>,
    watchdog: Watchdog,
    progress: Progress,
    failed: AtomicU64,
    fail_fast: bool,
    stop: AtomicBool,
}

impl Campaign {
    /// Prepares a campaign. Checks first that its files can be written.
    pub fn new(
        scenarios: Scenarios,
        jobs: Vec<Job>,
        arguments: &Run,
    ) -> Result<Arc<Self>, Refused> {
        arguments.aftermath.check()?;
        let failures = Failures::new(arguments.out.as_deref(), Recorded::SomeOfProperty)?;
        let histories = arguments
            .history_out
            .as_deref()
            .map(|folder| Histories::new(folder, &scenarios.named))
            .transpose()?;
        let options = Options { history: histories.is_some(), ..Options::default() };
        Ok(Arc::new(Self {
            how: How { arena: arguments.arena, options, ..How::default() },
            workers: arguments.jobs.map_or_else(cores, usize::from),
            sums: Sums::new(&scenarios.named),
            failures,
            histories,
            watchdog: Watchdog::call(),
            progress: Progress::new(
                jobs.len() as u64,
                "{bar:30} {pos}/{len} runs, {eta} left  {msg}",
            ),
            failed: AtomicU64::new(0),
            fail_fast: arguments.fail_fast,
            stop: AtomicBool::new(false),
            scenarios,
            jobs,
        }))
    }

    /// Greets, runs all jobs and prints the results. Returns the exit code. Ctrl-C has a summary
    /// from the greeting on.
    pub fn run(self: &Arc<Self>, base_seed: Option<u64>, greeting: String, arguments: &Run) -> u8 {
        let began_ns = wall();
        let is_over = || arguments.time_limit.is_some_and(|limit_ns| wall() - began_ns >= limit_ns);
        let workers = Arc::clone(self);
        let ended = interrupt::until(
            || {
                self.progress.tick(|| self.so_far());
                self.stop.load(Ordering::Relaxed) || is_over()
            },
            move || {
                eprint!("{greeting}");
                workers.sweep().run_and_search(&workers.sums, workers.scenarios.tested(), &*workers)
            },
        );
        self.progress.bar.finish_and_clear();
        let stopped = match &ended {
            Ended::Interrupted => Some(Stopped::Interrupted),
            _ if self.stop.load(Ordering::Relaxed) => Some(Stopped::FirstFailure),
            Ended::Enough => Some(Stopped::TimeLimit),
            Ended::Done(_) => None,
        };
        let (report, details) = self.sums.take_with_details(&self.sweep());
        let mut results = Results { scenarios: &self.scenarios.named, report, details };
        if arguments.strict {
            results.be_strict();
        }
        // Closed after the sums were taken. Otherwise a failure in between would be counted but not
        // named.
        let failures = self.failures.close();
        self.watchdog.dismiss();
        self.failures.count_late_ones(&mut results.report.tallies);

        let (mut json, report) =
            (RunJson::new(&results, failures, arguments.seed.is_some()), &results.report);
        (json.wall_ns, json.base_seed, json.stopped) = (wall() - began_ns, base_seed, stopped);
        json.panics = report.panicked.iter().map(|(job, said)| self.panic(job, said)).collect();
        eprint!(
            "{}{}",
            summary::whole(&results, arguments.verbose),
            summary::answers(&json.answers)
        );
        results
            .each()
            .flat_map(|(at, ..)| results.vacuity(at))
            .for_each(|sentence| eprintln!("\n{sentence}"));
        eprintln!("{}", summary::speed(json.virtual_ns, json.cpu_ns, json.wall_ns));
        if arguments.json {
            // Serialization fails only for maps with keys that JSON does not allow, and there are
            // none.
            let _ = output::json(&json);
        }

        let unwritten = arguments
            .junit
            .as_ref()
            .and_then(|file| write(file, &junit::xml(&junit::cases(&results, &json))).err());
        let refused = if let Ended::Done(Err((name, error))) = ended {
            Some(format!("{name}: {error}"))
        } else {
            None
        };
        self.stop.store(true, Ordering::Relaxed);
        if !self.failures.finish(
            Some(&arguments.aftermath).filter(|_| stopped != Some(Stopped::Interrupted)),
            self.workers,
        ) {
            json.stopped = Some(Stopped::Interrupted);
        }
        self.end(&json, report, refused.or(unwritten.map(|Refused(why)| why)))
    }

    /// Prints panics, and the reason for missing runs. They come last, because people look for them
    /// first. Returns the exit code.
    fn end(&self, json: &RunJson, report: &Report, refused: Option<String>) -> u8 {
        for PanicJson { name, seed, message, replay } in &json.panics {
            eprintln!("\n{name} seed {seed}: {}\n  again: {replay}", program().blame(message));
        }
        if let Some(stopped) = json.stopped {
            eprintln!(
                "\n{}: {} of {} ended",
                stopped.describe(),
                json.runs,
                counted(self.runs(), "run")
            );
        }

        let lost = refused.into_iter().chain(self.histories.as_ref().and_then(Histories::lost));
        let is_incomplete = lost.inspect(|why| eprintln!("{why}")).count() > 0;
        match report.verdict() {
            _ if json.stopped == Some(Stopped::Interrupted) => INTERRUPTED,
            _ if !report.panicked.is_empty() => PANIC,
            Verdict::Pass | Verdict::Unavailable if is_incomplete => USAGE,
            // No run has ended, so nothing was tested.
            Verdict::Pass if json.runs == 0 => Verdict::Vacuous.code(),
            verdict => verdict.code(),
        }
    }

    fn sweep(&self) -> Sweep<'_> {
        let Self { scenarios, jobs, workers, how, stop, .. } = self;
        Sweep { scenarios: &scenarios.named, jobs, workers: *workers, how: *how, stop }
    }

    fn so_far(&self) -> String {
        let (ended, failed) = (self.progress.bar.position(), self.failed.load(Ordering::Relaxed));
        format!("{ended} of {}, {failed} failed,", counted(self.runs(), "run"))
    }

    /// The number of runs that this campaign will have, as far as it is known.
    fn runs(&self) -> u64 {
        self.progress.bar.length().unwrap_or(0)
    }

    fn command(&self, job: &Job) -> String {
        self.scenarios.replay(job, self.how.arena)
    }

    fn panic(&self, job: &Job, said: &str) -> PanicJson {
        let name = self.scenarios.named[job.scenario].name.clone();
        PanicJson { name, seed: job.seed, message: said.to_owned(), replay: self.command(job) }
    }
}

impl Listener for Campaign {
    fn more(&self, runs: usize) {
        self.progress.bar.inc_length(runs as u64);
        self.progress.say(&format!("{runs} more runs, because a scenario looks vacuous so far"));
    }

    fn began(&self, job: &Job) {
        self.watchdog.began(&self.command(job));
    }

    fn run_failed(&self, job: &Job, ran: &Ran) {
        self.failures.expect(job, ran, &self.command(job));
    }

    fn run_ended(&self, job: &Job, ran: &Ran) {
        let judged = &ran.judged;
        if let Some(histories) = &self.histories {
            histories.write(job, judged);
        }

        if judged.failure.is_some() {
            self.failed.fetch_add(1, Ordering::Relaxed);
            if let Some(line) = self.failures.add(job, ran, &self.command(job)) {
                self.progress.say(&line);
            }
            if self.fail_fast {
                self.stop.store(true, Ordering::Relaxed);
            }
        }

        self.watchdog.ended(&self.command(job));
        self.progress
            .bar
            .set_message(shown::name(&self.scenarios.named[job.scenario].name).into_owned());
        self.progress.bar.inc(1);
    }

    fn panicked(&self, job: &Job, said: &str) {
        self.progress.say(&format!(
            "{} seed {}: squall panicked: {said}",
            self.scenarios.named[job.scenario].name, job.seed
        ));
        self.watchdog.ended(&self.command(job));
    }
}

/// The number of jobs that run at the same time, if `--jobs` does not say it.
pub(super) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}
