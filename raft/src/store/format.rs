//! Version 1 of the write-ahead log: the layout of every byte. Pure functions over bytes.
//!
//! A log is a folder of *segments*, `wal-<base index>-<unique id>.log` with 16 lower-case hex
//! digits each. The base index is the index after the log's last entry when the segment was made.
//! Unique ids ascend. Integers are little-endian, checksums are CRC-32C, reserved bytes are zero.
//!
//! ```text
//! A segment is a sequence of sectors of 512 bytes:
//!
//!   sector 0        sectors 1 ..            ..                         .. end of file
//!   +-------------+------------------------+-------------+-----------+
//!   | file header | frame (n sectors)      | frame       | frame     |
//!   +-------------+------------------------+-------------+-----------+
//!
//! File header                              Sector of a frame
//!     0  8  magic "SQUALWAL"                   0  508  bytes of the frame
//!     8  4  version (1)                      508    4  stamp
//!    12  4  bytes in a sector (512)
//!    16  8  cluster                        Frame: the sectors' bytes without the stamps
//!    24  8  node                             +--------+-----+-----+----------+-------+
//!    32  4  incarnation                      | frame  | rec | rec | payload  | zeros |
//!    36  4  chain before the first frame     | header | hdr | hdr | payload  |       |
//!    40  8  base index                       +--------+-----+-----+----------+-------+
//!    48  8  unique id                           64      32 each
//!    56  8  unique id of the segment before, or 0
//!    64  8  sequence number of the first frame
//!    72  8  term  \ when the segment
//!    80  8  vote   | was made
//!    88  4  flags (1: the vote is present)
//!    92  4  zeros
//!    96  8  index \ of the last entry that was
//!   104  8  term  / purged from the log's head
//!   112  8  bytes that the file had when it got its name
//!   120     zeros
//!   508  4  checksum of bytes 0 .. 508
//!
//! Frame header                             Record header
//!     0  4  magic "SQFR"                       0  4  checksum of bytes 4 .. 32
//!     4  4  checksum of bytes 8 .. 64,         4  1  kind
//!           seeded with the file header's      5  1  flags (1: the vote is present)
//!     8  8  sequence number                    6  2  zeros
//!    16  4  chain: checksum of the             8  4  bytes of payload
//!           frame header before               12  4  checksum of the payload
//!    20  4  number of records                 16  8  index
//!    24  8  bytes of payload                  24  8  term
//!    32  4  boot  \ of the last IoId
//!    36  4  zeros  | that the frame        kind             index   term   payload
//!    40  8  seq   /  covers                1 hard state     vote    term   -
//!    48  4  checksum of all record headers 2 noop           index   term   -
//!    52 12  zeros                          3 command        index   term   its bytes
//!                                          4 configuration  index   term   counts, nodes
//!                                          5 truncate       last    -      -
//!                                          7 purge          last    term   snapshot, or -
//!                                          8 sealed         unique id of the next segment
//!
//! Payload of a configuration: see [`super::configuration`]. A purge names the snapshot that has the removed entries, by
//! the first record of its file: see [`super::snapshot`].
//! ```
//!
//! *A segment with its final name is complete.* It is made as `wal-<base index>-<unique id>.new`:
//! its space is reserved, and its header is written and synced. Only then is it renamed. So a
//! segment without a header, or shorter than its header says, was damaged later. All frames of a
//! segment are synced before the next segment is made. A backup is also named like an unfinished
//! segment. It holds a copy of the log's last frame while a recovery writes that frame again.
//!
//! *The header of a segment records the log's state when the segment was made*: term, vote and the
//! last purged entry. So no earlier segment is needed for them. Segments whose entries are all
//! purged or truncated are removed as whole files.
//!
//! *A seal closes a segment*: its last frame names the next segment. It is written after the next
//! segment has its name and before the first frame there. Without the seal, a log whose newest
//! segment is lost would look like a shorter log. No frame chains to the seal. The next segment's
//! first frame has the same sequence number as the seal and follows the same frame.
//!
//! *A batch is one frame, and a frame is all or nothing.* The frame header's checksum covers the
//! checksum of the record headers, and these hold the checksums of the payloads. So one number
//! verifies the whole frame, and the next frame chains to it. A trailer with a second checksum over
//! everything would add nothing. The checksum of a single record header only shows which one is
//! damaged.
//!
//! *Identifiers lie apart from payloads*, each under checksums of their own. A damaged payload
//! costs one entry's content, but not its term and index. The chain continues after it.
//!
//! *A frame begins at a sector*, because a write must not touch a sector that holds acknowledged
//! bytes. The power may fail while that sector is rewritten.
//!
//! *Each sector of a frame ends in the frame's stamp.* The stamp is never 0. The reader computes it
//! from chain and sequence number, before it reads the frame. A sector without the stamp was not
//! written to its end. This tells a torn write from rot; see [`super::recovery`]. The stamps decide
//! only if the checksums of a frame do not match.
//!
//! *A later version* keeps magic, version and checksum of the file header in their places.

use super::Identity;
use crate::checksum::{crc32c, seeded};
use crate::entry::HardState;
use crate::process::FileName;
use crate::types::{BootNumber, ClusterId, Incarnation, IoId, LogId, LogIndex, NodeId, Peer, Term};

/// The version that is written, and the latest that is read.
pub const VERSION: u32 = 1;
/// The unit in which a disk writes; frames are aligned to it.
pub const SECTOR_BYTES: usize = 512;
/// Bytes of a sector without its stamp.
pub const SECTOR_ROOM_BYTES: usize = SECTOR_BYTES - STAMP_BYTES;
/// Bytes of the stamp at the end of each sector of a frame.
pub const STAMP_BYTES: usize = 4;
/// Bytes of a frame header.
pub const FRAME_HEADER_BYTES: usize = 64;
/// Bytes of a record header.
pub const RECORD_HEADER_BYTES: usize = 32;
/// Upper limit for the record headers and payloads of one frame. The writer never exceeds it, and
/// the reader refuses larger frames.
pub const FRAME_BODY_BYTES_MAX: u64 = 1 << 30;

const _: () =
    assert!(FRAME_HEADER_BYTES <= SECTOR_ROOM_BYTES, "a frame header must not cross a sector");

const FILE_MAGIC: &[u8; 8] = b"SQUALWAL";
const FRAME_MAGIC: &[u8; 4] = b"SQFR";

/// Kind of a record that holds term and vote.
pub const KIND_HARD_STATE: u8 = 1;
/// Kind of an entry without payload.
pub const KIND_NOOP: u8 = 2;
/// Kind of an entry with a client's bytes.
pub const KIND_COMMAND: u8 = 3;
/// Kind of an entry with a configuration.
pub const KIND_CONFIGURATION: u8 = 4;
/// Kind of a record that removes the log's tail.
pub const KIND_TRUNCATE: u8 = 5;
/// Kind of a record that removes the log's head.
pub const KIND_PURGE: u8 = 7;
/// Kind of a record that closes a segment.
pub const KIND_SEALED: u8 = 8;
/// Upper limit of indexes and terms. No log reaches it, and counting on from a lower number cannot
/// overflow.
pub const NUMBERS_END: u64 = 1 << 63;
/// Flag of a hard state: a vote was cast.
pub const FLAG_VOTE: u8 = 1;

fn array<const N: usize>(bytes: &[u8], at: usize) -> [u8; N] {
    let mut out = [0; N];
    out.copy_from_slice(&bytes[at..at + N]);
    out
}

pub(super) fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(array(bytes, at))
}

pub(super) fn u64_at(bytes: &[u8], at: usize) -> u64 {
    u64::from_le_bytes(array(bytes, at))
}

fn put<const N: usize>(bytes: &mut [u8], at: usize, value: [u8; N]) {
    bytes[at..at + N].copy_from_slice(&value);
}

/// The identity of a segment. Names are never used twice, even for the same base index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentId {
    /// Index of the first entry that it could hold when it was made.
    pub base: LogIndex,
    /// A number that no other segment of this node's incarnation has.
    pub unique: u64,
}

impl SegmentId {
    /// The first unique number of a boot. No two boots have one in common.
    pub(super) fn first_unique(boot: BootNumber) -> u64 {
        u64::from(boot.0) << 32 | 1
    }

    /// The boot that made the file.
    pub(super) fn boot(&self) -> BootNumber {
        BootNumber(u32::try_from(self.unique >> 32).expect("half of the bits"))
    }

    /// The file's name.
    ///
    /// ```
    /// use squall_raft::store::format::SegmentId;
    /// use squall_raft::types::LogIndex;
    ///
    /// let segment = SegmentId { base: LogIndex(1), unique: 0xab };
    /// assert_eq!(segment.file_name().to_string(), "wal-0000000000000001-00000000000000ab.log");
    /// assert_eq!(SegmentId::parse(&segment.file_name()), Some(segment));
    /// ```
    #[must_use]
    pub fn file_name(&self) -> FileName {
        self.named(".log")
    }

    /// The file's name until the segment is complete.
    #[must_use]
    pub fn unfinished_name(&self) -> FileName {
        self.named(".new")
    }

    fn named(&self, ending: &str) -> FileName {
        super::numbered::name("wal-", [self.base.0, self.unique], ending)
    }

    /// Reads a name; `None` if it is not exactly one that [`Self::file_name`] gives.
    #[must_use]
    pub fn parse(name: &FileName) -> Option<Self> {
        Self::parse_numbers(name, ".log")
    }

    /// As [`Self::parse`], for [`Self::unfinished_name`].
    #[must_use]
    pub fn parse_unfinished(name: &FileName) -> Option<Self> {
        Self::parse_numbers(name, ".new")
    }

    fn parse_numbers(name: &FileName, ending: &str) -> Option<Self> {
        super::numbered::parse("wal-", name, ending)
            .map(|[base, unique]| Self { base: LogIndex(base), unique })
    }
}

/// The first sector of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileHeader {
    /// The owner of the log.
    pub identity: Identity,
    /// The segment's identity.
    pub segment: SegmentId,
    /// Unique id of the segment before it, 0 for none.
    pub previous: u64,
    /// The value that the first frame chains to.
    pub chain: u32,
    /// Sequence number of the first frame.
    pub sequence: u64,
    /// Term and vote when the segment was made.
    pub hard_state: HardState,
    /// The last entry that had been purged when the segment was made.
    pub purged: LogId,
    /// Length of the file when it got its name. The file is never shorter, and may be longer.
    pub file_bytes: u64,
}

/// The reason why a file header was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HeaderFault {
    /// Not a file header, or a damaged one.
    Damaged,
    /// An intact header of a later version.
    Newer(u32),
}

impl FileHeader {
    /// The header of a log's first segment.
    #[must_use]
    pub fn first(identity: Identity, segment: SegmentId) -> Self {
        Self {
            identity,
            segment,
            previous: 0,
            chain: 0,
            sequence: 1,
            hard_state: HardState::default(),
            purged: LogId::default(),
            file_bytes: 0,
        }
    }

    /// The first sector, as bytes.
    #[must_use]
    pub fn encode(&self) -> [u8; SECTOR_BYTES] {
        let mut out = [0; SECTOR_BYTES];
        put(&mut out, 0, *FILE_MAGIC);
        put(&mut out, 8, VERSION.to_le_bytes());
        put(&mut out, 12, [0, 2, 0, 0]); // 512
        put(&mut out, 16, self.identity.cluster.0.to_le_bytes());
        put(&mut out, 24, self.identity.me.node.0.to_le_bytes());
        put(&mut out, 32, self.identity.me.incarnation.0.to_le_bytes());
        put(&mut out, 36, self.chain.to_le_bytes());
        put(&mut out, 40, self.segment.base.0.to_le_bytes());
        put(&mut out, 48, self.segment.unique.to_le_bytes());
        put(&mut out, 56, self.previous.to_le_bytes());
        put(&mut out, 64, self.sequence.to_le_bytes());
        put(&mut out, 72, self.hard_state.term.0.to_le_bytes());
        if let Some(vote) = self.hard_state.vote {
            put(&mut out, 80, vote.0.to_le_bytes());
            out[88] = FLAG_VOTE;
        }
        put(&mut out, 96, self.purged.index.0.to_le_bytes());
        put(&mut out, 104, self.purged.term.0.to_le_bytes());
        put(&mut out, 112, self.file_bytes.to_le_bytes());

        let checksum = crc32c(&out[..SECTOR_ROOM_BYTES]);
        put(&mut out, SECTOR_ROOM_BYTES, checksum.to_le_bytes());
        out
    }

    /// Reads a first sector.
    ///
    /// # Errors
    /// If it is damaged, or of a later version.
    pub fn decode(sector: &[u8; SECTOR_BYTES]) -> Result<Self, HeaderFault> {
        let intact = crc32c(&sector[..SECTOR_ROOM_BYTES]) == u32_at(sector, SECTOR_ROOM_BYTES);
        if !intact || sector[..8] != *FILE_MAGIC {
            return Err(HeaderFault::Damaged);
        }

        let version = u32_at(sector, 8);
        if version > VERSION {
            return Err(HeaderFault::Newer(version));
        }

        let me =
            Peer { node: NodeId(u64_at(sector, 24)), incarnation: Incarnation(u32_at(sector, 32)) };
        let header = Self {
            identity: Identity { cluster: ClusterId(u64_at(sector, 16)), me },
            segment: SegmentId { base: LogIndex(u64_at(sector, 40)), unique: u64_at(sector, 48) },
            previous: u64_at(sector, 56),
            chain: u32_at(sector, 36),
            sequence: u64_at(sector, 64),
            hard_state: HardState {
                term: Term(u64_at(sector, 72)),
                vote: (sector[88] & FLAG_VOTE != 0).then_some(NodeId(u64_at(sector, 80))),
            },
            purged: LogId::new(u64_at(sector, 104), u64_at(sector, 96)),
            file_bytes: u64_at(sector, 112),
        };

        // Version 0, another sector size, reserved bytes in use, or absurd numbers: no release
        // writes such a header.
        let (base, purged) = (header.segment.base.0, header.purged);
        let numbers = base | purged.index.0 | purged.term.0 | header.hard_state.term.0;
        if header.encode() == *sector && base > 0 && numbers < NUMBERS_END {
            Ok(header)
        } else {
            Err(HeaderFault::Damaged)
        }
    }
}

/// A position between two frames, with all data that is needed to read or write the next frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cursor {
    /// The file header's checksum. It ties frames to their file.
    pub seed: u32,
    /// Offset of the next frame.
    pub offset: u64,
    /// Checksum of the frame header before it.
    pub chain: u32,
    /// Sequence number of the next frame.
    pub sequence: u64,
}

impl Cursor {
    /// The place after a file header.
    #[must_use]
    pub fn first(header: &FileHeader) -> Self {
        let seed = u32_at(&header.encode(), SECTOR_ROOM_BYTES);
        Self { seed, offset: SECTOR_BYTES as u64, chain: header.chain, sequence: header.sequence }
    }

    /// The stamp at the end of every sector of the next frame. It is never 0, because unwritten
    /// sectors hold zeros.
    #[must_use]
    pub fn stamp(&self) -> u32 {
        let mut bytes = [0; 12];
        put(&mut bytes, 0, seeded(self.seed, self.sequence).to_le_bytes());
        put(&mut bytes, 8, self.chain.to_le_bytes());
        crc32c(&bytes).max(1)
    }

    /// Ends every sector of the frame at this place with its stamp.
    pub(super) fn restamp(&self, frame: &mut [u8]) {
        let stamp = self.stamp().to_le_bytes();
        frame
            .chunks_exact_mut(SECTOR_BYTES)
            .for_each(|sector| sector[SECTOR_ROOM_BYTES..].copy_from_slice(&stamp));
    }

    /// The place after a frame that begins here.
    #[must_use]
    pub fn behind(&self, frame_checksum: u32, frame_bytes: u64) -> Self {
        Self {
            seed: self.seed,
            offset: self.offset.saturating_add(frame_bytes),
            chain: frame_checksum,
            sequence: self.sequence.saturating_add(1),
        }
    }
}

/// The first 64 bytes of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FrameHeader {
    /// Sequence number of the frame in the log, from 1.
    pub sequence: u64,
    /// Checksum of the frame header before, or the file header's `chain`.
    pub chain: u32,
    /// Number of records.
    pub records: u32,
    /// Bytes of all payloads together.
    pub payload_bytes: u64,
    /// The last id whose value is in this frame or before it.
    pub io: IoId,
    /// Checksum of all record headers.
    pub records_checksum: u32,
}

impl FrameHeader {
    /// The header as bytes, and its checksum, which the next frame chains to.
    #[must_use]
    pub fn encode(&self, seed: u32) -> ([u8; FRAME_HEADER_BYTES], u32) {
        let mut out = [0; FRAME_HEADER_BYTES];
        let checksum = self.encode_into(seed, &mut out);
        (out, checksum)
    }

    /// Writes the header into its place, word by word as [`RecordHeader::encode_into`] does.
    /// Returns its checksum.
    pub(super) fn encode_into(&self, seed: u32, out: &mut [u8; FRAME_HEADER_BYTES]) -> u32 {
        put(out, 8, seeded(seed, self.sequence).to_le_bytes());
        put(out, 16, (u64::from(self.chain) | u64::from(self.records) << 32).to_le_bytes());
        put(out, 24, self.payload_bytes.to_le_bytes());
        put(out, 32, u64::from(self.io.boot.0).to_le_bytes());
        put(out, 40, self.io.seq.to_le_bytes());
        put(out, 48, u64::from(self.records_checksum).to_le_bytes());
        put(out, 56, [0; 8]);
        let checksum = crc32c(&out[8..]);
        put(out, 0, *FRAME_MAGIC);
        put(out, 4, checksum.to_le_bytes());
        put(out, 8, self.sequence.to_le_bytes());
        checksum
    }

    /// Reads a header and its checksum; `None` if it is not intact.
    #[must_use]
    pub fn decode(bytes: &[u8; FRAME_HEADER_BYTES], seed: u32) -> Option<(Self, u32)> {
        let checksum = u32_at(bytes, 4);
        let unused_is_zero = u32_at(bytes, 36) == 0 && bytes[52..] == [0; 12];
        let mut rest: [u8; FRAME_HEADER_BYTES - 8] = *bytes.last_chunk().expect("it is shorter");
        put(&mut rest, 0, seeded(seed, u64_at(bytes, 8)).to_le_bytes());
        let intact = bytes[..4] == *FRAME_MAGIC && unused_is_zero && crc32c(&rest) == checksum;
        let header = || Self {
            sequence: u64_at(bytes, 8),
            chain: u32_at(bytes, 16),
            records: u32_at(bytes, 20),
            payload_bytes: u64_at(bytes, 24),
            io: IoId { boot: BootNumber(u32_at(bytes, 32)), seq: u64_at(bytes, 40) },
            records_checksum: u32_at(bytes, 48),
        };
        intact.then(|| (header(), checksum))
    }

    /// Bytes of record headers and payloads; `None` if they are more than a frame holds.
    #[must_use]
    pub fn body_bytes(&self) -> Option<usize> {
        let headers = u64::from(self.records) * RECORD_HEADER_BYTES as u64;
        let body = headers.checked_add(self.payload_bytes)?;
        if body > FRAME_BODY_BYTES_MAX { None } else { usize::try_from(body).ok() }
    }
}

/// Bytes that a frame takes in its file, stamps and padding included.
#[must_use]
pub const fn frame_bytes(body_bytes: usize) -> usize {
    (FRAME_HEADER_BYTES + body_bytes).div_ceil(SECTOR_ROOM_BYTES) * SECTOR_BYTES
}

/// A record's identifiers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RecordHeader {
    /// The kind of record.
    pub kind: u8,
    /// Flags; their meaning depends on the kind.
    pub flags: u8,
    /// Bytes of its payload.
    pub payload_bytes: u32,
    /// Checksum of its payload.
    pub payload_checksum: u32,
    /// Index, last index or vote, by kind.
    pub index: u64,
    /// Term.
    pub term: u64,
}

impl RecordHeader {
    /// The kind's name, for people.
    #[must_use]
    pub const fn kind_name(&self) -> &'static str {
        match self.kind {
            KIND_HARD_STATE => "hard_state",
            KIND_NOOP => "noop",
            KIND_COMMAND => "command",
            KIND_CONFIGURATION => "configuration",
            KIND_TRUNCATE => "truncate",
            KIND_PURGE => "purge",
            KIND_SEALED => "sealed",
            _ => "unknown",
        }
    }

    /// The header as bytes.
    #[must_use]
    pub fn encode(&self) -> [u8; RECORD_HEADER_BYTES] {
        let mut out = [0; RECORD_HEADER_BYTES];
        self.encode_into(&mut out);
        out
    }

    /// Writes the header into its place, word by word. The caller must not copy it at once. A read
    /// that is larger than the writes just before it stalls the processor, here for longer than all
    /// other work takes.
    pub(super) fn encode_into(&self, out: &mut [u8; RECORD_HEADER_BYTES]) {
        let kind = u32::from(self.kind) | u32::from(self.flags) << 8;
        put(out, 0, (u64::from(kind) << 32).to_le_bytes());
        put(
            out,
            8,
            (u64::from(self.payload_bytes) | u64::from(self.payload_checksum) << 32).to_le_bytes(),
        );
        put(out, 16, self.index.to_le_bytes());
        put(out, 24, self.term.to_le_bytes());
        let checksum = crc32c(&out[4..]);
        put(out, 0, checksum.to_le_bytes());
    }

    /// Reads a header; `None` if it is not intact.
    #[must_use]
    pub fn decode(bytes: &[u8; RECORD_HEADER_BYTES]) -> Option<Self> {
        if crc32c(&bytes[4..]) == u32_at(bytes, 0) { Self::fields(bytes) } else { None }
    }

    /// The length of the payload alone, from bytes that are known to be intact.
    pub(super) fn payload_bytes_of(bytes: &[u8; RECORD_HEADER_BYTES]) -> u64 {
        u64::from(u32_at(bytes, 8))
    }

    /// As [`Self::decode`], of bytes that are known to be intact.
    #[inline]
    pub(super) fn fields(bytes: &[u8; RECORD_HEADER_BYTES]) -> Option<Self> {
        let unused_is_zero = bytes[6..8] == [0; 2];
        unused_is_zero.then(|| Self {
            kind: bytes[4],
            flags: bytes[5],
            payload_bytes: u32_at(bytes, 8),
            payload_checksum: u32_at(bytes, 12),
            index: u64_at(bytes, 16),
            term: u64_at(bytes, 24),
        })
    }
}
