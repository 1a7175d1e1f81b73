//! Begins a new cluster with the log of one member, after most members of the old cluster were lost
//! for ever.
//!
//! The survivor's log is read by an ordinary recovery, whose few changes stay in memory. The
//! ordinary store writes the new log: the newest snapshot, the entries after it, and an entry of a
//! higher term that makes the survivor the only voter.
//!
//! *All entries become committed.* A log does not record which of them the old cluster had
//! committed. Without a quorum, nobody knows. Entries that the survivor had not got yet are lost,
//! even if they were acknowledged to clients.
//!
//! *No members of the old cluster are copied.* A node acts by the last configuration in its log.
//! New members that have only a part of the log would act by an old one. They could be a majority
//! of it, and elect a leader without the rest of the log. So each configuration, also that of the
//! snapshot, names the survivor alone.
//!
//! *The new cluster has an id of its own*, because an old member may return. Incarnations begin
//! anew with it.
//!
//! Not here: the folders and the questions to the operator (`squallctl`).

use std::mem;
use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::Bytes;
use thiserror::Error;

use super::blocking::BlockingWal;
use super::snapshot::{
    RECORD_HEADER_BYTES, Records, SnapshotFault, SnapshotHeader, aside_name, draft_name, file_name,
    put_record,
};
use super::{Identity, Options, Recovered, StoreError, StoreEvent};
use crate::applier::snapshot::{is_last, is_of_witness};
use crate::entry::{Entry, HardState, Payload, Persist};
use crate::log_view::{LogView, View};
use crate::membership::Configuration;
use crate::process::{DiskError, DiskOp, DiskReply, FileName};
use crate::types::{BootNumber, ClusterId, LogId, LogIndex, Peer, Term};

/// Carries out an operation in a folder, and returns when it has ended.
pub type Execute<'a> = dyn FnMut(&DiskOp) -> Result<DiskReply, DiskError> + 'a;

/// The segments of a new log are short, because its member's settings are unknown and its volume
/// may be small.
const SEGMENT_BYTES: u64 = 8 << 20;

/// The length of a read of a snapshot.
const READ_BYTES: u64 = 1 << 20;

/// Payload bytes at which a batch of entries is written.
const BATCH_BYTES: u64 = 1 << 20;

/// The maximum number of entries in a batch.
const BATCH_ENTRIES: usize = 4096;

/// The reason why no cluster can begin with a log.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum RevivalError {
    /// A start would refuse the old log, or a disk failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The member never got anything.
    #[error("found a log without entries, expected the state of a cluster")]
    Empty,
    /// The log does not begin with its first entry, and no whole snapshot has the entries before.
    /// That of a witness has no state.
    #[error(
        "found no whole snapshot up to {purged} or later, expected one because the log begins \
         after {purged}"
    )]
    NoSnapshot {
        /// The last purged entry.
        purged: LogIndex,
    },
    /// The content of an entry is lost.
    #[error("found entry {} of term {} damaged, expected every entry after the snapshot to be \
             intact", id.index, id.term)]
    Damaged {
        /// The entry.
        id: LogId,
    },
    /// The snapshot was intact before, and cannot be read again.
    #[error(transparent)]
    Snapshot(#[from] SnapshotFault),
    /// The new cluster needs another id, so that members of the old one cannot join it.
    #[error("found cluster {0} as the new cluster, expected another id than the old one")]
    SameCluster(ClusterId),
}

/// A member's log with which a new cluster can begin.
#[derive(Debug)]
pub struct Survivor {
    options: Options,
    /// The old log. The folder never sees its changes.
    store: BlockingWal,
    changes: Changes,
    hard_state: HardState,
    log: LogView,
    /// The newest whole snapshot that a start could use. The new log begins after it.
    snapshot: Option<SnapshotHeader>,
    /// The records after the header in the note of a database, if that is the snapshot.
    note: Option<Bytes>,
    members: Option<Configuration>,
    /// The last entry that the new cluster gets.
    last: LogId,
}

impl Survivor {
    /// Reads a log as a start would, and changes nothing. No server may use the folder until the
    /// survivor is dropped.
    ///
    /// # Errors
    /// If a start would refuse the log, or there is nothing in it.
    pub fn read(options: Options, old: &mut Execute<'_>) -> Result<Self, RevivalError> {
        Self::read_with_note(options, None, old)
    }

    /// Like [`Self::read`], for a state machine with light snapshots that has
    /// [persisted](crate::StateMachine::persisted) this note.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub fn read_with_note(
        options: Options,
        note: Option<Bytes>,
        old: &mut Execute<'_>,
    ) -> Result<Self, RevivalError> {
        let options = Options { initialize: false, ..options };
        let mut changes = Changes::default();
        // No boot has this number. It only appears in names of files that stay in memory.
        let (store, recovered) =
            BlockingWal::boot(options, BootNumber(0), &mut |op| changes.execute(op, old))?;
        let Recovered { hard_state, log, snapshots, .. } = recovered;
        let mut fitting: Vec<LogId> = snapshots.into_iter().map(|(last, _)| last).collect();
        fitting.retain(|last| log.holds(*last) || last.index > log.last().index);
        fitting.sort_unstable();
        let snapshot = fitting.into_iter().rev().find_map(|last| {
            let has_state = |part: &[u8]| {
                if is_of_witness(part) { Err(SnapshotFault::Damaged) } else { Ok(()) }
            };
            let header = read_snapshot(last, old, has_state).ok()?;
            (header.cluster == options.identity.cluster).then_some(header)
        });

        let purged = log.head().index;
        let fits = |header: &SnapshotHeader| {
            header.cluster == options.identity.cluster
                && (log.holds(header.last) || header.last.index > purged)
        };
        let noted = note
            .filter(|_| snapshot.is_none() && purged > LogIndex(0))
            .and_then(|note| split_note(&note));
        let (noted, note) = noted.filter(|(header, _)| fits(header)).unzip();
        let snapshot = snapshot.or(noted);
        if snapshot.is_none() && purged > LogIndex(0) {
            return Err(RevivalError::NoSnapshot { purged });
        }
        let head = snapshot.as_ref().map_or_else(LogId::default, |header| header.last);
        // A database may have the state of a leader whose log differs from this one.
        let last = if log.last().index > head.index && (note.is_none() || log.holds(head)) {
            log.last()
        } else {
            head
        };
        if last.index == LogIndex(0) {
            return Err(RevivalError::Empty);
        }
        let members = members(&log, head.index)
            .or_else(|| snapshot.as_ref().map(|header| header.members.clone()));
        Ok(Self { options, store, changes, hard_state, log, snapshot, note, members, last })
    }

    /// The owner of the log.
    #[must_use]
    pub const fn identity(&self) -> Identity {
        self.options.identity
    }

    /// The last members of the old cluster that the log names. `None` if they never changed: then
    /// only the settings of the servers name them.
    #[must_use]
    pub const fn members(&self) -> Option<&Configuration> {
        self.members.as_ref()
    }

    /// The last entry that the snapshot covers; index 0 if there is none. All entries up to it were
    /// committed.
    #[must_use]
    pub fn head(&self) -> LogId {
        self.snapshot.as_ref().map_or_else(LogId::default, |header| header.last)
    }

    /// The last entry that the new cluster gets.
    #[must_use]
    pub const fn last(&self) -> LogId {
        self.last
    }

    /// The note that a copy of the database must persist for the new cluster; `None` if that
    /// cluster begins without the database.
    #[must_use]
    pub fn note_for(&self, cluster: ClusterId) -> Option<Vec<u8>> {
        let mut note = Vec::new();
        put_record(
            &for_bootstrapper(self.snapshot.as_ref()?, Identity { cluster, ..self.identity() })
                .encode(),
            &mut note,
        );
        note.extend_from_slice(self.note.as_ref()?);
        Some(note)
    }

    /// The first damaged entry that the new cluster would need.
    #[must_use]
    pub fn damaged(&self) -> Option<LogId> {
        self.log.lost_behind(self.head().index).filter(|lost| lost.index <= self.last.index)
    }

    /// Ends the log before its first damaged entry.
    ///
    /// # Errors
    /// If nothing is left.
    pub fn without_damage(mut self) -> Result<Self, RevivalError> {
        let Some(damaged) = self.damaged() else { return Ok(self) };
        let before = damaged.index.prev();
        self.last = self.log.id_at(before).unwrap_or_else(|| self.head());
        if before == LogIndex(0) { Err(RevivalError::Empty) } else { Ok(self) }
    }

    /// Ends the log before an entry, for example one whose command panics.
    ///
    /// # Errors
    /// The entries before which the log can end, if this is none of them. The snapshot cannot be
    /// cut, and one entry must be left.
    pub fn end_before(&mut self, index: LogIndex) -> Result<(), RangeInclusive<LogIndex>> {
        let head = self.head();
        let possible = head.index.max(LogIndex(1)).next()..=self.last.index.next();
        if !possible.contains(&index) {
            return Err(possible);
        }
        self.last = self.log.id_at(index.prev()).unwrap_or(head);
        Ok(())
    }

    /// Writes the log of the new cluster into an empty folder. Returns its owner and its last
    /// entry, when all is durable.
    ///
    /// # Errors
    /// If an entry is damaged, or a disk fails. Then the new folder is incomplete, and must be
    /// removed.
    pub fn write(
        &mut self,
        cluster: ClusterId,
        boot: BootNumber,
        old: &mut Execute<'_>,
        new: &mut Execute<'_>,
    ) -> Result<(Identity, LogId), RevivalError> {
        if cluster == self.options.identity.cluster {
            return Err(RevivalError::SameCluster(cluster));
        }
        let node = self.options.identity.me.node;
        let identity = Identity { cluster, me: Peer { node, ..Peer::default() } };
        let alone = Configuration::of_voters([node]).expect("one voter");
        let (mut store, _) = BlockingWal::boot(
            Options {
                identity,
                initialize: true,
                segment_bytes: self.options.segment_bytes.min(SEGMENT_BYTES),
                ..self.options
            },
            boot,
            new,
        )?;
        if let Some(header) = &self.snapshot {
            take_snapshot_over(
                header,
                identity,
                &mut store,
                self.note.is_none().then_some(&mut *old),
                new,
            )?;
        }
        let term = Term(self.hard_state.term.max(self.last.term).0 + 1);
        store.persist(Persist::HardState(HardState { term, vote: Some(node) }), new)?;

        let alone = Payload::Configuration(Arc::new(alone));
        let (mut batch, mut bytes) = (Vec::new(), 0);
        for index in self.head().index.0 + 1..=self.last.index.0 {
            let id = self.log.id_at(LogIndex(index)).expect("entries follow each other");
            let payload = match self.payload(id, old)? {
                Payload::Configuration(_) => alone.clone(),
                other => other,
            };
            bytes += payload.len_bytes();
            batch.push(Entry { id, payload });
            if bytes >= BATCH_BYTES || batch.len() >= BATCH_ENTRIES {
                store.persist(Persist::Append(mem::take(&mut batch).into()), new)?;
                bytes = 0;
            }
        }
        let last = LogId { term, index: self.last.index.next() };
        batch.push(Entry { id: last, payload: alone });
        store.persist(Persist::Append(batch.into()), new)?;
        Ok((identity, last))
    }

    /// The content of an entry, which may have to be read back.
    fn payload(&mut self, id: LogId, old: &mut Execute<'_>) -> Result<Payload, RevivalError> {
        loop {
            match self.log.payload(id.index) {
                View::Ready(payload) => return Ok(payload.clone()),
                View::Damaged(id) => return Err(RevivalError::Damaged { id }),
                View::Pending => {}
            }
            self.log.evict(self.log.last().index, self.options.cache_bytes);
            let changes = &mut self.changes;
            let event = self.store.act(&mut |op| changes.execute(op, old), |wal| wal.fetch(id))?;
            let StoreEvent::Fetched(entries) = event else {
                unreachable!("nothing else was asked for: {event:?}")
            };
            self.log.fill(entries, |_| {});
        }
    }
}

/// Writes the log of a new cluster with one member, which has only a snapshot. `old` serves the
/// reads of that snapshot in their order.
#[cfg(feature = "driver")]
pub(crate) fn begin_with_snapshot(
    header: &SnapshotHeader,
    identity: Identity,
    boot: BootNumber,
    old: &mut Execute<'_>,
    new: &mut Execute<'_>,
) -> Result<(), RevivalError> {
    let (mut store, _) = BlockingWal::boot(
        Options { initialize: true, segment_bytes: SEGMENT_BYTES, ..Options::new(identity) },
        boot,
        new,
    )?;
    take_snapshot_over(header, identity, &mut store, Some(old), new)?;
    Ok(store.persist(
        Persist::HardState(HardState { term: header.last.term.next(), vote: None }),
        new,
    )?)
}

/// Lets a new log begin after a copy of a snapshot, which names the log's owner as the only member.
fn take_snapshot_over(
    header: &SnapshotHeader,
    identity: Identity,
    store: &mut BlockingWal,
    file: Option<&mut Execute<'_>>,
    new: &mut Execute<'_>,
) -> Result<(), RevivalError> {
    let header = for_bootstrapper(header, identity);
    file.map(|old| copy_snapshot(&header, old, new)).transpose()?;
    Ok(store.write(new, |wal, id| wal.publish(id, header.last, header.encode().into()))?)
}

fn for_bootstrapper(header: &SnapshotHeader, Identity { cluster, me }: Identity) -> SnapshotHeader {
    SnapshotHeader {
        cluster,
        members: Configuration::of_voters([me.node]).expect("one voter"),
        ..header.clone()
    }
}

/// The header in the note of a database, and the records after it.
fn split_note(note: &Bytes) -> Option<(SnapshotHeader, Bytes)> {
    let mut records = Records::default();
    records.add_shared(note.clone());
    let first = records.take_record().ok()??;
    Some((SnapshotHeader::decode(&first).ok()?, note.slice(RECORD_HEADER_BYTES + first.len()..)))
}

/// The last members that a log names after an index.
fn members(log: &LogView, behind: LogIndex) -> Option<Configuration> {
    let named =
        log.iter().filter(|(id, _)| id.index > behind).filter_map(|(_, payload)| match payload {
            View::Ready(Payload::Configuration(members)) => Some(&**members),
            _ => None,
        });
    named.last().cloned()
}

/// The writes of a recovery, in order. They are kept in memory, and later reads see them.
///
/// Other changes are dropped. They concern files without entries, which are never read again.
#[derive(Debug, Default)]
struct Changes(Vec<(FileName, u64, Bytes)>);

impl Changes {
    fn execute(&mut self, op: &DiskOp, disk: &mut Execute<'_>) -> Result<DiskReply, DiskError> {
        match op {
            DiskOp::List => disk(op),
            DiskOp::Read { file, offset, len } => match disk(op)? {
                DiskReply::Bytes(bytes) => {
                    Ok(DiskReply::Bytes(self.changed(file, *offset, *len, bytes)))
                }
                other => Ok(other),
            },
            DiskOp::Write { file, offset, bytes } | DiskOp::WriteSync { file, offset, bytes } => {
                self.0.push((file.clone(), *offset, bytes.clone()));
                Ok(DiskReply::Done)
            }
            DiskOp::Create { .. }
            | DiskOp::Allocate { .. }
            | DiskOp::Sync { .. }
            | DiskOp::SyncDir
            | DiskOp::Rename { .. }
            | DiskOp::Remove { .. }
            | DiskOp::Truncate { .. } => Ok(DiskReply::Done),
        }
    }

    /// The bytes of a read, with the writes in its range.
    fn changed(&self, file: &FileName, from: u64, len: u64, bytes: Bytes) -> Bytes {
        let end = from.saturating_add(len);
        let overlaps =
            |at: u64, written: &Bytes| at < end && at.saturating_add(written.len() as u64) > from;
        let mut writes = self
            .0
            .iter()
            .filter(|(of, at, written)| of == file && overlaps(*at, written))
            .peekable();
        if writes.peek().is_none() {
            return bytes;
        }

        let position = |offset: u64| usize::try_from(offset).expect("a read fits into memory");
        let mut changed = bytes.to_vec();
        for (_, at, written) in writes {
            let (begin, stop) = ((*at).max(from), end.min(at + written.len() as u64));
            changed.resize(changed.len().max(position(stop - from)), 0);
            changed[position(begin - from)..position(stop - from)]
                .copy_from_slice(&written[position(begin - at)..position(stop - at)]);
        }
        changed.into()
    }
}

/// Reads a snapshot, and passes each record after its header on. Returns the header if the snapshot
/// is whole.
///
/// # Errors
/// If a record is damaged or missing, or the header names another entry. Also the errors of `take`.
pub fn read_snapshot<E: From<SnapshotFault>>(
    last: LogId,
    disk: &mut Execute<'_>,
    mut take: impl FnMut(&[u8]) -> Result<(), E>,
) -> Result<SnapshotHeader, E> {
    let (mut records, mut offset) = (Records::default(), 0);
    let mut next_record = || loop {
        if let Some(record) = records.take_record()? {
            return Ok(record);
        }
        let mut read = |file| disk(&DiskOp::Read { file, offset, len: READ_BYTES });
        match read(file_name(last)).or_else(|error| {
            if error == DiskError::NotFound { read(aside_name(last)) } else { Err(error) }
        }) {
            Ok(DiskReply::Bytes(bytes)) if !bytes.is_empty() => {
                offset += bytes.len() as u64;
                records.add(&bytes);
            }
            // The file ends before the snapshot, or cannot be read.
            _ => return Err(SnapshotFault::Damaged),
        }
    };

    let header = SnapshotHeader::decode(&next_record()?)?;
    if header.last != last {
        return Err(SnapshotFault::Damaged.into());
    }

    loop {
        let record = next_record()?;
        take(&record)?;
        if is_last(&record) {
            return Ok(header);
        }
    }
}

/// Copies the records of a snapshot after another header. The copy gets its name when it is
/// durable.
fn copy_snapshot(
    header: &SnapshotHeader,
    old: &mut Execute<'_>,
    new: &mut Execute<'_>,
) -> Result<(), RevivalError> {
    let (draft, mut offset) = (draft_name(header.last), 0);
    let mut execute =
        |op| new(&op).map_err(|error| StoreError::Disk { doing: "writing a snapshot", error });
    execute(DiskOp::Create { file: draft.clone() })?;

    let mut write = |record: &[u8]| {
        let mut bytes = Vec::new();
        put_record(record, &mut bytes);
        let at = offset;
        offset += bytes.len() as u64;
        execute(DiskOp::Write { file: draft.clone(), offset: at, bytes: bytes.into() })?;
        Ok::<(), RevivalError>(())
    };

    write(&header.encode())?;
    read_snapshot(header.last, old, write)?;
    execute(DiskOp::Sync { file: draft.clone() })?;
    execute(DiskOp::Rename { from: draft, to: file_name(header.last) })?;
    execute(DiskOp::SyncDir)?;
    Ok(())
}
