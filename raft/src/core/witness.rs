//! Voters without a state machine (thesis, §11.7.2).
//!
//! A witness votes, and keeps the last part of the log. So a cluster of two replicas and a witness
//! continues if one of the three is lost, with the disks and the work of two.
//!
//! After such a loss, only the witness may have the last entries. Then nobody else can be elected.
//! So the witness leads, takes no commands, and sends its log to the others. The first one that has
//! the whole log takes over, as in a [leadership transfer](super::handover). The witness adds no
//! entry, not even a no-op. So a replica that comes back with the same log can be elected as well.
//!
//! A snapshot for a witness has no state, and a snapshot of a witness helps nobody else. So a
//! witness keeps each entry until every quorum has a replica with it. The heartbeats of a witness's
//! replication session name no later commit than that. If there is a later one, a second heartbeat
//! with the session 0 names it.
//!
//! A full or damaged disk may still cost a witness such entries. A replica that lacks them must
//! then wait for another replica. The witness steps down after some time and lets others try.
//! Not here: the sets of members ([`crate::membership`]), the state machine that is left out
//! ([`crate::applier`]).

use super::role::Role;
use super::{Core, Output, quorum};
use crate::membership::Configuration;
use crate::message::Envelope;
use crate::types::{LocalTime, LogId, LogIndex, NodeId};

/// The state that only a witness needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Witness {
    /// The last entry that a replica of every quorum has, as far as leaders have told this boot.
    replicated: LogIndex,
    /// The replica that was last told to take over, and the time of its first order.
    ordered: Option<(NodeId, LocalTime)>,
}

/// A witness leads for this many of the longest election timeouts.
const TIMEOUTS: u64 = 4;

#[doc(hidden)]
impl Core {
    /// True if this node is a witness by its log, committed or not, or was one when it was removed.
    /// It may still be needed as a leader then.
    #[inline]
    #[must_use]
    pub fn is_witness(&self) -> bool {
        self.members.is_witness(self.config.me.node)
    }

    /// True if the log's members are from before this node's incarnation. It may be another kind of
    /// member than they say.
    pub(crate) fn is_ahead_of_members(&self) -> bool {
        self.members.incarnation(self.config.me.node) < self.config.me.incarnation
    }

    /// True for a witness that has led for long, and nobody has taken over.
    #[inline]
    pub(super) fn is_useless(&self) -> bool {
        self.is_witness() && self.has_led_for_long()
    }

    /// Counts heartbeats, because a witness sends no other rounds.
    #[cold]
    fn has_led_for_long(&self) -> bool {
        let timing = &self.config.timing;
        let rounds = timing.election_timeout_max_ns.saturating_mul(TIMEOUTS)
            / timing.heartbeat_interval_ns.max(1);
        matches!(&self.role, Role::Leader(leader) if leader.round > rounds)
    }

    /// Lets another voter take over that has the whole log, if this leader is a witness. Such
    /// voters take turns, because one may be unable to lead. A turn lasts for an election timeout:
    /// replicas that campaign together split the votes.
    #[cold]
    pub(super) fn leave_to_replica(&mut self, now: LocalTime, out: &mut impl Output) {
        let span_ns = self.config.timing.election_timeout_min_ns;
        if !self.witness.ordered.is_some_and(|(_, at)| at.is_within_ns(span_ns, now)) {
            let before = self.witness.ordered.map(|(node, _)| node);
            let able =
                self.candidates(now, None).into_iter().filter(|node| self.has_whole_log(*node));
            let Some(next) = able.min_by_key(|node| (Some(*node) <= before, *node)) else { return };
            self.witness.ordered = Some((next, now));
        }
        if let Some((to, _)) =
            self.witness.ordered.filter(|(to, _)| !self.candidates(now, Some(*to)).is_empty())
        {
            self.order_to_take_over(to, out);
        }
    }

    /// The last entry that this leader knows to be on a replica of every quorum.
    #[inline]
    pub(super) fn replicated_without_witnesses(&self) -> LogIndex {
        let (since, members) = self.present_members();
        let replicated = self.replicated_among(members);
        // A change that is not committed may be lost with this leader.
        if since > self.commit {
            replicated.min(self.replicated_among(self.members_at(self.commit)))
        } else {
            replicated
        }
    }

    #[inline]
    fn replicated_among(&self, members: &Configuration) -> LogIndex {
        let Role::Leader(leader) = &self.role else { return LogIndex(0) };
        if !members.has_witnesses() {
            return self.commit;
        }

        let stored = |node: NodeId| match leader.progress(node) {
            _ if members.is_witness(node) => LogIndex(0),
            Some(progress) => progress.matched,
            None => self.io.log.index,
        };

        // The voters that have least are the worst quorum, and the best of them decides.
        let of_worst_quorum = |voters: &[NodeId]| {
            let mut stored: Vec<LogIndex> = voters.iter().copied().map(stored).collect();
            stored.sort_unstable();
            stored.get(quorum::majority(voters.len()) - 1).copied()
        };
        [members.voters(), members.outgoing()]
            .into_iter()
            .filter_map(of_worst_quorum)
            .min()
            .unwrap_or_default()
    }

    /// Returns whether a member is a witness, or stays one if a change that is not committed is
    /// lost.
    pub(super) fn may_be_witness(&self, node: NodeId) -> bool {
        self.membership().is_witness(node) || self.members_at(self.commit).is_witness(node)
    }

    /// Notes the commit index in a heartbeat of a replication session, unless that was refused.
    #[inline]
    pub(super) fn note_replicated(&mut self, heartbeat: &Envelope, commit: LogIndex) {
        if heartbeat.session != 0 && self.leader() == Some(heartbeat.from.node) {
            self.witness.replicated = self.witness.replicated.max(commit);
        }
    }

    /// The index after which a witness must keep its log, because replicas may lack these entries.
    /// `None` on a replica.
    #[must_use]
    pub fn kept_for_replicas(&self) -> Option<LogIndex> {
        mutant!(self.config, WitnessPurgesEarly, return None);
        self.is_witness().then_some(self.witness.replicated)
    }

    /// The last entry of the snapshot for a follower. That of a witness is made from the log and
    /// the members at that entry. A leader that has started from a database may offer replicas an
    /// older file, whose members it does not know.
    pub(super) fn snapshot_for(&self, follower: NodeId) -> LogId {
        let known = self.members.known_from().min(self.commit);
        let is_too_old = (LogIndex(1)..known).contains(&self.snapshot.index)
            && self.membership().is_witness(follower);
        is_too_old.then(|| self.log.id_at(known)).flatten().unwrap_or(self.snapshot)
    }

    /// Returns whether a follower can use the snapshots of this leader.
    pub(super) fn has_snapshot_for(&self, follower: NodeId) -> bool {
        if self.membership().is_witness(follower) {
            // Only a committed change is certain to make it a witness.
            return self.members_at(self.commit).is_witness(follower);
        }
        !self.is_witness()
    }
}
