//! Decides whether a plan runs handles or bare nodes.
//!
//! Handles are the default. Scenarios that were written for bare nodes keep their meaning: a run that needs those gets them.

use super::system::App;
use crate::entropy::{Entropy, Owner};
use crate::extras::PlanExtras;
use crate::plan::{Ends, Fault, Plan, When};
use crate::scenario::{Capability, Expect, Mark, Nanos, Scenario, Target, What};

/// The marks that handles reach as easily as bare nodes.
const COMMON_MARKS: [Mark; 4] = [Mark::LeaderChanged, Mark::LeaderKilled, Mark::SnapshotTaken, Mark::LogPurged];

/// The founding of a cluster may take most of a shorter run.
const SAFETY_MIN: Nanos = Nanos::ms(2_000);

/// The random stream for the times of an upgrade. No client has it.
const UPGRADE_STREAM: u64 = 1 << 31;

pub(super) fn has_handles(plan: &Plan) -> bool {
    PlanExtras::of(plan).deployment.is_some()
}

/// Adds a deployment to a new plan, unless it needs bare nodes.
pub(super) fn choose(plan: &mut Plan, scenario: &Scenario, app: &App) {
    let is_script = scenario.script().is_some();
    if !has_handles(plan) && !is_script && (app.needs_handles() || !app.is_bare && !needs_bare_nodes(plan, app)) {
        add(plan, "deploy", 0, What::deploy());
    }
    // That client does not tell the session of a command, so a command without an answer could not be found in the log.
    plan.engine.cluster_clients = false;
    plan.engine.database = app.new.code.has_files() && !has_handles(plan);
    if app.new.code.has_files() && has_handles(plan) {
        plan.faults.retain(|fault| !moves_folder(&fault.what));
    }
    let has_upgrade = scenario.faults.iter().any(|fault| matches!(fault.what, What::Upgrade(_)));
    if app.old.is_some() && !has_upgrade && !is_script && plan.seed.is_multiple_of(2) {
        let (stream, tenth) = (&mut Entropy::new(plan.seed).stream(Owner::Client, UPGRADE_STREAM), plan.safety.0 / 10);
        add(plan, "upgrade-one", stream.between(tenth, 3 * tenth), What::Upgrade(Target::Any));
        add(plan, "upgrade-all", stream.between(4 * tenth, 7 * tenth), What::Upgrade(Target::All));
    }
}

/// The same plan for bare nodes. `None` if the user's code or the scenario asks for handles.
pub(super) fn without_handles(plan: &Plan, app: &App) -> Option<Plan> {
    let mut bare = plan.clone();
    bare.faults.pop_if(|last| last.what == What::deploy() && !app.needs_handles())?;
    bare.engine.database = app.new.code.has_files();
    bare.faults.iter().all(|fault| !fault.what.is_of_deployment()).then_some(bare)
}

fn needs_bare_nodes(plan: &Plan, app: &App) -> bool {
    let code = &app.new.code;
    let is_beyond_handles = |Fault { what, ends, outside_atlas, .. }: &Fault| {
        let is_impossible = code.has_files() && moves_folder(what);
        is_impossible || *outside_atlas || *ends == Ends::Never
    };
    let has_exact_end = plan.expect != Expect::Pass || plan.never.iter().any(|mark| *mark != Mark::Drilled);
    // Half of the seeds are enough to reach a mark, or to try a setting.
    let may_miss =
        plan.safety < SAFETY_MIN || plan.engine.witnesses > 0 || plan.sometimes.iter().any(|it| !COMMON_MARKS.contains(it));
    has_exact_end || plan.faults.iter().any(is_beyond_handles) || may_miss && plan.seed.is_multiple_of(2)
}

/// The volume of a state machine with files stays at its machine, so it would not fit such a folder.
fn moves_folder(what: &What) -> bool {
    what.asks_for().contains(&Capability::Slip) || matches!(what, What::Unmount { .. } | What::Revive { .. })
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
