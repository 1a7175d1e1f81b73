//! The writes of one client since the judge of outages has last looked. Opening a session counts as
//! a write.
//!
//! Not here: what the client concludes from an answer (`caller`).

use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::types::NodeId;

/// The bytes that the session's numbers add to a command, about.
const SESSION_BYTES: u64 = 32;

/// The attempts at writes, and their answers.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Writes {
    /// True if any attempt has had an effect, even if the client had given it up.
    pub(super) is_answered: bool,
    /// The attempts that were not refused, and their bytes.
    pub(super) sent: (u64, u64),
    /// The node that has got the latest attempt, and has not sent the client elsewhere.
    pub(super) asked: Option<Asked>,
    latest_bytes: u64,
}

/// The receiver of an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Asked {
    Node(NodeId),
    /// The driver's client of the whole cluster, which finds the leader by itself.
    Cluster,
}

impl Writes {
    /// Notes an attempt at any request.
    #[inline]
    pub fn sent(&mut self, to: Asked, request: &Request) {
        self.latest_bytes = match request {
            Request::Command { command, .. } => command.len() as u64 + SESSION_BYTES,
            Request::Register => SESSION_BYTES,
            _ => return,
        };
        (self.sent, self.asked) = ((self.sent.0 + 1, self.sent.1 + self.latest_bytes), Some(to));
    }

    /// Notes any answer.
    #[inline]
    pub fn answered(&mut self, reply: &Reply) {
        match reply {
            Reply::Applied { .. }
            | Reply::Registered { .. }
            | Reply::SessionExpired
            | Reply::Forgotten => {
                (self.is_answered, self.asked) = (true, None);
            }
            Reply::Refused(why) => {
                self.sent = (
                    self.sent.0.saturating_sub(1),
                    self.sent.1.saturating_sub(std::mem::take(&mut self.latest_bytes)),
                );
                self.asked.take_if(|_| *why != Refused::Busy);
            }
            // The other answers are those of reads, or leave the outcome open.
            _ => {}
        }
    }
}
