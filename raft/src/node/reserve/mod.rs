//! Room on the disk for the next snapshot, set aside by a file without content.
//!
//! A node whose disk is full halts. Its next start needs some room, and so does the snapshot that
//! lets it shorten its log. So the file is named like an unfinished segment, and each start removes
//! such files before it writes anything. A new snapshot takes the file's place, too.
//!
//! The file grows with the log, because the state may do so, too (`forecast`). Each time, it is
//! made a segment longer than it stays. If the disk refuses that, it will soon be full: the node
//! takes a snapshot at once, and keeps no more of its log than it must.
//!
//! Not here: the snapshots ([`super::snapshots`]), and how a node continues without room
//! ([`super::shortage`]).

mod forecast;

pub(super) use self::forecast::ENTRY_BYTES;
use self::forecast::Forecast;
use crate::config::Config;
use crate::log_view::LogView;
use crate::process::{DiskError, DiskOp, FileName};
use crate::store::names::reserve_name;
use crate::types::LogIndex;

/// The file that sets room aside.
#[derive(Clone, Debug)]
pub(super) struct Reserve {
    /// Length of a segment; 0 if no space may be reserved.
    segment_bytes: u64,
    /// The next step; `None` if the file is there, or must not be.
    step: Option<Step>,
    exists: bool,
    is_in_flight: bool,
    room: Room,
    /// True if the node has a snapshot, or will take one by itself.
    takes_snapshots: bool,
    forecast: Forecast,
    /// The length of the longest snapshot for which the file was last made; 0 before the first
    /// attempt.
    snapshot_bytes: u64,
    /// The number of the log's segments.
    segments: usize,
}

/// The outcome of the last attempt to make the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Room {
    /// The disk has not refused it for lack of room.
    Enough,
    /// An attempt has not ended. The node may have just started because its disk is full.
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
    /// A node sets room aside from its first snapshot on. If it `will_take` one by itself, it
    /// begins as soon as its log has grown a little.
    pub const fn new(config: &Config, has_snapshot: bool, will_take: bool) -> Self {
        let segment_bytes = if config.log.preallocate { config.log.segment_bytes } else { 0 };
        let (step, room) = if has_snapshot && segment_bytes > 0 {
            (Some(Step::Create), Room::Unknown)
        } else {
            (None, Room::Enough)
        };
        Self {
            segment_bytes,
            step,
            exists: false,
            is_in_flight: false,
            room,
            takes_snapshots: has_snapshot || will_take,
            forecast: Forecast::NONE,
            snapshot_bytes: 0,
            segments: 0,
        }
    }

    /// Follows the newest snapshot and the log. If it `may_grow`, the file does so before the next
    /// snapshot could be too long. It also does so with each new segment, to find out whether the
    /// disk has room for one more.
    #[inline]
    pub fn follow(
        &mut self,
        snapshot: (LogIndex, u64),
        log: &LogView,
        segments: usize,
        may_grow: bool,
    ) {
        self.takes_snapshots |= snapshot.1 > 0;
        if !self.takes_snapshots || self.segment_bytes == 0 {
            return;
        }
        self.forecast.follow(snapshot, log);
        let expected = self.forecast.bytes();
        let is_tight =
            expected.saturating_add(expected / 8) > self.snapshot_bytes.max(self.least_bytes());
        let has_rotated = std::mem::replace(&mut self.segments, segments) < segments && self.exists;
        if (is_tight || has_rotated) && may_grow && self.step.is_none() && self.room != Room::Short
        {
            self.room = Room::Unknown;
            self.step = Some(if self.exists { Step::Allocate } else { Step::Create });
        }
    }

    /// The least amount by which the file grows, so that it does so seldom.
    const fn least_bytes(&self) -> u64 {
        self.segment_bytes / 16
    }

    /// Lets the file be made again after a snapshot that has failed, if there was one before.
    pub const fn want_again(&mut self) {
        if self.snapshot_bytes > 0 || !matches!(self.room, Room::Enough) {
            self.want();
        }
    }

    /// Asks for the reserve file, unless it exists.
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

    /// The next operation. The file has room for a snapshot somewhat longer than expected, and for
    /// a segment.
    pub fn next(&mut self) -> Option<DiskOp> {
        let (step, file) = (self.step?, reserve_name());
        if !matches!(step, Step::Shorten) {
            let expected = self.forecast.bytes();
            self.snapshot_bytes =
                expected.saturating_add(expected / 4).saturating_add(self.least_bytes());
        }
        let len = self.snapshot_bytes.saturating_add(self.segment_bytes);
        let op = match step {
            Step::Create => DiskOp::Create { file },
            Step::Allocate => {
                DiskOp::Allocate { file, len: len.saturating_add(self.segment_bytes) }
            }
            Step::Shorten => DiskOp::Truncate { file, len },
        };
        (self.exists, self.is_in_flight) = (true, true);
        Some(op)
    }

    /// Returns whether the operation that ended was one of this file, and forgets it.
    pub const fn take_in_flight(&mut self) -> bool {
        std::mem::replace(&mut self.is_in_flight, false)
    }

    /// Handles the completion of an operation. Returns whether the disk has just turned out to have
    /// no room.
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
