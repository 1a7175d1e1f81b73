//! A follower reports as equal to its leader's log only what that leader's messages have shown to
//! be so.
//!
//! A larger number does harm only if a stale entry is there, and a heartbeat comes before the
//! append that replaces it.
//! Not here: whether the logs are equal (`claims`).

use squall_checkers::violation::{Property, Violation};
use squall_raft::message::{Body, Message};

use super::{At, Check, Fact, Known, broken, position};
use crate::fault_model::checks::faulty_disk;

/// For each node: the highest term of a leader that it has heard, and the highest index that this
/// leader has named to it. A restart changes nothing, because a log that ends in an entry of the
/// leader's term is equal to the leader's.
#[derive(Clone, Debug, Default)]
pub struct Tails(Vec<(u64, u64)>);

impl Check<Fact<'_>, Known<'_>> for Tails {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(
        &mut self,
        At { node, .. }: At,
        fact: Fact<'_>,
        known: &Known<'_>,
    ) -> Option<Box<Violation>> {
        match fact {
            Fact::Sent { message, .. } => {
                // A node that has lost its state has purged more than it has applied.
                let violation = self.sent(node, message, || known.raft.last_applied(node))?;
                let is_committed =
                    self.sent(node, message, || known.raft.last_committed()).is_none();
                return (!is_committed || !faulty_disk(known.sight, node)).then_some(violation);
            }
            Fact::Took { message, .. } => self.took(node, message),
            Fact::OtherFolder { is_earlier: false } => self.begin_anew(node),
            _ => {}
        }
        None
    }
}

impl Tails {
    /// Notes a message that a running node takes.
    #[inline]
    fn took(&mut self, node: u64, message: &Message) {
        let end = match &message.body {
            Body::Append { prev, entries, .. } => {
                entries.last().map_or(prev.index, |entry| entry.id.index)
            }
            Body::Heartbeat { commit } => *commit,
            Body::Snapshot { part } => part.last.index,
            _ => return,
        };
        let at = position(node);
        self.0.resize(self.0.len().max(at + 1), (0, 0));
        self.0[at] = self.0[at].max((message.envelope.term.0, end.0));
    }

    /// Notes that a node has another disk, which has compared nothing.
    fn begin_anew(&mut self, node: u64) {
        self.0.get_mut(position(node)).into_iter().for_each(|heard| *heard = (0, 0));
    }

    /// Judges a message that leaves a node. The node knows by itself that its log is committed up
    /// to `settled`.
    #[inline]
    fn sent(
        &mut self,
        node: u64,
        message: &Message,
        settled: impl FnOnce() -> u64,
    ) -> Option<Box<Violation>> {
        // An append may end before the head of the log. The acknowledgement then names that head,
        // and `claims` judges it.
        if let (Body::Appended { matched }, Some((term, named))) =
            (&message.body, self.0.get_mut(position(node)))
            && *term == message.envelope.term.0
        {
            *named = matched.0.max(*named);
        }

        let Body::HeartbeatAck { tail, .. } = message.body else { return None };
        let &(term, named) = self.0.get(position(node))?;
        if term != message.envelope.term.0 || tail.0 <= named || tail.0 <= settled() {
            return None;
        }

        broken(
            Property::LogMatching,
            node,
            &format!("reports its leader's log up to {tail}, and has compared it up to {named}"),
        )
    }
}

#[cfg(test)]
mod tests {
    use squall_raft::message::Envelope;
    use squall_raft::types::{LogIndex, Term};

    use super::*;

    #[test]
    fn only_what_the_present_leader_has_named_counts() {
        let of = |term, body| Message {
            envelope: Envelope { term: Term(term), ..Envelope::default() },
            body,
        };
        let mut tails = Tails::default();
        for (term, commit) in [(3, 9), (4, 5), (3, 9), (4, 2)] {
            tails.took(2, &of(term, Body::Heartbeat { commit: LogIndex(commit) }));
        }

        let answer =
            |tail| of(4, Body::HeartbeatAck { tail: LogIndex(tail), matched: LogIndex(0) });
        assert_eq!(tails.sent(2, &answer(5), || 0), None);
        assert_eq!(tails.sent(2, &answer(6), || 6), None);
        assert!(tails.sent(2, &answer(6), || 5).is_some());

        tails.begin_anew(2);
        tails.took(2, &of(4, Body::Heartbeat { commit: LogIndex(2) }));
        assert!(tails.sent(2, &answer(5), || 0).is_some());
        assert_eq!(tails.sent(2, &of(4, Body::Appended { matched: LogIndex(5) }), || 0), None);
        assert_eq!(
            tails.sent(2, &answer(5), || 0),
            None,
            "a witness has purged these entries, and applies none"
        );
    }
}
