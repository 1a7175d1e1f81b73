//! A system's own part of a run: it hears what happens, may refuse a step, and states what its
//! cluster can do.
//!
//! Not here: what a hook may see and do ([`Context`]), and the events of the arena
//! ([`super::Judging`]).

use squall_checkers::liveness::Demand;
use squall_checkers::violation::Verdict;
use squall_raft::membership::Configuration;
use squall_raft::types::NodeId;

use super::{ArenaAction, ReplyOf, RequestOf, System, SystemAction};
use crate::disk::DiskFault;
use crate::run::clients::ClientAction;
use crate::run::context::Context;
use crate::scenario::What;

/// The lowest kind of a system's alarms. The run has the lower ones, and traces contain all kinds.
pub const FIRST_ALARM: u8 = 11;

/// A moment of a run.
pub enum Notice<'a, S: System> {
    /// All nodes and faults have been started. The clients come next.
    Began,
    /// The arena has taken a step, and the judge has seen everything that the nodes did. See
    /// [`Hooks::is_due`].
    Stepped,
    /// The run has acted on that step. Faults are triggered next. See [`Hooks::is_due`].
    Acted,
    /// A node has answered a request of [`Context::request`].
    Answered(NodeId, &'a ReplyOf<S>),
    /// The run is about to carry out a client's action that is no request and no alarm.
    ClientActs(&'a ClientAction<RequestOf<S>>),
    /// An alarm of [`Context::wake`] rings, with its kind and its number.
    Alarm(u8, u32),
    /// A fault begins at these nodes.
    FaultBegins(&'a What, &'a [u64]),
    /// The run is about to carry out a fault's action.
    ArenaActs(ArenaAction),
    /// The system must carry out a fault's action.
    Inject(SystemAction<'a>),
    /// A node is about to start.
    Starts(NodeId),
    /// A node has read its disk.
    CameUp(NodeId),
    /// The faults have ended. The healthy quorum is picked next.
    Heals,
    /// The last step is over.
    Ended,
}

/// A step that a run takes only if its system agrees.
pub enum Proposal<'a> {
    /// Inject a disk fault that the atlas allows.
    DiskFault(NodeId, &'a DiskFault),
    /// Start a node now. The system may change its disk first.
    Start(NodeId),
    /// Judge a halt, and restart the node. A system refuses if the node is right to stay down,
    /// whatever its disk did.
    Restart(NodeId),
    /// Let the clients of a healed cluster begin no more operations.
    StopClients,
    /// End the run, because the clients have stopped and all demands are met.
    End {
        /// True if the cluster's time is up.
        is_overdue: bool,
    },
}

/// The result of a look at a healed cluster.
pub struct Standing {
    /// The demands that it does not meet now.
    pub verdict: Verdict,
    /// The first of them, if it is a demand on any cluster. It counts only when the time is up.
    pub unmet: Option<Demand>,
    /// True if its time is up.
    pub is_overdue: bool,
}

/// The records that a system keeps during one run, and the calls that the run makes.
#[expect(unused_variables, reason = "the names of a hook's arguments describe them")]
pub trait Hooks<S: System>: Clone {
    /// Returns whether [`Notice::Stepped`] or [`Notice::Acted`] has any work now. The run asks
    /// before each, so this must be cheap.
    fn is_due(&self, judge: &S::Judge, now_ns: u64, events: u64) -> bool {
        true
    }

    /// Called at each moment that a [`Notice`] names.
    fn notice(&mut self, cx: &mut Context<'_, S>, notice: Notice<'_, S>);

    /// Returns whether the run may take a step.
    fn agrees(&mut self, cx: &mut Context<'_, S>, proposal: Proposal<'_>) -> bool;

    /// All sets of voters by which any node counts quorums.
    fn voters(&self, cx: &Context<'_, S>) -> Vec<Configuration>;

    /// Returns whether a node lacks data that it has promised, though its media are intact.
    fn has_lost_data(&self, cx: &Context<'_, S>, node: NodeId) -> bool {
        false
    }

    /// Returns whether the damage of a node's disk is of a kind that its peers repair.
    fn can_repair(&self, cx: &Context<'_, S>, node: NodeId) -> bool {
        false
    }

    /// Returns whether nothing can be demanded of a node, though no fault holds it back.
    fn is_excused(&self, cx: &Context<'_, S>, node: NodeId) -> bool {
        false
    }

    /// Returns whether a healthy quorum has all the data that it needs.
    fn has_enough(&self, cx: &Context<'_, S>, quorum: &[NodeId]) -> bool {
        true
    }

    /// A number that grows with each write that the cluster accepts for good, such as its commit
    /// index.
    fn progress(&self, cx: &Context<'_, S>) -> u64;

    /// Looks at a healed cluster.
    fn standing(&mut self, cx: &mut Context<'_, S>) -> Standing;
}
