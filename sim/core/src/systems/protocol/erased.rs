//! A user's protocol behind trait objects, so that an edit of it does not compile the simulator again.
//!
//! Records cross this border as CBOR, and messages as values of any type. Not here: the process around them (`node`).

use std::any::Any;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::marker::PhantomData;
use std::rc::Rc;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use squall_raft::observation::RoleKind;
use squall_raft::process::{Boot, RequestId};
use squall_raft::types::LocalTime;

use super::raft::reports::Fact;
use super::{Answer, Capability, Id, Ids, Io, Order, Protocol, Request};
use crate::entropy::v1::mix;
use crate::plan::Plan;

/// The facts that a node may ask for during a call, and the actions that it has asked for.
#[derive(Clone)]
pub(crate) struct Context {
    /// The node's id.
    pub me: u64,
    pub nodes: u64,
    pub ids: Arc<[u64]>,
    pub plan: Arc<Plan>,
    pub now: LocalTime,
    pub entropy: u64,
    /// The number of random numbers so far.
    pub draws: u64,
    pub wake_at: Option<LocalTime>,
    pub wishes: Vec<Wish>,
    /// The last one of each report that counts only if it changes.
    pub reported: [Option<Fact>; 4],
}

impl Context {
    pub fn new(me: u64, ids: Arc<[u64]>, plan: Arc<Plan>, Boot { now, entropy, .. }: Boot) -> Self {
        Self { me, nodes: plan.nodes, ids, plan, now, entropy, draws: 0, wake_at: None, wishes: Vec::new(), reported: [None; 4] }
    }

    pub fn random(&mut self) -> u64 {
        self.draws += 1;
        mix(self.entropy, self.draws, 0, 0, 0)
    }

    /// The number of the node with an id.
    #[track_caller]
    pub fn number(&self, id: u64) -> u64 {
        let Some(place) = self.ids.iter().position(|known| *known == id) else {
            panic!("node {} names node {id}, expected one of {:?}", self.me, self.ids)
        };
        place as u64 + 1
    }
}

/// An action of a node.
#[derive(Clone)]
pub(crate) enum Wish {
    Send(u64, Letter),
    Write(Bytes),
    Reply(Id, Reply),
    /// The answer to the order of a fault.
    Obeyed(RequestId, u32, bool),
    Report(Report),
}

/// A message of a user's type, with its text.
#[derive(Clone, Debug)]
pub struct Letter {
    value: Rc<dyn Any>,
    pub(super) text: Rc<str>,
    pub(super) kind: &'static str,
    pub(super) size: u64,
}

impl Letter {
    pub(super) fn of<P: Protocol>(message: P::Message) -> Self {
        let text = format!("{message:?}");
        let (kind, size) = (P::kind(&message).unwrap_or_else(|| kind_of(&text)), P::size(&message).unwrap_or(text.len() as u64));
        Self { kind, size, text: text.into(), value: Rc::new(message) }
    }
}

/// Traces need a kind that lives for ever, so each different one is leaked once.
fn kind_of(text: &str) -> &'static str {
    static KINDS: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let word = text.split(|c: char| !c.is_alphanumeric()).next().filter(|word| word.starts_with(char::is_alphabetic));
    let (word, mut kinds) = (word.unwrap_or("message"), KINDS.lock().unwrap_or_else(PoisonError::into_inner));
    if !kinds.contains(word) {
        kinds.insert(word.to_owned().leak());
    }
    kinds.get(word).copied().unwrap_or_default()
}

/// A request to a node.
#[derive(Clone, Debug)]
pub enum Asking {
    Leader(Request),
    /// A read that any node should answer.
    Any(Request),
    /// An order, behind the place of its fault in the plan.
    Order(u32, Order),
}

/// An answer to a client or an operator.
#[derive(Clone, Debug)]
pub enum Reply {
    Answer(Answer),
    Redirect(Option<u64>),
    Refusal,
    Order { fault: u32, has_begun: bool },
}

/// A report of a node about itself.
#[derive(Clone, Debug)]
pub enum Report {
    /// It has read its journal, which has so many records.
    Started(usize),
    /// It has this role in this epoch.
    Role(RoleKind, u64),
    Mark(&'static str),
    Raft(Fact),
    /// It cannot go on, for this reason.
    Failed(String),
}

/// A call into a running node.
#[derive(Clone)]
pub(crate) enum Call {
    Request(Request),
    Message(u64, Letter),
    Timer,
    Written(Bytes),
    Order(RequestId, u32, Order),
}

impl Call {
    /// The end of the sentence "it panics ...".
    pub const fn place(&self) -> &'static str {
        match self {
            Self::Request(_) => "in `request`",
            Self::Message(..) => "in `message`",
            Self::Timer => "in `timer`",
            Self::Written(_) => "in `written`",
            Self::Order(..) => "in `order`",
        }
    }
}

/// A running node.
pub(crate) trait Running: Any + Debug {
    fn call(&mut self, call: Call, context: &mut Context);
}

/// The constants of a protocol.
#[derive(Clone, Copy)]
pub(crate) struct Claims {
    pub deduplicates: bool,
    pub is_raft: bool,
    pub ids: Ids,
    pub settings: &'static [&'static str],
    pub cannot: &'static [Capability],
    pub marks: &'static [&'static str],
}

/// A protocol as a whole.
pub(crate) trait Code: Send + Sync {
    fn claims(&self) -> Claims;

    fn start(&self, records: &[Bytes], context: &mut Context) -> Box<dyn Running>;

    fn invariant(&self, nodes: &[(u64, &dyn Running)]) -> Result<(), String>;
}

/// The code of the protocol `P`.
pub(crate) struct Typed<P>(pub PhantomData<fn() -> P>);

impl<P: Protocol> Code for Typed<P> {
    fn claims(&self) -> Claims {
        Claims {
            deduplicates: P::DEDUPLICATES,
            is_raft: P::RAFT,
            ids: P::IDS,
            settings: P::SETTINGS,
            cannot: P::CANNOT,
            marks: P::MARKS,
        }
    }

    fn start(&self, records: &[Bytes], context: &mut Context) -> Box<dyn Running> {
        Box::new(P::start(records.iter().map(|bytes| record::<P>(bytes)).collect(), &mut Io::new(context)))
    }

    fn invariant(&self, nodes: &[(u64, &dyn Running)]) -> Result<(), String> {
        let typed = nodes.iter().filter_map(|&(number, node)| Some((number, (node as &dyn Any).downcast_ref()?)));
        P::invariant(&Vec::from_iter(typed))
    }
}

impl<P: Protocol> Running for P {
    fn call(&mut self, call: Call, context: &mut Context) {
        let io = &mut Io::new(context);
        match call {
            Call::Request(request) => self.request(request, io),
            Call::Message(from, letter) => {
                let message: &P::Message = letter.value.downcast_ref().expect("all nodes run the same protocol");
                self.message(from, message.clone(), io);
            }
            Call::Timer => self.timer(io),
            Call::Written(bytes) => self.written(record::<P>(&bytes), io),
            Call::Order(ticket, fault, order) => {
                let has_begun = self.order(order, io);
                context.wishes.push(Wish::Obeyed(ticket, fault, has_begun));
            }
        }
    }
}

fn record<P: Protocol>(bytes: &[u8]) -> P::Record {
    ciborium::from_reader(bytes).unwrap_or_else(|error| panic!("a record cannot be read back from CBOR: {error}"))
}
