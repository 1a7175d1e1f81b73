//! The parts of a leader's snapshot, on their way to the disk and into a fresh state machine.
//!
//! ```text
//!  a part ---> waits ---> is being written ---> goes into the state machine ---> gone
//! ```
//!
//! A part is answered when it arrives, unless too many wait for the disk. So the leader's work and
//! the follower's overlap, even if the leader's release sends one part at a time. Later releases
//! send several ([`room_bytes`]).
//!
//! The state machine counts only when the whole file is durable. Not here: the file
//! ([`super::snapshots`]).

use std::collections::VecDeque;

use bytes::Bytes;

use super::NodeConfig;
use super::restore::{Restore, Restored};
use crate::applier::StateMachine;
use crate::config::Limits;
use crate::core::audit::ensure;
use crate::message::{Envelope, SnapshotPart};
use crate::store::snapshot::SnapshotFault;

/// The bytes that a leader may send without an answer. As many again may wait for the disk while
/// parts are answered.
pub(super) const fn room_bytes(limits: &Limits) -> u64 {
    limits.append_bytes_max.saturating_mul(3)
}

/// A leader's snapshot, some parts of which have arrived.
#[derive(Clone, Debug)]
pub(super) struct Arriving<S> {
    /// The envelope of the leader's last message.
    pub asked: Envelope,
    /// The length of the whole file.
    pub file_bytes: u64,
    /// The offset after the last part that has arrived.
    arrived: u64,
    /// The parts in memory. The first ones are being written.
    parts: VecDeque<Bytes>,
    being_written: usize,
    /// See [`room_bytes`].
    room_bytes: u64,
    /// True if the leader waits for an answer.
    owes_answer: bool,
    state: State<S>,
}

#[derive(Clone, Debug)]
enum State<S> {
    Restoring(Box<Restore<S>>),
    Restored(Restored<S>),
    /// Some parts arrived before the last boot. So the whole file must be read when the last part
    /// is there.
    Unread,
}

impl<S: StateMachine> Arriving<S> {
    /// Begins after the bytes that arrived before the last boot.
    pub fn begin(asked: Envelope, part: &SnapshotPart, arrived: u64, room_bytes: u64) -> Self {
        let state = if arrived == 0 {
            State::Restoring(Box::new(Restore::begin(part.last)))
        } else {
            State::Unread
        };
        let (file_bytes, parts) = (part.file_bytes, VecDeque::new());
        Self {
            asked,
            file_bytes,
            arrived,
            parts,
            being_written: 0,
            room_bytes,
            owes_answer: false,
            state,
        }
    }

    /// Lets the state machine skip the parts that it has. The answers then ask for later offsets,
    /// which every release accepts.
    pub fn skipping(mut self, may_skip: bool) -> Self {
        if let State::Restoring(restore) = &mut self.state {
            restore.may_skip = may_skip;
        }
        self
    }

    /// Takes a part if it is the next one and there is room for it.
    pub fn take(&mut self, asked: Envelope, mut offset: u64, mut bytes: Bytes) {
        (self.asked, self.owes_answer) = (asked, true);
        // A skip may end within a part that was already in flight.
        if matches!(&self.state, State::Restoring(restore) if restore.may_skip)
            && offset < self.arrived
        {
            let known =
                usize::try_from(self.arrived - offset).unwrap_or(usize::MAX).min(bytes.len());
            (offset, bytes) = (self.arrived, bytes.slice(known..));
        }
        if offset == self.arrived
            && !bytes.is_empty()
            && self.waiting_bytes() < self.room_bytes.saturating_mul(2)
        {
            self.arrived = self.arrived.saturating_add(bytes.len() as u64);
            self.parts.push_back(bytes);
        }
    }

    /// The offset of the part that the leader shall send now. After the last part, the answer is
    /// that of the whole snapshot.
    pub fn take_answer(&mut self) -> Option<u64> {
        let is_due = self.owes_answer
            && self.waiting_bytes() < self.room_bytes
            && self.arrived < self.file_bytes;
        self.owes_answer &= !is_due;
        is_due.then_some(self.arrived)
    }

    fn waiting_bytes(&self) -> u64 {
        self.parts.iter().map(|part| part.len() as u64).sum()
    }

    /// Checks that the parts in memory keep to a room. The last one may exceed it.
    pub fn audit(&self, room_bytes: u64) -> Result<(), String> {
        let bytes = self.waiting_bytes() - self.parts.back().map_or(0, |part| part.len() as u64);
        let bytes_max = room_bytes.saturating_mul(2);
        ensure!(
            bytes <= bytes_max,
            "found {bytes} bytes of a snapshot that wait for the disk, expected at most {bytes_max}"
        );
        Ok(())
    }

    /// The next part to write, and whether it is the last one.
    pub fn next_part(&mut self) -> Option<(Bytes, bool)> {
        let part = self.parts.get(self.being_written)?.clone();
        self.being_written += 1;
        Some((part, self.being_written == self.parts.len() && self.arrived >= self.file_bytes))
    }

    /// Notes that the first part was written, and restores the state machine as far as it goes.
    pub fn written(&mut self, config: &NodeConfig<S>) -> Result<(), SnapshotFault> {
        let Some(part) = self.parts.pop_front() else { return Ok(()) };
        self.being_written -= 1;
        let waiting_bytes = self.waiting_bytes();
        if let State::Restoring(restore) = &mut self.state {
            match restore.add(config, part)? {
                Some(restored) => self.state = State::Restored(restored),
                None if self.parts.is_empty() && self.arrived >= self.file_bytes => {
                    return Err(SnapshotFault::Damaged);
                }
                None => {
                    let gap = restore.take_gap(waiting_bytes);
                    self.leave_out(gap)?;
                }
            }
        }
        Ok(())
    }

    /// Asks the leader to continue after a gap. The snapshot's digest must still follow.
    fn leave_out(&mut self, gap: u64) -> Result<(), SnapshotFault> {
        if gap > 0 {
            self.arrived = self
                .arrived
                .checked_add(gap)
                .filter(|end| *end < self.file_bytes)
                .ok_or(SnapshotFault::Damaged)?;
            self.owes_answer = true;
        }
        Ok(())
    }

    /// The state machine from the whole file; `None` if the file must be read first.
    pub fn take_restored(&mut self) -> Option<Restored<S>> {
        match std::mem::replace(&mut self.state, State::Unread) {
            State::Restored(restored) => Some(restored),
            State::Restoring(_) | State::Unread => None,
        }
    }
}
