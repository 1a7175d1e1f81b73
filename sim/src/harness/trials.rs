//! The tests of a user's target: one for each scenario, and one for each record in `seeds/`.
//!
//! `SQUALL_SEEDS=N` sets the number of seeds of a scenario, and `SQUALL_SEED=B` the first one. Both
//! override `Storm::seeds`. `SQUALL_SHRINK=N` is the option `--shrink` of a campaign.
//! `SQUALL_RETRY=N` gives the other seeds of a record N million events. `SQUALL_STRICT=1` is the
//! option `--strict`.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{LazyLock, Mutex, OnceLock, PoisonError};

use libtest_mimic::{Arguments, Completion, Failed, Trial};
use squall_checkers::printable::counted;
use squall_ctl::shell;

use crate::campaign::panics;
use crate::campaign::single::{How, Judged, Ran};
use crate::campaign::sweep::{Job, Listener, RUNS_FOR_MARKS, Sums, Sweep, Tally, Untried};
use crate::campaign::verdict::Verdict;
use crate::cli::aftermath::{self, Aftermath};
use crate::cli::failures::replay_command;
use crate::cli::loaded::Scenarios;
use crate::cli::program::{PREFIX, program};
use crate::cli::results::{Results, describe_account};
use crate::cli::run::{self, number};
use crate::cli::smoke::{SmokeFailure, smoke_run};
use crate::cli::{failures, summary};
use crate::programs::Options;
use crate::run::account::Account;
use crate::scenario::Source;
use crate::scenario::error::read_file;
use crate::seeds::record::{self, Record, Status};
use crate::seeds::replay;
use crate::seeds::retry::{Retried, retry};
use crate::system::Cause;

/// The maximum number of seeds of a scenario, because a test lists all of them first.
const SEEDS_MAX: u64 = 1_000_000;

/// The events for the retries of a record, for each seed of a scenario. The default of 20 seeds
/// makes it a million.
const RETRY_EVENTS: u64 = 50_000;

/// The exit code of a test runner after a failure.
const FAILED: u8 = 101;

const NO_LONGER_OPEN: &str =
    "found a run that passes, expected a failure: set the record's status to Fixed";

/// The account of all scenarios so far.
static ACCOUNT: Mutex<Option<Account>> = Mutex::new(None);

/// The result of the smoke run, which the first scenario makes.
static SMOKE: OnceLock<Result<Option<SmokeFailure>, String>> = OnceLock::new();

/// Warnings, and lines about records that did not simply replay. They follow the results, so that
/// they break no line of those.
static NOTES: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// The open records, with the causes of their failures in this build. A record that cannot be read
/// fails its own test.
static OPEN_RECORDS: LazyLock<Vec<(PathBuf, Cause)>> = LazyLock::new(|| {
    let with_cause = |path: PathBuf| {
        let record = program()
            .record(&path)
            .ok()
            .filter(|record| matches!(record.status, Status::Open(_)))?;
        Some((path, failures::cause_of(&record).ok()??))
    };
    replay::files(Path::new(failures::OUT))
        .unwrap_or_default()
        .into_iter()
        .filter_map(with_cause)
        .collect()
});

pub(super) fn main(command: &'static str, seeds: Option<Range<u64>>, arguments: &Arguments) -> u8 {
    panics::keep_quiet();
    shell::set_command(command);
    crate::cli::logging::install_subscriber(false);
    let run = |trials| if libtest_mimic::run(arguments, trials).has_failed() { FAILED } else { 0 };
    let code = trials(seeds, arguments).map_or_else(|why| refuse(&why), run);

    let account = ACCOUNT.lock().unwrap_or_else(PoisonError::into_inner).take();
    warn(
        account
            .map(|account| {
                describe_account(&account.judged, &account.excused, &account.declined_calls)
            })
            .unwrap_or_default(),
    );
    squall_ctl::terminal::err(format_args!(
        "{}",
        NOTES.lock().unwrap_or_else(PoisonError::into_inner).concat()
    ));
    code
}

fn note(record: &Path, what: &str) {
    warn(format!("{}: {what}\n", squall_ctl::shown::path(record)));
}

fn warn(lines: String) {
    NOTES.lock().unwrap_or_else(PoisonError::into_inner).push(lines);
}

/// Ends the program for a mistake in its settings.
pub(super) fn refuse(why: &str) -> u8 {
    squall_ctl::terminal::err(format_args!("{why}\n"));
    crate::cli::USAGE
}

/// The first seed of each scenario, unless it is to be drawn, and the number of its seeds. The
/// environment overrides the seeds that the target has `given`.
fn base_and_count(given: Option<Range<u64>>) -> Result<(Option<u64>, u64), String> {
    let length =
        given.as_ref().map_or(RUNS_FOR_MARKS, |seeds| seeds.end.saturating_sub(seeds.start));
    if let Some(seeds) = given.as_ref().filter(|_| !(1..=SEEDS_MAX).contains(&length)) {
        return Err(format!(
            "Storm::seeds: found {seeds:?}, expected a range of 1 to {SEEDS_MAX} seeds"
        ));
    }

    let count = number("SQUALL_SEEDS")?.unwrap_or(length);
    if !(1..=SEEDS_MAX).contains(&count) {
        return Err(format!("SQUALL_SEEDS: found {count}, expected 1 to {SEEDS_MAX}"));
    }
    Ok((number("SQUALL_SEED")?.or(given.map(|seeds| seeds.start)), count))
}

/// Draws the first seed. It is printed before any run, because an abort of the user's code would
/// leave no other trace of it.
fn draw_base(arguments: &Arguments) -> u64 {
    let base = run::drawn();
    if !arguments.list {
        squall_ctl::terminal::err(format_args!(
            "these tests have drawn their seed; SQUALL_SEED={base} repeats them\n"
        ));
    }
    base
}

fn trials(seeds: Option<Range<u64>>, arguments: &Arguments) -> Result<Vec<Trial>, String> {
    // A target that names its seeds has chosen its effort.
    let retried_seeds = seeds
        .as_ref()
        .map_or(RUNS_FOR_MARKS, |seeds| seeds.end.saturating_sub(seeds.start).min(RUNS_FOR_MARKS));
    let (base, count) = base_and_count(seeds)?;
    let base = base.unwrap_or_else(|| draw_base(arguments));
    let shrink = number("SQUALL_SHRINK")?
        .map_or(aftermath::SHRINK, |millions| u32::try_from(millions).unwrap_or(u32::MAX));
    let settings = Settings {
        base,
        count,
        shrink,
        is_strict: number("SQUALL_STRICT")?.is_some_and(|switch| switch > 0),
    };

    let sources = (program().scenarios)().map_err(|error| error.to_string())?;
    // nextest takes each test that it has started for a pass. It skips only those that are listed
    // as ignored.
    let lists_ignored = arguments.list && arguments.ignored;
    let of_scenario = |source: Source| {
        let is_ignored = lists_ignored && is_postponed(&source, settings);
        Trial::ignorable_test(source.name.clone(), move || scenario(&source, settings))
            .with_ignored_flag(is_ignored)
    };

    let records = replay::files(Path::new(failures::OUT))
        .map_err(|error| format!("{}: {error}", failures::OUT))?;
    let events = number("SQUALL_RETRY")?
        .map_or(retried_seeds * RETRY_EVENTS, |millions| millions.saturating_mul(1_000_000));
    if sources.is_empty() && records.is_empty() {
        return Err(
            "found no scenario and no record, expected a file in `scenarios/` or the name of a \
             bundled one"
                .to_owned(),
        );
    }
    let of_record = |path: PathBuf| {
        let is_ignored = lists_ignored && other_system(&path).is_some();
        Trial::ignorable_test(path.display().to_string(), move || regression(&path, events, shrink))
            .with_ignored_flag(is_ignored)
    };
    Ok(sources.into_iter().map(of_scenario).chain(records.into_iter().map(of_record)).collect())
}

/// The settings of each scenario's test.
#[derive(Clone, Copy)]
struct Settings {
    /// The first seed, and the number of seeds.
    base: u64,
    count: u64,
    shrink: u32,
    is_strict: bool,
}

/// Stops a sweep at its first failure that no open record has, and keeps that one.
#[derive(Default)]
struct FailFast {
    stop: AtomicBool,
    first: OnceLock<(Judged, Cause)>,
    /// An open record whose cause has ended a run.
    open: OnceLock<&'static Path>,
}

impl Listener for FailFast {
    fn run_ended(&self, _: &Job, ran: &Ran) {
        let Some(cause) = &ran.cause else { return };
        if let Some((path, _)) = OPEN_RECORDS.iter().find(|(_, open)| open == cause) {
            self.open.get_or_init(|| path);
        } else {
            self.first.get_or_init(|| (ran.judged.clone(), cause.clone()));
            self.stop.store(true, Ordering::Relaxed);
        }
    }
}

/// Runs the seeds of a scenario, up to its first new failure.
fn sweep(
    read: &Scenarios,
    Settings { base, count, .. }: Settings,
) -> Result<(Results<'_>, FailFast), String> {
    let jobs = Vec::from_iter((0..count).map(|n| Job {
        scenario: 0,
        seed: base.wrapping_add(n),
        twice: n == 0,
    }));
    let (listener, sums) = (FailFast::default(), Sums::new(&read.named));
    let sweep = Sweep {
        scenarios: &read.named,
        jobs: &jobs,
        workers: 1,
        how: How::default(),
        stop: &listener.stop,
    };

    sweep
        .run_and_search(&sums, read.tested(), &listener)
        .map_err(|(name, error)| format!("{name}: {error}"))?;
    let (report, details) = sums.take_with_details(&sweep);
    Ok((Results { scenarios: &read.named, report, details }, listener))
}

/// Returns whether a scenario fails, but only with the causes of open records.
fn is_postponed(source: &Source, settings: Settings) -> bool {
    let Some(read) = Scenarios::of(source).ok().filter(|_| !OPEN_RECORDS.is_empty()) else {
        return false;
    };
    sweep(&read, settings)
        .is_ok_and(|(_, listener)| listener.open.get().is_some() && listener.first.get().is_none())
}

fn scenario(
    source: &Source,
    settings @ Settings { base, shrink, .. }: Settings,
) -> Result<Completion, Failed> {
    let read = Scenarios::of(source)?;
    let smoke =
        SMOKE.get_or_init(|| smoke_run(&read, base).map_err(|refused| refused.0)).as_ref()?;
    if let Some(failure) = smoke.as_ref().filter(|failure| failure.is_of_set_up) {
        return Err((&failure.text).into());
    }

    let (mut results, listener) = sweep(&read, settings)?;
    if settings.is_strict {
        results.be_strict();
    }
    let report = &results.report;
    let again = |seed| read.replay(&Job { scenario: 0, seed, twice: false }, report.arena);
    if let Some((job, said)) = report.panicked.first() {
        return Err(format!(
            "seed {}: {}\n  again: {}",
            job.seed,
            program().blame(said),
            again(job.seed)
        )
        .into());
    }
    if let Some((judged, cause)) = listener.first.get() {
        return Err(recorded(judged, cause, shrink, &again(judged.plan.seed)).into());
    }
    if let Some(path) = listener.open.get() {
        // Those runs have ended early, and may hide other bugs. So this is no pass.
        note(
            path,
            &format!(
                "{} is skipped, because it fails with the cause of this open record",
                source.name
            ),
        );
        return Ok(Completion::ignored());
    }
    let hits_nobody = |tally: &Tally| {
        tally.leaders == 0 && tally.untried.values().any(|why| *why == Untried::Never)
    };
    if !program().system.support().shows_leaders && report.tallies.iter().any(hits_nobody) {
        return Err(
            "found a fault that hit nobody, and no leader; expected a call of `io.leads`, or \
             faults with other targets"
                .into(),
        );
    }
    if let Some(failure) = smoke.as_ref().filter(|_| OPEN_RECORDS.is_empty()) {
        return Err((&failure.text).into());
    }

    let (reasons, warnings) = (results.vacuity(0), summary::warnings(&results));
    if report.verdict() == Verdict::Vacuous {
        let reasons = if reasons.is_empty() {
            format!("{} is vacuous", source.name)
        } else {
            reasons.join("\n")
        };
        return Err(format!("{warnings}{reasons} (SQUALL_SEED={base})").into());
    }
    warn(warnings);
    ACCOUNT
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .get_or_insert_default()
        .add(&results.account());
    Ok(Completion::Completed)
}

/// Records a failure, shrinks it and describes it. `again` is the command that repeats it without a
/// record.
fn recorded(judged: &Judged, cause: &Cause, shrink: u32, again: &str) -> String {
    let record = Record::of(judged, None).expect("the run has failed");
    let how = Some(How { arena: judged.arena, ..How::default() });
    match failures::write(record, cause, Path::new(failures::OUT)) {
        Ok(path) => {
            let (records, mut recorded) = (std::slice::from_ref(&path), None);
            Aftermath { shrink, report: None }
                .work(records, 1, |_, judged| recorded = Some(judged));
            aftermath::print_in_ci(records);
            let told = failures::describe(judged, recorded.as_ref(), how, &replay_command(&path));
            format!("{told}  recorded in {}", path.display())
        }
        Err(why) => {
            format!("{}  NOT recorded: {why}", failures::describe(judged, None, how, again))
        }
    }
}

/// The system of a record, if it is not this one. Several test targets share the folder. A file
/// that names no system, or cannot be read, fails in each of them.
fn other_system(record: &Path) -> Option<String> {
    let (theirs, _) = record::split_system(&read_file(record).ok()?)?;
    let ours = program().name.as_ref()?;
    (theirs != *ours && Options::name_with_default(&theirs) != *ours).then_some(theirs)
}

/// Replays a record of programs with an earlier default file system, if it is one. A process has
/// only one system, so another one does that.
fn regression_apart(path: &Path) -> Result<Option<Completion>, Failed> {
    let text = read_file(path)?;
    let theirs = record::split_system(&text).map(|(theirs, _)| theirs);
    if theirs.is_none() || theirs == program().name {
        return Ok(None);
    }

    let record = Record::parse_of(theirs.as_deref(), &path.display().to_string(), &text)?;
    let output = super::target::replay_apart(path)?;
    let [said, json] = [&output.stderr, &output.stdout].map(|it| String::from_utf8_lossy(it));
    match (output.status.success(), matches!(record.status, Status::Open(_))) {
        (true, false) => Ok(Some(Completion::Completed)),
        (true, true) => Err(NO_LONGER_OPEN.into()),
        (false, true) if json.contains(&format!("{:?}", record.property)) => {
            Ok(Some(Completion::Completed))
        }
        (false, _) => Err(format!("{said}  again: {}", replay_command(path)).into()),
    }
}

/// A record must pass, unless a person has marked it as open. Then it must fail as recorded. If its
/// trace has changed, other seeds look for its failure for this many events.
fn regression(path: &Path, events: u64, shrink: u32) -> Result<Completion, Failed> {
    if let Some(theirs) = other_system(path) {
        let ours = program().name.as_deref().unwrap_or_default();
        let remedy = format!(
            "that is right if another test has that system; if this one was renamed, write \
             `system: {ours:?}` in the record"
        );
        note(
            path,
            &format!(
                "skipped, because it is a record of {theirs:?} and this target tests {ours:?}; \
                 {remedy}"
            ),
        );
        return Ok(Completion::ignored());
    }

    if let Some(completion) = regression_apart(path)? {
        return Ok(completion);
    }

    let record = program().record(path)?;
    let is_open = matches!(record.status, Status::Open(_));
    let judged = replay::replay_on(program().system, &record)?.judged;
    if judged
        .failure
        .as_ref()
        .is_some_and(|failure| !is_open || failure.property.name() != record.property)
    {
        return Err(failures::describe(
            &judged,
            None,
            Some(replay::how_of(&record)),
            &replay_command(path),
        )
        .into());
    }

    let Retried { tries, failed, .. } = retry(program().system, &record, &judged, events)?;
    let tried = format!(
        "its trace has changed, so its plan was tried with {}",
        counted(tries, "other seed")
    );
    match failed {
        Some(Ran { judged, cause: Some(cause), .. }) if !is_open => {
            let again =
                format!("{}{}", shell::command().trim_end_matches(PREFIX), shell::quoted(path));
            return Err(format!(
                "{tried}; the last one fails\n{}",
                recorded(&judged, &cause, shrink, &again)
            )
            .into());
        }
        Some(_) => note(path, &format!("{tried}; the last one fails, so it is still open")),
        None if is_open && judged.failure.is_none() => {
            return Err(NO_LONGER_OPEN.into());
        }
        None if tries > 0 => note(path, &format!("{tried}; the failure has not come back")),
        None => {}
    }
    Ok(Completion::Completed)
}
