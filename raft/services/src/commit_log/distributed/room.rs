//! The room on a member's volume, which Raft's log may share.
//!
//! That log has priority over records, because a truncation must pass through it. Room is counted
//! in segments. A *spare* file keeps two of them from other programs.
//!
//! | free segments | the member |
//! | --- | --- |
//! | under 8 | frees truncated records at once, ahead of its checkpoint |
//! | under 2 | removes the spare file, and is *full* until 4.5 are free: it proposes no append |
//! | under 1.5 | keeps committed records in memory, as a *backlog* |
//! | under 0.5 | takes no append from its leader |
//!
//! A disk that does not report its free space is full while there is a backlog. Not here: the room
//! of the others ([`crate::peers`]).

use std::fmt;
use std::panic::RefUnwindSafe;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex, Weak};

use squall_raft::server::files::Disk as _;
use squall_raft::server::handle::Space;
use squall_raft::store::names::reserve_name;

use super::command::is_append;
use super::generations::{Generations, Prefixed};
use crate::commit_log::local::Io;
use crate::lock;
use crate::mutants::mutant;
use crate::peers::Budget;

/// The longest segment that counts here. Commands wait while a full one is synced, so it is shorter
/// than that of a local log.
pub(super) const SEGMENT_BYTES_MAX: u64 = 16 << 20;

/// A follower with this many bytes of backlog takes no further append.
const BACKLOG_BYTES_MAX: u64 = 64 << 20;

pub(super) const NO_ROOM_FOR_SNAPSHOT: &str =
    "found no room for a copy of the records, expected a larger volume";

const UNKNOWN: u64 = u64::MAX;

pub(super) struct Room {
    /// Its lock is held while the spare file changes.
    writer: Mutex<Io<Prefixed>>,
    /// A third handle, because the driver must not wait for a read either.
    meter: Prefixed,
    segment_bytes: u64,
    /// The free bytes at the last look, and the bytes of commands since.
    free: AtomicU64,
    unseen: AtomicU64,
    has_spare: AtomicBool,
    /// About the bytes of a leader's appends that were taken and are not applied. They may not have
    /// reached the disk yet.
    taken: AtomicU64,
    pub backlog_bytes: AtomicU64,
    /// True from a leader's snapshot that did not fit until the next one, or the next command.
    lacks_snapshot: AtomicBool,
    /// About the bytes of a leader's snapshot that this member has already.
    reusable_bytes: AtomicU64,
    pub budget: Arc<Budget>,
}

impl Room {
    pub fn new(generations: &Generations, meter: Prefixed) -> Self {
        let (unseen, has_spare, taken, backlog_bytes, lacks_snapshot, budget) = Default::default();
        let writer = Io(generations.writer.clone()).into();
        let segment_bytes = generations.options.segment_bytes.min(SEGMENT_BYTES_MAX);
        Self {
            writer,
            meter,
            segment_bytes,
            free: UNKNOWN.into(),
            unseen,
            has_spare,
            taken,
            backlog_bytes,
            lacks_snapshot,
            reusable_bytes: 0.into(),
            budget,
        }
    }

    fn is_under(&self, half_segments: u64) -> bool {
        self.free.load(Relaxed) < half_segments * self.segment_bytes / 2
    }

    fn with_spare(&self) -> u64 {
        self.free
            .load(Relaxed)
            .saturating_add(u64::from(self.has_spare.load(Relaxed)) * 2 * self.segment_bytes)
    }

    fn measure(&self) {
        self.unseen.store(0, Relaxed);
        self.free.store(self.meter.room().map_or(UNKNOWN, |(free, _)| free), Relaxed);
    }

    pub fn look(&self) {
        self.measure();
        if self.is_under(4) && self.has_spare.load(Relaxed) {
            self.remove_spare();
        }
    }

    /// Counts bytes that are about to be written, and looks at the disk after many of them.
    pub fn expect(&self, bytes: u64) {
        if self.unseen.fetch_add(bytes, Relaxed) + bytes >= self.segment_bytes / 256 {
            self.look();
        }
    }

    /// The file has the name of Raft's own reserve, which a folder removes before its start writes
    /// anything.
    pub fn make_spare(&self) {
        self.look();
        if !self.has_spare.load(Relaxed)
            && !self.is_under(9)
            && self.backlog_bytes.load(Relaxed) == 0
        {
            let (io, file) = (&mut *lock(&self.writer), reserve_name());
            let made = io.create(&file).and_then(|()| io.allocate(&file, 2 * self.segment_bytes));
            self.has_spare.store(made.inspect_err(|_| _ = io.remove(&file)).is_ok(), Relaxed);
            self.measure();
        }
    }

    /// Returns whether there was one.
    pub fn remove_spare(&self) -> bool {
        let io = &mut *lock(&self.writer);
        // A file that stays only costs room.
        let _ = io.remove(&reserve_name());
        self.measure();
        self.has_spare.swap(false, Relaxed)
    }

    pub fn is_tight(&self) -> bool {
        self.is_under(16) || self.is_full() || self.lacks_snapshot.load(Relaxed)
    }

    pub fn is_full(&self) -> bool {
        self.backlog_bytes.load(Relaxed) > 0 || !self.has_spare.load(Relaxed) && self.is_under(9)
    }

    pub fn may_write(&self, bytes: u64) -> bool {
        self.expect(bytes);
        self.free.load(Relaxed).saturating_sub(bytes) >= 3 * self.segment_bytes / 2
    }

    /// Returns whether a follower has room for an append in Raft's log.
    fn take(&self, bytes: u64) -> bool {
        let free = self.with_spare().saturating_sub(self.taken.load(Relaxed));
        let fits =
            free >= self.segment_bytes / 2 && self.backlog_bytes.load(Relaxed) < BACKLOG_BYTES_MAX;
        // An append that was sent twice or replaced is never applied, so each refusal forgets some.
        self.taken.update(
            Relaxed,
            Relaxed,
            |taken| if fits { taken + bytes } else { taken / 4 * 3 },
        );
        fits
    }

    pub fn note_applied(&self, bytes: u64) {
        self.taken.update(Relaxed, Relaxed, |taken| taken.saturating_sub(bytes));
        self.lacks_snapshot.store(false, Relaxed);
    }

    /// The bytes of appends that this member can surely take. Each is written twice: to Raft's log,
    /// and as a record.
    pub fn credit(&self) -> u64 {
        self.look();
        match self.free.load(Relaxed) {
            _ if self.is_full() => 0,
            UNKNOWN => BACKLOG_BYTES_MAX,
            free => free.saturating_sub(self.segment_bytes) / 2,
        }
    }

    pub fn note_reusable(&self, bytes: u64) {
        self.reusable_bytes.store(bytes, Relaxed);
    }

    pub fn refuse_snapshot(&self) {
        if !self.lacks_snapshot.swap(true, Relaxed) {
            tracing::error!(target: "squall", "{NO_ROOM_FOR_SNAPSHOT}");
        }
    }

    pub fn trouble(&self) -> Option<&'static str> {
        if self.lacks_snapshot.load(Relaxed) {
            return Some("lags, because it has no room for the records that it lacks");
        }
        self.is_full().then_some(
            "has no room for more records, so it refuses appends as a leader, and may lag as a \
             follower",
        )
    }
}

/// The room as the driver sees it. A handle outlives its member, and must not keep the folder
/// locked.
pub(super) struct Gate(pub Weak<Room>);

/// Each field of a room is valid by itself.
impl RefUnwindSafe for Gate {}

impl Gate {
    fn for_append(&self, command: &[u8], fits: impl FnOnce(&Room) -> bool) -> bool {
        let room = self.0.upgrade().filter(|_| is_append(command) || mutant!(FullDiskRefusesAll));
        room.inspect(|room| room.expect(command.len() as u64)).is_none_or(|room| fits(&room))
    }
}

impl Space for Gate {
    fn may_propose(&self, command: &[u8]) -> bool {
        self.for_append(command, |room| !room.is_full() && room.budget.spend(command.len() as u64))
    }

    fn may_store(&self, command: &[u8]) -> bool {
        self.for_append(command, |room| room.take(command.len() as u64))
    }

    fn may_receive(&self, snapshot_bytes: u64) -> bool {
        let Some(room) = self.0.upgrade() else { return true };
        room.look();
        let missing_bytes = snapshot_bytes.saturating_sub(room.reusable_bytes.load(Relaxed));
        let fits = room.with_spare() >= missing_bytes.saturating_add(2 * room.segment_bytes);
        if fits {
            room.lacks_snapshot.store(false, Relaxed)
        } else {
            room.refuse_snapshot()
        }
        fits
    }
}

impl fmt::Debug for Gate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Gate")
    }
}
