//! The reports of nodes about themselves, translated for checkers, marks and triggers.
//!
//! Not here: messages, disks and processes, which need no report ([`super::Judge`]).

use squall_checkers::raft::{Observation as Seen, Role};
use squall_checkers::violation::{Property, Violation};
use squall_raft::observation::{Observation, RoleKind};
use squall_raft::types::NodeId;

use super::shadow::ShadowLog;
use super::{Judge, broken, position};
use crate::scenario::{Event, Mark};

impl Judge {
    /// Passes an observation to checkers, marks and triggers. `cluster` still shows the node's previous state to them.
    pub(super) fn observed(&mut self, at_ns: u64, number: u64, node: u64, observation: &Observation) {
        // Most observations are about single entries. They say nothing about leaderships and members.
        if !matches!(observation, Observation::Appended { .. } | Observation::Applied { .. }) {
            self.checked(|judge| {
                let unstable = judge.stability.observed(at_ns, node, observation);
                let changed = judge.changes.observed(node, observation);
                let early = judge.elections.observed(at_ns, node, observation);
                let alone = judge.quorums.observed(at_ns, node, observation);
                let too_new = judge.releases.observed(node, observation);
                judge.found(unstable.or(changed).or(early).or(alone).or(too_new));
                judge.damage.observed(node, observation);
                if is_rare(observation) {
                    judge.to_audit.push((node, at_ns, *observation));
                }
            });
        }
        match *observation {
            Observation::Recovered { term, vote, last, hash, torn_bytes } => {
                self.checked(|judge| {
                    judge.marks.recovered(node, last.index.0, torn_bytes);
                    let started = judge.started(at_ns, node, (term.0, vote.map(|vote| vote.0)), (last.index.0, hash));
                    judge.see(at_ns, number, &started);
                    judge.found(judge.unstamped(node));
                });
                self.recovered.push(node);
                if self.boots.get(position(node)).is_some_and(|boot| *boot > 1) {
                    self.checked(|judge| {
                        judge.stability.restarted(at_ns, node);
                        judge.elections.restarted(at_ns, node);
                    });
                }
                self.cluster.came_up(node, term.0);
                self.happened(Event::Recovered, node);
            }
            Observation::TermAdopted { term } => {
                self.checked(|judge| {
                    judge.marks.hit_if(term.0 > 1, Mark::TermRose);
                    judge.see(at_ns, number, &Seen::Term { node, term: term.0 });
                });
                self.cluster.set_term(node, term.0);
                self.happened(Event::TermAdopted, node);
            }
            Observation::RoleChanged { term, role } => {
                self.may_have_regrouped(node);
                self.checked(|judge| {
                    judge.marks.role_changed(node, term.0, role, &judge.cluster);
                    judge.operators.changed_role(node);
                    judge.see(at_ns, number, &Seen::Role { node, term: term.0, role: role_of(role) });
                });
                self.cluster.set_term(node, term.0);
                self.cluster.set_role(node, role);
                self.happened(became(role), node);
            }
            Observation::Voted { term, candidate } => {
                self.checked(|judge| {
                    judge.see(at_ns, number, &Seen::Vote { node, term: term.0, candidate: candidate.0 });
                });
                self.happened(Event::Vote, node);
            }
            Observation::Appended { id, hash } => {
                self.checked(|judge| {
                    judge.marks.appended(node, id.term.0, hash);
                    judge.obligations.appended(node, at_ns);
                    judge.own_terms.appended(node, id);
                    if judge.operators.is_handing_over(at_ns, node) {
                        judge.appended_in_handover(node);
                    }
                    judge.see(at_ns, number, &Seen::Append { node, index: id.index.0, term: id.term.0, hash });
                });
                self.happened(Event::Append, node);
            }
            Observation::Truncated { last, from } => {
                self.may_have_regrouped(node);
                self.checked(|judge| {
                    let is_candidate = judge.cluster.get(node).is_some_and(|view| view.role == RoleKind::Candidate);
                    judge.marks.hit_if(is_candidate, Mark::DamagedTailRemoved);
                    judge.marks.truncated(node, last.0, from.0, &judge.cluster);
                    judge.see(at_ns, number, &Seen::Truncate { node, last_index: last.0 });
                });
                self.happened(Event::Truncate, node);
            }
            Observation::Committed { term, index } => {
                self.checked(|judge| {
                    judge.see(at_ns, number, &Seen::Commit { node, term: term.0, index: index.0 });
                    if judge.cluster.get(node).is_some_and(|view| view.role == RoleKind::Leader) {
                        judge.found(judge.own_terms.committed(node, term, index));
                    }
                });
                self.happened(Event::Commit, node);
            }
            Observation::Applied { index, digest, command } => {
                if self.applied_last.is_none_or(|(.., highest)| highest < index.0) {
                    self.applied_last = Some((at_ns, node, index.0));
                    self.checked(|judge| {
                        let outlived = judge.sessions.applied(index.0, command.map(|(session, _)| session.0));
                        let refused = command.and_then(|(session, sequence)| judge.commands.applied(node, (session, sequence)));
                        judge.found(outlived.or(refused));
                    });
                }
                self.checked(|judge| judge.see(at_ns, number, &Seen::Apply { node, index: index.0, digest }));
                if let Some((session, sequence)) = command {
                    let seen = Seen::SessionApply { node, index: index.0, session: session.0, sequence };
                    self.checked(|judge| judge.see(at_ns, number, &seen));
                    if self.watch.commands {
                        self.applied_at.insert((session.0, sequence), index.0);
                    }
                }
                self.happened(Event::Apply, node);
            }
            Observation::SessionDeduplicated { index, session, sequence } => {
                self.checked(|judge| {
                    judge.marks.deduplicated(session.0, sequence);
                    judge.sessions.skipped(index.0, session.0);
                });
            }
            Observation::LimitBound { limit } => self.checked(|judge| judge.marks.limit_bound(limit)),
            Observation::Refused { reason } => self.checked(|judge| judge.refused(at_ns, number, reason)),
            Observation::ReadsServed { round, .. } => self.checked(|judge| {
                judge.marks.hit(Mark::ReadConfirmedByRound);
                judge.reads.served(node, (judge.quorums.round(node).0, round));
            }),
            Observation::ForwardSettled { .. } => self.marked(Mark::ForwardSettled),
            Observation::Batched { .. } => self.marked(Mark::ProposalsBatched),
            Observation::Fetched { .. } => self.marked(Mark::EntriesReadBack),
            Observation::RotFound { id } => self.checked(|judge| {
                judge.marks.hit(Mark::RotFoundByReading);
                let found = judge.disks.found_rot(node, at_ns, id.index.0);
                judge.violation = judge.violation.take().or_else(|| found.judge().err());
            }),
            Observation::MembersChanged { is_joint, .. } => {
                self.has_regrouped = true;
                self.regrouped.push(node);
                self.checker.doubt_voters(node);
                self.marked(if is_joint { Mark::TwoSetsOfVoters } else { Mark::MembersChanged });
                self.happened(Event::MembersChanged, node);
            }
            Observation::ReadByLease { .. } => {
                self.marked(Mark::ReadByLease);
                self.checked(|judge| judge.relies_on_lease(node));
            }
            Observation::ReadAtFollower { .. } => self.marked(Mark::ReadAtFollower),
            Observation::TookOver { .. } => {
                let from_witness = self.cluster.leader().is_some_and(|leader| self.operators.is_witness(leader));
                self.marked(if from_witness { Mark::WitnessLed } else { Mark::LeadershipHandedOver });
                self.happened(Event::TookOver, node);
            }
            Observation::Mended { .. } => {
                self.marked(Mark::DamageMended);
                self.happened(Event::Mended, node);
            }
            Observation::FollowerLostEntries { follower, .. } => self.checked(|judge| {
                judge.pipelines.lost(node, follower.0);
                // The earlier process of a renewed member may have answered for its empty folder.
                if !judge.disks.may_have_spoilt_data() && !judge.has_regrouped {
                    let what = format!("reports that node {follower} has lost entries, and no disk has spoilt any data");
                    judge.found(broken(Property::Recoverability, node, &what));
                }
            }),
            Observation::Busy => self.marked(Mark::Busy),
            Observation::QuorumLost { .. } => self.marked(Mark::LeaderLostQuorum),
            Observation::LeaderDiskStalled { .. } => self.marked(Mark::LeaderDiskStalled),
            Observation::CampaignWithheld { .. } => self.marked(Mark::CampaignWithheld),
            Observation::CampaignOrdered { .. } => self.marked(Mark::OperatorCampaigned),
            Observation::SnapshotTaken { last } => {
                self.checked(|judge| {
                    judge.saved.extend(judge.has_regrouped.then_some((node, last)));
                    let needless = judge.compaction.taken(at_ns, node, last.index.0);
                    judge.found(needless);
                });
                self.marked(Mark::SnapshotTaken);
                self.happened(Event::SnapshotTaken, node);
            }
            Observation::SessionsExpired { .. } => self.marked(Mark::SessionExpired),
            Observation::SnapshotDropped { .. } => self.marked(Mark::SnapshotDropped),
            Observation::StateLost { .. } => self.checked(|judge| {
                let lost = judge.disks.gave_up(node, at_ns, "its state is lost");
                judge.violation = judge.violation.take().or_else(|| lost.judge().err());
            }),
            Observation::Purged { through } => {
                if self.watch.checks && self.violation.is_none() && self.disks.is_sound(node) {
                    self.violation = self.compaction.purged(at_ns, node, through.0);
                }
                self.marked(Mark::LogPurged);
                self.happened(Event::Purge, node);
            }
            Observation::LogReplaced { last, hash } => {
                self.may_have_regrouped(node);
                self.checked(|judge| {
                    judge.marks.replaced(node, last, hash);
                    if let Some(shadow) = judge.shadows.get_mut(position(node)) {
                        shadow.expect_replacement(last, hash);
                    }
                    judge.see(at_ns, number, &Seen::Replace { node, index: last.index.0, hash });
                });
                self.happened(Event::LogReplaced, node);
            }
            Observation::Repaired { id, hash } => self.checked(|judge| {
                if !judge.disks.may_have_spoilt_data() {
                    judge.found(broken(Property::Recoverability, node, "reports a repair, and no disk has spoilt any data"));
                }
                // The node knew what was missing, though nobody has asked it yet.
                let doubts = judge.doubtful.len();
                judge.doubtful.retain(|(doubted, ..)| *doubted != node);
                judge.marks.hit_if(judge.doubtful.len() < doubts, Mark::RotReported);
                judge.see(at_ns, number, &Seen::Repaired { node, index: id.index.0, term: id.term.0, hash });
            }),
            Observation::Restored { index, digest } => self.checked(|judge| {
                let mark = if judge.recovered.contains(&node) { Mark::RestoredFromSnapshot } else { Mark::DamageReplaced };
                judge.marks.hit_if(mark == Mark::RestoredFromSnapshot || judge.disks.is_broken(node), mark);
                judge.see(at_ns, number, &Seen::Apply { node, index: index.0, digest });
            }),
            Observation::Admitted { member, start } => self.checked(|judge| {
                if let Some(message) = judge.admissions.admitted(node, member.0, start) {
                    judge.heard((at_ns, number), node, member.0, &message);
                }
            }),
            Observation::EntriesLost { .. } => self.checked(|judge| {
                // The earlier process of a renewed member may have answered for its empty folder.
                if !judge.disks.may_have_spoilt_data() && !judge.has_regrouped {
                    judge.found(broken(Property::Recoverability, node, "reports lost entries, and no disk has spoilt any data"));
                }
            }),
            Observation::ReplicasDiffer { .. } => self.checked(|judge| {
                judge.found(broken(Property::StateMachineSafety, node, "reports a replica that differs"));
            }),
            // A halt is judged when it happens. The others are warnings for operators.
            Observation::MemberRefused { .. }
            | Observation::FolderRefused { .. }
            | Observation::FirstMembersKept
            | Observation::FoundingTakenOver { .. }
            | Observation::OtherFirstMembers { .. }
            | Observation::RenewalMissing { .. } => {}
            other => unreachable!("found {other:?}, expected an observation that the judge knows"),
        }
    }

    /// Judges an entry of a node that has an order to hand over. Only a leader that was removed may go on with that change.
    #[cold]
    fn appended_in_handover(&mut self, node: u64) {
        let leads = self.cluster.get(node).is_some_and(|view| view.role == RoleKind::Leader);
        if leads && self.changes.members(node).is_some_and(|members| members.is_voter(NodeId(node))) {
            self.found(broken(Property::Liveness, node, "adds to its log while it hands over"));
        }
    }

    /// Judges the last frame of a node that has started. If it lacks a stamp, one flipped bit makes it look torn.
    fn unstamped(&self, node: u64) -> Option<Box<Violation>> {
        self.shadows.get(position(node)).filter(|shadow| shadow.lacks_stamp() && !self.disks.was_damaged(node))?;
        broken(Property::AcknowledgedDurable, node, "relies on a last frame that lacks a stamp")
    }

    /// Looks at a node's members again after this step, because a truncation or a snapshot may have brought others.
    fn may_have_regrouped(&mut self, node: u64) {
        if self.has_regrouped {
            self.regrouped.push(node);
            self.checker.doubt_voters(node);
        }
    }

    /// The state from which a node started. A node must report missing entries if its media are damaged, and its log
    /// reaches the promised index but was never written in this form. Such a node is noted in `doubtful`, and the
    /// run checks its report later.
    fn started(&mut self, at_ns: u64, node: u64, (term, vote): (u64, Option<u64>), (last_index, last_hash): (u64, u64)) -> Seen {
        let boot = self.boots.get(position(node)).copied().unwrap_or_default();
        let promised = self.shadows.get(position(node)).map_or(0, ShadowLog::last_index);
        if !self.disks.is_broken(node) || last_index < promised || self.checker.has_seen(last_index, last_hash) {
            return Seen::Started { node, boot, term, vote, last_index, last_hash };
        }
        self.doubtful.push((node, at_ns, promised));
        Seen::StartedDamaged { node, boot, term, vote, last_index }
    }
}

/// True for an event whose code seldom runs, and changes much.
const fn is_rare(observation: &Observation) -> bool {
    use Observation::{
        LogReplaced, MembersChanged, Mended, Purged, Recovered, RoleChanged, RotFound, SnapshotDropped, SnapshotTaken, Truncated,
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
            | Truncated { .. }
    )
}

const fn role_of(role: RoleKind) -> Role {
    match role {
        // A pre-candidate has made no promise and has not raised its term. To the checkers it is a follower.
        RoleKind::Follower | RoleKind::PreCandidate => Role::Follower,
        RoleKind::Candidate => Role::Candidate,
        RoleKind::Leader => Role::Leader,
    }
}

/// The trigger event for a change of roles.
const fn became(role: RoleKind) -> Event {
    match role {
        RoleKind::Follower => Event::BecomeFollower,
        RoleKind::PreCandidate => Event::BecomePreCandidate,
        RoleKind::Candidate => Event::BecomeCandidate,
        RoleKind::Leader => Event::BecomeLeader,
    }
}
