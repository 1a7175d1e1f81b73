//! A disk that makes writes durable only on command: the persistent stream, applied in order.
//!
//! Not here: records and files, which belong to the store. Read next: [`super::cluster`].

use std::collections::VecDeque;

use squall_raft::entry::{HardState, Persist};
use squall_raft::log_view::LogView;
use squall_raft::types::IoId;

/// The durable state that a node finds after a crash, and the writes that are still pending.
#[derive(Clone, Debug, Default)]
pub struct Disk {
    /// Durable term and vote.
    pub hard: HardState,
    /// The durable log.
    pub log: LogView,
    in_flight: VecDeque<(IoId, Persist)>,
}

impl Disk {
    /// A disk on which this state is durable.
    pub const fn holding(hard: HardState, log: LogView) -> Self {
        Self { hard, log, in_flight: VecDeque::new() }
    }

    /// Queues a write without making it durable.
    pub fn write(&mut self, id: IoId, what: Persist) {
        self.in_flight.push_back((id, what));
    }

    /// The number of writes that are not durable yet.
    pub fn in_flight(&self) -> usize {
        self.in_flight.len()
    }

    /// Makes the oldest write durable.
    pub fn sync_next(&mut self) -> Option<(IoId, Persist)> {
        let (id, what) = self.in_flight.pop_front()?;
        match &what {
            Persist::HardState(hard) => self.hard = *hard,
            Persist::Append(entries) => entries.iter().for_each(|entry| _ = self.log.append(entry)),
            Persist::Truncate { last } => self.log.truncate(*last),
        }
        Some((id, what))
    }

    /// Drops the writes that are not durable, as a crash does.
    pub fn lose_unsynced(&mut self) {
        self.in_flight.clear();
    }
}
