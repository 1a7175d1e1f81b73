//! The events of a step of madsim's executor, in order, until the run reads them.
//!
//! Tasks cannot borrow the run's observer. They write entries with their times here, and the arena
//! reads these between two steps. Urgent entries end the step ([`Journal::urgent`]): answers,
//! wake-ups, halts, and all events that may fire a trigger.
//!
//! Not here: the events that the entries become ([`crate::world::WorldEvent`]).

use squall_checkers::violation::Violation;
use squall_raft::message::Message;
use squall_raft::node::request::Reply;
use squall_raft::observation::Observation;
use squall_raft::process::{DiskError, DiskOp, DiskReply, OpId};
use squall_raft::types::{LocalTime, NodeId};

use crate::arena::Watch;
use crate::disk::{Disk, DiskAnomaly};
use crate::world::{ClientId, RequestHandle};

/// The number of entries after which the run must read the journal.
const ENTRIES_MAX: usize = 4_096;

/// An entry of the journal.
pub(super) enum Entry {
    Sent {
        from: NodeId,
        to: NodeId,
        message: Message,
    },
    Delivered {
        from: NodeId,
        to: NodeId,
        message: Message,
    },
    TimerFired {
        node: NodeId,
        local: LocalTime,
    },
    Observed {
        node: NodeId,
        observation: Observation,
    },
    DiskStarted {
        node: NodeId,
        op: OpId,
        what: DiskOp,
    },
    DiskTouched {
        node: NodeId,
        op: OpId,
        touch: DiskAnomaly,
    },
    /// Has a copy of the disk if the operation was a sync. The checkers read the promised files
    /// from it.
    DiskDone {
        node: NodeId,
        op: OpId,
        what: DiskOp,
        result: Result<DiskReply, DiskError>,
        disk: Option<Disk>,
    },
    Halted {
        node: NodeId,
        reason: &'static str,
    },
    Reply {
        client: ClientId,
        handle: RequestHandle,
        from: NodeId,
        reply: Reply,
    },
    Woken {
        token: u64,
    },
    /// A guarantee of the driver was violated. No event of the trace.
    Violated(Box<Violation>),
}

/// Entries with their times.
#[derive(Default)]
pub(super) struct Journal {
    entries: Vec<(u64, Entry)>,
    /// The parts of the run that are observed.
    pub(super) watch: Watch,
    urgent: bool,
}

impl Journal {
    /// Adds an entry. True if the run must be woken to read the journal.
    pub(super) fn write(&mut self, at_ns: u64, entry: Entry) -> bool {
        let urgent = match &entry {
            Entry::Reply { .. } | Entry::Woken { .. } | Entry::Halted { .. } => true,
            // This depends only on the plan. Checkers must not change the moments at which the
            // executor is interrupted.
            Entry::DiskDone { .. } | Entry::Observed { .. } => self.watch.triggers,
            _ => self.entries.len() >= ENTRIES_MAX,
        };
        self.entries.push((at_ns, entry));
        let first = urgent && !self.urgent;
        self.urgent |= urgent;
        first
    }

    /// True if there is an urgent entry.
    pub(super) fn urgent(&self) -> bool {
        self.urgent
    }

    /// Takes all entries. `space` becomes the buffer for the next ones.
    pub(super) fn take(&mut self, space: Vec<(u64, Entry)>) -> Vec<(u64, Entry)> {
        self.urgent = false;
        std::mem::replace(&mut self.entries, space)
    }
}
