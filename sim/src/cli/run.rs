//! `squall run`: runs scenarios over seeds.
//!
//! This file turns the arguments into scenarios and jobs. Read next: [`super::campaign`], which
//! runs them.

use squall_checkers::printable::counted;

use super::arguments::Run;
use super::campaign::Campaign;
use super::loaded::Scenarios;
use super::output::{self, RunJson};
use super::program::program;
use super::results::Results;
use super::shrink::write;
use super::smoke::{SmokeFailure, smoke_run};
use super::{Refused, junit, shell};
use crate::campaign::sweep::Job;
use crate::campaign::verdict::Verdict;
use crate::programs;
use crate::scenario::load::BUNDLED;
use crate::scenario::{self, ScenarioError, Source};

/// The maximum number of runs of a campaign, because it lists all of them first.
const RUNS_MAX: u64 = 100_000_000;

pub(super) fn run(arguments: &Run) -> Result<u8, Refused> {
    arguments.arena.built()?;
    let mut scenarios = load(&arguments.scenarios)?;
    let runs = arguments.seeds.saturating_mul(scenarios.named.len() as u64);
    if runs > RUNS_MAX {
        return Err(Refused(format!(
            "found {runs} runs, expected at most {RUNS_MAX}: `squall hunt` has no such limit"
        )));
    }
    let seeds = Seeds::new(arguments)?;
    // No result of an earlier command may stay there, whatever ends this one.
    write_junit(
        arguments,
        "squall run",
        Verdict::Vacuous,
        "the command has ended before its summary",
    )?;

    let mut jobs = seeds.jobs(scenarios.named.len(), arguments.once);
    match smoke_run(&scenarios, seeds.list[0])? {
        Some(failure) if failure.is_of_set_up => {
            return end_at_set_up(&failure, seeds.base, arguments);
        }
        Some(SmokeFailure { json, .. }) => {
            // The other runs may miss this bug.
            jobs.push(Job { scenario: scenarios.named.len(), seed: json.seed, twice: false });
            scenarios.add(sources(&json.name)?.remove(0))?;
        }
        None => {}
    }

    let campaign = Campaign::new(scenarios, jobs, arguments)?;
    let (scenarios, each) =
        (counted(campaign.scenarios.named.len(), "scenario"), counted(seeds.list.len(), "seed"));
    let greeting = seeds.base.map(|base| format!("base seed {base}: {scenarios}, {each} each\n"));
    Ok(campaign.run(seeds.base, greeting.unwrap_or_default(), arguments))
}

fn end_at_set_up(
    failure: &SmokeFailure,
    base_seed: Option<u64>,
    arguments: &Run,
) -> Result<u8, Refused> {
    let code = failure.tell();
    if arguments.json {
        output::json(&RunJson {
            runs: 1,
            failed: 1,
            base_seed,
            ..RunJson::new(&Results::default(), vec![failure.json.clone()], false)
        })?;
    }
    write_junit(arguments, &failure.json.name, failure.json.verdict, &failure.text).map(|()| code)
}

/// Writes a single result, if the command has `--junit`.
fn write_junit(arguments: &Run, name: &str, verdict: Verdict, text: &str) -> Result<(), Refused> {
    let case = junit::Case {
        name: name.to_owned(),
        cpu_ns: 0,
        verdict: Some(verdict),
        lines: vec![text.to_owned()],
    };
    arguments.junit.as_ref().map_or(Ok(()), |file| write(file, &junit::xml(&[case])))
}

/// Loads the scenarios that the arguments name. The errors of all files are reported together,
/// before anything runs.
pub(super) fn load(arguments: &[String]) -> Result<Scenarios, Refused> {
    let mut sources = Vec::new();
    let mut errors = Vec::new();
    for argument in arguments {
        match self::sources(argument).or_else(|error| of_program(argument).ok_or(error)) {
            Ok(found) => sources.extend(found),
            Err(error) => errors.push(error.to_string()),
        }
    }

    if arguments.is_empty() {
        sources = (program().scenarios)()?;
    }
    let mut scenarios = Scenarios::default();
    errors.extend(
        sources
            .into_iter()
            .filter_map(|source| scenarios.add(source).err())
            .map(|error| error.to_string()),
    );
    if errors.is_empty() { Ok(scenarios) } else { Err(Refused(errors.join("\n"))) }
}

/// The program's scenario with this name, such as a file in a user's folder `scenarios`.
fn of_program(name: &str) -> Option<Vec<Source>> {
    (program().scenarios)()
        .ok()?
        .into_iter()
        .find(|source| source.name == name)
        .map(|source| vec![source])
}

/// As [`scenario::load()`], with the scenarios for programs.
pub(crate) fn sources(argument: &str) -> Result<Vec<Source>, ScenarioError> {
    let mut of_programs = programs::scenarios();
    of_programs.retain(|source| [&source.name, programs::FOLDER].contains(&argument));
    of_programs.extend(programs::smoke_named(argument));
    match scenario::load(argument) {
        _ if !of_programs.is_empty() && program().system.has_programs() => Ok(of_programs),
        Err(_) if !of_programs.is_empty() => {
            Err(ScenarioError::of_file(argument, "a scenario for programs", "also --node"))
        }
        loaded => loaded,
    }
}

/// Loads the scenario of a name, a file, or a folder with only one scenario.
pub(super) fn load_one(what: &str) -> Result<Scenarios, Refused> {
    let scenarios = load(&[what.to_owned()])?;
    match scenarios.named.len() {
        1 => Ok(scenarios),
        count => Err(ScenarioError::of_file(what, format!("{count} scenarios"), "one").into()),
    }
}

/// The argument that names exactly this scenario on a command line. It is the name only if the
/// bundled scenario has the same text.
pub(super) fn argument(source: &Source) -> String {
    let is_bundled =
        BUNDLED.iter().any(|(name, text)| (*name, *text) == (&*source.name, &*source.text));
    shell::quoted(if is_bundled { &source.name } else { &source.file })
}

struct Seeds {
    base: Option<u64>,
    list: Vec<u64>,
}

impl Seeds {
    fn new(arguments: &Run) -> Result<Self, Refused> {
        Ok(match arguments.seed {
            Some(seed) => Self { base: None, list: vec![seed] },
            None => {
                let base = default_seed()?;
                Self {
                    base: Some(base),
                    list: (0..arguments.seeds).map(|i| base.wrapping_add(i)).collect(),
                }
            }
        })
    }

    /// Every seed of every scenario. The first seed runs twice, unless `once` is set.
    fn jobs(&self, scenarios: usize, once: bool) -> Vec<Job> {
        let seeds = self.list.iter().enumerate();
        let job = |(i, seed): (usize, &u64)| {
            let (seed, twice) = (*seed, i == 0 && !once);
            (0..scenarios).map(move |scenario| Job { scenario, seed, twice })
        };
        seeds.flat_map(job).collect()
    }
}

/// The seed of a command without `--seed`. It is drawn, unless `SQUALL_SEED` sets it.
pub(super) fn default_seed() -> Result<u64, Refused> {
    Ok(number("SQUALL_SEED").map_err(Refused)?.unwrap_or_else(drawn))
}

/// The value of an environment variable, if it is set.
pub(crate) fn number(variable: &str) -> Result<Option<u64>, String> {
    let number = |text: String| {
        text.parse().map_err(|_| {
            format!("{variable}: found {text:?}, expected a number from 0 to 2^64 - 1")
        })
    };
    std::env::var(variable).ok().map(number).transpose()
}

/// Draws a base seed that is short enough to be typed.
#[expect(clippy::disallowed_types, reason = "drawn before anything runs, and printed")]
pub(crate) fn drawn() -> u64 {
    use std::hash::{BuildHasher, Hasher};
    std::hash::RandomState::new().build_hasher().finish() % 1_000_000_000_000
}

/// The seed of a single run. One that was not given is printed at once, so that it is known however
/// the command ends.
pub(super) fn seed_or_said(given: Option<u64>) -> Result<u64, Refused> {
    given.map_or_else(|| default_seed().inspect(|seed| eprintln!("seed {seed}")), Ok)
}

/// Wall time since the first call.
#[expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "what a person waits for, read outside of every run"
)]
pub(super) fn wall() -> u64 {
    use std::sync::OnceLock;
    use std::time::Instant;
    static FIRST: OnceLock<Instant> = OnceLock::new();
    u64::try_from(FIRST.get_or_init(Instant::now).elapsed().as_nanos()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_seed_is_run_twice_unless_each_is_run_once() {
        let seeds = Seeds { base: None, list: vec![7, 8] };
        let twice =
            |once| seeds.jobs(2, once).iter().map(|job| (job.seed, job.twice)).collect::<Vec<_>>();
        assert_eq!(twice(false), [(7, true), (7, true), (8, false), (8, false)]);
        assert_eq!(twice(true), [(7, false), (7, false), (8, false), (8, false)]);
    }

    #[test]
    fn a_scenario_is_called_by_its_name_only_if_it_is_the_bundled_one() {
        let bundled = scenario::load("disks/rot").expect("a bundled scenario").remove(0);
        assert_eq!(argument(&bundled), "disks/rot");
        let edited = Source {
            text: format!("{}\n", bundled.text),
            file: "my storms/rot.ron".to_owned(),
            ..bundled
        };
        assert_eq!(argument(&edited), "'my storms/rot.ron'");
    }
}
