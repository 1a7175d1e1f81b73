//! Reads that nodes have taken and not answered, with the last entry that each answer must reflect.
//!
//! A follower's questions for a read index need new numbers.
//!
//! A linearizable read reflects everything that was committed anywhere when its leader took it. A
//! leader that confirms its leadership afterwards has all of that: a later leader would have needed
//! a quorum before. The checks read events, so they find nothing in an arena that does not report
//! requests. Not here: the clients' history (`squall_checkers::linearizability`).

use std::collections::BTreeMap;

use squall_checkers::raft::Claim;
use squall_checkers::violation::{Property, Violation};
use squall_raft::message::{Body, Message};
use squall_raft::node::request::{Reply, Request};
use squall_raft::observation::Observation;
use squall_raft::types::BootNumber;

use super::{At, Check, Fact, Known, broken};
use crate::world::{ClientId, RequestHandle};

/// The open reads of all nodes. There are only a few at a time.
#[derive(Clone, Debug, Default)]
pub struct Reads {
    open: Vec<OpenRead>,
    /// For each node, the boot and the number of its last question for a read index.
    questions: BTreeMap<u64, (BootNumber, u64)>,
    /// For each node, the term and the round with which it last served reads.
    served: BTreeMap<u64, (u64, u64)>,
}

#[derive(Clone, Copy, Debug)]
struct OpenRead {
    node: u64,
    client: ClientId,
    handle: RequestHandle,
    due: u64,
    /// The term and the round of the node's last heartbeats, if a later round must confirm the
    /// read.
    round: Option<(u64, u64)>,
}

impl Check<Fact<'_>, Known<'_>> for Reads {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(
        &mut self,
        at @ At { node, .. }: At,
        fact: Fact<'_>,
        known: &Known<'_>,
    ) -> Option<Box<Violation>> {
        match fact {
            Fact::Sent { message, .. } => return self.sent(node, message),
            Fact::Asked { by: (client, handle), request: Request::Query { .. } } => {
                self.took(node, client, handle, known.raft.last_committed());
                self.needs_round(node, client, handle, known.counts.quorums.round(node));
            }
            Fact::Asked {
                by: (client, handle),
                request: Request::LeaseQuery { .. } | Request::FollowerQuery { .. },
            } => {
                self.took(node, client, handle, known.raft.last_committed());
            }
            Fact::Replied { to: (client, handle), reply: Reply::Answered { applied, .. } } => {
                if self.is_unconfirmed(node, client, handle) {
                    return broken(
                        Property::Linearizability,
                        node,
                        "answers a read, and no round has confirmed it since its arrival",
                    );
                }
                let claim = Claim::Answered {
                    node,
                    applied: applied.0,
                    due: self.answered(node, client, handle),
                };
                return known.raft.judge_claim(at.event, at.ns, &claim).err();
            }
            Fact::Replied { to: (client, handle), .. } => _ = self.answered(node, client, handle),
            Fact::Observed(Observation::ReadsServed { round, .. }) => {
                self.served(node, (known.counts.quorums.round(node).0, *round))
            }
            Fact::OtherFolder { .. } => self.begin_anew(node),
            Fact::Ended => self.ended(node),
            _ => {}
        }
        None
    }
}

impl Reads {
    fn position(&self, node: u64, client: ClientId, handle: RequestHandle) -> Option<usize> {
        self.open
            .iter()
            .position(|read| (read.node, read.client, read.handle) == (node, client, handle))
    }

    /// Records a read. Requests without a handle of their own cannot be told apart, so they are
    /// left out. Of a duplicated request only the first copy counts, because its answer may be the
    /// first one.
    fn took(&mut self, node: u64, client: ClientId, handle: RequestHandle, committed: u64) {
        if handle.0 > 0 && self.position(node, client, handle).is_none() {
            self.open.push(OpenRead { node, client, handle, due: committed, round: None });
        }
    }

    /// Demands a later round than this one for a read that was just recorded.
    fn needs_round(
        &mut self,
        node: u64,
        client: ClientId,
        handle: RequestHandle,
        round: (u64, u64),
    ) {
        if let Some(at) = self.position(node, client, handle) {
            self.open[at].round.get_or_insert(round);
        }
    }

    /// Notes the term and the round with which a leader serves reads.
    fn served(&mut self, node: u64, round: (u64, u64)) {
        self.served.insert(node, round);
    }

    /// Returns whether a read still lacks its round.
    fn is_unconfirmed(&self, node: u64, client: ClientId, handle: RequestHandle) -> bool {
        let round = self.position(node, client, handle).and_then(|at| self.open[at].round);
        round.is_some() && self.served.get(&node).copied() <= round
    }

    /// Removes a request that was answered. Returns the entry that the answer must reflect, or 0.
    fn answered(&mut self, node: u64, client: ClientId, handle: RequestHandle) -> u64 {
        self.position(node, client, handle)
            .map_or(0, |position| self.open.swap_remove(position).due)
    }

    /// Judges a follower's question. Its number must be new, or a late answer to an earlier boot
    /// could serve it.
    #[inline]
    fn sent(&mut self, node: u64, message: &Message) -> Option<Box<Violation>> {
        let Body::RequestReadIndex { number } = message.body else { return None };
        let (boot, before) = self.questions.insert(node, (message.envelope.boot, number))?;
        (number < before || number == before && boot != message.envelope.boot).then(|| {
            let found = format!(
                "node {node} asks for a read index under number {number}, and has used number \
                 {before} before"
            );
            Violation::new(Property::Linearizability, found)
        })
    }

    /// Forgets a node whose disk was replaced. It hears no answers to its earlier incarnation.
    fn begin_anew(&mut self, node: u64) {
        self.questions.remove(&node);
    }

    /// Removes the reads of a process that ended.
    fn ended(&mut self, node: u64) {
        self.open.retain(|read| read.node != node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_reflects_what_was_committed_when_its_node_took_the_read() {
        let (mut reads, client) = (Reads::default(), ClientId(4));
        reads.took(1, client, RequestHandle(1), 10);
        reads.took(1, client, RequestHandle(1), 12);
        reads.took(2, client, RequestHandle(2), 12);
        reads.took(1, client, RequestHandle(0), 12);
        assert_eq!(reads.answered(1, client, RequestHandle(0)), 0, "a late duplicate");
        assert_eq!(reads.answered(1, client, RequestHandle(1)), 10, "the first copy");
        assert_eq!(reads.answered(1, client, RequestHandle(1)), 0, "the second copy");
        reads.ended(2);
        assert_eq!(reads.answered(2, client, RequestHandle(2)), 0);
    }
}
