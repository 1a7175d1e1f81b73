//! Message validation: the claims of a member's well-formed message are compared with this node's
//! own knowledge.
//!
//! Two kinds of messages never come from an honest member. The first answers a question that this
//! node cannot have asked. It could confirm, match or elect without anybody having been asked. The
//! second contradicts entries that are committed here. No leader sends it, because leaders hold all
//! committed entries (paper, §5.4.3).
//!
//! Both are refused before their term is looked at. So neither can raise the term, postpone an
//! election or make this node follow the sender. A forwarded command for a node that does not lead
//! is refused in the same way, though it may be honest.
//!
//! A member that lies about its own log, vote or term is believed: Raft tolerates crashes, not
//! malicious members. Answers that only tell a term are always accepted, because they claim nothing
//! else.
//! Not here: unknown senders and impossible numbers (`Core::refusal`); requests for votes that are
//! ignored ([`super::stickiness`]).

use super::Core;
use super::role::{Leader, Role};
use crate::entry::Entries;
use crate::message::{Claim, Envelope};
use crate::observation::Refusal;
use crate::types::{LogId, LogIndex};

impl Core {
    /// The reason why a message cannot be true, if there is one. Messages of an earlier term are
    /// not checked, because they may have been true then.
    pub(super) fn objection(&self, envelope: &Envelope, claim: Claim<'_>) -> Option<Refusal> {
        if envelope.term < self.hard.term {
            return None;
        }
        match claim {
            Claim::Nothing | Claim::MayVote => None,
            Claim::Holds { prev, entries } => {
                self.contradicts_committed(prev, entries).then_some(Refusal::ContradictsCommitted)
            }
            Claim::AskedForVote { is_pre_vote } => self.objection_to_grant(envelope, is_pre_vote),
            Claim::Sent(matched) => self.objection_to_answer(envelope, matched),
            Claim::Leads
                if matches!(self.role, Role::Leader(_)) && envelope.term == self.hard.term =>
            {
                None
            }
            Claim::Leads => Some(Refusal::NotLeader),
        }
    }

    /// Only voters are asked, but they may have been removed since. A node that asked for votes has
    /// voted for itself in that term, and this vote was durable before it asked. Pre-votes are
    /// never written down. So a grant may answer a request that this node forgot in a crash.
    fn objection_to_grant(&self, envelope: &Envelope, is_pre_vote: bool) -> Option<Refusal> {
        let stood = envelope.term == self.hard.term && self.hard.vote == Some(self.config.me.node);
        let has_left = !self.awaits_own_vote();
        mutant!(self.config, VoteBeforeFsync, has_left = true);
        let asked = (stood && has_left) || is_pre_vote;
        let was_voter =
            self.membership().is_voter(envelope.from.node) || self.members.since > LogIndex(0);
        (!asked || !was_voter).then_some(Refusal::Unasked)
    }

    /// A leader asks only in its own term, in rounds that have begun, about entries that it has
    /// sent.
    fn objection_to_answer(&self, envelope: &Envelope, matched: LogIndex) -> Option<Refusal> {
        let asked = |leader: &Leader| {
            // A member that was just removed may still answer.
            let covered = leader
                .progress(envelope.from.node)
                .map_or(self.log.last().index, |progress| progress.covered);
            envelope.round <= leader.round && matched <= covered
        };
        match &self.role {
            Role::Leader(leader) if envelope.term == self.hard.term && asked(leader) => None,
            _ => Some(Refusal::Unasked),
        }
    }

    fn contradicts_committed(&self, prev: LogId, entries: &Entries) -> bool {
        // Nothing is known about entries before the head.
        let is_known = |id: LogId| id.index >= self.log.head().index && id.index <= self.commit;
        let differs = |id: LogId| is_known(id) && !self.log.holds(id);
        differs(prev)
            || entries
                .iter()
                .take_while(|entry| entry.id.index <= self.commit)
                .any(|entry| differs(entry.id))
    }
}
