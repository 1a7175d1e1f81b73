//! Elections (paper, §5.2 and §5.4.1): campaigning, voting, counting, taking over.
//!
//! A vote must survive a crash. Otherwise B could vote for A, restart, and vote for C in the same
//! term, so that both lead it. A candidate therefore asks for votes when its own vote is durable,
//! and a voter answers when its grant is durable.
//!
//! Not here: the time to campaign and the pre-vote ([`super::pre_vote`]), requests that a voter
//! ignores ([`super::stickiness`]), the work of the new leader ([`super::replication`]).

use super::lease::Lease;
use super::progress::Progress;
use super::role::{Candidate, Leader, Role};
use super::{Core, Effect, Output, quorum};
use crate::entry::{HardState, Payload, Persist};
use crate::message::{Body, Envelope};
use crate::observation::{Observation, RoleKind};
use crate::types::{IoId, LocalTime, LogId, NodeId};

impl Core {
    /// Starts an election in the next term. Voters that still hear a leader ignore it, unless it is
    /// part of a leadership transfer.
    pub(super) fn campaign(&mut self, now: LocalTime, is_transfer: bool, out: &mut impl Output) {
        let election_at = self.draw_election_deadline(now);
        let me = self.config.me.node;
        let term = self.hard.term.next();
        self.hard = HardState { term, vote: Some(me) };
        self.hard_changed = false;

        let own_vote = self.persist(Persist::HardState(self.hard), out);
        self.role = Role::Candidate(Candidate {
            granted: Vec::new(),
            own_vote,
            lacking: Default::default(),
            election_at,
        });
        self.observe_role(RoleKind::Candidate, out);
        out.push(Effect::Observe(Observation::Voted { term, candidate: me }));
        mutant!(self.config, VoteBeforeFsync, own_vote = IoId::NOTHING);

        let last = self.log.last();
        let request =
            if is_transfer { Body::RequestHandedVote { last } } else { Body::RequestVote { last } };
        self.ask_voters(&request, own_vote, out);
    }

    /// Sends a request to every other voter.
    pub(super) fn ask_voters(&self, body: &Body, after: IoId, out: &mut impl Output) {
        for voter in self.membership().members() {
            if voter != self.config.me.node && self.membership().is_voter(voter) {
                self.send(voter, 0, 0, body.clone(), after, out);
            }
        }
    }

    /// Decides on a vote in the present term. The candidate's term has been adopted.
    ///
    /// The node does not ask whether it or the candidate is a voter, because its log may be
    /// outdated:
    ///
    /// 1. The voters A and B commit the promotion of the learner C, which lacks that entry.
    /// 2. A fails, and B campaigns. It needs two of the three votes.
    /// 3. If C refused as a learner, nobody could ever lead and send it the entry.
    #[cold]
    pub(super) fn on_request_vote(
        &mut self,
        now: LocalTime,
        asked: Envelope,
        last: LogId,
        out: &mut impl Output,
    ) {
        let candidate = asked.from.node;
        let has_vote_left = self.hard.vote.is_none_or(|vote| vote == candidate)
            && !matches!(self.role, Role::Candidate(_) | Role::Leader(_));
        let granted =
            has_vote_left && self.is_up_to_date(last) && self.may_vote_as(asked.to.incarnation);
        mutant!(
            self.config,
            OnlyKnownVotersVote,
            granted = granted && self.knows_voters(candidate)
        );
        if !granted {
            self.answer(asked, Body::Vote { granted }, IoId::NOTHING, out);
            return;
        }

        // A pre-candidate has not promised its vote yet, so it gives up its own attempt and grants
        // this one.
        if matches!(self.role, Role::PreCandidate(_)) {
            self.become_follower(now, None, out);
        }

        if self.hard.vote.is_none() {
            self.hard.vote = Some(candidate);
            self.hard_changed = true;
            out.push(Effect::Observe(Observation::Voted { term: self.hard.term, candidate }));
        }
        self.persist_hard_state_if_changed(out);

        let election_at = self.draw_election_deadline(now);
        self.postpone_election(election_at);

        // A repeated request writes nothing, but the first grant may still be on its way to the
        // disk.
        let after = self.everything_so_far();
        mutant!(self.config, VoteBeforeFsync, after = IoId::NOTHING);
        self.answer(asked, Body::Vote { granted }, after, out);
    }

    /// True if a log that ends in `last` contains all entries that could be committed (§5.4.1).
    ///
    /// The term counts before the index. A partitioned leader of an old term may have the longest
    /// log, and still lack the entries that its successor has committed.
    pub(super) fn is_up_to_date(&self, last: LogId) -> bool {
        mutant!(self.config, UpToDateIgnoresTerm, return last.index >= self.log.last().index);
        last >= self.log.last() && self.is_fit_to_lead(last)
    }

    pub(super) fn postpone_election(&mut self, until: LocalTime) {
        match &mut self.role {
            Role::Follower(follower) => follower.election_at = until,
            Role::PreCandidate(asker) => asker.election_at = until,
            Role::Candidate(candidate) => candidate.election_at = until,
            Role::Leader(_) => {}
        }
    }

    #[cold]
    pub(super) fn on_vote(
        &mut self,
        now: LocalTime,
        from: NodeId,
        granted: bool,
        out: &mut impl Output,
    ) {
        if granted {
            self.collect_vote(now, from, out);
        }
    }

    /// Counts the candidate's vote for itself as soon as it is durable.
    #[cold]
    pub(super) fn count_own_vote(&mut self, now: LocalTime, out: &mut impl Output) {
        if let Role::Candidate(candidate) = &self.role
            && candidate.own_vote <= self.io.durable
        {
            self.collect_vote(now, self.config.me.node, out);
        }
    }

    fn collect_vote(&mut self, now: LocalTime, from: NodeId, out: &mut impl Output) {
        let Role::Candidate(candidate) = &mut self.role else {
            return; // Late: the election is over.
        };

        // The network may deliver a grant twice.
        let counted = candidate.granted.contains(&from);
        mutant!(self.config, DuplicateVoteCounts, counted = false);
        if !counted {
            candidate.granted.push(from);
        }
        self.lead_if_elected(now, out);
    }

    /// A candidate that lacks payloads leads as soon as it has them.
    pub(super) fn lead_if_elected(&mut self, now: LocalTime, out: &mut impl Output) {
        if !self.is_elected() || self.awaits_entries() {
            return;
        }
        if self.log.is_damaged() {
            self.repair_before_leading(now, out);
        } else {
            self.become_leader(now, out);
        }
    }

    /// Returns whether a quorum has voted for this candidate.
    pub(super) fn is_elected(&self) -> bool {
        matches!(
            &self.role,
            Role::Candidate(candidate) if quorum::elects(self.membership(), &candidate.granted)
        )
    }

    fn become_leader(&mut self, now: LocalTime, out: &mut impl Output) {
        let me = self.config.me.node;
        let next = self.log.last().index.next();
        let others = self.membership().members().into_iter().filter(|node| *node != me);
        let uncommitted_bytes = self.uncommitted_bytes();
        self.role = Role::Leader(Leader {
            followers: others.map(|node| (node, Progress::new(next).heard(now))).collect(),
            term_start: next,
            round: 0,
            round_confirmed: 0,
            heartbeat_at: now.plus_ns(self.config.timing.heartbeat_interval_ns),
            reads: std::collections::VecDeque::new(),
            uncommitted_bytes,
            lease: Lease::default(),
            handover: None,
            plan: None,
        });

        self.asked.questions.clear();
        self.members.look_again();
        self.observe_role(RoleKind::Leader, out);

        // The no-op makes all earlier entries committable (paper, §8) and announces the leader to
        // everybody.
        if !self.is_witness() {
            self.append_as_leader(std::iter::once(Payload::Noop), out);
        }
        self.replicate(out);
    }
}
