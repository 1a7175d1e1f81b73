//! Room on the disk for the next snapshot, set aside by a file without content.
//!
//! A node whose disk is full halts. Its next start needs some room, and so does the snapshot that lets it shorten its log. So the
//! file is named like an unfinished segment, and each start removes such files before it writes anything. A new snapshot takes
//! the file's place, too.
//!
//! The file is made a segment longer than it stays. If the disk refuses that, it will soon be full: the node takes a snapshot at
//! once, and keeps no more of its log than it must.
//!
//! Not here: the snapshots ([`super::snapshots`]), and how a node goes on without room ([`super::shortage`]).

use crate::config::Config;
use crate::process::{DiskError, DiskOp, FileName};
use crate::store::names::reserve_name;

/// The file that sets room aside.
#[derive(Clone, Debug)]
pub(super) struct Reserve {
    /// Length of a segment; 0 if no space may be reserved.
    segment_bytes: u64,
    /// The next step; `None` if the file is there, or must not be.
    step: Option<Step>,
    exists: bool,
    is_under_way: bool,
    room: Room,
}

/// The outcome of the last attempt to make the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Room {
    /// The disk has not refused it for lack of room.
    Enough,
    /// The node has just started, perhaps because its disk is full.
    Unknown,
    Short,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Create,
    Allocate,
    Shorten,
}

impl Reserve {
    /// A node sets room aside from its first snapshot on.
    pub const fn new(config: &Config, has_snapshot: bool) -> Self {
        let segment_bytes = if config.log.preallocate { config.log.segment_bytes } else { 0 };
        let (step, room) =
            if has_snapshot && segment_bytes > 0 { (Some(Step::Create), Room::Unknown) } else { (None, Room::Enough) };
        Self { segment_bytes, step, exists: false, is_under_way: false, room }
    }

    /// Lets the file be made, unless it is there.
    pub const fn want(&mut self) {
        if !self.exists && self.segment_bytes > 0 {
            self.step = Some(Step::Create);
        }
    }

    /// Gives the room free. Returns the file to remove, if there is one.
    pub fn release(&mut self) -> Option<FileName> {
        self.step = None;
        std::mem::take(&mut self.exists).then(reserve_name)
    }

    /// Returns whether there is something to do.
    #[inline]
    pub const fn is_wanted(&self) -> bool {
        self.step.is_some()
    }

    #[inline]
    pub const fn room(&self) -> Room {
        self.room
    }

    /// The next operation. The file has room for a snapshot somewhat longer than `snapshot_bytes`, and for a segment.
    pub fn next(&mut self, snapshot_bytes: u64) -> Option<DiskOp> {
        let file = reserve_name();
        let len = (snapshot_bytes + snapshot_bytes / 4).saturating_add(self.segment_bytes);
        let op = match self.step? {
            Step::Create => DiskOp::Create { file },
            Step::Allocate => DiskOp::Allocate { file, len: len.saturating_add(self.segment_bytes) },
            Step::Shorten => DiskOp::Truncate { file, len },
        };
        (self.exists, self.is_under_way) = (true, true);
        Some(op)
    }

    /// Returns whether the operation that ended was one of this file, and forgets it.
    pub const fn take_under_way(&mut self) -> bool {
        std::mem::replace(&mut self.is_under_way, false)
    }

    /// Takes the end of an operation. Returns whether the disk has just turned out to have no room.
    pub fn done(&mut self, error: Option<DiskError>) -> bool {
        let Some(step) = self.step else { return false }; // The file is about to be removed.
        if error == Some(DiskError::NoSpace) {
            self.step = None;
            return std::mem::replace(&mut self.room, Room::Short) != Room::Short;
        }
        self.step = match step {
            _ if error.is_some() => None,
            Step::Create => Some(Step::Allocate),
            Step::Allocate => Some(Step::Shorten),
            Step::Shorten => None,
        };
        if self.step.is_none() {
            self.room = Room::Enough;
        }
        false
    }
}
