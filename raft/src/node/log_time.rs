//! A leader writes the time into its log, so that unused sessions expire at every member alike.
//!
//! Not here: the effect of such an entry ([`crate::applier`]).

use super::{Node, NodePhase};
use crate::applier::command::Command;
use crate::applier::{Applier, StateMachine};
use crate::core::role::Role;
use crate::core::{self, Proposal};
use crate::process::{Effects, RequestId};
use crate::types::{LocalTime, LogIndex, Term};

/// A leader writes so many entries within the life of an unused session.
const PARTS: u64 = 8;

/// The request of an entry that no client asked for.
pub(super) const NOBODY: RequestId = RequestId(u64::MAX);

/// The time of a leader's last entry, or of its election.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Written {
    term: Term,
    at: LocalTime,
    /// The end of the log behind that entry.
    index: LogIndex,
}

impl<S: StateMachine> Node<S> {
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
        if passed_ns >= expiry_ns / PARTS && written.index <= running.seat.applied() {
            running.written.at = now;
            let command = Command::<&[u8]>::Time { passed_ns, expiry_ns }.encode();
            self.step(now, core::Input::Propose(Proposal { ticket: NOBODY, command, may_forward: false }.into()), out);
            if let NodePhase::Running(running) = &mut self.phase {
                running.written.index = running.core.log().last().index;
            }
        }
    }
}
