//! The engine's events as text, and their parts in chains of causes.
//!
//! Not here: the lines of a trace ([`crate::run::text`]), and the state of a node ([`super::view`]).

use std::fmt;
use std::sync::OnceLock;

use bytes::Bytes;
use squall_raft::applier::StateMachine;
use squall_raft::applier::erased::AnyMachine;
use squall_raft::message::{Body, Message};
use squall_raft::node::Node;
use squall_raft::node::request::{Reply, Request};
use squall_raft::observation::{Audience, Observation};
use squall_raft::process::Label as _;
use squall_raft::server::codec;
use squall_raft::types::{LocalTime, NodeId};

use crate::run::text::{Clients, name_of};
use crate::system::{Described, Gist, Meaning, Question, Reported, View, Waits};
use crate::world::WorldEvent;

/// The most bytes of a payload that are shown.
const PAYLOAD_SHOWN: usize = 48;

/// The texts of a user's commands, answers and states.
pub(crate) trait OwnWords: Send + Sync {
    fn command(&self, bytes: &[u8]) -> Option<String>;
    fn answer(&self, bytes: &Bytes) -> Option<String>;
    fn state(&self, machine: &AnyMachine) -> Option<String>;
}

/// A program tests one system, and the released functions that write events take no such argument.
pub(crate) static OWN_WORDS: OnceLock<Box<dyn OwnWords>> = OnceLock::new();

impl<M: StateMachine> Described for Node<M> {
    fn message(message: &Message) -> impl fmt::Display {
        message
    }

    fn request(request: &Request) -> impl fmt::Display {
        Requested(request)
    }

    fn reply(reply: &Reply) -> impl fmt::Display {
        Answered(reply)
    }

    fn observation(observation: &Observation) -> impl fmt::Display {
        observation
    }

    fn gist(observation: &Observation) -> Gist {
        match *observation {
            Observation::RoleChanged { term, role } => Gist::Role(role, term.0),
            Observation::TermAdopted { term } => Gist::Term(term.0),
            Observation::Recovered { term, last, .. } => Gist::Recovered(term.0, (last.term.0, last.index.0)),
            Observation::Appended { id, .. } => Gist::Appended(id.term.0, id.index.0),
            Observation::Truncated { last, .. } => Gist::Truncated(last.0),
            Observation::Purged { through } => Gist::Purged(through.0),
            Observation::LogReplaced { last, .. } => Gist::Replaced(last.term.0, last.index.0),
            Observation::Committed { index, .. } => Gist::Committed(index.0),
            Observation::Admitted { .. } | Observation::LimitBound { .. } | Observation::Fetched { .. } => Gist::Routine,
            _ if observation.audience() == Audience::Requests => Gist::Routine,
            _ => Gist::Rare,
        }
    }

    fn payload_bytes(message: &Message) -> u64 {
        message.payload_bytes()
    }

    fn wire_bytes(message: &Message) -> u64 {
        let mut bytes = bytes::BytesMut::new();
        codec::encode_message(message, &codec::Limits::default(), &mut bytes).map_or(0, |()| bytes.len() as u64)
    }

    fn view(&self, now: Option<LocalTime>) -> Option<View> {
        let state = OWN_WORDS.get().and_then(|own| own.state(self.applier()?.machine().wrapped()?));
        Some(super::view::of(self, now)?.with_state(state))
    }

    fn meaning(message: &Message) -> Meaning {
        let envelope = message.envelope;
        // The last number is the last index of an append, and 0 for a vote.
        let question = |asker, end| Question { asker, numbers: [envelope.term.0, envelope.session.into(), envelope.round, end] };
        let asked = |end| Some(question(envelope.from.node, end));
        let (asks, waits) = match message.body {
            Body::Append { .. } => (asked(message.label().last_index), Waits::Nothing),
            Body::RequestVote { .. } => (asked(0), Waits::Campaign),
            Body::Heartbeat { commit } => (None, Waits::Commit(commit.0)),
            Body::Appended { matched } => (None, Waits::Answer(question(envelope.to.node, matched.0))),
            Body::Vote { granted: true } => (None, Waits::Answer(question(envelope.to.node, 0))),
            Body::Rejected { .. } | Body::HeartbeatAck { .. } | Body::Vote { granted: false } => (None, Waits::Refusal),
            _ => (None, Waits::Nothing),
        };
        Meaning { asks, tells_commit: matches!(message.body, Body::Append { .. } | Body::Heartbeat { .. }), waits }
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
    pub fn line<S: StateMachine>(&self, at_ns: u64, number: u64, event: &WorldEvent<'_, Node<S>>) -> Option<String> {
        self.line_of(at_ns, number, event)
    }
}

/// The line of an event. `None` if the event only repeats another line in other words.
#[must_use]
pub fn line<S: StateMachine>(at_ns: u64, number: u64, event: &WorldEvent<'_, Node<S>>) -> Option<String> {
    Clients::default().line_of(at_ns, number, event)
}

/// An event in words, even if it has no line of its own.
#[must_use]
pub fn name<S: StateMachine>(event: &WorldEvent<'_, Node<S>>) -> String {
    name_of(event)
}

/// Bytes of a client. Long ones are cut: the beginning tells values apart.
struct Payload<'a>(&'a Bytes);

/// A payload in the user's words. Beside those, the engine's own payloads show only their length.
fn payload(bytes: &Bytes, words: fn(&dyn OwnWords, &Bytes) -> Option<String>) -> String {
    let Some(own) = OWN_WORDS.get() else { return Payload(bytes).to_string() };
    words(&**own, bytes).map_or_else(|| format!("({} bytes)", bytes.len()), |text| format!("`{text}`"))
}

fn command_text(bytes: &Bytes) -> String {
    payload(bytes, |own, bytes| own.command(bytes))
}

fn answer_text(bytes: &Bytes) -> String {
    payload(bytes, |own, bytes| own.answer(bytes))
}

impl fmt::Display for Payload<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(bytes) = self;
        if bytes.len() <= PAYLOAD_SHOWN {
            write!(f, "{bytes:?}")
        } else {
            write!(f, "{:?}.. ({} bytes)", bytes.slice(..PAYLOAD_SHOWN), bytes.len())
        }
    }
}

pub(crate) struct Requested<'a>(pub &'a Request);

impl fmt::Display for Requested<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Request::Register => f.write_str("register"),
            Request::Command { session, sequence, command, .. } => {
                write!(f, "session {session} command {sequence} {}", command_text(command))
            }
            Request::Query { query } => write!(f, "query {}", command_text(query)),
            Request::LeaseQuery { query } if OWN_WORDS.get().is_some() => write!(f, "lease query {}", command_text(query)),
            Request::FollowerQuery { query } if OWN_WORDS.get().is_some() => write!(f, "follower query {}", command_text(query)),
            Request::LocalQuery { query } if OWN_WORDS.get().is_some() => write!(f, "local query {}", command_text(query)),
            Request::Campaign => f.write_str("campaign"),
            other => write!(f, "{other:?}"),
        }
    }
}

pub(crate) struct Answered<'a>(pub &'a Reply);

impl fmt::Display for Answered<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Reply::Registered { session } => write!(f, "session {session}"),
            Reply::Applied { index, output } => write!(f, "applied at {index}: {}", answer_text(output)),
            Reply::Answered { applied, output } => write!(f, "read at {applied}: {}", answer_text(output)),
            Reply::Refused(why) => write!(f, "refused: {why:?}"),
            Reply::SnapshotBytes(bytes) => write!(f, "{} bytes of a snapshot", bytes.len()),
            Reply::Unknown => f.write_str("unknown"),
            Reply::SessionExpired => f.write_str("session expired"),
            Reply::Forgotten => f.write_str("forgotten"),
            Reply::Campaigning => f.write_str("campaigning"),
            other => write!(f, "{other:?}"),
        }
    }
}
