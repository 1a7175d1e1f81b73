//! `squall scenario`: lists, checks and creates scenario files.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::sync::atomic::AtomicBool;

use super::arguments::Scenario;
use super::loaded::Scenarios;
use super::program::program;
use super::{Refused, USAGE, output, shell};
use crate::campaign::single::How;
use crate::campaign::sweep::{Job, RUNS_FOR_MARKS, Sums, Sweep, Untried};
use crate::run::Options;
use crate::scenario::lint::{self, Finding, Severity};
use crate::scenario::{self, Invalid, Nanos, Path, ScenarioError, Source, template};

/// The virtual time of the runs in which each fault should take effect once. They cost less than a
/// second of CPU time.
const TRIED_FOR: Nanos = Nanos::ms(1_200_000);

/// The fewest runs with a fault in their plan that say something about it.
const PLANNED_MIN: u64 = 5;

pub(super) fn scenario(command: &Scenario) -> Result<u8, Refused> {
    match command {
        Scenario::List { json } => list(*json),
        Scenario::Lint { scenarios } => lint(scenarios),
        Scenario::New { name, from } => new(name, from.as_deref()),
    }
}

fn list(json: bool) -> Result<u8, Refused> {
    let sources = scenario::bundled();
    if json {
        let names: Vec<&str> = sources.iter().map(|source| source.name.as_str()).collect();
        output::json(&names)?;
        return Ok(0);
    }
    let width = sources.iter().map(|source| source.name.len()).max().unwrap_or(0);
    for source in &sources {
        println!("{:<width$}  {}", source.name, story(&source.text));
    }
    Ok(0)
}

/// The first sentence of a file's first comment, cut to the length of a line.
fn story(text: &str) -> String {
    let comment: Vec<&str> =
        text.lines().map_while(|line| line.strip_prefix("//")).map(str::trim).collect();
    let story = comment.join(" ");
    let sentence = story.split_inclusive(". ").next().unwrap_or_default().trim();
    if sentence.chars().count() <= 100 {
        sentence.to_owned()
    } else {
        sentence.chars().take(97).chain("...".chars()).collect()
    }
}

fn lint(arguments: &[String]) -> Result<u8, Refused> {
    let mut wrong = false;
    for argument in arguments {
        for source in scenario::load(argument)? {
            let mut findings =
                match program().system.split(&source, scenario::load::is_bundled(&source)) {
                    Ok((text, extras)) => lint::lint_with(&source.file, &text, &extras),
                    Err(error) => vec![Finding { severity: Severity::Error, error }],
                };
            let is_wrong = findings.iter().any(|finding| finding.severity == Severity::Error);
            if !is_wrong {
                findings.extend(untried(&source)?);
            }
            wrong |= is_wrong;
            for finding in &findings {
                println!("{finding}");
            }
            if findings.is_empty() {
                println!("{}: fine", source.file);
            }
        }
    }
    Ok(if wrong { USAGE } else { 0 })
}

/// Finds faults that never take effect. Only runs can show that. The runs stop when each fault took
/// effect once, or at a limit.
fn untried(source: &Source) -> Result<Vec<Finding>, Refused> {
    let read = Scenarios::of(source)?;
    let named = &read.named;
    let scenario = &named[0].scenario;
    let (sums, stop) = (Sums::new(named), AtomicBool::new(false));
    let how = How { options: Options { checks: false, ..Options::default() }, ..How::default() };
    let sweep = |jobs| Sweep { scenarios: named, jobs, workers: 1, how, stop: &stop };
    let runs = TRIED_FOR.0.checked_div(scenario.safety.0).unwrap_or(0).min(RUNS_FOR_MARKS);
    let jobs: Vec<Job> = (1..=runs).map(|seed| Job { scenario: 0, seed, twice: false }).collect();
    for job in jobs.chunks(1) {
        if sums.all_tried() {
            break; // Most scenarios need a single run.
        }
        sweep(job)
            .run_in_arenas(&|_| how.arena, &sums, read.tested(), &())
            .map_err(|(_, error)| error)?;
    }

    let tally = sums.take(&sweep(&[])).tallies.remove(0);
    let planned = |fault: &usize| tally.attempts[*fault].planned;
    let seen = tally
        .untried
        .iter()
        .filter(|(fault, why)| why.is_vacuous() && planned(fault) >= PLANNED_MIN);
    let finding = |(fault, why): (&usize, &Untried)| {
        let path = Path::new().field("faults").item(*fault);
        let found = format!("no effect in any of {} runs", tally.attempts[*fault].planned);
        let expected = match why {
            Untried::Forbidden => "one that the atlas allows: a quorum of disks must stay whole",
            Untried::Refused => {
                "an admin request that its node accepts, or the mark \"order_refused\" in \
                 `sometimes`"
            }
            _ => "a trigger that comes, and a target that is there then and has something to hit",
        };
        let error = ScenarioError::locate(
            &source.file,
            &source.text,
            &Invalid { path, found, expected: expected.to_owned() },
        );
        Finding { severity: Severity::Warning, error }
    };
    Ok(seen.map(finding).collect())
}

fn new(name: &str, record: Option<&std::path::Path>) -> Result<u8, Refused> {
    let file = if name.ends_with(".ron") { name.to_owned() } else { format!("{name}.ron") };
    let stem = file.trim_end_matches(".ron").rsplit('/').next().unwrap_or_default().to_owned();
    let (text, seed) = match record.map(|path| program().record(path)).transpose()? {
        Some(record) => {
            let title = super::shown::name(record.message.lines().next().unwrap_or_default());
            let seed = format!(" --seed {} --arena {}", record.plan.seed, record.arena);
            (
                format!(
                    "// From the record of a run with{seed}, which violated {}: {title}\n{}",
                    record.property,
                    record.plan.to_scenario()
                ),
                seed,
            )
        }
        None => (template::new_template(&stem), String::new()),
    };

    let mut out = OpenOptions::new()
        .write(true)
        .create_new(true)
        .open(&file)
        .map_err(|error| Refused(format!("{file}: {error}")))?;
    out.write_all(text.as_bytes()).map_err(|error| Refused(format!("{file}: {error}")))?;
    println!("{file}: edit it, then: {} run {}{seed}", shell::command(), shell::quoted(&file));
    Ok(0)
}
