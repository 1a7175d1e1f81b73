//! Settings for which the released structs [`Scenario`](crate::scenario::Scenario) and [`Plan`]
//! have no field.
//!
//! Users build these structs with all their fields, so a new field would break their code. A new
//! setting goes here instead.

use std::collections::BTreeMap;

use crate::plan::Plan;
use crate::scenario::{Join, Mark, Nanos, What};

/// The further settings of a scenario. Its system takes them out of the text, and they travel
/// beside the scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScenarioExtras {
    /// The field `operations`: the weights of a user's operations, by name. Empty if the scenario
    /// gives none.
    pub weights: BTreeMap<String, u64>,
    /// The user's marks in `sometimes`.
    pub marks: Vec<String>,
}

/// The further settings of a run. A record must repeat them, so each one has a spelling in the
/// plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlanExtras {
    /// Set if copies of the nodes' cores are drilled. `never: ["drilled"]` turns it off.
    pub drills: bool,
    /// The settings of the fault `Deploy`. With it the plan runs handles, and otherwise bare nodes.
    pub deployment: Option<Deployment>,
    /// Set if databases take light snapshots. The fault `LightSnapshots` turns it on.
    pub light_snapshots: bool,
}

/// The drawn fields of [`What::Deploy`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the fault describes its fields")]
pub struct Deployment {
    pub spare: u64,
    pub learners: u64,
    pub join: Join,
    pub stagger: Nanos,
    pub wrong_until: Nanos,
    pub late_names: Nanos,
    pub join_within: Nanos,
    pub snapshot_interval: Nanos,
    pub all_interfaces: bool,
    pub fixed_id: bool,
    pub found_once: bool,
    pub keep_running: bool,
    pub log_store: bool,
    pub snapshot_store: bool,
    pub counts_voters: bool,
    pub surge: bool,
    pub hasty: bool,
    pub stale: bool,
    /// True if the plan has an `Upgrade`, so that members begin with the old version.
    pub begins_old: bool,
}

impl PlanExtras {
    /// Reads the settings from their spellings. No other code knows those.
    #[must_use]
    pub fn of(plan: &Plan) -> Self {
        Self {
            drills: !plan.never.contains(&Mark::Drilled),
            deployment: plan.faults.iter().find_map(|fault| deployment(plan, &fault.what)),
            light_snapshots: plan
                .faults
                .iter()
                .any(|fault| matches!(fault.what, What::LightSnapshots {})),
        }
    }
}

fn deployment(plan: &Plan, what: &What) -> Option<Deployment> {
    let What::Deploy {
        spare,
        learners,
        join,
        stagger,
        wrong_until,
        late_names,
        join_within,
        snapshot_interval,
        all_interfaces,
        fixed_id,
        found_once,
        keep_running,
        log_store,
        snapshot_store,
        counts_voters,
        surge,
        hasty,
        stale,
    } = what
    else {
        return None;
    };

    Some(Deployment {
        spare: spare.low,
        learners: learners.low,
        join: join.first().copied().unwrap_or_default(),
        stagger: stagger.low,
        wrong_until: wrong_until.low,
        late_names: late_names.low,
        join_within: join_within.low,
        snapshot_interval: snapshot_interval.low,
        all_interfaces: all_interfaces.low,
        fixed_id: fixed_id.low,
        found_once: found_once.low,
        keep_running: keep_running.low,
        log_store: log_store.low,
        snapshot_store: snapshot_store.low,
        counts_voters: counts_voters.low,
        surge: surge.low,
        hasty: hasty.low,
        stale: stale.low,
        begins_old: plan.faults.iter().any(|fault| matches!(fault.what, What::Upgrade(_))),
    })
}
