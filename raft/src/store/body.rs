//! The body of a frame, which is in sectors that each end with a stamp.
//!
//! Not here: the meaning of the body ([`super::reader`]).

use std::borrow::Cow;

use bytes::Bytes;

use super::format::{FRAME_HEADER_BYTES, SECTOR_BYTES, SECTOR_ROOM_BYTES};

/// The bytes of a frame after its header, read piece by piece.
pub(super) enum Body<'a> {
    /// A copy without stamps. Pieces that are kept share its memory.
    Copied { bytes: Bytes, from: usize },
    /// The original sectors. A piece that spans several sectors is copied to `scratch`, over the
    /// piece before it.
    InPlace { stamped: Stamped<'a>, scratch: Vec<u8> },
}

/// A piece of a body.
pub(super) struct Piece<'a> {
    pub(super) bytes: &'a [u8],
    /// The memory that a kept piece can share.
    shared: Option<&'a Bytes>,
}

impl<'a> Body<'a> {
    pub(super) fn copied(sectors: &'a [u8], len: usize) -> Self {
        let mut bytes = Vec::with_capacity(len);
        Stamped { sectors, from: FRAME_HEADER_BYTES }.copy(len, &mut bytes);
        Self::Copied { bytes: bytes.into(), from: 0 }
    }

    pub(super) const fn in_place(sectors: &'a [u8]) -> Self {
        Self::InPlace {
            stamped: Stamped { sectors, from: FRAME_HEADER_BYTES },
            scratch: Vec::new(),
        }
    }

    /// A piece that stays readable while later pieces are read. It is copied, unless it is in one
    /// sector.
    pub(super) fn apart(&mut self, len: usize) -> Cow<'a, [u8]> {
        match self {
            Self::InPlace { stamped, .. } if len <= stamped.room() => {
                Cow::Borrowed(stamped.side_by_side(len))
            }
            other => Cow::Owned(other.next(len).bytes.to_vec()),
        }
    }

    pub(super) fn next(&mut self, len: usize) -> Piece<'_> {
        match self {
            Self::Copied { bytes, from } => {
                *from += len;
                Piece { bytes: &bytes[*from - len..*from], shared: Some(bytes) }
            }
            Self::InPlace { stamped, scratch } => {
                Piece { bytes: stamped.next(len, scratch), shared: None }
            }
        }
    }
}

impl Piece<'_> {
    pub(super) fn keep(&self) -> Bytes {
        self.shared
            .map_or_else(|| Bytes::copy_from_slice(self.bytes), |all| all.slice_ref(self.bytes))
    }
}

/// Bytes in sectors that end with stamps.
pub(super) struct Stamped<'a> {
    sectors: &'a [u8],
    /// Position of the next byte, never inside a stamp.
    from: usize,
}

impl<'a> Stamped<'a> {
    fn next<'b>(&mut self, len: usize, scratch: &'b mut Vec<u8>) -> &'b [u8]
    where
        'a: 'b,
    {
        if len <= self.room() {
            return self.side_by_side(len);
        }
        scratch.clear();
        scratch.reserve(len);
        self.copy(len, scratch);
        scratch
    }

    fn copy(&mut self, mut len: usize, into: &mut Vec<u8>) {
        while len > 0 {
            let bytes = self.side_by_side(len.min(self.room()));
            into.extend_from_slice(bytes);
            len -= bytes.len();
        }
    }

    /// Number of bytes between the position and the stamp of its sector.
    const fn room(&self) -> usize {
        SECTOR_ROOM_BYTES - self.from % SECTOR_BYTES
    }

    fn side_by_side(&mut self, len: usize) -> &'a [u8] {
        let bytes = &self.sectors[self.from..self.from + len];
        self.from += if len == self.room() { len + SECTOR_BYTES - SECTOR_ROOM_BYTES } else { len };
        bytes
    }
}
