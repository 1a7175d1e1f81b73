//! The books of the log in memory, for simulators and tests.
//!
//! Not here: the core's invariants (`core::audit`).

use super::{LOST, LogView};
use crate::entry::Payload;

#[doc(hidden)]
impl LogView {
    /// Compares the sums with the entries. Its cost grows with each entry.
    ///
    /// # Errors
    /// The first difference, in words.
    pub fn audit(&self) -> Result<(), String> {
        let (mut bytes, mut fetched_bytes, mut damaged) = (0, 0, 0_u64);
        for (index, (slot, payload)) in
            (self.head.index.0 + 1..).zip(self.slots.iter().zip(self.payloads.iter()))
        {
            let length = payload.map_or(0, Payload::len_bytes);
            if payload.is_some() && length != slot.payload_bytes {
                return Err(format!(
                    "found {length} bytes in memory for index {index}, expected {}",
                    slot.payload_bytes
                ));
            }
            bytes += length;
            fetched_bytes += if self.cache.is_fetched(index) { length } else { 0 };
            damaged += u64::from(slot.payload_bytes == LOST);
        }

        if !self.lost.is_sorted() {
            return Err("found damaged entries out of order".to_owned());
        }
        let entries = self.last.index.0 - self.head.index.0;
        for (what, found, expected) in [
            ("payload bytes in memory", self.cache.bytes, bytes),
            ("bytes read back", self.cache.fetched_bytes(), fetched_bytes),
            ("damaged entries", self.lost.len() as u64, damaged),
            ("entries", self.slots.len() as u64, entries),
        ] {
            if found != expected {
                return Err(format!(
                    "found a count of {found} {what} in the log, expected {expected}"
                ));
            }
        }
        Ok(())
    }
}
