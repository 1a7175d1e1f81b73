//! Check-quorum (thesis, §6.2): a leader that hears from no quorum for an election timeout steps
//! down.
//!
//! Such a leader can commit nothing, but its clients would wait for it, and followers that still
//! hear it would keep following it. When it steps down, it stays in its term, in which it has voted
//! for itself. It refuses the reads that wait, and the outcome of its proposals is unknown.
//!
//! The span is the *longest* election timeout. By then, nodes that do not hear the leader have
//! campaigned. A shorter span would depose leaders over a few lost heartbeats.
//!
//! Only an answer to a new heartbeat round counts as hearing from a follower. A repeated or late
//! answer proves nothing about the present. Other messages, such as requests for votes, do not
//! prove that the follower hears the leader.
//!
//! The leader counts itself while its own disk is idle or completes writes. In a cluster of one or
//! two, the leader is needed for a quorum, so with a stalled disk it cannot commit anything either.
//! (If it is not needed, its disk may be slow for longer: [`super::own_disk`].)
//!
//! The check runs when a heartbeat round is due, so it needs no timer of its own.
//! Not here: the next election ([`super::election`]).

use super::role::{Leader, Role};
use super::{Core, Effect, Output, quorum};
use crate::observation::Observation;
use crate::types::LocalTime;

impl Core {
    /// A leader's timer: a heartbeat round, or the end of its leadership.
    pub(super) fn on_heartbeat_timeout(&mut self, now: LocalTime, out: &mut impl Output) {
        if self.is_useless() {
            self.become_follower(now, None, out);
        } else if self.has_lost_quorum(now) {
            out.push(Effect::Observe(Observation::QuorumLost { term: self.hard.term }));
            self.become_follower(now, None, out);
        } else {
            self.start_round(now, out);
        }
    }

    fn has_lost_quorum(&self, now: LocalTime) -> bool {
        let Role::Leader(leader) = &self.role else {
            return false;
        };
        let span_ns = self.config.timing.election_timeout_max_ns;
        self.config.elections.check_quorum
            && !self.quorum_heard_at(leader).is_within_ns(span_ns, now)
    }

    /// The latest time at or after which every member of some quorum was heard.
    pub(super) fn quorum_heard_at(&self, leader: &Leader) -> LocalTime {
        let me = self.config.me.node;
        let heard_at = quorum::reached_beyond(self.membership(), 0, |node| {
            if node == me {
                self.io.worked_at.0
            } else {
                leader.progress(node).map_or(0, |progress| progress.heard_at.0)
            }
        });
        LocalTime(heard_at.unwrap_or(0))
    }
}
