//! Leadership transfer (thesis, §3.10), so that a machine can be stopped without an election
//! timeout.
//!
//! ```text
//!  the leader                                        the member that takes over
//!    takes commands as usual, and waits            catches up with the log, and applies it
//!    takes no more commands, and sends the rest ---->  has the whole log
//!    TakeOver ------------------------------------->  campaigns at once, without a pre-vote
//!                                                      RequestHandedVote ----> all voters
//! ```
//!
//! Clients wait only in the second part, and at most for the longest election timeout. Then the
//! leader takes commands again. The first part may take all the time that was given, unless the
//! member falls silent or its log does not grow.
//!
//! Voters ignore other candidates while they hear their leader, but not this one. The exception
//! holds for a single election. An order that arrives late is worth nothing, because the receiver
//! has heard a newer heartbeat round. So the leader repeats it until it gives up.
//!
//! A leader that removes itself takes no commands after that entry. So a quorum has its whole log
//! when the entry is committed, and one of them takes over.
//! Not here: the end of the first part (`readiness`), the election ([`super::election`]).

use thiserror::Error;

use super::role::{Leader, Role};
use super::{Core, Effect, Output, RequestError};
use crate::message::{Body, Envelope};
use crate::observation::Observation;
use crate::process::RequestId;
use crate::types::{IoId, LocalTime, LogIndex, NodeId};

/// A leadership transfer in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Handover {
    /// The request.
    pub ticket: RequestId,
    /// The member that takes over. If the request names none, the first one that is ready takes
    /// this place.
    pub to: NodeId,
    /// The end of the attempt.
    pub until: LocalTime,
}

/// The state of the leader's latest [`Handover`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Attempt {
    /// The member that the request names.
    named: Option<NodeId>,
    began_at: LocalTime,
    /// The last entry and the bytes of a snapshot that the best candidate has stored.
    stored: (LogIndex, u64),
    /// The last time at which that has grown, or was enough.
    advanced_at: LocalTime,
    /// The time from which commands are refused, once the successor is ready.
    paused_at: Option<LocalTime>,
}

/// The reason why a leadership transfer has failed.
#[doc(alias = "LeadershipTransferError")]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum HandoverError {
    /// Only another voter can lead.
    #[error("found node {0}, expected another member with a vote")]
    NoVoter(NodeId),
    /// A witness has no state machine.
    #[error("found node {0} as a witness, expected a member with a state machine")]
    Witness(NodeId),
    /// No other voter, or not the chosen one, has answered for an election timeout.
    #[error("found no other voter that answers, expected one")]
    Silent,
    /// Another leadership transfer is in flight.
    #[error("found another leadership transfer in progress, expected its end")]
    UnderWay,
    /// The member did not take over in time. It may lack entries or not have applied them, or
    /// messages get lost.
    #[error("node {0} did not take over in time")]
    TooLate(NodeId),
}

impl Core {
    /// Begins a leadership transfer, to the first member that is ready if none is named.
    #[cold]
    pub(super) fn on_transfer_leadership(
        &mut self,
        now: LocalTime,
        ticket: RequestId,
        to: Option<NodeId>,
        within_ns: u64,
        out: &mut impl Output,
    ) {
        self.end_long_wait(now, out);
        let hint = self.leader();
        let chosen = match &self.role {
            Role::Leader(leader) => self.successor(now, leader, to),
            _ => {
                return out.push(Effect::Refused {
                    ticket,
                    why: RequestError::NotLeader { leader: hint },
                });
            }
        };

        match chosen {
            Err(why) => out.push(Effect::NotHandedOver { ticket, why }),
            Ok(best) => {
                if let Role::Leader(leader) = &mut self.role {
                    leader.handover =
                        Some(Handover { ticket, to: best, until: now.plus_ns(within_ns) });
                }
                self.attempt =
                    Attempt { named: to, began_at: now, advanced_at: now, ..Attempt::default() };
                self.continue_transfer(now, out);
            }
        }
    }

    fn successor(
        &self,
        now: LocalTime,
        leader: &Leader,
        to: Option<NodeId>,
    ) -> Result<NodeId, HandoverError> {
        if leader.handover.is_some() {
            return Err(HandoverError::UnderWay);
        }
        if let Some(node) =
            to.filter(|node| *node == self.config.me.node || !self.membership().is_voter(*node))
        {
            return Err(HandoverError::NoVoter(node));
        }
        if let Some(node) = to.filter(|node| self.membership().is_witness(*node)) {
            return Err(HandoverError::Witness(node));
        }
        self.candidates(now, to).pop().ok_or(HandoverError::Silent)
    }

    /// The possible targets of a transfer: voters with a state that answer this leader, or only the
    /// named one. The most up-to-date one comes last.
    pub(super) fn candidates(&self, now: LocalTime, named: Option<NodeId>) -> Vec<NodeId> {
        let Role::Leader(leader) = &self.role else { return Vec::new() };
        let span_ns = self.config.timing.election_timeout_max_ns;
        let voters = leader.followers.iter().filter(|(node, progress)| {
            let is_meant = named.is_none_or(|named| named == *node);
            let can_lead =
                self.membership().is_voter(*node) && !self.membership().is_witness(*node);
            is_meant && can_lead && progress.heard_at.is_within_ns(span_ns, now)
        });
        let mut voters: Vec<_> = voters.map(|(node, progress)| (progress.matched, *node)).collect();
        voters.sort_unstable();
        voters.into_iter().map(|(_, node)| node).collect()
    }

    /// Returns whether this leader refuses commands, because a successor needs its whole log.
    #[inline]
    pub(super) fn holds_commands_back(&self) -> bool {
        let hands_over = matches!(&self.role, Role::Leader(Leader { handover: Some(_), .. }))
            && self.attempt.paused_at.is_some();
        hands_over
            || self.is_witness()
            || self.members.since > self.commit && !self.membership().is_voter(self.config.me.node)
    }

    /// Takes the next step of a leadership transfer, if this node leads.
    #[inline]
    pub(super) fn continue_transfer(&mut self, now: LocalTime, out: &mut impl Output) {
        if let Role::Leader(Leader { handover: Some(handover), .. }) = &self.role {
            if let Err(why) = self.hand_over(now, *handover, out) {
                self.abort_transfer(why, out);
            }
        } else if self.is_witness() {
            self.leave_to_replica(now, out);
        }
    }

    #[cold]
    fn hand_over(
        &mut self,
        now: LocalTime,
        mut handover: Handover,
        out: &mut impl Output,
    ) -> Result<(), HandoverError> {
        mutant!(self.config, TransferBlocksCommands, {
            if now < handover.until {
                self.attempt.paused_at = Some(now);
            }
        });
        let span_ns = self.config.timing.election_timeout_max_ns;
        if now >= handover.until
            || self.attempt.paused_at.is_some_and(|at| !at.is_within_ns(span_ns, now))
        {
            return Err(HandoverError::TooLate(handover.to));
        }

        if self.attempt.paused_at.is_none() {
            let Some(ready) = self.wait_until_ready(now, out)? else { return Ok(()) };
            (handover.to, self.attempt.paused_at) = (ready, Some(now));
            if let Role::Leader(leader) = &mut self.role {
                leader.handover = Some(handover);
            }
        }
        self.order_to_take_over(handover.to, out);
        Ok(())
    }

    /// The candidate that is ready, if there is one yet.
    fn wait_until_ready(
        &mut self,
        now: LocalTime,
        out: &mut impl Output,
    ) -> Result<Option<NodeId>, HandoverError> {
        let candidates = self.candidates(now, self.attempt.named);
        self.ask_if_ready(now, &candidates, out);
        let best = *candidates.last().ok_or(HandoverError::Silent)?;
        let Role::Leader(leader) = &self.role else { return Ok(None) };
        let stored = leader
            .progress(best)
            .map(|progress| (progress.matched, progress.shipment().map_or(0, |(_, bytes)| bytes)));
        if let Some(stored) =
            stored.filter(|stored| *stored != self.attempt.stored || self.has_stored_goal(best))
        {
            (self.attempt.stored, self.attempt.advanced_at) = (stored, now);
        }
        if !self.attempt.advanced_at.is_within_ns(self.config.timing.election_timeout_max_ns, now) {
            return Err(HandoverError::TooLate(best));
        }
        Ok(candidates.into_iter().rfind(|node| self.is_ready(*node)))
    }

    /// Returns whether a follower has this leader's whole log.
    pub(super) fn has_whole_log(&self, node: NodeId) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        leader.progress(node).is_some_and(|progress| progress.matched == self.log.last().index)
    }

    /// Tells a member to take over, if it has the whole log.
    pub(super) fn order_to_take_over(&mut self, to: NodeId, out: &mut impl Output) {
        if self.has_whole_log(to)
            && let Role::Leader(leader) = &mut self.role
            && let Some(session) = leader.progress(to).map(|progress| progress.session)
        {
            leader.lease.give_up();
            let round = leader.round;
            self.send(to, session, round, Body::TakeOver {}, IoId::NOTHING, out);
        }
    }

    fn abort_transfer(&mut self, why: HandoverError, out: &mut impl Output) {
        if let Role::Leader(leader) = &mut self.role
            && let Some(Handover { ticket, .. }) = leader.handover.take()
        {
            out.push(Effect::NotHandedOver { ticket, why });
        }
    }

    /// Aborts a leadership transfer for the next admin request, if its successor has not caught up
    /// in an election timeout.
    pub(super) fn end_long_wait(&mut self, now: LocalTime, out: &mut impl Output) {
        if let Role::Leader(Leader { handover: Some(handover), .. }) = &self.role
            && self.attempt.paused_at.is_none()
            && !self.attempt.began_at.is_within_ns(self.config.timing.election_timeout_max_ns, now)
        {
            self.abort_transfer(HandoverError::TooLate(handover.to), out);
        }
    }

    /// Tells a member to take over from a leader whose removal is committed. One that is not ready
    /// is still better than an election.
    pub(super) fn transfer_leadership_at_once(&mut self, now: LocalTime, out: &mut impl Output) {
        // Two members with an order would split the votes.
        let has_ordered = matches!(&self.role, Role::Leader(Leader { handover: Some(handover), .. })
            if self.attempt.paused_at.is_some() && self.has_whole_log(handover.to));
        let able = self.candidates(now, None).into_iter().filter(|node| self.has_whole_log(*node));
        if let Some(to) = able
            .max_by_key(|node| self.is_ready(*node))
            .filter(|_| !has_ordered && !self.is_witness())
        {
            self.order_to_take_over(to, out);
        }
    }

    /// The chosen member's side.
    #[cold]
    pub(super) fn on_take_over(&mut self, now: LocalTime, order: Envelope, out: &mut impl Output) {
        let Role::Follower(follower) = &self.role else { return };
        let is_new = follower.leader == Some(order.from.node) && order.round >= follower.round;
        if is_new && self.may_campaign(now) && self.membership().is_voter(self.config.me.node) {
            out.push(Effect::Observe(Observation::TookOver { term: self.hard.term }));
            self.campaign(now, true, out);
        }
    }

    /// Proceeds to wait for the successor, as a follower.
    #[cold]
    pub(super) fn leave_to_successor(&mut self) {
        if let Role::Leader(leader) = &mut self.role {
            self.handed = leader.handover.take().or(self.handed);
        }
    }

    /// Tells the operator who leads now, or that time is up.
    #[inline]
    pub(super) fn follow_successor(&mut self, now: LocalTime, out: &mut impl Output) {
        if self.handed.is_some() {
            self.report_leader(now, out);
        }
    }

    #[cold]
    fn report_leader(&mut self, now: LocalTime, out: &mut impl Output) {
        let (leader, me) = (self.leader(), self.config.me.node);
        let Some(Handover { ticket, to, .. }) =
            self.handed.take_if(|handed| leader.is_some() || now >= handed.until)
        else {
            return;
        };
        out.push(match leader {
            Some(leader) if leader != me => Effect::HandedOver { ticket, to: leader },
            Some(_) => Effect::NotHandedOver { ticket, why: HandoverError::TooLate(to) },
            None => Effect::Abandoned { ticket },
        });
    }

    /// Notes that the chosen member campaigns. This leadership is over.
    #[cold]
    pub(super) fn note_successor(&mut self, from: NodeId, out: &mut impl Output) {
        if let Role::Leader(leader) = &mut self.role
            && let Some(Handover { ticket, to, .. }) =
                leader.handover.take_if(|handover| handover.to == from)
        {
            out.push(Effect::HandedOver { ticket, to });
        }
    }
}
