//! The commit rule: the index that the leader may declare committed (paper, §5.3 and §5.4.2).
//!
//! Not here: the progress of the followers ([`super::progress`]); applying ([`crate::node`]).

use super::role::{Leader, Role};
use super::{Core, Effect, Output, quorum};
use crate::observation::Observation;
use crate::types::LogIndex;

#[doc(hidden)]
impl Core {
    /// Commits the entries that are durable on a quorum, the leader's own disk included.
    pub(super) fn advance_commit(&mut self, out: &mut impl Output) {
        let Role::Leader(leader) = &self.role else {
            return;
        };
        let replicated = self.replicated(leader);
        if replicated > self.commit && self.may_commit(replicated) {
            self.commit_to(replicated, out);
        }
    }

    /// The last index that is durable on a quorum, or the commit index if there is no later one.
    fn replicated(&self, leader: &Leader) -> LogIndex {
        mutant!(self.config, HalfCommits | LeaderCountsUnsynced, return self.median(leader));
        mutant!(self.config, LearnersCommit | RemovedLeaderCounts, {
            if let Some(replicated) = self.replicated_with_strangers(leader) {
                return replicated;
            }
        });

        // Most acknowledgements complete no quorum, which this cheap count shows.
        let followers = leader.followers.iter();
        let copies = followers.filter(|(_, progress)| progress.matched > self.commit).count()
            + usize::from(self.io.log.index > self.commit);
        if copies < quorum::majority(self.membership().voters().len()) {
            return self.commit;
        }

        // The leader sends entries before its own fsync, so it counts only its durable ones.
        // Otherwise A could commit an entry that only B has stored, lose its power, and elect C.
        let reached = |node| {
            if node == self.config.me.node {
                self.io.log.index.0
            } else {
                leader.progress(node).map_or(0, |progress| progress.matched.0)
            }
        };
        quorum::reached_beyond(self.membership(), self.commit.0, reached)
            .map_or(self.commit, LogIndex)
    }

    /// Returns whether replicas may be counted for this entry. That is unsafe for an entry of an
    /// earlier term (paper, figure 8):
    ///
    /// 1. A appends `x` in term 2, and crashes.
    /// 2. C appends `y` at the same index in term 3, and crashes.
    /// 3. A leads term 4, and copies `x` to B. A quorum has `x` now.
    /// 4. A crashes. B elects C, whose last term is higher, and C overwrites `x`.
    ///
    /// If B also has an entry of term 4, it refuses C. So `x` is committed together with that
    /// entry.
    fn may_commit(&self, replicated: LogIndex) -> bool {
        mutant!(self.config, CommitOldTerm, return true);
        self.log.term_at(replicated) == Some(self.hard.term)
    }

    /// Total length of the payloads after the commit index. The call visits each of these entries.
    pub(crate) fn uncommitted_bytes(&self) -> u64 {
        (self.commit.0 + 1..=self.log.last().index.0)
            .map(|index| self.log.payload_bytes(LogIndex(index)))
            .sum()
    }

    /// Notes the payload bytes that are committed and not applied. A leader admits fewer commands
    /// meanwhile.
    pub const fn note_unapplied(&mut self, bytes: u64) {
        self.unapplied_bytes = bytes;
    }

    /// Raises the commit index; never lowers it, and never past the log's end.
    pub(super) fn commit_to(&mut self, index: LogIndex, out: &mut impl Output) {
        assert!(
            index <= self.log.last().index,
            "commit {index} is in the log, which ends at {}",
            self.log.last()
        );
        mutant!(self.config, CommitGoesBack, {
            if index < self.commit {
                self.commit = index;
                out.push(Effect::Observe(Observation::Committed { term: self.hard.term, index }));
            }
        });
        if index <= self.commit {
            return;
        }

        if let Role::Leader(leader) = &mut self.role {
            leader.uncommitted_bytes = (self.commit.0 + 1..=index.0)
                .map(|i| self.log.payload_bytes(LogIndex(i)))
                .fold(leader.uncommitted_bytes, u64::saturating_sub);
        }
        self.commit = index;
        out.push(Effect::Observe(Observation::Committed { term: self.hard.term, index }));
    }
}
