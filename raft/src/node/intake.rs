//! The requests of clients and operators on their way into a node.
//!
//! Not here: the answers (`answers`), which come later.

use bytes::{Bytes, BytesMut};

use super::request::{Refused, Reply, Request};
use super::{Effects, Node, NodePhase, Running};
use crate::applier::StateMachine;
use crate::applier::command::{Command, HEADER};
use crate::core::role::Role;
use crate::core::{self, Proposal, Proposals};
use crate::limit::Limit;
use crate::membership::ChangeError;
use crate::observation::Observation;
use crate::process::{Effect, RequestId};
use crate::types::LocalTime;

/// The commands of a batch share one allocation of at most this size. One of them may keep it alive
/// although the others were refused, and the log's cache counts only its own length.
const SHARED_BYTES_MAX: usize = 64 << 10;

impl<S: StateMachine> Node<S> {
    pub(super) fn on_request(
        &mut self,
        now: LocalTime,
        id: RequestId,
        request: Request,
        out: &mut Effects<Self>,
    ) {
        if let Some(proposal) = self.begin(now, id, request, &mut BytesMut::new(), out) {
            self.propose(now, proposal.into(), out);
        }
    }

    /// Handles requests that arrived together. All commands are proposed as one batch, after the
    /// other requests.
    pub(super) fn on_requests(
        &mut self,
        now: LocalTime,
        requests: Vec<(RequestId, Request)>,
        out: &mut Effects<Self>,
    ) {
        let lengths = requests.iter().map(|(_, request)| match request {
            Request::Command { command, .. } => HEADER + command.len(),
            _ => 0,
        });
        let if_it_fits = |sum, len| if sum + len <= SHARED_BYTES_MAX { sum + len } else { sum };
        let mut shared = BytesMut::with_capacity(lengths.fold(0, if_it_fits));

        let mut proposals = Vec::with_capacity(requests.len());
        for (id, request) in requests {
            proposals.extend(self.begin(now, id, request, &mut shared, out));
        }
        self.propose(now, Proposals::Many(proposals), out);
    }

    fn propose(&mut self, now: LocalTime, proposals: Proposals, out: &mut Effects<Self>) {
        self.step(now, core::Input::Propose(proposals), out);
        // Each command that may be forwarded was noted before the step. Only now is it known which
        // ones were not.
        if let NodePhase::Running(running) = &mut self.phase {
            running.waiting.withdraw_offers();
        }
    }

    /// Handles a client's request, or returns the proposal that it needs.
    fn begin(
        &mut self,
        now: LocalTime,
        id: RequestId,
        request: Request,
        shared: &mut BytesMut,
        out: &mut Effects<Self>,
    ) -> Option<Proposal> {
        // A member of an older release may elect another leader during a lease.
        let has_leases = !self.has_member_among(&self.lacking.changes);
        let NodePhase::Running(running) = &mut self.phase else {
            out.push(Effect::Reply { to: id, reply: Reply::Refused(Refused::NotReady) });
            return None;
        };

        let command = match request {
            Request::Campaign => {
                self.step(now, core::Input::Campaign { ticket: id }, out);
                return None;
            }
            Request::Snapshot => {
                match running.snapshots.order(id, running.seat.applied()) {
                    Some(reply) => out.push(Effect::Reply { to: id, reply }),
                    None => self.follow_up(now, out),
                }
                return None;
            }

            Request::LeaseQuery { query } if has_leases => {
                running.waiting.add_query(id, query);
                self.step(now, core::Input::LeaseRead { ticket: id }, out);
                return None;
            }
            Request::Query { query } | Request::LeaseQuery { query } => {
                running.waiting.add_query(id, query);
                self.step(now, core::Input::Read { ticket: id }, out);
                return None;
            }
            Request::FollowerQuery { query } => {
                // A leader of an older release does not know `RequestReadIndex`.
                let asks = running
                    .core
                    .leader()
                    .is_none_or(|leader| !self.lacking.details.contains(&leader));
                running.waiting.add_query(id, query);
                let input = if asks {
                    core::Input::FollowerRead { ticket: id }
                } else {
                    core::Input::Read { ticket: id }
                };
                self.step(now, input, out);
                return None;
            }

            Request::Members => {
                let (since, members) = running.core.present_members();
                out.push(Effect::Reply {
                    to: id,
                    reply: Reply::Members { since, members: members.clone() },
                });
                return None;
            }
            Request::Status => {
                out.push(Effect::Reply {
                    to: id,
                    reply: Reply::Status(Box::new(self.status(now))),
                });
                return None;
            }
            Request::WaitApplied { .. } => {
                out.push(Effect::Reply {
                    to: id,
                    reply: Reply::Answered { applied: self.applied(), output: Bytes::new() },
                });
                return None;
            }
            Request::ReadSnapshot { .. } => {
                out.push(Effect::Reply { to: id, reply: Reply::Refused(Refused::NoSnapshot) });
                return None;
            }

            Request::Change(change) => {
                match self.adapt(change) {
                    Err(node) => {
                        let why = ChangeError::OlderRelease(node);
                        out.push(Effect::Reply { to: id, reply: Reply::NotChanged(why) });
                    }
                    Ok(change) => self.step(now, core::Input::Change { ticket: id, change }, out),
                }
                return None;
            }
            Request::LocalQuery { query } => {
                match &mut self.answerable {
                    Some(answerable) => answerable.push((id, query)),
                    None => out.push(Effect::Reply { to: id, reply: running.answer(&query) }),
                }
                return None;
            }
            Request::HandOver { to, within_ns } => {
                let to = to.or_else(|| self.successor_of_this_release());
                self.step(now, core::Input::HandOver { ticket: id, to, within_ns }, out);
                return None;
            }

            Request::Register => Command::Register,
            Request::Command { session, sequence, first_outstanding, command } => {
                Command::Session { session, sequence, first_outstanding, command }
            }
        };

        let may_forward =
            self.config.raft.forward_proposals && running.may_forward(now, id, &command, out);
        Some(Proposal { ticket: id, command: command.encode_in(shared), may_forward })
    }
}

impl<S: StateMachine> Running<S> {
    /// True if a command may be forwarded to the known leader. The waiting client is then noted.
    ///
    /// This holds only for commands of a session. Their session and sequence number identify them
    /// in the log, and they take effect once, however often they are repeated. Neither is true of a
    /// registration.
    fn may_forward(
        &mut self,
        now: LocalTime,
        ticket: RequestId,
        command: &Command,
        out: &mut Effects<Node<S>>,
    ) -> bool {
        let Command::Session { session, sequence, .. } = *command else {
            return false;
        };
        if self.core.is_witness() {
            return false; // It would not learn the outcome.
        }
        if !matches!(self.core.role(), Role::Follower(follower) if follower.leader.is_some()) {
            return false;
        }
        if self.waiting.forwards() >= self.forwards_max {
            if self.bound.note(Limit::Forwards) {
                out.observe(Observation::LimitBound { limit: Limit::Forwards });
            }
            return false;
        }

        self.bound.release(Limit::Forwards);
        self.waiting.offer(now, session, sequence, ticket);
        true
    }
}
