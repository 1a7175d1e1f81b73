//! A client of a user's protocol.
//!
//! Not here: times and attempts ([`crate::run::clients`]).

use std::collections::BTreeMap;

use bytes::Bytes;
use squall_checkers::history::Outcome;
use squall_checkers::model::kv::{Input, Output};
use squall_raft::types::NodeId;

use super::erased::{Asking, Reply};
use super::system::OwnProtocol;
use super::{Answer, Id, Operation, Request};
use crate::plan;
use crate::run::clients::{ClientContext, kv};
use crate::system::{Asked, Begin, Caller, Next, Turn};

/// The knowledge of one client.
#[derive(Clone, Default)]
pub struct Client {
    /// The value that it last read or wrote, by key.
    seen: BTreeMap<u64, Option<Bytes>>,
    /// The time at which its last write with an answer began.
    pub(super) wrote_ns: Option<u64>,
    /// The same for a read.
    pub(super) read_ns: Option<u64>,
}

impl Caller<OwnProtocol> for Client {
    fn begin(
        &mut self,
        turn: Turn<'_>,
        planned: &plan::Operation,
        context: &mut ClientContext<'_, OwnProtocol>,
    ) -> Begin<OwnProtocol> {
        let input = kv::input(planned, self.seen.get(&planned.key).and_then(Option::as_ref));
        let request = Request { id: Id { client: turn.client.id, number: turn.number as u64 + 1 }, operation: operation(&input) };
        let is_query = request.operation.is_read();
        let has_followers = turn.plan.engine.follower_reads && context.subject.claims.settings.contains(&"follower_reads");
        let is_for_any = is_query && has_followers && turn.number.is_multiple_of(2);
        let request = if is_for_any { Asking::Any(request) } else { Asking::Leader(request) };
        Begin::Ask(Asked { key: planned.key, input, is_query, request, invoked_at_ns: context.now_ns })
    }

    fn answered(
        &mut self,
        _: Turn<'_>,
        asked: Option<&Asked<OwnProtocol>>,
        (_, reply): (NodeId, Reply),
        _: &mut ClientContext<'_, OwnProtocol>,
    ) -> Next<OwnProtocol> {
        let Some(asked) = asked else { return Next::Nothing };
        let output = match reply {
            Reply::Answer(Answer::Done) => Output::Done,
            Reply::Answer(Answer::Value(value)) => Output::Value(value.map(Bytes::from)),
            Reply::Answer(Answer::Changed(is_changed)) => Output::Changed(is_changed),
            Reply::Refusal => return Next::Over(Outcome::Fail),
            Reply::Order { .. } => return Next::Nothing,
            Reply::Redirect(leader) => return Next::Elsewhere(leader.map(NodeId)),
        };
        if let Some(seen) = kv::seen(&asked.input, &output) {
            self.seen.insert(asked.key, seen);
        }
        let last_ns = if asked.is_query { &mut self.read_ns } else { &mut self.wrote_ns };
        *last_ns = Some(asked.invoked_at_ns).max(*last_ns);
        Next::Done { output, index: None }
    }

    fn suits_any_node(asking: &Asking) -> bool {
        matches!(asking, Asking::Any(_))
    }

    fn may_repeat(protocol: &OwnProtocol, asked: &Asked<OwnProtocol>) -> bool {
        asked.is_query || protocol.claims.deduplicates
    }
}

fn operation(input: &Input) -> Operation {
    let text = |bytes: &Bytes| String::from_utf8_lossy(bytes).into_owned();
    match input {
        Input::Get { key } => Operation::Get { key: text(key) },
        Input::Put { key, value } => Operation::Put { key: text(key), value: text(value) },
        Input::Append { key, value } => Operation::Append { key: text(key), value: text(value) },
        Input::Cas { key, expected, value } => {
            Operation::Cas { key: text(key), expected: expected.as_ref().map(text), value: text(value) }
        }
        Input::Delete { key } => Operation::Delete { key: text(key) },
    }
}
