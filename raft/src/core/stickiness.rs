//! Leader stickiness (thesis, §4.2.3 and §6.4.1): a node ignores requests for votes while its
//! leader is alive.
//!
//! The node ignores requests for votes and pre-votes, and also the terms in them. So a member that
//! was partitioned, or removed without knowing it, cannot depose a working leader. A leader also
//! ignores the answers of a node that it has removed, because they may contain a later term, too.
//! So may the requests of a candidate with a damaged log for its entries. *Alive* means heard
//! within the shortest election timeout; for the leader itself, that it heard from a quorum within
//! that time. Requests of the leader itself are not ignored: it has stepped down or restarted, so
//! there is no leader to wait for.
//!
//! A node that has just started does not know which leader it heard before. So it grants no votes
//! for one shortest election timeout of its own clock. Leases ([`super::lease`]) rely on this: a
//! lease must not end because a voter restarted. Nor must it end because a voter learnt of a higher
//! term, so the voter stays bound to the leader that it had heard before.
//!
//! The first boot of a node needs no such pause, because no earlier boot can have heard a leader.
//! An empty disk would not prove a first boot. Answers to heartbeats do not wait for the disk, so a
//! node may have confirmed a leader and lost every trace of it in a power failure.
//!
//! Not here: the decision about a request that is not ignored ([`super::pre_vote`],
//! [`super::election`]).

use super::Core;
use super::role::Role;
use crate::message::{Body, Claim, Envelope};
use crate::observation::Refusal;
use crate::process::Boot;
use crate::types::{LocalTime, NodeId};

/// The time from which a starting node may grant votes to others.
pub(super) const fn grants_from(boot: Boot, election_timeout_min_ns: u64) -> LocalTime {
    if boot.number.0 <= 1 { boot.now } else { boot.now.plus_ns(election_timeout_min_ns) }
}

impl Core {
    /// The reason to ignore a request for a vote, if there is one.
    ///
    /// A request of an earlier term is never ignored. It does no harm, and its sender must learn
    /// the present term. Otherwise it would ask in vain for ever.
    pub(super) fn ignores(
        &self,
        now: LocalTime,
        asked: &Envelope,
        body: &Body,
        claim: Claim<'_>,
    ) -> Option<Refusal> {
        let has_later_term = asked.term > self.hard.term;
        let is_answer_of_removed =
            || self.has_removed(asked.from.node) && body.told_if_late().is_none();

        match claim {
            _ if asked.term < self.hard.term => None,
            Claim::MayVote => self
                .is_bound(now, asked.from.node)
                .or_else(|| self.is_hopeless_stranger(now, asked, body)),
            _ if has_later_term && matches!(body, Body::RequestEntries { .. }) => {
                self.is_bound(now, asked.from.node)
            }
            _ if has_later_term && is_answer_of_removed() => {
                self.leader_is_alive(now).then_some(Refusal::LeaderIsAlive)
            }
            _ => None,
        }
    }

    /// Refuses a candidate that is not a member, and whose log is too old for this node's vote.
    /// Without pre-votes, a removed node could otherwise raise the term faster than the members
    /// elect a leader.
    ///
    /// Members with shorter logs do take that candidate's terms. So a node whose last campaign was
    /// stale takes them too, until its next campaign. Otherwise that one would be stale again.
    fn is_hopeless_stranger(
        &self,
        now: LocalTime,
        asked: &Envelope,
        body: &Body,
    ) -> Option<Refusal> {
        let is_behind = matches!(body, Body::RequestVote { last } if *last < self.log.last());
        let is_stranger =
            !self.config.elections.pre_vote && !self.membership().contains(asked.from.node);
        let was_stale = now < self.outrun_until;
        (is_behind && is_stranger && asked.term > self.hard.term && !was_stale)
            .then_some(Refusal::UnknownSender)
    }

    /// Returns whether this node leads, and the other one is no longer a member.
    pub(super) fn has_removed(&self, node: NodeId) -> bool {
        matches!(self.role, Role::Leader(_)) && !self.membership().contains(node)
    }

    /// The reason why the node may not vote for this candidate, whatever the candidate's log. The
    /// candidate may be the node itself.
    pub(super) fn is_bound(&self, now: LocalTime, candidate: NodeId) -> Option<Refusal> {
        if now < self.grants_from {
            return Some(Refusal::JustStarted);
        }
        let span_ns = self.config.timing.election_timeout_min_ns;
        let relies = |(leader, heard_at): (NodeId, LocalTime)| {
            leader != candidate && heard_at.is_within_ns(span_ns, now)
        };
        let has_other_leader = self.leader() != Some(candidate) && self.leader_is_alive(now);
        let backs_older_lease = self.heard_before.is_some_and(relies);
        (has_other_leader || backs_older_lease).then_some(Refusal::LeaderIsAlive)
    }

    fn leader_is_alive(&self, now: LocalTime) -> bool {
        let span_ns = self.config.timing.election_timeout_min_ns;
        match &self.role {
            Role::Follower(follower) => {
                follower.leader.is_some() && follower.heard_at.is_within_ns(span_ns, now)
            }
            // A node that wants to campaign has already waited long enough for its former leader.
            Role::PreCandidate(_) if mutant!(self.config, PreCandidateStaysSticky) => true,
            Role::PreCandidate(_) | Role::Candidate(_) => false,
            Role::Leader(_) if mutant!(self.config, LeaderNotSticky) => false,
            Role::Leader(leader) => self.quorum_heard_at(leader).is_within_ns(span_ns, now),
        }
    }
}
