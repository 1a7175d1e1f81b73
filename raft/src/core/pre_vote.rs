//! Pre-vote (thesis, §9.6): a node asks whether it could win an election before it holds one.
//!
//! Without pre-vote, a partitioned node raises its term with every timeout, and deposes a working
//! leader when it returns. So a node first asks the others, in its present term, for their vote in
//! the next one. This starts no new term and promises no vote. Only a quorum of grants makes the
//! node a candidate.
//!
//! ```text
//!   asker in term T                                      voter in term V
//!     | -- T, would you in T+1? my log ends at L --------->|
//!     |                          V > T: answers in V, no --|  so the asker learns of V
//!     |        its leader is well, or it has just started  |  hears nothing (stickiness)
//!     |                        V < T: adopts T, as always  |
//!     |<-- T, about T+1: yes if L misses nothing ----------|
//! ```
//!
//! The request's envelope carries the asker's *present* term, so it is treated like any other
//! message: a receiver with a lower term adopts it, and a receiver with a higher term answers with
//! its own. Otherwise a cluster could get stuck in which one node has the higher term and another
//! the better log. This way both reach the same term, and the better log wins.
//!
//! Pre-votes also prevent most split votes. Of two nodes that ask at once, the one with the older
//! log gives up. With equal logs a witness does, or else the one with the higher id. A follower
//! that has granted a pre-vote leaves the asker some time.
//!
//! Not here: the election itself ([`super::election`]); requests that a voter ignores
//! ([`super::stickiness`]).

use std::cmp::Reverse;

use super::role::{Follower, PreCandidate, Role};
use super::{Core, Effect, Output, RequestError, quorum};
use crate::message::{Body, Envelope};
use crate::observation::{Observation, RoleKind};
use crate::process::RequestId;
use crate::types::{IoId, LocalTime, LogId, NodeId, Peer, Term};

/// A follower that grants a pre-vote does not campaign for this share of the shortest election
/// timeout. The pause is short, so that nodes which ask and never win cannot keep it from
/// campaigning.
const PAUSES_PER_TIMEOUT: u64 = 4;

impl Core {
    /// Handles an election timeout. A node campaigns only if it may be needed as a voter, and its
    /// disk works.
    #[cold]
    pub(super) fn on_election_timeout(&mut self, now: LocalTime, out: &mut impl Output) {
        if self.log.is_damaged() {
            self.request_repair(now, None, out);
        }
        if self.may_campaign(now) && !self.awaits_own_vote() {
            return self.start_election(now, out);
        }

        if self.disk_forbids_campaign(now) {
            out.push(Effect::Observe(Observation::CampaignWithheld { term: self.hard.term }));
        }
        if let Role::Follower(follower) = &mut self.role {
            // A node that cannot campaign would send its clients to a silent leader for ever.
            follower.leader = None;
        }

        let election_at = self.draw_election_deadline(now);
        self.postpone_election(election_at);
    }

    /// Campaigns on an operator's request, as after an election timeout, with a pre-vote if that is
    /// on. The node refuses if it would ignore the same request from another candidate, because its
    /// own vote is bound to a live leader as well.
    #[cold]
    pub(super) fn on_campaign(&mut self, now: LocalTime, ticket: RequestId, out: &mut impl Output) {
        let leads = matches!(self.role, Role::Leader(_));
        // A known leader that is no longer heard is no reason to refuse. `is_bound` never counts
        // the node's own leadership, so that is checked here.
        let bound = leads || self.is_bound(now, self.config.me.node).is_some();
        if bound || !self.may_campaign(now) || self.awaits_own_vote() {
            out.push(Effect::Refused { ticket, why: RequestError::MayNotCampaign });
            return;
        }

        out.push(Effect::Campaigning { ticket });
        out.push(Effect::Observe(Observation::CampaignOrdered { term: self.hard.term }));
        self.start_election(now, out);
    }

    pub(super) fn may_campaign(&self, now: LocalTime) -> bool {
        mutant!(self.config, OnlyFirstElection, {
            if matches!(self.role, Role::Follower(_)) && self.hard.term.0 > 0 {
                return false;
            }
        });

        // After the loss of its disk, a node is not the voter that an older configuration names.
        let Peer { node, incarnation } = self.config.me;
        let may_be_voter = incarnation <= self.members.incarnation(node)
            && self.members.may_need(node, self.commit);

        // A node with damaged entries first asks the others for them. If all logs are damaged,
        // somebody must campaign nevertheless.
        let is_log_usable = !self.log.is_damaged()
            || self.has_asked_for_repair_in_vain() && !self.log.has_lost_members();
        let has_data = is_log_usable && !self.lacks_state() && !self.awaits_entries();

        may_be_voter && has_data && !self.disk_forbids_campaign(now)
    }

    /// True if a candidate's vote for itself is still being written. Such a candidate has asked
    /// nobody yet. Another campaign would only queue the next vote after this one, so with a disk
    /// that is slower than the timeouts nobody would ever be elected.
    pub(super) fn awaits_own_vote(&self) -> bool {
        matches!(&self.role, Role::Candidate(candidate) if candidate.own_vote > self.io.durable)
    }

    fn start_election(&mut self, now: LocalTime, out: &mut impl Output) {
        if self.config.elections.pre_vote {
            self.start_pre_vote(now, out);
        } else {
            self.campaign(now, false, out);
        }
    }

    fn start_pre_vote(&mut self, now: LocalTime, out: &mut impl Output) {
        mutant!(self.config, PreVoteClearsVote, {
            self.hard_changed = true;
            self.hard.vote = None;
        });
        let me = self.config.me.node;
        let election_at = self.draw_election_deadline(now);
        self.role = Role::PreCandidate(PreCandidate { granted: vec![me], election_at });
        self.observe_role(RoleKind::PreCandidate, out);

        let body = Body::RequestPreVote { proposed: self.hard.term.next(), last: self.log.last() };
        self.ask_voters(&body, IoId::NOTHING, out);
        self.campaign_if_granted(now, out);
    }

    /// Decides whether the node would vote in the proposed term.
    #[cold]
    pub(super) fn on_request_pre_vote(
        &mut self,
        now: LocalTime,
        asked: Envelope,
        proposed: Term,
        last: LogId,
        out: &mut impl Output,
    ) {
        let granted = proposed > self.hard.term
            && self.is_up_to_date(last)
            && self.may_vote_as(asked.to.incarnation);
        mutant!(
            self.config,
            OnlyKnownVotersVote,
            granted = granted && self.knows_voters(asked.from.node)
        );
        self.answer(asked, Body::PreVote { proposed, granted }, IoId::NOTHING, out);
        if granted {
            self.give_way(now, asked.from.node, last, out);
        }
    }

    /// Keeps this node from splitting the votes with one to which it has just granted a pre-vote.
    fn give_way(&mut self, now: LocalTime, other: NodeId, last: LogId, out: &mut impl Output) {
        let rank = |node, last| (last, !self.members.is_witness(node), Reverse(node));
        let is_outranked = rank(other, last) > rank(self.config.me.node, self.log.last());
        match &mut self.role {
            Role::Follower(follower) => {
                let pause_ns = self.config.timing.election_timeout_min_ns / PAUSES_PER_TIMEOUT;
                follower.election_at = follower.election_at.max(now.plus_ns(pause_ns));
            }
            Role::PreCandidate(asker) if is_outranked => {
                self.role = Role::Follower(Follower::new(None, now, asker.election_at));
                self.observe_role(RoleKind::Follower, out);
            }
            Role::PreCandidate(_) | Role::Candidate(_) | Role::Leader(_) => {}
        }
    }

    #[cold]
    pub(super) fn on_pre_vote(
        &mut self,
        now: LocalTime,
        from: NodeId,
        proposed: Term,
        granted: bool,
        out: &mut impl Output,
    ) {
        let next = self.hard.term.next();
        let Role::PreCandidate(asker) = &mut self.role else {
            return; // Late: the node campaigns, or has given up.
        };
        if granted && proposed == next && !asker.granted.contains(&from) {
            asker.granted.push(from);
            self.campaign_if_granted(now, out);
        }
    }

    fn campaign_if_granted(&mut self, now: LocalTime, out: &mut impl Output) {
        if let Role::PreCandidate(asker) = &self.role
            && quorum::elects(self.membership(), &asker.granted)
            && !self.disk_forbids_campaign(now)
            && !self.awaits_entries()
        {
            self.campaign(now, false, out);
        }
    }
}
