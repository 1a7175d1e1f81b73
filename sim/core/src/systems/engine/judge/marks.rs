//! The marks of our engine, for bare nodes and for handles.
//!
//! Not here: the marks of any system ([`crate::run::sight::marks`]), and those of events for
//! triggers (`reports`).

use std::collections::{BTreeMap, BTreeSet};

use squall_raft::limit::Limit;
use squall_raft::message::{Body, Message};
use squall_raft::observation::{Observation, Refusal};

use crate::run::sight::marks::Marks;
use crate::run::sight::{Sight, position};
use crate::scenario::Mark;

/// The records after these marks.
#[derive(Clone, Debug)]
pub struct EngineMarks {
    /// For each sender and each receiver: the term of the last entries that were sent, and their
    /// highest index.
    sent: Vec<Vec<(u64, u64)>>,
    /// Commands that will be sent again after their answer, by session and number.
    late: BTreeSet<(u64, u64)>,
    /// The mark of each limit that was hit, because it is slow to find.
    of_limits: BTreeMap<Limit, Option<Mark>>,
}

impl EngineMarks {
    pub fn new(nodes: u64) -> Self {
        let row = Vec::from_iter((0..nodes).map(|_| (0, 0)));
        Self {
            sent: vec![row.clone(); row.len()],
            late: BTreeSet::new(),
            of_limits: BTreeMap::new(),
        }
    }

    /// Records that an answered command of a session will be sent again.
    pub fn sent_late(&mut self, session: u64, sequence: u64) {
        self.late.insert((session, sequence));
    }

    pub fn sent(&mut self, from: u64, to: u64, message: &Message, marks: &mut Marks) {
        marks.hit_if(matches!(message.body, Body::Forward { .. }), Mark::ProposalForwarded);
        if let Body::Append { entries, .. } = &message.body
            && let (Some(first), Some(last)) = (entries.first(), entries.last())
            && let Some(before) =
                self.sent.get_mut(position(from)).and_then(|row| row.get_mut(position(to)))
        {
            let term = message.envelope.term.0;
            marks.hit_if(before.0 == term && first.id.index.0 <= before.1, Mark::EntriesResent);
            *before = if before.0 == term {
                (term, before.1.max(last.id.index.0))
            } else {
                (term, last.id.index.0)
            };
        }
    }

    /// Counts the marks of an observation that is no event for triggers.
    pub fn observed(&mut self, node: u64, observation: &Observation, sight: &mut Sight) {
        let marks = &mut sight.marks;
        match *observation {
            Observation::SessionDeduplicated { session, sequence, .. } =>
                self.deduplicated(session.0, sequence, marks),
            Observation::LimitBound { limit } => self.limit_bound(limit, marks),
            Observation::Refused { reason } => {
                marks.hit_if(reason == Refusal::LeaderIsAlive, Mark::VoteRequestIgnored);
                marks.hit_if(reason == Refusal::JustStarted, Mark::GrantWithheldAfterStart);
            }
            Observation::ReadsServed { .. } => marks.hit(Mark::ReadConfirmedByRound),
            Observation::ForwardSettled { .. } => marks.hit(Mark::ForwardSettled),
            Observation::Batched { .. } => marks.hit(Mark::ProposalsBatched),
            Observation::Fetched { .. } => marks.hit(Mark::EntriesReadBack),
            Observation::RotFound { .. } => marks.hit(Mark::RotFoundByReading),
            Observation::ReadByLease { .. } => marks.hit(Mark::ReadByLease),
            Observation::ReadAtFollower { .. } => marks.hit(Mark::ReadAtFollower),
            Observation::Busy => marks.hit(Mark::Busy),
            Observation::QuorumLost { .. } => marks.hit(Mark::LeaderLostQuorum),
            Observation::LeaderDiskStalled { .. } => marks.hit(Mark::LeaderDiskStalled),
            Observation::CampaignWithheld { .. } => marks.hit(Mark::CampaignWithheld),
            Observation::CampaignOrdered { .. } => marks.hit(Mark::OperatorCampaigned),
            Observation::SessionsExpired { .. } => marks.hit(Mark::SessionExpired),
            Observation::SnapshotDropped { .. } => marks.hit(Mark::SnapshotDropped),
            Observation::Restored { .. }
                if sight.recovered.contains(&node) => marks.hit(Mark::RestoredFromSnapshot),
            Observation::Restored { .. } =>
                marks.hit_if(sight.disks.is_broken(node), Mark::DamageReplaced),
            // Only the checks care for these.
            Observation::FollowerLostEntries { .. }
            | Observation::Repaired { .. }
            | Observation::Admitted { .. }
            | Observation::StateLost { .. }
            | Observation::EntriesLost { .. }
            | Observation::ReplicasDiffer { .. }
            // A halt is judged when it happens. The others are warnings for operators.
            | Observation::MemberRefused { .. }
            | Observation::FolderRefused { .. }
            | Observation::FirstMembersKept
            | Observation::FoundingTakenOver { .. }
            | Observation::OtherFirstMembers { .. }
            | Observation::RenewalMissing { .. } => {}
            other => unreachable!("found {other:?}, expected an observation that the judge knows"),
        }
    }

    /// Records that a command of a session arrived again.
    fn deduplicated(&self, session: u64, sequence: u64, marks: &mut Marks) {
        marks.hit(Mark::CommandDeduplicated);
        marks.hit_if(self.late.contains(&(session, sequence)), Mark::LateDuplicateRefused);
    }

    /// Records that a limit begins to bind.
    fn limit_bound(&mut self, limit: Limit, marks: &mut Marks) {
        if let Some(mark) = *self.of_limits.entry(limit).or_insert_with(|| mark_of(limit)) {
            marks.hit(mark);
        }
    }
}

/// The mark of a limit has the same name, such as `sessions_bound` for `sessions_max`.
fn mark_of(limit: Limit) -> Option<Mark> {
    let name = limit.name().trim_end_matches("_max");
    [name, name.trim_end_matches("_bytes")]
        .into_iter()
        .find_map(|name| Mark::from_name(&format!("{name}_bound")))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// No scenario reaches the limit on answers: clients wait for few answers at once.
    #[test]
    fn every_limit_has_a_mark_except_one() {
        let without: Vec<_> =
            Limit::ALL.into_iter().filter(|limit| mark_of(*limit).is_none()).collect();
        assert_eq!(without, [Limit::SessionAnswers]);
    }
}
