//! A leader whose own disk is stalled steps down.
//!
//! Heartbeats do not wait for the disk, so a leader with a stalled disk could keep its followers
//! for ever. Meanwhile it would hold everything in memory and, if it is needed for a quorum, commit
//! nothing (hashicorp/raft #503, #614; LogCabin #200).
//!
//! A disk is stalled if it has pending writes and has ended none for `timing.disk_stall`. The
//! leader then sends no more heartbeats and steps down in its term. A node with a stalled disk does
//! not campaign either, or it would keep winning. Its votes need no such rule, because none leaves
//! before it is durable.
//!
//! The rule measures progress, not speed. A disk with long syncs is slow but acceptable, as long as
//! one of them completes within each span. The parts of a longer job count too: making a segment
//! takes three syncs.
//!
//! The rule also holds if check-quorum is on, because a quorum of followers proves nothing about
//! this disk. A single voter steps down too, although no other node can lead. Otherwise its clients
//! would wait in vain, while its reads would look as if all were well.
//!
//! The check runs before each heartbeat round. Proposals and reads never postpone a round, so a
//! leader steps down at most one heartbeat interval after the span. A disk that *fails* ends the
//! leadership at once, and then stops the node ([`crate::node`]).
//! Not here: the next election ([`super::election`]).

use super::role::Role;
use super::{Core, Effect, Io, Output};
use crate::observation::Observation;
use crate::types::LocalTime;

#[doc(hidden)]
impl Core {
    /// True if the disk has pending writes and has completed none for too long.
    pub(super) fn disk_is_stalled(&self, now: LocalTime) -> bool {
        !self.io.is_idle() && !self.io.worked_at.is_within_ns(self.config.timing.disk_stall_ns, now)
    }

    /// Ends the leadership of a node whose disk is stalled. True if it did.
    pub(super) fn gives_way(&mut self, now: LocalTime, out: &mut impl Output) -> bool {
        let stalled = matches!(self.role, Role::Leader(_)) && self.disk_is_stalled(now);
        mutant!(self.config, StalledDiskIgnored, stalled = false);
        if stalled {
            out.push(Effect::Observe(Observation::LeaderDiskStalled { term: self.hard.term }));
            self.become_follower(now, None, out);
        }
        stalled
    }

    /// Ends a leadership or candidacy, which cannot succeed without a working disk.
    pub(super) fn on_disk_failed(&mut self, now: LocalTime, out: &mut impl Output) {
        if !matches!(self.role, Role::Follower(_)) {
            self.become_follower(now, None, out);
        }
        // Nobody will hear here who leads.
        self.handed
            .take()
            .into_iter()
            .for_each(|handed| out.push(Effect::Abandoned { ticket: handed.ticket }));
    }

    /// Notes that the disk has ended a write that is a part of a longer job, such as making a
    /// segment. Nothing more is durable yet, but the disk works.
    #[cold]
    pub fn disk_worked(&mut self, now: LocalTime) {
        if !self.io.is_idle() {
            self.io.worked_at = now;
        }
    }

    /// True if the node must not campaign because of its disk.
    pub(super) fn disk_forbids_campaign(&self, now: LocalTime) -> bool {
        mutant!(self.config, StalledDiskIgnored, return false);
        self.disk_is_stalled(now)
    }
}

impl Io {
    /// True if everything that was handed over is durable.
    pub(super) fn is_idle(&self) -> bool {
        self.durable == self.last
    }

    /// Runs before each input. An idle disk counts as one that works.
    pub(super) fn look(&mut self, now: LocalTime) {
        if self.is_idle() {
            self.worked_at = now;
        }
    }

    /// Runs after each input. The time is cleared while the disk is idle, so that a refused input
    /// leaves the core exactly as it was.
    pub(super) fn look_away(&mut self) {
        if self.is_idle() {
            self.worked_at = LocalTime(0);
        }
    }
}
