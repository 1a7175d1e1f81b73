//! The shadow of a durable log: reads the entries that a node's disk has promised, sync by sync and
//! segment by segment.
//!
//! It sees the data that would survive a power loss at this moment, whatever the node believes. An
//! acknowledgement that leaves too early is found at once, and not only if the power fails. Not
//! here: the judgement (`squall_checkers::raft`).

use squall_checkers::raft::Observation as Seen;
use squall_raft::digest::prefix_hash;
use squall_raft::entry::HardState;
use squall_raft::process::FileName;
use squall_raft::shared::SharedVec;
use squall_raft::store::format::{FileHeader, SECTOR_BYTES, SegmentId};
use squall_raft::store::reader::{Reader, Record, Step};
use squall_raft::types::{LogId, LogIndex, Term};

use crate::disk::{Content, Disk};

/// The fewest bytes that are read at a time: a frame of a common size, and a sector that shows that
/// nothing follows.
const WINDOW: usize = 1 << 10;

/// An entry that only a snapshot covers.
const UNKNOWN: (u64, u64) = (0, 0);

/// The promised log of one node.
#[derive(Clone, Debug)]
pub struct ShadowLog {
    node: u64,
    /// The position in the current segment, if there is a segment.
    at: Option<At>,
    /// The term and the prefix hash of each promised entry, purged or not. Payloads are not kept.
    /// Entries that only a snapshot covers are [`UNKNOWN`].
    log: SharedVec<(u64, u64)>,
    /// The log as it was before it is read again. A node that repairs a segment does without the
    /// payloads of purged entries, and they are known from here.
    earlier: SharedVec<(u64, u64)>,
    /// The index of the last purged entry.
    pub head: u64,
    hard: HardState,
    /// The snapshots by which the node has replaced its log in memory, with the hash of the log up
    /// to each.
    replacements: Vec<(LogId, u64)>,
    /// A reader before the last frame, and the frame's length, if a sector of it lacks its stamp.
    unstamped: Option<(Reader, usize)>,
    buffer: Vec<u8>,
}

/// A position in a segment.
#[derive(Clone, Debug)]
struct At {
    file: FileName,
    unique: u64,
    reader: Reader,
}

impl ShadowLog {
    pub fn new(node: u64) -> Self {
        Self {
            node,
            at: None,
            log: SharedVec::default(),
            earlier: SharedVec::default(),
            head: 0,
            hard: HardState::default(),
            replacements: Vec::new(),
            unstamped: None,
            buffer: Vec::new(),
        }
    }

    /// Returns whether a sector of the last promised frame lacks its stamp.
    pub const fn lacks_stamp(&self) -> bool {
        self.unstamped.is_some()
    }

    /// Index of the last promised entry.
    pub fn last_index(&self) -> u64 {
        self.log.len() as u64
    }

    /// Reads a disk that has gone back in time, and reports all its promises as new ones.
    pub fn read_anew(&mut self, disk: &Disk, report: &mut impl FnMut(Seen)) {
        self.read_again(first_of_chain(disk), disk, &mut |_| {});
        self.report_change(&Self::new(self.node), report);
    }

    /// Notes that the node replaces its log. Its disk will promise the same, without the hash.
    pub fn expect_replacement(&mut self, last: LogId, hash: u64) {
        self.replacements.push((last, hash));
    }

    /// Follows the durable image after a sync, and reports the new promises.
    pub fn follow(
        &mut self,
        file: &FileName,
        changed_from: u64,
        disk: &Disk,
        report: &mut impl FnMut(Seen),
    ) {
        match &self.at {
            Some(at) if at.file != *file => {
                self.read_on(disk, report);
                self.proceed_to(file, disk, report);
            }
            Some(at) if changed_from >= at.reader.offset() => self.read_on(disk, report),
            Some(_) => self.read_again(first_segment(disk), disk, report),
            None => self.proceed(0, disk, report),
        }
        self.look_for_stamps(disk);
    }

    /// Reads a last frame without stamps again. A power loss may have kept them from a write that
    /// was never synced.
    fn look_for_stamps(&mut self, disk: &Disk) {
        let Some(((mut reader, len), at)) = self.unstamped.zip(self.at.as_ref()) else { return };
        let mut bytes = vec![0; len];
        let len =
            disk.promised(&at.file).map_or(0, |content| content.read(reader.offset(), &mut bytes));
        self.unstamped.take_if(
            |_| matches!(reader.check(&bytes[..len]), Step::Complete(frame) if frame.written),
        );
    }

    /// Continues in the segment that was synced, if it is a later one. Its header nearly always
    /// names the current segment as the previous one. A rotation therefore costs the same, however
    /// many segments there are.
    fn proceed_to(&mut self, file: &FileName, disk: &Disk, report: &mut impl FnMut(Seen)) {
        let unique = self.at.as_ref().map_or(0, |at| at.unique);
        let Some(segment) = SegmentId::parse(file).filter(|segment| segment.unique > unique) else {
            return;
        };
        let Some(header) = disk.promised(file).and_then(header_of) else { return };
        if header.previous == unique && self.enter(file, segment, &header) {
            self.read_on(disk, report);
        } else {
            self.proceed(unique, disk, report);
        }
    }

    /// Reads all promised segments after one, in their order, as long as each one continues the
    /// previous one.
    fn proceed(&mut self, unique: u64, disk: &Disk, report: &mut impl FnMut(Seen)) {
        let segments = disk
            .promised_files()
            .filter_map(|(file, content)| Some((SegmentId::parse(file)?, file, content)));
        let mut later: Vec<_> = segments.filter(|(segment, ..)| segment.unique > unique).collect();
        later.sort_unstable_by_key(|(segment, ..)| segment.unique);
        for (segment, file, content) in later {
            if !header_of(content).is_some_and(|header| self.enter(file, segment, &header)) {
                return;
            }
            self.read_on(disk, report);
        }
    }

    /// Moves to the start of a segment, if it continues at the position that was read last. The
    /// first segment always does.
    fn enter(&mut self, file: &FileName, segment: SegmentId, header: &FileHeader) -> bool {
        let continues = self.at.as_ref().map(|at| at.reader.cursor()).is_none_or(|end| {
            // A segment starts with the chain and the sequence number with which the previous one
            // ended.
            (end.chain, end.sequence) == (header.chain, header.sequence)
        });
        if self.at.is_none() {
            self.hard = header.hard_state; // Earlier segments may be gone.
        }
        if continues {
            self.at = Some(At {
                file: file.clone(),
                unique: segment.unique,
                reader: Reader::new(header),
            });
        }
        continues
    }

    /// Reads the image again, because it changed before the current position. Only the net change
    /// is reported.
    fn read_again(&mut self, first: Option<SegmentId>, disk: &Disk, report: &mut impl FnMut(Seen)) {
        let (replacements, earlier) = (self.replacements.clone(), self.log.clone());
        let mut fresh = Self { replacements, earlier, ..Self::new(self.node) };
        // The entries before the first segment are purged, or were replaced.
        let before = first.map_or(0, |segment| segment.base.0 - 1);
        fresh.log = self.log.clone();
        fresh.log.truncate(usize::try_from(before).unwrap_or(usize::MAX));
        fresh.pad(before);
        fresh.proceed(
            first.map_or(0, |segment| segment.unique.saturating_sub(1)),
            disk,
            &mut |_| {},
        );
        fresh.earlier = SharedVec::default();
        let before = std::mem::replace(self, fresh);
        self.report_change(&before, report);
    }

    fn report_change(&self, before: &Self, report: &mut impl FnMut(Seen)) {
        let node = self.node;
        let same = |len: &usize| *len == 0 || self.log.get(len - 1) == before.log.get(len - 1);
        let common = (0..=self.log.len().min(before.log.len())).rev().find(same).unwrap_or(0);
        if common < before.log.len() {
            report(Seen::DurableTruncate { node, last_index: common as u64 });
        }

        let mut is_known = true;
        for (index, (term, hash)) in (1..).zip(self.log.iter()).skip(common) {
            match ((*term, *hash) != UNKNOWN, is_known) {
                (true, true) => {
                    report(Seen::DurableAppend { node, index, term: *term, hash: *hash })
                }
                (true, false) => report(Seen::DurableReplace { node, index, hash: *hash }),
                (false, _) => {}
            }
            is_known = (*term, *hash) != UNKNOWN;
        }

        if self.hard != before.hard {
            report(Seen::DurableVote {
                node,
                term: self.hard.term.0,
                vote: self.hard.vote.map(|vote| vote.0),
            });
        }
    }

    fn read_on(&mut self, disk: &Disk, report: &mut impl FnMut(Seen)) {
        let Some(content) = self.at.as_ref().and_then(|at| disk.promised(&at.file)) else {
            return;
        };
        let mut buffer = std::mem::take(&mut self.buffer);
        let mut wanted = WINDOW;
        while let Some(at) = &self.at {
            buffer.resize(wanted, 0);
            let len = content.read(at.reader.offset(), &mut buffer);
            match self.take(&buffer[..len], report) {
                Some(needed) if needed > len && len == wanted => wanted = needed.max(wanted * 2),
                Some(needed) if needed > 0 => break,
                Some(_) => {}
                None => break,
            }
        }
        self.buffer = buffer;
    }

    /// Takes the complete frames from bytes. Returns the size that the next frame needs, 0 to read
    /// on at the new position, or `None` at the end of the intact part.
    fn take(&mut self, bytes: &[u8], report: &mut impl FnMut(Seen)) -> Option<usize> {
        let mut reader = self.at.as_ref()?.reader;
        let start = reader.offset();
        loop {
            let at = usize::try_from(reader.offset() - start).unwrap_or(usize::MAX);
            let rest = bytes.get(at..).unwrap_or_default();
            if rest.first() == Some(&0) {
                // The common end: no frame begins with a zero, and reserved space holds nothing
                // else.
                return None;
            }

            let before = reader;
            match reader.check(rest) {
                // The next segment continues from the position before the seal.
                Step::Complete(frame) if matches!(frame.records[..], [Record::Sealed { .. }]) => {
                    return None;
                }
                Step::Complete(frame) => {
                    self.unstamped = (!frame.written)
                        .then(|| (before, usize::try_from(frame.len).unwrap_or_default()));
                    for record in frame.records {
                        self.take_record(record, report);
                    }
                    self.at.as_mut()?.reader = reader;
                }
                // The window may end inside a frame that is complete on the disk.
                Step::Incomplete { .. } if at > 0 => return Some(0),
                Step::Incomplete { needed } if !rest.is_empty() => {
                    return usize::try_from(needed).ok();
                }
                // A frame without its stamps is torn, and was never promised.
                Step::Damaged(frame) if frame.written && !self.earlier.is_empty() => {
                    reader.skip(&frame);
                    for record in frame.records {
                        self.take_record(record, report);
                    }
                    self.at.as_mut()?.reader = reader;
                }
                Step::Incomplete { .. } | Step::Damaged(_) | Step::Invalid(_) => return None,
            }
        }
    }

    fn take_record(&mut self, record: Record, report: &mut impl FnMut(Seen)) {
        let node = self.node;
        if let Record::Purge { through } = &record {
            self.head = through.index.0;
        }

        match record {
            Record::HardState(hard) => {
                self.hard = hard;
                report(Seen::DurableVote {
                    node,
                    term: hard.term.0,
                    vote: hard.vote.map(|vote| vote.0),
                });
            }
            Record::Truncate { last } => {
                self.log.truncate(usize::try_from(last.0).unwrap_or(usize::MAX));
                report(Seen::DurableTruncate { node, last_index: last.0 });
            }
            Record::Entry(entry) => self.append(entry.id, entry.payload.digest(), report),
            Record::Intact(run) => {
                run.iter().for_each(|(id, command)| self.append(id, command.digest, report))
            }
            // The entries of a purged head stay known here.
            Record::Purge { through } if through.index.0 > self.last_index() => {
                let Some((_, hash)) =
                    self.replacements.iter().rev().find(|(last, _)| *last == through).copied()
                else {
                    return;
                };
                self.pad(through.index.0 - 1);
                self.log.push((through.term.0, hash));
                report(Seen::DurableReplace { node, index: through.index.0, hash });
            }
            Record::Damaged(LogId { term, index }) if index.0 == self.last_index() + 1 => {
                let known =
                    usize::try_from(index.0 - 1).ok().and_then(|at| self.earlier.get(at)).copied();
                if let Some((term, hash)) = known.filter(|known| known.0 == term.0) {
                    self.log.push((term, hash));
                    report(Seen::DurableAppend { node, index: index.0, term, hash });
                }
            }
            // A seal says nothing about the log.
            Record::Damaged(_) | Record::Purge { .. } | Record::Sealed { .. } => {}
        }
    }

    /// Fills the log up to an index with entries that are not known.
    fn pad(&mut self, last: u64) {
        while self.last_index() < last {
            self.log.push(UNKNOWN);
        }
    }

    /// Appends an entry and hashes the log up to it, as `LogView` does. An entry that does not fit
    /// is ignored, because the node's own recovery will report it.
    fn append(&mut self, id: LogId, payload_digest: u64, report: &mut impl FnMut(Seen)) {
        let (last_term, last_hash) = self.log.last().copied().unwrap_or_default();
        let LogId { term: Term(term), index: LogIndex(index) } = id;
        if index != self.last_index() + 1 || term < last_term {
            return;
        }
        let hash = prefix_hash(last_hash, id, payload_digest);
        self.log.push((term, hash));
        report(Seen::DurableAppend { node: self.node, index, term, hash });
    }
}

/// The oldest promised segment that the node has not removed. A failed sync may forget a removal,
/// and later ones leave a gap after that segment. A start passes over such a leftover.
fn first_segment(disk: &Disk) -> Option<SegmentId> {
    let segments =
        disk.promised_files().filter_map(|(file, _)| Some((SegmentId::parse(file)?, file)));
    let is_removed = |file: &FileName| disk.names().all(|name| name != file);
    segments
        .min_by_key(|(segment, file)| (is_removed(file), segment.unique))
        .map(|(segment, _)| segment)
}

/// The oldest segment from which the newest one descends without a gap. A power loss may have
/// brought removed ones back, and no start has passed over them yet.
fn first_of_chain(disk: &Disk) -> Option<SegmentId> {
    let segments = || {
        disk.promised_files().filter_map(|(file, content)| Some((SegmentId::parse(file)?, content)))
    };
    let before = |(later, content): &(SegmentId, &Content)| {
        let previous = header_of(content)
            .map(|header| header.previous)
            .filter(|previous| *previous < later.unique)?;
        segments().find(|(segment, _)| segment.unique == previous)
    };
    std::iter::successors(segments().max_by_key(|(segment, _)| segment.unique), before)
        .last()
        .map(|(segment, _)| segment)
}

fn header_of(segment: &Content) -> Option<FileHeader> {
    let mut sector = [0; SECTOR_BYTES];
    segment.read(0, &mut sector);
    FileHeader::decode(&sector).ok()
}
