//! The text for a process and its events, and the facts by which a trace finds causes.
//!
//! Not here: the lines of a trace ([`crate::run::text`]), and the search for causes
//! (`run::record::causes`).

use std::fmt;

use squall_raft::observation::RoleKind;
use squall_raft::process::Process;
use squall_raft::types::{LocalTime, NodeId};

/// A node's own state, for people and for programs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct View {
    /// Sentences without their subject, which is the node.
    pub lines: Vec<String>,
    /// The node's state as the fields of a JSON object.
    pub fields: serde_json::Value,
}

impl View {
    /// Adds the text of a user's state, if there is one.
    pub fn with_state(mut self, state: Option<String>) -> Self {
        if let Some(state) = state {
            self.lines.push(format!("has the state {state}"));
            self.fields["state"] = state.into();
        }
        self
    }
}

/// The fields by which an answer names its question.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Question {
    /// The node that asks.
    pub asker: NodeId,
    /// Any numbers that the question and its answer share.
    pub numbers: [u64; 4],
}

/// The earlier input for which a message may have waited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Waits {
    /// The message follows from the input right before it.
    #[default]
    Nothing,
    /// The message answers the last input at once, so that question is closed.
    Refusal,
    /// The message asks for a vote, once the sender's campaign is durable.
    Campaign,
    /// The message carries the commit of this index.
    Commit(u64),
    /// The message answers this question, once the sender's disk has synced.
    Answer(Question),
}

/// The part of a message in chains of causes.
#[derive(Clone, Copy, Debug, Default)]
pub struct Meaning {
    /// The question in it, if the answer may have to wait for the disk.
    pub asks: Option<Question>,
    /// True if it carries its sender's commit index.
    pub tells_commit: bool,
    /// The reason why it leaves only now.
    pub waits: Waits,
}

/// The observations that take part in chains of causes.
#[derive(Clone, Copy, Debug)]
pub enum Reported {
    /// An operator has told the node to campaign.
    Ordered,
    /// The node has voted for itself.
    Campaigns,
    /// The node has committed up to this index.
    Committed(u64),
}

/// The meaning of an observation for the story of a run and for its picture. Numbers are a term or
/// an index, or both in that order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Gist {
    /// The node has another role.
    Role(RoleKind, u64),
    /// The node has a higher term, and keeps its role.
    Term(u64),
    /// The node has read its disk. It has a term, and a log that ends with an entry.
    Recovered(u64, (u64, u64)),
    /// The log ends with this new entry.
    Appended(u64, u64),
    /// The log has lost all entries after this index.
    Truncated(u64),
    /// The log has dropped the entries up to this index.
    Purged(u64),
    /// A snapshot up to this entry has replaced the log.
    Replaced(u64, u64),
    /// The commit index has risen.
    Committed(u64),
    /// The node has carried out a user's command with this index.
    Applied(u64),
    /// A user's code has printed or reported something.
    Printed,
    /// Anything else that is rare.
    Rare,
    /// Anything else that happens all the time.
    Routine,
}

/// A process whose events can be shown.
#[expect(unused_variables, reason = "the names of a hook's arguments describe them")]
pub trait Described: Process {
    /// A message in words.
    fn message(message: &Self::Message) -> impl fmt::Display;

    /// A request in words.
    fn request(request: &Self::Request) -> impl fmt::Display;

    /// An answer in words.
    fn reply(reply: &Self::Reply) -> impl fmt::Display;

    /// An observation in words, as a sentence without its subject.
    fn observation(observation: &Self::Observation) -> impl fmt::Display;

    /// The meaning of an observation.
    fn gist(observation: &Self::Observation) -> Gist;

    /// The id by which other nodes know the one that reports this, if that is not its number.
    fn member(observation: &Self::Observation) -> Option<NodeId> {
        None
    }

    /// The size of a message on a link with a limited rate.
    fn payload_bytes(message: &Self::Message) -> u64;

    /// The size of a message with all its fields.
    fn wire_bytes(message: &Self::Message) -> u64 {
        Self::payload_bytes(message)
    }

    /// The node's state at a time of its clock. `None` while it reads its disk.
    fn view(&self, now: Option<LocalTime>) -> Option<View>;

    /// The part of a message in chains of causes.
    fn meaning(message: &Self::Message) -> Meaning {
        Meaning::default()
    }

    /// The part of a node's observation in chains of causes.
    fn reported(node: NodeId, observation: &Self::Observation) -> Option<Reported> {
        None
    }
}
