//! A client of a user's protocol.
//!
//! All protocols share one type of history, that of the key-value store. A request of the
//! protocol's own type stands in it as a `Get` or a `Put` whose key is the request's text. No model
//! sees those: rules and models get the [`calls`].
//!
//! Not here: times and attempts ([`crate::run::clients`]).

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use squall_checkers::history::Outcome;
use squall_checkers::model::Model;
use squall_checkers::model::kv::{Input, Kv, Output};
use squall_raft::types::{LogIndex, NodeId};

use super::erased::{Asking, Reply, Value};
use super::rules::AnyCall;
use super::system::OwnProtocol;
use super::{Answer, Id, Operation, Request};
use crate::plan;
use crate::run::clients::all::Clients;
use crate::run::clients::{ClientContext, Source, kv};
use crate::run::sight::position;
use crate::runner::panics;
use crate::system::{Asked, Begin, Caller, Next, Turn};

/// An answer, with the id of its node.
type Answered = Option<(u64, Value)>;

/// The knowledge of one client.
#[derive(Clone, Default)]
pub struct Client {
    /// The value that it last read or wrote, by key.
    seen: BTreeMap<u64, Option<Bytes>>,
    /// The time at which its last write with an answer began.
    pub(super) wrote_ns: Option<u64>,
    /// The same for a read.
    pub(super) read_ns: Option<u64>,
    /// Its operations in the order of their ends, if a rule needs them.
    ended: Option<Vec<(Id, Value, Answered)>>,
    /// The answer with which an operation is about to end.
    answer: Answered,
}

impl Caller<OwnProtocol> for Client {
    fn begin(
        &mut self,
        turn: Turn<'_>,
        planned: &plan::Operation,
        context: &mut ClientContext<'_, OwnProtocol>,
    ) -> Begin<OwnProtocol> {
        let (protocol, id) =
            (context.subject, Id { client: turn.client.id, number: turn.number as u64 + 1 });
        if protocol.rules.need_calls() {
            self.ended.get_or_insert_default();
        }

        if let Some(requests) = &protocol.requests {
            let (request, is_query) =
                protocol.guard.call("while a request is read", || requests.request(id, planned));
            let key = Bytes::copy_from_slice(request.value.text.as_bytes());
            let input =
                if is_query { Input::Get { key } } else { Input::Put { key, value: Bytes::new() } };
            let request = Asking::Own(request);
            return Begin::Ask(Asked {
                key: planned.key,
                input,
                is_query,
                request,
                invoked_at_ns: context.now_ns,
            });
        }

        let input = kv::input(planned, self.seen.get(&planned.key).and_then(Option::as_ref));
        let request = Request { id, operation: operation(&input) };
        let is_query = request.operation.is_read();
        let has_followers =
            turn.plan.engine.follower_reads && protocol.claims.settings.contains(&"follower_reads");
        let is_for_any = is_query && has_followers && turn.number.is_multiple_of(2);
        let request = if is_for_any { Asking::Any(request) } else { Asking::Leader(request) };
        Begin::Ask(Asked {
            key: planned.key,
            input,
            is_query,
            request,
            invoked_at_ns: context.now_ns,
        })
    }

    fn answered(
        &mut self,
        turn: Turn<'_>,
        asked: Option<&Asked<OwnProtocol>>,
        (from, reply): (NodeId, Reply),
        context: &mut ClientContext<'_, OwnProtocol>,
    ) -> Next<OwnProtocol> {
        let Some(asked) = asked else { return Next::Nothing };
        let answer = match (&reply, matches!(asked.request, Asking::Own(_))) {
            (Reply::Answer(_), true) => panics::raise(
                "found a call of `io.answer`, expected `io.reply` in `Serves`".to_owned(),
            ),
            (Reply::Own(_), false) => panics::raise(
                "found a call of `io.reply`, expected `Storm::serving` with it".to_owned(),
            ),
            _ if self.ended.is_none() => None,
            (Reply::Answer(answer), _) => Some(Value::of(answer.clone())),
            (Reply::Own(answer), _) => Some(answer.clone()),
            _ => None,
        };

        let ids = || context.subject.claims.ids.draw(turn.plan.seed, turn.plan.nodes);
        self.answer = answer.map(|answer| (ids()[position(from.0)], answer));
        let output = match reply {
            Reply::Own(answer) => {
                Output::Value(Some(Bytes::copy_from_slice(answer.text.as_bytes())))
            }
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

    fn ended(&mut self, asking: &Asking, _: Option<LogIndex>) -> Source {
        match (&mut self.ended, asking) {
            (Some(ended), Asking::Own(request)) => {
                ended.push((request.id, request.value.clone(), self.answer.take()))
            }
            (Some(ended), Asking::Leader(request) | Asking::Any(request)) => {
                ended.push((request.id, Value::of(request.operation.clone()), self.answer.take()));
            }
            (None, _) | (_, Asking::Order(..)) => {}
        }
        Source::Nowhere
    }
}

/// The finished operations of all clients with the user's values, in the order of the history.
/// Empty if no rule needs them.
pub(super) fn calls(clients: &Clients<OwnProtocol>) -> Vec<AnyCall> {
    let mut ended = Vec::from_iter(
        clients.iter().map(|client| (client.id(), client.caller().ended.iter().flatten())),
    );
    let calls = clients.history().iter().filter_map(|operation| {
        let (id, request, answered) =
            ended.iter_mut().find(|(client, _)| *client == operation.client)?.1.next()?.clone();
        let (node, answer) = answered.unzip();
        let unanswered =
            if operation.outcome == Outcome::Fail { Outcome::Fail } else { Outcome::Unknown };
        let [began, ended] =
            [operation.invoked_at, operation.returned_at].map(Duration::from_nanos);
        Some(AnyCall {
            id,
            request,
            outcome: answer.map_or(unanswered, Outcome::Ok),
            node,
            began,
            ended,
        })
    });
    calls.collect()
}

/// A request of the protocol's own type in words, with its answer if there is one.
pub(super) fn own_words(input: &Input, output: Option<&Output>) -> String {
    let request = String::from_utf8_lossy(&Kv.partition_key(input)).into_owned();
    let Some(Output::Value(Some(answer))) = output else { return request };
    format!("{request} -> {}", String::from_utf8_lossy(answer))
}

fn operation(input: &Input) -> Operation {
    let text = |bytes: &Bytes| String::from_utf8_lossy(bytes).into_owned();
    match input {
        Input::Get { key } => Operation::Get { key: text(key) },
        Input::Put { key, value } => Operation::Put { key: text(key), value: text(value) },
        Input::Append { key, value } => Operation::Append { key: text(key), value: text(value) },
        Input::Cas { key, expected, value } => Operation::Cas {
            key: text(key),
            expected: expected.as_ref().map(text),
            value: text(value),
        },
        Input::Delete { key } => Operation::Delete { key: text(key) },
    }
}
