//! The observer of a run of our engine. It translates events for the checks, the marks and the
//! triggers.
//!
//! It never stops a run: it keeps a violation as a value until the run asks for it. Not here: the
//! checks themselves ([`super::checks`], [`crate::systems::raft`]), and the clients' history
//! ([`crate::run::finish`]).

mod admissions;
mod marks;
mod reports;
pub(super) mod shadow;
#[cfg(test)]
mod tests;
mod triggers;

use std::collections::BTreeMap;

use squall_checkers::raft::Observation as Seen;
use squall_checkers::violation::Violation;
use squall_raft::applier::StateMachine;
use squall_raft::membership::Configuration;
use squall_raft::message::{Body, Message, Promise};
use squall_raft::node::Node;
use squall_raft::node::request::{Reply, Request};
use squall_raft::observation::Observation;
use squall_raft::process::DiskOp;
use squall_raft::server::codec::KINDS_AT_FIRST;
use squall_raft::store::format::SegmentId;
use squall_raft::types::{Incarnation, LogId, NodeId};

use self::admissions::Admissions;
pub use self::marks::EngineMarks;
use self::shadow::ShadowLog;
pub use self::triggers::begins_snapshot;
use super::checks::{self, Asker, Checks, Counts, Fact, Known};
use super::settings;
use crate::arena::{DriverLimits, Watch};
use crate::clock::RATE_PPM_TRUE;
use crate::disk::{Disk, DiskFault};
use crate::fault_model::checks::changed_member;
use crate::plan::Plan;
use crate::run::sight::{Sight, position};
use crate::scenario::Mark;
use crate::system::{At, Check, Judging};
use crate::systems::raft::AnyRaft;
use crate::world::{Observer, WorldEvent};

/// The observer of a run, for any arena with Raft nodes.
#[derive(Clone, Debug)]
pub struct Judge {
    pub(super) sight: Sight,
    pub(super) nodes: Nodes,
    pub(super) marks: EngineMarks,
    raft: AnyRaft,
    pub(super) counts: Counts,
    pub(super) checks: Checks,
    /// Nodes that have started with a log that no node has written in this form: the node, the
    /// time, and the last index that its disk had promised.
    pub(super) doubtful: Vec<(u64, u64, u64)>,
    /// The index at which each command was applied, by session and number. It is kept only if the
    /// history needs the log's order.
    pub(super) applied_at: BTreeMap<(u64, u64), u64>,
    /// Nodes whose members may have changed since the last step. Nobody is listed before the first
    /// change.
    pub(super) regrouped: Vec<u64>,
    /// Snapshots since the last step, if the members have ever changed: the node, and the last
    /// entry.
    pub(super) saved: Vec<(u64, LogId)>,
    /// True if a node has taken a light snapshot since the last step.
    pub(super) has_persisted: bool,
    /// Rare events since the last step, with their nodes and times.
    pub(super) to_audit: Vec<(u64, u64, Observation)>,
    /// Changes of the disks that have begun since the last step, with their nodes. They are kept
    /// only for drills.
    pub(super) disk_ops: Option<Vec<(u64, DiskOp)>>,
    /// The fastest clock so far, and the jumps of all clocks together.
    clocks: (u32, u64),
}

/// The identity and the promises of each node.
#[derive(Clone, Debug)]
pub struct Nodes {
    /// True once the members have changed.
    pub has_regrouped: bool,
    /// The driver's limits, if some nodes run an older release.
    pub driver: Option<DriverLimits>,
    pub admissions: Admissions,
    /// The last node with a state machine. Witnesses follow.
    replicas: u64,
    shadows: Vec<ShadowLog>,
    boots: Vec<u64>,
    lives: Vec<Incarnation>,
    /// The highest entry with which the members of each node have changed.
    changed_at: Vec<u64>,
}

impl Nodes {
    /// The promised log of a node.
    pub fn shadow(&self, node: u64) -> Option<&ShadowLog> {
        self.shadows.get(position(node))
    }

    /// The last entry on a node's disk; 0 if it has none, or if the arena does not show its disks.
    pub fn last_on_disk(&self, node: u64) -> u64 {
        self.shadow(node).map_or(0, ShadowLog::last_index)
    }

    /// The number of a node's present or last process.
    pub fn boot(&self, node: u64) -> u64 {
        self.boots.get(position(node)).copied().unwrap_or_default()
    }

    /// Notes that a node begins an incarnation, with a disk of its own.
    pub fn begins(&mut self, node: NodeId, incarnation: Incarnation) {
        self.lives[position(node.0)] = incarnation;
    }

    /// The incarnation in which a node began with its present disk.
    #[inline]
    pub fn incarnation(&self, node: u64) -> Incarnation {
        self.lives.get(position(node)).copied().unwrap_or_default()
    }

    /// Returns whether a leader may have begun its record of a follower anew, since that one has
    /// acknowledged an index.
    pub fn may_forget(&self, sight: &Sight, leader: u64, follower: u64, acknowledged: u64) -> bool {
        acknowledged < self.changed_at[position(leader)] && changed_member(sight, follower)
    }

    /// True if a node runs the first release, which has no snapshots and repairs nobody.
    pub fn runs_first_release(&self, node: u64) -> bool {
        self.driver.is_some_and(|driver| {
            driver.older_kinds == KINDS_AT_FIRST && driver.is_older(position(node), self.boot(node))
        })
    }
}

impl Judge {
    /// A judge for the nodes and timeouts of a plan, before the first event.
    #[must_use]
    pub fn new(plan: &Plan, watch: Watch) -> Self {
        let (counts, checks) = checks::of(plan);
        let nodes = Nodes {
            has_regrouped: false,
            driver: None,
            admissions: Admissions::default(),
            replicas: settings::replicas(plan),
            shadows: (1..=plan.nodes).map(ShadowLog::new).collect(),
            boots: (0..plan.nodes).map(|_| 0).collect(),
            changed_at: (0..plan.nodes).map(|_| 0).collect(),
            lives: (0..plan.nodes).map(|_| Incarnation(0)).collect(),
        };

        Self {
            sight: Sight::new(plan, watch),
            nodes,
            marks: EngineMarks::new(plan.nodes),
            raft: AnyRaft::new(plan.nodes, watch.disks),
            counts,
            checks,
            doubtful: Vec::new(),
            applied_at: BTreeMap::new(),
            regrouped: Vec::new(),
            saved: Vec::new(),
            has_persisted: false,
            to_audit: Vec::new(),
            disk_ops: plan.engine.disk_drills.then(Vec::new),
            clocks: (RATE_PPM_TRUE, 0),
        }
    }

    /// The first violation that the judge saw.
    #[must_use]
    pub fn violation(&self) -> Option<&Violation> {
        self.sight.violation.as_ref().map(|caught| &*caught.violation)
    }

    /// Shows a fact to all checks of the engine.
    // The caller knows the kind of the fact, so only the checks that care for it remain.
    #[inline(always)]
    fn check(&mut self, at: At, fact: Fact<'_>) {
        let is_on = self.sight.watch.checks;
        let first = if is_on { self.counts.judge(at, fact, &()) } else { None };
        let known = Known {
            sight: &self.sight,
            raft: &self.raft.checks.raft,
            nodes: &self.nodes,
            counts: &self.counts,
        };
        if is_on {
            let second = self.checks.judge(at, fact, &known);
            self.sight.found(first.or(second));
        } else if matches!(fact, Fact::Asked { .. } | Fact::Replied { .. } | Fact::Ended) {
            // A run ends only when every request has its answer, so these count even without
            // checks.
            self.checks.obligations.judge(at, fact, &known);
        }
    }

    /// As [`Self::check`], for a fact that seldom comes.
    #[inline(never)]
    pub(super) fn check_rare(&mut self, at: At, fact: Fact<'_>) {
        self.check(at, fact);
    }

    /// Shows an observation to the checks of any Raft.
    #[inline(always)] // As `RaftChecker::observe`.
    fn see(&mut self, at: At, seen: &Seen) {
        self.raft.see(at, seen, &mut self.sight);
    }

    /// Notes the members by which a node counts quorums.
    pub(super) fn know_members(&mut self, at: At, members: &Configuration) {
        let ids = |nodes: &[NodeId]| nodes.iter().map(|node| node.0).collect();
        let sets =
            [members.voters(), members.outgoing()].into_iter().filter(|voters| !voters.is_empty());
        self.raft.checks.raft.know_voters(at.node, sets.map(ids).collect());
        self.check_rare(at, Fact::Members(members));
    }

    /// The longest time that leaders can have counted together, one after the other.
    pub(super) fn led_ns_max(&self, now_ns: u64) -> u64 {
        let (rate_ppm, jumps_ns) = self.clocks;
        (now_ns / 1_000_000 + 1).saturating_mul(rate_ppm.into()).saturating_add(jumps_ns)
    }

    /// Notes that an operator error gives a node an earlier folder. From now on the node is held to
    /// the promises of that one. All that the cluster has committed still counts.
    pub(super) fn went_back(
        &mut self,
        at: At,
        mut shadow: ShadowLog,
        disk: &Disk,
        is_impostor: bool,
    ) {
        self.forget_promises(at, true);
        self.raft.checks.raft.excuse_last_ack(at.node);
        shadow.read_anew(disk, &mut |seen| self.see(at, &seen));
        self.nodes.shadows[position(at.node)] = shadow;
        self.sight.disks.went_back(at.node, is_impostor);
    }

    /// Forgets what a node has promised, because it gets another folder.
    fn forget_promises(&mut self, at: At, is_earlier: bool) {
        self.raft.checks.raft.begin_anew(at.node);
        self.nodes.shadows[position(at.node)] = ShadowLog::new(at.node);
        self.check_rare(at, Fact::OtherFolder { is_earlier });
    }

    fn sent(&mut self, at @ At { node, .. }: At, to: u64, message: &Message) {
        let term = message.envelope.term.0;
        self.marks.sent(node, to, message, &mut self.sight.marks);
        self.nodes.admissions.sent(node, message);
        if matches!(message.body, Body::Greeting { .. }) {
            return self.check_rare(at, Fact::Greets(message));
        }

        match message.body.promise() {
            Promise::Vote => {
                self.see(at, &Seen::VoteSent { node, term, candidate: message.envelope.to.node.0 })
            }
            Promise::OwnVote => self.see(at, &Seen::VoteSent { node, term, candidate: node }),
            Promise::Log(matched) if matched.0 > 0 => {
                self.see(at, &Seen::AckSent { node, term, index: matched.0 })
            }
            Promise::Log(_) | Promise::Nothing => {}
        }
        self.check(at, Fact::Sent { to, message });
    }

    fn arrived(&mut self, at: At, from: u64, message: &Message) {
        self.check(at, Fact::Arrived);
        if self.nodes.admissions.receives(at.node, from, message) {
            self.heard(at, from, message);
        }
    }

    /// Notes a message of a start that the node hears.
    fn heard(&mut self, at: At, from: u64, message: &Message) {
        // A node with another disk does not hear what was meant for it before.
        let is_meant = message.envelope.to.incarnation >= self.nodes.incarnation(at.node);
        if let Some(view) = self.sight.cluster.get(at.node).filter(|view| view.running && is_meant)
        {
            self.check(at, Fact::Took { from, term: view.term, message });
        }
    }

    fn asked(&mut self, at: At, by: Asker, request: &Request) {
        self.check(at, Fact::Asked { by, request });
    }

    fn replied(&mut self, at: At, to: Asker, reply: &Reply) {
        self.check(at, Fact::Replied { to, reply });
    }

    fn disk_started(&mut self, at: At, what: &DiskOp) {
        self.check(at, Fact::DiskBegan(what));
        if let Some(ops) = self.disk_ops.as_mut().filter(|_| !matches!(what, DiskOp::Read { .. })) {
            ops.push((at.node, what.clone()));
        }
    }

    fn disk_done(&mut self, at: At, what: &DiskOp, is_ok: bool, disk: &Disk) {
        self.check(at, Fact::DiskEnded { what, is_ok });
        if !is_ok {
            return;
        }
        // A batch is synced by its own write, and other syncs belong to recoveries.
        let is_zeroing = matches!(what, DiskOp::Sync { .. })
            && self.sight.cluster.get(at.node).is_some_and(|view| view.running);
        self.sight.marks.hit_if(is_zeroing, Mark::LogZeroedAhead);
        self.sight.marks.hit_if(is_rotation(what), Mark::SegmentRotated);
        if let Some(file) = what.synced_file().filter(|_| self.sight.watch.disks) {
            let shadow = &mut self.nodes.shadows[position(at.node)];
            shadow.follow(file, disk.synced_from(), disk, &mut |seen| {
                self.raft.see(at, &seen, &mut self.sight)
            });
        }
    }

    /// Handles the end of a process.
    fn ended(&mut self, at @ At { node, .. }: At, has_lost_power: bool) {
        let is_running = self.sight.cluster.get(node).is_some_and(|view| view.running);
        if has_lost_power
            && is_running
            && self.raft.logs.last_index(node) > self.nodes.last_on_disk(node)
        {
            self.sight.marked(Mark::PowerLostBetweenAppendAndFsync);
        }
        self.see(at, &Seen::Stopped { node });
        self.check_rare(at, Fact::Ended);
    }
}

impl<S: StateMachine> Judging<Node<S>> for Judge {
    #[inline]
    fn sight(&self) -> &Sight {
        &self.sight
    }

    #[inline]
    fn sight_mut(&mut self) -> &mut Sight {
        &mut self.sight
    }
}

impl<S: StateMachine> Observer<Node<S>> for Judge {
    /// Always inlined: who reports an event knows its kind, so a single arm remains, and the event
    /// is never built in memory.
    #[inline(always)]
    fn event(&mut self, at_ns: u64, number: u64, event: WorldEvent<'_, Node<S>>) {
        let at = |node: NodeId| At { ns: at_ns, event: number, node: node.0 };
        let is_on = self.sight.watch.checks;
        match event {
            WorldEvent::Observed { node, observation } => self.observed(at(node), observation),
            WorldEvent::Sent { from, to, message, .. } if is_on => {
                self.sent(at(from), to.0, message)
            }
            WorldEvent::Delivered { from, to, message, .. } if is_on => {
                self.arrived(at(to), from.0, message)
            }
            WorldEvent::DiskStarted { node, what, .. } if is_on => {
                self.disk_started(at(node), what)
            }
            WorldEvent::DiskDone { node, what, result, disk, .. } if is_on => {
                self.disk_done(at(node), what, result.is_ok(), disk)
            }
            WorldEvent::RequestDelivered { client, handle, to, request, .. } => {
                self.asked(at(to), (client, handle), request)
            }
            WorldEvent::Replied { client, handle, from, reply, .. } => {
                self.replied(at(from), (client, handle), reply)
            }
            WorldEvent::RepliedToNobody { from, id, .. } => {
                self.check_rare(at(from), Fact::RepliedToNobody(id.0))
            }
            WorldEvent::Booted { node, boot } => {
                self.nodes.admissions.booted(node.0);
                self.nodes.boots[position(node.0)] = boot.number.0.into();
                self.check_rare(at(node), Fact::Booted);
            }
            WorldEvent::Killed { node, .. } => self.ended(at(node), false),
            WorldEvent::PowerLost { node, .. } => self.ended(at(node), true),
            WorldEvent::Halted { node, .. } => {
                self.check_rare(at(node), Fact::Halts);
                self.ended(at(node), false);
            }
            WorldEvent::DiskTouched { node, .. } => self.check_rare(at(node), Fact::DiskTouched),
            WorldEvent::DiskFaulted { node, fault: DiskFault::Replace, .. } => {
                self.forget_promises(at(node), false)
            }
            WorldEvent::Resumed { node, .. } => {
                self.check_rare(at(node), Fact::Resumed);
                self.check_rare(at(node), Fact::LostTrack);
            }
            WorldEvent::ClockShifted { node, by_ns } => {
                self.clocks.1 = self.clocks.1.saturating_add(by_ns);
                self.check_rare(at(node), Fact::LostTrack);
            }
            WorldEvent::ClockRateSet { node, rate_ppm: 0 } => {
                self.check_rare(at(node), Fact::LostTrack)
            }
            WorldEvent::ClockRateSet { rate_ppm, .. } => {
                self.clocks.0 = self.clocks.0.max(rate_ppm)
            }
            // The other events change the conditions of a run, or nodes and clients notice them.
            // Only their effects are judged.
            _ => {}
        }

        self.sight.event(at_ns, &event);
        if let Some((step, node)) = triggers::step(&event) {
            self.sight.happened(step, node);
        }
    }
}

/// True if a new segment gets its name, and it is not the first one of a log.
pub fn is_rotation(what: &DiskOp) -> bool {
    matches!(
        what,
        DiskOp::Rename { to, .. } if SegmentId::parse(to).is_some_and(|segment| segment.base.0 > 1)
    )
}
