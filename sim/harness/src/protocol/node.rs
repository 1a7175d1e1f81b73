//! The process that runs one node of a user's protocol, with its journal and the requests that wait
//! at it.
//!
//! A process can be cloned although the user's node cannot. It keeps all calls since its start, and
//! a clone repeats them on a new node when it first needs one. Not here: the user's types
//! (`erased`).

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use squall_raft::hash_encoding::{HashEncode, Sink};
use squall_raft::process::{
    Boot, Effect, Effects, Input, Label, Lane, MessageLabel, OpId, Process, RequestId,
};
use squall_raft::shared::SharedVec;
use squall_raft::types::{LocalTime, NodeId};

use super::erased::{Asking, Call, Context, Letter, Reply, Report, Running, Wish};
use super::journal::{Journal, Progress};
use super::requests::OwnRequest;
use super::system::OwnProtocol;
use super::{Answer, Id, Order, Request};
use crate::plan::Plan;
use crate::run::sight::position;
use crate::system::{Described, Gist, View};

/// The maximum number of characters of a message or a state in a line of text.
const SHOWN_MAX: usize = 300;

/// The settings of a node.
#[derive(Clone)]
pub struct Config {
    pub(super) protocol: OwnProtocol,
    pub(super) me: u64,
    pub(super) ids: Arc<[u64]>,
    pub(super) plan: Arc<Plan>,
}

/// One process.
#[derive(Clone)]
pub struct Host {
    protocol: OwnProtocol,
    context: Context,
    journal: Journal,
    last_op: OpId,
    /// The latest copy of each request that has no answer yet.
    open: BTreeMap<Id, RequestId>,
    /// The context and the records with which the node was started. `None` while the journal is
    /// being read.
    start: Option<Rc<(Context, Vec<Bytes>)>>,
    calls: SharedVec<(LocalTime, Call)>,
    node: Unshared,
}

/// The user's node. A clone has none yet.
#[derive(Default)]
struct Unshared(OnceCell<Box<dyn Running>>);

impl Clone for Unshared {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl Host {
    pub(super) const fn id(&self) -> u64 {
        self.context.me
    }

    /// The user's node. `None` while the journal is being read.
    pub(super) fn node(&self) -> Option<&dyn Running> {
        let (context, records) = self.start.as_deref()?;
        let repeat = || {
            let context = &mut context.clone();
            let mut node = self
                .protocol
                .guard
                .call("in `start`", || self.protocol.code.start(records, context));
            for (now, call) in self.calls.iter() {
                context.now = *now;
                self.protocol.guard.call(call.place(), || node.call(call.clone(), context));
                context.wishes.clear();
            }
            node
        };
        Some(&**self.node.0.get_or_init(repeat))
    }

    fn start(&mut self, records: Vec<Bytes>) {
        let first = self.context.clone();
        self.context.wishes.push(Wish::Report(Report::Started(records.len())));
        let node = self
            .protocol
            .guard
            .call("in `start`", || self.protocol.code.start(&records, &mut self.context));
        (self.node, self.start) = (Unshared(node.into()), Some(Rc::new((first, records))));
    }

    /// Calls the node. An input that comes before its start is lost.
    fn call(&mut self, call: Call) {
        self.node();
        let Some(node) = self.node.0.get_mut() else { return };
        self.calls.push((self.context.now, call.clone()));
        self.protocol.guard.call(call.place(), || node.call(call, &mut self.context));
    }

    fn take_request(&mut self, ticket: RequestId, asking: Asking) {
        let (id, call) = match asking {
            Asking::Leader(request) | Asking::Any(request) => (request.id, Call::Request(request)),
            Asking::Own(request) => (request.id, Call::Serve(request)),
            Asking::Order(fault, order) => return self.call(Call::Order(ticket, fault, order)),
        };
        self.open.insert(id, ticket);
        match self.start {
            Some(_) => self.call(call),
            None => self.context.wishes.push(Wish::Reply(id, Reply::Redirect(None))),
        }
    }

    fn carry_out(&mut self, out: &mut Effects<Self>) {
        for wish in self.context.wishes.drain(..) {
            match wish {
                Wish::Send(to, message) => out.push(Effect::Send { to: NodeId(to), message }),
                Wish::Write(record) => self.journal.append(record),
                Wish::Reply(id, reply) => {
                    if let Some(to) = self.open.remove(&id) {
                        out.push(Effect::Reply { to, reply });
                    }
                }
                Wish::Obeyed(to, fault, has_begun) => {
                    out.push(Effect::Reply { to, reply: Reply::Order { fault, has_begun } })
                }
                Wish::Report(report) => out.observe(report),
            }
        }

        if let Some(what) = self.journal.next_op() {
            self.last_op.seq += 1;
            out.push(Effect::Disk { op: self.last_op, what });
        }
    }
}

impl Process for Host {
    type Config = Config;
    type Message = Letter;
    type Request = Asking;
    type Reply = Reply;
    type Observation = Report;

    fn boot(
        Config { protocol, me, ids, plan }: Config,
        boot: Boot,
        out: &mut Effects<Self>,
    ) -> Self {
        let mut host = Self {
            protocol,
            context: Context::new(me, ids, plan, boot),
            journal: Journal::new(),
            last_op: OpId { boot: boot.number, seq: 0 },
            open: BTreeMap::new(),
            start: None,
            calls: SharedVec::default(),
            node: Unshared::default(),
        };
        host.carry_out(out);
        host
    }

    fn handle(&mut self, now: LocalTime, input: Input<Self>, out: &mut Effects<Self>) {
        self.context.now = now;
        match input {
            Input::Timer => {
                self.context.wake_at = None;
                self.call(Call::Timer);
            }
            Input::Message { from, message } => {
                self.call(Call::Message(self.context.ids[position(from.0)], message))
            }
            Input::Request { id, request } => self.take_request(id, request),
            Input::Requests(requests) => {
                requests.into_iter().for_each(|(id, request)| self.take_request(id, request))
            }
            Input::DiskDone { result, .. } => match self.journal.done(result) {
                Ok(Progress::Nothing) => {}
                Ok(Progress::Recovered(records)) => self.start(records),
                Ok(Progress::Written(records)) => {
                    records.into_iter().for_each(|record| self.call(Call::Written(record)))
                }
                Err(_) => {
                    return out
                        .push(Effect::Halt { reason: "an operation of its journal has failed" });
                }
            },
        }
        self.carry_out(out);
    }

    fn deadline(&self) -> Option<LocalTime> {
        self.context.wake_at
    }
}

impl Described for Host {
    fn message(message: &Letter) -> impl fmt::Display {
        shortened(&message.value.text)
    }

    fn request(asking: &Asking) -> impl fmt::Display {
        match asking {
            Asking::Leader(request) | Asking::Any(request) => {
                format!("#{} {}", request.id.number, request.operation.words())
            }
            Asking::Own(request) => {
                shortened(&format!("#{} {:?}", request.id.number, request.value))
            }
            Asking::Order(_, Order::Campaign) => "request to campaign".to_owned(),
            Asking::Order(_, Order::Snapshot) => "request to take a snapshot".to_owned(),
            Asking::Order(_, Order::HandOver(to)) => {
                format!("request to transfer leadership to {to}")
            }
            Asking::Order(_, Order::Members { voters, learners }) => {
                format!("request for the voters {voters:?} and the learners {learners:?}")
            }
        }
    }

    fn reply(reply: &Reply) -> impl fmt::Display {
        match reply {
            Reply::Answer(answer) => answer.words(),
            Reply::Own(answer) => shortened(&answer.text),
            Reply::Redirect(Some(leader)) => format!("ask n{leader}"),
            Reply::Redirect(None) => "ask another node".to_owned(),
            Reply::Refusal | Reply::Order { has_begun: false, .. } => "refused".to_owned(),
            Reply::Order { .. } => "begun".to_owned(),
        }
    }

    fn observation(report: &Report) -> impl fmt::Display {
        match report {
            Report::Started(records) => format!("has read {records} records"),
            Report::Role(role, epoch) => format!("is {role} of epoch {epoch}"),
            Report::Mark(name) => format!("reaches the mark {name}"),
            Report::Raft(fact) => fact.to_string(),
            Report::Failed(error) => format!("fails: {}", shortened(error)),
        }
    }

    fn gist(report: &Report) -> Gist {
        match *report {
            Report::Started(_) => Gist::Recovered(0, (0, 0)),
            Report::Role(role, epoch) => Gist::Role(role, epoch),
            Report::Mark(_) | Report::Failed(_) => Gist::Rare,
            Report::Raft(fact) => fact.gist(),
        }
    }

    fn payload_bytes(message: &Letter) -> u64 {
        message.size
    }

    fn view(&self, _: Option<LocalTime>) -> Option<View> {
        let node = self.node()?;
        let state = self.protocol.guard.call("while it is shown", || format!("{node:?}"));
        Some(View {
            lines: vec![format!("is {}", shortened(&state))],
            fields: serde_json::json!({ "state": state }),
        })
    }
}

/// Cuts a long text. Its digest stays, so that two lines which differ never look equal.
fn shortened(text: &str) -> String {
    let Some((end, _)) = text.char_indices().nth(SHOWN_MAX) else { return text.to_owned() };
    let mut digest = squall_raft::digest::Digest::new(0);
    digest.bytes(text.as_bytes());
    format!("{}.. ({} bytes, digest {:x})", &text[..end], text.len(), digest.value())
}

impl Label for Letter {
    fn label(&self) -> MessageLabel {
        MessageLabel { kind: self.kind, term: 0, last_index: 0 }
    }

    fn lane(&self) -> Lane {
        Lane::Control
    }
}

impl HashEncode for Letter {
    fn encode<S: Sink>(&self, sink: &mut S) {
        sink.bytes(self.value.text.as_bytes());
    }
}

impl HashEncode for Asking {
    fn encode<S: Sink>(&self, sink: &mut S) {
        match self {
            // The plan and the earlier answers decide the operation.
            Self::Leader(Request { id, .. })
            | Self::Any(Request { id, .. })
            | Self::Own(OwnRequest { id, .. }) => {
                [id.client, id.number].into_iter().for_each(|n| sink.u64(n))
            }
            Self::Order(..) => sink.bytes(format!("{self:?}").as_bytes()),
        }
    }
}

impl HashEncode for Reply {
    fn encode<S: Sink>(&self, sink: &mut S) {
        match self {
            Self::Answer(Answer::Value(Some(value))) => sink.bytes(value.as_bytes()),
            _ => sink.bytes(format!("{self:?}").as_bytes()),
        }
    }
}

impl HashEncode for Report {
    fn encode<S: Sink>(&self, sink: &mut S) {
        match if let Self::Raft(fact) = self { fact.numbers() } else { None } {
            Some(numbers) => numbers.into_iter().for_each(|number| sink.u64(number)),
            None => sink.bytes(format!("{self:?}").as_bytes()),
        }
    }
}
