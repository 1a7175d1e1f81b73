//! The requests, answers and reports of a machine's program, with their words and their part in the
//! trace hash.

use std::fmt;
use std::sync::Arc;

use squall_raft::membership::Configuration;
use squall_raft::observation::Observation;
use squall_raft::process::{HashEncode, Sink};
use squall_raft::server::Halted;
use squall_raft::server::cluster::Failure;
use squall_raft::server::env::JoinFailure;
use squall_raft::server::handle::BuildError;
use squall_raft::types::{ClusterId, NodeId};

use super::calls;
use crate::admin_calls::AdminCall;
use crate::operator;
use crate::system::Caught;

/// A request to a program.
#[derive(Clone, Debug)]
pub enum Request {
    Call(calls::Call),
    Order(operator::Order),
    AdminCall(AdminCall),
}

/// The answer to the request of the same name.
#[derive(Clone, Debug)]
pub enum Reply {
    Call(calls::Reply),
    Order(operator::Reply),
    AdminCall(AdminCall, Result<(), Failure>),
}

/// The reason why a program exits.
#[derive(Clone, Debug)]
pub enum Exit {
    NotStarted(Arc<BuildError>, Option<JoinFailure>),
    Ended(Failure),
}

impl Exit {
    /// The halt of the member, during its start or later.
    pub(crate) fn halted(&self) -> Option<&Halted> {
        match self {
            Self::Ended(Failure::Halted(halted)) => Some(halted),
            Self::NotStarted(error, _) => {
                if let BuildError::Halted(halted) = &**error {
                    Some(halted)
                } else {
                    None
                }
            }
            Self::Ended(_) => None,
        }
    }
}

/// A program's report about itself.
#[derive(Clone, Debug)]
pub enum Report {
    /// It boots the node of this member. All reports about that node follow.
    Is {
        cluster: ClusterId,
        id: NodeId,
        origin: Option<u64>,
    },
    Node(Observation),
    /// Its node acts by these members, which the entry with this index names.
    Members(Box<Configuration>, u64),
    /// A vote has left its node.
    Voted {
        term: u64,
        candidate: NodeId,
    },
    /// Its node has acknowledged its log up to an index, or counts it as durable.
    Promised {
        term: u64,
        index: u64,
    },
    /// Its node sends or takes a part of a snapshot.
    Part {
        is_sent: bool,
    },
    /// The builder has returned the handle.
    Serves,
    /// The text for a step of a user's code, and the violation that it reveals.
    Own(String, Option<Box<Caught>>),
    Exits(Exit),
    Call(calls::Report),
    Symptom(operator::Symptom),
}

impl Report {
    pub fn own(env: &super::host::Sim, words: String, caught: Option<Box<Caught>>) {
        env.emit(squall_raft::process::Effect::Observe(Self::Own(words, caught)));
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Call(call) => call.fmt(f),
            Self::Order(order) => order.fmt(f),
            Self::AdminCall(admin_call) => admin_call.fmt(f),
        }
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Call(reply) => reply.fmt(f),
            Self::Order(reply) => reply.fmt(f),
            Self::AdminCall(admin_call, Ok(())) => write!(f, "{admin_call} is done"),
            Self::AdminCall(admin_call, Err(failure)) => write!(f, "{admin_call} fails: {failure}"),
        }
    }
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotStarted(error, _) => write!(f, "its start fails: {error}"),
            Self::Ended(failure) => write!(f, "its member has ended: {failure}"),
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Is { cluster, id, .. } => write!(f, "is member {id} of cluster {cluster}"),
            Self::Node(observation) => observation.fmt(f),
            Self::Members(members, since) => {
                let sets = [
                    ("voters", members.voters()),
                    ("outgoing", members.outgoing()),
                    ("learners", members.learners()),
                ];
                write!(f, "acts by the members of entry {since}")?;
                for (name, ids) in sets.into_iter().filter(|(_, ids)| !ids.is_empty()) {
                    write!(f, ", {name}")?;
                    ids.iter().try_for_each(|id| write!(f, " {id}"))?;
                }
                Ok(())
            }
            Self::Voted { term, candidate } => {
                write!(f, "sends its vote for member {candidate} in term {term}")
            }
            Self::Promised { term, index } => {
                write!(f, "vouches for its log up to index {index} in term {term}")
            }
            Self::Part { is_sent } => {
                write!(f, "{} a part of a snapshot", if *is_sent { "sends" } else { "takes" })
            }
            Self::Own(words, _) => f.write_str(words),
            Self::Serves => f.write_str("serves"),
            Self::Exits(exit) => write!(f, "exits, because {exit}"),
            Self::Call(report) => report.fmt(f),
            Self::Symptom(symptom) => symptom.fmt(f),
        }
    }
}

impl HashEncode for Request {
    fn encode<S: Sink>(&self, sink: &mut S) {
        match self {
            Self::Call(call) => call.encode(sink),
            Self::Order(order) => order.encode(sink),
            Self::AdminCall(admin_call) => sink.u64(admin_call.fault.into()),
        }
    }
}

impl HashEncode for Reply {
    fn encode<S: Sink>(&self, sink: &mut S) {
        match self {
            Self::Call(reply) => reply.encode(sink),
            Self::Order(reply) => reply.encode(sink),
            Self::AdminCall(admin_call, result) => {
                sink.pair(admin_call.fault.into(), result.is_ok().into())
            }
        }
    }
}

/// The texts of errors are left out, so that a better wording keeps the hashes of records.
impl HashEncode for Report {
    fn encode<S: Sink>(&self, sink: &mut S) {
        match self {
            Self::Is { cluster, id, .. } => sink.pair(cluster.0, id.0),
            Self::Node(observation) => observation.encode(sink),
            Self::Members(members, _) => members.encode(sink),
            Self::Voted { term, candidate } => sink.pair(*term, candidate.0),
            Self::Promised { term, index } => sink.pair(*term, *index),
            Self::Part { is_sent } => sink.u64((*is_sent).into()),
            Self::Own(..) => sink.u64(4),
            Self::Serves => sink.u64(2),
            Self::Exits(exit) => sink.pair(3, matches!(exit, Exit::Ended(_)).into()),
            Self::Call(report) => report.encode(sink),
            Self::Symptom(_) => sink.u64(4),
        }
    }
}
