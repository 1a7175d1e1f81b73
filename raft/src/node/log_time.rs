//! A leader writes the time into its log, so that unused sessions expire at every member alike.
//!
//! A member of the first release ignores these entries, and would apply commands that the others
//! refuse. So the first entry waits until every member is known to understand it.
//! Not here: the effect of such an entry ([`crate::applier`]).

use std::collections::BTreeSet;

use super::{Node, NodePhase};
use crate::applier::command::Command;
use crate::applier::{Applier, StateMachine};
use crate::core::role::Role;
use crate::core::{self, Core, Proposal};
use crate::process::{Effects, RequestId};
use crate::types::{LocalTime, LogIndex, NodeId, Term};

/// A leader writes this many entries within the life of an unused session.
const PARTS: u64 = 8;

/// The request of an entry that no client asked for.
pub(super) const NOBODY: RequestId = RequestId(u64::MAX);

/// The time of a leader's last entry, or of its election.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Written {
    term: Term,
    at: LocalTime,
    /// The end of the log after that entry.
    index: LogIndex,
}

impl<S: StateMachine> Node<S> {
    /// Promises that [`Self::meet_details`] is called for each member that is heard. A member that
    /// was not met yet may then run any release, so sessions do not begin to expire without it.
    /// Without this call such a member counts as up to date.
    pub fn expect_meetings(&mut self) {
        self.lacking.met.get_or_insert_with(BTreeSet::new);
    }

    /// Returns whether all members would close the same sessions. Releases that know details of
    /// members also know the log's time.
    fn all_know_time(&self, core: &Core) -> bool {
        if self.has_member_among(&self.lacking.details) {
            return false;
        }
        let Some(met) = &self.lacking.met else { return true };
        // If the time has begun, an earlier leader has met them all. A member that is down must not
        // stop it again.
        let has_begun = self.applier().is_some_and(|applier| applier.log_time_ns() > 0);
        let is_known = |node: &NodeId| *node == self.config.raft.me.node || met.contains(node);
        has_begun || core.membership().members().iter().all(is_known)
    }

    /// Proposes an entry with the time that has passed, if this node leads and it is due.
    #[inline(never)]
    pub(super) fn write_time(&mut self, now: LocalTime, out: &mut Effects<Self>) {
        let expiry_ns = self.config.raft.session_expiry_ns;
        let NodePhase::Running(running) = &mut self.phase else { return };
        if !matches!(running.core.role(), Role::Leader(_)) {
            return;
        }

        let (term, written) = (running.core.hard_state().term, running.written);
        if written.term != term || !running.seat.here().is_none_or(Applier::has_sessions) {
            running.written = Written { term, at: now, index: LogIndex(0) };
            return;
        }

        let passed_ns = now.0.saturating_sub(written.at.0);
        // One at a time, or a slow cluster would fall behind by these entries alone.
        let is_due = passed_ns >= expiry_ns / PARTS && written.index <= running.seat.applied();
        if is_due && self.core().is_some_and(|core| self.all_know_time(core)) {
            let command = Command::<&[u8]>::Time { passed_ns, expiry_ns }.encode();
            self.step(
                now,
                core::Input::Propose(
                    Proposal { ticket: NOBODY, command, may_forward: false }.into(),
                ),
                out,
            );
            if let NodePhase::Running(running) = &mut self.phase {
                running.written = Written { term, at: now, index: running.core.log().last().index };
            }
        }
    }
}
