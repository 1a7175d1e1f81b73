//! The same stream of values, if a [`LogStore`](crate::store::log_store::LogStore) keeps it in
//! place of the segments.
//!
//! The store's operations are numbered with those of the disk. They wait here until the driver
//! takes them, because an [`Output`] carries only operations on files. Not here: the choice of the
//! next one ([`crate::store::log_store`]).

use std::collections::VecDeque;
use std::io;

use super::{Item, Wal, WalState};
use crate::process::{DiskError, DiskOp, DiskReply, OpId};
use crate::store::log_store::boot::{Next, Opening};
use crate::store::log_store::log::OutsideLog;
use crate::store::log_store::{LogOp, LogReply, Stop};
use crate::store::{Options, Output, StoreError, StoreEvent};
use crate::types::{BootNumber, IoId};

/// A log in a user's store.
#[derive(Clone, Debug)]
pub(super) struct Outside {
    phase: OutsidePhase,
    /// The operations that the driver has not taken: a write and a read at most.
    ops: VecDeque<(OpId, LogOp)>,
}

#[derive(Clone, Debug)]
enum OutsidePhase {
    Opening(Box<Opening>),
    Open(Box<OutsideLog>),
    Stopped(Stop),
}

impl Outside {
    /// Never inlined, so that the code of the built-in log stays short.
    #[inline(never)]
    pub(super) fn push(&mut self, id: IoId, item: Item) {
        if let Some(log) = self.log_mut() {
            log.queue.push_back((id, item));
        }
    }

    pub(super) const fn log_mut(&mut self) -> Option<&mut OutsideLog> {
        if let OutsidePhase::Open(log) = &mut self.phase { Some(log) } else { None }
    }
}

impl Wal {
    /// Like [`Self::boot`], for a log in a user's store.
    pub(crate) fn boot_outside(options: Options, boot: BootNumber, out: &mut impl Output) -> Self {
        let outside = Outside {
            phase: OutsidePhase::Opening(Box::new(Opening::new(options))),
            ops: VecDeque::new(),
        };
        Self::begin(options, boot, WalState::Outside(Box::new(outside)), DiskOp::List, out)
    }

    /// Takes the next operation for the log store.
    pub(crate) fn take_log_op(&mut self) -> Option<(OpId, LogOp)> {
        self.outside()?.ops.pop_front()
    }

    /// The reason why the log store cannot be used any more, if there is one.
    pub(crate) fn stop(&self) -> Option<&Stop> {
        let WalState::Outside(outside) = &self.state else { return None };
        if let OutsidePhase::Stopped(stop) = &outside.phase { Some(stop) } else { None }
    }

    /// Handles the completion of an operation of the log store. A completion that is not awaited
    /// changes nothing.
    pub(crate) fn log_done(
        &mut self,
        op: OpId,
        result: io::Result<LogReply>,
        out: &mut impl Output,
    ) -> Option<StoreEvent> {
        let is_read = self.reading.take_if(|reading| *reading == op).is_some();
        if !is_read {
            self.waiting_for.take_if(|awaited| *awaited == op)?;
        }
        let event = match &mut self.outside()?.phase {
            OutsidePhase::Opening(opening) => {
                let next = opening.store_done(result);
                return self.open_on(next, out);
            }
            OutsidePhase::Open(log) if is_read => log.read(result),
            OutsidePhase::Open(log) => log.written(result),
            OutsidePhase::Stopped(_) => return None,
        };
        event.map_or_else(|stop| self.stop_with(stop), Some)
    }

    /// Handles the completion of a start's operation on the folder.
    pub(super) fn folder_done(
        &mut self,
        result: Result<DiskReply, DiskError>,
        out: &mut impl Output,
    ) -> Option<StoreEvent> {
        let OutsidePhase::Opening(opening) = &mut self.outside()?.phase else { return None };
        let next = match result {
            Ok(reply) => opening.disk_done(reply),
            Err(error) => {
                let doing = opening.doing;
                return Some(self.fail(StoreError::Disk { doing, error }));
            }
        };
        self.open_on(next, out)
    }

    #[inline(never)]
    pub(super) fn flush_outside(&mut self) {
        let Some(log) = self.outside().and_then(Outside::log_mut) else { return };
        let (write, read) = (log.next_write(), log.next_read());
        if let Some(write) = write {
            self.waiting_for = Some(self.hand_out(write));
        }
        if let Some(read) = read {
            self.reading = Some(self.hand_out(read));
        }
    }

    pub(super) const fn outside_log(&self) -> Option<&OutsideLog> {
        let WalState::Outside(outside) = &self.state else { return None };
        if let OutsidePhase::Open(log) = &outside.phase { Some(log) } else { None }
    }

    const fn outside(&mut self) -> Option<&mut Outside> {
        if let WalState::Outside(outside) = &mut self.state { Some(outside) } else { None }
    }

    fn hand_out(&mut self, what: LogOp) -> OpId {
        let op = self.next_op();
        if let Some(outside) = self.outside() {
            outside.ops.push_back((op, what));
        }
        op
    }

    fn open_on(&mut self, next: Result<Next, Stop>, out: &mut impl Output) -> Option<StoreEvent> {
        match next {
            Ok(Next::Disk(what)) => self.start(what, out),
            Ok(Next::Store(what)) => self.waiting_for = Some(self.hand_out(what)),
            Ok(Next::Done(done)) => {
                let (log, recovered) = *done;
                self.outside()?.phase = OutsidePhase::Open(Box::new(log));
                return Some(StoreEvent::Recovered(recovered));
            }
            Err(stop) => return self.stop_with(stop),
        }
        None
    }

    fn stop_with(&mut self, stop: Stop) -> Option<StoreEvent> {
        let error = stop.error.clone();
        *self.outside()? = Outside { phase: OutsidePhase::Stopped(stop), ops: VecDeque::new() };
        Some(StoreEvent::Failed(error))
    }
}
