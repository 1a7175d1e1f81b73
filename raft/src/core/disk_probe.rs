//! A leader tests the disks of the voters before a step of a change relies on them.
//!
//! A voter whose disk hangs still answers heartbeats, and in an idle cluster it lacks nothing. A
//! step counts from the moment when it is appended. If its quorum needs that voter, nothing is
//! committed any more, and no later change can undo the step. So the leader first appends a no-op,
//! and takes the step when the voters that it needs have stored that entry.
//!
//! A probe that has taken longer than an election timeout proves little: a voter may have died
//! since it answered, and a leader that was paused takes old answers for new ones. So a second
//! probe follows. There is no third, because the voters may just be slow.
//! Not here: the steps ([`super::membership`]).

use std::iter::once;

use super::role::Leader;
use super::{Core, Output};
use crate::entry::Payload;
use crate::membership::Configuration;
use crate::types::{LocalTime, LogIndex, NodeId};

/// The no-op before the next step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct DiskProbe {
    index: LogIndex,
    since: LocalTime,
    is_second: bool,
}

#[doc(hidden)]
impl Core {
    /// Lets a leader test the voters' disks with a no-op before it changes the voters. By default,
    /// it only asks that they answer.
    pub const fn probe_disks(&mut self) {
        self.members.probes_disks = true;
    }

    /// Returns whether the disks must be tested before this step, or tested again.
    pub(super) fn needs_probe(&self, now: LocalTime, next: &Configuration) -> bool {
        let span_ns = self.config.timing.election_timeout_max_ns;
        if self
            .members
            .probe
            .is_some_and(|probe| probe.is_second || probe.since.is_within_ns(span_ns, now))
        {
            return false;
        }

        let members = self.membership();
        // A renewed voter has lost its disk, so the others are a quorum already.
        let is_renewed = |node: NodeId| {
            next.contains(node) && next.incarnation(node) != members.incarnation(node)
        };
        let changes =
            |node: &NodeId| members.is_voter(*node) != next.is_voter(*node) && !is_renewed(*node);

        // A leader without a vote must not wait. Its last probe was for all steps.
        let may_wait = members.is_voter(self.config.me.node);
        self.members.probes_disks
            && may_wait
            && members.voters().iter().chain(next.voters()).any(changes)
    }

    pub(super) fn begin_probe(&mut self, now: LocalTime, out: &mut impl Output) {
        self.append_as_leader(once(Payload::Noop), out);
        self.members.probe = Some(DiskProbe {
            index: self.log.last().index,
            since: now,
            is_second: self.members.probe.is_some(),
        });
        self.replicate(out);
    }

    /// Returns whether a probe is in flight, and has not yet taken longer than a working disk may.
    pub(super) fn is_probing(&self, now: LocalTime) -> bool {
        self.members
            .probe
            .is_some_and(|probe| probe.since.is_within_ns(self.config.timing.disk_stall_ns, now))
    }

    /// Returns whether a member has not stored the probe.
    pub(super) fn lacks_probe(&self, leader: &Leader, node: NodeId) -> bool {
        let stored = leader.progress(node).map_or(self.io.log.index, |progress| progress.matched);
        self.members.probe.is_some_and(|probe| stored < probe.index)
    }
}
