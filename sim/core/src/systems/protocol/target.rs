//! A user's protocol, as campaigns and records know it.

use std::marker::PhantomData;
use std::sync::Arc;

use squall_checkers::violation::Property;

use crate::arena::ArenaKind;
use crate::extras::ScenarioExtras;
use crate::plan::{Engine, Plan};
use crate::protocol::Protocol;
use crate::protocol::erased::Typed;
use crate::protocol::system::OwnProtocol;
use crate::run::record::course::Steering;
use crate::run::settings::SettingsError;
use crate::runner::crashpoints::{Part, Walk};
use crate::runner::probes::{Followed, Follower};
use crate::runner::single::{How, Ran};
use crate::runner::system::{AnySystem, Support};
use crate::scenario::error::suggest;
use crate::scenario::{ScenarioError, Source};

/// A protocol as the second argument of [`judge`](crate::runner::single::judge), for programs that run single plans.
#[must_use]
pub fn system<P: Protocol>(name: &str) -> OwnProtocol {
    OwnProtocol::new(name, Arc::new(Typed::<P>(PhantomData)))
}

/// A protocol for campaigns. An error says which of its claims is wrong.
pub fn guarded(protocol: OwnProtocol) -> Result<Box<dyn AnySystem>, String> {
    if let Some(found) = protocol.claims.settings.iter().find(|found| !Engine::names().contains(found)) {
        let hint = suggest(found, Engine::names().into_iter());
        return Err(format!("found {found:?} in `SETTINGS`, expected a field of `engine` or `limits`{hint}"));
    }
    Ok(Box::new(Guarded(protocol)))
}

/// A protocol whose runs each get a guard.
struct Guarded(OwnProtocol);

impl AnySystem for Guarded {
    fn split(&self, source: &Source, is_bundled: bool) -> Result<(String, ScenarioExtras), ScenarioError> {
        crate::systems::application::operations::split(source, is_bundled, None, self.0.claims.marks)
    }

    fn support(&self) -> Support {
        let (arenas, cannot) = (&[ArenaKind::World], self.0.cannot());
        Support { arenas, cannot, has_listed_kinds: false, shows_leaders: false, surveys_log: false }
    }

    fn properties(&self, _: ArenaKind) -> (Vec<Property>, Vec<Property>) {
        use Property::{AcknowledgedDurable, ElectionSafety, LeaderAppendOnly, LeaderCompleteness, LogMatching, Monotone};
        let of_raft = [ElectionSafety, LeaderAppendOnly, LogMatching, LeaderCompleteness, Monotone, AcknowledgedDurable];
        let of_all = [Property::StateMachineSafety, Property::Recoverability, Property::Linearizability, Property::Liveness];
        (of_raft.into_iter().filter(|_| self.0.claims.is_raft).chain(of_all).collect(), Vec::new())
    }

    fn judge(&self, plan: Arc<Plan>, how: How, _: &dyn Fn(&Ran)) -> Result<Ran, SettingsError> {
        let protocol = self.0.anew();
        Arc::clone(&protocol.guard).judge(plan, protocol, how)
    }

    fn follow(
        &self,
        plan: &Arc<Plan>,
        how: How,
        steering: Option<Steering>,
        follower: Follower,
    ) -> Result<Followed, SettingsError> {
        self.0.follow(plan, how, steering, follower)
    }

    fn walk(&self, plan: &Arc<Plan>, how: How, part: Part, told: &mut dyn FnMut(u64, &Walk)) -> Result<Walk, SettingsError> {
        self.0.walk(plan, how, part, told)
    }
}
