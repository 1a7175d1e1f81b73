//! A user's protocol behind trait objects, so that an edit of it does not compile the simulator
//! again.
//!
//! Records cross this border as CBOR, and messages as values of any type. Not here: the process
//! around them (`node`).

use std::any::Any;
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::fmt::{self, Debug};
use std::hash::{Hash, Hasher};
use std::marker::PhantomData;
use std::rc::Rc;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use squall_raft::observation::RoleKind;
use squall_raft::process::{Boot, RequestId};
use squall_raft::types::LocalTime;
use squall_raft::value_encoding::decode;

use super::raft::reports::Fact;
use super::requests::OwnRequest;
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
        Self {
            me,
            nodes: plan.nodes,
            ids,
            plan,
            now,
            entropy,
            draws: 0,
            wake_at: None,
            wishes: Vec::new(),
            reported: [None; 4],
        }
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

/// A value of a user's type. It is shown and compared by its `Debug` text.
#[derive(Clone)]
pub struct Value {
    value: Rc<dyn Any>,
    pub(super) text: Rc<str>,
}

impl Value {
    pub(super) fn of(value: impl Any + Debug) -> Self {
        Self { text: format!("{value:?}").into(), value: Rc::new(value) }
    }

    pub(super) fn get<T: Any>(&self) -> &T {
        self.value.downcast_ref().expect("a protocol has one type for each purpose")
    }
}

impl Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl PartialEq for Value {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Value {}

impl PartialOrd for Value {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Value {
    fn cmp(&self, other: &Self) -> Ordering {
        self.text.cmp(&other.text)
    }
}

impl Hash for Value {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.text.hash(hasher);
    }
}

/// A message of a user's type.
#[derive(Clone, Debug)]
pub struct Letter {
    pub(super) value: Value,
    pub(super) kind: &'static str,
    pub(super) size: u64,
}

impl Letter {
    #[track_caller]
    pub(super) fn of<P: Protocol>(message: P::Message) -> Self {
        let (kind, size, value) = (P::kind(&message), P::size(&message), Value::of(message));
        let kind = kind.unwrap_or_else(|| kind_of(&value.text));
        let is_known = P::KINDS.is_empty() || P::KINDS.contains(&kind);
        assert!(
            is_known,
            "found a message of the kind {kind:?}, expected one of `KINDS`, which are {:?}",
            P::KINDS
        );
        Self { kind, size: size.unwrap_or(value.text.len() as u64), value }
    }
}

/// Traces need a kind that lives for ever, so each different one is leaked once.
fn kind_of(text: &str) -> &'static str {
    static KINDS: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let word = text
        .split(|c: char| !c.is_alphanumeric())
        .next()
        .filter(|word| word.starts_with(char::is_alphabetic));
    let (word, mut kinds) =
        (word.unwrap_or("message"), KINDS.lock().unwrap_or_else(PoisonError::into_inner));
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
    Own(OwnRequest),
    /// An admin request, with the place of its fault in the plan.
    Order(u32, Order),
}

/// An answer to a client or an operator.
#[derive(Clone, Debug)]
pub enum Reply {
    Answer(Answer),
    Own(Value),
    Redirect(Option<u64>),
    Refusal,
    Order { fault: u32, has_begun: bool },
}

/// A report of a node about itself.
#[derive(Clone, Debug)]
pub enum Report {
    /// It has read its journal, which has this many records.
    Started(usize),
    /// It has this role in this epoch.
    Role(RoleKind, u64),
    Mark(&'static str),
    Raft(Fact),
    /// It cannot continue, for this reason.
    Failed(String),
}

/// A call into a running node.
#[derive(Clone)]
pub(crate) enum Call {
    Request(Request),
    Serve(OwnRequest),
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
            Self::Serve(_) => "in `serve`",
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
    pub rejoins: bool,
    pub ids: Ids,
    pub settings: &'static [&'static str],
    pub cannot: &'static [Capability],
    pub marks: &'static [&'static str],
    pub kinds: &'static [&'static str],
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
            rejoins: P::RAFT && P::REJOINS,
            ids: P::IDS,
            settings: P::SETTINGS,
            cannot: P::CANNOT,
            marks: P::MARKS,
            kinds: P::KINDS,
        }
    }

    fn start(&self, records: &[Bytes], context: &mut Context) -> Box<dyn Running> {
        Box::new(P::start(
            records.iter().map(|bytes| record::<P>(bytes)).collect(),
            &mut Io::new(context),
        ))
    }

    fn invariant(&self, nodes: &[(u64, &dyn Running)]) -> Result<(), String> {
        P::invariant(&typed_nodes(nodes))
    }
}

/// Gives nodes their type again.
pub(super) fn typed_nodes<'a, P: Protocol>(nodes: &[(u64, &'a dyn Running)]) -> Vec<(u64, &'a P)> {
    nodes.iter().filter_map(|&(id, node)| Some((id, (node as &dyn Any).downcast_ref()?))).collect()
}

impl<P: Protocol> Running for P {
    fn call(&mut self, call: Call, context: &mut Context) {
        let io = &mut Io::new(context);
        match call {
            Call::Request(request) => self.request(request, io),
            Call::Serve(request) => (request.serve)(self, &request, context),
            Call::Message(from, letter) => {
                self.message(from, letter.value.get::<P::Message>().clone(), io)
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
    decode(bytes).unwrap_or_else(|error| panic!("a record cannot be read back from CBOR: {error}"))
}
