//! The test target of a user's protocol.
//!
//! Not here: the protocol in a run ([`crate::protocol`]).

use std::marker::PhantomData;
use std::panic::Location;
use std::process::ExitCode;
use std::sync::Arc;

use squall_checkers::violation::Property;

use crate::arena::ArenaKind;
use crate::campaign::single::{How, Judged, Ran};
use crate::campaign::system::AnySystem;
use crate::cli::program::Program;
use crate::plan::{Engine, Plan};
use crate::protocol::Protocol;
use crate::protocol::erased::Typed;
use crate::protocol::system::OwnProtocol;
use crate::run::settings::SettingsError;
use crate::scenario::choices::Own;
use crate::scenario::error::suggest;
use crate::scenario::{Capability, ScenarioError, Source};

/// Runs the tests of a protocol, or the command behind the argument `squall`. It must be the `main` of a target with
/// `harness = false`.
///
/// Each file in the folder `scenarios/` is a test, and so are the `bundled` scenarios and the records in `seeds/`. Records know
/// the protocol by its `name`.
#[must_use]
#[track_caller]
pub fn main<P: Protocol>(name: &str, bundled: &[&str]) -> ExitCode {
    erased_main(name, bundled, system::<P>(name), Location::caller())
}

/// A protocol as the second argument of [`judge`](crate::judge), for programs that run single plans.
#[must_use]
pub fn system<P: Protocol>(name: &str) -> OwnProtocol {
    OwnProtocol::new(name, Arc::new(Typed::<P>(PhantomData)))
}

fn erased_main(name: &str, bundled: &[&str], protocol: OwnProtocol, caller: &Location<'_>) -> ExitCode {
    if let Some(found) = protocol.claims.settings.iter().find(|found| !Engine::names().contains(found)) {
        let hint = suggest(found, Engine::names().into_iter());
        return super::trials::refuse(&format!(
            "{name}: found {found:?} in `SETTINGS`, expected a field of `engine` or `limits`{hint}"
        ));
    }
    let (name, system, inspector) = (Some(name.to_owned()), Box::new(Guarded(protocol.clone())), Box::new(protocol));
    let bundled = Vec::from_iter(bundled.iter().map(|name| (*name).to_owned()));
    super::main(Program { name, system, inspector, scenarios: Box::new(move || super::scenarios(Some(&bundled))) }, caller)
}

/// A protocol whose runs each get a guard.
struct Guarded(OwnProtocol);

impl AnySystem for Guarded {
    fn split(&self, source: &Source) -> Result<(String, Own), ScenarioError> {
        super::operations::split(source, None, self.0.claims.marks)
    }

    fn is_engine(&self) -> bool {
        false
    }

    fn cannot(&self) -> Vec<Capability> {
        self.0.cannot()
    }

    fn properties(&self, _: ArenaKind) -> (Vec<Property>, Vec<Property>) {
        use Property::{AcknowledgedDurable, ElectionSafety, LeaderAppendOnly, LeaderCompleteness, LogMatching, Monotone};
        let of_raft = [ElectionSafety, LeaderAppendOnly, LogMatching, LeaderCompleteness, Monotone, AcknowledgedDurable];
        let of_all = [Property::StateMachineSafety, Property::Recoverability, Property::Linearizability, Property::Liveness];
        (of_raft.into_iter().filter(|_| self.0.claims.is_raft).chain(of_all).collect(), Vec::new())
    }

    fn judge(&self, plan: Arc<Plan>, how: How, _: &dyn Fn(&Judged)) -> Result<Ran, SettingsError> {
        let protocol = self.0.anew();
        Arc::clone(&protocol.guard).judge(plan, protocol, how)
    }
}
