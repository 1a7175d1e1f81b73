//! The file of a snapshot: its name, its first record, and the records after it.
//!
//! A snapshot is stored beside the log's segments, in `snap-<index>-<term>.data`, with 16
//! lower-case hex digits each. It gets this name when all of its bytes are durable. Before that it
//! ends in `.draft`, or in `.part` if a leader sends it. A boot removes drafts, and keeps the part
//! of a snapshot that has arrived. It renames whole ones to `.aside` and back, which makes their
//! names durable. A file holds records only:
//!
//! ```text
//!      0  4  bytes of content
//!      4  4  checksum (CRC-32C) of the length in 8 bytes and the content
//!      8     content
//!
//! Content of the first record: the header
//!      0  8  magic "SQUALSNP"
//!      8  8  version (1)
//!     16  8  cluster
//!     24  8  index \ of the last entry
//!     32  8  term  / that it covers
//!     40  8  hash of the log up to that entry
//!     48     the members at that entry: see [`super::configuration`]
//! ```
//!
//! The other records are parts of the applier's state ([`crate::applier::snapshot`]). A file
//! without the last part is not a snapshot.
//!
//! Not here: when a snapshot is taken, sent or read (`crate::node`).

use bytes::Bytes;
use thiserror::Error;

use super::configuration::{decode_configuration, encode_configuration};
use super::format::{u32_at, u64_at};
use crate::checksum::{crc32c, crc32c_append};
use crate::membership::Configuration;
use crate::process::FileName;
use crate::types::{ClusterId, LogId, NodeId};

const MAGIC: &[u8; 8] = b"SQUALSNP";
const VERSION: u64 = 1;
pub(crate) const RECORD_HEADER_BYTES: usize = 8;

/// The longest record that is read. A longer length is damaged.
pub(crate) const RECORD_BYTES_MAX: usize = 1 << 30;

/// The facts about a snapshot that its first record holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotHeader {
    /// The cluster whose log it covers.
    pub cluster: ClusterId,
    /// The last entry that it covers.
    pub last: LogId,
    /// Hash of the log up to that entry.
    pub hash: u64,
    /// The members at that entry.
    pub members: Configuration,
}

/// The reason why a file is not a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum SnapshotFault {
    /// A record does not match its checksum, or the file ends early.
    #[error("found a damaged record in a snapshot, expected an intact one")]
    Damaged,
    /// The first record is no header of this version.
    #[error("found version {0} of a snapshot, expected at most {VERSION}")]
    Newer(u64),
    /// The header belongs to another snapshot.
    #[error(
        "found a snapshot of cluster {found_cluster} up to {found}, expected one of cluster \
         {cluster} up to {expected}"
    )]
    Another {
        /// The cluster in the file.
        found_cluster: ClusterId,
        /// The last entry by the file.
        found: LogId,
        /// This node's cluster.
        cluster: ClusterId,
        /// The last entry by the file's name.
        expected: LogId,
    },
    /// The state machine refused a part, or came to another state.
    #[error("{0}")]
    Refused(String),
}

/// Returns the name of a whole snapshot up to an entry.
///
/// ```
/// use squall_raft::store::snapshot::{file_name, parse_name};
/// use squall_raft::types::LogId;
///
/// let name = file_name(LogId::new(3, 0x1f));
/// assert_eq!(name.to_string(), "snap-000000000000001f-0000000000000003.data");
/// assert_eq!(parse_name(&name), Some(LogId::new(3, 0x1f)));
/// ```
#[must_use]
pub fn file_name(last: LogId) -> FileName {
    named(last, ".data")
}

/// Returns the name of a snapshot that a node is writing.
#[must_use]
pub fn draft_name(last: LogId) -> FileName {
    named(last, ".draft")
}

/// Returns the name of a snapshot that a leader is sending.
#[must_use]
pub fn part_name(last: LogId) -> FileName {
    named(last, ".part")
}

/// Returns the name of a whole snapshot between the two renames of a boot.
#[must_use]
pub fn aside_name(last: LogId) -> FileName {
    named(last, ".aside")
}

fn named(last: LogId, ending: &str) -> FileName {
    super::numbered::name("snap-", [last.index.0, last.term.0], ending)
}

/// Reads the name of a whole snapshot; `None` if it is not exactly one that [`file_name`] gives.
#[must_use]
pub fn parse_name(name: &FileName) -> Option<LogId> {
    parse(name, ".data")
}

/// As [`parse_name`], for [`draft_name`].
#[must_use]
pub fn parse_draft(name: &FileName) -> Option<LogId> {
    parse(name, ".draft")
}

/// As [`parse_name`], for [`aside_name`].
#[must_use]
pub fn parse_aside(name: &FileName) -> Option<LogId> {
    parse(name, ".aside")
}

/// As [`parse_name`], for [`part_name`].
#[must_use]
pub fn parse_part(name: &FileName) -> Option<LogId> {
    parse(name, ".part")
}

fn parse(name: &FileName, ending: &str) -> Option<LogId> {
    super::numbered::parse("snap-", name, ending).map(|[index, term]| LogId::new(term, index))
}

impl SnapshotHeader {
    /// The content of the first record.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut out = MAGIC.to_vec();
        let Self { cluster, last, hash, .. } = self;
        for number in [VERSION, cluster.0, last.index.0, last.term.0, *hash] {
            out.extend_from_slice(&number.to_le_bytes());
        }
        encode_configuration(&self.members, &mut out);
        out
    }

    /// Returns whether another member may give this node the snapshot again.
    #[must_use]
    pub fn has_others(&self, me: NodeId) -> bool {
        self.members.members().iter().any(|node| *node != me)
    }

    /// Reads the content of the first record.
    ///
    /// # Errors
    /// If it is damaged, or of a later version.
    pub fn decode(content: &Bytes) -> Result<Self, SnapshotFault> {
        if content.len() < 48 || content[..8] != *MAGIC {
            return Err(SnapshotFault::Damaged);
        }
        let version = u64_at(content, 8);
        if version != VERSION {
            return Err(if version > VERSION {
                SnapshotFault::Newer(version)
            } else {
                SnapshotFault::Damaged
            });
        }

        let members =
            decode_configuration(&content.slice(48..), 0).map_err(|_| SnapshotFault::Damaged)?;
        let last = LogId::new(u64_at(content, 32), u64_at(content, 24));
        Ok(Self {
            cluster: ClusterId(u64_at(content, 16)),
            last,
            hash: u64_at(content, 40),
            members,
        })
    }
}

/// Adds a record to the bytes of a snapshot.
pub fn put_record(content: &[u8], out: &mut Vec<u8>) {
    put_record_of([content, &[]], out);
}

/// Adds a record whose content is in two pieces.
pub(crate) fn put_record_of(content: [&[u8]; 2], out: &mut Vec<u8>) {
    let length =
        u32::try_from(content[0].len() + content[1].len()).expect("a part is shorter than 4 GiB");
    out.extend_from_slice(&length.to_le_bytes());
    out.extend_from_slice(&checksum(content).to_le_bytes());
    content.iter().for_each(|piece| out.extend_from_slice(piece));
}

fn checksum(content: [&[u8]; 2]) -> u32 {
    let length = (content[0].len() + content[1].len()) as u64;
    content.iter().fold(crc32c(&length.to_le_bytes()), |sum, piece| crc32c_append(sum, piece))
}

/// Reads the records of a snapshot from pieces of any length.
#[derive(Clone, Debug, Default)]
pub struct Records {
    /// The first bytes of a record that reaches into the next piece.
    begun: Vec<u8>,
    /// The bytes after them that are not read yet.
    rest: Bytes,
    /// The next bytes that belong to skipped records.
    unwanted: u64,
}

impl Records {
    /// Adds the next bytes.
    pub fn add(&mut self, bytes: &[u8]) {
        self.add_shared(Bytes::copy_from_slice(bytes));
    }

    /// Like [`Self::add`], without a copy. Records share the memory of the piece in which they lie.
    pub(crate) fn add_shared(&mut self, bytes: Bytes) {
        self.rest =
            if self.rest.is_empty() { bytes } else { [&self.rest[..], &bytes].concat().into() };
    }

    /// Skips the next record, whose content has this length.
    pub(crate) const fn skip(&mut self, content_bytes: u64) {
        self.unwanted =
            self.unwanted.saturating_add(content_bytes).saturating_add(RECORD_HEADER_BYTES as u64);
    }

    /// Returns the number of skipped bytes after the next `pending` ones. The caller leaves them
    /// out.
    pub(crate) const fn take_gap(&mut self, pending: u64) -> u64 {
        let gap = self.unwanted.saturating_sub(pending);
        self.unwanted -= gap;
        gap
    }

    /// Takes the next record. Returns `None` if more bytes are needed.
    ///
    /// # Errors
    /// If it is damaged.
    pub fn take_record(&mut self) -> Result<Option<Bytes>, SnapshotFault> {
        let unwanted = usize::try_from(self.unwanted).unwrap_or(usize::MAX).min(self.rest.len());
        self.unwanted -= self.rest.split_to(unwanted).len() as u64;

        if self.begun.is_empty()
            && let Some(len) = record_len(&self.rest)?.filter(|len| *len <= self.rest.len())
        {
            return open_record(self.rest.split_to(len)).map(Some);
        }
        self.complete(RECORD_HEADER_BYTES);
        let Some(len) = record_len(&self.begun)? else { return Ok(None) };
        self.complete(len);
        if self.begun.len() < len {
            return Ok(None);
        }
        open_record(std::mem::take(&mut self.begun).into()).map(Some)
    }

    /// Moves bytes to the record that was begun, until it has `len` bytes.
    fn complete(&mut self, len: usize) {
        let missing = len.saturating_sub(self.begun.len()).min(self.rest.len());
        self.begun.extend_from_slice(&self.rest.split_to(missing));
    }
}

/// The length of the record at the beginning of some bytes, with its header; `None` if they are too
/// few to tell.
fn record_len(bytes: &[u8]) -> Result<Option<usize>, SnapshotFault> {
    let Some(header) = bytes.first_chunk::<RECORD_HEADER_BYTES>() else { return Ok(None) };
    let length = u32_at(header, 0) as usize;
    if length > RECORD_BYTES_MAX {
        Err(SnapshotFault::Damaged)
    } else {
        Ok(Some(RECORD_HEADER_BYTES + length))
    }
}

/// The content of a whole record.
fn open_record(mut record: Bytes) -> Result<Bytes, SnapshotFault> {
    let content = record.split_off(RECORD_HEADER_BYTES);
    if checksum([&content, &[]]) == u32_at(&record, 4) {
        Ok(content)
    } else {
        Err(SnapshotFault::Damaged)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::NodeId;

    fn header() -> SnapshotHeader {
        let members = Configuration::of_voters([1, 2, 3].map(NodeId)).expect("three voters");
        SnapshotHeader { cluster: ClusterId(7), last: LogId::new(3, 40), hash: 99, members }
    }

    fn read(bytes: &[u8], piece: usize) -> Result<Vec<Bytes>, SnapshotFault> {
        let (mut records, mut found) = (Records::default(), Vec::new());
        for piece in bytes.chunks(piece) {
            records.add(piece);
            while let Some(record) = records.take_record()? {
                found.push(record);
            }
        }
        Ok(found)
    }

    #[test]
    fn records_come_back_from_pieces_of_any_length() {
        let contents = [header().encode(), vec![7; 300], Vec::new()];
        let mut bytes = Vec::new();
        contents.iter().for_each(|content| put_record(content, &mut bytes));
        for piece in [1, 7, 64, 1_000] {
            assert_eq!(
                read(&bytes, piece),
                Ok(contents.iter().cloned().map(Bytes::from).collect())
            );
        }
        assert_eq!(SnapshotHeader::decode(&contents[0].clone().into()), Ok(header()));
    }

    #[test]
    fn a_changed_bit_is_found_wherever_it_is() {
        let mut bytes = Vec::new();
        [header().encode(), vec![7; 30]].iter().for_each(|content| put_record(content, &mut bytes));
        let whole = read(&bytes, bytes.len()).expect("intact");
        for bit in 0..bytes.len() * 8 {
            let mut changed = bytes.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            // A longer length asks for bytes that never come.
            assert!(
                read(&changed, bytes.len()).is_ok_and(|found| found.len() < whole.len())
                    || read(&changed, 99).is_err(),
                "{bit}"
            );
        }
    }

    #[test]
    fn a_record_without_the_magic_is_no_header() {
        let mut content = header().encode();
        content[0] ^= 1;
        assert_eq!(SnapshotHeader::decode(&content.into()), Err(SnapshotFault::Damaged));
    }

    #[test]
    fn another_version_is_named() {
        let mut content = header().encode();
        content[8] = 2;
        assert_eq!(SnapshotHeader::decode(&content.clone().into()), Err(SnapshotFault::Newer(2)));
        content[8] = 0;
        assert_eq!(SnapshotHeader::decode(&content.into()), Err(SnapshotFault::Damaged));
        assert_eq!(
            SnapshotHeader::decode(&Bytes::from_static(b"SQUALSNP")),
            Err(SnapshotFault::Damaged)
        );
    }
}
