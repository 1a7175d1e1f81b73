//! A dry run of a boot. It runs the same recovery, which changes nothing before it has read
//! everything.
//!
//! Not here: the frames and the damage in the folder ([`crate::store::inspect`]).

use super::{Next, Recovery};
use crate::entry::HardState;
use crate::process::{DiskOp, DiskReply, FileName};
use crate::store::snapshot::SnapshotHeader;
use crate::store::{Identity, Options, StoreError};
use crate::types::{BootNumber, LogId, LogIndex};

/// A recovery that stops before it changes anything. Entries are counted and not kept, so memory
/// does not grow with the log.
#[derive(Clone, Debug)]
pub struct DryRun {
    recovery: Recovery,
}

/// The result that a boot would have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Forecast {
    /// Term and vote.
    pub hard_state: HardState,
    /// The last entry that was purged from the log's head; index 0 if none was.
    pub purged: LogId,
    /// The snapshot that has the purged entries, as the log names it.
    pub published: Option<Box<SnapshotHeader>>,
    /// Index of the last entry.
    pub last: LogIndex,
    /// Number of entries.
    pub entries: u64,
    /// The entries with damaged payloads.
    pub damaged: Vec<LogId>,
    /// Number of frames that would be read.
    pub frames: u64,
    /// Segments that the log is stored in, oldest first.
    pub segments: Vec<FileName>,
    /// Length of the torn write that would be overwritten.
    pub torn_bytes: u64,
    /// Offset of the next frame in the newest segment.
    pub end: u64,
    /// The changes, in order. Bytes that a boot writes again unchanged, and the files that it makes
    /// for that purpose, are left out.
    pub ops: Vec<DiskOp>,
}

impl DryRun {
    /// Starts a dry run. Returns its first operation. A folder without a log is refused.
    #[must_use]
    pub fn start(identity: Identity) -> (Self, DiskOp) {
        let options = Options { initialize: false, ..Options::new(identity) };
        let (recovery, first) = Recovery::start(options, BootNumber(0));
        (Self { recovery: Recovery { counts: true, ..recovery } }, first)
    }

    /// Handles the result of the operation in flight. Returns the next one, which only reads, or
    /// the forecast.
    ///
    /// # Errors
    /// Those of a recovery.
    pub fn step(&mut self, reply: DiskReply) -> Result<Result<DiskOp, Forecast>, StoreError> {
        let next = self.recovery.step(reply);
        self.foretell(next)
    }

    /// The boot that wrote the last frame that was read.
    pub(in crate::store) const fn last_boot(&self) -> BootNumber {
        self.recovery.last_io.boot
    }

    /// Returns whether no segment was accepted yet. The newest one is checked first.
    pub(in crate::store) fn is_at_newest(&self) -> bool {
        self.recovery.chain.links().is_empty()
    }

    /// Continues after [`StoreError::Cut`] as if the segment had this length, and reads its header
    /// again.
    pub(in crate::store) fn continue_with_length(
        &mut self,
        len: u64,
    ) -> Result<Result<DiskOp, Forecast>, StoreError> {
        self.recovery.folder.newest_segment().bytes = len;
        let next = self.recovery.ask_for_header();
        self.foretell(next)
    }

    fn foretell(
        &self,
        next: Result<Next, StoreError>,
    ) -> Result<Result<DiskOp, Forecast>, StoreError> {
        match next? {
            _ if self.recovery.is_decided() => Ok(Err(self.forecast())),
            Next::Do { op, .. } => Ok(Ok(op)),
            Next::Done(_) => unreachable!("every recovery ends with a sync"),
        }
    }

    /// Returns whether an entry that was read changes the members after an index.
    #[must_use]
    pub fn changes_members_behind(&self, index: LogIndex) -> bool {
        self.recovery.replay.changes_members_behind(index)
    }

    /// Offset after the last frame that was read, in the current segment.
    #[must_use]
    pub const fn offset(&self) -> u64 {
        self.recovery.reader.offset()
    }

    fn forecast(&self) -> Forecast {
        let Recovery { replay, chain, .. } = &self.recovery;
        Forecast {
            hard_state: replay.hard_state,
            purged: replay.purged,
            published: replay.published.as_ref().map(|(_, snapshot)| snapshot.clone()),
            last: replay.last(),
            entries: replay.count(),
            damaged: replay.damaged().to_vec(),
            frames: replay.frames,
            segments: chain.links().iter().map(|link| link.listed.file.clone()).collect(),
            torn_bytes: self.recovery.torn_bytes,
            end: self.recovery.reader.offset(),
            ops: self.recovery.changes().into(),
        }
    }
}
