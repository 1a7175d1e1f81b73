//! Reads entries back whose payloads are no longer in memory. It reads one piece of a segment at a
//! time, in parallel with writes.
//!
//! A caller that needs one entry usually needs the next ones too. So the frames after it are read
//! as well, up to a limit. The same reader as at boot checks each frame. A damaged frame is read
//! once more, because a read can go wrong on an intact medium. If the second read is damaged as
//! well, the payloads are lost.
//!
//! Not here: the places of entries ([`super::places`]), their use ([`crate::core::fetching`]).

use std::collections::VecDeque;

use super::places::{Place, Places};
use super::reader::{Frame, Reader, Record, Step};
use crate::entry::StoredEntry;
use crate::process::{DiskOp, FileName};
use crate::types::{LogId, LogIndex};

/// Upper limit of waiting requests. Further ones are dropped, and their callers ask again.
pub(super) const WANTED_MAX: usize = 64;

/// Upper limit of one read, unless a single frame is longer. An append carries as much by default.
const READ_BYTES: u64 = 1 << 20;

/// The entries to read back, and the read in flight.
#[derive(Clone, Debug, Default)]
pub(super) struct Fetch {
    wanted: VecDeque<LogId>,
    in_flight: Option<Read>,
}

#[derive(Clone, Debug)]
struct Read {
    id: LogId,
    /// The frame that holds the entry, and the frames after it. Not empty.
    places: Vec<Place>,
    is_repeated: bool,
}

/// The result of a read.
pub(super) enum Fetched {
    /// The read must be repeated.
    Again(DiskOp),
    /// The requested entry and its neighbours.
    Entries(Vec<StoredEntry>),
}

impl Fetch {
    /// Requests an entry.
    pub(super) fn want(&mut self, id: LogId) {
        let is_noted =
            self.wanted.contains(&id) || self.in_flight.as_ref().is_some_and(|read| read.id == id);
        if !is_noted && self.wanted.len() < WANTED_MAX {
            self.wanted.push_back(id);
        }
    }

    /// Returns whether a request waits. This is rare.
    pub(super) fn is_wanted(&self) -> bool {
        !self.wanted.is_empty()
    }

    /// The segment that is being read.
    pub(super) fn file(&self) -> Option<FileName> {
        self.in_flight.as_ref().map(|read| read.places[0].segment.file_name())
    }

    /// The next read, if none is in flight and a request waits. `last` is the last entry that was
    /// written.
    pub(super) fn next(&mut self, places: &Places, last: LogIndex) -> Option<DiskOp> {
        while self.in_flight.is_none() {
            let id = self.wanted.pop_front()?;
            let read = Read { id, places: places.run(id.index, READ_BYTES), is_repeated: false };
            // An entry may have been purged or truncated after the request.
            if !read.places.is_empty() && id.index <= last {
                let op = read.op();
                self.in_flight = Some(read);
                return Some(op);
            }
        }
        None
    }

    /// Takes the bytes that were read.
    pub(super) fn done(&mut self, bytes: &[u8]) -> Fetched {
        let read = self.in_flight.take().expect("a read was under way");
        let entries = read.decode(bytes);
        if !read.is_repeated && entries.iter().any(|entry| entry.payload.is_none()) {
            let op = read.op();
            self.in_flight = Some(Read { is_repeated: true, ..read });
            return Fetched::Again(op);
        }
        Fetched::Entries(entries)
    }
}

impl Read {
    fn op(&self) -> DiskOp {
        let (first, last) = (self.places[0], self.places[self.places.len() - 1]);
        let (offset, end) = (first.cursor.offset, last.cursor.offset + last.len);
        DiskOp::Read { file: first.segment.file_name(), offset, len: end - offset }
    }

    /// The entries of these frames, always including the requested one. A frame after the first may
    /// not be on the disk yet. So bytes that are no frame end the list, and do not count as damage.
    fn decode(&self, bytes: &[u8]) -> Vec<StoredEntry> {
        let mut entries = Vec::new();
        for place in &self.places {
            let from = usize::try_from(place.cursor.offset - self.places[0].cursor.offset)
                .unwrap_or(usize::MAX);
            match Reader::at(place.cursor).next(bytes.get(from..).unwrap_or_default()) {
                Step::Complete(frame) | Step::Damaged(frame) => add(&mut entries, frame),
                Step::Incomplete { .. } | Step::Invalid(_) => break,
            }
        }
        if entries.iter().any(|entry| entry.id == self.id) {
            entries
        } else {
            vec![StoredEntry { id: self.id, payload: None }]
        }
    }
}

/// Adds the entries that a frame leaves in the log, so that indexes stay consecutive.
fn add(entries: &mut Vec<StoredEntry>, frame: Frame) {
    for record in frame.records {
        let stored = match record {
            Record::Entry(entry) => StoredEntry { id: entry.id, payload: Some(entry.payload) },
            Record::Damaged(id) => StoredEntry { id, payload: None },
            Record::Truncate { last } => {
                cut_after(entries, last);
                continue;
            }
            Record::Intact(_)
            | Record::HardState(_)
            | Record::Purge { .. }
            | Record::Sealed { .. } => continue,
        };
        // A truncation may be in a frame without entries, and such a frame is not read here.
        cut_after(entries, stored.id.index.prev());
        entries.push(stored);
    }
}

/// Removes the entries after `last`. Indexes ascend, so only the end of the list is checked.
/// Usually there is nothing to remove.
fn cut_after(entries: &mut Vec<StoredEntry>, last: LogIndex) {
    while entries.pop_if(|entry| entry.id.index > last).is_some() {}
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::entry::{Entry, Payload, Persist};
    use crate::store::Identity;
    use crate::store::format::{Cursor, FileHeader, SegmentId};
    use crate::store::writer::FrameWriter;
    use crate::types::IoId;

    const SEGMENT: SegmentId = SegmentId { base: LogIndex(1), unique: 1 };

    fn append(term: u64, indexes: std::ops::RangeInclusive<u64>) -> Persist {
        let entry = |index| Entry {
            id: LogId::new(term, index),
            payload: Payload::Command(Bytes::from(vec![u8::try_from(index).expect("small"); 600])),
        };
        Persist::Append(indexes.map(entry).collect())
    }

    /// Two frames and their places. The first one truncates its own entries.
    fn frames() -> (Places, [Bytes; 2]) {
        let mut at = Cursor::first(&FileHeader::first(Identity::default(), SEGMENT));
        let mut places = Places::default();
        let first = [append(1, 1..=4), Persist::Truncate { last: LogIndex(2) }, append(2, 3..=3)];
        let frames = [&first[..], &[append(2, 4..=5)][..]].map(|items| {
            let cursor = at;
            let bytes = FrameWriter::default().encode(&mut at, IoId::default(), items.iter());
            places.note(Place { segment: SEGMENT, cursor, len: bytes.len() as u64 }, items.iter());
            bytes
        });
        (places, frames)
    }

    fn ids(fetched: Fetched) -> Vec<(LogId, bool)> {
        match fetched {
            Fetched::Entries(entries) => {
                entries.into_iter().map(|entry| (entry.id, entry.payload.is_some())).collect()
            }
            Fetched::Again(op) => panic!("{op:?}"),
        }
    }

    #[test]
    fn one_read_brings_what_frames_leave_in_the_log() {
        let (places, [first, second]) = frames();
        let both = [&first[..], &second].concat();
        let mut fetch = Fetch::default();
        for id in [LogId::new(2, 3), LogId::new(2, 4), LogId::new(2, 3)] {
            fetch.want(id);
        }

        let read = |offset, len: usize| DiskOp::Read {
            file: SEGMENT.file_name(),
            offset,
            len: len as u64,
        };
        assert_eq!(fetch.next(&places, LogIndex(u64::MAX)), Some(read(512, both.len())));
        assert!(
            fetch.file().is_some() && fetch.next(&places, LogIndex(u64::MAX)).is_none(),
            "one at a time"
        );

        fetch.want(LogId::new(2, 3));
        let all = [(1, 1), (1, 2), (2, 3), (2, 4), (2, 5)]
            .map(|(term, index)| (LogId::new(term, index), true));
        assert_eq!(ids(fetch.clone().done(&both)), all);
        assert_eq!(ids(fetch.done(&first)), all[..3], "the second may not be written yet");
        assert_eq!(
            fetch.next(&places, LogIndex(u64::MAX)),
            Some(read(512 + first.len() as u64, second.len()))
        );
        assert_eq!(ids(fetch.done(&second)), all[3..]);
        assert_eq!(fetch.next(&places, LogIndex(u64::MAX)), None, "nobody was noted twice");
    }

    /// A frame of an earlier leader, a frame with only a truncation, and a frame with new entries.
    /// The one in the middle is not decoded.
    #[test]
    fn what_was_truncated_between_two_frames_is_left_out() {
        let mut at = Cursor::first(&FileHeader::first(Identity::default(), SEGMENT));
        let (mut places, mut bytes) = (Places::default(), Vec::new());
        for items in [
            vec![append(1, 1..=4)],
            vec![Persist::Truncate { last: LogIndex(2) }],
            vec![append(2, 3..=3)],
        ] {
            let cursor = at;
            let frame = FrameWriter::default().encode(&mut at, IoId::default(), items.iter());
            places.note(Place { segment: SEGMENT, cursor, len: frame.len() as u64 }, items.iter());
            bytes.extend_from_slice(&frame);
        }

        let mut fetch = Fetch::default();
        fetch.want(LogId::new(1, 2));
        fetch.next(&places, LogIndex(u64::MAX));
        assert_eq!(
            ids(fetch.done(&bytes)),
            [(1, 1), (1, 2), (2, 3)].map(|(term, index)| (LogId::new(term, index), true))
        );
    }

    #[test]
    fn what_is_not_what_was_written_is_read_twice_and_then_lost() {
        let (places, [first, second]) = frames();
        let rotten = {
            let mut bytes = [&first[..], &second].concat();
            *bytes[..first.len()]
                .iter_mut()
                .rfind(|byte| **byte == 3)
                .expect("of the third entry") ^= 1;
            Bytes::from(bytes)
        };

        let ids_of = |entries: &[(u64, u64, bool)]| -> Vec<_> {
            entries
                .iter()
                .map(|(term, index, is_whole)| (LogId::new(*term, *index), *is_whole))
                .collect()
        };
        let lost = ids_of(&[(1, 1, false)]);
        for (bytes, found) in [
            (
                rotten,
                ids_of(&[(1, 1, true), (1, 2, true), (2, 3, false), (2, 4, true), (2, 5, true)]),
            ),
            (second, lost.clone()), // a frame of another place
            (first.slice(..first.len() - 1), lost.clone()),
            (Bytes::new(), lost),
        ] {
            let mut fetch = Fetch::default();
            fetch.want(LogId::new(1, 1));
            let read = fetch.next(&places, LogIndex(u64::MAX));
            assert!(
                matches!(fetch.done(&bytes), Fetched::Again(again) if Some(&again) == read.as_ref())
            );
            assert_eq!(ids(fetch.clone().done(&bytes)), found);
            assert_eq!(ids(fetch.done(&first)).len(), 3, "the medium is well");
        }
    }

    #[test]
    fn an_entry_that_the_frame_does_not_leave_is_lost_and_a_purged_one_forgotten() {
        let (mut places, [first, _]) = frames();
        let mut fetch = Fetch::default();
        fetch.want(LogId::new(1, 3));
        fetch.next(&places, LogIndex(u64::MAX));
        assert!(matches!(fetch.done(&first), Fetched::Again(_)));
        assert_eq!(ids(fetch.done(&first)), [(LogId::new(1, 3), false)]);
        places.purge(LogIndex(3));
        fetch.want(LogId::new(1, 1));
        fetch.want(LogId::new(2, 4));
        assert!(matches!(
            fetch.next(&places, LogIndex(u64::MAX)),
            Some(DiskOp::Read { offset, .. }) if offset > 512
        ));
    }
}
