//! The reports of nodes about themselves, translated for checks, marks and triggers.
//!
//! Not here: messages, disks and processes, which need no report ([`super::Judge`]).

use squall_checkers::raft::Observation as Seen;
use squall_raft::observation::{Observation, RoleKind};
use squall_raft::types::{LogIndex, SessionId};

use super::{Fact, Judge, position};
use crate::scenario::{Event, Mark};
use crate::system::At;
use crate::systems::raft::role_of;

impl Judge {
    /// Passes an observation on. The cluster still shows the node's previous state to the checks.
    pub(super) fn observed(&mut self, at: At, observation: &Observation) {
        // Most observations are about single entries. They say nothing about leaderships and
        // members.
        match *observation {
            Observation::Appended { id, hash } => {
                self.see(
                    at,
                    &Seen::Append { node: at.node, index: id.index.0, term: id.term.0, hash },
                );
                self.check(at, Fact::Appended);
                self.sight.happened(Event::Append, at.node);
            }
            Observation::Applied { index, digest, command } => {
                self.applied(at, index, digest, command)
            }
            _ => {
                self.check(at, Fact::Observed(observation));
                if self.sight.watch.checks && is_rare(observation) {
                    self.to_audit.push((at.node, at.ns, *observation));
                }
                self.follow(at, observation);
            }
        }
    }

    #[inline]
    fn applied(
        &mut self,
        at @ At { node, .. }: At,
        LogIndex(index): LogIndex,
        digest: u64,
        command: Option<(SessionId, u64)>,
    ) {
        if self.sight.applied_last.is_none_or(|(.., highest)| highest < index) {
            self.sight.applied_last = Some((at.ns, node, index));
            self.check(at, Fact::AppliedFirst { index, command });
        }
        self.see(at, &Seen::Apply { node, index, digest });
        if let Some((SessionId(session), sequence)) = command {
            self.see(at, &Seen::SessionApply { node, index, session, sequence });
            if self.sight.watch.commands {
                self.applied_at.insert((session, sequence), index);
            }
        }
        self.sight.happened(Event::Apply, node);
    }

    /// Translates an observation for the checks of any Raft, for the marks and for the triggers.
    fn follow(&mut self, at @ At { node, .. }: At, observation: &Observation) {
        let is_on = self.sight.watch.checks;
        match *observation {
            Observation::Recovered { term, vote, last, hash, torn_bytes } => {
                if is_on {
                    self.sight.marks.hit_if(torn_bytes > 0, Mark::TornTailRepaired);
                    let started =
                        self.started(at, (term.0, vote.map(|vote| vote.0)), (last.index.0, hash));
                    self.see(at, &started);
                }
                if self.nodes.boot(node) > 1 {
                    self.check_rare(at, Fact::Restarted);
                }
                // The entry of its last members may not have been durable.
                self.regrouped.extend(self.nodes.has_regrouped.then_some(node));
                self.sight.came_up(node, term.0);
            }
            Observation::TermAdopted { term } => {
                self.sight.marks.hit_if(is_on && term.0 > 1, Mark::TermRose);
                self.see(at, &Seen::Term { node, term: term.0 });
                self.sight.cluster.set_term(node, term.0);
                self.sight.happened(Event::TermAdopted, node);
            }
            Observation::RoleChanged { term, role } => {
                self.may_have_regrouped(node);
                self.see(at, &Seen::Role { node, term: term.0, role: role_of(role) });
                self.sight.became(node, term.0, role);
            }
            Observation::Voted { term, candidate } => {
                self.see(at, &Seen::Vote { node, term: term.0, candidate: candidate.0 });
                self.sight.happened(Event::Vote, node);
            }
            Observation::Truncated { last, .. } => {
                self.may_have_regrouped(node);
                let is_candidate = self
                    .sight
                    .cluster
                    .get(node)
                    .is_some_and(|view| view.role == RoleKind::Candidate);
                self.sight.marks.hit_if(is_on && is_candidate, Mark::DamagedTailRemoved);
                self.see(at, &Seen::Truncate { node, last_index: last.0 });
                self.sight.happened(Event::Truncate, node);
            }
            Observation::Committed { term, index } => {
                self.see(at, &Seen::Commit { node, term: term.0, index: index.0 });
                self.sight.happened(Event::Commit, node);
            }
            Observation::MembersChanged { is_joint, index } => {
                let changed_at = &mut self.nodes.changed_at[position(node)];
                *changed_at = index.0.max(*changed_at);
                self.nodes.has_regrouped = true;
                self.may_have_regrouped(node);
                self.reached(
                    if is_joint { Mark::TwoSetsOfVoters } else { Mark::MembersChanged },
                    Event::MembersChanged,
                    node,
                );
            }
            Observation::TookOver { .. } => {
                let from_witness =
                    self.sight.cluster.leader().is_some_and(|leader| leader > self.nodes.replicas);
                self.reached(
                    if from_witness { Mark::WitnessLed } else { Mark::LeadershipHandedOver },
                    Event::TookOver,
                    node,
                );
            }
            Observation::Mended { .. } => self.reached(Mark::DamageMended, Event::Mended, node),
            Observation::Purged { .. } => self.reached(Mark::LogPurged, Event::Purge, node),
            Observation::SnapshotTaken { last } => {
                self.saved.extend((is_on && self.nodes.has_regrouped).then_some((node, last)));
                self.reached(Mark::SnapshotTaken, Event::SnapshotTaken, node);
            }
            Observation::StatePersisted { .. } => {
                self.has_persisted = true;
                self.sight.happened(Event::SnapshotTaken, node);
            }
            Observation::LogReplaced { last, hash } => {
                self.may_have_regrouped(node);
                if is_on {
                    self.nodes.shadows[position(node)].expect_replacement(last, hash);
                }
                self.see(at, &Seen::Replace { node, index: last.index.0, hash });
                self.sight.happened(Event::LogReplaced, node);
            }
            // The others have no trigger, and change nothing that a run without checks needs.
            _ if is_on => self.mark(at, observation),
            _ => {}
        }
    }

    fn mark(&mut self, at @ At { node, .. }: At, observation: &Observation) {
        self.marks.observed(node, observation, &mut self.sight);
        match *observation {
            Observation::Repaired { id, hash } => {
                // The node knew what was missing, though nobody has asked it yet.
                let doubts = self.doubtful.len();
                self.doubtful.retain(|(doubted, ..)| *doubted != node);
                self.sight.marks.hit_if(self.doubtful.len() < doubts, Mark::RotReported);
                self.see(at, &Seen::Repaired { node, index: id.index.0, term: id.term.0, hash });
            }
            Observation::Restored { index, digest } => {
                self.see(at, &Seen::Apply { node, index: index.0, digest })
            }
            Observation::Admitted { member, start } => {
                if let Some(message) = self.nodes.admissions.admitted(node, member.0, start) {
                    self.heard(at, member.0, &message);
                }
            }
            _ => {}
        }
    }

    fn reached(&mut self, mark: Mark, event: Event, node: u64) {
        self.sight.marked(mark);
        self.sight.happened(event, node);
    }

    /// Looks at a node's members again after this step, because a truncation or a snapshot may have
    /// brought others.
    fn may_have_regrouped(&mut self, node: u64) {
        if self.nodes.has_regrouped {
            self.regrouped.push(node);
            self.raft.checks.raft.doubt_voters(node);
        }
    }

    /// The state from which a node started. A node must report missing entries if its media are
    /// damaged, and its log reaches the promised index but was never written in this form. Such a
    /// node is noted in `doubtful`, and the run checks its report later.
    fn started(
        &mut self,
        at: At,
        (term, vote): (u64, Option<u64>),
        (last_index, last_hash): (u64, u64),
    ) -> Seen {
        let (node, boot, promised) =
            (at.node, self.nodes.boot(at.node), self.nodes.last_on_disk(at.node));
        if !self.sight.disks.is_broken(node)
            || last_index < promised
            || self.raft.checks.raft.has_seen(last_index, last_hash)
        {
            return Seen::Started { node, boot, term, vote, last_index, last_hash };
        }
        self.doubtful.push((node, at.ns, promised));
        Seen::StartedDamaged { node, boot, term, vote, last_index }
    }
}

/// True for an event whose code seldom runs, and changes much.
const fn is_rare(observation: &Observation) -> bool {
    use Observation::{
        LogReplaced, MembersChanged, Mended, Purged, Recovered, RoleChanged, RotFound,
        SnapshotDropped, SnapshotTaken, StatePersisted, Truncated,
    };
    matches!(
        observation,
        LogReplaced { .. }
            | MembersChanged { .. }
            | Mended { .. }
            | Purged { .. }
            | Recovered { .. }
            | RoleChanged { .. }
            | RotFound { .. }
            | SnapshotDropped { .. }
            | SnapshotTaken { .. }
            | StatePersisted { .. }
            | Truncated { .. }
    )
}
