//! A snapshot that is not whole yet: its file, and where its bytes come from.
//!
//! Not here: the order of all operations on snapshots ([`super::snapshots`]).

use bytes::Bytes;

use super::receiving::Arriving;
use super::restore::Restore;
use crate::applier::StateMachine;
use crate::applier::snapshot::{PART_BYTES, Saving};
use crate::process::{DiskOp, FileName};
use crate::store::snapshot::{draft_name, part_name, put_record_of};
use crate::types::LogId;

/// A snapshot that is not whole yet.
#[derive(Clone, Debug)]
pub(super) struct Draft<S> {
    pub last: LogId,
    /// The length of its file so far.
    pub bytes: u64,
    /// The parts from a leader since the last sync.
    pub unsynced: u32,
    /// False if a leader's parts only go into a state machine, which then persists them.
    pub has_file: bool,
    pub step: Step<S>,
    pub source: Source<S>,
}

#[derive(Clone, Debug)]
pub(super) enum Step<S> {
    Create,
    Write,
    Rename,
    SyncDir,
    Restore(Box<Restore<S>>),
    /// The end of a draft without a file.
    Persist,
}

#[derive(Clone, Debug)]
pub(super) enum Source<S> {
    /// This node's state machine, and the bytes that are not written yet.
    State(Box<Saving<S>>, Bytes),
    Leader(Box<Arriving<S>>),
}

impl<S: StateMachine> Draft<S> {
    pub fn file(&self) -> FileName {
        match self.source {
            Source::State(..) => draft_name(self.last),
            Source::Leader(_) => part_name(self.last),
        }
    }

    /// Writes the next piece. The last one is followed by a rename.
    pub fn write(&mut self, bytes: Bytes, is_last: bool, must_sync: bool) -> DiskOp {
        let (file, offset) = (self.file(), self.bytes);
        self.bytes += bytes.len() as u64;
        if is_last {
            self.step = if self.has_file { Step::Rename } else { Step::Persist };
        }
        if !self.has_file {
            return super::stream::pause();
        }
        if is_last || must_sync {
            DiskOp::WriteSync { file, offset, bytes }
        } else {
            DiskOp::Write { file, offset, bytes }
        }
    }
}

/// The next bytes of a snapshot, and whether they are the last ones. Those may be none. `begun` has
/// the bytes that are not written yet.
pub(super) fn piece_of_state<S: StateMachine>(
    saving: &mut Saving<S>,
    begun: &mut Bytes,
    len: usize,
) -> (Bytes, bool) {
    // A part may be as long as thousands of pieces. It is copied once.
    if begun.len() < len {
        let mut bytes = Vec::with_capacity(len + 2 * PART_BYTES);
        bytes.extend_from_slice(&std::mem::take(begun));
        while bytes.len() < len {
            let Some((first, rest)) = saving.next_pieces() else { return (bytes.into(), true) };
            put_record_of([&first, &rest], &mut bytes);
        }
        *begun = bytes.into();
    }
    (begun.split_to(len), false)
}
