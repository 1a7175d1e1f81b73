//! Advice about valid scenarios that would prove little.
//!
//! Errors report a missing story or missing marks, which every scenario needs. Warnings report too
//! few clients, keys, reads or operations, and too little time around the faults.

use std::fmt;

use squall_checkers::printable::{counted, printable};

use super::error::ScenarioError;
use super::fault::{What, When};
use super::marks::Mark;
use super::nanos::Nanos;
use super::path::{Invalid, Path};
use super::schema::{Expect, Kv, Load, Scenario};
use super::text::Text;
use super::{choices, validate};
use crate::extras::ScenarioExtras;

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// The scenario is valid but weak.
    Warning,
    /// The scenario is wrong, or incomplete.
    Error,
}

/// One piece of advice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The severity of a finding.
    pub severity: Severity,
    /// The finding itself, with its position.
    pub error: ScenarioError,
}

impl fmt::Display for Finding {
    /// Errors have the usual form. Warnings have the word "warning" after the position.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ScenarioError { file, line, column, found, expected } = &self.error;
        let [file, found, expected] = [file, found, expected].map(|text| printable(text));
        match self.severity {
            Severity::Error => write!(f, "{}", self.error),
            Severity::Warning => {
                write!(f, "{file}:{line}:{column}: warning: found {found}, expected {expected}")
            }
        }
    }
}

/// The maximum number of errors and of warnings that are shown.
const FINDINGS_MAX: usize = 100;
/// The least number of words of a story.
const STORY_WORDS_MIN: usize = 2;
/// The least number of operations that a run should complete.
const OPERATIONS_MIN: u64 = 200;
/// The least virtual time before the first fault. The cluster needs it for its first election, and
/// clients need some of it.
const BEFORE_FAULTS: Nanos = Nanos::ms(500);

/// All errors and warnings about the text of a scenario file. Errors come first.
///
/// ```
/// # use squall_language as squall_sim;
/// use squall_sim::scenario::lint::{Severity, lint};
///
/// let findings = lint("bare.ron", r#"Scenario(nodes: 3, safety: "5s", clients: [Kv()])"#);
/// assert_eq!(findings[0].severity, Severity::Error);
/// assert!(findings[0].to_string().contains("a comment that tells the story"));
/// ```
#[must_use]
pub fn lint(file: &str, text: &str) -> Vec<Finding> {
    lint_with(file, text, &ScenarioExtras::default())
}

/// As [`lint`], for a text from which its system has taken these settings.
#[doc(hidden)]
#[must_use]
pub fn lint_with(file: &str, text: &str, extras: &ScenarioExtras) -> Vec<Finding> {
    let (scenario, text) = match choices::read(file, text) {
        Ok(read) => read,
        Err(error) => return vec![Finding { severity: Severity::Error, error }],
    };
    let text = &*text;
    let mut findings = located(Severity::Error, file, text, &validate::problems(&scenario).0);
    if !tells_a_story(text) {
        let expected = "a comment that tells the story, before anything else, such as `// The \
                        leader loses power while clients write.`";
        let error = ScenarioError::of_file(file, "no story", expected);
        findings.push(Finding { severity: Severity::Error, error });
    }

    let advice = Advice { scenario: &scenario };
    if extras.marks.is_empty() {
        findings.extend(located(Severity::Error, file, text, &advice.errors()));
    }
    findings.extend(located(Severity::Warning, file, text, &advice.warnings()));
    findings
}

/// Adds positions to problems. Only the first ones are shown, because each search reads the whole
/// text.
fn located(severity: Severity, file: &str, text: &str, problems: &[Invalid]) -> Vec<Finding> {
    let shown = problems
        .iter()
        .take(FINDINGS_MAX)
        .map(|problem| ScenarioError::locate(file, text, problem));
    let rest = problems.len().saturating_sub(FINDINGS_MAX);
    let more = (rest > 0)
        .then(|| ScenarioError::of_file(file, format!("{rest} more of the same severity"), "none"));
    shown.chain(more).map(|error| Finding { severity, error }).collect()
}

fn tells_a_story(text: &str) -> bool {
    Text::new(text).words_before().filter(|word| word.contains(char::is_alphabetic)).count()
        >= STORY_WORDS_MIN
}

struct Advice<'a> {
    scenario: &'a Scenario,
}

impl Advice<'_> {
    fn errors(&self) -> Vec<Invalid> {
        let expected = "at least one mark: what must have happened for the story to be true";
        let none = self.scenario.sometimes.is_empty()
            && self.scenario.never.is_empty()
            && self.scenario.expect == Expect::Pass;
        none.then(|| invalid(Path::new().field("sometimes"), "empty", expected))
            .into_iter()
            .collect()
    }

    fn warnings(&self) -> Vec<Invalid> {
        let mut warnings = self.about_clients();
        warnings.extend(self.about_faults());
        warnings.extend(self.about_releases());
        warnings
    }

    fn about_releases(&self) -> Option<Invalid> {
        let engine = &self.scenario.engine;
        let goes_back = engine.older_nodes.high > 0
            && engine.older_again.high > 0
            && engine.older_release.high == 0;
        let is_ordered =
            self.scenario.faults.iter().any(|fault| matches!(fault.what, What::Snapshot(_)));
        let purges =
            is_ordered || engine.snapshot_entries.high > 0 || engine.snapshot_bytes.high > 0;
        let is_meant = self.scenario.sometimes.contains(&Mark::OlderReleaseLeftBehind);
        let expected = "no snapshots, or a later `older_release`: the older release 0 cannot take \
                        a snapshot over, so its node may never catch up";
        (goes_back && purges && !is_meant).then(|| {
            invalid(Path::new().field("engine").field("older_again"), "beside snapshots", expected)
        })
    }

    fn about_clients(&self) -> Vec<Invalid> {
        let clients = &self.scenario.clients;
        let path = Path::new().field("clients");
        let mut warnings = Vec::new();

        // A swarm is meant to have quiet seeds too, so its busiest one counts.
        let end =
            |range: super::Range<u64>| if self.scenario.swarm { range.high } else { range.low };
        let count = sum(clients, |kv| end(kv.count));
        if count < 4 {
            warnings.push(invalid(
                path.clone(),
                &counted(count, "client"),
                "at least 4, so that operations overlap",
            ));
        }

        let keys = clients.iter().map(|kv| end(kv.keys)).max().unwrap_or_default();
        if keys < 2 {
            warnings.push(invalid(
                path.clone(),
                &counted(keys, "key"),
                "at least 2 keys, shared by all clients",
            ));
        }

        let (reads, all) = (sum(clients, |kv| kv.mix.get), sum(clients, |kv| kv.mix.total()));
        if reads.saturating_mul(3) < all {
            let found = format!("{} in {}", counted(reads, "read"), counted(all, "operation"));
            warnings.push(invalid(
                path.item(0).field("mix"),
                &found,
                "at least a third: stale reads show only in reads",
            ));
        }

        let operations =
            sum(clients, |kv| end(kv.count).saturating_mul(operations(kv, self.scenario)));
        if operations < OPERATIONS_MIN {
            let found =
                format!("about {} in {}", counted(operations, "operation"), self.scenario.safety);
            warnings.push(invalid(
                path,
                &found,
                "at least 200: more clients, less thinking or a longer phase",
            ));
        }
        warnings
    }

    fn about_faults(&self) -> Vec<Invalid> {
        let mut warnings = Vec::new();
        // The first start of a deployment is worth disturbing.
        let is_deployed = self.scenario.faults.iter().any(|fault| fault.what.is_of_deployment());
        let loses_power = self.scenario.faults.iter().any(|fault| {
            matches!(
                fault.what,
                What::PowerLoss(_) | What::WipeDisk(_) | What::LoseTail(_) | What::Anything(_)
            )
        });

        for (n, fault) in self.scenario.faults.iter().enumerate() {
            if matches!(fault.what, What::LyingFsync(_)) && !loses_power {
                let path = Path::new().field("faults").item(n).field("what");
                warnings.push(invalid(
                    path,
                    "a device that lies and never loses power",
                    "a `PowerLoss` that shows the lie",
                ));
            }

            let path = Path::new().field("faults").item(n);
            let start = match fault.when {
                When::At(at) | When::Between(at, _) => at,
                When::On { .. } | When::DiskOp { .. } => continue,
            };

            if start < BEFORE_FAULTS && !is_deployed {
                let expected = format!(
                    "{BEFORE_FAULTS} at least: before, the cluster has no leader yet and clients \
                     no answers"
                );
                warnings.push(invalid(path.field("when").item(0), &start.to_string(), &expected));
            }

            let after = self.scenario.safety.0.saturating_sub(fault.until.unwrap_or_default().0);
            if fault.until.is_some() && after == 0 {
                warnings.push(invalid(
                    path.field("until"),
                    "the end of the phase",
                    "some time for clients after the fault",
                ));
            }
        }
        warnings
    }
}

fn invalid(path: Path, found: &str, expected: &str) -> Invalid {
    Invalid { path, found: found.into(), expected: expected.into() }
}

fn sum(clients: &[Kv], of: impl Fn(&Kv) -> u64) -> u64 {
    clients.iter().map(of).fold(0, u64::saturating_add)
}

/// A rough estimate of the operations that one client completes. An operation takes two round trips
/// and two syncs.
fn operations(kv: &Kv, scenario: &Scenario) -> u64 {
    let middle = |range: super::Range<Nanos>| range.low.0.midpoint(range.high.0);
    let own = middle(scenario.network.latency)
        .saturating_mul(4)
        .saturating_add(middle(scenario.disk.fsync).saturating_mul(2));
    let pause =
        |think: super::Range<Nanos>| if scenario.swarm { think.low.0 } else { middle(think) };
    let each = match kv.load {
        Load::Closed { think } => pause(think).saturating_add(own),
        Load::Script(_) => own,
        Load::Rate { per_second } => (1_000_000_000 / per_second.low.max(1)).max(own),
        Load::Window { size, think } => pause(think).saturating_add(own) / size.low.max(1),
    };
    scenario.safety.0 / each.max(1)
}
