//! The log store: one ordered stream of values that must survive a crash, written as operations on
//! files.
//!
//! A [`wal::Wal`] performs no I/O. It takes [`Persist`](crate::entry::Persist) values and the
//! results of operations, and returns the next operations. The gap between any two operations is a
//! crash point. At boot it reads the folder through the same operations and reports the log.
//!
//! The log is a chain of *segments*. Frames are appended to the newest segment. When it is full,
//! the next one is made. The oldest segments are removed as soon as nothing in them is needed any
//! more.
//!
//! Guarantees:
//!
//! - Values covered by [`StoreEvent::Durable`] or [`StoreEvent::Recovered`] survive a power loss.
//! - Values that are not durable yet survive in whole batches, in order, or not at all.
//! - Damage to durable values is reported and never cut away.
//!
//! Not here: the meaning of the values ([`crate::core`]), the disk that executes the operations.
//! Read next: [`mod@format`] for the bytes; [`reader`] and [`recovery`] for their check after a
//! crash; [`wal`] for writing; [`places`] for finding entries again; `payload_repair` for damaged
//! ones; [`inspect`] and [`repair`] for tools that examine a log; [`revival`] for a new cluster
//! that begins with one; [`log_store`] for a user's store in place of the segments.

use self::snapshot::SnapshotHeader;
use crate::config::{Config, Limits, Log, PIECE_BYTES_MAX};
use crate::entry::{Entry, HardState, Payload, StoredEntry};
use crate::log_view::{LogView, View};
use crate::process::{DiskOp, FileName, OpId};
use crate::types::{ClusterId, IoId, LogId, Peer};

pub mod error;

pub mod format;

pub mod names;

pub mod configuration;

pub mod snapshot;

pub mod writer;

#[doc(hidden)]
pub mod zeros;

mod body;

mod numbered;

pub mod reader;

pub mod segments;

pub mod places;

mod fetch;

pub mod replay;

pub(crate) mod rereads;

pub mod recovery;

mod payload_repair;

pub mod wal;

pub mod log_store;

pub(crate) mod blocking;

pub mod inspect;

pub mod repair;

pub mod revival;

#[cfg(feature = "mutants")]
pub(crate) mod mutants;

pub use error::{Fault, StoreError};

const SECTOR: u64 = format::SECTOR_BYTES as u64;

/// The owner of a log. A store refuses the files of any other owner.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Identity {
    /// The cluster.
    pub cluster: ClusterId,
    /// The member and its incarnation.
    pub me: Peer,
}

/// The options of a store, fixed at boot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// The owner of the log.
    pub identity: Identity,
    /// Size at which a segment ends. A frame that does not fit begins the next segment. A frame
    /// larger than that gets a segment of its own.
    pub segment_bytes: u64,
    /// True if a segment's space is reserved when it is made.
    pub preallocate: bool,
    /// Upper limit of the reserved bytes that are zeroed at once, ahead of small frames. 0 disables
    /// zeroing.
    pub zero_ahead_bytes: u64,
    /// True if a new log begins in a folder without one. Otherwise the missing log counts as lost.
    pub initialize: bool,
    /// Upper limit of the payload bytes that a recovery keeps in memory. It keeps those of the
    /// newest entries.
    pub cache_bytes: u64,
    /// The maximum number of bytes that a recovery or a repair reads at once.
    pub piece_bytes: u64,
    /// The mutant that is active, if any.
    #[cfg(feature = "mutants")]
    pub bug: Option<crate::mutants::Mutant>,
}

impl Options {
    /// The defaults for one member. It may begin a log.
    #[must_use]
    pub fn new(identity: Identity) -> Self {
        let Log { segment_bytes, preallocate, zero_ahead_bytes } = Log::default();
        Self {
            identity,
            segment_bytes,
            preallocate,
            zero_ahead_bytes,
            initialize: true,
            cache_bytes: Limits::default().log_cache_bytes_max,
            piece_bytes: PIECE_BYTES_MAX,
            #[cfg(feature = "mutants")]
            bug: None,
        }
    }
}

impl From<&Config> for Options {
    fn from(config: &Config) -> Self {
        Self {
            identity: Identity { cluster: config.cluster, me: config.me },
            segment_bytes: config.log.segment_bytes,
            preallocate: config.log.preallocate,
            zero_ahead_bytes: config.log.zero_ahead_bytes,
            initialize: config.initialize,
            cache_bytes: config.limits.log_cache_bytes_max,
            piece_bytes: config.piece_bytes,
            #[cfg(feature = "mutants")]
            bug: config.bug,
        }
    }
}

/// Receives the operations that the store starts, in order.
///
/// A vector collects them, which suits tests. A node forwards each one at once, which saves two
/// moves per operation.
pub trait Output {
    /// Takes the next operation.
    fn start(&mut self, op: OpId, what: DiskOp);
}

impl Output for Vec<(OpId, DiskOp)> {
    fn start(&mut self, op: OpId, what: DiskOp) {
        self.push((op, what));
    }
}

/// An event that the store reports to its node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "the large one is sent once in a boot")]
pub enum StoreEvent {
    /// The disk was read, repaired where that is safe, and synced. Sent once, before all other
    /// events except a failure.
    Recovered(Recovered),
    /// Everything up to this id is durable.
    Durable(IoId),
    /// Entries were read back: the requested one and its neighbours. Some payloads may be lost.
    Fetched(Vec<StoredEntry>),
    /// The store has stopped for good: nothing more will become durable in this boot.
    Failed(StoreError),
}

/// The log that a boot found on disk. All of it is durable.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovered {
    /// Term and vote.
    pub hard_state: HardState,
    /// The last entry that was purged from the log's head; index 0 if none was.
    pub purged: LogId,
    /// The snapshot that has the purged entries, as the log names it. Earlier releases did not name
    /// it.
    pub published: Option<Box<SnapshotHeader>>,
    /// The entries after it. Only identifiers are in memory for damaged entries, and for the oldest
    /// ones if the cache is too small. Damaged entries have intact identifiers, so the node still
    /// votes by them.
    pub log: LogView,
    /// Bytes of an unfinished write after the last whole frame. They were overwritten with zeros.
    pub torn_bytes: u64,
    /// Number of frames that were read.
    pub frames: u64,
    /// Number of segments in the log.
    pub segments: u64,
    /// The last entries and the lengths of the snapshots in the folder. Their content was not read.
    pub snapshots: Vec<(LogId, u64)>,
    /// The unfinished snapshots that a leader was sending, with their lengths.
    pub snapshot_parts: Vec<(LogId, u64)>,
}

impl Recovered {
    /// Takes the snapshots from a later listing, if the log has just begun. A snapshot store may
    /// have been seeded since.
    pub(crate) fn adopt_seed(&mut self, files: &[(FileName, u64)]) {
        if self.snapshots.is_empty() && self.log.last() == LogId::default() {
            self.snapshots.extend(
                files
                    .iter()
                    .filter_map(|(file, bytes)| Some((snapshot::parse_name(file)?, *bytes))),
            );
        }
    }

    /// The entries, if all of them have their payloads in memory.
    ///
    /// # Errors
    /// Returns the id of the first entry whose payload is damaged or not in memory.
    pub fn whole_entries(&self) -> Result<Vec<Entry>, LogId> {
        let whole = |(id, payload)| match payload {
            View::Ready(payload) => Ok(Entry { id, payload: Payload::clone(payload) }),
            View::Pending | View::Damaged(_) => Err(id),
        };
        self.log.iter().map(whole).collect()
    }
}
