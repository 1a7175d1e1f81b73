//! The order in which many runs of the general scenarios follow each other.
//!
//! Every other run has the general scenario. Of the rest, every other one has a scenario with
//! `swarm: true`, because its runs differ most. The others take turns in between. Scenarios of
//! handles have an order of the same kind, and a fixed share of all runs.
//! Not here: judging the runs ([`super::single`]).

use super::sweep::Named;
use crate::entropy::v1::mix;
use crate::plan::Plan;
use crate::scenario::{Expect, GENERAL, bundled};

/// One in this many runs has handles. By their measured cost, they then take a third of the time.
pub(super) const HANDLES_ONE_IN: u64 = 4;

/// The folder of the bundled scenarios with handles.
const HANDLES: &str = "handles/";

pub(super) fn has_handles(scenario: &str) -> bool {
    scenario.starts_with(HANDLES)
}

/// Returns whether a name is that of the general scenario of bare nodes, or of handles.
pub(super) fn is_general(scenario: &str) -> bool {
    scenario.trim_start_matches(HANDLES) == GENERAL
}

/// An endless sequence of plans, decided by its base seed.
///
/// ```
/// use squall_sim::campaign::turns::Turns;
///
/// let turns = Turns::of(7, |name| ["calm", "swarm"].contains(&name));
/// assert_eq!(turns.plan(0).scenario, "swarm");
/// assert_eq!(turns.plan(1).scenario, "calm");
/// assert_eq!(Turns::bundled(7).plan(1), Turns::bundled(7).plan(1));
/// ```
#[derive(Clone, Debug)]
pub struct Turns {
    base_seed: u64,
    bare: Option<Order>,
    handles: Option<Order>,
}

/// The scenarios of one system.
#[derive(Clone, Debug)]
struct Order {
    general: Option<Named>,
    swarms: Vec<Named>,
    others: Vec<Named>,
}

impl Turns {
    /// The bundled scenarios whose runs are expected to pass, or to make progress.
    #[must_use]
    pub fn bundled(base_seed: u64) -> Self {
        Self::of(base_seed, |_| true)
    }

    /// As [`Self::bundled`], with a choice among the scenarios by their names.
    #[must_use]
    pub fn of(base_seed: u64, takes: impl Fn(&str) -> bool) -> Self {
        let (handles, bare) = bundled()
            .into_iter()
            .filter(|source| takes(&source.name))
            .map(|source| Named {
                scenario: source.scenario().expect("bundled scenarios are valid"),
                name: source.name,
            })
            .filter(|named| {
                matches!(
                    named.scenario.expect,
                    Expect::Pass | Expect::Progresses | Expect::ServesWithin(_)
                )
            })
            .partition(|named| has_handles(&named.name));
        Self { base_seed, bare: Order::of(bare), handles: Order::of(handles) }
    }

    /// The plan of a run, counted from 0.
    ///
    /// # Panics
    /// If no scenario was chosen.
    #[must_use]
    pub fn plan(&self, run: u64) -> Plan {
        self.plan_again(run, 0)
    }

    /// A further plan of a run's scenario. Attempt 0 is the run itself.
    ///
    /// # Panics
    /// If no scenario was chosen.
    #[must_use]
    pub fn plan_again(&self, run: u64, attempt: u64) -> Plan {
        let Named { name, scenario } = self.named(run);
        Plan::draw(name, scenario, mix(self.base_seed, run, attempt, 0, 0) >> 16)
    }

    /// The scenario of a run.
    ///
    /// # Panics
    /// If no scenario was chosen.
    #[must_use]
    pub fn named(&self, run: u64) -> &Named {
        match (&self.bare, &self.handles) {
            (Some(_), Some(handles)) if (run + 1).is_multiple_of(HANDLES_ONE_IN) => {
                handles.named(run / HANDLES_ONE_IN)
            }
            (Some(bare), Some(_)) => bare.named(run - run / HANDLES_ONE_IN),
            (bare, handles) => {
                bare.as_ref().or(handles.as_ref()).expect("a scenario was chosen").named(run)
            }
        }
    }
}

impl Order {
    fn of(scenarios: Vec<Named>) -> Option<Self> {
        scenarios.first()?;
        let (mut swarms, others): (Vec<Named>, _) =
            scenarios.into_iter().partition(|named| named.scenario.swarm);
        let general =
            swarms.iter().position(|named| is_general(&named.name)).map(|at| swarms.remove(at));
        Some(Self { general, swarms, others })
    }

    fn named(&self, run: u64) -> &Named {
        let run = match &self.general {
            Some(general)
                if run.is_multiple_of(2) || self.swarms.is_empty() && self.others.is_empty() =>
            {
                return general;
            }
            Some(_) => run / 2,
            None => run,
        };

        let (first, second) = if run.is_multiple_of(2) {
            (&self.swarms, &self.others)
        } else {
            (&self.others, &self.swarms)
        };
        let scenarios = if first.is_empty() { second } else { first };
        let place = usize::try_from(run / 2).unwrap_or(0) % scenarios.len();
        &scenarios[place]
    }
}
