//! The bytes that rot if a fault chooses a segment or an entry of a log.
//!
//! The log is read as it is on the disk, with the walk that people inspect logs with. Not here: the
//! flips ([`crate::disk`]).

use std::ops::Range;

use squall_raft::process::FileName;
use squall_raft::store::format::SegmentId;
use squall_raft::store::inspect::{Found, Walk};
use squall_raft::store::reader::{Frame, Record};
use squall_raft::types::{LogIndex, NodeId};

use crate::disk::{Content, Disk, DiskFault};
use crate::run::context::Context;
pub use crate::run::faults::actions::RotPlace;
use crate::system::{Rot, System};

/// Flips the bits, if the log has their place.
pub fn inflict<S: System>(hooks: &mut S::Hooks, cx: &mut Context<'_, S>, rot: Rot) {
    let Rot { node, fault, key, bits, place, outside_atlas } = rot;
    if let Some((segment, bytes)) = cx.with_disk(NodeId(node), |disk| find(disk, place)).flatten() {
        let what =
            DiskFault::RotIn { key, bits, segment, bytes: (bytes.start, bytes.end), outside_atlas };
        cx.inflict(hooks, NodeId(node), fault, what, outside_atlas);
    }
}

/// Finds the place on a disk: a segment, and the bytes in it. `None` if the log there has no such
/// place.
#[must_use]
pub fn find(disk: &Disk, place: RotPlace) -> Option<(SegmentId, Range<u64>)> {
    let segments = segments(disk);
    match place {
        RotPlace::Segment(nth) => {
            let at = segments.len().checked_sub(usize::try_from(nth).ok()?)?;
            segments.get(at).map(|(segment, _)| (*segment, 0..u64::MAX))
        }
        RotPlace::Entry(index) => {
            let mut found = None;
            for (segment, content) in segments {
                each_frame(content, |frame| note(&frame, segment, LogIndex(index), &mut found));
            }
            found
        }
    }
}

/// Returns whether all damage of a disk is in the payloads of entries. The atlas has then left
/// their copies on other disks.
pub fn has_only_damaged_payloads<S: System>(cx: &Context<'_, S>, node: NodeId) -> bool {
    let payloads = |name: &FileName, content: &Content| {
        let mut places = Vec::new();
        if SegmentId::parse(name).is_some() {
            each_frame(content, |frame| {
                let entries = (0..frame.records.len())
                    .filter(|number| matches!(frame.records[*number], Record::Entry(_)));
                places.extend(entries.filter_map(|number| frame.payload_place(number)));
            });
        }
        places
    };
    let is_inside_atlas = cx.plan.faults.iter().all(|fault| !fault.outside_atlas);
    is_inside_atlas
        && cx.with_disk(node, |disk| !disk.is_intact() && disk.is_damaged_only_in(payloads))
            == Some(true)
}

/// The promised segments of a disk, the oldest one first.
pub(super) fn segments(disk: &Disk) -> Vec<(SegmentId, &Content)> {
    let segments = disk
        .promised_files()
        .filter_map(|(name, content)| Some((SegmentId::parse(name)?, content)));
    let mut segments: Vec<(SegmentId, &Content)> = segments.collect();
    segments.sort_by_key(|(segment, _)| segment.unique);
    segments
}

/// Follows one entry through a frame. A truncation removes it, and it may be appended anew.
fn note(
    frame: &Frame,
    segment: SegmentId,
    index: LogIndex,
    found: &mut Option<(SegmentId, Range<u64>)>,
) {
    for (number, record) in frame.records.iter().enumerate() {
        match record {
            Record::Entry(entry) if entry.id.index == index => {
                *found = frame.payload_place(number).map(|bytes| (segment, bytes));
            }
            Record::Truncate { last } if *last < index => *found = None,
            _ => {}
        }
    }
}

pub(super) fn each_frame(content: &Content, mut each: impl FnMut(Frame)) {
    each_found(content, |found| {
        if let Found::Frame(frame) = found {
            each(frame)
        }
    });
}

pub(super) fn each_found(content: &Content, mut each: impl FnMut(Found)) {
    let mut walk = Walk::of(content.len());
    let mut bytes = Vec::new();
    while let Some((offset, len)) = walk.wants() {
        bytes.resize(usize::try_from(len).unwrap_or(usize::MAX), 0);
        let read = content.read(offset, &mut bytes);
        walk.take(&bytes[..read], &mut each);
    }
}

#[cfg(test)]
mod tests {
    use squall_raft::entry::{Entry, Payload, Persist};
    use squall_raft::process::DiskOp;
    use squall_raft::store::Identity;
    use squall_raft::store::format::{Cursor, FileHeader};
    use squall_raft::store::writer::FrameWriter;
    use squall_raft::types::{IoId, LogId};

    use super::*;
    use crate::disk::Stamp;

    const SEGMENT: SegmentId = SegmentId { base: LogIndex(1), unique: 5 };

    fn append(index: u64, filled_with: u8) -> Persist {
        let payload = Payload::Command(vec![filled_with; 600].into());
        Persist::Append([Entry { id: LogId::new(1, index), payload }].into())
    }

    /// A log whose second entry was written twice.
    fn disk() -> (Disk, Vec<u8>) {
        let header = FileHeader::first(Identity::default(), SEGMENT);
        let (mut at, mut bytes) = (Cursor::first(&header), header.encode().to_vec());
        for items in [
            vec![append(1, b'a'), append(2, b'b')],
            vec![Persist::Truncate { last: LogIndex(1) }, append(2, b'c')],
        ] {
            bytes.extend_from_slice(&FrameWriter::default().encode(
                &mut at,
                IoId::default(),
                items.iter(),
            ));
        }

        let (file, mut disk) = (SEGMENT.file_name(), Disk::default());
        let write =
            DiskOp::WriteSync { file: file.clone(), offset: 0, bytes: bytes.clone().into() };
        for (what, ordinal) in [DiskOp::Create { file }, write, DiskOp::SyncDir].iter().zip(0..) {
            disk.execute(what, Stamp { boot: 1, ordinal }).expect("a working disk");
        }
        (disk, bytes)
    }

    #[test]
    fn a_chosen_entry_rots_where_it_was_written_last() {
        let (disk, bytes) = disk();
        let (segment, place) = find(&disk, RotPlace::Entry(2)).expect("it is there");
        let [from, to] = [place.start, place.end].map(|at| usize::try_from(at).expect("short"));
        let filled = bytes[from..to].iter().filter(|byte| **byte == b'c').count();
        assert_eq!((segment, filled, bytes[from], bytes[to - 1]), (SEGMENT, 600, b'c', b'c'));
        assert_eq!(find(&disk, RotPlace::Entry(3)), None);
    }

    #[test]
    fn segments_are_counted_from_the_newest() {
        let (disk, _) = disk();
        assert_eq!(find(&disk, RotPlace::Segment(1)), Some((SEGMENT, 0..u64::MAX)));
        assert_eq!([0, 2].map(|nth| find(&disk, RotPlace::Segment(nth))), [None, None]);
    }
}
