//! Findings: the features of runs, and their failures by cause. The order in which runs are added
//! does not matter.
//!
//! Features tell new behaviour from known behaviour. Not here: the use that is made of them
//! ([`super::exploration`]).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::cause::of_released_message;
use super::single::Judged;
use super::verdict::Verdict;
use crate::run::finish::Outcome;
use crate::scenario::Mark;
use crate::system::Cause;

/// The start of the name of each feature that is a mark.
const MARK: &str = "mark ";

/// The sums over some runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Findings {
    /// The orders of magnitude of the counts that runs had, by name: bit 0 stands for 1, bit 1 for
    /// 2 and 3, bit 2 for 4 to 7, and so on. Each bit is a feature.
    pub features: BTreeMap<String, u64>,
    /// Failures by cause.
    pub causes: BTreeMap<String, Alike>,
}

/// Failures with one cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Alike {
    /// The number of runs.
    pub runs: u64,
    /// The worst verdict.
    pub verdict: Verdict,
    /// The run with the fewest faults, which is probably the easiest one to understand.
    pub simplest: Example,
}

/// A failed run. Earlier fields count more when two of them are compared.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Example {
    /// The number of faults in its plan.
    pub faults: u64,
    /// The number of its events; 0 after a panic.
    pub events: u64,
    /// The name of the scenario.
    pub name: String,
    /// The seed.
    pub seed: u64,
    /// The message of the failure.
    pub message: String,
    /// The command that runs it again.
    pub replay: String,
}

impl Findings {
    /// The findings of one run. `replay` is the command that runs it again.
    #[must_use]
    pub fn of(judged: &Judged, replay: &str) -> Self {
        let cause = judged
            .failure
            .as_ref()
            .map(|failure| of_released_message(failure.property, &failure.message));
        Self::with_cause(judged, cause.as_ref(), replay)
    }

    /// As [`Self::of`], with the cause that the run has stated. A [`Judged`] has only the message.
    pub(crate) fn with_cause(judged: &Judged, cause: Option<&Cause>, replay: &str) -> Self {
        let features = judged.outcome.as_ref().map(features).unwrap_or_default();
        let causes = judged.failure.iter().zip(cause).map(|(failure, cause)| {
            let simplest = Example {
                faults: judged.plan.faults.len() as u64,
                events: judged.outcome.as_ref().map_or(0, |outcome| outcome.events),
                name: judged.plan.scenario.clone(),
                seed: judged.plan.seed,
                message: failure.message.clone(),
                replay: replay.to_owned(),
            };
            (cause.to_string(), Alike { runs: 1, verdict: failure.verdict, simplest })
        });
        Self { features, causes: causes.collect() }
    }

    /// Adds the findings of other runs. Returns true if a feature or a cause is new.
    pub fn add(&mut self, other: &Self) -> bool {
        let known = self.count();
        for (name, magnitudes) in &other.features {
            *self.features.entry(name.clone()).or_default() |= magnitudes;
        }
        for (cause, alike) in &other.causes {
            self.causes
                .entry(cause.clone())
                .and_modify(|known| known.add(alike))
                .or_insert_with(|| alike.clone());
        }
        known < self.count()
    }

    /// The number of features and causes.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.features.values().map(|magnitudes| u64::from(magnitudes.count_ones())).sum::<u64>()
            + self.causes.len() as u64
    }

    /// The number of marks that were reached.
    #[must_use]
    pub fn marks(&self) -> u64 {
        self.features.keys().filter(|name| name.starts_with(MARK)).count() as u64
    }

    /// Returns whether any run has reached a mark.
    #[must_use]
    pub fn has_reached(&self, mark: Mark) -> bool {
        self.features.contains_key(&format!("{MARK}{}", mark.name()))
    }

    /// The number of failed runs.
    #[must_use]
    pub fn failed(&self) -> u64 {
        self.causes.values().fold(0, |sum, alike| sum.saturating_add(alike.runs))
    }
}

impl Alike {
    fn add(&mut self, other: &Self) {
        self.runs = self.runs.saturating_add(other.runs);
        self.verdict = self.verdict.min(other.verdict);
        if other.simplest < self.simplest {
            self.simplest.clone_from(&other.simplest);
        }
    }
}

fn features(outcome: &Outcome) -> BTreeMap<String, u64> {
    let counts = [
        ("leaders", outcome.leaders),
        ("commits", outcome.commits),
        ("unknown outcomes", outcome.unknown),
        ("operations in flight", outcome.max_in_flight),
        ("reconnects", outcome.traffic.reconnects),
        ("no core", u64::from(outcome.unavailable)),
    ];
    let counts = counts.into_iter().map(|(name, count)| (name.to_owned(), count));
    let marks =
        outcome.marks.iter().map(|(mark, count)| (format!("{MARK}{}", mark.name()), *count));
    let faults = outcome.faults.iter().map(|(kind, count)| (format!("fault {kind}"), *count));
    let suppressed =
        outcome.suppressed.iter().map(|(kind, count)| (format!("suppressed {kind}"), *count));
    let some = counts.chain(marks).chain(faults).chain(suppressed).filter(|(_, count)| *count > 0);
    some.map(|(name, count)| (name, magnitude(count))).collect()
}

/// The bit that stands for a count.
fn magnitude(count: u64) -> u64 {
    1 << count.checked_ilog2().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::campaign::single::{How, judge};
    use crate::plan::Plan;
    use crate::run::subject::KvSubject;
    use crate::scenario::Scenario;

    fn findings(more: &str, seed: u64) -> Findings {
        let text =
            format!(r#"Scenario(nodes: 3, safety: "600ms", clients: [Kv(count: 2)], {more})"#);
        let scenario = Scenario::parse("brief.ron", &text).expect("a valid scenario");
        let judged =
            judge(Arc::new(Plan::draw("brief", &scenario, seed)), &KvSubject, How::default())
                .expect("valid settings");
        Findings::of(&judged, &format!("again {seed}"))
    }

    #[test]
    fn a_run_has_features_and_the_same_run_has_no_new_ones() {
        let plain = findings("", 1);
        assert!(
            plain.marks() > 0 && plain.features.contains_key("leaders") && plain.causes.is_empty(),
            "{plain:?}"
        );
        let mut all = Findings::default();
        assert!(all.add(&plain));
        assert!(!all.add(&plain));
        assert_eq!(all, plain);
        let killed =
            findings(r#"faults: [(when: At("300ms"), lasts: "100ms", what: Kill(Any))]"#, 1);
        assert!(killed.features.contains_key("fault kill") && all.add(&killed), "{killed:?}");
    }

    #[test]
    fn failures_with_one_cause_are_added_up_in_any_order() {
        let failed: Vec<_> = (1..=4).map(|seed| findings("expect: Stalls", seed)).collect();
        let (mut all, mut backwards) = (Findings::default(), Findings::default());
        for (one, other) in failed.iter().zip(failed.iter().rev()) {
            all.add(one);
            backwards.add(other);
        }

        assert_eq!(all, backwards);
        let (cause, alike) = all.causes.first_key_value().expect("a failure");
        assert_eq!((all.causes.len(), alike.runs, all.failed()), (1, 4, 4), "{all:?}");
        assert_eq!(
            (cause.as_str(), alike.verdict),
            ("expect: found a run that passed, expected a stall", Verdict::Liveness)
        );

        let fewest = failed
            .iter()
            .flat_map(|one| one.causes.values())
            .map(|alike| alike.simplest.events)
            .min();
        assert_eq!(Some(alike.simplest.events), fewest);
    }

    #[test]
    fn only_another_order_of_magnitude_is_new() {
        assert_eq!([1, 2, 3, 4, 7, 8].map(magnitude), [1, 2, 2, 4, 4, 8]);
        assert_eq!((magnitude(0), magnitude(u64::MAX)), (1, 1 << 63));
    }
}
