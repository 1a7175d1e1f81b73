//! The segments that a log is stored in, and the one that a recovery is reading.
//!
//! The header of each segment names the segment before it. From the newest one back they form a
//! chain. The chain ends at the log's beginning, or where older segments were removed because
//! everything in them was purged.
//!
//! The replay shows whether the chain is long enough. If an entry is missing that was not purged, a
//! segment is missing too. Segments older than the chain are left over from an interrupted removal,
//! and are removed. A segment between two of the chain does not belong to this log. A seal names
//! the next segment, so the loss of the newest segment is noticed as well.
//!
//! Not here: the other files ([`super::folder`]), the frames ([`super`]).

use std::collections::VecDeque;

use super::folder::Listed;
use crate::store::format::{FileHeader, HeaderFault, SECTOR_BYTES, VERSION};
use crate::store::{Fault, Identity, SECTOR, StoreError};

/// A segment whose header was accepted.
#[derive(Clone, Debug)]
pub(super) struct Link {
    pub(super) listed: Listed,
    pub(super) header: FileHeader,
}

impl Link {
    /// Checks the first sector of a segment.
    ///
    /// # Errors
    /// If the header is damaged, belongs to another log, or does not fit the file's name or length.
    pub(super) fn read(
        listed: &Listed,
        bytes: &[u8],
        expected: Identity,
    ) -> Result<Self, StoreError> {
        let file = listed.file.clone();
        let Ok(sector) = <&[u8; SECTOR_BYTES]>::try_from(bytes) else {
            return Err(StoreError::ShortRead {
                file,
                offset: 0,
                found: bytes.len() as u64,
                expected: SECTOR,
            });
        };

        let header = match FileHeader::decode(sector) {
            Ok(header) => header,
            Err(HeaderFault::Newer(found)) => {
                return Err(StoreError::NewerVersion { file, found, supported: VERSION });
            }
            Err(HeaderFault::Damaged) => {
                return Err(StoreError::Damaged { file, offset: 0, fault: Fault::FileHeader });
            }
        };

        let found = header.identity;
        if found.cluster != expected.cluster {
            return Err(StoreError::WrongCluster {
                file,
                found: found.cluster,
                expected: expected.cluster,
            });
        }

        if found.me != expected.me {
            return Err(StoreError::WrongNode { file, found: found.me, expected: expected.me });
        }
        if header.segment != listed.segment {
            return Err(StoreError::WrongName { file, found: header.segment.file_name() });
        }

        if listed.bytes < header.file_bytes {
            return Err(StoreError::Cut { file, found: listed.bytes, expected: header.file_bytes });
        }
        Ok(Self { listed: listed.clone(), header })
    }

    /// Returns whether its header names the segment that was made before it. If not, the chain ends
    /// here.
    ///
    /// # Errors
    /// If that segment is between this one and the one that it names.
    pub(super) fn follows(&self, earlier: &Listed) -> Result<bool, StoreError> {
        let before = self.header.previous;
        if earlier.segment.unique > before {
            return Err(StoreError::StraySegment {
                file: earlier.file.clone(),
                before,
                behind: self.listed.file.clone(),
            });
        }
        Ok(earlier.segment.unique == before)
    }
}

/// The chain, oldest segment first. It grows from the newest one back, and is then read from the
/// oldest one on.
#[derive(Clone, Debug, Default)]
pub(super) struct Chain {
    links: VecDeque<Link>,
    /// Position of the segment that is being read.
    at: usize,
    /// See [`Self::bytes_after`].
    bytes_after: u64,
}

impl Chain {
    /// Adds the segment before the oldest one.
    pub(super) fn prepend(&mut self, link: Link) {
        if !self.links.is_empty() {
            self.bytes_after = self.bytes_after.saturating_add(link.listed.bytes);
        }
        self.links.push_front(link);
    }

    pub(super) fn links(&self) -> &VecDeque<Link> {
        &self.links
    }

    /// The segment that is being read.
    pub(super) fn current(&self) -> &Link {
        &self.links[self.at]
    }

    /// The segment after it.
    pub(super) fn next(&self) -> Option<&Link> {
        self.links.get(self.at + 1)
    }

    /// Returns whether the newest segment is being read.
    pub(super) fn is_at_end(&self) -> bool {
        self.next().is_none()
    }

    /// Bytes of all files from the beginning of the current segment on. The newest file counts as
    /// empty, because it may be nearly empty.
    pub(super) const fn bytes_after(&self) -> u64 {
        self.bytes_after
    }

    /// Proceeds to the next segment.
    pub(super) fn advance(&mut self) {
        self.bytes_after = self.bytes_after.saturating_sub(self.current().listed.bytes);
        self.at += 1;
    }
}
