//! Corrections of a log's hashes. A log that was read from the disk lacks its purged head and its
//! damaged payloads, so its hashes lack them too. Snapshots and repaired entries supply what is
//! missing.
//!
//! Not here: the hash itself ([`crate::digest::prefix_hash`]).

use std::ops::Range;

use super::LogView;
use crate::digest::prefix_hash;
use crate::entry::Payload;
use crate::types::{LogId, LogIndex};

#[doc(hidden)]
impl LogView {
    /// Corrects all hashes of a log that began after a head. `hash` is the hash of the whole log up
    /// to an index. Nothing changes if the log does not reach that index.
    pub fn know_hash(&mut self, index: LogIndex, hash: u64) {
        let Some(partial) = self.hash_at(index) else { return };
        if self.known_from > Some(index) {
            // A later hash is known too. The difference belongs to the lost entries between the
            // two.
            if let Some(lost) =
                self.lost_behind(index).filter(|lost| Some(lost.index) <= self.known_from)
            {
                self.flip_hashes(self.head.index..lost.index, partial ^ hash);
                self.known_before = Some(index);
            }
            return;
        }
        self.head_hash ^= partial ^ hash;
        self.correction ^= partial ^ hash;
        (self.known_from, self.known_before) =
            (Some(index), self.known_before.filter(|_| partial == hash));
    }

    /// Lets the hashes include a payload that was lost when the node started.
    ///
    /// The hashes after the entry are wrong until then. If one of them was corrected since, those
    /// before it are wrong instead. The correction ends at a neighbour that is still lost, whose
    /// own correction includes it. This many entries cost one pass.
    pub(super) fn correct_hashes(&mut self, id: LogId, payload: &Payload) {
        let before = self.hash_at(id.index.prev()).unwrap_or_default();
        let wrong =
            self.hash_at(id.index).unwrap_or_default() ^ prefix_hash(before, id, payload.digest());
        let (earlier, later) =
            self.lost.split_at(self.lost.partition_point(|lost| *lost < id.index));
        let next = later.first().copied().unwrap_or(self.last.index.next());
        let is_known_behind = [self.known_before, self.known_from]
            .iter()
            .flatten()
            .any(|known| (id.index..next).contains(known));
        let indexes = if is_known_behind {
            earlier.last().copied().unwrap_or(self.head.index)..id.index
        } else {
            id.index..next
        };
        self.flip_hashes(indexes, wrong);
    }

    fn flip_hashes(&mut self, indexes: Range<LogIndex>, bits: u64) {
        for index in (indexes.start.0..indexes.end.0).map(LogIndex).take_while(|_| bits != 0) {
            match self.position(index).and_then(|at| self.slots.get_mut(at)) {
                Some(slot) => slot.hash ^= bits,
                None => self.head_hash ^= bits,
            }
        }
    }
}
