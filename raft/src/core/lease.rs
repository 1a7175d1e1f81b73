//! Reads by lease (thesis, §6.4.1): a leader that a quorum has just heard answers without asking
//! again.
//!
//! A node that hears a leader grants no other node its vote for the shortest election timeout,
//! whatever term it learns of meanwhile, and also after a restart ([`super::stickiness`]). So
//! nobody else can lead for that time. The lease counts from the moment when the leader *sent* the
//! round that the quorum has answered, on the leader's own clock.
//!
//! Clocks differ. Each one may be faster or slower than true time by `Config::clock_drift_ppm`, and
//! the lease is shorter by the largest difference between two of them. Reads may be stale if a
//! clock drifts more, or stops in a paused virtual machine.
//!
//! A leader that has told a member to take over has no lease for the rest of its term. That message
//! may arrive late, and the member then campaigns unless it knows of a later round. It forgets such
//! rounds when it restarts.
//!
//! Not here: reads that wait for a round ([`super::read`]).

use std::collections::VecDeque;

use super::role::{Leader, Role};
use super::{Core, Effect, Output};
use crate::observation::Observation;
use crate::process::RequestId;
use crate::types::LocalTime;

/// The number of unanswered rounds whose times are kept. The oldest one is dropped, because it
/// would give the shortest lease.
const ROUNDS_MAX: usize = 64;

/// A leader's knowledge about its lease.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lease {
    /// The rounds that no quorum has answered, with the times at which they began.
    sent: VecDeque<(u64, LocalTime)>,
    /// The beginning of the latest round that a quorum has answered.
    from: Option<LocalTime>,
    /// True if a member was told to take over.
    is_given_up: bool,
}

impl Lease {
    /// Notes a round that begins.
    #[inline]
    pub(super) fn asked(&mut self, round: u64, now: LocalTime) {
        if self.sent.len() == ROUNDS_MAX {
            self.sent.pop_front();
        }
        self.sent.push_back((round, now));
    }

    /// Notes that a quorum has answered a round.
    #[inline]
    pub(super) fn confirmed(&mut self, round: u64) {
        while let Some((_, at)) = self.sent.pop_front_if(|(sent, _)| *sent <= round) {
            self.from = Some(at);
        }
    }

    /// Notes that a member was told to take over.
    pub(super) const fn give_up(&mut self) {
        self.is_given_up = true;
    }
}

impl Core {
    /// Answers a read at once if the lease holds, or like any other read.
    pub(super) fn on_lease_read(
        &mut self,
        now: LocalTime,
        ticket: RequestId,
        out: &mut impl Output,
    ) {
        match &self.role {
            Role::Leader(leader) if self.has_lease(now, leader) => {
                out.push(Effect::Observe(Observation::ReadByLease { index: self.commit }));
                out.push(Effect::ReadReady { ticket, index: self.commit });
            }
            _ => self.on_read(now, ticket, out),
        }
    }

    fn has_lease(&self, now: LocalTime, leader: &Leader) -> bool {
        let Lease { from, is_given_up, .. } = &leader.lease;
        let is_unexpired = from.is_some_and(|from| from.is_within_ns(self.lease_ns(), now));
        let knows_all_commits = self.commit >= leader.term_start;
        mutant!(self.config, LeaseDuringTransfer, return is_unexpired && knows_all_commits);

        // Voters elect the target of a transfer although they still hear this leader.
        let may_have_successor = leader.handover.is_some() || *is_given_up;
        is_unexpired && knows_all_commits && !may_have_successor && !self.is_witness()
    }

    /// The length of a lease on this clock.
    fn lease_ns(&self) -> u64 {
        let drift = u64::from(self.config.clock_drift_ppm.min(1_000_000));
        mutant!(self.config, LeaseIgnoresDrift, drift = 0);
        let scaled =
            u128::from(self.config.timing.election_timeout_min_ns) * u128::from(1_000_000 - drift);
        u64::try_from(scaled / u128::from(1_000_000 + drift)).unwrap_or_default()
    }
}
