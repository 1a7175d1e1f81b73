//! Settings for which the released structs [`Scenario`](crate::scenario::Scenario) and [`Plan`] have no field.
//!
//! Users build these structs with all their fields, so a new field would break their code. A new setting goes here instead.

use std::collections::BTreeMap;

use crate::plan::Plan;
use crate::scenario::Mark;

/// The further settings of a scenario. Its system takes them out of the text, and they travel beside the scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScenarioExtras {
    /// The field `operations`: the weights of a user's operations, by name. Empty if the scenario gives none.
    pub weights: BTreeMap<String, u64>,
    /// The user's marks in `sometimes`.
    pub marks: Vec<String>,
}

/// The further settings of a run. A record must repeat them, so each one has a spelling in the plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlanExtras {
    /// Set if copies of the nodes' cores are drilled. `never: ["drilled"]` turns it off.
    pub drills: bool,
}

impl PlanExtras {
    /// Reads the settings from their spellings. No other code knows those.
    #[must_use]
    pub fn of(plan: &Plan) -> Self {
        Self { drills: !plan.never.contains(&Mark::Drilled) }
    }
}
