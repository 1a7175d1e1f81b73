//! The results of a hunt: for people, and as one line of JSON whose fields are never renamed.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde::Serialize;
use squall_checkers::printable::counted;

use super::state::HuntState;
use crate::campaign::exploration::{Exploration, RUNS_TO_MISS};
use crate::campaign::findings::Findings;
use crate::campaign::shard::Shard;
use crate::campaign::vacuity;
use crate::campaign::verdict::Verdict;
use crate::cli::failures::FailureJson;
use crate::cli::output::{PanicJson, Stopped};
use crate::cli::results::describe_account;
use crate::cli::smoke::SmokeFailure;
use crate::cli::summary::{ROWS_MAX, folder_of};
use crate::cli::{brief, shown};
use crate::run::account::{Account, Counts};
use crate::run::text::Seconds;
use crate::scenario::Mark;

/// The maximum number of causes in a line about progress.
const CAUSES_MAX: usize = 3;

/// The maximum number of pairs that never met, and of unused settings and faults, that the text
/// names.
const NAMED_MAX: usize = 10;

/// The sums of a hunt, with all earlier commands that used its state file.
#[derive(Debug, Serialize)]
pub(super) struct HuntSummary {
    base_seed: u64,
    arena: &'static str,
    /// The part that was run. A merged summary has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shard: Option<Shard>,
    /// Parts of a merged summary that have no state file, or one without runs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub missing_shards: Vec<u32>,
    runs: u64,
    failed: u64,
    cpu_ns: u64,
    marks: u64,
    features: u64,
    /// The number of pairs of settings and faults that a run had together.
    met_pairs: usize,
    /// Pairs of settings and faults that runs had, but never together.
    unmet_pairs: Vec<[String; 2]>,
    /// Settings and faults that no run had.
    unused: Vec<String>,
    judged: Counts,
    /// For each excuse, the runs that had it.
    excused: Counts,
    #[serde(skip_serializing_if = "Counts::is_empty")]
    declined_calls: Counts,
    results: Vec<HuntedScenario>,
    causes: Vec<HuntedCause>,
    /// The reason why the command ended early, if it did.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped: Option<Stopped>,
    /// Panics of squall itself.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub panics: Vec<PanicJson>,
}

#[derive(Debug, Serialize)]
struct HuntedScenario {
    name: String,
    runs: u64,
    failed: u64,
    features: u64,
    /// Marks of its `sometimes` that many runs have not reached.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    missing: Vec<Mark>,
    /// Runs in which no progress was demanded.
    unavailable: u64,
    /// Demands that no run could have failed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    not_judged: Vec<String>,
    /// The premises of a pass that no run had.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    vacuous: Vec<String>,
}

#[derive(Debug, Serialize)]
struct HuntedCause {
    cause: String,
    verdict: Verdict,
    runs: u64,
    /// The scenario of the run with the fewest faults. The next four fields are about this run,
    /// too.
    name: String,
    seed: u64,
    message: String,
    replay: String,
    /// The record of the first failure.
    seed_file: Option<String>,
}

impl HuntSummary {
    pub fn new(state: &HuntState) -> Self {
        let exploration = &state.exploration;
        let findings = exploration.findings();
        let mut causes: Vec<_> = findings
            .causes
            .iter()
            .map(|(cause, alike)| {
                let (simplest, seed_file) =
                    (alike.simplest.clone(), state.records.get(cause).cloned());
                HuntedCause {
                    cause: cause.clone(),
                    verdict: alike.verdict,
                    runs: alike.runs,
                    name: simplest.name,
                    seed: simplest.seed,
                    message: simplest.message,
                    replay: simplest.replay,
                    seed_file,
                }
            })
            .collect();
        causes.sort_by_key(|cause| (cause.verdict, Reverse(cause.runs)));

        let accounts = Vec::from_iter(
            exploration
                .scenarios
                .iter()
                .map(|it| state.accounts.get(&it.name).cloned().unwrap_or_default()),
        );
        let Account { judged, excused, declined_calls, .. } = Account::sum(&accounts);
        Self {
            base_seed: exploration.base_seed,
            arena: state.arenas().name(),
            shard: Some(exploration.shard),
            missing_shards: Vec::new(),
            runs: exploration.runs(),
            failed: findings.failed(),
            cpu_ns: state.cpu_ns,
            marks: findings.marks(),
            features: features(exploration),
            met_pairs: state.pairs.count(),
            unmet_pairs: state.pairs.unmet(),
            unused: state.pairs.unused(),
            judged,
            excused,
            declined_calls,
            results: (0..accounts.len())
                .map(|at| HuntedScenario::new(state, &accounts, at))
                .collect(),
            causes,
            stopped: None,
            panics: state.panics.clone(),
        }
    }

    /// Adds the failure of a set-up that does not work.
    pub fn with_smoke_failure(mut self, failure: &SmokeFailure) -> Self {
        let FailureJson { name, seed, verdict, replay, property, .. } = failure.json.clone();
        let (cause, message) =
            (format!("{property}: the set-up does not work"), failure.text.clone());
        self.causes.push(HuntedCause {
            cause,
            verdict,
            runs: 1,
            name,
            seed,
            message,
            replay,
            seed_file: None,
        });
        Self { runs: self.runs + 1, failed: self.failed + 1, ..self }
    }

    /// Drops the causes that are known, so that they do not decide the verdict. Returns lines that
    /// say so.
    pub fn excuse(&mut self, known: &BTreeMap<String, String>) -> Vec<String> {
        let excused =
            Vec::from_iter(self.causes.extract_if(.., |found| known.contains_key(&found.cause)));
        let runs = excused.iter().fold(0, |sum: u64, found| sum.saturating_add(found.runs));
        let hiding = format!(
            "{runs} of {} ended at a known cause, which may hide other bugs",
            counted(self.runs, "run")
        );
        let lines = excused
            .iter()
            .map(|found| format!("known from {}: {}", known[&found.cause], found.cause));
        lines.chain((runs > self.runs / 2).then_some(hiding)).collect()
    }

    /// The worst verdict.
    pub fn verdict(&self) -> Verdict {
        // Without any run, nothing was tested.
        let is_vacuous = self.runs == 0
            || self.results.iter().any(|of| {
                !of.missing.is_empty() || !of.vacuous.is_empty() || of.is_often_unavailable()
            });
        let otherwise = if is_vacuous { Verdict::Vacuous } else { Verdict::Pass };
        self.causes.iter().map(|cause| cause.verdict).min().unwrap_or(otherwise)
    }

    /// A table of the scenarios, and all causes, the worst one last because people look there
    /// first.
    pub fn describe(&self, is_verbose: bool) -> String {
        let Self { cpu_ns, marks, .. } = self;
        let names: Vec<_> = self.results.iter().map(|result| shown::name(&result.name)).collect();
        let mut out = self.table(is_verbose);

        // Writing into a string cannot fail.
        let _ = writeln!(
            out,
            "the hunt reached {}, in {} CPU",
            counted(*marks, "mark"),
            brief::times(&Seconds(*cpu_ns).to_string())
        );

        out += &describe_account(&self.judged, &self.excused, &self.declined_calls);
        // The pairs are those of the engine's features.
        if !crate::cli::program::program().system.has_programs() {
            out += &self.describe_pairs();
        }

        for (name, HuntedScenario { runs, missing, not_judged, vacuous, .. }) in
            names.iter().zip(&self.results)
        {
            not_judged.iter().for_each(|demand| _ = writeln!(out, "{name} not judged: {demand}"));
            vacuous.iter().for_each(|premise| _ = writeln!(out, "{name} is vacuous: {premise}"));
            missing.iter().for_each(|mark| {
                _ = writeln!(out, "{name}: found no {mark} in {runs} runs, expected it sometimes")
            });
        }

        for (name, of) in
            names.iter().zip(&self.results).filter(|(_, of)| of.is_often_unavailable())
        {
            let _ = writeln!(
                out,
                "{name}: found {} of {} runs unavailable, expected at most a tenth",
                of.unavailable, of.runs
            );
        }

        for PanicJson { name, seed, message, replay } in &self.panics {
            let _ = writeln!(
                out,
                "\n{} seed {seed}: squall panicked: {message}\n  again: {replay}",
                shown::name(name)
            );
        }

        for HuntedCause { cause, runs, name, seed, message, replay, seed_file, .. } in
            self.causes.iter().rev()
        {
            let _ = writeln!(out, "\n{cause}\n  failed runs: {runs}");
            if let Some(file) = seed_file {
                let _ = writeln!(out, "  recorded in {file}");
            }
            let message = brief::times(message);
            let _ = writeln!(
                out,
                "  the simplest one, {} seed {seed}: {message}\n  again: {replay}",
                shown::name(name)
            );
        }
        out
    }

    /// A row for each scenario, or for each folder if there are many, and a row for the sums.
    fn table(&self, is_verbose: bool) -> String {
        let counts = |result: &HuntedScenario| [result.runs, result.failed, result.features];
        let mut rows = Vec::from_iter(
            self.results
                .iter()
                .map(|result| (shown::name(&result.name).into_owned(), counts(result))),
        );

        if !is_verbose && rows.len() > ROWS_MAX {
            let mut folders = BTreeMap::<&str, (usize, [u64; 3])>::new();
            for result in &self.results {
                let (scenarios, sums) = folders.entry(folder_of(&result.name)).or_default();
                *scenarios += 1;
                sums.iter_mut()
                    .zip(counts(result))
                    .for_each(|(sum, count)| *sum = sum.saturating_add(count));
            }
            rows = folders
                .into_iter()
                .map(|(folder, (count, sums))| {
                    (format!("{}/ ({count})", shown::name(folder)), sums)
                })
                .collect();
        }

        rows.push(("all".to_owned(), [self.runs, self.failed, self.features]));
        let width = rows
            .iter()
            .map(|(name, _)| name.chars().count())
            .max()
            .unwrap_or(0)
            .max("scenario".len());
        let head =
            format!("{:<width$}  {:>9}  {:>9}  {:>9}\n", "scenario", "runs", "failed", "features");
        let line = |(name, [runs, failed, features]): (String, [u64; 3])| {
            format!("{name:<width$}  {runs:>9}  {failed:>9}  {features:>9}\n")
        };
        [head].into_iter().chain(rows.into_iter().map(line)).collect()
    }

    fn describe_pairs(&self) -> String {
        let Self { met_pairs, unmet_pairs, unused, .. } = self;
        let mut out = format!(
            "{} of settings and faults met in a run, {} never met\n",
            counted(*met_pairs, "pair"),
            unmet_pairs.len()
        );

        // Writing into a string cannot fail.
        unmet_pairs
            .iter()
            .take(NAMED_MAX)
            .for_each(|[one, other]| _ = writeln!(out, "  {one} and {other}"));
        if !unused.is_empty() {
            let _ = writeln!(
                out,
                "no run had {} of the settings and faults: {}",
                unused.len(),
                unused[..unused.len().min(NAMED_MAX)].join(", ")
            );
        }

        if unmet_pairs.len().max(unused.len()) > NAMED_MAX {
            out += "  --json names them all\n";
        }
        out
    }
}

impl HuntedScenario {
    fn new(state: &HuntState, accounts: &[Account], at: usize) -> Self {
        let scenario = &state.exploration.scenarios[at];
        let (runs, findings) = (scenario.runs_ended(), &scenario.findings);
        Self {
            name: scenario.name.clone(),
            runs,
            failed: findings.failed(),
            features: findings.count(),
            missing: scenario.missing(),
            unavailable: state.unavailable.get(&scenario.name).copied().unwrap_or(0),
            not_judged: accounts[at].unjudged().map(str::to_owned).collect(),
            vacuous: vacuity::missing_premises(accounts, at, runs)
                .into_iter()
                .filter(|_| findings.failed() == 0)
                .map(str::to_owned)
                .collect(),
        }
    }

    const fn is_often_unavailable(&self) -> bool {
        self.runs >= RUNS_TO_MISS && vacuity::is_clearly_above_limit(self.unavailable, self.runs)
    }
}

/// The features of all scenarios. Each scenario counts its own, because that is how an exploration
/// sees them.
fn features(exploration: &Exploration) -> u64 {
    exploration.scenarios.iter().map(|scenario| scenario.findings.count()).sum()
}

/// The progress of a hunt in one line.
pub(super) fn so_far(exploration: &Exploration, runs_per_s: u64, new_s_ago: u64) -> String {
    let findings = exploration.findings();
    let (runs, marks, features) = (exploration.runs(), findings.marks(), features(exploration));
    format!(
        "{runs} runs, {runs_per_s} per s, {marks} marks, {features} features, the last new one \
         {new_s_ago} s ago, {}",
        failures(&findings)
    )
}

fn failures(findings: &Findings) -> String {
    let mut causes: Vec<_> =
        findings.causes.iter().map(|(cause, alike)| (Reverse(alike.runs), cause)).collect();
    causes.sort_unstable();
    let first: Vec<_> = causes
        .iter()
        .take(CAUSES_MAX)
        .map(|(Reverse(runs), cause)| format!("{runs} x {cause}"))
        .collect();

    match causes.len() {
        0 => "no failure".to_owned(),
        count => format!(
            "{} of {}: {}",
            counted(findings.failed(), "failure"),
            counted(count, "cause"),
            first.join("; ")
        ),
    }
}
