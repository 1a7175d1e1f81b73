//! The seam between a run and the system under test.
//!
//! A run owns the arena, the faults, the clients and the phases. A [`System`] supplies its processes, the protocol of its clients
//! ([`Caller`]), an observer with its checks ([`Judging`], [`Check`]), and the words for its events ([`Described`]). A run calls
//! the system's hooks at fixed points. Each hook that may be left out does nothing by default.
//!
//! The traits are public only because public functions name them. No other crate can implement them, so they may change.
//! Not here: the systems themselves ([`crate::systems`]), and the trait object that campaigns use ([`crate::campaign::system`]).

mod caller;
mod check;
mod described;

use std::sync::Arc;

use squall_checkers::model::Model;
use squall_checkers::recoverability::GaveUp;
use squall_checkers::violation::{Verdict, Violation};
use squall_raft::membership::Configuration;
use squall_raft::process::Process;
use squall_raft::types::NodeId;

pub use self::caller::{Asked, Begin, Caller, Next, Turn};
pub(crate) use self::check::{At, Check, check_of, checks, found_by};
pub use self::described::{Described, Gist, Meaning, Question, Reported, View, Waits};
use crate::arena::{Arena, ArenaKind};
use crate::campaign::crashpoints::Facts;
use crate::campaign::single::How;
use crate::disk::DiskFault;
use crate::plan::Plan;
use crate::run::Run;
use crate::run::clients::ClientAction;
use crate::run::faults::actions::Action;
use crate::run::settings::SettingsError;
use crate::run::sight::Sight;
use crate::world::{Observer, World, WorldEvent};

/// A request of a system's clients.
pub type RequestOf<S> = <<S as System>::Process as Process>::Request;

/// An answer of a system's nodes.
pub type ReplyOf<S> = <<S as System>::Process as Process>::Reply;

/// An observer of a system's events, beside the run's own.
pub type Watcher<'a, S> = dyn Observer<<S as System>::Process> + 'a;

/// A violation in the clients' history, with the time of the wrong answer if there is one.
pub type WrongAnswer = (Box<Violation>, Option<u64>);

/// Adds the events of a run to the facts of a walk over crash points.
pub type Survey<P> = Box<dyn FnMut(&WorldEvent<'_, P>, &mut Facts)>;

/// An operation in a model's words, behind its key.
pub(crate) fn words_of<M: Model>(model: &M, input: &M::Input, output: Option<&M::Output>) -> String {
    let (key, what) = (model.describe_key(&model.partition_key(input)), model.describe(input, output));
    let what = what.trim_end_matches(" -> unknown");
    if key.is_empty() { what.to_owned() } else { format!("{key} {what}") }
}

/// The observer that belongs to a run. It keeps the run's [`Sight`] up to date, and holds the system's checks.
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

/// The result of a look at a healed cluster.
pub struct Standing {
    /// The demands that it does not meet now.
    pub verdict: Verdict,
    /// True if its time is up.
    pub is_overdue: bool,
}

/// A system under test. Every [`Subject`](crate::Subject) is one.
#[expect(unused_variables, reason = "the names of a hook's arguments describe them")]
pub trait System: Clone + Send + 'static {
    /// One node.
    type Process: Described;
    /// The model of the clients' history.
    type Spec: Model + Clone;
    /// The protocol of one client.
    type Caller: Caller<Self>;
    /// The run's observer.
    type Judge: Judging<Self::Process>;
    /// The records that the hooks keep during a run.
    type State: Clone;

    /// Boots a run.
    ///
    /// # Errors
    /// If the system rejects the plan's settings.
    fn boot<A: Arena<Self::Process>>(
        &self,
        plan: Arc<Plan>,
        how: How,
        observer: &mut Watcher<'_, Self>,
    ) -> Result<Run<Self, A>, SettingsError>;

    /// Does some work in the arena of this name.
    ///
    /// # Errors
    /// If this build does not have the arena, or the work fails.
    fn in_arena<W: InArena<Self>>(kind: ArenaKind, work: W) -> Result<W::Output, SettingsError> {
        work.work::<World<Self::Process>>()
    }

    /// The model with which the clients' history is searched. `None` if [`Self::judge_history`] needs no search.
    fn spec(&self) -> Option<Self::Spec>;

    /// An operation in words, with its answer if there is one.
    fn operation_words(&self, input: &<Self::Spec as Model>::Input, output: Option<&<Self::Spec as Model>::Output>) -> String;

    /// Judges the clients' history so far.
    fn judge_history<A: Arena<Self::Process>>(run: &Run<Self, A>) -> Option<WrongAnswer> {
        run.search_history()
    }

    /// The clients' history as text. `None` if there is no format for it.
    fn history_text<A: Arena<Self::Process>>(run: &Run<Self, A>) -> Option<String>;

    /// Collects facts for a walk over crash points.
    fn survey(plan: &Plan) -> Survey<Self::Process> {
        Box::new(|_, _| {})
    }

    /// Called when all nodes and faults have been started, before the clients.
    fn began<A: Arena<Self::Process>>(run: &mut Run<Self, A>, observer: &mut Watcher<'_, Self>) {}

    /// Called after each step of the arena, before the run acts. The judge has seen everything that the nodes did.
    fn audit<A: Arena<Self::Process>>(run: &mut Run<Self, A>) {}

    /// Called after the run has acted on a step, before faults are triggered.
    fn stepped<A: Arena<Self::Process>>(run: &mut Run<Self, A>) {}

    /// Called after the last step.
    fn ended<A: Arena<Self::Process>>(run: &mut Run<Self, A>) {}

    /// Takes an answer to the operators, which are client 0 with handle 0.
    fn order_answered<A: Arena<Self::Process>>(run: &mut Run<Self, A>, from: NodeId, reply: &ReplyOf<Self>) {}

    /// Sees a client's wish that is no request and no alarm, before the run carries it out.
    fn wished<A: Arena<Self::Process>>(run: &mut Run<Self, A>, wish: &ClientAction<RequestOf<Self>>) {}

    /// Handles an alarm that the system has set.
    fn alarm<A: Arena<Self::Process>>(run: &mut Run<Self, A>, kind: u8, number: u32, observer: &mut Watcher<'_, Self>) {}

    /// Sees a fault that begins at some nodes, by its place in the plan.
    fn fault_began<A: Arena<Self::Process>>(run: &mut Run<Self, A>, fault: usize, nodes: &[u64]) {}

    /// Sees each action before the run. Orders, slips, renewals and rot in a chosen place are carried out only here.
    fn act<A: Arena<Self::Process>>(run: &mut Run<Self, A>, action: &Action, observer: &mut Watcher<'_, Self>) {}

    /// Returns whether a disk fault may happen that the atlas allows.
    fn admits<A: Arena<Self::Process>>(run: &mut Run<Self, A>, node: NodeId, fault: &DiskFault) -> bool {
        true
    }

    /// Returns whether a node may start now. The system may change its disk first.
    fn lets_start<A: Arena<Self::Process>>(run: &mut Run<Self, A>, node: NodeId, observer: &mut Watcher<'_, Self>) -> bool {
        true
    }

    /// Called right before each start of a node.
    fn starts<A: Arena<Self::Process>>(run: &mut Run<Self, A>, node: NodeId, observer: &mut Watcher<'_, Self>) {}

    /// Called when a node has read its disk.
    fn came_up<A: Arena<Self::Process>>(run: &mut Run<Self, A>, node: NodeId, observer: &mut Watcher<'_, Self>) {}

    /// Returns whether a node that has halted is right to stay down, whatever its disk did.
    fn retires<A: Arena<Self::Process>>(run: &mut Run<Self, A>, halt: &GaveUp) -> bool {
        false
    }

    /// All sets of voters by which any node counts quorums.
    fn voters<A: Arena<Self::Process>>(run: &Run<Self, A>) -> Vec<Configuration>;

    /// Returns whether a node lacks data that it has promised, though its media are intact.
    fn has_lost_data<A: Arena<Self::Process>>(run: &Run<Self, A>, node: NodeId) -> bool {
        false
    }

    /// Returns whether nothing can be demanded of a node, though no fault holds it back.
    fn is_excused<A: Arena<Self::Process>>(run: &Run<Self, A>, node: NodeId) -> bool {
        false
    }

    /// Called when the faults have ended, before the healthy quorum is picked.
    fn heals<A: Arena<Self::Process>>(run: &mut Run<Self, A>) {}

    /// Returns whether a healthy quorum has all the data that it needs.
    fn has_enough<A: Arena<Self::Process>>(run: &Run<Self, A>, quorum: &[NodeId]) -> bool {
        true
    }

    /// A number that grows with each write that the cluster accepts for good, such as its commit index.
    fn progress<A: Arena<Self::Process>>(run: &Run<Self, A>) -> u64;

    /// Returns whether the clients of a healed cluster may stop beginning operations.
    fn lets_clients_stop<A: Arena<Self::Process>>(run: &Run<Self, A>) -> bool {
        true
    }

    /// Looks at a healed cluster.
    fn standing<A: Arena<Self::Process>>(run: &mut Run<Self, A>, observer: &mut Watcher<'_, Self>) -> Standing;

    /// Called at each look that finds all demands met, once the clients have stopped. Returns whether the run is over.
    fn settled<A: Arena<Self::Process>>(run: &mut Run<Self, A>, is_overdue: bool, observer: &mut Watcher<'_, Self>) -> bool {
        true
    }
}
