//! Every bundled scenario as a test of its own: 2 fixed seeds, whose [`activity`] is measured, and 3 random ones.
//!
//! `SQUALL_SEEDS=N` sets the number of random seeds. `SQUALL_SEED=B` runs exactly the seeds B to B+N-1. The base is drawn at
//! each start and printed, so that every failure can be reproduced. With 20 seeds or more, a scenario must reach its marks.

mod activity;

use std::ops::Range;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use libtest_mimic::{Arguments, Failed, Trial};
use squall_sim::campaign::single::How;
use squall_sim::campaign::sweep::{Job, Named, RUNS_FOR_MARKS, Sums, Sweep};
use squall_sim::campaign::{key_value, panics};
use squall_sim::plan::Plan;
use squall_sim::run::Options;
use squall_sim::scenario::{self, Source};

/// The seeds that always run. `SQUALL_NIGHTLY` runs more of them.
const FIXED: Range<u64> = 100..102;
const FIXED_NIGHTLY: Range<u64> = 100..106;

/// The default number of random seeds.
const RANDOM: u64 = 3;

fn main() -> ExitCode {
    panics::keep_quiet();
    let arguments = Arguments::from_args();
    let seeds = match seeds() {
        Ok(seeds) => seeds,
        Err(why) => {
            eprintln!("{why}");
            return ExitCode::from(2);
        }
    };
    let trials = scenario::bundled().into_iter().map(|source| {
        let seeds = seeds.clone();
        Trial::test(source.name.clone(), move || run(&source, &seeds))
    });
    libtest_mimic::run(&arguments, trials.chain(activity::own_tests()).collect()).exit_code()
}

#[derive(Clone)]
struct Seeds {
    fixed: Range<u64>,
    drawn: Vec<u64>,
}

fn seeds() -> Result<Seeds, String> {
    let random = number("SQUALL_SEEDS")?.unwrap_or(RANDOM);
    if let Some(base) = number("SQUALL_SEED")? {
        println!("seeds {base} to {}", base.saturating_add(random).saturating_sub(1));
        return Ok(Seeds { fixed: 0..0, drawn: (0..random).map(|i| base.wrapping_add(i)).collect() });
    }
    let base = drawn();
    let fixed = if number("SQUALL_NIGHTLY")? == Some(1) { FIXED_NIGHTLY } else { FIXED };
    println!("seeds {fixed:?} and {random} from base {base} (SQUALL_SEED={base} SQUALL_SEEDS={random} for the same)");
    Ok(Seeds { fixed, drawn: (base..base + random).collect() })
}

fn number(variable: &str) -> Result<Option<u64>, String> {
    match std::env::var(variable) {
        Ok(text) => text.parse().map(Some).map_err(|_| format!("{variable}: found {text:?}, expected a number")),
        Err(_) => Ok(None),
    }
}

#[expect(clippy::disallowed_types, reason = "drawn before anything runs, and printed")]
fn drawn() -> u64 {
    use std::hash::{BuildHasher, Hasher};
    std::hash::RandomState::new().build_hasher().finish() % 1_000_000_000_000
}

fn run(source: &Source, seeds: &Seeds) -> Result<(), Failed> {
    let named = Named { name: source.name.clone(), scenario: source.scenario()? };
    let jobs: Vec<Job> =
        seeds.drawn.iter().enumerate().map(|(i, seed)| Job { scenario: 0, seed: *seed, twice: i == 0 }).collect();
    let stop = AtomicBool::new(false);
    let sweep = Sweep { scenarios: std::slice::from_ref(&named), jobs: &jobs, workers: 1, how: How::default(), stop: &stop };
    let sums = Sums::new(sweep.scenarios).keeping_failures();
    sweep.run_bundled(&sums).map_err(|(name, error)| format!("{name}: {error}"))?;
    let report = sums.take(&sweep);
    if let Some((job, said)) = report.panicked.first() {
        return Err(format!("seed {}: {said}", job.seed).into());
    }
    if let Some(failed) = report.failed.first() {
        let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../seeds");
        // The program records the failure, shrinks it and tells its story.
        let (seed, failure) = (failed.judged.plan.seed.to_string(), &failed.failure);
        let run = Command::new(env!("CARGO_BIN_EXE_squall"))
            .args(["run", &source.name, "--seed", &seed, "--out"])
            .arg(folder)
            .output()?;
        let (count, runs, told) = (report.failed.len(), report.tallies[0].runs, String::from_utf8_lossy(&run.stderr));
        return Err(format!("{count} of {runs} seeds failed; seed {seed}: {}\n{told}", failure.message).into());
    }
    let tally = &report.tallies[0];
    let missing: Vec<_> = tally.missing(&named.scenario).iter().map(|mark| mark.name()).collect();
    if tally.runs >= RUNS_FOR_MARKS && !missing.is_empty() {
        return Err(format!("vacuous: {} never happened in {} runs", missing.join(", "), tally.runs).into());
    }
    if tally.is_rarely_available() {
        return Err(format!("vacuous: {} of {} runs were unavailable", tally.unavailable, tally.runs).into());
    }
    // The faults of handles begin before any client is served, so their activity is not measured.
    if named.scenario.has_handles() {
        return seeds
            .fixed
            .clone()
            .take(1)
            .try_for_each(|seed| is_alike_unwatched(Plan::draw(&named.name, &named.scenario, seed)));
    }
    // These spend their time on faults, which `ci/yardstick` shows to find more. So only their sum of operations is measured.
    if ["general", "idle", "long-faults"].contains(&named.name.as_str()) {
        return if tally.operations >= tally.runs { Ok(()) } else { Err("found less than one operation in each run".into()) };
    }
    for seed in seeds.fixed.clone() {
        let again = format!("cargo run --release -- run {} --seed {seed}", named.name);
        let plan = Plan::draw(&named.name, &named.scenario, seed);
        let checked = std::panic::catch_unwind(|| activity::check(plan)).unwrap_or_else(|_| Err(panics::take()));
        checked.map_err(|why| format!("seed {seed}: {why}\n  again: {again}"))?;
    }
    Ok(())
}

/// The operator of handles reads the judge's records. Checks must not change a run all the same.
fn is_alike_unwatched(plan: Plan) -> Result<(), Failed> {
    let plan = Arc::new(plan);
    let [watched, unwatched] = [true, false].map(|checks| {
        let how = How { options: Options { checks, ..Options::default() }, ..How::default() };
        Some(key_value().judge(Arc::clone(&plan), how, &|_| ()).ok()?.judged.outcome?.hash)
    });
    let differs = || format!("seed {}: found the hash {watched:x?} with checks, and {unwatched:x?} without", plan.seed).into();
    (watched.is_some() && watched == unwatched).then_some(()).ok_or_else(differs)
}
