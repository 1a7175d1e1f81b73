//! The parts of snapshots that followers wait for. One part is read at a time, from a file or from
//! a stream.
//!
//! Not here: when a follower needs a part ([`crate::core::snapshots`]), which snapshots exist
//! ([`super::kept`], [`super::stream`]).

use std::collections::VecDeque;
use std::sync::Arc;

use super::stream::{self, Streams};
use crate::applier::StateMachine;
use crate::process::{DiskOp, OpId};
use crate::store::snapshot::file_name;
use crate::types::{LogId, NodeId};

/// A part that a follower needs.
#[derive(Clone, Copy, Debug)]
pub(super) struct Wanted {
    pub to: NodeId,
    /// The last entry of the snapshot.
    pub last: LogId,
    pub offset: u64,
}

/// The read of a part.
#[derive(Clone, Debug)]
pub(super) struct Reading {
    op: OpId,
    pub part: Wanted,
    /// The step that makes the part, and the length of its snapshot, if that is a stream.
    pub of_stream: Option<(Arc<stream::Step>, u64)>,
}

/// The part that is being read, and those that wait for their turn.
#[derive(Clone, Debug, Default)]
pub(super) struct Sending {
    reading: Option<Reading>,
    waiting: VecDeque<Wanted>,
}

impl Sending {
    /// Notes that a follower needs a part.
    #[cold]
    pub fn want(&mut self, part: Wanted) {
        self.waiting.push_back(part);
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.reading.is_none() && self.waiting.is_empty()
    }

    /// Returns whether a part waits although none is being read.
    pub fn is_due(&self) -> bool {
        self.reading.is_none() && !self.waiting.is_empty()
    }

    /// The read that an operation stands for.
    pub fn read_of(&self, op: OpId) -> Option<&Reading> {
        self.reading.as_ref().filter(|reading| reading.op == op)
    }

    /// Begins to read the next part, which has up to `len` bytes, if that is due.
    pub fn read_next<S: StateMachine>(
        &mut self,
        streams: &mut Streams<S>,
        len: u64,
        start: impl FnOnce(DiskOp) -> OpId,
    ) {
        if self.reading.is_none()
            && let Some(part @ Wanted { last, offset, .. }) = self.waiting.pop_front()
        {
            let of_stream = streams.read(last, offset, len);
            let read = if of_stream.is_some() {
                stream::pause()
            } else {
                DiskOp::Read { file: file_name(last), offset, len }
            };
            self.reading = Some(Reading { op: start(read), part, of_stream });
        }
    }

    /// Ends the read that an operation stands for.
    pub fn end_read(&mut self, op: OpId) -> Option<Reading> {
        self.reading.take_if(|reading| reading.op == op)
    }

    /// The place of the first part that waits and meets a condition.
    pub fn place_of(&self, is_meant: impl Fn(&Wanted) -> bool) -> Option<usize> {
        self.waiting.iter().position(is_meant)
    }

    /// Takes out the part that waits at a place.
    pub fn take(&mut self, place: usize) -> Option<Wanted> {
        self.waiting.remove(place)
    }
}
