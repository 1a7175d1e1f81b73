//! The bytes after the last whole frame of the newest segment: nothing, a torn write, or rot.
//!
//! Not here: the reasons (see the doc of [`super`]).

use bytes::Bytes;

use crate::store::format::SECTOR_BYTES;
use crate::store::reader::{Frame, Invalid, Reader};
use crate::store::zeros::last_nonzero;
use crate::types::BootNumber;

/// Bytes that are not an intact frame and may be torn. The bytes after them decide.
#[derive(Clone, Debug)]
pub(super) enum Suspect {
    /// A frame with intact identifiers.
    Payload(Frame),
    /// Bytes without intact identifiers.
    Identifiers(Invalid),
    /// A frame that is longer than the rest of the file.
    Unfinished,
}

/// The bytes after a position, as far as they were examined.
#[derive(Clone, Debug)]
pub(super) struct Tail {
    pub(super) suspect: Suspect,
    /// True if data follows the suspect. It proves that the suspect was synced, unless a recovery
    /// was erasing both.
    pub(super) is_followed: bool,
    /// The boot that wrote the suspect, if its header is intact.
    pub(super) written_by: Option<BootNumber>,
    /// Offset after the suspect.
    following: u64,
    /// The suspect's bytes from `at` on, as they were read first.
    first_read: Bytes,
    /// Offset of the next bytes to examine.
    pub(super) at: u64,
    /// Offset after the last byte that is not zero. A torn write ends there.
    pub(super) end: u64,
}

/// The result of examining some bytes of a tail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Says {
    /// No decision yet.
    Nothing,
    /// A later frame was begun, so the suspect was synced.
    Followed,
}

impl Tail {
    /// A tail of which nothing was examined yet. `read` begins with the suspect.
    pub(super) fn new(start: u64, suspect: Suspect, read: &[u8]) -> Self {
        let following = match &suspect {
            Suspect::Payload(frame) => frame.offset + frame.len,
            Suspect::Identifiers(invalid) => {
                invalid.end.unwrap_or(invalid.offset + SECTOR_BYTES as u64)
            }
            Suspect::Unfinished => u64::MAX,
        };

        let len =
            usize::try_from(following.saturating_sub(start)).unwrap_or(usize::MAX).min(read.len());
        let first_read = Bytes::copy_from_slice(&read[..len]);
        Self {
            suspect,
            is_followed: false,
            written_by: None,
            following,
            first_read,
            at: start,
            end: start,
        }
    }

    /// Returns whether the next bytes agree with the first read. Otherwise the suspect may be a
    /// whole, acknowledged frame.
    pub(super) fn agrees_with(&self, bytes: &[u8]) -> bool {
        let len = bytes.len().min(self.first_read.len());
        bytes[..len] == self.first_read[..len]
    }

    /// Examines the next bytes, which begin at a sector.
    pub(super) fn look(&mut self, reader: &Reader, bytes: &[u8]) -> Says {
        if self.at == reader.offset() {
            self.written_by = reader.written_by(bytes);
        }
        let last = last_nonzero(bytes);
        if let Some(last) = last {
            self.end = self.at + last as u64 + 1;
        }
        let skipped = usize::try_from(self.following.saturating_sub(self.at))
            .unwrap_or(usize::MAX)
            .min(bytes.len());
        self.is_followed = last.is_some() && self.is_followed_by(reader, &bytes[skipped..]);
        let says = if self.is_followed { Says::Followed } else { Says::Nothing };
        self.at += bytes.len() as u64;
        self.first_read = self.first_read.slice(bytes.len().min(self.first_read.len())..);
        says
    }

    fn is_followed_by(&self, reader: &Reader, bytes: &[u8]) -> bool {
        match &self.suspect {
            // The suspect's own write ended before these bytes, so anything but zeros was written
            // later.
            Suspect::Payload(_) | Suspect::Identifiers(Invalid { end: Some(_), .. }) => {
                last_nonzero(bytes).is_some()
            }
            Suspect::Identifiers(_) => {
                bytes.chunks(SECTOR_BYTES).any(|sector| reader.is_later_frame(sector))
            }
            Suspect::Unfinished => false,
        }
    }
}
