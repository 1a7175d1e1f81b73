//! The engine's events as text, and their parts in chains of causes.
//!
//! Not here: the lines of a trace ([`crate::run::text`]), and the state of a node
//! ([`super::view`]).

use std::any::type_name;
use std::fmt;
use std::sync::OnceLock;

use bytes::Bytes;
use squall_raft::applier::StateMachine;
use squall_raft::applier::erased::AnyMachine;
use squall_raft::applier::kv::{Answer, Kv, Operation};
use squall_raft::membership::Change;
use squall_raft::message::{Body, Message};
use squall_raft::node::Node;
use squall_raft::node::request::{Reply, Request};
use squall_raft::observation::{Audience, Observation};
use squall_raft::process::Label as _;
use squall_raft::server::codec;
use squall_raft::types::{LocalTime, NodeId};

use crate::run::text::{Clients, name_of, quoted};
use crate::system::{Described, Gist, Meaning, Question, Reported, View, Waits};
use crate::world::WorldEvent;

/// The texts of a user's commands, answers and states.
pub trait OwnWords: Send + Sync {
    fn command(&self, bytes: &[u8]) -> Option<String>;
    fn answer(&self, bytes: &Bytes) -> Option<String>;
    fn state(&self, machine: &AnyMachine) -> Option<String>;
}

/// A program tests one system, and the released functions that write events take no such argument.
pub static OWN_WORDS: OnceLock<Box<dyn OwnWords>> = OnceLock::new();

impl<M: StateMachine> Described for Node<M> {
    fn message(message: &Message) -> impl fmt::Display {
        message
    }

    fn request(request: &Request) -> impl fmt::Display {
        Requested(request, Payloads::of::<M>())
    }

    fn reply(reply: &Reply) -> impl fmt::Display {
        Answered(reply, Payloads::of::<M>())
    }

    fn observation(observation: &Observation) -> impl fmt::Display {
        observation
    }

    fn gist(observation: &Observation) -> Gist {
        match *observation {
            Observation::RoleChanged { term, role } => Gist::Role(role, term.0),
            Observation::TermAdopted { term } => Gist::Term(term.0),
            Observation::Recovered { term, last, .. } => {
                Gist::Recovered(term.0, (last.term.0, last.index.0))
            }
            Observation::Appended { id, .. } => Gist::Appended(id.term.0, id.index.0),
            Observation::Truncated { last, .. } => Gist::Truncated(last.0),
            Observation::Purged { through } => Gist::Purged(through.0),
            Observation::LogReplaced { last, .. } => Gist::Replaced(last.term.0, last.index.0),
            Observation::Committed { index, .. } => Gist::Committed(index.0),
            Observation::Admitted { .. }
            | Observation::LimitBound { .. }
            | Observation::Fetched { .. } => Gist::Routine,
            _ if observation.audience() == Audience::Requests => Gist::Routine,
            _ => Gist::Rare,
        }
    }

    fn payload_bytes(message: &Message) -> u64 {
        message.payload_bytes()
    }

    fn wire_bytes(message: &Message) -> u64 {
        let mut bytes = bytes::BytesMut::new();
        codec::encode_message(message, &codec::Limits::default(), &mut bytes)
            .map_or(0, |()| bytes.len() as u64)
    }

    fn view(&self, now: Option<LocalTime>) -> Option<View> {
        let state = OWN_WORDS.get().and_then(|own| own.state(self.applier()?.machine().wrapped()?));
        Some(super::view::of(self, now)?.with_state(state))
    }

    fn meaning(message: &Message) -> Meaning {
        let envelope = message.envelope;
        // The last number is the last index of an append, and 0 for a vote.
        let question = |asker, end| Question {
            asker,
            numbers: [envelope.term.0, envelope.session.into(), envelope.round, end],
        };
        let asked = |end| Some(question(envelope.from.node, end));
        let (asks, waits) = match message.body {
            Body::Append { .. } => (asked(message.label().last_index), Waits::Nothing),
            Body::RequestVote { .. } => (asked(0), Waits::Campaign),
            Body::Heartbeat { commit } => (None, Waits::Commit(commit.0)),
            Body::Appended { matched } => {
                (None, Waits::Answer(question(envelope.to.node, matched.0)))
            }
            Body::Vote { granted: true } => (None, Waits::Answer(question(envelope.to.node, 0))),
            Body::Rejected { .. } | Body::HeartbeatAck { .. } | Body::Vote { granted: false } => {
                (None, Waits::Refusal)
            }
            _ => (None, Waits::Nothing),
        };

        Meaning {
            asks,
            tells_commit: matches!(message.body, Body::Append { .. } | Body::Heartbeat { .. }),
            waits,
        }
    }

    fn reported(node: NodeId, observation: &Observation) -> Option<Reported> {
        match *observation {
            Observation::CampaignOrdered { .. } => Some(Reported::Ordered),
            Observation::Voted { candidate, .. } if candidate == node => Some(Reported::Campaigns),
            Observation::Committed { index, .. } => Some(Reported::Committed(index.0)),
            _ => None,
        }
    }
}

impl Clients {
    /// As [`line()`](crate::run::text::line), with these numbers.
    #[must_use]
    pub fn line<S: StateMachine>(
        &self,
        at_ns: u64,
        number: u64,
        event: &WorldEvent<'_, Node<S>>,
    ) -> Option<String> {
        self.line_of(at_ns, number, event)
    }
}

/// The line of an event. `None` if the event only repeats another line in other words.
#[must_use]
pub fn line<S: StateMachine>(
    at_ns: u64,
    number: u64,
    event: &WorldEvent<'_, Node<S>>,
) -> Option<String> {
    Clients::default().line_of(at_ns, number, event)
}

/// An event in words, even if it has no line of its own.
#[must_use]
pub fn name<S: StateMachine>(event: &WorldEvent<'_, Node<S>>) -> String {
    name_of(event)
}

/// The way to show the payloads of a system that has no words of a user.
#[derive(Clone, Copy)]
pub enum Payloads {
    /// Operations and answers of the bundled key-value store.
    KeyValue,
    Bytes,
    Length,
}

impl Payloads {
    #[expect(
        clippy::disallowed_methods,
        reason = "both names come from one compiler, and `M` may have no `TypeId`"
    )]
    fn of<M>() -> Self {
        if type_name::<M>() == type_name::<Kv>() { Self::KeyValue } else { Self::Bytes }
    }

    fn command(self, bytes: &Bytes) -> String {
        self.text(
            bytes,
            |own, bytes| own.command(bytes),
            |bytes| Operation::decode(bytes).as_ref().map(kv_operation),
        )
    }

    fn answer(self, bytes: &Bytes) -> String {
        self.text(
            bytes,
            |own, bytes| own.answer(bytes),
            |bytes| Answer::decode(bytes).as_ref().map(kv_answer),
        )
    }

    /// Beside a user's payloads, those of the engine show only their length.
    fn text(
        self,
        bytes: &Bytes,
        own: fn(&dyn OwnWords, &Bytes) -> Option<String>,
        kv: fn(&Bytes) -> Option<String>,
    ) -> String {
        let text = match (OWN_WORDS.get(), self) {
            (Some(words), _) => own(&**words, bytes).map(|text| format!("`{text}`")),
            (None, Self::KeyValue) => kv(bytes),
            (None, Self::Bytes) => Some(quoted(bytes)),
            (None, Self::Length) => None,
        };
        text.unwrap_or_else(|| format!("({} bytes)", bytes.len()))
    }
}

fn kv_operation(operation: &Operation) -> String {
    match operation {
        Operation::Get { key } => format!("{} get", quoted(key)),
        Operation::Put { key, value } => format!("{} put {}", quoted(key), quoted(value)),
        Operation::Append { key, value } => format!("{} append {}", quoted(key), quoted(value)),
        Operation::Cas { key, expected, value } => {
            format!(
                "{} cas {} to {}",
                quoted(key),
                expected.as_deref().map_or("absent".to_owned(), quoted),
                quoted(value)
            )
        }
        Operation::Delete { key } => format!("{} delete", quoted(key)),
    }
}

fn kv_answer(answer: &Answer) -> String {
    let word = match answer {
        Answer::Value(Some(value)) => return quoted(value),
        Answer::Value(None) => "absent",
        Answer::Done => "done",
        Answer::Changed(true) => "changed",
        Answer::Changed(false) => "unchanged",
        Answer::Malformed => "malformed",
    };
    word.to_owned()
}

fn change_text(change: &Change) -> String {
    let Change { voters, witnesses, learners, gone, renewed, .. } = change;
    let moved = Vec::from_iter(change.addresses.iter().map(|(node, _)| *node));
    let lists = [
        (voters, "votes"),
        (witnesses, "is a witness"),
        (learners, "learns"),
        (gone, "leaves"),
        (renewed, "is renewed"),
        (&moved, "gets an address"),
    ];
    Vec::from_iter(
        lists
            .into_iter()
            .flat_map(|(nodes, what)| nodes.iter().map(move |node| format!("n{node} {what}"))),
    )
    .join(", ")
}

pub struct Requested<'a>(pub &'a Request, pub Payloads);

impl fmt::Display for Requested<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Request::Register => f.write_str("register"),
            Request::Command { session, sequence, command, .. } => {
                write!(f, "session {session} command {sequence} {}", self.1.command(command))
            }
            Request::Query { query } => write!(f, "query {}", self.1.command(query)),
            Request::LeaseQuery { query } => write!(f, "lease query {}", self.1.command(query)),
            Request::FollowerQuery { query } => {
                write!(f, "follower query {}", self.1.command(query))
            }
            Request::LocalQuery { query } => write!(f, "local query {}", self.1.command(query)),
            Request::Campaign => f.write_str("campaign"),
            Request::Snapshot => f.write_str("take a snapshot"),
            Request::HandOver { to: Some(to), .. } => write!(f, "transfer leadership to n{to}"),
            Request::HandOver { to: None, .. } => f.write_str("transfer leadership"),
            Request::Change(change) => write!(f, "change the members: {}", change_text(change)),
            Request::Members => f.write_str("list the members"),
            Request::Status => f.write_str("status"),
            Request::ReadSnapshot { last, offset } => {
                write!(f, "read the snapshot up to {last} from byte {offset}")
            }
            Request::WaitApplied { index } => write!(f, "wait until {index} is applied"),
            other => write!(f, "{other:?}"),
        }
    }
}

pub struct Answered<'a>(pub &'a Reply, pub Payloads);

impl fmt::Display for Answered<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Reply::Registered { session } => write!(f, "session {session}"),
            Reply::Applied { index, output } => {
                write!(f, "applied at {index}: {}", self.1.answer(output))
            }
            Reply::Answered { applied, output } => {
                write!(f, "read at {applied}: {}", self.1.answer(output))
            }
            Reply::Refused(why) => write!(f, "refused: {why}"),
            Reply::SnapshotBytes(bytes) => write!(f, "{} bytes of a snapshot", bytes.len()),
            Reply::Unknown => f.write_str("unknown"),
            Reply::SessionExpired => f.write_str("session expired"),
            Reply::Forgotten => f.write_str("forgotten"),
            Reply::Campaigning => f.write_str("campaigning"),
            Reply::SnapshotTaken { index } => write!(f, "has taken a snapshot up to {index}"),
            Reply::NothingNew { index } => write!(f, "has a snapshot up to {index} already"),
            Reply::HandedOver { to } => write!(f, "transferred leadership to n{to}"),
            Reply::NotHandedOver(why) => write!(f, "leadership not transferred: {why}"),
            Reply::Changed { index } => write!(f, "members changed at {index}"),
            Reply::NotChanged(why) => write!(f, "members not changed: {why}"),
            Reply::Members { since, .. } => write!(f, "the members of entry {since}"),
            Reply::Status(status) => write!(f, "the status of member {}", status.id),
            other => write!(f, "{other:?}"),
        }
    }
}
