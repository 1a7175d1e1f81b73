//! Bare nodes: our engine without its handle as a system under test, with any [`Subject`] as its
//! state machine.
//!
//! Of this crate, only this module knows the engine's nodes, messages and files.
//!
//! | module | job |
//! | --- | --- |
//! | [`hooks`] | the engine's records of a run; it passes each call of the run on |
//! | [`caller`], [`subject`] | the requests of clients |
//! | [`judge`], [`checks`] | the judgement of events |
//! | `audits`, `drills` | looks into nodes, and scripts for copies of them |
//! | [`operator`] | admin requests, operator errors, renewals and chosen rot |
//! | `liveness` | the demands for progress |
//! | [`words`], `view` | events and states as text |
//! | `madsim` | the arena that also runs the driver |

mod audits;
mod caller;
#[cfg(test)]
mod causes_tests;
#[doc(hidden)]
pub mod checks;
mod databases;
mod drills;
mod history;
mod hooks;
#[doc(hidden)]
pub mod judge;
mod liveness;
pub mod log_order;
#[cfg(madsim)]
pub mod madsim;
#[doc(hidden)]
pub mod operator;
#[doc(hidden)]
pub mod settings;
mod starts;
pub mod subject;
#[doc(hidden)]
pub mod survey;
mod view;
#[doc(hidden)]
pub mod words;

use std::sync::Arc;

use squall_checkers::model::Model;
use squall_raft::config::Config;
use squall_raft::node::Node;

use self::caller::Session;
use self::hooks::EngineHooks;
use self::judge::Judge;
use self::subject::{KvSubject, Subject};
use crate::arena::{Arena, ArenaKind};
use crate::plan::Plan;
use crate::run::clients::all::Clients;
use crate::run::options::How;
use crate::run::settings::SettingsError;
use crate::run::{Options, Run};
use crate::runner::system::AnySystem;
use crate::system::{Abilities, InArena, Setup, Survey, System, SystemKind, WrongAnswer, words_of};
use crate::world::{Observer, World};

/// Bare nodes with the bundled key-value store.
#[must_use]
// Otherwise each caller would compile the runs again, at its own level of optimisation.
#[inline(never)]
pub fn key_value() -> &'static dyn AnySystem {
    &KvSubject
}

impl<S: Subject> Run<S> {
    /// Boots every node in a [`World`] and sets the first alarms.
    ///
    /// # Errors
    /// If the engine rejects the plan's settings.
    pub fn new(
        plan: Arc<Plan>,
        subject: S,
        options: Options,
        observer: &mut dyn Observer<Node<S::Machine>>,
    ) -> Result<Self, SettingsError> {
        Self::with_engine(plan, subject, options, |_, _| {}, observer)
    }
}

impl<S: Subject, A: Arena<Node<S::Machine>>> Run<S, A> {
    /// As [`Self::new`], but in any arena. `change` may adjust each node's engine settings.
    ///
    /// # Errors
    /// If the engine rejects the plan's settings.
    pub fn with_engine(
        plan: Arc<Plan>,
        subject: S,
        options: Options,
        change: impl Fn(u64, &mut Config),
        observer: &mut dyn Observer<Node<S::Machine>>,
    ) -> Result<Self, SettingsError> {
        let setup = EngineHooks::set_up(plan, &subject, Abilities::of::<_, A>(), &change)?;
        Ok(Self::assemble(subject, setup, options, observer))
    }
}

impl<S: Subject> System for S {
    type Process = Node<S::Machine>;
    type Spec = S::Model;
    type Caller = Session;
    type Judge = Judge;
    type Hooks = EngineHooks<S>;

    fn system_kind(&self) -> SystemKind {
        SystemKind::BareNodes
    }

    fn for_run(&self, _: &Plan) -> Self {
        self.for_one_run()
    }

    fn set_up(
        &self,
        plan: Arc<Plan>,
        how: How,
        arena: Abilities,
    ) -> Result<Setup<S>, SettingsError> {
        let change = |_: u64, config: &mut Config| {
            #[cfg(feature = "mutants")]
            {
                config.bug = how.bug;
            }
            let _ = (how, config);
        };
        EngineHooks::set_up(plan, self, arena, &change)
    }

    fn in_arena<W: InArena<S>>(kind: ArenaKind, work: W) -> Result<W::Output, SettingsError> {
        match kind {
            ArenaKind::World => work.work::<World<Self::Process>>(),
            #[cfg(madsim)]
            ArenaKind::Madsim => work.work::<madsim::Madsim<S::Machine>>(),
            #[cfg(not(madsim))]
            ArenaKind::Madsim => Err(crate::arena::NotBuilt(kind).into()),
        }
    }

    fn spec(&self) -> Option<S::Model> {
        self.log_judge().is_none().then(|| self.model())
    }

    fn operation_words(
        &self,
        input: &<S::Model as Model>::Input,
        output: Option<&<S::Model as Model>::Output>,
    ) -> String {
        words_of(&self.model(), input, output)
    }

    fn judge_history(&self, judge: &Judge, clients: &Clients<S>) -> Option<WrongAnswer> {
        history::judge(self, judge, clients)
    }

    fn history_text(&self, judge: &Judge, clients: &Clients<S>) -> Option<String> {
        history::text(self, judge, clients)
    }

    fn survey(plan: &Plan) -> Survey<Self::Process> {
        survey::of(plan, |observation| Some(observation))
    }
}
