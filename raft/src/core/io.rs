//! The persistent stream: the writes that were handed to the disk, and the durable part of them.
//!
//! Each write has a number. A message that promises something persistent names the number that must be durable first.
//! Not here: the consequences of a stalled or failed disk ([`super::own_disk`]).

use std::collections::VecDeque;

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
    /// The log's end after each pending write that moved it. A completed write proves that the log was durable up to
    /// that entry. It proves nothing about entries that replaced it later.
    pub(super) marks: VecDeque<(IoId, LogId)>,
    /// The last entry of the durable log that is also in the log.
    pub(super) log: LogId,
    /// The last time at which the disk ended a write or was idle.
    pub(super) worked_at: LocalTime,
    /// Payload bytes that a leader has admitted before a write that is not durable yet, and since then.
    admitted: (u64, IoId, u64),
}

impl Io {
    /// The state at the start of a boot: nothing was issued, and the recovered log is durable.
    pub(super) const fn new(start: IoId, log: LogId) -> Self {
        let admitted = (0, start, 0);
        Self { last: start, hard: start, durable: start, marks: VecDeque::new(), log, worked_at: LocalTime(0), admitted }
    }

    /// Admits a command, unless the disk is far behind. Followers can commit without this disk, and its queue would fill the
    /// memory. The count may include one round of writes that are durable by now, so the limit counts twice.
    #[inline]
    pub(super) fn admit(&mut self, bytes: u64, bytes_max: u64) -> bool {
        let (before, write, since) = &mut self.admitted;
        if *write <= self.durable {
            (*before, *write, *since) = (if self.durable == self.last { 0 } else { *since }, self.last, 0);
        }
        let has_room = before.saturating_add(*since) <= bytes_max.saturating_mul(2);
        *since += if has_room { bytes } else { 0 };
        has_room
    }
}

impl Core {
    #[inline(always)] // Inlined like the whole path to the store's queue, because each caller knows the kind of write.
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

    /// Persists term and vote if they changed. Each input ends with this, so it happens at most once per input.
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
    pub(super) fn term_is_durable(&self) -> bool {
        !self.hard_changed && self.io.hard <= self.io.durable
    }
}
