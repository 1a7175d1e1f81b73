//! The facts that a run needs about any system: who is up and who leads, what went wrong with
//! disks, and which marks were reached.
//!
//! The arena's events show most of it. Roles and starts are known only from a system's own reports,
//! so its judge passes those on.
//! Not here: checks ([`crate::system::Check`]).

mod answerers;
pub mod cluster;
pub(crate) mod disks;
pub(crate) mod marks;

use std::collections::BTreeSet;

use squall_checkers::recoverability::GaveUp;
use squall_checkers::violation::Violation;
use squall_raft::observation::RoleKind;
use squall_raft::process::Process;

use self::answerers::Answerers;
use self::cluster::Cluster;
use self::disks::Disks;
use self::marks::{End, Marks};
use crate::arena::Watch;
use crate::disk::{DiskAnomaly, DiskFault, FaultOutcome};
use crate::fault_model::{Excuse, Excuses};
use crate::plan::Plan;
use crate::scenario::{Event, Mark};
use crate::system::Caught;
use crate::world::WorldEvent;

/// The facts of one run. Lists are emptied after each step.
#[derive(Clone, Debug)]
pub struct Sight {
    #[doc(hidden)]
    pub watch: Watch,
    #[doc(hidden)]
    pub cluster: Cluster,
    #[doc(hidden)]
    pub marks: Marks,
    #[doc(hidden)]
    pub disks: Disks,
    pub(crate) answerers: Answerers,
    /// The first violation.
    pub(crate) violation: Option<Box<Caught>>,
    /// Events for triggers, with their nodes. They are kept only if a fault waits for events.
    pub(crate) happened: Vec<((Event, &'static str), u64)>,
    /// Processes that have ended themselves, with the facts that may justify it.
    #[doc(hidden)]
    pub halted: Vec<GaveUp>,
    /// Nodes that have read their disk.
    pub(crate) recovered: Vec<u64>,
    /// The highest entry that any node has applied: the time, the node that was first, and the
    /// index.
    #[doc(hidden)]
    pub applied_last: Option<(u64, u64, u64)>,
    #[doc(hidden)]
    pub excuses: Excuses,
    /// The nodes whose place an admin request has named.
    pub(crate) changed_members: BTreeSet<u64>,
    /// True once a write was answered beside a healthy quorum, so that the bound of `ServesWithin`
    /// is in force.
    pub(crate) has_outage_bound: bool,
}

impl Sight {
    /// The facts before the first event.
    pub fn new(plan: &Plan, watch: Watch) -> Self {
        Self {
            watch,
            cluster: Cluster::new(plan.nodes),
            marks: Marks::new(plan),
            disks: Disks::new(plan.nodes),
            answerers: Answerers::new(plan.nodes),
            violation: None,
            happened: Vec::new(),
            halted: Vec::new(),
            recovered: Vec::new(),
            applied_last: None,
            excuses: Excuses::default(),
            changed_members: BTreeSet::new(),
            has_outage_bound: false,
        }
    }

    /// Keeps a violation, if it is the first one.
    #[inline]
    #[doc(hidden)]
    pub fn found(&mut self, violation: Option<Box<Caught>>) {
        if let Some(violation) = violation {
            self.violation.get_or_insert(violation);
        }
    }

    /// Keeps a violation that a check outside of any list has found.
    #[doc(hidden)]
    pub fn found_by(&mut self, check: &str, violation: Option<Box<Violation>>) {
        self.found(violation.map(|violation| Caught::by(check, violation)));
    }

    /// Notes an event for triggers.
    #[inline]
    pub fn happened(&mut self, event: Event, node: u64) {
        if matches!(event, Event::Commit) {
            self.answerers.committed(node);
        }
        self.happened_with(event, "", node);
    }

    /// Notes an event that has a kind of message, or a mark.
    #[inline]
    pub fn happened_with(&mut self, event: Event, name: &'static str, node: u64) {
        if self.watch.triggers {
            self.happened.push(((event, name), node));
        }
    }

    /// Lets each role match any running node, until a node reports its own.
    pub const fn without_roles(mut self) -> Self {
        self.cluster.has_roles = false;
        self
    }

    /// Returns whether a disk operation of a node's present boot went wrong.
    pub fn has_disk_failed(&self, node: u64) -> bool {
        self.disks.went_wrong(node)
    }

    /// Counts a mark, if marks are on.
    #[inline]
    #[doc(hidden)]
    pub fn marked(&mut self, mark: Mark) {
        self.marks.hit_if(self.watch.checks, mark);
    }

    /// Notes that a node has read its disk and takes part.
    pub fn came_up(&mut self, node: u64, term: u64) {
        self.recovered.push(node);
        self.disks.came_up(node);
        self.cluster.came_up(node, term);
        self.happened(Event::Recovered, node);
    }

    /// Notes a node's new role.
    pub fn became(&mut self, node: u64, term: u64, role: RoleKind) {
        if self.watch.checks {
            self.marks.role_changed(node, term, role, &self.cluster);
        }
        self.cluster.set_term(node, term);
        self.cluster.set_role(node, role);
        if role == RoleKind::Leader {
            self.answerers.elected(node, term);
        }
        let event = match role {
            RoleKind::Follower => Event::BecomeFollower,
            RoleKind::PreCandidate => Event::BecomePreCandidate,
            RoleKind::Candidate => Event::BecomeCandidate,
            RoleKind::Leader => Event::BecomeLeader,
        };
        self.happened(event, node);
    }

    /// Notes an event of the arena. A judge calls it after its checks, which so see the state
    /// before the event.
    #[inline(always)] // The caller knows the kind of the event, so a single arm remains.
    pub fn event<P: Process>(&mut self, at_ns: u64, event: &WorldEvent<'_, P>) {
        let (has_marks, marks) = (self.watch.checks, &mut self.marks);
        match *event {
            WorldEvent::Sent { fate, .. } => {
                marks.hit_if(has_marks && fate.lost, Mark::MessageLost)
            }
            WorldEvent::Delivered { from, to, sent, copy, .. } if has_marks => {
                marks.delivered(from.0, to.0, sent, copy)
            }
            WorldEvent::DiskStarted { node, what, .. }
                if has_marks && what.synced_file().is_some() =>
            {
                marks.sync_began(node.0, at_ns);
            }
            WorldEvent::DiskDone { node, what, result, .. } => {
                if has_marks && what.synced_file().is_some() {
                    marks.sync_ended(node.0, at_ns);
                }
                if result.is_ok() && what.is_sync() {
                    self.disks.synced(node.0);
                    self.happened(Event::Sync, node.0);
                }
            }
            WorldEvent::Replied { from, .. } => self.answerers.answered(from.0, &self.cluster),
            WorldEvent::ReplyDelivered { from, .. } => self.answerers.arrived(from.0, at_ns),
            WorldEvent::Booted { node, .. } => {
                self.answerers.started(node.0);
                self.disks.booted(node.0);
                self.cluster.set_up(node.0, true);
            }
            WorldEvent::Killed { node, disk, .. } => {
                self.disks.killed(node.0, disk);
                self.ended(node.0, Some(End::Killed));
            }
            WorldEvent::PowerLost { node, loss, disk, .. } => {
                self.excuses.grant(Excuse::UndetectableDamage, loss.spared > 0);
                self.disks.lost_power(node.0, loss, disk, marks);
                self.ended(node.0, Some(End::LostPower { bytes: loss.lost_bytes }));
            }
            WorldEvent::Halted { node, reason, disk, .. } => {
                self.halted.push(self.disks.halted(node.0, at_ns, reason, disk, marks));
                self.ended(node.0, None);
            }
            WorldEvent::DiskTouched { node, touch, .. } => {
                self.excuses.grant(Excuse::UndetectableDamage, touch == DiskAnomaly::Spared);
                self.disks.touched(node.0, touch, self.cluster.leader() == Some(node.0), marks);
            }
            WorldEvent::DiskFaulted { node, fault, dealt, disk, .. } => {
                self.excuses.grant(
                    Excuse::UndetectableDamage,
                    matches!(dealt, FaultOutcome::Rotted { spared: 1.., .. }),
                );
                self.disks.faulted(node.0, &fault, dealt, disk, marks);
                if fault == DiskFault::Replace {
                    self.disks.replaced(node.0);
                }
            }
            WorldEvent::Paused { node } => {
                marks.paused(node.0, at_ns);
                self.cluster.set_paused(node.0, true);
            }
            WorldEvent::Resumed { node, .. } => {
                if has_marks {
                    marks.resumed(node.0, at_ns);
                }
                self.cluster.set_paused(node.0, false);
            }
            _ => {}
        }
    }

    /// Notes the end of a process. `how` is `None` if the process ended itself.
    fn ended(&mut self, node: u64, how: Option<End>) {
        if self.watch.checks {
            self.marks.crashed(node, how, &self.cluster);
        }
        self.cluster.set_up(node, false);
    }
}

/// The place of a node in a list of all nodes.
#[inline]
#[doc(hidden)]
pub fn position(node: u64) -> usize {
    usize::try_from(node).unwrap_or(usize::MAX).wrapping_sub(1)
}
