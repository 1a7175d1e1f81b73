//! A node with a sound disk keeps `trailing_entries` beside its snapshot.
//!
//! Clients do not notice fewer, but a follower then needs a whole snapshot for a short gap.
//! Not here: a log that is purged too little (`run::audits`).

use squall_checkers::violation::{Property, Violation};

use crate::plan::Plan;

/// The last snapshot of any node.
#[derive(Clone, Debug)]
pub(super) struct Compaction {
    trailing_entries: u64,
    /// The node, the time, and the last index.
    taken: (u64, u64, u64),
}

impl Compaction {
    pub const fn new(plan: &Plan) -> Self {
        Self { trailing_entries: plan.engine.trailing_entries, taken: (0, 0, 0) }
    }

    /// Notes a node's own snapshot. Its purge follows at once.
    pub const fn taken(&mut self, at_ns: u64, node: u64, last: u64) {
        self.taken = (node, at_ns, last);
    }

    /// Judges a purge of a node with a sound disk. One that follows a leader's snapshot covers more than the node's own.
    pub fn purged(&self, at_ns: u64, node: u64, through: u64) -> Option<Box<Violation>> {
        let (by, taken_ns, last) = self.taken;
        let (kept, expected) = (last.checked_sub(through)?, self.trailing_entries);
        ((by, taken_ns) == (node, at_ns) && kept < expected).then(|| {
            let found = format!("node {node} keeps {kept} entries that its snapshot covers, expected {expected}");
            Violation::new(Property::Bounded, found)
        })
    }
}
