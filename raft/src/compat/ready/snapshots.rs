//! Snapshots of the caller's state machine, which replace the log's head.
//!
//! ```text
//!  leader                                        follower that needs removed entries
//!    compact(applied, state)
//!      |--> Batch: persist it, shorten the log
//!      +--> messages, one part at a time ------>  all parts
//!                                                   +--> Batch: restore the state machine, persist it
//! ```
//!
//! A snapshot travels as a file. The file begins with the header's record
//! ([`crate::store::snapshot`]), and the rest is the state.
//! Not here: the decision that a follower needs one ([`crate::core::snapshots`]).

use std::sync::Arc;

use bytes::Bytes;
use thiserror::Error;

use super::RawNode;
use super::pending::PartWork;
use crate::core::{Core, Input, SnapshotInput};
use crate::membership::Configuration;
use crate::message::{Envelope, SnapshotPart};
use crate::store::snapshot::{Records, SnapshotFault, SnapshotHeader, put_record};
use crate::types::{ClusterId, LogId, LogIndex, NodeId, Term};

/// The state of a caller's state machine after an entry, with all that a node needs to continue
/// from there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshot {
    /// The last entry that it covers.
    pub last: LogId,
    /// Hash of the log up to that entry.
    pub hash: u64,
    /// The members at that entry.
    pub members: Configuration,
    /// The state, as [`RawNode::compact`] got it on some member.
    pub state: Bytes,
}

/// The reason why a node did not take a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum SnapshotError {
    /// The node has not handed out this entry. After a restart, it first has to hear from a leader
    /// that the entry is committed.
    #[error("found a snapshot of index {found}, expected at most {last}, the last applied one")]
    NotApplied {
        /// The index that the snapshot covers.
        found: LogIndex,
        /// The last index that it may cover.
        last: LogIndex,
    },
    /// Another snapshot covers as much.
    #[error("found a snapshot of index {newest} already, expected a later one than {found}")]
    NothingNew {
        /// The index that the snapshot covers.
        found: LogIndex,
        /// The index that the newest one covers.
        newest: LogIndex,
    },
}

impl RawNode {
    /// Takes a snapshot of the caller's state machine, and purges the entries that it covers.
    /// `applied` is the last entry that the state contains. The caller decides when. A later batch
    /// has the snapshot, to be persisted ([`Batch::snapshot`](super::Batch::snapshot)).
    ///
    /// [`Snapshots::trailing_entries`](crate::config::Snapshots::trailing_entries) stay in the log,
    /// for followers that are a little behind. The node keeps the state for other followers.
    /// `Bytes::from_owner` takes a mapped file, so a large state need not be in memory.
    ///
    /// # Errors
    /// If the node has not handed out this entry, or has such a snapshot. Nothing changes then.
    ///
    /// ```
    /// # use bytes::Bytes;
    /// # use squall_raft::compat::ready::{MemStorage, RawNode, SnapshotError};
    /// # use squall_raft::{
    /// #     config::Config, membership::Configuration, types::{ClusterId, LogIndex, NodeId}
    /// # };
    /// let mut config =
    ///     Config::new(ClusterId(7), NodeId(1), Configuration::of_voters([NodeId(1)])?);
    /// config.snapshots.trailing_entries = 0;
    /// let (mut node, mut disk) = (RawNode::start(config, 42)?, MemStorage::default());
    /// node.campaign()?;
    /// let mut state = 0_u64; // counts entries
    /// while node.has_ready() {
    ///     let ready = node.ready();
    ///     ready.batch.iter().for_each(|batch| disk.save(batch));
    ///     state += ready.committed_entries.len() as u64;
    ///     node.advance(ready);
    /// }
    /// node.compact(LogIndex(1), Bytes::copy_from_slice(&state.to_le_bytes()))?;
    /// disk.save(node.ready().batch.as_ref().unwrap());
    /// assert_eq!(disk.first_index(), LogIndex(2));
    ///
    /// // A state machine that is empty at each start gets its state back first.
    /// let mut again = RawNode::restart(&disk, LogIndex(0), 43)?;
    /// let batch = again.ready().batch.unwrap();
    /// assert_eq!(batch.restore().unwrap().state[..], 1_u64.to_le_bytes());
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn compact(&mut self, applied: LogIndex, state: Bytes) -> Result<LogId, SnapshotError> {
        let (log, newest) = (self.core.log(), self.core.snapshot().index);
        let may_cover = self.last_to_apply().min(self.handed_out);
        let Some(last) = log.id_at(applied).filter(|_| newest < applied && applied <= may_cover)
        else {
            return Err(if applied > may_cover {
                SnapshotError::NotApplied { found: applied, last: may_cover }
            } else {
                SnapshotError::NothingNew { found: applied, newest }
            });
        };

        let hash = log.hash_at(applied).unwrap_or_default();
        let snapshot =
            Snapshot { last, hash, members: self.core.members_at(applied).clone(), state };
        let purge_to = LogIndex(applied.0.saturating_sub(self.snapshots.trailing_entries));
        self.core.handle(
            self.now,
            Input::Snapshot(SnapshotInput::Kept { last, purge_to }),
            &mut self.pending,
        );
        self.keep(Arc::new(snapshot), true);
        self.work_on_parts();
        Ok(last)
    }

    /// Reads and takes the parts of snapshots that the core has asked for.
    #[inline]
    pub(super) fn work_on_parts(&mut self) {
        while let Some(work) = self.pending.parts.pop_front() {
            self.work_on_part(work);
        }
    }

    #[cold]
    fn work_on_part(&mut self, work: PartWork) {
        let news = match work {
            PartWork::Read { to, last, offset } => {
                let part = self.snapshots.part(last, offset, self.core.limits().append_bytes_max);
                SnapshotInput::Read { to, part }
            }
            PartWork::Keep { asked, part } => {
                let last = part.last;
                match self.snapshots.receive(&asked, *part) {
                    Ok(Received::Part { offset }) => {
                        SnapshotInput::Written { asked: *asked, last, offset }
                    }
                    Ok(Received::Whole(snapshot)) => {
                        return self.take_over(Some(*asked), Arc::new(snapshot));
                    }
                    Err(_) => SnapshotInput::Damaged { asked: *asked, last },
                }
            }
        };
        self.core.handle(self.now, Input::Snapshot(news), &mut self.pending);
    }

    /// Continues from a snapshot: a leader's, or at a start (`asked` is `None`) the one in the
    /// storage.
    pub(super) fn take_over(&mut self, asked: Option<Envelope>, snapshot: Arc<Snapshot>) {
        let Snapshot { last, hash, .. } = *snapshot;
        let (is_stored, head) = (asked.is_none(), self.core.log().head());
        self.core.handle(
            self.now,
            Input::Snapshot(SnapshotInput::Restored { asked, last, hash }),
            &mut self.pending,
        );
        if self.core.snapshot() == last {
            self.core.know_members(last.index, &snapshot.members);
            let must_persist = !is_stored || self.core.log().head() != head;
            self.keep(snapshot, must_persist);
        }
    }

    /// Keeps a snapshot for followers, and hands it to the caller as far as the caller needs it.
    fn keep(&mut self, snapshot: Arc<Snapshot>, must_persist: bool) {
        let head = self.core.log().head();
        // Otherwise the log has all entries that the state machine lacks.
        let must_restore = self.handed_out < head.index;
        if must_restore {
            self.handed_out = snapshot.last.index;
            self.restoring += 1;
        }
        if must_persist || must_restore {
            let restore = must_restore.then(|| snapshot.clone());
            self.pending.end_batch(must_persist.then(|| (snapshot.clone(), head)), restore);
        }
        self.snapshots.keep(snapshot, &self.core);
    }
}

/// The snapshots of a node, and the one that a leader is sending.
#[derive(Clone, Debug)]
pub(super) struct Snapshots {
    cluster: ClusterId,
    trailing_entries: u64,
    /// The newest one, and older ones that are on their way to followers.
    kept: Vec<File>,
    draft: Option<Draft>,
}

#[derive(Clone, Debug)]
struct File {
    header: Bytes,
    snapshot: Arc<Snapshot>,
}

/// The first parts of a leader's snapshot.
#[derive(Clone, Debug)]
struct Draft {
    /// The leader and its term. Another leader may have another state of the same length at the
    /// same entry.
    leader: (NodeId, Term),
    last: LogId,
    file_bytes: u64,
    bytes: Vec<u8>,
}

enum Received {
    /// The leader shall continue at this offset.
    Part {
        offset: u64,
    },
    Whole(Snapshot),
}

impl Snapshots {
    pub const fn new(cluster: ClusterId, trailing_entries: u64) -> Self {
        Self { cluster, trailing_entries, kept: Vec::new(), draft: None }
    }

    fn keep(&mut self, snapshot: Arc<Snapshot>, core: &Core) {
        let Snapshot { last, hash, ref members, .. } = *snapshot;
        let content =
            SnapshotHeader { cluster: self.cluster, last, hash, members: members.clone() };
        let mut header = Vec::new();
        put_record(&content.encode(), &mut header);
        self.kept.retain(|file| core.is_sending(file.snapshot.last));
        self.kept.push(File { header: header.into(), snapshot });
        self.draft.take_if(|draft| draft.last.index <= core.commit_index());
    }

    /// Reads a part; `None` if there is no such snapshot any more, or it is shorter.
    fn part(&self, last: LogId, offset: u64, bytes_max: u64) -> Option<Box<SnapshotPart>> {
        let File { header, snapshot } = self.kept.iter().find(|file| file.snapshot.last == last)?;
        let (header_bytes, state_bytes) = (header.len() as u64, snapshot.state.len() as u64);
        let (piece, begin) = if offset < header_bytes {
            (header, offset)
        } else {
            (&snapshot.state, offset - header_bytes)
        };
        let rest = piece.get(usize::try_from(begin).ok()?..).filter(|rest| !rest.is_empty())?;
        let len = usize::try_from(bytes_max).unwrap_or(usize::MAX).min(rest.len());
        Some(Box::new(SnapshotPart {
            last,
            file_bytes: header_bytes + state_bytes,
            offset,
            bytes: piece.slice_ref(&rest[..len]),
        }))
    }

    /// Adds a part of a leader's snapshot. Parts that are not the next one change nothing.
    fn receive(&mut self, asked: &Envelope, part: SnapshotPart) -> Result<Received, SnapshotFault> {
        let SnapshotPart { last, file_bytes, offset, bytes } = part;
        let leader = (asked.from.node, asked.term);
        let is_same = |draft: &Draft| {
            (draft.leader, draft.last, draft.file_bytes) == (leader, last, file_bytes)
        };
        let draft = self.draft.take().filter(is_same);
        let mut draft =
            draft.unwrap_or_else(|| Draft { leader, last, file_bytes, bytes: Vec::new() });
        if offset == draft.bytes.len() as u64 {
            draft.bytes.extend_from_slice(&bytes);
        }

        let offset = draft.bytes.len() as u64;
        if offset < file_bytes {
            self.draft = Some(draft);
            return Ok(Received::Part { offset });
        }
        self.decode(last, draft.bytes.into()).map(Received::Whole)
    }

    fn decode(&self, last: LogId, mut file: Bytes) -> Result<Snapshot, SnapshotFault> {
        /// Length and checksum, before the content.
        const RECORD_HEADER_BYTES: usize = 8;
        let length = file.first_chunk().map_or(0, |length| u32::from_le_bytes(*length) as usize);
        let header = file.split_to(length.saturating_add(RECORD_HEADER_BYTES).min(file.len()));
        let mut records = Records::default();
        records.add(&header);

        let header =
            SnapshotHeader::decode(&records.take_record()?.ok_or(SnapshotFault::Damaged)?)?;
        if (header.cluster, header.last) != (self.cluster, last) {
            let (found_cluster, found) = (header.cluster, header.last);
            return Err(SnapshotFault::Another {
                found_cluster,
                found,
                cluster: self.cluster,
                expected: last,
            });
        }
        Ok(Snapshot { last, hash: header.hash, members: header.members, state: file })
    }
}
