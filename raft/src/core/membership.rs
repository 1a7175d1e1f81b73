//! Membership changes (thesis, chapter 4).
//!
//! A configuration is an entry of the log. A node acts by it from the moment when it appends the
//! entry, and by the one before if the entry is removed again.
//!
//! ```text
//!  change --> new voters join as learners, and catch up
//!                |
//!                +-- one voter differs ----------------------------> the new configuration
//!                +-- several differ -----> joint configuration ----> the new configuration
//! ```
//!
//! Each step waits until the one before is committed, and the first one until the leader has
//! committed an entry of its own term. A step also waits for the voters that it needs, if they are
//! silent or store nothing (`disk_probe`). A leader that finds a joint configuration leaves it,
//! whoever began the change. A leader that is no longer a voter finishes the change and [transfers
//! leadership](super::handover).
//!
//! A removed member gets the log up to the entry that removes it, unless it is silent. It campaigns
//! until it knows that this entry is committed, because the others may need it until then: nobody
//! else may have the entry. Its own vote does not count. If it asks a leader for a vote, it gets
//! the entries that it has missed.
//!
//! Not here: the sets themselves ([`crate::membership`]), quorums of two sets ([`super::quorum`]).

use std::iter::{once, successors};
use std::mem::{replace, take};
use std::sync::Arc;

use super::disk_probe::DiskProbe;
use super::progress::Progress;
use super::role::{Leader, Role};
use super::{Core, Effect, Output, RequestError, quorum};
use crate::entry::{Entries, Payload};
use crate::log_view::{LogView, View};
use crate::membership::{Change, ChangeError, Configuration};
use crate::message::{Body, Envelope};
use crate::observation::Observation;
use crate::process::RequestId;
use crate::types::{Incarnation, IoId, LocalTime, LogIndex, NodeId};

/// The configuration in force, and earlier ones that a removal of entries or a snapshot may need.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Members {
    pub(super) current: Configuration,
    /// The index of its entry; 0 if the node was started with it.
    pub(super) since: LogIndex,
    /// Earlier configurations with their indexes, oldest first.
    pub(super) before: Vec<(LogIndex, Configuration)>,
    /// False if a leader may have to continue with a change.
    is_settled: bool,
    /// The index that new voters must reach, and the time at which it was the commit index.
    goal: (LogIndex, LocalTime),
    /// True if the leader's change has appended a step. It can no longer be refused.
    has_stepped: bool,
    /// The highest replication session of any removed member to which this node no longer
    /// replicates.
    dismissed_session: u32,
    /// See [`Core::probe_disks`].
    pub(super) probes_disks: bool,
    pub(super) probe: Option<DiskProbe>,
}

/// A change that a leader carries out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The request.
    pub ticket: RequestId,
    /// The configuration at the end.
    pub to: Configuration,
}

impl Members {
    pub(super) fn of(log: &LogView, first: &Configuration) -> Self {
        let mut members = Self {
            current: first.clone(),
            since: LogIndex(0),
            before: Vec::new(),
            is_settled: false,
            goal: Default::default(),
            has_stepped: false,
            dismissed_session: 0,
            probes_disks: false,
            probe: None,
        };
        members.look_into(log);
        members
    }

    /// The present incarnation of a member, or the last one of a node that was a member before.
    #[inline]
    pub(super) fn incarnation(&self, node: NodeId) -> Incarnation {
        if self.current.has_only_roles() { Incarnation(0) } else { self.last_incarnation(node) }
    }

    fn last_incarnation(&self, node: NodeId) -> Incarnation {
        self.last_with(node).map_or_else(Incarnation::default, |members| members.incarnation(node))
    }

    /// Returns whether a member is a witness, or was one when it was removed.
    #[inline]
    pub(super) fn is_witness(&self, node: NodeId) -> bool {
        self.current.is_witness(node)
            || !self.before.is_empty()
                && self.last_with(node).is_some_and(|members| members.is_witness(node))
    }

    /// The last known configuration with this member.
    fn last_with(&self, node: NodeId) -> Option<&Configuration> {
        let before = self.before.iter().rev().map(|(_, members)| members);
        once(&self.current).chain(before).find(|members| members.contains(node))
    }

    /// Finds the configurations in a log whose payloads have just been read, or were damaged until
    /// now.
    pub(super) fn look_into(&mut self, log: &LogView) {
        if let Some(first) = take(&mut self.before).into_iter().next() {
            (self.since, self.current) = first;
        }
        for (id, payload) in log.iter() {
            if let View::Ready(Payload::Configuration(next)) = payload
                && id.index > self.since
            {
                self.append(id.index, next);
            }
        }
    }

    /// Acts by a configuration that was just appended.
    #[cold]
    pub(super) fn note(&mut self, index: LogIndex, next: &Configuration, out: &mut impl Output) {
        self.append(index, next);
        out.push(Effect::Observe(Observation::MembersChanged { index, is_joint: next.is_joint() }));
    }

    fn append(&mut self, index: LogIndex, next: &Configuration) {
        let before = replace(&mut self.current, next.clone());
        self.before.push((replace(&mut self.since, index), before));
        (self.is_settled, self.has_stepped, self.probe) = (false, true, None);
    }

    /// Notes the commit index as the goal of new voters, unless the last one is recent. Under
    /// steady writes, a member that is further away than the quorum never reaches the present
    /// commit index (thesis, §4.2.1).
    pub(super) const fn renew_goal(&mut self, now: LocalTime, commit: LogIndex, span_ns: u64) {
        if !self.is_settled && !self.goal.1.is_within_ns(span_ns, now) {
            self.goal = (commit, now);
        }
    }

    /// Lets a new leader find out whether a change is in flight.
    pub(super) const fn look_again(&mut self) {
        (self.is_settled, self.probe) = (false, None);
    }

    pub(super) fn truncate(&mut self, last: LogIndex) {
        while self.since > last
            && let Some(before) = self.before.pop()
        {
            (self.since, self.current) = before;
        }
    }

    /// The first index whose configuration is known. A node forgets those before the state from
    /// which it has started.
    pub(super) fn known_from(&self) -> LogIndex {
        self.before.first().map_or(self.since, |(since, _)| *since)
    }

    /// The configuration that was in force at an index, which must be [known](Self::known_from).
    fn at(&self, index: LogIndex) -> &Configuration {
        let before = || {
            self.before.iter().rev().find(|(since, _)| *since <= index).map(|(_, members)| members)
        };
        if self.since <= index { &self.current } else { before().unwrap_or(&self.current) }
    }

    /// Returns whether the node may be needed as a leader: it is a voter, or was one at the last
    /// known commit or later. Any of these configurations may be the last committed one, because a
    /// node that has just started knows only old commits.
    pub(super) fn may_need(&self, node: NodeId, commit: LogIndex) -> bool {
        let ends = self.before.iter().skip(1).map(|(since, _)| *since).chain(once(self.since));
        let mut later = self.before.iter().zip(ends).filter(|(_, end)| *end > commit);
        self.current.is_voter(node) || later.any(|((_, members), _)| members.is_voter(node))
    }

    /// Returns whether a configuration is kept that no entry after `head` needs.
    pub(super) fn keeps_purged(&self, head: LogIndex) -> bool {
        !self.before.is_empty()
            && self.before.get(1).map_or(self.since, |(since, _)| *since) <= head
    }

    /// Forgets the configurations that no entry after `through` needs.
    pub(super) fn purge(&mut self, through: LogIndex) {
        let later = self.before.iter().skip(1).map(|(since, _)| *since).chain(once(self.since));
        let gone = later.take(self.before.len()).take_while(|next| *next <= through).count();
        self.before.drain(..gone);
    }
}

impl Core {
    /// The members at an entry of the log.
    #[must_use]
    pub fn members_at(&self, index: LogIndex) -> &Configuration {
        self.members.at(index)
    }

    /// The members by the log, committed or not, with the index of their entry; 0 if the cluster
    /// started with them.
    #[must_use]
    pub const fn present_members(&self) -> (LogIndex, &Configuration) {
        (self.members.since, &self.members.current)
    }

    /// Returns whether this node has been a member, and knows that its removal is committed.
    #[must_use]
    pub fn is_removed(&self) -> bool {
        let me = self.config.me.node;
        let is_out = !self.membership().contains(me) && self.members.since <= self.commit;
        is_out && !self.is_ahead_of_members() && self.members.last_with(me).is_some()
    }

    /// Takes the members at the last entry of a snapshot, which covers the entries that named them.
    pub fn know_members(&mut self, last: LogIndex, members: &Configuration) {
        mutant!(self.config, SnapshotMembersIgnored, return);
        if self.members.since <= last {
            (self.members.current, self.members.since) = (members.clone(), last);
            self.members.before.clear();
        } else {
            self.members.before.retain(|(since, _)| *since > last);
            // A node that has lost a newer snapshot has forgotten the changes up to that one.
            let known = self.members.known_from();
            let between = self
                .log
                .iter()
                .take_while(|(id, _)| id.index < known)
                .filter(|(id, _)| id.index > last);
            let changes = between.filter_map(|(id, payload)| match payload {
                View::Ready(Payload::Configuration(next)) => {
                    Some((id.index, Configuration::clone(next)))
                }
                _ => None,
            });
            self.members.before.splice(..0, once((last, members.clone())).chain(changes));
        }
    }

    /// Begins a change, or refuses it.
    #[cold]
    pub(super) fn on_change(
        &mut self,
        now: LocalTime,
        ticket: RequestId,
        change: &Change,
        out: &mut impl Output,
    ) {
        self.end_long_wait(now, out);
        let hint = self.leader();
        let planned = match &self.role {
            Role::Leader(leader) => self.plan(now, leader, change),
            _ => {
                return out.push(Effect::Refused {
                    ticket,
                    why: RequestError::NotLeader { leader: hint },
                });
            }
        };

        match planned {
            Err(why) => out.push(Effect::ChangeRefused { ticket, why }),
            Ok(to) => {
                let Role::Leader(leader) = &mut self.role else { return };
                // A change that waits for voters is replaced. Its earlier steps stay in force.
                if let Some(Plan { ticket, .. }) = leader.plan.replace(Plan { ticket, to }) {
                    out.push(Effect::ChangeRefused { ticket, why: ChangeError::Replaced });
                }
                (self.members.is_settled, self.members.goal) = (false, (self.commit, now));
                (self.members.has_stepped, self.members.probe) = (false, None);
            }
        }
    }

    fn plan(
        &self,
        now: LocalTime,
        leader: &Leader,
        change: &Change,
    ) -> Result<Configuration, ChangeError> {
        // A change may ask for the present members, and so take back one that waits.
        let takes_back = |plan: &Plan| {
            Change { only_if: None, ..change.clone() }.apply_to(&plan.to)
                != Err(ChangeError::Nothing)
        };
        let to = match change.apply_to(self.membership()) {
            Err(ChangeError::Nothing) if leader.plan.as_ref().is_some_and(takes_back) => {
                self.membership().clone()
            }
            to => to?,
        };
        if change.renewed.contains(&self.config.me.node) {
            return Err(ChangeError::Leads(self.config.me.node));
        }
        mutant!(self.config, OverlappingChanges, return Ok(to));

        // Quorums overlap only from one configuration to the next. If {A, B, C} added D and then E
        // before a commit, {A, D, E} and {B, C} could both elect a leader.
        let is_changing = self.members.since > self.commit
            || self.membership().is_joint()
            || self.is_probing(now);
        let is_leaving = leader.handover.is_some() || self.is_witness();
        if is_changing || is_leaving || !self.has_committed(leader) {
            return Err(ChangeError::UnderWay);
        }

        // A configuration counts as soon as it is appended. Without a live quorum it could be
        // neither committed nor undone.
        let is_silent = |node: &&NodeId| self.is_silent(now, leader, **node);
        let silent: Vec<NodeId> = to.voters().iter().filter(is_silent).copied().collect();
        if to.voters().len() - silent.len() < quorum::majority(to.voters().len()) {
            return Err(ChangeError::Silent(silent));
        }

        // A new leader counts everybody as heard, though its predecessor may be dead.
        let is_unheard = |node: &&NodeId| {
            mutant!(self.config, ChangeBeforeFirstCommit, return false);
            leader.progress(**node).is_some_and(|progress| progress.matched == LogIndex(0))
        };
        for step in self.steps_to(&to) {
            if let Some(silent) = self.blocked_by(&step, is_silent) {
                return Err(ChangeError::Silent(silent));
            }
            if self.blocked_by(&step, |node| is_silent(node) || is_unheard(node)).is_some() {
                return Err(ChangeError::UnderWay);
            }
        }
        Ok(to)
    }

    /// The configurations that a change to `to` appends. The last one is `to`.
    fn steps_to(&self, to: &Configuration) -> impl Iterator<Item = Configuration> {
        successors(Some(self.membership().clone()), move |step| {
            (step != to).then(|| step.step_towards(to))
        })
        .skip(1)
    }

    /// Returns whether a follower has not answered for an election timeout.
    fn is_silent(&self, now: LocalTime, leader: &Leader, node: NodeId) -> bool {
        let span_ns = self.config.timing.election_timeout_max_ns;
        leader.progress(node).is_some_and(|progress| !progress.heard_at.is_within_ns(span_ns, now))
    }

    /// The absent voters, if a step of a change cannot be committed without them. New voters get
    /// their vote only when they answer.
    fn blocked_by(
        &self,
        step: &Configuration,
        is_absent: impl Fn(&&NodeId) -> bool,
    ) -> Option<Vec<NodeId>> {
        let is_missed = |node: &NodeId| {
            step.is_voter(*node) && !self.membership().lacks_voter(*node, step) && is_absent(&node)
        };
        let (absent, present): (Vec<NodeId>, Vec<NodeId>) =
            step.members().into_iter().partition(is_missed);
        (!quorum::elects(step, &present)).then_some(absent)
    }

    /// True if the leader has committed an entry of its own term. Until then, an earlier leader's
    /// uncommitted change may still come back:
    ///
    /// 1. A leads {A, B, C, D}, adds E, and sends that entry only to E.
    /// 2. B is elected, removes A, and commits that with C, a quorum of {B, C, D}.
    /// 3. A is elected by A, D and E, a quorum of its five voters, and overwrites B's commit.
    ///
    /// If B first commits an entry among the four, A or D has that entry, and step 3 is impossible.
    fn has_committed(&self, leader: &Leader) -> bool {
        mutant!(self.config, ChangeBeforeFirstCommit, return true);
        self.commit >= leader.term_start
    }

    /// Continues with a change, if the step before is committed.
    #[inline]
    pub(super) fn continue_change(&mut self, now: LocalTime, out: &mut impl Output) {
        let may_continue = self.members.since <= self.commit;
        mutant!(self.config, OverlappingChanges, may_continue = true);
        if !self.members.is_settled && matches!(self.role, Role::Leader(_)) && may_continue {
            self.take_next_step(now, out);
        }
    }

    #[cold]
    fn take_next_step(&mut self, now: LocalTime, out: &mut impl Output) {
        let Role::Leader(leader) = &self.role else { return };

        // The target of a leadership transfer needs the whole log, so nothing is appended
        // meanwhile. A removed leader continues nevertheless, because it must finish the change and
        // leave.
        let is_transferring = leader.handover.is_some() || self.is_witness();
        let must_pause = is_transferring && self.membership().is_voter(self.config.me.node);
        if must_pause || !self.has_committed(leader) {
            return;
        }

        self.dismiss_removed(now, out);
        let Role::Leader(leader) = &self.role else { return };
        let members = &self.members.current;
        let have_removed_left = leader.followers.iter().all(|(node, _)| members.contains(*node));

        let next = match &leader.plan {
            _ if members.is_joint() => Some(members.without_outgoing()),
            Some(Plan { to, .. }) => {
                let next = members.step_towards(to);
                let missed = self.missing_voters(now, leader, &next, to);
                if missed.is_some() || !self.have_new_voters_caught_up(now, leader, &next) {
                    return self.wait_for_voters(now, missed, out);
                }
                if self.needs_probe(now, &next) {
                    return self.begin_probe(now, out);
                }
                mutant!(
                    self.config,
                    NoJointConsensus,
                    next = if next == members.towards(to) { to.clone() } else { next }
                );
                Some(next)
            }
            None if mutant!(self.config, RemovedLeaderStays) => None,
            None if !members.is_voter(self.config.me.node) => return self.leave(now, out),
            None => None,
        };

        match next {
            Some(next) => self.append_members(now, next, out),
            None => self.members.is_settled = have_removed_left,
        }
    }

    fn is_absent(&self, now: LocalTime, leader: &Leader, node: NodeId) -> bool {
        self.is_silent(now, leader, node) || self.lacks_probe(leader, node)
    }

    /// The absent voters, if the change needs them. A voter may have fallen silent since the change
    /// began, and a step that needs it would stop the cluster.
    fn missing_voters(
        &self,
        now: LocalTime,
        leader: &Leader,
        next: &Configuration,
        to: &Configuration,
    ) -> Option<Vec<NodeId>> {
        let is_absent = |node: &&NodeId| self.is_absent(now, leader, **node);
        match self.members.probe {
            Some(_) => self.steps_to(to).find_map(|step| self.blocked_by(&step, is_absent)),
            None => self.blocked_by(next, is_absent),
        }
    }

    fn have_new_voters_caught_up(
        &self,
        now: LocalTime,
        leader: &Leader,
        next: &Configuration,
    ) -> bool {
        let goal = self.members.goal.0.max(self.members.since);
        let is_new =
            |node: &NodeId| *node != self.config.me.node && !self.membership().is_voter(*node);

        // In an idle cluster, a new voter may have died long after it caught up.
        next.voters().iter().copied().filter(is_new).all(|node| {
            let has_log = leader.progress(node).is_some_and(|progress| progress.matched >= goal);
            has_log && !self.is_absent(now, leader, node)
        })
    }

    /// Stops replicating to removed members that have the entry of their removal, or are silent.
    /// The former learn that this entry is committed.
    fn dismiss_removed(&mut self, now: LocalTime, out: &mut impl Output) {
        let Role::Leader(leader) = &mut self.role else { return };
        let (members, since, round) = (&self.members.current, self.members.since, leader.round);
        let span_ns = self.config.timing.election_timeout_max_ns;
        let is_done = |(node, progress): &mut (NodeId, Progress)| {
            let is_silent = !progress.heard_at.is_within_ns(span_ns, now);
            !members.contains(*node) && (progress.matched >= since || is_silent)
        };

        for (node, progress) in leader.followers.extract_if(.., is_done).collect::<Vec<_>>() {
            self.members.dismissed_session = self.members.dismissed_session.max(progress.session);
            if progress.matched >= since {
                let heartbeat = Body::Heartbeat { commit: self.commit.min(since) };
                self.send(node, progress.session, round, heartbeat, IoId::NOTHING, out);
            }
        }
    }

    /// Handles a step that cannot be taken now. `missed` are the absent voters, if it needs them.
    fn wait_for_voters(
        &mut self,
        now: LocalTime,
        missed: Option<Vec<NodeId>>,
        out: &mut impl Output,
    ) {
        let me = self.config.me.node;
        // An earlier step may have removed this leader, and the wait has no end.
        if !self.membership().is_voter(me) {
            return self.leave(now, out);
        }

        let has_failed =
            self.members.probe.is_some() && !self.is_probing(now) && !self.members.has_stepped;
        // A leader steps down if its own disk is stalled.
        if let Some(missed) = missed.filter(|missed| has_failed && !missed.contains(&me))
            && let Role::Leader(leader) = &mut self.role
            && let Some(Plan { ticket, .. }) = leader.plan.take()
        {
            self.members.probe = None;
            out.push(Effect::ChangeRefused { ticket, why: ChangeError::Silent(missed) });
        }
    }

    /// Transfers leadership and steps down, because the leader's removal is committed.
    fn leave(&mut self, now: LocalTime, out: &mut impl Output) {
        // The others learn of the commit with this round.
        self.start_round(now, out);
        self.transfer_leadership_at_once(now, out);
        self.become_follower(now, None, out);
    }

    fn append_members(&mut self, now: LocalTime, next: Configuration, out: &mut impl Output) {
        let last = self.log.last().index;
        let before = self.members.current.clone();
        self.append_as_leader(once(Payload::Configuration(Arc::new(next))), out);
        let Role::Leader(leader) = &mut self.role else { return };

        // A renewed member has an empty disk. Its earlier `matched` would count it for entries that
        // it no longer has.
        let after = &self.members.current;
        let is_renewed = |node: NodeId| {
            mutant!(self.config, RenewalKeepsProgress, return false);
            after.contains(node) && before.incarnation(node) != after.incarnation(node)
        };
        leader.followers.retain(|(node, _)| !is_renewed(*node));

        for node in self.members.current.members() {
            let at = leader.followers.partition_point(|(known, _)| *known < node);
            let is_new = leader.followers.get(at).is_none_or(|(known, _)| *known != node);
            if is_new && node != self.config.me.node {
                let mut progress = Progress::new(last.next()).heard(now);
                // It may have been a member before, and have got entries of this term.
                progress.covered = last;
                // If it gets no new incarnation, only the session shows that an answer is from that
                // time.
                if self.members.current.incarnation(node) == Incarnation(0) {
                    progress.session = self.members.dismissed_session.wrapping_add(1);
                }
                leader.followers.insert(at, (node, progress));
            }
        }

        let is_last = |plan: &mut Plan| plan.to == self.members.current;
        if let Some(Plan { ticket, .. }) = leader.plan.take_if(is_last)
            && let Some(id) = self.log.id_at(last.next())
        {
            out.push(Effect::Proposed { ticket, id });
        }

        if !self.membership().is_voter(self.config.me.node) {
            // The answers come before the commit, and show the best successor.
            self.ask_if_ready(now, &self.candidates(now, None), out);
        }
        self.replicate(out);
    }

    /// Gives up the change that a leader carries out when it steps down. The next leader may still
    /// finish it.
    pub(super) fn leave_change(&mut self, out: &mut impl Output) {
        if let Role::Leader(leader) = &mut self.role
            && let Some(Plan { ticket, .. }) = leader.plan.take()
        {
            out.push(Effect::Abandoned { ticket });
        }
    }

    /// Sends a removed node that campaigns the next entries up to its removal, and the commit
    /// index. It asks until it has them all.
    #[cold]
    pub(super) fn notify_removed(&self, asked: &Envelope, body: &Body, out: &mut impl Output) {
        let (Role::Leader(leader), Body::RequestPreVote { last, .. } | Body::RequestVote { last }) =
            (&self.role, body)
        else {
            return;
        };

        if asked.term <= self.hard.term
            && self.has_removed(asked.from.node)
            && self.log.holds(*last)
        {
            let limits = &self.config.limits;
            // A node that has never been a member gets no entries. Nor does one that the leader
            // still replicates to, because its progress would not know of these.
            let was_member = self.members.last_with(asked.from.node).is_some()
                && leader.progress(asked.from.node).is_none();
            let end = if was_member { self.members.since } else { LogIndex(0) };
            let missed = self.log.run(last.index.next(), end, limits.append_bytes_max);
            let entries: Entries = missed.take(limits.append_entries_max as usize).collect();
            let body = Body::Append { prev: *last, entries, commit: self.commit };
            self.send(asked.from.node, 0, leader.round, body, IoId::NOTHING, out);
        }
    }
}
