//! Recovers a log from its folder at boot. It is a state machine with one operation at a time.
//!
//! ```text
//! List -+- no segment -> no log, or (if one may begin here) make the first segment -> recovered
//!       |
//!       +- segments -> read headers, newest first, as far as they follow each other
//!                         |
//!                         v
//!                      read frames, oldest first -+-> clean ------+-> write the end again, sync -> recovered
//!                         ^                       |               |
//!                         |                       +-> torn tail --+
//!                   rot in a payload              |
//!                         +-----------------------+
//!                                                 +-> damaged: stop, change nothing
//! ```
//!
//! All changes are decided before the first one is made. So a folder that is refused stays as it
//! was.
//!
//! # Which segments are needed
//!
//! Each segment's header names the one before it, so they form a chain. Older segments are left
//! over from an interrupted removal, and are removed. A segment that is missing from the chain, or
//! is between two of its segments, stops the store.
//!
//! # Torn write or rot?
//!
//! If the power fails, every sector of a write that was not synced ends up in one of these states:
//!
//! - old: as before the write (after the old end of the file: absent, or zeros)
//! - new
//! - new up to some byte, and old after it
//! - garbage
//!
//! Synced writes are untouched. The writer follows these rules:
//!
//! - It writes a frame only after the frame before it is synced.
//! - Frames do not share sectors.
//! - It makes a segment only after all frames before it are synced.
//! - Only zeros are after the last frame.
//!
//! So *only the last frame of the newest segment can be torn*, and a torn frame was never
//! acknowledged. Zeros that are written ahead of the next frame may be torn into garbage, too.
//! Nothing else is being written then, and the garbage looks like a torn frame. Bytes in that place
//! that are no intact frame are judged as follows:
//!
//! | bytes | judgement |
//! |---|---|
//! | only zeros, from here to the end | the end of the log |
//! | nothing follows, and a sector lacks its stamp or the file ends early | torn: overwritten with zeros |
//! | nothing follows, and the first byte is zero | torn, and a recovery was interrupted while it overwrote the frame |
//! | every sector has its stamp, so each was written to its end | rot |
//! | a later frame follows, so this one was synced | rot |
//! | a later boot was overwriting the frame with zeros, as its backup shows (see below) | torn, whatever follows |
//! | an intact frame of another place or history | rot: unwritten sectors hold zeros |
//!
//! In any other segment, such bytes are rot. Rot that is limited to payloads leaves terms and
//! indexes intact. The entries are reported as damaged, and reading continues. Any other rot stops
//! the store, and nothing is changed on disk.
//!
//! Rot in a payload may also destroy a stamp. Such a frame looks torn, and only the data after it
//! proves that it was synced. If that data is a torn write, it is about to be overwritten, and the
//! next boot would take the frame for torn. So a *witness* is written in its place first: a frame
//! that repeats term and vote.
//!
//! *The limits of one copy.* These cases of damage cannot be recognised:
//!
//! - Rot in the last frame that destroys a whole sector with its stamp, or the first byte of the
//!   frame's header. It looks like a torn write, and is repaired as one.
//! - Rot in several frames that destroys the headers of all frames after the first of them. It
//!   looks the same.
//! - An older copy of the newest segment. It looks like the log at that time.
//! - A newest segment that was cut short, if space is not reserved. It looks as if it had never
//!   been longer.
//!
//! One flipped bit is never mistaken for a torn write, whichever byte it hits. In a stamp it does
//! no harm. Elsewhere the stamp is intact, and no single flip makes the first byte of the magic
//! zero.
//!
//! # Data that may be in the page cache only
//!
//! A killed process leaves its writes in the page cache. They read back as if they were durable,
//! but the next power loss takes them. A sync alone does not help. If an earlier sync failed, in
//! this boot or in another, the kernel has marked the pages clean, and it never writes clean pages.
//! Later syncs succeed for the rest, so no boot can detect this. Hence a recovery *writes again*
//! everything that it relies on and that may be missing on the disk. Only then a successful sync
//! proves anything:
//!
//! | data | why it is durable when the log is recovered |
//! |---|---|
//! | all frames but the last one, with their segments' names and headers | each was synced successfully before the next frame |
//! | the last frame of the newest segment, even a witness | it is written again, with all its stamps |
//! | zeros after it, also over an erased batch or a torn write | written again: one sector, or as far as any boot began to |
//! | a newest segment without a frame | it is made anew, and replaces the old file of the same name |
//! | the seal before it | written again while no frame follows it; the first frame waits until the seal is synced |
//! | the name of a snapshot on which the log does not depend yet | the file is renamed twice |
//! | removed segments | not needed: a segment that comes back is older than the log, and is removed again |
//!
//! A newest segment without a frame is in doubt as a whole: its name, header and reserved space,
//! and the remains of its first batch.
//!
//! The last frame may have been acknowledged, and the power may fail while it is overwritten with
//! the same bytes. So a *backup* of it is made durable first, in a file that is named like an
//! unfinished segment. If the log ends in a torn frame and a backup holds the frame of that place,
//! the backup's frame is the log's last one. A backup also records how far zeros are being written,
//! because a zero in the page cache may hide other data on the disk. It remains until a recovery
//! completes. A stale backup does no harm, because its frame is followed by others.
//!
//! A recovery may be interrupted at any point, any number of times. The next one finds as much in
//! doubt as before, and does the same again. The amount of data that is written again does not grow
//! with the log.

mod backup;

mod chain;

mod ending;

mod folder;

mod last_frame;

mod pieces;

mod dry_run;

pub(super) mod tail;

use std::collections::VecDeque;
use std::mem;

use bytes::Bytes;

use self::backup::Backup;
use self::chain::{Chain, Link};
pub use self::dry_run::{DryRun, Forecast};
use self::ending::BACKUP_BYTES_MIN;
use self::folder::{Folder, Listed};
use self::last_frame::LastFrame;
use self::pieces::{Piece, Pieces};
use self::tail::{Says, Suspect, Tail};
use super::format::{Cursor, FileHeader, FrameHeader, SegmentId};
use super::places::{Place, Places};
use super::reader::{Reader, Step};
use super::replay::Replay;
use super::rereads::Rereads;
use super::segments::{self, Segments};
use super::{Fault, Options, Recovered, SECTOR, StoreError};
#[expect(deprecated, reason = "it stays for those who use it")]
pub use crate::deprecated::Rehearsal;
use crate::process::{DiskError, DiskOp, DiskReply, FileName};
use crate::types::{BootNumber, IoId, LogIndex};

/// Length of a read that was not planned ahead. A multiple of the sector.
pub const READ_BYTES: u64 = 1 << 20;

/// A recovery in progress.
#[derive(Clone, Debug)]
pub struct Recovery {
    options: Options,
    /// Unique id of the first segment that this boot may make.
    unique: u64,
    /// The files that are not in the chain.
    folder: Folder,
    chain: Chain,
    reader: Reader,
    replay: Replay,
    closed: Segments,
    /// The name and the end of the segment before the one that is being read.
    before: Option<(FileName, Cursor)>,
    /// The last id that the replayed frames cover.
    last_io: IoId,
    pieces: Pieces,
    last_frame: Option<LastFrame>,
    backups: Vec<Backup>,
    /// The bad reads of the file that is being examined for a backup.
    rereads: Rereads,
    /// True if every file that may be a backup was examined.
    knows_backups: bool,
    /// Set when the last frame came from a backup. No other frame may follow; if one does, this is
    /// the error.
    is_last: Option<StoreError>,
    /// Offset after the last byte of a torn write.
    torn_end: u64,
    torn_bytes: u64,
    /// True if entries are counted and not kept.
    counts: bool,
    /// True if commands are checked and not kept, because so many follow that the cache would evict
    /// them.
    is_far: bool,
    phase: RecoveryPhase,
}

/// The purpose of the operation in flight.
#[derive(Clone, Debug)]
enum RecoveryPhase {
    Listing,
    /// Reads the header of the newest segment that is not in the chain.
    ReadingHeader,
    Reading {
        asked: u64,
    },
    Looking {
        tail: Tail,
        asked: u64,
    },
    /// Reads the first `asked` bytes of a file that is not a segment.
    ReadingBackup {
        tail: Tail,
        at: usize,
        asked: u64,
    },
    Repairing {
        rest: VecDeque<DiskOp>,
    },
}

/// The next step after an operation.
#[derive(Debug)]
pub enum Next {
    /// Another operation.
    Do {
        /// The operation.
        op: DiskOp,
        /// The operation that will follow if no problem is found. A caller may start it early to
        /// save time. Its result is taken only after the recovery has requested it.
        ahead: Option<DiskOp>,
    },
    /// The end of the recovery.
    Done(Box<Open>),
}

/// A recovered log that can be continued.
#[derive(Debug)]
pub struct Open {
    /// The recovered state.
    pub recovered: Recovered,
    /// The full segments.
    pub closed: Segments,
    /// The places of the entries on disk.
    pub places: Places,
    /// The segment to write to.
    pub segment: SegmentId,
    /// Number of its reserved bytes.
    pub reserved_bytes: u64,
    /// Name of its file.
    pub file: FileName,
    /// Position of the next frame.
    pub cursor: Cursor,
    /// Index of the log's last entry.
    pub last: LogIndex,
    /// The segment that names the newest snapshot.
    pub published: Option<SegmentId>,
}

impl Next {
    const fn only(op: DiskOp) -> Self {
        Self::Do { op, ahead: None }
    }
}

impl Recovery {
    /// Starts a recovery. Returns its first operation.
    #[must_use]
    pub fn start(options: Options, boot: BootNumber) -> (Self, DiskOp) {
        let unique = SegmentId::first_unique(boot);
        let nothing = FileHeader::first(options.identity, SegmentId { base: LogIndex(1), unique });
        let recovery = Self {
            options,
            unique,
            folder: Folder::default(),
            chain: Chain::default(),
            reader: Reader::new(&nothing),
            replay: Replay::before(&nothing, options.cache_bytes),
            closed: Segments::default(),
            before: None,
            last_io: IoId::default(),
            pieces: Pieces::new(options.piece_bytes),
            last_frame: None,
            backups: Vec::new(),
            rereads: Rereads::default(),
            knows_backups: false,
            is_last: None,
            torn_end: 0,
            torn_bytes: 0,
            counts: false,
            is_far: false,
            phase: RecoveryPhase::Listing,
        };
        (recovery, DiskOp::List)
    }

    /// The operation that is in flight, for messages.
    #[must_use]
    pub fn doing(&self) -> &'static str {
        match &self.phase {
            RecoveryPhase::Listing => "listing the folder",
            RecoveryPhase::ReadingHeader => "reading the header of a segment",
            RecoveryPhase::Reading { .. }
            | RecoveryPhase::Looking { .. }
            | RecoveryPhase::ReadingBackup { .. } => "reading the log",
            RecoveryPhase::Repairing { .. } => "putting the folder in order",
        }
    }

    /// Handles the completion of the operation that is in flight.
    ///
    /// # Errors
    /// If the folder holds anything but this node's log, or the log is damaged.
    pub fn step(&mut self, reply: DiskReply) -> Result<Next, StoreError> {
        let doing = self.doing();
        match (mem::replace(&mut self.phase, RecoveryPhase::Listing), reply) {
            (RecoveryPhase::Listing, DiskReply::Files(files)) => self.listed(&files),
            (RecoveryPhase::ReadingHeader, DiskReply::Bytes(bytes)) => self.read_header(&bytes),
            (RecoveryPhase::Reading { asked }, DiskReply::Bytes(bytes)) => {
                self.check_length(self.pieces.end_of_held(&self.reader), asked, &bytes)?;
                self.read_frames(&bytes)
            }
            (RecoveryPhase::Looking { tail, asked }, DiskReply::Bytes(bytes)) => {
                self.check_length(tail.at, asked, &bytes)?;
                self.looked(tail, &bytes)
            }
            (RecoveryPhase::ReadingBackup { tail, at, asked }, DiskReply::Bytes(bytes)) => {
                self.read_backup(tail, at, asked, &bytes)
            }
            (RecoveryPhase::Repairing { rest }, DiskReply::Done) => Ok(self.repair(rest)),
            _ => Err(StoreError::UnexpectedReply { doing }),
        }
    }

    /// The operations that are still to be done to change or sync the folder; none before
    /// everything was read.
    pub fn repairs(&self) -> impl Iterator<Item = &DiskOp> {
        let rest =
            if let RecoveryPhase::Repairing { rest } = &self.phase { Some(rest) } else { None };
        rest.into_iter().flatten()
    }

    fn listed(&mut self, files: &[(FileName, u64)]) -> Result<Next, StoreError> {
        self.folder = Folder::sort(files)?;
        if !self.folder.segments.is_empty() {
            self.ask_for_header()
        } else if self.options.initialize {
            Ok(self.begin())
        } else {
            let identity = self.options.identity;
            Err(StoreError::NoLog { cluster: identity.cluster, me: identity.me })
        }
    }

    /// Begins a log in a folder that holds none.
    fn begin(&mut self) -> Next {
        let segment = SegmentId { base: LogIndex(1), unique: self.unique };
        let file_bytes = if self.options.preallocate { self.options.segment_bytes } else { 0 };
        let header = FileHeader { file_bytes, ..FileHeader::first(self.options.identity, segment) };
        self.reader = Reader::new(&header);
        let mut ops = self.removals(&[]);
        let file = segment.file_name();
        ops.extend(segments::make(&header, &file));
        self.chain.prepend(Link { listed: Listed { file, segment, bytes: file_bytes }, header });
        self.repair(ops)
    }

    fn ask_for_header(&mut self) -> Result<Next, StoreError> {
        let Listed { file, bytes, .. } = self.folder.newest_segment().clone();
        if bytes < SECTOR {
            return Err(StoreError::Damaged { file, offset: 0, fault: Fault::FileHeader });
        }
        self.phase = RecoveryPhase::ReadingHeader;
        Ok(Next::only(DiskOp::Read { file, offset: 0, len: SECTOR }))
    }

    fn read_header(&mut self, bytes: &Bytes) -> Result<Next, StoreError> {
        let link = Link::read(self.folder.newest_segment(), bytes, self.options.identity)?;
        self.folder.segments.pop();
        let continues =
            self.folder.segments.last().map_or(Ok(false), |earlier| link.follows(earlier))?;
        self.chain.prepend(link);
        if continues {
            return self.ask_for_header();
        }
        let first = &self.chain.current().header;
        self.replay = if self.counts {
            Replay::counting_before(first)
        } else {
            Replay::before(first, self.options.cache_bytes)
        };
        mutant!(self.options, TruncationNotLogged, self.replay.overwrites = true);
        self.begin_segment()
    }

    fn begin_segment(&mut self) -> Result<Next, StoreError> {
        let header = &self.chain.current().header;
        self.reader = Reader::new(header);
        self.last_frame = None;
        if !self.replay.is_continued_by(header) {
            return Err(self.damaged(0, Fault::Boundary));
        }
        self.read_frames(&Bytes::new())
    }

    /// The segment that is being read.
    fn listed_now(&self) -> &Listed {
        &self.chain.current().listed
    }

    fn check_length(&self, offset: u64, asked: u64, bytes: &Bytes) -> Result<(), StoreError> {
        let found = bytes.len() as u64;
        if found == asked {
            return Ok(());
        }
        Err(StoreError::ShortRead {
            file: self.listed_now().file.clone(),
            offset,
            found,
            expected: asked,
        })
    }

    /// Replays the frames in the held bytes and in the piece after them.
    fn read_frames(&mut self, piece: &Bytes) -> Result<Next, StoreError> {
        let mut bytes = &piece[..];
        self.is_far =
            self.pieces.are_far(&self.reader, self.chain.bytes_after(), self.options.cache_bytes);
        if self.is_far {
            self.replay.let_go();
        }

        let mut held = self.pieces.take_held();
        loop {
            let cursor = self.reader.cursor();
            if self.chain.next().is_some_and(|next| {
                (next.header.chain, next.header.sequence) == (cursor.chain, cursor.sequence)
            }) {
                return self.end_segment();
            }

            let unread = if held.is_empty() { bytes } else { &held };
            match self.read_frame(unread) {
                Step::Complete(frame) => self.replay(frame)?,
                Step::Damaged(_) | Step::Invalid(_)
                    if mutant!(self.options, DamageTakenForTorn) && self.chain.is_at_end() =>
                {
                    return self.suspect(Suspect::Unfinished, &[]);
                }
                Step::Damaged(frame) if frame.written || !self.chain.is_at_end() => {
                    self.reader.skip(&frame);
                    self.replay(frame)?;
                }
                Step::Damaged(frame) => return self.suspect(Suspect::Payload(frame), unread),
                Step::Invalid(invalid) if invalid.written || !self.chain.is_at_end() => {
                    return Err(self.damaged(invalid.offset, invalid.fault));
                }
                Step::Invalid(invalid) => {
                    return self.suspect(Suspect::Identifiers(invalid), unread);
                }
                Step::Incomplete { needed } => {
                    if !pieces::hold(&mut held, &mut bytes, needed) {
                        return self.read_on(needed, held);
                    }
                    continue;
                }
            }

            let kept = self.last_frame.as_mut().filter(|_| self.chain.is_at_end());
            if held.is_empty() {
                let frame_bytes = usize::try_from(self.reader.offset() - cursor.offset)
                    .expect("it was in memory");
                let (frame, rest) = bytes.split_at(frame_bytes);
                if let Some(last) = kept {
                    last.bytes = piece.slice_ref(frame);
                }
                bytes = rest;
            } else if let Some(last) = kept {
                last.bytes = mem::take(&mut held).into();
            } else {
                held.clear();
            }
        }
    }

    fn read_frame(&mut self, bytes: &[u8]) -> Step {
        mutant!(self.options, PayloadsUnchecked, return self.reader.believe(bytes));
        if self.counts || self.is_far { self.reader.check(bytes) } else { self.reader.next(bytes) }
    }

    fn replay(&mut self, frame: super::reader::Frame) -> Result<(), StoreError> {
        if let Some(error) = self.is_last.take() {
            return Err(error);
        }
        let offset = frame.offset;
        self.last_io = frame.header.io;
        self.pieces.note(&frame);
        let FrameHeader { sequence, chain, .. } = frame.header;
        let cursor = Cursor { seed: self.reader.cursor().seed, offset, chain, sequence };
        let place = Place { segment: self.listed_now().segment, cursor, len: frame.len };
        self.last_frame = Some(LastFrame::read(place, &frame));
        let replayed = self.replay.take(frame, place, |last| self.closed.truncate(last));
        replayed.map_err(|fault| self.damaged(offset, fault))
    }

    /// Ends a segment after all of its frames were read.
    fn end_segment(&mut self) -> Result<Next, StoreError> {
        let file = self.listed_now().file.clone();
        self.closed.close_at(file.clone(), self.replay.last(), self.reader.offset());
        if self
            .replay
            .published
            .as_ref()
            .is_some_and(|(segment, _)| *segment == self.listed_now().segment)
        {
            self.closed.keep_publication(self.replay.purged.index);
        }
        self.before = Some((file, self.reader.cursor()));
        self.chain.advance();
        self.begin_segment()
    }

    /// Reads on after the held bytes, if the file is long enough for the next frame.
    fn read_on(&mut self, needed: u64, held: Vec<u8>) -> Result<Next, StoreError> {
        let listed = self.listed_now();
        if listed.bytes.saturating_sub(self.reader.offset()) < needed {
            if !self.chain.is_at_end() {
                return Err(self.damaged(self.reader.offset(), Fault::EndsEarly));
            }
            return self.suspect(Suspect::Unfinished, &[]);
        }
        let (now, then) =
            (&self.chain.current().listed, self.chain.next().map(|next| &next.listed));
        let (piece, ahead) = self.pieces.next(&self.reader, held, needed, now, then);
        self.phase = RecoveryPhase::Reading { asked: piece.len };
        Ok(Next::Do { op: piece.op(), ahead: ahead.map(Piece::op) })
    }

    fn suspect(&mut self, suspect: Suspect, read: &[u8]) -> Result<Next, StoreError> {
        self.look_on(Tail::new(self.reader.offset(), suspect, read))
    }

    /// Reads the bytes after the last whole frame.
    fn look_on(&mut self, tail: Tail) -> Result<Next, StoreError> {
        let listed = self.listed_now();
        let asked = listed.bytes.saturating_sub(tail.at).min(READ_BYTES);
        if asked == 0 {
            return self.end(tail);
        }
        let read = DiskOp::Read { file: listed.file.clone(), offset: tail.at, len: asked };
        self.phase = RecoveryPhase::Looking { tail, asked };
        Ok(Next::only(read))
    }

    fn looked(&mut self, mut tail: Tail, bytes: &[u8]) -> Result<Next, StoreError> {
        // A dry run changes nothing, and may read a log that a server is writing.
        if !self.counts && !tail.agrees_with(bytes) {
            return Err(StoreError::Disk {
                doing: "reading the end of the log, which differs between two reads",
                error: DiskError::Io,
            });
        }
        if tail.look(&self.reader, bytes) == Says::Nothing {
            return self.look_on(tail);
        }
        self.look_for_backup(tail, 0, BACKUP_BYTES_MIN)
    }

    /// Judges a damaged frame that other data follows. It was synced and has rotted, unless a
    /// recovery was writing it again.
    fn judge_followed(&mut self, tail: Tail) -> Result<Next, StoreError> {
        let has_backup = self.take_backup()?;
        match tail.suspect {
            Suspect::Identifiers(invalid) => {
                let damaged = self.damaged(invalid.offset, invalid.fault);
                if !has_backup {
                    return Err(damaged);
                }
                // Torn zeros may follow, but no other frame.
                self.is_last = Some(damaged);
            }
            Suspect::Payload(frame) if !has_backup => {
                self.reader.skip(&frame);
                self.replay(frame)?;
            }
            Suspect::Payload(_) => {}
            Suspect::Unfinished => unreachable!("nothing follows the end of a file"),
        }
        self.read_on(SECTOR, Vec::new())
    }

    fn damaged(&self, offset: u64, fault: Fault) -> StoreError {
        StoreError::Damaged { file: self.listed_now().file.clone(), offset, fault }
    }

    fn repair(&mut self, mut ops: VecDeque<DiskOp>) -> Next {
        match ops.pop_front() {
            Some(op) => {
                self.phase = RecoveryPhase::Repairing { rest: ops };
                Next::only(op)
            }
            None => Next::Done(Box::new(self.open())),
        }
    }

    fn open(&mut self) -> Open {
        let replay = mem::take(&mut self.replay);
        let Link { listed: Listed { file, .. }, header } = self.chain.current().clone();
        let last = replay.last();
        let (published, snapshot) = replay.published.unzip();
        let recovered = Recovered {
            published: snapshot,
            hard_state: replay.hard_state,
            purged: replay.purged,
            log: replay.log,
            torn_bytes: self.torn_bytes,
            frames: replay.frames,
            segments: self.chain.links().len() as u64,
            snapshots: mem::take(&mut self.folder.snapshots),
            snapshot_parts: mem::take(&mut self.folder.parts),
        };

        let closed = mem::take(&mut self.closed);
        Open {
            recovered,
            closed,
            places: replay.places,
            segment: header.segment,
            reserved_bytes: header.file_bytes,
            file,
            cursor: self.reader.cursor(),
            last,
            published,
        }
    }
}
