//! The request for a planned operation, its reply, and the reports about calls.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use squall_raft::hash_encoding::{HashEncode, Sink};
use squall_raft::node::request::Refused;
use squall_raft::process::Effect;
use squall_raft::server::cluster::Reading;
use squall_raft::status::Member;
use squall_raft::{Applying, Failure, Leadership, NodeId, Status, Term};

use super::methods::{Method, Promise};
use super::{Cluster, Sampler, Timeouts};
use crate::host::Sim;
use crate::report;
use crate::scenario::Nanos;
use crate::service::Work;
use crate::systems::engine::words::OWN_WORDS;

/// A planned operation on its way to the process that carries it out.
#[derive(Clone, Debug)]
pub struct Call(pub(super) Arc<Planned>);

#[derive(Debug)]
pub(super) struct Planned {
    pub client: u64,
    pub work: Work,
    pub text: String,
    pub sampler: Sampler,
    /// The outside, if the call is made there.
    pub outside: Option<NodeId>,
    /// The time for which its client waits.
    pub wait_ns: u64,
    /// The last index that its client has heard of.
    pub index: u64,
    /// The cluster that its client wants.
    pub cluster: Option<Cluster>,
    /// True in the liveness phase.
    pub is_healed: bool,
}

/// The end of a planned operation.
#[derive(Clone, Debug)]
pub enum Reply {
    Done {
        answer: Bytes,
        text: String,
        index: u64,
    },
    /// No call was made, because the process has no member or no connection.
    Absent,
    /// The command had no effect, because a member cannot read it.
    Unreadable,
    Failed,
    Unknown,
}

/// One call with its arguments. Each method uses some of them.
#[derive(Debug)]
pub struct Invocation {
    pub method: Method,
    pub cluster: Cluster,
    /// The client of the plan; 0 for a member's own call.
    pub client: u64,
    /// Tells the `ClusterClient`s of the outside apart.
    pub link: Option<u64>,
    /// True if the `ClusterClient` has the default settings, and follows the members.
    pub is_standard: bool,
    pub bytes: Bytes,
    pub text: String,
    pub index: u64,
    /// The member that the call names.
    pub who: NodeId,
    /// The term that its member must lead.
    pub term: Option<Term>,
    pub reading: Reading,
    pub timeout: Timeouts,
}

/// The result of a call that has succeeded. Each method has some of the parts.
#[derive(Debug, Default)]
pub struct Success {
    pub index: Option<u64>,
    pub answer: Option<Bytes>,
    /// The text of the answer.
    pub text: String,
    pub state: Option<String>,
    pub backup: Vec<u8>,
    pub nodes: Vec<NodeId>,
    pub statuses: Vec<Status>,
    pub members: Vec<Member>,
}

/// The end of a call.
#[derive(Debug)]
pub struct Return {
    pub call: Arc<Invocation>,
    /// `None` if the future was dropped.
    pub result: Option<Result<Success, Failure>>,
    /// The duration of the call, on the clock of its machine.
    pub took_ns: u64,
    /// The reason why the member at which it was made has ended, if it has.
    pub end: Option<Failure>,
}

/// A command that a state machine has carried out.
#[derive(Clone, Debug)]
pub struct Effected {
    pub at: Applying,
    pub command: Bytes,
    pub answer: Bytes,
}

#[derive(Clone, Debug)]
pub enum Report {
    Invoked(Arc<Invocation>),
    Returned(Arc<Return>),
    /// This call has outlasted its time limit.
    Overdue(String),
    Effected(Box<Effected>),
    /// An item of `Raft::leadership`.
    Told(Leadership),
    /// The built-in `tend` has looked at its state.
    Tends {
        panics: bool,
    },
    /// Two views of one handle contradict each other.
    Contradiction(String),
}

impl Report {
    pub fn send(self, env: &Sim) {
        env.emit(Effect::Observe(report::Report::Call(self)));
    }
}

impl Invocation {
    pub fn promise(&self) -> Promise {
        self.method.row().promise
    }

    /// Returns whether it is a command that must reach the leader, whichever member that is.
    pub fn needs_any_leader(&self) -> bool {
        self.promise() == Promise::Command
            && self.term.is_none()
            && (self.link.is_none() || self.is_standard)
    }

    pub fn relies_on_lease(&self) -> bool {
        self.method == Method::ReadLease || self.reading == Reading::Lease
    }
}

impl Return {
    pub fn is_refused_backup(&self) -> bool {
        self.call.promise() == Promise::Backup
            && self.failure() == Some(&Failure::Refused(Refused::NoSnapshot))
    }

    pub fn found(&self) -> Option<&Success> {
        self.result.as_ref()?.as_ref().ok()
    }

    pub fn failure(&self) -> Option<&Failure> {
        self.result.as_ref()?.as_ref().err()
    }

    /// Returns whether the manual says that the call had no effect, and never will have.
    pub fn had_no_effect(&self) -> bool {
        self.failure()
            .is_some_and(|failure| !failure.is_unknown() && !matches!(failure, Failure::Answer(_)))
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}`", self.0.text)
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Done { text, .. } => text,
            Self::Absent => "not served here",
            Self::Unreadable | Self::Failed => "failed without effect",
            Self::Unknown => "unknown",
        })
    }
}

impl fmt::Display for Invocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.method.row().name)?;
        if !self.text.is_empty() {
            write!(f, " of `{}`", self.text)?;
        }
        if matches!(self.promise(), Promise::AtLeast | Promise::WaitApplied) {
            write!(f, " for entry {}", self.index)?;
        }
        self.term.iter().try_for_each(|term| write!(f, " in term {term}"))?;
        f.write_str(match self.reading {
            Reading::Lease => " by a lease",
            Reading::AnyMember => " at any member",
            _ => "",
        })?;
        self.timeout.limit_ns.iter().try_for_each(|ns| write!(f, " within {}", Nanos(*ns)))
    }
}

impl fmt::Display for Return {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.result {
            None => write!(f, "{} is dropped", self.call),
            Some(Err(failure)) => write!(f, "{} fails: {failure}", self.call),
            Some(Ok(found)) => {
                write!(
                    f,
                    "{} returns {}",
                    self.call,
                    if found.text.is_empty() { "Ok" } else { &found.text }
                )?;
                found.index.iter().try_for_each(|index| write!(f, ", index {index}"))?;
                found.nodes.iter().try_for_each(|node| write!(f, ", member {node}"))?;
                found.members.iter().try_for_each(|member| write!(f, ", {member}"))?;
                found.statuses.iter().try_for_each(|status| write!(f, "; {status}"))
            }
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Invoked(call) => write!(f, "calls {call}"),
            Self::Returned(end) => end.fmt(f),
            Self::Effected(effected) => {
                match OWN_WORDS.get().and_then(|own| own.command(&effected.command)) {
                    Some(text) => {
                        write!(f, "carries out `{text}` at entry {}", effected.at.index)?;
                        let answer = OWN_WORDS.get().and_then(|own| own.answer(&effected.answer));
                        answer.map_or(Ok(()), |answer| write!(f, " -> {answer}"))
                    }
                    None => write!(f, "carries out the command of entry {}", effected.at.index),
                }
            }
            Self::Told(Leadership { term, leader: Some(id), .. }) => {
                write!(f, "is told that member {id} leads term {term}")
            }
            Self::Told(Leadership { term, .. }) => write!(f, "is told of no leader in term {term}"),
            Self::Tends { panics } => {
                f.write_str(if *panics { "panics in `tend`" } else { "tends its state" })
            }
            Self::Overdue(call) => write!(f, "{call} is still under way"),
            Self::Contradiction(text) => f.write_str(text),
        }
    }
}

impl HashEncode for Call {
    fn encode<S: Sink>(&self, sink: &mut S) {
        sink.pair(self.0.sampler.bits(), self.0.index);
    }
}

impl HashEncode for Reply {
    fn encode<S: Sink>(&self, sink: &mut S) {
        match self {
            Self::Done { answer, .. } => sink.bytes(answer),
            Self::Absent => sink.u64(1),
            Self::Unreadable | Self::Failed => sink.u64(2),
            Self::Unknown => sink.u64(3),
        }
    }
}

impl HashEncode for Report {
    fn encode<S: Sink>(&self, sink: &mut S) {
        let (kind, number) = match self {
            Self::Invoked(call) => (0, call.method as u64),
            Self::Returned(end) => {
                (1, end.found().map_or(0, |found| 1 + found.index.unwrap_or_default()))
            }
            Self::Effected(effected) => (2, effected.at.index.0),
            Self::Told(leadership) => (3, leadership.term.0),
            Self::Tends { panics } => (4, (*panics).into()),
            Self::Contradiction(_) | Self::Overdue(_) => (5, 0),
        };
        sink.pair(kind, number);
    }
}
