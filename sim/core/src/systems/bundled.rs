//! The system of `squall` itself: a key-value store on bare nodes or on handles, as each plan says.

use std::sync::{Arc, LazyLock};

use super::handle::Handles;
use super::squall::subject::KvSubject;
use crate::arena::ArenaKind;
use crate::extras::PlanExtras;
use crate::plan::Plan;
use crate::run::record::course::Steering;
use crate::run::settings::SettingsError;
use crate::runner::crashpoints::{Part, Walk};
use crate::runner::probes::{Followed, Follower};
use crate::runner::single::{How, Ran};
use crate::runner::system::AnySystem;

struct KeyValue;

/// The engine with the bundled key-value store.
#[must_use]
#[inline(never)] // Otherwise each caller would compile the runs again, at its own level of optimisation.
pub fn key_value() -> &'static dyn AnySystem {
    &KeyValue
}

/// The system of a plan. Handles bring their driver along, so they need no other arena than the world.
fn chosen(plan: &Plan, how: How) -> (&'static dyn AnySystem, How) {
    static HANDLES: LazyLock<Handles> = LazyLock::new(Handles::built_in);
    match PlanExtras::of(plan).deployment {
        Some(_) => (&*HANDLES, How { arena: ArenaKind::World, ..how }),
        None => (&KvSubject, how),
    }
}

impl AnySystem for KeyValue {
    fn has_handles(&self) -> bool {
        true
    }

    fn judge(&self, plan: Arc<Plan>, how: How, failed: &dyn Fn(&Ran)) -> Result<Ran, SettingsError> {
        let (system, how) = chosen(&plan, how);
        system.judge(plan, how, failed)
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

    fn walk(&self, plan: &Arc<Plan>, how: How, part: Part, told: &mut dyn FnMut(u64, &Walk)) -> Result<Walk, SettingsError> {
        let (system, how) = chosen(plan, how);
        system.walk(plan, how, part, told)
    }
}
