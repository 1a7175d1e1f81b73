//! Writes payloads that the disk has lost, as other members still have them.
//!
//! A payload is never written over the damaged bytes. Identifiers may be in the same sector, and a
//! power loss could turn them into garbage. So the whole segment is written again, into a new file,
//! which takes the old one's name when it is durable:
//!
//! ```text
//! read the segment, frame by frame, and fill in the payloads -> write the new file -> rename it -> sync the folder
//! ```
//!
//! Every entry of the new file matches its checksum, unless a later one has taken its place in the
//! log. So neither a wrong payload nor a read that went wrong gets into the log. If a payload is
//! still missing, or a disk operation fails, everything stays as it was until more payloads arrive.
//! The entries that stand in the way are reported as damaged, because the node may not know of
//! them. Only a failed sync of the folder stops the store.
//!
//! Only full segments are written again. The log closes the newest one first if it must.
//! Not here: where the payloads come from ([`crate::core::repair`]).

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;

use super::SECTOR;
use super::format::{Cursor, FileHeader, SECTOR_BYTES, SECTOR_ROOM_BYTES, SegmentId};
use super::places::Places;
use super::reader::{Frame, Reader, Record, Step};
use super::segments::{Seal, Segments};
use super::writer::{FrameWriter, payload_of};
use crate::entry::{Entry, StoredEntry};
use crate::process::{DiskError, DiskOp, DiskReply};
use crate::types::{IoId, LogId, LogIndex};

/// The longest write, and the longest read unless a single frame is longer.
const PIECE_BYTES: u64 = 1 << 20;

/// The payloads to write, and the segment that is being written again.
#[derive(Clone, Debug, Default)]
pub(super) struct Repairs {
    /// Payloads of damaged entries.
    known: BTreeMap<LogIndex, Entry>,
    /// True if the payloads do not suffice, or the disk refused.
    waits: bool,
    /// True if a write has failed. A segment that reads whole may then not be durable.
    has_failed: bool,
    state: State,
}

#[derive(Clone, Debug, Default)]
enum State {
    #[default]
    Idle,
    Works(Box<Work>),
    /// Removes a file that could not be finished. Then these entries are reported as still damaged.
    Cleans(Vec<StoredEntry>),
}

/// A segment that is being written again.
#[derive(Clone, Debug)]
struct Work {
    segment: SegmentId,
    seal: Option<Seal>,
    /// The id in the last frame that was read. A seal repeats it.
    last_io: IoId,
    /// The entry for whose sake this segment is written.
    index: LogIndex,
    /// Length of a read, unless a single frame is longer.
    piece_bytes: u64,
    /// The new file's bytes: the header and whole frames.
    bytes: Vec<u8>,
    /// The position after them; `None` before the header was read.
    reader: Option<Reader>,
    /// Length of the read in flight.
    asked: u64,
    file_bytes: u64,
    repaired: Vec<StoredEntry>,
    /// Damaged entries whose payloads are not known.
    missing: Vec<LogId>,
    /// The writes that are left, once everything was read.
    writes: Option<VecDeque<DiskOp>>,
}

/// The next step of the log.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Next {
    Nothing,
    /// Begin another segment, because the newest one is damaged.
    Close,
    Do(DiskOp),
}

/// The reason to leave a segment as it is.
struct Hopeless;

impl Repairs {
    /// Takes payloads of damaged entries.
    pub(super) fn add(&mut self, entries: Vec<Entry>) {
        self.known.extend(entries.into_iter().map(|entry| (entry.id.index, entry)));
        self.waits = false;
    }

    /// Returns whether the segments must stay.
    pub(super) const fn is_in_flight(&self) -> bool {
        !matches!(self.state, State::Idle)
    }

    /// Returns whether all payloads are on the disk.
    pub(super) fn is_done(&self) -> bool {
        self.known.is_empty() && !self.is_in_flight()
    }

    /// The next operation, if none is in flight. `newest` is the segment that is being written.
    pub(super) fn next(
        &mut self,
        places: &Places,
        closed: &Segments,
        newest: SegmentId,
        piece_bytes: u64,
    ) -> Next {
        while let Some(index) = self.known.first_key_value().map(|(index, _)| *index)
            && !self.waits
            && !self.is_in_flight()
        {
            match places.run(index, 0).first() {
                None => _ = self.known.remove(&index), // It was purged or truncated.
                Some(place) if place.segment == newest => return Next::Close,
                Some(place) => {
                    let mut work = Work::on(
                        place.segment,
                        closed.seal_of(place.segment, newest),
                        index,
                        piece_bytes.min(PIECE_BYTES),
                    );
                    work.writes = self.has_failed.then(VecDeque::new);
                    let read = work.read(SECTOR);
                    self.state = State::Works(Box::new(work));
                    return Next::Do(read);
                }
            }
        }
        Next::Nothing
    }

    /// Handles the completion of an operation. Returns the next one, or entries: with the payloads
    /// that are on the disk again, or without payloads if they stand in the way.
    pub(super) fn done(
        &mut self,
        result: Result<DiskReply, DiskError>,
        places: &Places,
    ) -> Result<DiskOp, Vec<StoredEntry>> {
        let mut work = match std::mem::take(&mut self.state) {
            State::Works(work) => work,
            State::Cleans(damaged) => return Err(damaged),
            State::Idle => return Err(Vec::new()),
        };

        let was_read = matches!(result, Ok(DiskReply::Bytes(_)));
        let next = match result {
            Ok(DiskReply::Bytes(bytes)) => work.take(&bytes, &self.known, places),
            Ok(DiskReply::Done) => Ok(work.writes.as_mut().and_then(VecDeque::pop_front)),
            Ok(_) | Err(_) => Err(Hopeless),
        };

        match next {
            Ok(Some(op)) => {
                self.state = State::Works(work);
                Ok(op)
            }
            Ok(None) => {
                work.repaired.iter().for_each(|entry| _ = self.known.remove(&entry.id.index));
                self.known.remove(&work.index); // The log may have replaced it meanwhile.
                Err(work.repaired)
            }
            Err(Hopeless) => {
                self.waits = true;
                // Without a missing payload, the disk has failed or the damage is elsewhere. No
                // payload will help then.
                let first = self
                    .known
                    .get(&work.index)
                    .map(|entry| entry.id)
                    .filter(|_| work.missing.is_empty());
                let damaged = work
                    .missing
                    .into_iter()
                    .chain(first)
                    .map(|id| StoredEntry { id, payload: None })
                    .collect();
                if was_read || work.writes.is_none() {
                    return Err(damaged);
                }
                (self.state, self.has_failed) = (State::Cleans(damaged), true);
                Ok(DiskOp::Remove { file: work.segment.unfinished_name() })
            }
        }
    }
}

impl Work {
    const fn on(segment: SegmentId, seal: Option<Seal>, index: LogIndex, piece_bytes: u64) -> Self {
        Self {
            segment,
            seal,
            last_io: IoId::NOTHING,
            index,
            piece_bytes,
            bytes: Vec::new(),
            reader: None,
            asked: 0,
            file_bytes: 0,
            repaired: Vec::new(),
            missing: Vec::new(),
            writes: None,
        }
    }

    /// Reads the next piece, and more if more is `needed`.
    fn read(&mut self, needed: u64) -> DiskOp {
        let len = needed.max(self.piece_bytes);
        self.asked = len;
        DiskOp::Read { file: self.segment.file_name(), offset: self.bytes.len() as u64, len }
    }

    /// Takes the bytes after the known ones. Returns the next operation; `None` if nothing must be
    /// written.
    fn take(
        &mut self,
        mut bytes: &[u8],
        known: &BTreeMap<LogIndex, Entry>,
        places: &Places,
    ) -> Result<Option<DiskOp>, Hopeless> {
        let is_at_end = (bytes.len() as u64) < self.asked;
        let mut reader = match self.reader {
            Some(reader) => reader,
            None => {
                let (sector, rest) = bytes.split_first_chunk::<SECTOR_BYTES>().ok_or(Hopeless)?;
                let header = FileHeader::decode(sector)
                    .ok()
                    .filter(|header| header.segment == self.segment)
                    .ok_or(Hopeless)?;
                self.bytes.extend_from_slice(sector);
                (self.file_bytes, bytes) = (header.file_bytes, rest);
                Reader::new(&header)
            }
        };

        let mut is_sealed = false;
        while !is_sealed {
            let at = reader.cursor();
            let frame = match reader.next(bytes) {
                Step::Complete(frame) => frame,
                Step::Damaged(frame) => {
                    self.mend(&frame, at, bytes, known, places)?;
                    reader.skip(&frame);
                    self.last_io = frame.header.io;
                    bytes = &bytes[length(&frame)..];
                    continue;
                }
                Step::Incomplete { needed } if !is_at_end => {
                    self.reader = Some(reader);
                    return Ok(Some(self.read(needed)));
                }
                Step::Incomplete { .. } | Step::Invalid(_) => {
                    self.seal_anew(at)?;
                    break;
                }
            };

            self.last_io = frame.header.io;
            // An earlier read may have gone wrong although the medium is intact.
            let found = frame.records.iter().filter_map(|record| {
                if let Record::Entry(entry) = record { Some(entry) } else { None }
            });
            let found = found.filter(|entry| known.get(&entry.id.index) == Some(entry));
            self.repaired.extend(
                found.map(|entry| StoredEntry {
                    id: entry.id,
                    payload: Some(entry.payload.clone()),
                }),
            );

            let (whole, rest) = bytes.split_at(length(&frame));
            self.bytes.extend_from_slice(whole);
            bytes = rest;
            is_sealed = matches!(frame.records[..], [Record::Sealed { .. }]);
        }
        if self.missing.is_empty() { Ok(self.begin_to_write()) } else { Err(Hopeless) }
    }

    /// Adds the seal, if it belongs at this position. It is the only frame that the log can make
    /// again by itself.
    fn seal_anew(&mut self, at: Cursor) -> Result<(), Hopeless> {
        let seal = self.seal.filter(|seal| seal.offset == at.offset).ok_or(Hopeless)?;
        self.bytes.extend_from_slice(&FrameWriter::default().encode_seal(
            at,
            self.last_io,
            seal.next,
        ));
        self.writes.get_or_insert_default();
        Ok(())
    }

    /// Adds a damaged frame with the payloads that it lacks.
    fn mend(
        &mut self,
        frame: &Frame,
        at: Cursor,
        bytes: &[u8],
        known: &BTreeMap<LogIndex, Entry>,
        places: &Places,
    ) -> Result<(), Hopeless> {
        // A purge names its snapshot in a payload. No member can supply that, and the log can be
        // read without it.
        let entries = frame
            .records
            .iter()
            .map(|record| u32::from(matches!(record, Record::Damaged(_))))
            .sum::<u32>();

        let (mut repaired, mut skipped) =
            (bytes[..length(frame)].to_vec(), frame.damaged - entries);
        for (number, record) in frame.records.iter().enumerate() {
            let Record::Damaged(id) = record else { continue };
            let Some(entry) = known.get(&id.index).filter(|entry| entry.id == *id) else {
                let holds = places
                    .run(id.index, 0)
                    .first()
                    .is_some_and(|place| place.cursor.sequence == at.sequence);
                // Otherwise a later frame has another entry in its place.
                self.missing.extend(holds.then_some(*id));
                skipped += 1;
                continue;
            };

            let mut scratch = Vec::new();
            let payload = payload_of(entry, &mut scratch).1;
            if payload.len() != frame.headers[number].payload_bytes as usize {
                return Err(Hopeless);
            }

            let from = frame.payload_place(number).ok_or(Hopeless)?.start - frame.offset;
            put(&mut repaired, usize::try_from(from).map_err(|_| Hopeless)?, payload);
            self.repaired.push(StoredEntry { id: *id, payload: Some(entry.payload.clone()) });
        }

        // The damage may have reached the stamps.
        at.restamp(&mut repaired);
        let left = match Reader::at(at).check(&repaired) {
            Step::Complete(_) => 0,
            Step::Damaged(frame) => frame.damaged,
            Step::Incomplete { .. } | Step::Invalid(_) => return Err(Hopeless),
        };
        if left != skipped {
            return Err(Hopeless);
        }

        self.bytes.extend_from_slice(&repaired);
        self.writes.get_or_insert_default();
        Ok(())
    }

    /// The first write; `None` if every frame was whole.
    fn begin_to_write(&mut self) -> Option<DiskOp> {
        let writes = self.writes.as_mut()?;
        let (old, new) = (self.segment.file_name(), self.segment.unfinished_name());
        if self.file_bytes > SECTOR {
            writes.push_back(DiskOp::Allocate { file: new.clone(), len: self.file_bytes });
        }
        let bytes = Bytes::from(std::mem::take(&mut self.bytes));
        let piece = usize::try_from(PIECE_BYTES).unwrap_or(usize::MAX);
        for from in (0..bytes.len()).step_by(piece) {
            let bytes = bytes.slice(from..bytes.len().min(from + piece));
            writes.push_back(DiskOp::WriteSync { file: new.clone(), offset: from as u64, bytes });
        }
        writes.extend([DiskOp::Rename { from: new.clone(), to: old }, DiskOp::SyncDir]);
        Some(DiskOp::Create { file: new })
    }
}

fn length(frame: &Frame) -> usize {
    usize::try_from(frame.len).expect("it is in memory")
}

/// Writes into sectors, from a position on, and leaves out their stamps.
fn put(sectors: &mut [u8], mut from: usize, mut bytes: &[u8]) {
    while !bytes.is_empty() {
        let room = SECTOR_ROOM_BYTES - from % SECTOR_BYTES;
        let (now, later) = bytes.split_at(bytes.len().min(room));
        sectors[from..from + now.len()].copy_from_slice(now);
        from += now.len() + SECTOR_BYTES - SECTOR_ROOM_BYTES;
        bytes = later;
    }
}
