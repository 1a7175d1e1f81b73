//! The last batch of the log on a disk, which a drive without protection against power losses may
//! lose.
//!
//! Not here: whether a cluster promises to survive that ([`super::operator_errors`]).

use squall_raft::process::DiskOp;
use squall_raft::store::format::{FileHeader, SECTOR_BYTES, SegmentId};
use squall_raft::store::inspect::Found;
use squall_raft::store::reader::{Frame, Record};
use squall_raft::types::{LogId, LogIndex};

use super::rot::{each_found, each_frame, segments};
use crate::disk::{Disk, Stamp};

/// The last whole batch of a log.
pub struct Tail {
    segment: SegmentId,
    frame: Frame,
    is_newest: bool,
    /// The last entry that the log has purged.
    purged: LogIndex,
    /// The number of the last batch that a start has saved beside the log. That start may have torn
    /// the log's own copy.
    saved: u64,
}

impl Tail {
    /// Finds it in the newest segment that has a batch.
    pub fn of(disk: &Disk) -> Option<Self> {
        segments(disk).into_iter().rev().enumerate().find_map(
            |(later_segments, (segment, content))| {
                let (mut last, mut purged) = (None, LogIndex(0));
                each_found(content, |found| match found {
                    Found::Header(header) => purged = header.purged.index,
                    Found::Frame(frame) => {
                        for record in &frame.records {
                            if let Record::Purge { through } = record {
                                purged = through.index;
                            }
                        }
                        last = Some(frame);
                    }
                    Found::NoHeader(_) | Found::Bytes(_) => {}
                });
                Some(Self {
                    segment,
                    frame: last?,
                    is_newest: later_segments == 0,
                    purged,
                    saved: last_saved(disk),
                })
            },
        )
    }

    /// The number of batches that a start finds.
    pub fn number(&self) -> u64 {
        self.frame.header.sequence.max(self.saved)
    }

    /// True if the log has written nothing after it. The header of a later segment would vouch for
    /// it.
    pub fn is_last_write(&self) -> bool {
        let is_sealed =
            self.frame.records.iter().any(|record| matches!(record, Record::Sealed { .. }));
        self.is_newest && !is_sealed && self.saved <= self.frame.header.sequence
    }

    /// Its last entry, unless it also has a term, a vote or a purge. A truncation of all entries
    /// frees segments as a purge does.
    pub fn last_of_plain_entries(&self) -> Option<LogId> {
        let last = |last: Option<LogId>, record: &Record| match record {
            Record::Entry(entry) => Some(Some(entry.id)),
            Record::Intact(run) => Some(run.iter().last().map(|(id, _)| id)),
            Record::Truncate { last: end } => (*end > self.purged).then_some(last),
            Record::HardState(_)
            | Record::Damaged(_)
            | Record::Purge { .. }
            | Record::Sealed { .. } => None,
        };
        self.frame.records.iter().try_fold(None, last)?
    }

    /// The disk as it would be if this batch had never been written.
    pub fn removed_from(&self, disk: &Disk) -> Option<Disk> {
        let (file, mut disk) = (self.segment.file_name(), disk.with_room());
        let len = disk.promised(&file)?.len();
        let cut = DiskOp::Truncate { file: file.clone(), len: self.frame.offset };
        for what in [cut, DiskOp::Allocate { file: file.clone(), len }, DiskOp::Sync { file }] {
            disk.execute(&what, Stamp::default()).ok()?;
        }
        Some(disk)
    }
}

/// The highest number of a batch in a backup file, or 0. Such a file is an unfinished segment with
/// data after its header.
fn last_saved(disk: &Disk) -> u64 {
    let saved = disk
        .promised_files()
        .filter(|(name, _)| SegmentId::parse_unfinished(name).is_some())
        .filter_map(|(_, content)| {
            let (mut header, mut following) = ([0; SECTOR_BYTES], [0]);
            content.read(0, &mut header);
            content.read(SECTOR_BYTES as u64, &mut following);
            FileHeader::decode(&header).ok().filter(|_| following != [0])
        });
    saved.map(|header| header.sequence).max().unwrap_or_default()
}

/// The promised entries on a disk, as far as its segments have them. They are read here and not
/// taken from the judge, because a run must be the same without checks.
pub(crate) fn entries(disk: &Disk) -> Vec<LogId> {
    let mut log: Vec<LogId> = Vec::new();
    for (_, content) in segments(disk) {
        each_frame(content, |frame| {
            for record in frame.records {
                match record {
                    Record::Entry(entry) => log.push(entry.id),
                    Record::Intact(run) => log.extend(run.iter().map(|(id, _)| id)),
                    Record::Truncate { last } => log.retain(|id| id.index <= last),
                    Record::Purge { through }
                        if log.last().is_none_or(|last| last.index < through.index) =>
                    {
                        log.push(through)
                    }
                    Record::HardState(_)
                    | Record::Damaged(_)
                    | Record::Purge { .. }
                    | Record::Sealed { .. } => {}
                }
            }
        });
    }
    log
}
