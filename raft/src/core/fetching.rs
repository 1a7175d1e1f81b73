//! Payloads that are not in memory: evicting them, and reading them back from the store.
//!
//! Payloads in memory are bounded by `limits.log_cache_bytes_max`. Those that are not durable yet
//! come on top: about twice `uncommitted_bytes_max` at a leader, and its appends in flight at a
//! follower. A follower that is far behind needs old payloads again, and so does a node that has
//! just started. They are read back from the store, as many at a time as the store has in one
//! piece.
//!
//! Code that finds a payload missing requests it and continues with other work. The core does not
//! remember the request. When payloads arrive, all such code tries again, and requests the ones
//! that are still missing.
//! Not here: the payloads in memory ([`crate::log_view`]); applying entries, which makes requests
//! of its own ([`crate::node`]).

use super::role::Role;
use super::{Core, Effect, Output};
use crate::entry::StoredEntry;
use crate::limit::Limit;
use crate::observation::Observation;
use crate::types::{LocalTime, LogIndex};

#[doc(hidden)]
impl Core {
    /// Evicts payloads beyond the limit, as far as they can be read back. Called after each input,
    /// when the new payloads have been used.
    #[inline]
    pub fn evict(&mut self, out: &mut impl Output) {
        let bytes_max = self.config.limits.log_cache_bytes_max;
        if self.log.evict(self.io.log.index, bytes_max) {
            self.note_bound(Limit::LogCacheBytes, out);
        } else {
            self.bound.release(Limit::LogCacheBytes);
        }
    }

    /// Requests the payload at an index that is in the log but not in memory.
    #[cold]
    pub(super) fn fetch(&self, index: LogIndex, out: &mut impl Output) {
        if let Some(id) = self.log.id_at(index) {
            out.push(Effect::Fetch { id });
        }
    }

    /// Handles entries that were read back. The log may have changed in the meantime.
    #[cold]
    pub(super) fn on_fetched(
        &mut self,
        now: LocalTime,
        entries: Vec<StoredEntry>,
        out: &mut impl Output,
    ) {
        if let (Some(first), Some(last)) = (entries.first(), entries.last()) {
            out.push(Effect::Observe(Observation::Fetched {
                first: first.id.index,
                last: last.id.index,
            }));
        }

        if self.log.is_damaged() {
            self.note_damage(&entries, out);
        }
        let repaired = if self.log.is_damaged() { self.log.mend(&entries) } else { Vec::new() };
        self.log.fill(entries, |id| out.push(Effect::Observe(Observation::RotFound { id })));
        if !repaired.is_empty() {
            self.on_repaired(now, &repaired, out);
        }

        if self.log.is_damaged() && matches!(self.role, Role::Leader(_)) {
            // A leader must serve every entry. Another node may have a complete log.
            self.become_follower(now, None, out);
        }
        self.replicate(out);
        self.answer_requests(out);
    }
}
