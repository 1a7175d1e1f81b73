//! The limits on a node that has lost entries, or that must not bootstrap a cluster.
//!
//! Raft relies on each voter to remember what it has acknowledged. A drive may lose its last batch
//! nevertheless. As soon as the node learns of a committed entry that it lacks for such a reason,
//! it votes as if it still had that entry, and it does not campaign. Each rightful leader has the
//! entry, so this keeps nobody from being elected who may be.
//! Not here: noticing such a loss (`node/identity`, [`super::following`]); the leader's side
//! ([`super::replication`]).

use super::membership::Members;
use super::role::Role;
use super::{Core, Effect, Output};
use crate::membership::Configuration;
use crate::observation::Observation;
use crate::types::{BootNumber, Incarnation, LocalTime, LogId, LogIndex, NodeId};

/// The knowledge of a node about entries that its log should have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Losses {
    /// A log that ends before this is not fit to lead.
    floor: LogId,
    /// The present term, and the last entry that its leader has called both acknowledged and
    /// committed.
    pub(super) acknowledged: LogId,
    /// True while an empty log must not lead, because other nodes have other first members.
    may_not_bootstrap: bool,
}

#[doc(hidden)]
impl Core {
    /// Returns whether a log that ends in `last` may lead, for all that this node knows beside its
    /// own log.
    pub(super) fn is_fit_to_lead(&self, last: LogId) -> bool {
        last >= self.losses.floor && !(self.losses.may_not_bootstrap && last.index == LogIndex(0))
    }

    /// Returns whether this node does not campaign, and refuses candidates with a log like its own,
    /// until it has more entries.
    #[must_use]
    pub fn awaits_entries(&self) -> bool {
        !self.is_fit_to_lead(self.log.last())
    }

    /// Notes an entry that is committed.
    pub(crate) fn know_committed(&mut self, committed: LogId) {
        self.losses.floor = self.losses.floor.max(committed);
    }

    /// Notes a committed entry that this node once had. Reports a loss if the log ends before it.
    #[cold]
    pub(crate) fn know_own_past(&mut self, committed: LogId, out: &mut impl Output) {
        let last = self.log.last();
        if last < committed {
            if last >= self.losses.floor {
                out.push(Effect::Observe(Observation::EntriesLost {
                    last: last.index,
                    had: committed.index,
                }));
            }
            self.know_committed(committed);
        }
    }

    /// Reports a loss if an entry must be replaced that this node has acknowledged to its leader.
    #[cold]
    pub(super) fn note_conflict(&self, index: LogIndex, out: &mut impl Output) {
        let LogId { term, index: had } = self.losses.acknowledged;
        if term == self.hard.term && index <= had && self.log.last() >= self.losses.floor {
            out.push(Effect::Observe(Observation::EntriesLost { last: index.prev(), had }));
        }
    }

    /// Forbids or allows that an empty log leads.
    pub(crate) const fn forbid_bootstrap(&mut self, forbids: bool) {
        self.losses.may_not_bootstrap = forbids;
    }

    /// Replaces the first members of a node that has no entry.
    #[cold]
    pub(crate) fn replace_first_members(
        &mut self,
        now: LocalTime,
        first: &Configuration,
        out: &mut impl Output,
    ) {
        debug_assert!(self.log.last().index == LogIndex(0), "entries belong to a founding");
        if !matches!(self.role, Role::Follower(_)) {
            self.become_follower(now, None, out);
        }
        let probes_disks = self.members.probes_disks;
        self.members = Members::of(&self.log, first);
        self.members.probes_disks = probes_disks;
        self.config.membership = first.clone();
    }

    /// Lets all messages bear this number in place of the boot's.
    pub(crate) const fn sign_with(&mut self, tag: BootNumber) {
        self.signature = tag;
    }

    /// The latest incarnation of this node that its settings or its log name.
    pub(crate) fn own_incarnation(&self) -> Incarnation {
        self.config.me.incarnation.max(self.members.incarnation(self.config.me.node))
    }

    /// Returns whether this node may vote as the incarnation that is asked. A voter has the entry
    /// that began its incarnation, because it had to catch up before it got its vote. A folder
    /// without that entry is an earlier one.
    pub(super) fn may_vote_as(&self, asked: Incarnation) -> bool {
        asked <= self.own_incarnation() || self.log.has_lost_members()
    }

    /// Returns whether the log renews a member, and gives it a later incarnation than `since`. A
    /// member that is removed and added again gets a later one as well, but it may keep its folder.
    /// The first members count only if they are `first_is_true`.
    pub(crate) fn has_renewed(
        &self,
        node: NodeId,
        since: Incarnation,
        first_is_true: bool,
    ) -> bool {
        let before =
            self.members.before.iter().filter(|(index, _)| first_is_true || *index > LogIndex(0));
        let all = before.map(|(_, members)| members).chain([&self.members.current]);
        let renews = |(before, after): (&Configuration, &Configuration)| {
            before.contains(node) && after.incarnation(node) > before.incarnation(node).max(since)
        };
        !self.log.has_lost_members() && all.clone().zip(all.skip(1)).any(renews)
    }
}
