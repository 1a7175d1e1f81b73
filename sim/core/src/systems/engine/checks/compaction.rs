//! The rules of purges:
//!
//! * A node with a sound disk keeps `trailing_entries` beside its snapshot. Otherwise a follower
//!   needs a whole snapshot for a short gap.
//! * A witness with a sound disk keeps the entries that a quorum's replicas may all lack. That is
//!   judged until the members change.
//! * A node repeats a snapshot only after a disk error or a report of damage. The next command
//!   would end such a loop.
//! * A node removes no segment that it is reading. Few disks let the removal overtake the read.
//! * A node never says that it lacks an entry that it has purged. A candidate would take that entry
//!   for uncommitted.
//!
//! Not here: a log that is purged too little (`systems::engine::audits`).

use std::collections::{BTreeMap, BTreeSet};

use squall_checkers::violation::{Property, Violation};
use squall_raft::entry::Payload;
use squall_raft::message::{Body, Message};
use squall_raft::observation::Observation;
use squall_raft::process::{DiskOp, FileName};
use squall_raft::store::format::SegmentId;
use squall_raft::types::LogId;

use super::{At, Check, Fact, Known, broken, position};
use crate::fault_model::checks::faulty_disk;
use crate::plan::Plan;
use crate::systems::engine::settings;

/// Several reads or admin requests may each lead to the same snapshot.
const REPEATS_MAX: u32 = 8;

/// The purges of all nodes.
#[derive(Clone, Debug)]
pub struct Compaction {
    trailing_entries: u64,
    /// True if the bytes of the entries that trail a light snapshot have a limit.
    has_period_bytes: bool,
    /// The last snapshot of any node: the node, the time, and the last index.
    taken: (u64, u64, u64),
    /// The last index of each node's newest snapshot, and how often it was repeated without a new
    /// reason.
    repeats: BTreeMap<u64, (u64, u32)>,
    /// The last index that each node has purged in its present boot.
    heads: BTreeMap<u64, u64>,
    /// Nodes, and entries for which they were asked before any purge of them.
    asked: BTreeSet<(u64, LogId)>,
    /// Nodes, and files that they are reading.
    reads: Vec<(u64, FileName)>,
    /// For each replica, the last index that it has named as stored or committed. Empty without
    /// witnesses, and once the members have changed.
    stored: Vec<u64>,
    /// The replicas that must have an entry, so that every quorum has one of them.
    holders: usize,
}

impl Check<Fact<'_>, Known<'_>> for Compaction {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(
        &mut self,
        At { ns, node, .. }: At,
        fact: Fact<'_>,
        known: &Known<'_>,
    ) -> Option<Box<Violation>> {
        match fact {
            Fact::Sent { message, .. } => return self.sent(node, message),
            Fact::Took { message, .. } => self.took(node, message),
            Fact::Observed(Observation::SnapshotTaken { last }) => {
                return self.taken(ns, node, last.index.0);
            }
            Fact::Observed(Observation::StatePersisted { last }) => {
                self.taken =
                    if self.has_period_bytes { (0, 0, 0) } else { (node, ns, last.index.0) };
            }
            Fact::Observed(Observation::Purged { through }) => {
                return self
                    .purged(ns, node, through.0)
                    .filter(|_| !faulty_disk(known.sight, node));
            }
            Fact::DiskBegan(what) => return self.disk_began(node, what),
            Fact::DiskEnded { what, .. } => self.disk_ended(node, what),
            Fact::DiskTouched => self.doubts(node),
            Fact::Ended => self.ended(node),
            _ => {}
        }
        None
    }
}

impl Compaction {
    pub fn new(plan: &Plan) -> Self {
        Self {
            trailing_entries: plan.engine.trailing_entries,
            has_period_bytes: plan.engine.snapshot_bytes > 0,
            taken: (0, 0, 0),
            repeats: BTreeMap::new(),
            heads: BTreeMap::new(),
            asked: BTreeSet::new(),
            reads: Vec::new(),
            stored: (0..settings::replicas(plan))
                .filter(|_| plan.engine.witnesses > 0)
                .map(|_| 0)
                .collect(),
            holders: usize::try_from(plan.nodes.div_ceil(2)).unwrap_or_default(),
        }
    }

    /// Judges a node's own snapshot. Its purge follows at once.
    fn taken(&mut self, at_ns: u64, node: u64, last: u64) -> Option<Box<Violation>> {
        self.taken = (node, at_ns, last);
        let (before, times) = self.repeats.entry(node).or_default();
        *times = if std::mem::replace(before, last) == last { *times + 1 } else { 0 };
        (*times > REPEATS_MAX).then(|| {
            Violation::new(
                Property::Bounded,
                format!("node {node} takes the snapshot up to index {last} again and again"),
            )
        })
    }

    /// Notes a reason for which a node may take its snapshot again.
    fn doubts(&mut self, node: u64) {
        self.repeats.remove(&node);
    }

    /// Notes a message that a node takes.
    #[inline]
    fn took(&mut self, node: u64, message: &Message) {
        if let Body::RequestEntries { first } = message.body
            && self.heads.get(&node).is_none_or(|head| *head < first.index.0)
        {
            self.asked.insert((node, first));
        } else if let Body::SnapshotAck { damaged: true, .. } = message.body {
            self.doubts(node);
        }
    }

    /// Judges a message that leaves a node.
    #[inline]
    fn sent(&mut self, node: u64, message: &Message) -> Option<Box<Violation>> {
        match message.body {
            Body::Appended { matched: index }
            | Body::HeartbeatAck { matched: index, .. }
            | Body::Heartbeat { commit: index } => {
                let stored = self.stored.get_mut(position(node))?;
                *stored = index.0.max(*stored);
                None
            }
            Body::Append { ref entries, .. } if !self.stored.is_empty() => {
                if entries.iter().any(|entry| matches!(entry.payload, Payload::Configuration(_))) {
                    self.stored.clear();
                }
                None
            }
            Body::Entries { first, lacks: true, .. } if !self.asked.contains(&(node, first)) => {
                broken(
                    Property::AcknowledgedDurable,
                    node,
                    &format!("says that it lacks entry {first}, and has purged that index"),
                )
            }
            _ => None,
        }
    }

    /// Judges a disk operation that begins.
    #[inline]
    fn disk_began(&mut self, node: u64, what: &DiskOp) -> Option<Box<Violation>> {
        match what {
            DiskOp::Read { file, .. } => self.reads.push((node, file.clone())),
            DiskOp::Remove { file }
                if self.read_of(node, file).is_some() && SegmentId::parse(file).is_some() =>
            {
                return broken(
                    Property::Recoverability,
                    node,
                    &format!("removes {}, and is reading it", file.0),
                );
            }
            _ => {}
        }
        None
    }

    /// Notes a disk operation that has ended.
    #[inline]
    fn disk_ended(&mut self, node: u64, what: &DiskOp) {
        if let DiskOp::Read { file, .. } = what
            && let Some(at) = self.read_of(node, file)
        {
            self.reads.swap_remove(at);
        }
    }

    fn read_of(&self, node: u64, file: &FileName) -> Option<usize> {
        self.reads.iter().position(|(by, read)| *by == node && read == file)
    }

    /// Forgets a process that ended. Its last purge may be lost.
    fn ended(&mut self, node: u64) {
        self.heads.remove(&node);
        self.doubts(node);
        self.reads.retain(|(by, _)| *by != node);
    }

    /// Judges a purge. One that follows a leader's snapshot covers more than the node's own.
    fn purged(&mut self, at_ns: u64, node: u64, through: u64) -> Option<Box<Violation>> {
        self.heads.insert(node, through);
        let (by, taken_ns, last) = self.taken;
        let (kept, expected) = (last.checked_sub(through)?, self.trailing_entries);
        let is_witness = !self.stored.is_empty() && position(node) >= self.stored.len();
        let holders = self.stored.iter().filter(|stored| **stored >= through).count();
        if (by, taken_ns) == (node, at_ns) && is_witness && holders < self.holders {
            let found = format!(
                "is a witness, and purges index {through}, which only {holders} of the replicas \
                 have"
            );
            return broken(Property::AcknowledgedDurable, node, &found);
        }

        ((by, taken_ns) == (node, at_ns) && kept < expected).then(|| {
            let found = format!(
                "node {node} keeps {kept} entries that its snapshot covers, expected {expected}"
            );
            Violation::new(Property::Bounded, found)
        })
    }
}
