//! Voters without a state machine (thesis, §11.7.2).
//!
//! A witness votes, and keeps the last part of the log. So a cluster of two replicas and a witness goes on if one of the three
//! is lost, with the disks and the work of two.
//!
//! After such a loss, only the witness may have the last entries. Then nobody else can be elected. So the witness leads, takes no
//! commands, and sends its log to the others. The first one that has the whole log takes over, as in a [handover](super::handover).
//! The witness adds no entry, not even a no-op. So a replica that comes back with the same log can be elected as well.
//!
//! A snapshot for a witness has no state, and a snapshot of a witness helps nobody else. So a replica that is further behind
//! than the witness's log reaches must wait for another replica. The witness steps down after some time and lets others try.
//! Not here: the sets of members ([`crate::membership`]), the state machine that is left out ([`crate::applier`]).

use super::progress::Progress;
use super::role::Role;
use super::{Core, Output};
use crate::message::Body;
use crate::types::{IoId, LocalTime, NodeId};

/// A witness leads for so many of the longest election timeouts.
const TIMEOUTS: u64 = 4;

impl Core {
    /// True if this node is a witness by its log, committed or not, or was one when it was removed. It may still be needed as a
    /// leader then.
    #[inline]
    #[must_use]
    pub fn is_witness(&self) -> bool {
        self.members.is_witness(self.config.me.node)
    }

    /// True if the log's members are from before this node's incarnation. It may be another kind of member than they say.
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
        let rounds = timing.election_timeout_max_ns.saturating_mul(TIMEOUTS) / timing.heartbeat_interval_ns.max(1);
        matches!(&self.role, Role::Leader(leader) if leader.round > rounds)
    }

    /// Lets another voter take over that has the whole log, if this leader is a witness. Such voters take turns, because one may be
    /// unable to lead.
    #[cold]
    pub(super) fn leave_to_replica(&mut self, now: LocalTime, out: &mut impl Output) {
        let Role::Leader(leader) = &self.role else { return };
        let is_ready = |(node, progress): &&(NodeId, Progress)| {
            progress.matched == self.log.last().index && self.successor(now, leader, Some(*node)).is_ok()
        };
        let ready: Vec<_> = leader.followers.iter().rev().filter(is_ready).collect();
        let turn = leader.round.checked_rem(ready.len() as u64).and_then(|turn| usize::try_from(turn).ok());
        if let Some((to, progress)) = turn.map(|turn| ready[turn]) {
            self.send(*to, progress.session, leader.round, Body::TakeOver {}, IoId::NOTHING, out);
        }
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
