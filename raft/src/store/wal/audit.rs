//! The books of an open log between two inputs of its node, for simulators and tests.
//!
//! A wrong book costs only memory, space or time here, so no client would notice it. Not here: the
//! rest of a node ([`crate::node`]).

use super::{Wal, WalState};
use crate::core::audit::ensure;

impl Wal {
    /// Returns the first broken invariant in words.
    pub(crate) fn audit(&self) -> Result<(), String> {
        let WalState::Open(log) = &self.state else { return Ok(()) };
        ensure!(
            log.task.is_some() || log.queue.is_empty() || log.holds_rotation,
            "found values that wait for the disk, and no write under way"
        );

        let (purged, last) = log.written_entries();
        for index in [purged.next(), last].into_iter().filter(|_| purged < last) {
            ensure!(
                !log.places.run(index, 0).is_empty(),
                "found no place on the disk for index {index}"
            );
        }

        // The places of the last purged segment stay until the next purge.
        let (found, most) = (log.places.segments(), self.segments() + 1);
        ensure!(found <= most, "found places in {found} segments, expected at most {most}");
        let found = log.closed.publications(purged);
        ensure!(
            found <= 1,
            "found {found} segments that are kept for the name of the newest snapshot, expected at \
             most 1"
        );
        Ok(())
    }
}
