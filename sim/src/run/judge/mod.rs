//! The observer of a run: feeds the online checkers, the marks and the triggers.
//!
//! It translates the events of a world into the neutral vocabulary of the checkers. It never stops a run: it keeps a violation
//! as a value until the run asks for it. Not here: the end of a run, and client histories ([`crate::run::phases::finish`]).

mod admissions;
mod changes;
mod claims;
pub mod cluster;
mod commands;
mod compaction;
mod damage;
pub(in crate::run) mod disks;
mod elections;
pub(in crate::run) mod marks;
pub(in crate::run) mod obligations;
mod operators;
mod orders;
mod own_terms;
mod pipelines;
mod quorums;
mod reads;
pub(in crate::run) mod releases;
mod reports;
mod sessions;
pub(in crate::run) mod shadow;
mod shipments;
mod stability;
mod starts;
mod tails;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use squall_checkers::raft::{Observation as Seen, RaftChecker};
use squall_checkers::recoverability::GaveUp;
use squall_checkers::violation::{Property, Violation};
use squall_raft::applier::StateMachine;
use squall_raft::membership::Configuration;
use squall_raft::message::{Body, Message, Promise};
use squall_raft::node::Node;
use squall_raft::node::request::Reply;
use squall_raft::observation::{Observation, RoleKind};
use squall_raft::process::{DiskOp, FileName};
use squall_raft::store::format::SegmentId;
use squall_raft::store::names::Owner;
use squall_raft::store::snapshot::SnapshotHeader;
use squall_raft::types::{Incarnation, LogId, NodeId};

use crate::arena::{Watch, is_patient};
use crate::clock::RATE_PPM_TRUE;
use crate::disk::{Disk, DiskFault};
use crate::plan::Plan;
use crate::run::clients::outages::Outages;
use crate::run::judge::admissions::Admissions;
use crate::run::judge::changes::Changes;
use crate::run::judge::claims::Taken;
use crate::run::judge::cluster::Cluster;
use crate::run::judge::commands::Commands;
use crate::run::judge::compaction::Compaction;
use crate::run::judge::damage::Damage;
use crate::run::judge::disks::Disks;
use crate::run::judge::elections::Elections;
use crate::run::judge::marks::{End, Marks};
use crate::run::judge::obligations::Obligations;
use crate::run::judge::operators::Operators;
use crate::run::judge::orders::Orders;
use crate::run::judge::own_terms::OwnTerms;
use crate::run::judge::pipelines::Pipelines;
use crate::run::judge::quorums::Quorums;
use crate::run::judge::reads::Reads;
use crate::run::judge::releases::Releases;
use crate::run::judge::sessions::Sessions;
use crate::run::judge::shadow::ShadowLog;
use crate::run::judge::shipments::Shipments;
use crate::run::judge::stability::Stability;
use crate::run::judge::starts::Starts;
use crate::run::judge::tails::Tails;
use crate::scenario::{Event, Mark};
use crate::world::{Observer, WorldEvent};

/// The observer of a run, for any arena with Raft nodes.
#[derive(Clone, Debug)]
pub struct Judge {
    /// The cluster as seen from outside.
    pub(in crate::run) cluster: Cluster,
    /// The marks that were reached.
    pub(in crate::run) marks: Marks,
    /// The obligations of each single node.
    pub(in crate::run) obligations: Obligations,
    /// The time for which a healthy quorum has answered no write.
    pub(in crate::run) outages: Outages,
    /// The first violation.
    pub(in crate::run) violation: Option<Box<Violation>>,
    /// Events since the last step, for triggers. They are kept only if a fault waits for events.
    pub(in crate::run) happened: Vec<(Event, u64)>,
    /// Disk anomalies and damage.
    pub(in crate::run) disks: Disks,
    /// Processes that ended themselves since the last step, with the facts that may justify it.
    pub(in crate::run) halted: Vec<GaveUp>,
    /// Nodes that have read their disk since the last step.
    pub(in crate::run) recovered: Vec<u64>,
    /// Those of them with a log that no node has written in this form: the node, the time, and the last index
    /// that its disk had promised.
    pub(in crate::run) doubtful: Vec<(u64, u64, u64)>,
    /// The index at which each command was applied, by session and number. It is kept only if the run keeps its history as text.
    pub(in crate::run) applied_at: BTreeMap<(u64, u64), u64>,
    /// The highest entry that any node has applied: the time, the node that was first, and the index.
    pub(in crate::run) applied_last: Option<(u64, u64, u64)>,
    /// Nodes whose members may have changed since the last step. Nobody is listed before the first change.
    pub(in crate::run) regrouped: Vec<u64>,
    has_regrouped: bool,
    /// Snapshots since the last step, if the members have ever changed: the node, and the last entry.
    pub(in crate::run) saved: Vec<(u64, LogId)>,
    /// Rare events since the last step, with their nodes and times.
    pub(in crate::run) to_audit: Vec<(u64, u64, Observation)>,
    /// Changes of the disks that have begun since the last step, with their nodes. They are kept only for drills.
    pub(in crate::run) disk_ops: Option<Vec<(u64, DiskOp)>>,
    /// Members of an older release, in an arena that has such.
    pub(in crate::run) releases: Releases,
    /// Damaged entries with which nodes have started.
    pub(in crate::run) damage: Damage,
    /// The appends under way, and the acknowledgements that leaders have heard.
    pub(in crate::run) pipelines: Pipelines,
    watch: Watch,
    checker: RaftChecker,
    taken: Option<Taken>,
    operators: Operators,
    orders: Orders,
    own_terms: OwnTerms,
    reads: Reads,
    commands: Commands,
    sessions: Sessions,
    shipments: Shipments,
    starts: Starts,
    pub(in crate::run) admissions: Admissions,
    tails: Tails,
    quorums: Quorums,
    stability: Stability,
    elections: Elections,
    changes: Changes,
    compaction: Compaction,
    shadows: Vec<ShadowLog>,
    boots: Vec<u64>,
    /// The fastest clock so far, and the jumps of all clocks together.
    clocks: (u32, u64),
    /// The incarnation in which each node began with its present disk.
    lives: Vec<Incarnation>,
}

impl Judge {
    /// A judge for the nodes and timeouts of a plan, before the first event.
    #[must_use]
    pub fn new(plan: &Plan, watch: Watch) -> Self {
        let nodes: Vec<u64> = (1..=plan.nodes).collect();
        let timeout = plan.engine.election_timeout;
        Self {
            cluster: Cluster::new(plan.nodes),
            marks: Marks::new(plan.nodes, timeout.low.0, timeout.high.0).with_priorities(&plan.priorities),
            obligations: Obligations::new(plan),
            outages: Outages::new(plan),
            violation: None,
            happened: Vec::new(),
            disks: Disks::new(plan.nodes),
            halted: Vec::new(),
            recovered: Vec::new(),
            doubtful: Vec::new(),
            applied_at: BTreeMap::new(),
            applied_last: None,
            regrouped: Vec::new(),
            has_regrouped: false,
            saved: Vec::new(),
            to_audit: Vec::new(),
            disk_ops: plan.engine.disk_drills.then(Vec::new),
            watch,
            checker: if watch.disks { RaftChecker::new(&nodes) } else { RaftChecker::new(&nodes).without_disks() },
            taken: None,
            operators: Operators::new(plan),
            orders: Orders::default(),
            own_terms: OwnTerms::new(plan.nodes),
            pipelines: Pipelines::new(plan),
            reads: Reads::default(),
            commands: Commands::default(),
            sessions: Sessions::default(),
            shipments: Shipments::default(),
            starts: Starts::default(),
            admissions: Admissions::default(),
            tails: Tails::default(),
            damage: Damage::default(),
            quorums: Quorums::new(plan),
            releases: Releases::default(),
            stability: Stability::new(plan),
            elections: Elections::new(plan),
            changes: Changes::new(plan.nodes),
            compaction: Compaction::new(plan),
            shadows: nodes.iter().map(|node| ShadowLog::new(*node)).collect(),
            boots: vec![0; nodes.len()],
            clocks: (RATE_PPM_TRUE, 0),
            lives: vec![Incarnation(0); nodes.len()],
        }
    }

    /// The first violation that the judge saw.
    #[must_use]
    pub fn violation(&self) -> Option<&Violation> {
        self.violation.as_deref()
    }

    /// The last entry on a node's disk; 0 if it has none, or if the arena does not show its disks.
    pub(in crate::run) fn last_on_disk(&self, node: u64) -> u64 {
        self.shadows.get(position(node)).map_or(0, ShadowLog::last_index)
    }

    /// Notes the members by which a node counts quorums.
    pub(in crate::run) fn know_members(&mut self, node: u64, members: &Configuration) {
        let ids = |nodes: &[NodeId]| nodes.iter().map(|node| node.0).collect();
        let sets = [members.voters(), members.outgoing()].into_iter().filter(|voters| !voters.is_empty());
        self.checker.know_voters(node, sets.map(ids).collect());
        self.stability.know_members(node, members);
        let apart = self.changes.know_members(node, members);
        let unfit = self.quorums.know_members(node, members);
        self.found(apart.or(unfit));
    }

    /// Notes that a node begins an incarnation, with a disk of its own.
    pub(in crate::run) fn begins(&mut self, node: NodeId, incarnation: Incarnation) {
        if let Some(life) = self.lives.get_mut(position(node.0)) {
            *life = incarnation;
        }
    }

    /// The incarnation in which a node began with its present disk.
    #[inline]
    pub(in crate::run) fn incarnation(&self, node: u64) -> Incarnation {
        self.lives.get(position(node)).copied().unwrap_or_default()
    }

    /// The longest time that leaders can have counted together, one after the other.
    pub(in crate::run) fn led_ns_max(&self, now_ns: u64) -> u64 {
        let (rate_ppm, jumps_ns) = self.clocks;
        (now_ns / 1_000_000 + 1).saturating_mul(rate_ppm.into()).saturating_add(jumps_ns)
    }

    /// Judges the members that a node's snapshot names.
    pub(in crate::run) fn saved(&mut self, node: u64, header: &SnapshotHeader) {
        let named = self.changes.members_at(node, header.last.index.0);
        if named.is_some_and(|named| *named != header.members) {
            let found = format!("node {node} has a snapshot up to {} that names other members than its log", header.last);
            self.violation.get_or_insert_with(|| Violation::new(Property::ElectionSafety, found));
        }
    }

    /// The most sessions that can have been opened so far.
    pub(in crate::run) const fn registrations_max(&self) -> u64 {
        self.sessions.registrations_max()
    }

    /// Forgets the times of a node that was paused, or whose clock has jumped.
    fn lost_track(&mut self, at_ns: u64, node: u64) {
        self.stability.lost_track(node);
        self.elections.lost_track(node);
        self.quorums.lost_track(at_ns, node);
    }

    /// Returns whether the members have ever changed.
    pub(in crate::run) const fn has_regrouped(&self) -> bool {
        self.has_regrouped
    }

    /// Judges the name under which a node speaks. It has lost all promises of its earlier incarnations.
    #[inline]
    fn speaks_as(&mut self, node: u64, message: &Message) {
        let (said, present) = (message.envelope.from.incarnation, self.incarnation(node));
        if said < present && self.violation.is_none() {
            let found =
                format!("node {node} speaks as its incarnation {said}, and began incarnation {present} with an empty disk");
            self.violation = Some(Violation::new(Property::AcknowledgedDurable, found));
        }
    }

    /// Judges a leader that answers a read by its lease: nobody may lead a later term by then.
    fn relies_on_lease(&mut self, node: u64) {
        let term = self.cluster.get(node).map_or(0, |view| view.term);
        let leads = |id: &u64| self.cluster.get(*id).is_some_and(|view| view.role == RoleKind::Leader && view.term > term);
        if let Some(leader) = self.cluster.ids().find(leads).filter(|_| self.violation.is_none()) {
            let found = format!("node {node} relies on its lease of term {term}, and node {leader} leads already");
            self.violation = Some(Violation::new(Property::Linearizability, found));
        }
    }

    /// Forgets a node whose disk was replaced, because what it has promised counts no more.
    fn begin_anew(&mut self, node: u64) {
        self.disks.replaced(node);
        self.checker.begin_anew(node);
        self.reads.begin_anew(node);
        self.tails.begin_anew(node);
        if let Some(shadow) = self.shadows.get_mut(position(node)) {
            *shadow = ShadowLog::new(node);
        }
    }

    #[inline(always)] // As `RaftChecker::observe`.
    fn see(&mut self, at_ns: u64, number: u64, seen: &Seen) {
        if self.violation.is_none()
            && let Err(violation) = self.checker.observe(number, at_ns, seen)
        {
            self.violation = Some(violation);
        }
    }

    /// Keeps a violation, if it is the first one.
    #[inline]
    pub(super) fn found(&mut self, violation: Option<Box<Violation>>) {
        if let Some(violation) = violation {
            self.violation.get_or_insert(violation);
        }
    }

    fn happened(&mut self, event: Event, node: u64) {
        if self.watch.triggers {
            self.happened.push((event, node));
        }
    }

    /// Runs code for checkers and marks, if they are on.
    #[inline(always)] // Without checks, an event must not cost a function call.
    fn checked(&mut self, check: impl FnOnce(&mut Self)) {
        if self.watch.checks {
            check(self);
        }
    }

    fn marked(&mut self, mark: Mark) {
        self.checked(|judge| judge.marks.hit(mark));
    }

    fn sent(&mut self, (at_ns, number): (u64, u64), (node, to): (u64, u64), message: &Message, is_lost: bool) {
        let term = message.envelope.term.0;
        self.marks.sent(node, to, message, is_lost);
        self.speaks_as(node, message);
        self.admissions.sent(node, message);
        if matches!(message.body, Body::Greeting { .. }) {
            return;
        }
        match message.body.promise() {
            Promise::Vote => self.see(at_ns, number, &Seen::VoteSent { node, term, candidate: message.envelope.to.node.0 }),
            Promise::OwnVote => self.see(at_ns, number, &Seen::VoteSent { node, term, candidate: node }),
            Promise::Log(matched) if matched.0 > 0 => self.see(at_ns, number, &Seen::AckSent { node, term, index: matched.0 }),
            Promise::Log(_) | Promise::Nothing => {}
        }
        self.claimed(at_ns, number, claims::of_message(node, message));
        let broken = self.stability.sent(at_ns, node, message).or_else(|| self.pipelines.sent(node, message));
        let broken = broken.or_else(|| self.elections.sent(at_ns, node, message)).or_else(|| self.reads.sent(node, message));
        let broken = broken.or_else(|| self.quorums.sent(at_ns, node, message)).or_else(|| self.compaction.sent(node, message));
        let broken = broken.or_else(|| self.damage.sent(node, message, self.checker.last_committed()));
        // A node that has lost its state has purged more than it has applied.
        let settled = || if self.disks.is_sound(node) { self.checker.last_applied(node) } else { self.checker.last_committed() };
        let broken = broken.or_else(|| self.tails.sent(node, message, settled)).or_else(|| self.releases.sent(node, to, message));
        if let Some(broken) = broken.or_else(|| self.operators.sent(at_ns, node, message)) {
            self.violation.get_or_insert(broken);
        }
        // A leader's records begin anew when the members change, and when a follower has lost entries.
        if let Body::Snapshot { part } = &message.body
            && !self.has_regrouped
            && !self.pipelines.has_lost(node, to, term)
        {
            let needless = self.shipments.sent(&message.envelope, part, self.pipelines.acknowledged(node, to, term).1);
            self.found(needless);
        }
        if matches!(message.body, Body::SnapshotAck { damaged: true, .. }) && !self.disks.may_have_spoilt_data() {
            self.found(self::broken(Property::Recoverability, node, "reports damage, and no disk has spoilt any data"));
        }
        if matches!(message.body, Body::Heartbeat { .. }) && self.violation.is_none() {
            self.violation = self.obligations.sent_heartbeat(node, at_ns);
        }
    }

    /// Follows the data that a sync has made durable.
    fn synced(&mut self, at_ns: u64, number: u64, node: u64, file: &FileName, disk: &Disk) {
        let Some(shadow) = self.shadows.get_mut(position(node)) else {
            return;
        };
        let (checker, violation) = (&mut self.checker, &mut self.violation);
        shadow.follow(file, disk.synced_from(), disk, &mut |seen| {
            if violation.is_none()
                && let Err(found) = checker.observe(number, at_ns, &seen)
            {
                *violation = Some(found);
            }
        });
    }

    /// Judges a node that halts after a disk error. A leader steps down first, which answers its clients.
    fn halts(&mut self, node: u64) {
        if self.disks.went_wrong(node) && self.cluster.leaders().any(|leader| leader == node) {
            let found = format!("node {node} halts after a disk error, and has not given up its leadership");
            self.violation.get_or_insert_with(|| Violation::new(Property::Liveness, found));
        }
    }

    /// Handles the end of a process. `how` is `None` if the process ended itself.
    fn ended(&mut self, at_ns: u64, number: u64, node: u64, how: Option<End>) {
        if self.watch.checks {
            let promised = self.shadows.get(position(node)).map_or(0, ShadowLog::last_index);
            self.marks.crashed(node, how, promised, &self.cluster);
            self.see(at_ns, number, &Seen::Stopped { node });
        }
        self.cluster.set_up(node, false);
        self.obligations.ended(node);
        self.operators.ended(node);
        self.orders.ended(node);
        self.stability.ended(node);
        self.reads.ended(node);
        self.commands.ended(node);
        self.compaction.ended(node);
        // A crash may take a term that was adopted a moment ago.
        self.taken = self.taken.filter(|taken| taken.by != node);
    }
}

impl<S: StateMachine> Observer<Node<S>> for Judge {
    /// Always inlined: who reports an event knows its kind, so a single arm remains, and the event is never built in memory.
    #[inline(always)]
    fn event(&mut self, at_ns: u64, number: u64, event: WorldEvent<'_, Node<S>>) {
        match event {
            WorldEvent::Observed { node, observation } => self.observed(at_ns, number, node.0, observation),
            WorldEvent::Sent { from, to, message, fate, .. } => {
                self.checked(|judge| judge.sent((at_ns, number), (from.0, to.0), message, fate.lost));
            }
            WorldEvent::Delivered { from, to, message, sent, copy } => self.checked(|judge| {
                judge.marks.delivered(from.0, to.0, sent, copy);
                judge.took((at_ns, number), to.0, from.0, message);
            }),
            WorldEvent::DiskStarted { node, what, .. } => self.checked(|judge| judge.disk_started(at_ns, node.0, what)),
            WorldEvent::DiskDone { node, what, result, disk, .. } => {
                self.checked(|judge| judge.disk_done((at_ns, number), node.0, what, result.is_ok(), disk));
                if result.is_ok() && what.is_sync() {
                    self.happened(Event::Sync, node.0);
                }
            }
            // These count even without checks, because a run ends only when every request has its answer.
            WorldEvent::RequestDelivered { client, handle, to, request, .. } => {
                self.obligations.took_request(to.0, is_patient(request));
                self.checked(|judge| judge.asked(at_ns, to.0, (client, handle), request));
            }
            WorldEvent::Replied { client, handle, from, reply, .. } => {
                self.obligations.answered(from.0, answers_patient(reply));
                self.checked(|judge| judge.replied((at_ns, number), from.0, (client, handle), reply));
            }
            WorldEvent::RepliedToNobody { from, id, .. } => self.checked(|judge| {
                let found = format!("node {from} answers request {}, which it has answered before or never had", id.0);
                judge.violation.get_or_insert_with(|| Violation::new(Property::ExactlyOnce, found));
            }),
            WorldEvent::Booted { node, boot } => {
                self.disks.booted(node.0);
                self.starts.booted(node.0);
                self.admissions.booted(node.0);
                self.releases.forget(node.0);
                self.cluster.set_up(node.0, true);
                if let Some(number) = self.boots.get_mut(position(node.0)) {
                    *number = u64::from(boot.number.0);
                }
            }
            WorldEvent::Killed { node, disk, .. } => {
                self.disks.killed(node.0, disk);
                self.ended(at_ns, number, node.0, Some(End::Killed));
            }
            WorldEvent::PowerLost { node, loss, disk, .. } => {
                self.disks.lost_power(node.0, loss, disk, &mut self.marks);
                self.ended(at_ns, number, node.0, Some(End::LostPower { bytes: loss.lost_bytes }));
            }
            WorldEvent::Halted { node, reason, disk, .. } => {
                self.checked(|judge| judge.halts(node.0));
                let gave_up = self.disks.halted(node.0, at_ns, reason, disk, &mut self.marks);
                self.halted.push(gave_up);
                self.ended(at_ns, number, node.0, None);
            }
            WorldEvent::DiskTouched { node, touch, .. } => {
                let leads = self.cluster.leader() == Some(node.0);
                self.disks.touched(node.0, touch, leads, &mut self.marks);
                self.compaction.doubts(node.0);
            }
            WorldEvent::DiskFaulted { node, fault, dealt, disk, .. } => {
                self.disks.faulted(node.0, &fault, dealt, disk, &mut self.marks);
                if fault == DiskFault::Replace {
                    self.begin_anew(node.0);
                }
            }
            WorldEvent::Paused { node } => {
                self.checked(|judge| judge.marks.paused(node.0, at_ns));
                self.cluster.set_paused(node.0, true);
            }
            WorldEvent::Resumed { node, .. } => {
                self.checked(|judge| {
                    judge.marks.resumed(node.0, at_ns);
                    judge.obligations.resumed(node.0, at_ns);
                    judge.operators.lost_track(node.0);
                    judge.lost_track(at_ns, node.0);
                });
                self.cluster.set_paused(node.0, false);
            }
            WorldEvent::ClockShifted { node, by_ns } => {
                self.clocks.1 = self.clocks.1.saturating_add(by_ns);
                self.lost_track(at_ns, node.0);
            }
            WorldEvent::ClockRateSet { node, rate_ppm } => {
                self.clocks.0 = self.clocks.0.max(rate_ppm);
                if rate_ppm == 0 {
                    self.lost_track(at_ns, node.0);
                }
            }
            // These events change the conditions of a run. Only their effects are judged.
            WorldEvent::CutChanged { .. }
            | WorldEvent::ClientCutChanged { .. }
            | WorldEvent::ConnectionReset { .. }
            | WorldEvent::LinkWeatherSet { .. }
            | WorldEvent::ClientWeatherSet { .. }
            | WorldEvent::DiskWeatherSet { .. }
            | WorldEvent::DiskRelieved { .. }
            | WorldEvent::Reconfigured { .. }
            | WorldEvent::ClockOffsetSet { .. }
            | WorldEvent::WakeSet { .. }
            | WorldEvent::Woken { .. }
            // Clients and nodes themselves notice the effects of these events.
            | WorldEvent::Dropped { .. }
            | WorldEvent::Held { .. }
            | WorldEvent::RequestDropped { .. }
            | WorldEvent::Requested { .. }
            | WorldEvent::ReplyDelivered { .. }
            | WorldEvent::ReplyDropped { .. }
            | WorldEvent::TimerFired { .. } => {}
        }
    }
}

impl Judge {
    fn disk_started(&mut self, at_ns: u64, node: u64, what: &DiskOp) {
        let early = self.compaction.disk_began(node, what);
        self.found(early);
        if self.cluster.get(node).is_some_and(|view| !view.running) {
            let endless = self.starts.disk_began(node, what);
            self.found(endless);
        }
        if !is_read(what) {
            // A leader whose log waits for nothing has no reason to step down.
            if !writes_identity(what) {
                self.obligations.disk_began(node);
            }
            if let Some(ops) = &mut self.disk_ops {
                ops.push((node, what.clone()));
            }
        }
        if what.synced_file().is_some() {
            self.marks.sync_began(node, at_ns);
        }
    }

    fn disk_done(&mut self, (at_ns, number): (u64, u64), node: u64, what: &DiskOp, is_ok: bool, disk: &Disk) {
        self.compaction.disk_ended(node, what);
        if !is_read(what) {
            if writes_identity(what) {
                // It counts only now, because the log may have waited for it.
                self.obligations.disk_began(node);
            }
            // An operation that fails does not show that the disk works.
            self.obligations.disk_ended(node, is_ok.then_some(at_ns));
            // The write of an identity file may pass one of the log that hangs.
            if is_ok && !writes_identity(what) {
                self.stability.wrote(at_ns, node);
            }
        }
        self.marks.hit_if(is_ok && is_rotation(what), Mark::SegmentRotated);
        self.marks.hit_if(is_ok && self.is_zeroing(node, what), Mark::LogZeroedAhead);
        if let Some(file) = what.synced_file() {
            self.marks.sync_ended(node, at_ns);
            if is_ok && self.watch.disks {
                self.synced(at_ns, number, node, file, disk);
            }
        }
    }

    /// True if this ends the zeroing of space ahead of the log. A batch is synced by its own write, and other
    /// syncs belong to recoveries.
    fn is_zeroing(&self, node: u64, what: &DiskOp) -> bool {
        matches!(what, DiskOp::Sync { .. }) && self.cluster.get(node).is_some_and(|view| view.running)
    }
}

fn writes_identity(what: &DiskOp) -> bool {
    what.synced_file().is_some_and(|file| Owner::of(file) == Owner::Identity)
}

/// True if only such an order has this answer.
const fn answers_patient(reply: &Reply) -> bool {
    use Reply::{Changed, HandedOver, NotChanged, NotHandedOver, NothingNew, SnapshotTaken};
    matches!(
        reply,
        HandedOver { .. } | NotHandedOver(_) | SnapshotTaken { .. } | NothingNew { .. } | Changed { .. } | NotChanged(_)
    )
}

/// True for a read. Reads are no obligation of a node: it reads entries back for other nodes.
const fn is_read(what: &DiskOp) -> bool {
    matches!(what, DiskOp::Read { .. })
}

/// True if a new segment gets its name, and it is not the first one of a log.
fn is_rotation(what: &DiskOp) -> bool {
    matches!(what, DiskOp::Rename { to, .. } if SegmentId::parse(to).is_some_and(|segment| segment.base.0 > 1))
}

/// A violation by a node.
#[cold]
fn broken(property: Property, node: u64, what: &str) -> Option<Box<Violation>> {
    Some(Violation::new(property, format!("node {node} {what}")))
}

fn position(node: u64) -> usize {
    usize::try_from(node).unwrap_or(usize::MAX).wrapping_sub(1)
}
