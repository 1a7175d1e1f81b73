//! Decides whether a plan runs handles or bare nodes.
//!
//! Handles are the default. Scenarios that were written for bare nodes keep their meaning: a run
//! that needs those gets them.

use super::system::App;
use crate::entropy::{Entropy, Owner};
use crate::extras::PlanExtras;
use crate::handle::service::Start;
use crate::plan::{Ends, Fault, Plan, When};
use crate::scenario::check::SAFETY_MAX;
use crate::scenario::{Expect, Mark, Nanos, Scenario, Target, What};

/// The id of the `Deploy` that no scenario has asked for.
const DEPLOY: &str = "handles";

/// The marks that handles reach as easily as bare nodes.
const COMMON_MARKS: [Mark; 4] =
    [Mark::LeaderChanged, Mark::LeaderKilled, Mark::SnapshotTaken, Mark::LogPurged];

/// A new cluster on a calm network has its voters after this many of its longest election timeouts.
const BOOTSTRAP_TIMEOUTS: u64 = 3;

/// The random stream for the times of an upgrade. No client has it.
const UPGRADE_STREAM: u64 = 1 << 31;

pub(super) fn has_handles(plan: &Plan) -> bool {
    PlanExtras::of(plan).deployment.is_some()
}

/// Adds a deployment to a new plan, unless it needs bare nodes.
pub(super) fn choose(plan: &mut Plan, scenario: &Scenario, app: &App) {
    let is_script = scenario.script().is_some();
    if !has_handles(plan)
        && !is_script
        && (app.needs_handles() || !app.is_bare && !needs_bare_nodes(plan))
    {
        leave_time_to_bootstrap(plan);
        add(plan, DEPLOY, 0, What::deploy());
    }

    // That client does not tell the session of a command, so a command without an answer could not
    // be found in the log.
    plan.engine.cluster_clients = false;
    plan.engine.database = app.new.code.has_files() && !has_handles(plan);

    let has_upgrade = scenario.faults.iter().any(|fault| matches!(fault.what, What::Upgrade(_)));
    if app.old.is_some() && !has_upgrade && !is_script && plan.seed.is_multiple_of(2) {
        let (stream, tenth) = (
            &mut Entropy::new(plan.seed).stream(Owner::Client, UPGRADE_STREAM),
            plan.safety.0 / 10,
        );
        add(plan, "upgrade-one", stream.between(tenth, 3 * tenth), What::Upgrade(Target::Any));
        add(plan, "upgrade-all", stream.between(4 * tenth, 7 * tenth), What::Upgrade(Target::All));
    }
}

/// Delays a plan whose faults, or most of whose operations, would meet no cluster yet.
fn leave_time_to_bootstrap(plan: &mut Plan) {
    let times = plan
        .faults
        .iter()
        .filter_map(|fault| if let When::At(at) = fault.when { Some(at.0) } else { None });
    let ready_ns = plan.engine.election_timeout.high.0.saturating_mul(BOOTSTRAP_TIMEOUTS);
    let delay_ns = ready_ns
        .saturating_sub(times.fold(plan.safety.0 / 2, u64::min))
        .min(SAFETY_MAX.0.saturating_sub(plan.safety.0));
    plan.safety.0 += delay_ns;

    for Fault { when, ends, .. } in &mut plan.faults {
        // A trigger that counts from the beginning may wait for the first election.
        match when {
            When::On { after: Nanos(0), .. } | When::DiskOp { after: Nanos(0), .. } => {}
            When::At(at) | When::On { after: at, .. } | When::DiskOp { after: at, .. } => {
                at.0 += delay_ns
            }
        }
        if let Ends::At(at) = ends {
            at.0 += delay_ns;
        }
    }
}

/// Returns whether a start is part of a plain bootstrap. That skips the wait for an earlier
/// cluster, which would take a second.
pub(super) fn bootstraps_at_once(start: &Start<'_>) -> bool {
    let plain = What::deploy();
    start.boot.0 == 1 && start.config.plan.faults.iter().any(|fault| fault.what == plain)
}

/// The same plan for bare nodes. `None` if the user's code or the scenario asks for handles.
pub(super) fn without_handles(plan: &Plan, app: &App) -> Option<Plan> {
    let mut bare = plan.clone();
    bare.faults.pop_if(|last| last.id == DEPLOY && !app.needs_handles())?;
    bare.engine.database = app.new.code.has_files();
    bare.faults.iter().all(|fault| !fault.what.is_of_deployment()).then_some(bare)
}

fn needs_bare_nodes(plan: &Plan) -> bool {
    let is_beyond_handles = |it: &Fault| it.outside_atlas || it.ends == Ends::Never;
    let has_exact_end =
        plan.expect != Expect::Pass || plan.never.iter().any(|mark| *mark != Mark::Drilled);
    // Half of the seeds are enough to reach a mark, or to try a setting.
    let may_miss =
        plan.engine.witnesses > 0 || plan.sometimes.iter().any(|it| !COMMON_MARKS.contains(it));
    has_exact_end
        || plan.faults.iter().any(is_beyond_handles)
        || may_miss && plan.seed.is_multiple_of(2)
}

fn add(plan: &mut Plan, id: &str, at_ns: u64, what: What) {
    plan.faults.push(Fault {
        id: id.to_owned(),
        when: When::At(Nanos(at_ns)),
        ends: Ends::WithPhase,
        outside_atlas: false,
        what,
    });
}
