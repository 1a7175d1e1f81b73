//! The protocol of a client: the request for an operation, and the meaning of an answer.
//!
//! Not here: times, attempts and the history, which are the same for all systems
//! ([`crate::run::clients`]).

use squall_checkers::history::Outcome;
use squall_raft::types::{LogIndex, NodeId};

use super::{ReplyOf, RequestOf, System};
use crate::plan::{self, Plan};
use crate::run::clients::{ClientContext, InputOf, OutputOf, Source};

/// A client, and the operation that one of its lanes works on.
#[derive(Clone, Copy)]
pub struct Turn<'a> {
    /// The run's plan.
    pub plan: &'a Plan,
    /// The client's part of it.
    pub client: &'a plan::Client,
    /// The place of the operation in that part.
    pub number: usize,
    /// True if the arena's client of the whole cluster finds the leader and repeats requests.
    pub of_cluster: bool,
}

/// An operation in flight.
#[derive(Clone)]
pub struct Asked<S: System> {
    /// Its key in the plan.
    pub key: u64,
    /// The operation for the model.
    pub input: InputOf<S>,
    /// True if it changes nothing.
    pub is_query: bool,
    /// The request that each attempt sends.
    pub request: RequestOf<S>,
    /// The time at which it began.
    pub invoked_at_ns: u64,
}

/// The first step of an operation.
pub enum Begin<S: System> {
    /// It is sent.
    Ask(Asked<S>),
    /// This request must be answered first. It is no part of the history.
    Prepare(RequestOf<S>),
}

/// The meaning of an answer.
pub enum Next<S: System> {
    /// The preparation is done, so the operation can begin.
    Prepared,
    /// The operation has this answer.
    Done {
        /// The answer for the model.
        output: OutputOf<S>,
        /// The log index that it reflects, if the answer tells.
        index: Option<LogIndex>,
    },
    /// The operation is over without an answer.
    Over(Outcome<OutputOf<S>>),
    /// This attempt had no effect. Another node should be asked, perhaps this one.
    Elsewhere(Option<NodeId>),
    /// This attempt had no effect. The same node should be asked later.
    Later,
    /// The effect of this attempt is unknown.
    Unknown,
    /// The answer says nothing.
    Nothing,
}

/// The state that the lanes of one client share, as far as it depends on the system.
#[expect(unused_variables, reason = "the names of a hook's arguments describe them")]
pub trait Caller<S: System>: Clone + Default {
    /// Begins an operation.
    fn begin(
        &mut self,
        turn: Turn<'_>,
        operation: &plan::Operation,
        context: &mut ClientContext<'_, S>,
    ) -> Begin<S>;

    /// Interprets an answer to any attempt at the present operation. `asked` is `None` during a
    /// preparation.
    fn answered(
        &mut self,
        turn: Turn<'_>,
        asked: Option<&Asked<S>>,
        answer: (NodeId, ReplyOf<S>),
        context: &mut ClientContext<'_, S>,
    ) -> Next<S>;

    /// Returns whether any node answers a request, so that its answer does not show the leader.
    fn suits_any_node(request: &RequestOf<S>) -> bool {
        false
    }

    /// The node that gets an attempt, and the time to wait for its answer. By default the lane
    /// looks for the leader.
    fn route(request: &RequestOf<S>, attempt: u64, nodes: &[NodeId]) -> Option<(NodeId, u64)> {
        None
    }

    /// Returns whether an operation may be sent again although an earlier attempt may have had an
    /// effect.
    fn may_repeat(system: &S, asked: &Asked<S>) -> bool {
        true
    }

    /// Sees each attempt. `to` is `None` if the client of the whole cluster gets it.
    fn sent(&mut self, to: Option<NodeId>, request: &RequestOf<S>) {}

    /// Sees each answer, also those to operations that are over.
    fn heard(&mut self, reply: &ReplyOf<S>) {}

    /// Sees the end of an operation. Returns its place in the log.
    fn ended(&mut self, request: &RequestOf<S>, index: Option<LogIndex>) -> Source {
        Source::Nowhere
    }
}
