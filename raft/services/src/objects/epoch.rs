//! The beginning of a restored cluster.
//!
//! Clients may remember revisions and lease ids that were given after the backup. Both counters
//! therefore jump to the time in microseconds. A fixed jump would give two restores of one backup
//! the same numbers.

use super::item::Revision;
use super::machine::Objects;
use crate::mutants::mutant;

/// The least jump if the clock is behind the counters. The id of the cluster adds up to 256 times
/// as much.
const JUMP: u64 = 1 << 40;

impl Objects {
    pub(super) fn begin_epoch(&mut self, cluster: u64, began_us: u64) {
        let (highest, is_repeated) = (
            self.history.revision.0.max(self.leases.stamp),
            self.epoch.replace(cluster) == Some(cluster),
        );
        let first = match began_us > highest {
            true => began_us,
            false if is_repeated => return,
            false => highest.saturating_add(JUMP + cluster % (256 * JUMP)),
        };

        if !mutant!(RestoreRepeatsRevisions) {
            self.history.jump_to(Revision(first));
        }
        if !mutant!(RestoreRepeatsLeaseIds) {
            self.leases.stamp = first;
        }
        // A holder may have renewed its lease after the backup.
        self.leases.renew_all();
    }
}
