//! A hunt from its first run to its exit code: workers, budgets, and the state file.
//!
//! Not here: the choice of runs ([`crate::campaign::exploration`]). Read next: [`super::summary`].

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::arguments::Hunt;
use super::state::HuntState;
use super::summary::{self, HuntSummary};
use crate::arena::ArenaKind;
use crate::arena::kind::Arenas;
use crate::campaign::findings::Findings;
use crate::campaign::pairs::Pairs;
use crate::campaign::single::{How, Ran};
use crate::campaign::sweep::{Job, Listener, Sums, Sweep, process_cpu_ns};
use crate::campaign::verdict::Verdict;
use crate::cli::campaign::cores;
use crate::cli::failures::{self, Failures, Recorded};
use crate::cli::interrupt::{self, Ended};
use crate::cli::loaded::Scenarios;
use crate::cli::output::{self, PanicJson, Stopped};
use crate::cli::program::program;
use crate::cli::progress::Progress;
use crate::cli::run::wall;
use crate::cli::watchdog::Watchdog;
use crate::cli::{INTERRUPTED, PANIC, Refused, USAGE, shown};
use crate::run::account::Account;
use crate::seeds::record::Status;
use crate::seeds::replay;

/// The maximum number of panics of squall itself that a state keeps.
const PANICS_MAX: usize = 16;

/// A hunt that is going on. Workers and the summary share it.
pub(super) struct Explorer {
    scenarios: Scenarios,
    arenas: Arenas,
    how: How,
    workers: usize,
    file: Option<PathBuf>,
    runs_max: u64,
    failures_max: u64,
    failures: Failures,
    /// The open records of `--known`, by cause.
    known: BTreeMap<String, String>,
    watchdog: Watchdog,
    progress: Progress,
    began_ns: u64,
    stop: AtomicBool,
    parts: Mutex<ExplorerParts>,
}

struct ExplorerParts {
    state: HuntState,
    /// The CPU time of earlier commands.
    cpu_before_ns: u64,
    /// Runs of this command that have ended.
    runs: u64,
    /// Failed runs among them.
    failed: u64,
    /// The time at which a run last showed something new.
    new_at_ns: u64,
    /// The reason why the last state is not in the file.
    unsaved: Option<String>,
    is_closed: bool,
}

impl Explorer {
    /// Prepares a hunt. Checks first that its files can be written.
    pub fn new(
        scenarios: Scenarios,
        mut state: HuntState,
        arguments: &Hunt,
    ) -> Result<Arc<Self>, Refused> {
        arguments.aftermath.check()?;
        let known = arguments.known.as_deref().map(open_causes).transpose()?.unwrap_or_default();
        state.records.extend(known.clone());
        let how = How {
            #[cfg(feature = "mutants")]
            bug: arguments.bug.as_deref().map(crate::cli::bugs::named).transpose()?,
            ..How::default()
        };
        let failures = Failures::new(arguments.out.as_deref(), Recorded::OneOfCause)?
            .knowing(&state.records)
            .of_runs(how);
        let file = arguments.state.clone();
        if let Some(Err(why)) = file.as_ref().map(|file| write(&state, file)) {
            return Err(Refused(why));
        }

        let began_ns = wall();
        Ok(Arc::new(Self {
            scenarios,
            arenas: state.arenas(),
            how,
            workers: arguments.jobs.map_or_else(cores, usize::from),
            file,
            runs_max: arguments.runs.unwrap_or(u64::MAX),
            failures_max: arguments.failures.unwrap_or(u64::MAX),
            failures,
            known,
            watchdog: Watchdog::call(),
            progress: Progress::new(0, "{spinner} {wide_msg}"),
            began_ns,
            stop: AtomicBool::new(false),
            parts: Mutex::new(ExplorerParts {
                cpu_before_ns: state.cpu_ns,
                state,
                runs: 0,
                failed: 0,
                new_at_ns: began_ns,
                unsaved: None,
                is_closed: false,
            }),
        }))
    }

    /// Hunts until a budget is spent or Ctrl-C is pressed, and prints the results. Returns the exit
    /// code.
    pub fn run(self: &Arc<Self>, arguments: &Hunt) -> u8 {
        let is_over =
            || arguments.time_limit.is_some_and(|limit_ns| wall() - self.began_ns >= limit_ns);
        let workers = Arc::clone(self);
        let ended = interrupt::until(
            || {
                let so_far = self.so_far();
                self.progress.bar.set_message(so_far.clone());
                self.progress.tick(|| so_far);
                self.stop.load(Ordering::Relaxed) || is_over()
            },
            move || workers.work(),
        );

        self.progress.bar.finish_and_clear();
        let stopped = match &ended {
            Ended::Interrupted => Some(Stopped::Interrupted),
            _ if self.stop.load(Ordering::Relaxed) => Some(Stopped::Failures),
            Ended::Enough => Some(Stopped::TimeLimit),
            Ended::Done(_) => None,
        };
        self.close();
        let refused = if let Ended::Done(Err(why)) = ended { Some(why) } else { None };
        self.end(arguments, stopped, refused)
    }

    pub fn has_failures(&self) -> bool {
        self.lock().failed > 0
    }

    /// Runs generation after generation.
    fn work(&self) -> Result<(), String> {
        loop {
            let jobs = self.next_jobs();
            if jobs.is_empty() || self.stop.load(Ordering::Relaxed) {
                return Ok(());
            }

            let scenarios = &self.scenarios.named;
            let sweep = Sweep {
                scenarios,
                jobs: &jobs,
                workers: self.workers,
                how: self.how,
                stop: &self.stop,
            };

            let ended = sweep.run_in_arenas(
                &|job| self.arena_of(*job),
                &Sums::new(scenarios),
                self.scenarios.tested(),
                self,
            );
            ended.map_err(|(name, error)| format!("{name}: {error}"))?;
            self.save();
        }
    }

    fn arena_of(&self, job: Job) -> ArenaKind {
        self.arenas.of_run(&self.scenarios.named[job.scenario].scenario, job.seed)
    }

    /// The rest of the present generation, as far as the budget reaches.
    fn next_jobs(&self) -> Vec<Job> {
        let parts = self.lock();
        let mut jobs = parts.state.exploration.jobs();
        jobs.truncate(
            usize::try_from(self.runs_max.saturating_sub(parts.runs)).unwrap_or(usize::MAX),
        );
        jobs
    }

    /// Writes the state file, if there is one. An error is reported once, and the next generation
    /// tries again.
    fn save(&self) {
        let mut parts = self.lock();
        if !parts.is_closed {
            self.save_parts(&mut parts);
        }
    }

    fn save_parts(&self, parts: &mut ExplorerParts) {
        parts.state.cpu_ns = parts.cpu_before_ns.saturating_add(process_cpu_ns());
        parts.state.records = self.failures.records();
        let unsaved = self.file.as_ref().and_then(|file| write(&parts.state, file).err());
        if let (None, Some(why)) = (&parts.unsaved, &unsaved) {
            self.progress.say(why);
        }
        parts.unsaved = unsaved;
    }

    /// Counts failures whose evidence is not complete, and saves the last state. Workers that are
    /// still busy change nothing after that.
    fn close(&self) {
        self.stop.store(true, Ordering::Relaxed);
        for (job, Ran { judged, cause, .. }) in self.failures.pending() {
            self.add(
                &job,
                &Findings::with_cause(&judged, cause.as_ref(), &self.command(&job)),
                &Pairs::of(&judged),
            );
        }
        self.failures.close();
        let mut parts = self.lock();
        self.save_parts(&mut parts);
        parts.is_closed = true;
        self.watchdog.dismiss();
    }

    /// Prints the summary, and the reasons for missing results. Returns the exit code.
    fn end(&self, arguments: &Hunt, mut stopped: Option<Stopped>, refused: Option<String>) -> u8 {
        let mut parts = self.lock();
        let mut summary = HuntSummary::new(&parts.state);
        summary.stopped = stopped;
        if arguments.json {
            // Serialization fails only for maps with keys that JSON does not allow, and there are
            // none.
            let _ = output::json(&summary);
        }
        eprint!("{}", summary.describe(arguments.verbose));
        if !self.failures.finish(
            Some(&arguments.aftermath).filter(|_| stopped != Some(Stopped::Interrupted)),
            self.workers,
        ) {
            stopped = Some(Stopped::Interrupted);
        }

        if let Some(stopped) = stopped {
            eprintln!("\n{}", stopped.describe());
        }
        let lost = refused.into_iter().chain(parts.unsaved.take());
        let is_incomplete = lost.inspect(|why| eprintln!("{why}")).count() > 0;
        summary.excuse(&self.known).into_iter().for_each(|line| eprintln!("{line}"));

        match self.failures.worst().map_or(summary.verdict(), |worst| worst.min(summary.verdict()))
        {
            _ if stopped == Some(Stopped::Interrupted) => INTERRUPTED,
            _ if !summary.panics.is_empty() => PANIC,
            Verdict::Pass if is_incomplete => USAGE,
            verdict => verdict.code(),
        }
    }

    fn so_far(&self) -> String {
        let (parts, now_ns) = (self.lock(), wall());
        let per_s = parts.runs.saturating_mul(1_000_000_000) / (now_ns - self.began_ns).max(1);
        summary::so_far(&parts.state.exploration, per_s, (now_ns - parts.new_at_ns) / 1_000_000_000)
    }

    fn command(&self, job: &Job) -> String {
        self.scenarios.replay(job, self.arena_of(*job))
    }

    /// Adds a run to the sums. Returns false if it was added before, or if the hunt is over.
    fn add(&self, job: &Job, findings: &Findings, pairs: &Pairs) -> bool {
        let mut parts = self.lock();
        if parts.is_closed {
            return false;
        }
        let Some(is_new) = parts.state.exploration.add(job, findings) else { return false };
        parts.state.pairs.add(pairs);
        parts.runs += 1;
        parts.failed += findings.failed();
        if is_new {
            parts.new_at_ns = wall();
        }
        if parts.failed >= self.failures_max {
            self.stop.store(true, Ordering::Relaxed);
        }
        true
    }

    fn lock(&self) -> MutexGuard<'_, ExplorerParts> {
        self.parts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Listener for Explorer {
    fn began(&self, job: &Job) {
        self.watchdog.began(&self.command(job));
    }

    fn run_failed(&self, job: &Job, ran: &Ran) {
        self.failures.expect(job, ran, &self.command(job));
    }

    fn accounted(&self, job: &Job, account: &Account) {
        let mut parts = self.lock();
        if !parts.is_closed {
            parts
                .state
                .accounts
                .entry(self.scenarios.named[job.scenario].name.clone())
                .or_default()
                .add(account);
        }
    }

    fn run_ended(&self, job: &Job, ran: &Ran) {
        let judged = &ran.judged;
        let again = self.command(job);
        let is_counted = self.add(
            job,
            &Findings::with_cause(judged, ran.cause.as_ref(), &again),
            &Pairs::of(judged),
        );

        if is_counted && judged.verdict() == Verdict::Unavailable {
            *self
                .lock()
                .state
                .unavailable
                .entry(self.scenarios.named[job.scenario].name.clone())
                .or_default() += 1;
        }

        if is_counted && let Some(line) = self.failures.add(job, ran, &again) {
            // Saved first, because the process may be killed before its generation ends.
            self.save();
            let cpu_s = self.lock().state.cpu_ns / 1_000_000_000;
            self.progress.say(&format!("{line} (after {cpu_s} s of CPU)"));
        }
        self.watchdog.ended(&again);
    }

    fn panicked(&self, job: &Job, said: &str) {
        let (name, replay) = (self.scenarios.named[job.scenario].name.clone(), self.command(job));
        self.progress.say(&format!("{name} seed {}: squall panicked: {said}", job.seed));
        self.watchdog.ended(&replay);
        let mut parts = self.lock();
        if parts.state.panics.len() < PANICS_MAX && !parts.is_closed {
            parts.state.panics.push(PanicJson {
                name,
                seed: job.seed,
                message: said.to_owned(),
                replay,
            });
            self.save_parts(&mut parts);
        }
        drop(parts);
        // Without this, the generation would never end.
        self.add(job, &Findings::default(), &Pairs::default());
    }
}

/// The files of the open records at a path, by the causes with which they fail in this build.
fn open_causes(path: &Path) -> Result<BTreeMap<String, String>, Refused> {
    let files = if path.is_file() {
        Ok(vec![path.to_owned()])
    } else {
        std::fs::read_dir(path).and_then(|_| replay::files(path))
    };
    let mut causes = BTreeMap::new();
    for file in files.map_err(|error| Refused(format!("{}: {error}", shown::path(path))))? {
        let record = program().record(&file)?;
        if let Status::Open(_) = record.status {
            match failures::cause_of(&record)? {
                Some(cause) => _ = causes.insert(cause.to_string(), file.display().to_string()),
                None => eprintln!(
                    "{}: found a run that passes, so this open record excuses nothing",
                    shown::path(&file)
                ),
            }
        } else if record.status == Status::New {
            eprintln!(
                "{}: found `status: New`, which excuses nothing; expected `status: Open(\"why\")`",
                shown::path(&file)
            );
        }
    }
    Ok(causes)
}

fn write(state: &HuntState, file: &Path) -> Result<(), String> {
    state.write(file).map_err(|error| format!("{}: {error}", shown::path(file)))
}
