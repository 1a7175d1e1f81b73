//! Translates messages, refusals and answers into claims. The checkers compare these with what they
//! know of the nodes.
//!
//! # Refusals
//! All members are honest, so some refusals must not occur. A defence hides their harm, and a retry
//! hides the defence.
//!
//! | refusal | can honest members cause it? |
//! | --- | --- |
//! | `WrongCluster`, `Absurd` | No. Nothing changes a message in flight. |
//! | `WrongReceiver`, `UnknownSender` | Only after a membership change, if an earlier incarnation is meant. |
//! | `Malformed` | No. A sender's own log and term give all numbers in a message. Two leaders in one term break election safety. |
//! | `ContradictsCommitted` | No. Each leader has all entries that were committed before its term. |
//! | `Unasked`, for a vote | No. A candidate's vote for itself is durable before it asks, so it remembers after a crash that it asked. Only an older copy of its folder does not. |
//! | `Unasked`, for an answer to a leader | Only if the receiver no longer leads this term. It may have stepped down or restarted. |
//! | `NotLeader` | Only then, too. The sender has not heard of it yet. |
//! | `StaleTerm`, `StaleSession` | Yes, by a message that was late, repeated or overtaken. |
//! | `LeaderIsAlive`, `JustStarted` | Yes. A partition, a slow clock or a restart is enough. |
//!
//! Disks that lie or lose data change nothing here. A node without its promised data stays out, and
//! the atlas prevents all losses that a node cannot notice. Not here: the comparison
//! (`squall_checkers::raft`, `honesty`).

use squall_checkers::raft::{Claim, Refusal as Why};
use squall_checkers::violation::Violation;
use squall_raft::message::{Body, Message};
use squall_raft::node::request::Reply;
use squall_raft::observation::{Observation, Refusal};

use super::{At, Check, Fact, Known};
use crate::fault_model::checks::{changed_member, impostor};

/// The last message that any running node has taken. All that it leads to, such as its refusal,
/// comes before the next message.
#[derive(Clone, Copy, Debug)]
struct Taken {
    /// The time and the number of the event.
    at: (u64, u64),
    by: u64,
    from: u64,
    term: u64,
    kind: &'static str,
    is_vote: bool,
}

impl Taken {
    #[inline]
    fn new(at: (u64, u64), by: u64, from: u64, message: &Message) -> Self {
        let is_vote = matches!(message.body, Body::Vote { .. } | Body::PreVote { .. });
        Self { at, by, from, term: message.envelope.term.0, kind: message.body.kind(), is_vote }
    }

    /// The claim of a node that has not refused the message.
    #[inline]
    const fn handled(&self) -> Claim {
        let Self { by: node, from, term, kind: what, .. } = *self;
        Claim::Handled { node, from, term, what }
    }

    /// The claim of a node that refuses the message. `None` if the message was only late.
    #[cold]
    fn refused(&self, reason: Refusal) -> Option<Claim> {
        let why = match reason {
            Refusal::WrongCluster
            | Refusal::WrongReceiver
            | Refusal::UnknownSender
            | Refusal::Absurd
            | Refusal::Malformed => Why::Impossible,
            Refusal::Unasked if self.is_vote => Why::Impossible,
            Refusal::Unasked | Refusal::NotLeader => Why::ForTheLeader,
            Refusal::ContradictsCommitted => Why::ContradictsCommitted,
            Refusal::StaleTerm
            | Refusal::StaleSession
            | Refusal::LeaderIsAlive
            | Refusal::JustStarted => return None,
        };
        let Self { by: node, from, term, kind: what, .. } = *self;
        Some(Claim::Refused { node, from, term, what, why })
    }
}

/// The last message that was taken, until it is judged.
#[derive(Clone, Debug, Default)]
pub struct Claims(Option<Taken>);

impl Check<Fact<'_>, Known<'_>> for Claims {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(
        &mut self,
        at @ At { node, .. }: At,
        fact: Fact<'_>,
        known: &Known<'_>,
    ) -> Option<Box<Violation>> {
        let is_impostor = |taken: &Taken| impostor(known.sight, taken.by);
        let ((ns, event), claim) = match fact {
            Fact::Sent { message, .. } => ((at.ns, at.event), of_message(node, message)?),
            Fact::Replied { reply, .. } => ((at.ns, at.event), of_reply(node, reply)?),
            // A node that was refused drops all messages while it notes that on its disk.
            Fact::Arrived => self
                .0
                .take()
                .filter(|taken| !is_impostor(taken))
                .map(|taken| (taken.at, taken.handled()))?,
            Fact::Observed(&Observation::Refused { reason }) => {
                let taken = self.0.take()?;
                let is_of_earlier_life = known.nodes.has_regrouped
                    && matches!(reason, Refusal::WrongReceiver | Refusal::UnknownSender)
                    && changed_member(
                        known.sight,
                        if reason == Refusal::WrongReceiver { taken.by } else { taken.from },
                    );
                // An older copy of a folder does not know what the real member has asked for.
                let has_forgotten = reason == Refusal::Unasked && is_impostor(&taken);
                (
                    (at.ns, at.event),
                    taken.refused(reason).filter(|_| !is_of_earlier_life && !has_forgotten)?,
                )
            }
            Fact::Took { from, message, .. } => {
                self.0 = Some(Taken::new((at.ns, at.event), node, from, message));
                return None;
            }
            Fact::Ended => {
                // A crash may take a term that was adopted a moment ago.
                self.0.take_if(|taken| taken.by == node);
                return None;
            }
            _ => return None,
        };
        known.raft.judge_claim(event, ns, &claim).err()
    }
}

/// The claim in a message that leaves a node.
#[inline(always)] // It has a single call site, on the way of each message.
fn of_message(node: u64, message: &Message) -> Option<Claim> {
    let (to, term) = (message.envelope.to.node.0, message.envelope.term.0);
    match message.body {
        Body::Append { commit, .. } => Some(Claim::Append { node, to, term, commit: commit.0 }),
        Body::Heartbeat { commit } => Some(Claim::Heartbeat { node, to, term, commit: commit.0 }),
        Body::Appended { matched } | Body::HeartbeatAck { matched, .. } => {
            (matched.0 > 0).then_some(Claim::LogsMatch { node, to, term, index: matched.0 })
        }
        Body::Rejected { prev, hint } => {
            let (hint_term, hint_index) = (hint.term.0, hint.index.0);
            Some(Claim::LogsDiffer { node, to, term, index: prev.0, hint_term, hint_index })
        }
        Body::RequestPreVote { last, .. } => Some(Claim::PreVoteRequest {
            node,
            to,
            last_term: last.term.0,
            last_index: last.index.0,
        }),
        Body::RequestVote { last } | Body::RequestHandedVote { last } => Some(Claim::VoteRequest {
            node,
            to,
            term,
            last_term: last.term.0,
            last_index: last.index.0,
        }),
        Body::Vote { granted } => granted.then_some(Claim::VoteGranted { node, to, term }),
        // A pre-vote binds nobody, and a forwarded command says nothing about its sender.
        Body::PreVote { .. } | Body::Forward { .. } => None,
        // The parts of a snapshot are judged together, when a log is replaced by it.
        Body::Snapshot { .. } | Body::SnapshotAck { .. } | Body::SnapshotRoom { .. } => None,
        // The log's hash and the disk's checksums judge a payload that was repaired.
        Body::RequestEntries { .. } | Body::Entries { .. } | Body::TakeOver {} => None,
        // The answers to the readers are judged.
        Body::RequestReadIndex { .. } | Body::ReadIndex { .. } => None,
        _ => unreachable!(
            "found `{}`, expected a kind of message that the judge knows",
            message.body.kind()
        ),
    }
}

/// The claim in an answer to a client.
fn of_reply(node: u64, reply: &Reply) -> Option<Claim> {
    match reply {
        Reply::Applied { index, .. } => Some(Claim::Answered { node, applied: index.0, due: 0 }),
        // A session is named after the entry that opened it.
        Reply::Registered { session } => Some(Claim::Answered { node, applied: session.0, due: 0 }),
        // The check of reads knows the entry that this answer must reflect.
        Reply::Answered { .. } => None,
        Reply::Refused(_)
        | Reply::Unknown
        | Reply::SessionExpired
        | Reply::Forgotten
        | Reply::Campaigning => None,
        // An operator's answers say nothing about an entry that clients see.
        Reply::SnapshotTaken { .. }
        | Reply::NothingNew { .. }
        | Reply::Changed { .. }
        | Reply::NotChanged(_) => None,
        Reply::HandedOver { .. } | Reply::NotHandedOver(_) | Reply::Members { .. } => None,
        other => unreachable!("found {other:?}, expected an answer that the judge knows"),
    }
}

#[cfg(test)]
mod tests {
    use squall_raft::message::Envelope;
    use squall_raft::types::{LogIndex, Term};

    use super::*;

    fn of_term_4(body: Body) -> Message {
        Message { envelope: Envelope { term: Term(4), ..Envelope::default() }, body }
    }

    fn taken(body: Body) -> Taken {
        Taken::new((0, 1), 2, 3, &of_term_4(body))
    }

    #[test]
    fn only_refusals_that_are_not_about_lateness_are_claims() {
        let answer = taken(Body::Appended { matched: LogIndex(7) });
        let refused =
            |why| Some(Claim::Refused { node: 2, from: 3, term: 4, what: "appended", why });
        assert_eq!(answer.refused(Refusal::Malformed), refused(Why::Impossible));
        assert_eq!(answer.refused(Refusal::Unasked), refused(Why::ForTheLeader));
        assert_eq!(answer.refused(Refusal::StaleTerm), None);
        let vote = taken(Body::Vote { granted: true }).refused(Refusal::Unasked);
        assert_eq!(
            vote,
            Some(Claim::Refused { node: 2, from: 3, term: 4, what: "vote", why: Why::Impossible })
        );
    }
}
