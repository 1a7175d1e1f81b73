//! The last frame that a recovery has replayed, and what it needs before the log continues.
//!
//! Not here: the reasons (see the doc of [`super`]), the operations that write it again
//! ([`super::ending`]).

use bytes::Bytes;

use crate::process::{DiskOp, FileName};
use crate::store::places::Place;
use crate::store::reader::Frame;

/// The last replayed frame of the segment that is being read.
#[derive(Clone, Debug)]
pub(super) struct LastFrame {
    pub(super) place: Place,
    /// Its bytes. They are known only in the newest segment, and not if it needs a witness.
    pub(super) bytes: Bytes,
    pub(super) state: State,
}

/// How the segment holds the last frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Intact,
    /// It is intact, but lacks some of the stamps that its bytes here have.
    Unstamped,
    /// A payload is damaged.
    Damaged,
    /// A payload is damaged and a stamp is gone. Only the data after the frame proves that it was
    /// synced.
    NeedsWitness,
    /// The segment lacks it. It is a witness, or comes from a backup.
    Missing,
}

impl LastFrame {
    /// A frame as it was read from the segment.
    pub(super) const fn read(place: Place, frame: &Frame) -> Self {
        let state = match (frame.damaged, frame.written) {
            (0, _) => State::Intact,
            (_, true) => State::Damaged,
            (_, false) => State::NeedsWitness,
        };
        Self { place, bytes: Bytes::new(), state }
    }

    /// A frame that must be written to the segment.
    pub(super) const fn missing(place: Place, bytes: Bytes) -> Self {
        Self { place, bytes, state: State::Missing }
    }

    /// Gives the frame its stamps before it is written again. A write that was torn in its padding
    /// leaves a whole frame without one. The node may acknowledge that frame, and one flipped bit
    /// would then make it look torn.
    pub(super) fn restore_stamps(&mut self) {
        let mut stamped = self.bytes.to_vec();
        self.place.cursor.restamp(&mut stamped);
        if self.state == State::Intact && self.bytes != stamped {
            self.state = State::Unstamped;
        }
        self.bytes = stamped.into();
    }

    /// Writes the frame to its place in `file`, durably.
    pub(super) fn write_sync(&self, file: FileName) -> DiskOp {
        DiskOp::WriteSync { file, offset: self.place.cursor.offset, bytes: self.bytes.clone() }
    }
}
