//! Changes of the members (thesis, chapter 4).
//!
//! A configuration is an entry of the log. A node acts by it from the moment when it appends the entry, and by the one before
//! if the entry is removed again.
//!
//! ```text
//!  a change --+-- new voters? They join as learners, and catch up --+
//!             |                                                     |
//!             +-----------------------------------------------------+-- one voter differs --> the new configuration
//!                                                                   |                              ^
//!                                                                   +-- several --> both sets of voters together
//! ```
//!
//! Each step waits until the one before is committed, and the first one until the leader has committed an entry of its own
//! term. A step also waits for silent voters that it needs. A leader that finds both sets of voters in force leaves them,
//! whoever began the change. A leader that is no voter any more finishes the change and steps down.
//!
//! A removed member gets the log up to the entry that removes it, unless it is silent. It campaigns until it knows that this entry
//! is committed, because the others may need it until then: nobody else may have the entry. Its own vote does not count. A leader
//! that it asks for a vote tells it.
//! Not here: the sets themselves ([`crate::membership`]), quorums of two sets ([`super::quorum`]).

use std::iter::once;
use std::mem::{replace, take};
use std::sync::Arc;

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
    /// False if a leader may have to go on with a change.
    is_settled: bool,
    /// The index that new voters must reach, and the time at which it was the commit index.
    goal: (LogIndex, LocalTime),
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
        let (current, goal) = (first.clone(), Default::default());
        let mut members = Self { current, since: LogIndex(0), before: Vec::new(), is_settled: false, goal };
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
            || !self.before.is_empty() && self.last_with(node).is_some_and(|members| members.is_witness(node))
    }

    /// The last known configuration with this member.
    fn last_with(&self, node: NodeId) -> Option<&Configuration> {
        let before = self.before.iter().rev().map(|(_, members)| members);
        once(&self.current).chain(before).find(|members| members.contains(node))
    }

    /// Finds the configurations in a log whose payloads have just been read, or were damaged until now.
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

    fn append(&mut self, index: LogIndex, next: &Configuration) {
        let before = replace(&mut self.current, next.clone());
        self.before.push((replace(&mut self.since, index), before));
        self.is_settled = false;
    }

    /// Notes the commit index as the goal of new voters, unless the last one is recent. Under steady writes, a member that is
    /// further away than the quorum never reaches the present commit index (thesis, §4.2.1).
    pub(super) const fn renew_goal(&mut self, now: LocalTime, commit: LogIndex, span_ns: u64) {
        if !self.is_settled && !self.goal.1.is_within_ns(span_ns, now) {
            self.goal = (commit, now);
        }
    }

    /// Lets a new leader find out whether a change is under way.
    pub(super) const fn look_again(&mut self) {
        self.is_settled = false;
    }

    pub(super) fn truncate(&mut self, last: LogIndex) {
        while self.since > last
            && let Some(before) = self.before.pop()
        {
            (self.since, self.current) = before;
        }
    }

    /// The configuration that was in force at an index. The log must reach it.
    fn at(&self, index: LogIndex) -> &Configuration {
        let before = || self.before.iter().rev().find(|(since, _)| *since <= index).map(|(_, members)| members);
        if self.since <= index { &self.current } else { before().unwrap_or(&self.current) }
    }

    /// Returns whether the node may be needed as a leader: it is a voter, or was one at the last known commit or later. Any of
    /// these configurations may be the last committed one, because a node that has just started knows only old commits.
    pub(super) fn may_need(&self, node: NodeId, commit: LogIndex) -> bool {
        let ends = self.before.iter().skip(1).map(|(since, _)| *since).chain(once(self.since));
        let mut later = self.before.iter().zip(ends).filter(|(_, end)| *end > commit);
        self.current.is_voter(node) || later.any(|((_, members), _)| members.is_voter(node))
    }

    /// Returns whether a configuration is kept that no entry behind `head` needs.
    pub(super) fn keeps_purged(&self, head: LogIndex) -> bool {
        !self.before.is_empty() && self.before.get(1).map_or(self.since, |(since, _)| *since) <= head
    }

    /// Forgets the configurations that no entry behind `through` needs.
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

    /// The members by the log, committed or not, with the index of their entry; 0 if the cluster started with them.
    #[must_use]
    pub const fn present_members(&self) -> (LogIndex, &Configuration) {
        (self.members.since, &self.members.current)
    }

    /// Takes the members at the last entry of a snapshot, which covers the entries that named them.
    pub fn know_members(&mut self, last: LogIndex, members: &Configuration) {
        #[cfg(feature = "mutants")]
        if self.config.bug == Some(crate::mutants::Mutant::S05) {
            return;
        }
        if self.members.since <= last {
            (self.members.current, self.members.since) = (members.clone(), last);
            self.members.before.clear();
        } else {
            self.members.before.retain(|(since, _)| *since > last);
            // A node that has lost a newer snapshot has forgotten the changes up to that one.
            let known = self.members.before.first().map_or(self.members.since, |(since, _)| *since);
            let between = self.log.iter().take_while(|(id, _)| id.index < known).filter(|(id, _)| id.index > last);
            let changes = between.filter_map(|(id, payload)| match payload {
                View::Ready(Payload::Configuration(next)) => Some((id.index, Configuration::clone(next))),
                _ => None,
            });
            self.members.before.splice(..0, once((last, members.clone())).chain(changes));
        }
    }

    /// Acts by a configuration that was just appended.
    #[cold]
    pub(super) fn note_members(&mut self, index: LogIndex, next: &Configuration, out: &mut impl Output) {
        self.members.append(index, next);
        out.push(Effect::Observe(Observation::MembersChanged { index, is_joint: next.is_joint() }));
    }

    /// Begins a change, or refuses it.
    #[cold]
    pub(super) fn on_change(&mut self, now: LocalTime, ticket: RequestId, change: &Change, out: &mut impl Output) {
        let hint = self.leader();
        let planned = match &self.role {
            Role::Leader(leader) => self.plan(now, leader, change),
            _ => return out.push(Effect::Refused { ticket, why: RequestError::NotLeader { leader: hint } }),
        };
        match planned {
            Err(why) => out.push(Effect::ChangeRefused { ticket, why }),
            Ok(to) => {
                let Role::Leader(leader) = &mut self.role else { return };
                // A change that waits for voters gives way. Its earlier steps stay in force.
                if let Some(Plan { ticket, .. }) = leader.plan.replace(Plan { ticket, to }) {
                    out.push(Effect::ChangeRefused { ticket, why: ChangeError::Replaced });
                }
                (self.members.is_settled, self.members.goal) = (false, (self.commit, now));
            }
        }
    }

    fn plan(&self, now: LocalTime, leader: &Leader, change: &Change) -> Result<Configuration, ChangeError> {
        let to = change.apply_to(self.membership())?;
        if change.renewed.contains(&self.config.me.node) {
            return Err(ChangeError::Leads(self.config.me.node));
        }
        #[cfg(feature = "mutants")]
        if self.config.bug == Some(crate::mutants::Mutant::M02) {
            return Ok(to);
        }
        let is_busy = self.membership().is_joint() || leader.handover.is_some() || self.is_witness();
        if self.members.since > self.commit || is_busy || !self.has_committed(leader) {
            return Err(ChangeError::UnderWay);
        }
        let is_silent = |node: &&NodeId| self.is_silent(now, leader, **node);
        let silent: Vec<NodeId> = to.voters().iter().filter(is_silent).copied().collect();
        if to.voters().len() - silent.len() < quorum::majority(to.voters().len()) {
            return Err(ChangeError::Silent(silent));
        }
        // A new leader counts everybody as heard, though its predecessor may be dead.
        let is_unheard = |node: &&NodeId| leader.progress(**node).is_some_and(|progress| progress.matched == LogIndex(0));
        #[cfg(feature = "mutants")]
        let is_unheard = |node: &&NodeId| is_unheard(node) && self.config.bug != Some(crate::mutants::Mutant::M01);
        let mut step = self.membership().clone();
        while step != to {
            step = step.step_towards(&to);
            if let Some(silent) = self.blocked_by(&step, is_silent) {
                return Err(ChangeError::Silent(silent));
            }
            if self.blocked_by(&step, |node| is_silent(node) || is_unheard(node)).is_some() {
                return Err(ChangeError::UnderWay);
            }
        }
        Ok(to)
    }

    /// Returns whether a follower has not answered for an election timeout.
    fn is_silent(&self, now: LocalTime, leader: &Leader, node: NodeId) -> bool {
        let span_ns = self.config.timing.election_timeout_max_ns;
        leader.progress(node).is_some_and(|progress| !progress.heard_at.is_within_ns(span_ns, now))
    }

    /// The absent voters, if a step of a change cannot be committed without them. New voters get their vote only when they answer.
    fn blocked_by(&self, step: &Configuration, is_absent: impl Fn(&&NodeId) -> bool) -> Option<Vec<NodeId>> {
        let is_missed = |node: &NodeId| step.is_voter(*node) && !self.membership().lacks_voter(*node, step) && is_absent(&node);
        let (absent, present): (Vec<NodeId>, Vec<NodeId>) = step.members().into_iter().partition(is_missed);
        (!quorum::elects(step, &present)).then_some(absent)
    }

    /// True if the leader has committed an entry of its own term. Only then it knows of all changes that may be committed.
    fn has_committed(&self, leader: &Leader) -> bool {
        #[cfg(feature = "mutants")]
        if self.config.bug == Some(crate::mutants::Mutant::M01) {
            return true;
        }
        self.commit >= leader.term_start
    }

    /// Goes on with a change, if the step before is committed.
    #[inline]
    pub(super) fn go_on_with_change(&mut self, now: LocalTime, out: &mut impl Output) {
        let may_go_on = self.members.since <= self.commit;
        #[cfg(feature = "mutants")]
        let may_go_on = may_go_on || self.config.bug == Some(crate::mutants::Mutant::M02);
        if !self.members.is_settled && matches!(self.role, Role::Leader(_)) && may_go_on {
            self.change_on(now, out);
        }
    }

    #[cold]
    fn change_on(&mut self, now: LocalTime, out: &mut impl Output) {
        // The successor in a handover needs the whole log, so nothing is added to it. A leader that is removed goes nevertheless.
        let is_free =
            |leader: &Leader| leader.handover.is_none() && !self.is_witness() || !self.membership().is_voter(self.config.me.node);
        if !matches!(&self.role, Role::Leader(leader) if is_free(leader) && self.has_committed(leader)) {
            return;
        }
        let Role::Leader(leader) = &mut self.role else { return };
        let (members, since) = (&self.members.current, self.members.since);
        let goal = self.members.goal.0.max(since);
        // A removed member has its last entry, or is not there.
        let span_ns = self.config.timing.election_timeout_max_ns;
        let stays = |(node, progress): &(NodeId, Progress)| {
            members.contains(*node) || progress.matched < since && progress.heard_at.is_within_ns(span_ns, now)
        };
        leader.followers.retain(stays);
        let Role::Leader(leader) = &self.role else { return };
        let has_left = leader.followers.iter().all(|(node, _)| members.contains(*node));
        let next = match &leader.plan {
            _ if members.is_joint() => Some(members.without_outgoing()),
            Some(Plan { to, .. }) => {
                let next = members.step_towards(to);
                // In an idle cluster, a new voter may have died long after it caught up.
                let has_caught_up = |node: &NodeId| {
                    leader.progress(*node).is_some_and(|progress| progress.matched >= goal) && !self.is_silent(now, leader, *node)
                };
                let mut promoted = next.voters().iter().filter(|node| **node != self.config.me.node && !members.is_voter(**node));
                // A voter may have fallen silent since the change began. A step that needs it would stop the cluster.
                let is_blocked = self.blocked_by(&next, |node| self.is_silent(now, leader, **node)).is_some();
                if is_blocked || !promoted.all(has_caught_up) {
                    // An earlier step may have removed this leader, and the wait has no end.
                    if !members.is_voter(self.config.me.node) {
                        self.leave(now, out);
                    }
                    return;
                }
                #[cfg(feature = "mutants")]
                let next = if self.config.bug == Some(crate::mutants::Mutant::M03) && next == members.towards(to) {
                    to.clone()
                } else {
                    next
                };
                Some(next)
            }
            #[cfg(feature = "mutants")]
            None if self.config.bug == Some(crate::mutants::Mutant::M10) => None,
            None if !members.is_voter(self.config.me.node) => return self.leave(now, out),
            None => None,
        };
        match next {
            Some(next) => self.append_members(now, next, out),
            None => self.members.is_settled = has_left,
        }
    }

    /// Steps down, because the leader's removal is committed.
    fn leave(&mut self, now: LocalTime, out: &mut impl Output) {
        // The others learn of the commit with this round.
        self.start_round(now, out);
        self.become_follower(now, None, out);
    }

    fn append_members(&mut self, now: LocalTime, next: Configuration, out: &mut impl Output) {
        let last = self.log.last().index;
        let before = self.members.current.clone();
        self.append_as_leader(once(Payload::Configuration(Arc::new(next))), out);
        let Role::Leader(leader) = &mut self.role else { return };
        // The progress of a member's earlier incarnation counts for nothing.
        let goes_on = |node: NodeId| before.incarnation(node) == self.members.current.incarnation(node);
        #[cfg(feature = "mutants")]
        let goes_on = |node: NodeId| self.config.bug == Some(crate::mutants::Mutant::M13) || goes_on(node);
        leader.followers.retain(|(node, _)| !self.members.current.contains(*node) || goes_on(*node));
        for node in self.members.current.members() {
            let at = leader.followers.partition_point(|(known, _)| *known < node);
            if node != self.config.me.node && leader.followers.get(at).is_none_or(|(known, _)| *known != node) {
                let mut progress = Progress::new(last.next()).heard(now);
                // It may have been a member before, and have got entries of this term.
                progress.covered = last;
                leader.followers.insert(at, (node, progress));
            }
        }
        let is_last = |plan: &mut Plan| plan.to == self.members.current;
        if let Some(Plan { ticket, .. }) = leader.plan.take_if(is_last)
            && let Some(id) = self.log.id_at(last.next())
        {
            out.push(Effect::Proposed { ticket, id });
        }
        self.replicate(out);
    }

    /// Gives up the change that a leader carries out when it steps down. The next leader may still finish it.
    pub(super) fn leave_change(&mut self, out: &mut impl Output) {
        if let Role::Leader(leader) = &mut self.role
            && let Some(Plan { ticket, .. }) = leader.plan.take()
        {
            out.push(Effect::Abandoned { ticket });
        }
    }

    /// Tells a removed node that campaigns how much of its log is committed. With its removal among that, it gives up.
    #[cold]
    pub(super) fn tell_removed(&self, asked: &Envelope, body: &Body, out: &mut impl Output) {
        let (Role::Leader(leader), Body::RequestPreVote { last, .. } | Body::RequestVote { last }) = (&self.role, body) else {
            return;
        };
        if asked.term <= self.hard.term && self.has_removed(asked.from.node) && self.log.holds(*last) {
            let body = Body::Append { prev: *last, entries: Entries::default(), commit: self.commit };
            self.send(asked.from.node, 0, leader.round, body, IoId::NOTHING, out);
        }
    }
}
