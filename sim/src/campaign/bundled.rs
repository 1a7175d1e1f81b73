//! The system of `squall` itself: a key-value store on bare nodes or on handles, as each plan says.

use std::sync::Arc;

use squall_core::run::record::course::Steering;
use squall_core::runner::crashpoints::{Part, Walk};
use squall_core::runner::probes::{Followed, Follower};
use squall_core::runner::single::{Accounted, How, Ran};
use squall_core::runner::system::AnySystem;

use crate::arena::ArenaKind;
use crate::extras::PlanExtras;
use crate::plan::Plan;
use crate::run::settings::SettingsError;

struct KeyValue;

/// The engine with the bundled key-value store.
#[must_use]
pub fn key_value() -> &'static dyn AnySystem {
    &KeyValue
}

/// The system of a plan. Handles bring their driver along, so they need no other arena than the
/// world.
fn chosen(plan: &Plan, how: How) -> (&'static dyn AnySystem, How) {
    match PlanExtras::of(plan).deployment {
        Some(_) => (squall_handles::key_value(), How { arena: ArenaKind::World, ..how }),
        None => (squall_core::systems::engine::key_value(), how),
    }
}

impl AnySystem for KeyValue {
    fn has_handles(&self) -> bool {
        true
    }

    fn judge_with_account(
        &self,
        plan: Arc<Plan>,
        how: How,
        failed: &dyn Fn(&Ran),
    ) -> Result<Accounted, SettingsError> {
        let (system, how) = chosen(&plan, how);
        system.judge_with_account(plan, how, failed)
    }

    fn follow(
        &self,
        plan: &Arc<Plan>,
        how: How,
        steering: Option<Steering>,
        follower: Follower,
    ) -> Result<Followed, SettingsError> {
        let (system, how) = chosen(plan, how);
        system.follow(plan, how, steering, follower)
    }

    fn walk(
        &self,
        plan: &Arc<Plan>,
        how: How,
        part: Part,
        told: &mut dyn FnMut(u64, &Walk),
    ) -> Result<Walk, SettingsError> {
        let (system, how) = chosen(plan, how);
        system.walk(plan, how, part, told)
    }
}
