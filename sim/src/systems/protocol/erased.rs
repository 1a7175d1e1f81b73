//! A user's protocol behind trait objects, so that an edit of it does not compile the simulator again.
//!
//! Records cross this border as RON texts, and messages as values of any type. Not here: the process around them (`node`).

use std::any::Any;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::marker::PhantomData;
use std::rc::Rc;
use std::sync::{Mutex, PoisonError};

use squall_raft::observation::RoleKind;
use squall_raft::types::LocalTime;

use super::{Answer, Capability, Id, Io, Protocol, Request};
use crate::scenario::{Nanos, Range};

/// The facts that a node may ask for during a call, and the actions that it has asked for.
#[derive(Clone)]
pub(crate) struct Context {
    pub me: u64,
    pub nodes: u64,
    pub election_timeout: Range<Nanos>,
    pub now: LocalTime,
    pub entropy: u64,
    /// The number of random numbers so far.
    pub draws: u64,
    pub wake_at: Option<LocalTime>,
    pub wishes: Vec<Wish>,
}

/// An action of a node.
#[derive(Clone)]
pub(crate) enum Wish {
    Send(u64, Letter),
    Write(String),
    Reply(Id, Reply),
    Report(Report),
}

/// A message of a user's type, with its text.
#[derive(Clone, Debug)]
pub struct Letter {
    value: Rc<dyn Any>,
    pub(super) text: Rc<str>,
    /// The first word of the text, which is the name of the variant in an enum.
    pub(super) kind: &'static str,
}

impl Letter {
    pub(super) fn of(message: impl Debug + 'static) -> Self {
        let text = format!("{message:?}");
        Self { kind: kind_of(&text), text: text.into(), value: Rc::new(message) }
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

/// An answer to a client.
#[derive(Clone, Debug)]
pub enum Reply {
    Answer(Answer),
    Redirect(Option<u64>),
    Refusal,
}

/// A report of a node about itself.
#[derive(Clone, Copy, Debug)]
pub enum Report {
    /// It has read its journal, which has so many records.
    Started(usize),
    /// It has this role in this epoch.
    Role(RoleKind, u64),
    Mark(&'static str),
}

/// A call into a running node.
#[derive(Clone)]
pub(crate) enum Call {
    Request(Request),
    Message(u64, Letter),
    Timer,
    Written(String),
}

impl Call {
    /// The end of the sentence "it panics ...".
    pub const fn place(&self) -> &'static str {
        match self {
            Self::Request(_) => "in `request`",
            Self::Message(..) => "in `message`",
            Self::Timer => "in `timer`",
            Self::Written(_) => "in `written`",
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
    pub cannot: &'static [Capability],
    pub marks: &'static [&'static str],
}

/// A protocol as a whole.
pub(crate) trait Code: Send + Sync {
    fn claims(&self) -> Claims;

    fn start(&self, records: &[String], context: &mut Context) -> Box<dyn Running>;

    fn invariant(&self, nodes: &[(u64, &dyn Running)]) -> Result<(), String>;
}

/// The code of the protocol `P`.
pub(crate) struct Typed<P>(pub PhantomData<fn() -> P>);

impl<P: Protocol> Code for Typed<P> {
    fn claims(&self) -> Claims {
        Claims { deduplicates: P::DEDUPLICATES, cannot: P::CANNOT, marks: P::MARKS }
    }

    fn start(&self, records: &[String], context: &mut Context) -> Box<dyn Running> {
        Box::new(P::start(records.iter().map(|text| record::<P>(text)).collect(), &mut Io::new(context)))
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
            Call::Written(text) => self.written(record::<P>(&text), io),
        }
    }
}

fn record<P: Protocol>(text: &str) -> P::Record {
    ron::from_str(text).unwrap_or_else(|error| panic!("the record {text:?} cannot be read back from RON: {}", error.code))
}
