//! The persistent stream: the writes that were handed to the disk, and the durable part of them.
//!
//! Each write has a number. A message that promises something persistent names the number that must
//! be durable first.
//! Not here: the consequences of a stalled or failed disk ([`super::own_disk`]).

use std::collections::VecDeque;
use std::mem::take;

use super::{Core, Effect, Output};
use crate::entry::Persist;
use crate::types::{IoId, LocalTime, LogId};

/// The persistent stream as the core sees it: the issued writes and the durable ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Io {
    pub(super) last: IoId,
    /// The latest write of term and vote.
    pub(super) hard: IoId,
    pub(super) durable: IoId,
    /// The log's end after each pending write that moved it. A completed write proves that the log
    /// was durable up to that entry. It proves nothing about entries that replaced it later.
    pub(super) marks: VecDeque<(IoId, LogId)>,
    /// The last entry of the durable log that is also in the log.
    pub(super) log: LogId,
    /// The last time at which the disk ended a write or was idle.
    pub(super) worked_at: LocalTime,
    admitted: Admitted,
}

impl Io {
    /// The state at the start of a boot: nothing was issued, and the recovered log is durable.
    pub(super) const fn new(start: IoId, log: LogId) -> Self {
        let admitted = Admitted { bytes: 0, portions: VecDeque::new(), newest: 0 };
        Self {
            last: start,
            hard: start,
            durable: start,
            marks: VecDeque::new(),
            log,
            worked_at: LocalTime(0),
            admitted,
        }
    }

    /// Admits a command, unless the disk is behind by twice `bytes_max`. Followers can commit
    /// without this disk, and its queue would fill the memory.
    #[inline]
    pub(super) fn admit(&mut self, bytes: u64, bytes_max: u64) -> bool {
        let Admitted { bytes: all, portions, newest } = &mut self.admitted;
        while let Some((_, bytes)) = portions.pop_front_if(|(write, _)| *write <= self.durable) {
            *all -= bytes;
        }
        if *newest > bytes_max / PORTIONS {
            portions.push_back((self.last, take(newest)));
        }
        if self.durable == self.last {
            (*all, *newest) = (0, 0);
            portions.clear();
        }

        let has_room = *all <= bytes_max.saturating_mul(2);
        if has_room {
            (*all, *newest) = (*all + bytes, *newest + bytes);
        }
        has_room
    }
}

/// Payload bytes that a leader has admitted, and that may not be durable. They are kept in
/// portions, which costs less than a record for each write.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Admitted {
    bytes: u64,
    /// The write with which each portion is durable, and its bytes.
    portions: VecDeque<(IoId, u64)>,
    /// The bytes that are in no portion yet.
    newest: u64,
}

/// A portion is an eighth of `uncommitted_bytes_max`. That keeps the queue short, and overestimates
/// the disk's backlog only by about one portion.
const PORTIONS: u64 = 8;

impl Core {
    // Inlined like the whole path to the store's queue, because each caller knows the kind of
    // write.
    #[inline(always)]
    pub(super) fn persist(&mut self, what: Persist, out: &mut impl Output) -> IoId {
        let id = self.number_write();
        if matches!(what, Persist::HardState(_)) {
            self.io.hard = id;
        } else {
            self.io.marks.push_back((id, self.log.last()));
        }
        out.push(Effect::Persist { id, what });
        id
    }

    #[inline(always)]
    pub(super) fn number_write(&mut self) -> IoId {
        self.io.last = IoId { boot: self.boot, seq: self.io.last.seq + 1 };
        self.io.last
    }

    /// Persists term and vote if they changed. Each input ends with this, so it happens at most
    /// once per input.
    #[inline]
    pub(super) fn persist_hard_state_if_changed(&mut self, out: &mut impl Output) {
        if self.hard_changed {
            self.hard_changed = false;
            self.persist(Persist::HardState(self.hard), out);
        }
    }

    /// The id to wait for before promising anything that the node holds in memory.
    pub(super) const fn everything_so_far(&self) -> IoId {
        self.io.last
    }

    /// True if the node would still be in its present term after a crash.
    pub(crate) fn term_is_durable(&self) -> bool {
        !self.hard_changed && self.io.hard <= self.io.durable
    }
}
