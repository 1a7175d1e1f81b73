//! Pairs of features that have met. Two features that each pass alone may fail together.
//!
//! A feature is a kind of fault that took effect, or a setting with another value than its default.
//! Two features meet if one run has both. Not here: the counts by which a hunt tells new behaviour
//! from known behaviour ([`super::findings`]).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::single::Judged;
use crate::plan::Engine;
use crate::scenario::What;

/// The setting that a plan has for each node.
const PRIORITY: &str = "priority";

/// The features that have met in some runs. The order in which runs are added does not matter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Pairs {
    /// Each feature that a run had, and those with later names that it has met.
    met: BTreeMap<String, BTreeSet<String>>,
}

impl Pairs {
    /// The pairs of one run. A setting that the arena ignores is no feature.
    #[must_use]
    pub fn of(judged: &Judged) -> Self {
        let Some(outcome) = &judged.outcome else { return Self::default() };
        let settings = judged
            .plan
            .engine
            .changed()
            .into_iter()
            .chain((!judged.plan.priorities.is_empty()).then_some(PRIORITY));
        let settings =
            settings.filter(|name| !outcome.inexpressible.contains_key(name)).map(setting);
        Self::among(settings.chain(outcome.faults.keys().map(|kind| fault(kind))).collect())
    }

    fn among(mut features: BTreeSet<String>) -> Self {
        let with_later = || features.pop_first().map(|first| (first, features.clone()));
        Self { met: std::iter::from_fn(with_later).collect() }
    }

    /// Adds the pairs of other runs.
    pub fn add(&mut self, other: &Self) {
        for (feature, later) in &other.met {
            let known = self.met.entry(feature.clone()).or_default();
            let new: Vec<String> = later.difference(known).cloned().collect();
            known.extend(new);
        }
    }

    /// The features of the tables that no run had.
    #[must_use]
    pub fn unused(&self) -> Vec<String> {
        let kinds = What::bare_kinds();
        let all =
            Engine::names().into_iter().chain([PRIORITY]).map(setting).chain(kinds.map(fault));
        all.filter(|feature| !self.met.contains_key(feature)).collect()
    }

    /// The number of pairs that have met.
    #[must_use]
    pub fn count(&self) -> usize {
        self.met.values().map(BTreeSet::len).sum()
    }

    /// The pairs of features that some runs had, but no run together.
    #[must_use]
    pub fn unmet(&self) -> Vec<[String; 2]> {
        let mut unmet = Vec::new();
        for (place, (one, later)) in self.met.iter().enumerate() {
            let strangers = self.met.keys().skip(place + 1).filter(|other| !later.contains(*other));
            unmet.extend(strangers.map(|other| [one.clone(), other.clone()]));
        }
        unmet
    }
}

fn setting(name: &str) -> String {
    format!("setting {name}")
}

fn fault(kind: &str) -> String {
    format!("fault {kind}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn features_meet_only_within_a_run() {
        let mut pairs = Pairs::among([fault("kill"), setting("database")].into());
        pairs.add(&Pairs::among([fault("pause"), setting("database")].into()));
        assert_eq!((pairs.count(), pairs.unmet()), (2, vec![[fault("kill"), fault("pause")]]));
        assert!(
            pairs.unused().contains(&setting("witnesses"))
                && !pairs.unused().contains(&fault("kill"))
        );
    }
}
