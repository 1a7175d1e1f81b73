//! A refusal tells a client that its command has no effect. Only a node that has not taken the command on can know that.
//!
//! So a refusal comes at once. Clients repeat a refused command under the same number, which would hide a false one.
//! Not here: reads, which may be refused at any time ([`super::reads`]).

use squall_checkers::violation::{Property, Violation};
use squall_raft::node::request::Reply;

use super::broken;
use crate::world::{ClientId, RequestHandle};

/// A node, and a request to it.
type Asked = (u64, ClientId, RequestHandle);

/// The commands without an answer, with the times of their arrival, oldest first.
#[derive(Clone, Debug, Default)]
pub(super) struct Commands(Vec<(Asked, u64)>);

impl Commands {
    /// Records a command, if it has a handle of its own.
    pub fn took(&mut self, at_ns: u64, asked @ (.., handle): Asked) {
        self.0.extend((handle.0 > 0).then_some((asked, at_ns)));
    }

    /// Judges an answer. A refusal counts for the newest copy of its request, and any other answer for the oldest.
    pub fn answered(&mut self, at_ns: u64, asked @ (node, ..): Asked, reply: &Reply) -> Option<Box<Violation>> {
        let is_refusal = matches!(reply, Reply::Refused(_));
        let mut copies = (0..self.0.len()).filter(|at| self.0[*at].0 == asked);
        let at = if is_refusal { copies.next_back() } else { copies.next() }?;
        let (_, took_ns) = self.0.remove(at);
        if is_refusal && took_ns < at_ns {
            return broken(Property::ExactlyOnce, node, &format!("refuses a command that it took on at {took_ns} ns"));
        }
        None
    }

    /// Removes the commands of a process that ended.
    pub fn ended(&mut self, node: u64) {
        self.0.retain(|((of, ..), _)| *of != node);
    }
}
