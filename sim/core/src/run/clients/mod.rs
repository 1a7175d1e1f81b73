//! Clients: each one works through its planned operations and records the answers.
//!
//! A client is a small state machine. Its inputs are alarms and answers. Its outputs are requests
//! to send and alarms to set. It has a lane for each operation that it may have in flight at the
//! same time; most clients have one. Not here: the arena that carries requests, and the judgement.
//! Read next: `lane.rs`, one operation, then [`crate::run::Run`].

#[doc(hidden)]
pub mod all;
#[doc(hidden)]
pub mod kv;
mod lane;
pub mod live;

use std::sync::Arc;

use squall_checkers::history::Operation;
use squall_checkers::model::Model;
use squall_raft::shared::SharedVec;
use squall_raft::types::{LogIndex, NodeId, SessionId};

use self::lane::{Lane, Shared};
#[expect(deprecated, reason = "they stay for those who use them")]
pub use crate::deprecated::{Desk, Wish};
use crate::plan::{Pace, Plan};
use crate::run::clients::live::Live;
use crate::system::{ReplyOf, RequestOf, System};
#[doc(hidden)]
pub use crate::systems::engine::log_order;
pub use crate::systems::engine::subject;

/// The history of a system's clients.
pub type HistoryOf<S> = SharedVec<Operation<InputOf<S>, OutputOf<S>>>;
/// The place in the log of each operation of a history, as far as its client knows it.
pub type Sources = SharedVec<Source>;
/// The input of an operation in the system's model.
pub type InputOf<S> = <<S as System>::Spec as Model>::Input;
/// The output of an operation in the system's model.
pub type OutputOf<S> = <<S as System>::Spec as Model>::Output;

/// The place in the log where an operation took effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Source {
    /// The first entry that applied this command, if there is one.
    Command {
        /// Its session.
        session: SessionId,
        /// Its number within the session.
        sequence: u64,
    },
    /// The entry of this command.
    Applied(LogIndex),
    /// The state after this index, from which the operation was answered.
    Answered(LogIndex),
    /// No place, or an unknown one.
    Nowhere,
}

/// An action that a client asks the run for. `R` is a request of its system.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ClientAction<R = squall_raft::node::request::Request> {
    /// Send a request under this handle.
    Send {
        /// The node that gets the request.
        to: NodeId,
        /// The number by which the client recognises the answer.
        handle: u64,
        /// The request.
        request: R,
    },
    /// Hand a request to the driver's client of the whole cluster. One answer brings the outcome.
    SendToCluster {
        /// The number by which the client recognises the answer.
        handle: u64,
        /// The request.
        request: R,
        /// The time after which the answer is that the request failed.
        patience_ns: u64,
    },
    /// Wake the client. This cancels earlier actions of this kind.
    Wake {
        /// The virtual time.
        at_ns: u64,
        /// A number that tells this action from earlier ones.
        generation: u32,
    },
    /// Remind the client that an answer may be overdue. Earlier reminders remain valid. Nearly
    /// every answer comes in time, so one reminder serves many requests.
    Remind {
        /// The virtual time.
        at_ns: u64,
    },
    /// End the run, because no order of the operations explains an answer.
    Accuse {
        /// The answer and its request.
        found: String,
    },
    /// Judge the answer that the client's session is closed.
    LostSession {
        /// The longest time for which it can have been unused.
        unused_ns: u64,
    },
    /// Send a late duplicate of a request whose operation is over.
    SendLate {
        /// The virtual time.
        at_ns: u64,
        /// The node that gets the duplicate.
        to: NodeId,
        /// The request.
        request: R,
    },
}

/// Totals over all clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// Operations with a definite outcome.
    pub completed: u64,
    /// Reads among them.
    pub reads: u64,
    /// Operations with an unknown outcome.
    pub unknown: u64,
    /// Requests that were sent again with the same id.
    pub retried: u64,
    /// The maximum number of operations in flight at the same time.
    pub in_flight_max: u64,
    /// Operations in flight now.
    pub in_flight: u64,
    /// The writes in flight.
    pub writes_in_flight: u64,
}

/// One client.
#[derive(Clone)]
pub struct Client<S: System> {
    shared: Shared<S>,
    /// The client's lanes, at least one. A handle or a generation modulo their number gives its
    /// lane.
    lanes: Vec<Lane<S>>,
}

/// The context that clients share: the time, the rules of the phase, and the records.
pub struct ClientContext<'a, S: System> {
    /// The virtual time.
    pub now_ns: u64,
    /// Set if new operations may begin.
    pub open: bool,
    /// Set if a client may give an operation up. In the liveness phase it must wait for the
    /// outcome.
    pub may_give_up: bool,
    /// The nodes that a client asks in turn, in ascending order, if no answer names the leader.
    pub nodes: &'a [NodeId],
    /// Encodes operations and decodes answers.
    pub subject: &'a S,
    /// Finished operations.
    pub history: &'a mut HistoryOf<S>,
    /// The place in the log of each finished operation, if the run keeps its history as text.
    pub sources: Option<&'a mut Sources>,
    /// The checker that judges operations while the run continues, if there is one.
    pub live: Option<&'a mut Live<S::Spec>>,
    /// Totals over all clients.
    pub totals: &'a mut Totals,
    /// The actions that the run must carry out.
    pub wishes: &'a mut Vec<ClientAction<RequestOf<S>>>,
}

impl<S: System> Client<S> {
    /// The client at a position of the plan, before its first operation.
    ///
    /// # Panics
    /// If the plan has no such client.
    #[must_use]
    pub fn new(plan: Arc<Plan>, position: usize) -> Self {
        #[deny(clippy::wildcard_enum_match_arm)]
        let lanes = match plan.clients[position].pace {
            Pace::AfterOutcome | Pace::AfterDue => 1,
            Pace::Window(size) => u32::try_from(size).unwrap_or(u32::MAX).max(1),
            _ => unreachable!("clippy demands an arm for each variant"),
        };
        let mut shared = Shared::new(plan, position, lanes);
        let lanes = (0..lanes).map(|place| Lane::new(&mut shared, place)).collect();
        Self { shared, lanes }
    }

    /// Lets the client leave the choice of nodes and all retries to a `ClusterClient`.
    #[must_use]
    pub fn through_cluster_client(mut self, is_so: bool) -> Self {
        self.shared.of_cluster = is_so;
        self
    }

    /// The part of the client that its system defines.
    #[doc(hidden)]
    pub const fn caller(&self) -> &S::Caller {
        &self.shared.caller
    }

    /// Returns whether the client has begun all its operations, or was told to stop.
    #[doc(hidden)]
    pub fn is_finished(&self) -> bool {
        self.lanes.iter().all(Lane::is_finished)
    }

    /// The client's number.
    #[must_use]
    pub fn id(&self) -> u64 {
        self.shared.mine().id
    }

    /// True if an operation is in flight.
    #[must_use]
    pub fn is_asking(&self) -> bool {
        self.lanes.iter().any(Lane::is_asking)
    }

    /// The oldest operation in flight: its number and the time of its invocation.
    #[must_use]
    pub fn unanswered(&self) -> Option<(u64, u64)> {
        self.lanes.iter().filter_map(Lane::unanswered).min()
    }

    /// Sets the first alarms.
    pub fn start(&mut self, context: &mut ClientContext<'_, S>) {
        for lane in &mut self.lanes {
            lane.start(&self.shared, context);
        }
    }

    /// Handles an alarm.
    pub fn on_wake(&mut self, generation: u32, context: &mut ClientContext<'_, S>) {
        let place = lane::place_of(u64::from(generation), self.lanes.len());
        self.lanes[place].on_wake(&mut self.shared, generation, context);
    }

    /// Handles a reminder.
    pub fn on_reminder(&mut self, context: &mut ClientContext<'_, S>) {
        self.shared.reminder_passed(context.now_ns);
        for lane in &mut self.lanes {
            lane.on_reminder(&mut self.shared, context);
        }
    }

    /// Handles an answer.
    pub fn on_reply(
        &mut self,
        handle: u64,
        from: NodeId,
        reply: ReplyOf<S>,
        context: &mut ClientContext<'_, S>,
    ) {
        let place = lane::place_of(handle, self.lanes.len());
        self.lanes[place].on_reply(&mut self.shared, handle, from, reply, context);
    }

    /// Records unanswered operations as unknown: they may have taken effect, or may still do so.
    pub fn close(&mut self, context: &mut ClientContext<'_, S>) {
        for lane in &mut self.lanes {
            lane.close(&mut self.shared, context);
        }
    }
}
