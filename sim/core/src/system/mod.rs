//! The seam between a run and the system under test.
//!
//! A run owns the arena, the faults, the clients and the phases. A [`System`] supplies its
//! processes, the protocol of its clients ([`Caller`]), an observer with its checks ([`Judging`],
//! [`Check`]), and the texts for its events ([`Described`]). A run calls the system's [`Hooks`] at
//! fixed points. They see a [`Context`], and never the run or its arena.
//!
//! The traits are public only because public functions name them. `squall-sim` does not export
//! them, so they may change.
//! Not here: the systems themselves ([`crate::systems`]), and the trait object that campaigns use
//! ([`crate::runner::system`]).

mod action;
mod caller;
mod cause;
mod check;
mod described;
mod hooks;
pub(crate) mod kind;
mod survey;
mod template;

use std::sync::Arc;

use squall_checkers::model::Model;
use squall_raft::process::Process;
use squall_raft::types::NodeId;

pub use self::action::{ArenaAction, Rot, SystemAction};
pub use self::caller::{Asked, Begin, Caller, Next, Turn};
pub use self::cause::{Answerer, Caught, Cause, HISTORY, Symptom, WrongAnswer, name_of};
pub(crate) use self::check::checks;
pub use self::check::{At, Check};
pub use self::described::{Described, Gist, Meaning, Question, Reported, View, Waits};
pub use self::hooks::{FIRST_ALARM, Hooks, Notice, Proposal, Standing};
pub use self::kind::{KindRow, SystemKind};
pub use self::survey::{Facts, Survey};
pub use self::template::Template;
use crate::arena::{Arena, ArenaKind, DriverLimits, Watch};
use crate::plan::Plan;
use crate::run::account::Account;
use crate::run::clients::Totals;
pub use crate::run::clients::all::Clients;
pub use crate::run::context::Context;
use crate::run::options::How;
use crate::run::record::course::Called;
use crate::run::settings::SettingsError;
pub use crate::run::sight::Sight;
use crate::scenario::Capability;
use crate::world::{Observer, Settings, World};

/// A request of a system's clients.
pub type RequestOf<S> = <<S as System>::Process as Process>::Request;

/// An answer of a system's nodes.
pub type ReplyOf<S> = <<S as System>::Process as Process>::Reply;

/// An observer of a system's events, beside the run's own.
pub type Watcher<'a, S> = dyn Observer<<S as System>::Process> + 'a;

/// An operation in a model's words, with its key.
pub fn words_of<M: Model>(model: &M, input: &M::Input, output: Option<&M::Output>) -> String {
    let (key, what) =
        (model.describe_key(&model.partition_key(input)), model.describe(input, output));
    let what = what.trim_end_matches(" -> unknown");
    if key.is_empty() { what.to_owned() } else { format!("{key} {what}") }
}

/// The observer that belongs to a run. It keeps the run's [`Sight`] up to date, and holds the
/// system's checks.
pub trait Judging<P: Process>: Observer<P> + Clone {
    /// The facts that the run needs.
    fn sight(&self) -> &Sight;

    /// The same facts, to be changed.
    fn sight_mut(&mut self) -> &mut Sight;
}

/// Work that needs the type of an arena.
pub trait InArena<S: System> {
    /// The result of the work.
    type Output;

    /// Does the work in an arena of this type.
    fn work<A: Arena<S::Process>>(self) -> Result<Self::Output, SettingsError>;
}

/// The abilities of an arena, as a value.
#[derive(Clone, Copy, Debug)]
pub struct Abilities {
    /// True if it runs our engine's driver, with its client of the whole cluster.
    pub has_driver: bool,
    /// The capabilities that it lacks.
    pub cannot: &'static [Capability],
}

impl Abilities {
    pub(crate) const fn of<P: Process, A: Arena<P>>() -> Self {
        Self { has_driver: A::HAS_CLUSTER_CLIENT, cannot: A::CANNOT }
    }
}

/// The parts of a run that its system supplies.
pub struct Setup<S: System> {
    /// The plan, without the conditions that the system cannot meet.
    pub plan: Arc<Plan>,
    /// The system's own part of the run.
    pub hooks: S::Hooks,
    /// Makes the run's observer.
    pub judge: fn(&S::Hooks, &Plan, Watch) -> S::Judge,
    /// The settings of each node.
    pub nodes: Vec<(NodeId, <S::Process as Process>::Config)>,
    /// The settings of the world.
    pub settings: Settings,
    /// The limits of the driver, if the arena has one.
    pub driver: Option<DriverLimits>,
    /// The ids of the clients that use the arena's client of the whole cluster.
    pub cluster_clients: Vec<u64>,
    /// The faults that the system cannot meet.
    pub cannot: Vec<Capability>,
    /// The settings of the plan that have no effect.
    pub ignored: Vec<&'static str>,
}

/// A system under test. Every [`Subject`](crate::run::subject::Subject) is one.
#[expect(unused_variables, reason = "the names of a hook's arguments describe them")]
#[doc(hidden)]
pub trait System: Clone + Send + 'static {
    /// One node.
    type Process: Described;
    /// The model of the clients' history.
    type Spec: Model + Clone;
    /// The protocol of one client.
    type Caller: Caller<Self>;
    /// The run's observer.
    type Judge: Judging<Self::Process>;
    /// Its own part of a run.
    type Hooks: Hooks<Self>;

    /// True if one more node follows those of the plan. It hosts clients, and no fault targets it.
    const HAS_OUTSIDE: bool = false;

    /// False if a process cannot be cloned. A branch of a run then repeats its past.
    const CLONES: bool = true;
    /// True if a clock jump moves only the wall clock, which the system keeps itself.
    const HAS_WALL_CLOCK: bool = false;
    /// True if the system empties a wiped disk itself, at a time that it chooses.
    const EMPTIES_DISKS: bool = false;

    /// Its row in the table of demands, checks and faults.
    fn system_kind(&self) -> SystemKind;

    /// A copy for one run. It shares no state with other runs.
    #[must_use]
    fn for_run(&self, plan: &Plan) -> Self {
        self.clone()
    }

    /// Prepares a run.
    ///
    /// # Errors
    /// If the system rejects the plan's settings.
    fn set_up(
        &self,
        plan: Arc<Plan>,
        how: How,
        arena: Abilities,
    ) -> Result<Setup<Self>, SettingsError>;

    /// Does some work in the arena of this name.
    ///
    /// # Errors
    /// If this build does not have the arena, or the work fails.
    fn in_arena<W: InArena<Self>>(kind: ArenaKind, work: W) -> Result<W::Output, SettingsError> {
        work.work::<World<Self::Process>>()
    }

    /// The model with which the clients' history is searched. `None` if [`Self::judge_history`]
    /// needs no search.
    fn spec(&self) -> Option<Self::Spec>;

    /// An operation in words, with its answer if there is one.
    fn operation_words(
        &self,
        input: &<Self::Spec as Model>::Input,
        output: Option<&<Self::Spec as Model>::Output>,
    ) -> String;

    /// Judges the clients' history so far, if there is no model to search with.
    fn judge_history(&self, judge: &Self::Judge, clients: &Clients<Self>) -> Option<WrongAnswer> {
        None
    }

    /// The clients' history as text. `None` if there is no format for it.
    fn history_text(&self, judge: &Self::Judge, clients: &Clients<Self>) -> Option<String>;

    /// The operations of clients that are a part of the system, in the order of their ends.
    fn own_operations(judge: &Self::Judge) -> Vec<Called> {
        Vec::new()
    }

    /// The totals of all clients.
    fn totals(judge: &Self::Judge, clients: &Clients<Self>) -> Totals {
        *clients.totals()
    }

    /// Adds to the account of a run what only this system knows.
    fn account(&self, plan: &Plan, judge: &Self::Judge, account: &mut Account) {}

    /// Collects facts for a walk over crash points.
    fn survey(plan: &Plan) -> Survey<Self::Process> {
        Box::new(|_, _| {})
    }
}
