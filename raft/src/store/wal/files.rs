//! The files of an open log, for a driver that checks them.

use super::log::Task;
use super::{Wal, WalState};
use crate::process::FileName;
use crate::store::log_store::MARKER;
use crate::types::LogIndex;

impl Wal {
    /// The files that a start needs, each with the end of its durable frames.
    pub(crate) fn durable_files(&self) -> Vec<(FileName, u64)> {
        match &self.state {
            WalState::Open(log) => {
                let end = if let Some(Task::Batch { offset, .. }) = log.task {
                    offset
                } else {
                    log.end()
                };
                log.closed
                    .iter()
                    .map(|(file, end, _)| (file.clone(), end))
                    .chain([(log.file.clone(), end)])
                    .collect()
            }
            WalState::Outside(_) => vec![(MARKER.into(), 0)],
            WalState::Recovering(_) | WalState::Poisoned => Vec::new(),
        }
    }

    /// Lets no further batch go into a segment. Returns its last index, if it belongs to the log.
    pub(crate) fn close_segment(&mut self, segment: &FileName) -> Option<LogIndex> {
        let WalState::Open(log) = &mut self.state else { return None };
        if log.file == *segment {
            log.must_close = true;
            return Some(log.written_entries().1);
        }
        log.closed.iter().find(|(file, ..)| *file == segment).map(|(.., last)| last)
    }
}
