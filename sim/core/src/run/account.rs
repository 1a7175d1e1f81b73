//! The account of a pass: what was judged, what was not, and what was excused.
//!
//! Accounts of runs add up to that of a scenario or a campaign, in any order. Not here: the verdict
//! on such a sum.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The premise of every run with clients, by the words for its absence.
pub const NO_ANSWER: &str = "no client got an answer";

/// The name of the demand `expect: ServesWithin(..)`.
pub const SERVES_WITHIN: &str = "ServesWithin";

/// Counts by name.
pub type Counts = BTreeMap<String, u64>;

/// The account of one run, or the sum of several.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// The things that checks have seen, such as `answers`.
    pub judged: Counts,
    /// For each [`Excuse`](crate::fault_model::Excuse), the runs that had it.
    pub excused: Counts,
    /// For each optional system call that has failed as on an older kernel, the runs that had it.
    #[serde(default)]
    pub declined_calls: Counts,
    /// For each demand of the scenario, the runs that could have failed it.
    demands: Counts,
    /// For each premise without which a pass says nothing, the runs that had it.
    premises: Counts,
}

impl Account {
    /// Counts things that a check has seen. `what` is a plural.
    pub fn count(&mut self, what: &str, count: u64) {
        if count > 0 {
            add(&mut self.judged, what, count);
        }
    }

    /// Notes a demand of the scenario.
    pub fn demand(&mut self, name: &str, is_judged: bool) {
        add(&mut self.demands, name, is_judged.into());
    }

    /// Notes a premise of a pass. `otherwise` describes runs of which none had it.
    pub fn premise(&mut self, holds: bool, otherwise: &str) {
        add(&mut self.premises, otherwise, holds.into());
    }

    /// Drops the premises that a run lacks, because it has ended early. Such a run is judged by its
    /// end.
    pub(crate) fn keep_only_met_premises(&mut self) {
        self.premises.retain(|_, runs| *runs > 0);
    }

    /// Adds other runs.
    pub fn add(&mut self, other: &Self) {
        let Self { judged, excused, declined_calls, demands, premises } = self;
        let pairs = [
            (judged, &other.judged),
            (excused, &other.excused),
            (declined_calls, &other.declined_calls),
            (demands, &other.demands),
            (premises, &other.premises),
        ];
        for (sums, counts) in pairs {
            counts.iter().for_each(|(name, count)| add(sums, name, *count));
        }
    }

    /// The account of several scenarios.
    pub fn sum(accounts: &[Self]) -> Self {
        let mut sum = Self::default();
        accounts.iter().for_each(|account| sum.add(account));
        sum
    }

    /// The demands that no run could have failed.
    pub fn unjudged(&self) -> impl Iterator<Item = &str> {
        zeros(&self.demands)
    }

    /// The descriptions of the premises that no run had.
    pub fn lacks(&self) -> impl Iterator<Item = &str> {
        zeros(&self.premises)
    }
}

fn add(sums: &mut Counts, name: &str, count: u64) {
    let sum = sums.entry(name.to_owned()).or_default();
    *sum = sum.saturating_add(count);
}

fn zeros(counts: &Counts) -> impl Iterator<Item = &str> {
    counts.iter().filter(|(_, count)| **count == 0).map(|(name, _)| name.as_str())
}
