//! Every bundled scenario as a test of its own, with the seeds of `squall_effort`, and with fixed
//! ones whose [`activity`] is measured. With 20 seeds or more, a scenario must reach its marks.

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

/// The seeds whose activity is measured. They are never drawn, because a few seeds of any scenario
/// are quiet.
fn measured_seeds() -> Range<u64> {
    let count = if squall_effort::is_nightly() { 6 } else { squall_effort::pick(1, 2) };
    100..100 + count
}

fn main() -> ExitCode {
    panics::keep_quiet();
    let arguments = Arguments::from_args();
    let trials = scenario::bundled()
        .into_iter()
        .map(|source| Trial::test(source.name.clone(), move || run(&source)));
    libtest_mimic::run(&arguments, trials.chain(activity::own_tests()).collect()).exit_code()
}

fn run(source: &Source) -> Result<(), Failed> {
    let named = Named { name: source.name.clone(), scenario: source.scenario()? };
    let seeds = squall_effort::seeds(1, 3);
    let jobs: Vec<Job> =
        seeds.enumerate().map(|(i, seed)| Job { scenario: 0, seed, twice: i == 0 }).collect();
    let stop = AtomicBool::new(false);
    let sweep = Sweep {
        scenarios: std::slice::from_ref(&named),
        jobs: &jobs,
        workers: 1,
        how: How::default(),
        stop: &stop,
    };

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
        let (count, runs, told) =
            (report.failed.len(), report.tallies[0].runs, String::from_utf8_lossy(&run.stderr));
        return Err(format!(
            "{count} of {runs} seeds failed; seed {seed}: {}\n{told}",
            failure.message
        )
        .into());
    }

    let tally = &report.tallies[0];
    let missing: Vec<_> = tally.missing(&named.scenario).iter().map(|mark| mark.name()).collect();
    if tally.runs >= RUNS_FOR_MARKS && !missing.is_empty() {
        return Err(format!(
            "vacuous: {} never happened in {} runs",
            missing.join(", "),
            tally.runs
        )
        .into());
    }

    if tally.is_rarely_available() {
        return Err(format!(
            "vacuous: {} of {} runs were unavailable",
            tally.unavailable, tally.runs
        )
        .into());
    }

    // The faults of handles begin before any client is served, so their activity is not measured.
    if named.scenario.has_handles() {
        return measured_seeds().take(1).try_for_each(|seed| {
            is_alike_unwatched(Plan::draw(&named.name, &named.scenario, seed))
        });
    }

    // These spend their time on faults, which `ci/yardstick` shows to find more. So only their sum
    // of operations is measured.
    if ["general", "idle", "long-faults"].contains(&named.name.as_str()) {
        return if tally.operations >= tally.runs {
            Ok(())
        } else {
            Err("found less than one operation in each run".into())
        };
    }

    for seed in measured_seeds() {
        let again = format!("cargo run -- run {} --seed {seed}", named.name);
        let plan = Plan::draw(&named.name, &named.scenario, seed);
        let checked = std::panic::catch_unwind(|| activity::check(plan))
            .unwrap_or_else(|_| Err(panics::take()));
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
    let differs = || {
        format!(
            "seed {}: found the hash {watched:x?} with checks, and {unwatched:x?} without",
            plan.seed
        )
        .into()
    };
    (watched.is_some() && watched == unwatched).then_some(()).ok_or_else(differs)
}
