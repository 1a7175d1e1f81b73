//! The records of one generation: a local log, the [patches](super::patches) for its damage, and a
//! backlog for a full disk.
//!
//! Neither damage nor a full disk changes any result but that of a read. So all members keep the
//! same state.
//!
//! A leader's snapshot adds its records to those that the member has. So the records may reach
//! beyond the end of a state machine.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use squall_raft::process::FileName;

use super::command::stamped_len;
use super::generations::{Generations, Prefixed};
use super::patches::Patches;
use super::room::Room;
use crate::commit_log::local::Io;
use crate::commit_log::{Damage, DamageKind, Log, LogError, Record};
use crate::lock;
use crate::mutants::mutant;

/// The limits of one answer, and of one part of a snapshot. Followers compute a leader's parts by
/// them, so they never change.
const PAGE_BYTES: u64 = 512 << 10;
pub(super) const PAGE_RECORDS: usize = 8_192;

/// The limits of one skip in a snapshot. Consensus waits while the lengths of these records are
/// read.
const SKIP_SEGMENTS: usize = 64;
const SKIP_RECORDS: usize = 1 << 20;

/// The maximum number of places of damage that are remembered. The next pass finds the others.
const DAMAGES_MAX: usize = 64;

pub(super) struct Records {
    generations: Arc<Generations>,
    pub generation: u64,
    /// `None` until the first write.
    log: Option<Log<Prefixed>>,
    patches: Patches,
    /// The records after the log, and the sum of their lengths. Raft's log keeps them until they
    /// are written.
    backlog: VecDeque<Bytes>,
    backlog_bytes: u64,
    /// The records before this offset were truncated, and their space was freed ahead of the
    /// checkpoint.
    gone: u64,
    /// The lowest offset of the last checkpoint.
    needed_from: u64,
    /// The first offset, the end and the error of each place that a read has failed at. Views share
    /// it.
    damage: Arc<Mutex<BTreeMap<u64, (u64, String)>>>,
}

/// Writing.
impl Records {
    pub fn new(generations: &Arc<Generations>, generation: u64) -> Self {
        let (patches, (backlog, damage)) =
            (Patches(Io(generations.writer.of(generation))), Default::default());
        Self {
            generations: Arc::clone(generations),
            generation,
            log: None,
            patches,
            backlog,
            backlog_bytes: 0,
            gone: 0,
            needed_from: 0,
            damage,
        }
    }

    /// The records of a checkpoint, in this log.
    pub fn with(self, log: Log<Prefixed>, offsets: Range<u64>) -> Result<Self, LogError> {
        if log.lowest() > offsets.start || log.next() < offsets.end {
            return Err(Damage::new(
                &format!("g{}-*.segment", self.generation),
                0,
                offsets,
                DamageKind::Missing,
            )
            .into());
        }
        Ok(Self { log: Some(log), ..self })
    }

    /// The same records through the second handle on the disk.
    pub fn view(&self) -> Self {
        let disk = self.generations.reader.of(self.generation);
        Self {
            generations: Arc::clone(&self.generations),
            log: self.log.as_ref().map(|log| log.view_on(disk.clone())),
            patches: Patches(Io(disk)),
            backlog: self.backlog.clone(),
            damage: Arc::clone(&self.damage),
            ..*self
        }
    }

    pub fn log(&mut self) -> Result<&mut Log<Prefixed>, LogError> {
        match &mut self.log {
            Some(log) => Ok(log),
            none => Ok(none.insert(self.generations.log(self.generation)?)),
        }
    }

    /// The offset of the first record of the backlog.
    fn written(&self) -> u64 {
        self.log.as_ref().map_or(0, Log::next)
    }

    pub fn end(&self) -> u64 {
        self.written() + self.backlog.len() as u64
    }

    /// Turns the error of a full disk into `None`, if the log can continue after it.
    pub fn if_room<T>(&self, result: Result<T, LogError>) -> Result<Option<T>, LogError> {
        match result {
            Err(error) if error.is_full() && !self.log.as_ref().is_some_and(Log::has_failed) => {
                Ok(None)
            }
            result => result.map(Some),
        }
    }

    /// Returns false if there is no room.
    fn write(&mut self, records: &[Bytes], room: &Room) -> Result<bool, LogError> {
        if !room.may_write(bytes_of(records) + 8 * records.len() as u64) {
            return Ok(false);
        }
        let appended = self.log().and_then(|log| log.append_unsynced(records));
        Ok(self.if_room(appended)?.is_some())
    }

    /// Returns whether a snapshot that begins at an offset can build on these records.
    pub fn reaches(&self, offset: u64) -> bool {
        self.log
            .as_ref()
            .is_some_and(|log| (log.lowest().max(self.needed_from)..log.next()).contains(&offset))
    }

    /// Removes those of some records that are here already. Committed records are the same at all
    /// members.
    fn only_new(&self, first: u64, mut records: Vec<Bytes>) -> Vec<Bytes> {
        let known = usize::try_from(self.end().saturating_sub(first)).unwrap_or(usize::MAX);
        records.drain(..known.min(records.len()));
        records
    }

    /// Adds a page of a snapshot. Returns false if there is no room.
    pub fn restore(
        &mut self,
        first: u64,
        records: Vec<Bytes>,
        room: &Room,
    ) -> Result<bool, LogError> {
        let records = self.only_new(first, records);
        Ok(records.is_empty() || !self.has_backlog() && self.write(&records, room)?)
    }

    pub fn append(&mut self, first: u64, records: Vec<Bytes>, room: &Room) -> Result<(), LogError> {
        let records = self.only_new(first, records);
        let may_write = self.backlog.is_empty() || mutant!(AppendOvertakesTheBacklog);
        if !may_write || !self.write(&records, room)? {
            self.backlog_bytes += bytes_of(&records);
            self.backlog.extend(records);
            self.report_backlog(room);
        }
        Ok(())
    }

    fn report_backlog(&self, room: &Room) {
        room.backlog_bytes
            .store(self.backlog_bytes + (self.backlog.len() * size_of::<Bytes>()) as u64, Relaxed);
    }

    pub fn has_backlog(&self) -> bool {
        !self.backlog.is_empty()
    }

    /// Writes the backlog, and frees the records before `lowest` if room is short. Those of a
    /// backup or join in flight stay.
    pub fn make_room(&mut self, lowest: u64, room: &Room) -> Result<(), LogError> {
        let pins = self.generations.pins(self.generation);
        let lowest = pins
            .iter()
            .filter(|pin| !pin.is_idle())
            .map(|pin| pin.offsets.start)
            .fold(lowest, u64::min);
        let mut is_tight = false;
        loop {
            room.look();
            while let Some(first) = self.backlog.front().cloned()
                && self.write(std::slice::from_ref(&first), room)?
            {
                self.backlog.pop_front();
                self.backlog_bytes -= first.len() as u64;
            }

            self.report_backlog(room);
            room.make_spare();
            is_tight |= room.is_tight();
            let Some(log) = self.log.as_mut().filter(|_| is_tight) else { return Ok(()) };

            let discarded = match log.discard(self.gone, lowest) {
                Err(error) if error.is_full() && room.remove_spare() => {
                    log.discard(self.gone, lowest)
                }
                discarded => discarded,
            };
            let Some(Some(end)) = self.if_room(discarded)? else { return Ok(()) };
            self.gone = end;
        }
    }

    /// Removes the files of the records before the lowest offset of a new checkpoint, except those
    /// that views need.
    pub fn truncate(&mut self, lowest: u64) -> Result<(), LogError> {
        self.needed_from = lowest;
        self.follow_pins()?;
        let pins = self.generations.pins(self.generation);
        let is_pinned = |offsets: Range<u64>| {
            pins.iter()
                .any(|pin| pin.offsets.start < offsets.end && offsets.start <= pin.offsets.end)
        };
        self.log()?.remove_segments(|offsets| offsets.end <= lowest && !is_pinned(offsets))
    }

    /// Truncates the log as far as the last checkpoint and the views allow.
    pub fn follow_pins(&mut self) -> Result<(), LogError> {
        let lowest = self
            .generations
            .pins(self.generation)
            .iter()
            .map(|pin| pin.offsets.start)
            .fold(self.needed_from, u64::min);
        let Some(log) = self.log.as_mut().filter(|log| lowest > log.lowest()) else {
            return Ok(());
        };
        log.truncate(lowest)?;
        self.patches.remove_before(lowest)
    }
}

/// Reading.
impl Records {
    fn backlog_from(&self, offset: u64) -> impl Iterator<Item = &Bytes> {
        self.backlog
            .iter()
            .skip(usize::try_from(offset.saturating_sub(self.written())).unwrap_or(usize::MAX))
    }

    /// The sum of the lengths of some records.
    pub fn bytes_in(&mut self, offsets: Range<u64>) -> Result<u64, LogError> {
        Ok(self.bytes_from(offsets.start)?.saturating_sub(self.bytes_from(offsets.end)?))
    }

    /// The bytes of the records from an offset on.
    pub fn bytes_from(&mut self, offset: u64) -> Result<u64, LogError> {
        let written = if offset < self.written() { self.log()?.bytes_from(offset)? } else { 0 };
        Ok(written + bytes_of(self.backlog_from(offset)))
    }

    /// As [`Log::offset_keeping`], for the records before `end`.
    pub fn offset_keeping(&mut self, bytes: u64, end: u64) -> Result<u64, LogError> {
        let mut bytes = bytes.saturating_add(self.bytes_from(end)?);
        if let Some(left) = bytes.checked_sub(self.backlog_bytes) {
            return self.log.as_mut().map_or(Ok(0), |log| log.offset_keeping(left));
        }
        let kept =
            self.backlog.iter().rev().map_while(|record| {
                bytes.checked_sub(record.len() as u64).map(|left| bytes = left)
            });
        Ok(self.end() - kept.count() as u64)
    }

    /// A page of records, and the error that has ended it early. Without one, it is the same page
    /// at all members and at all times.
    pub fn page(&mut self, from: u64, records_max: usize) -> (Vec<Bytes>, Result<(), LogError>) {
        let mut page =
            Page { records: Vec::new(), from, records_max: records_max.min(PAGE_RECORDS) };
        let mut result = self.fill(&mut page);
        if let Err(LogError::Damaged(Damage { file, .. }) | LogError::Disk { file, .. }) =
            &mut result
        {
            *file = format!("g{}-{file}", self.generation);
        }

        // Most damage hits one record, and the next one can be found.
        if let Err(LogError::Damaged(damage)) = &mut result
            && self.log.as_mut().and_then(|log| log.find(page.next() + 1)).is_some()
        {
            damage.records.end = page.next() + 1;
        }

        if let Err(error) = &result {
            let (known, at) = (&mut *lock(&self.damage), page.next());
            if known.len() < DAMAGES_MAX && known.range(..=at).all(|(_, (end, _))| *end <= at) {
                known.insert(at, (self.end_of(error, at), error.to_string()));
            }
        }
        (page.records.into_iter().map(|record| record.payload).collect(), result)
    }

    /// The first pages of some records that are here in full: the offset after them, and the length
    /// of each in a snapshot.
    pub fn known_pages(&mut self, offsets: Range<u64>) -> (u64, Vec<u64>) {
        let (mut end, mut pages) = (offsets.start, Vec::new());
        let (mut page, mut bytes) = (Vec::new(), 0);
        let lengths =
            self.log.iter_mut().flat_map(|log| log.lengths_from(offsets.start, SKIP_SEGMENTS));
        for (_, len) in offsets.clone().zip(lengths.map(u64::from)).take(SKIP_RECORDS) {
            if !fits_page(page.len(), PAGE_RECORDS, bytes + len) {
                end += page.len() as u64;
                pages.push(stamped_len(&page));
                (page, bytes) = (Vec::new(), 0);
            }
            page.push(len);
            bytes += len;
        }
        (end, pages)
    }

    fn fill(&mut self, page: &mut Page) -> Result<(), LogError> {
        let mut searched = None;
        while let Some(log) = self.log.as_mut().filter(|log| page.next() < log.next())
            && let Err(error) =
                log.read_on(page.next(), &mut page.records, page.records_max, PAGE_BYTES)
        {
            let at = page.next();
            if let Some(patch) = self.patches.read(log.identity(), at) {
                if !page.add((at..log.next()).zip(&patch).map(|(_, record)| record)) {
                    return Ok(());
                }
            } else if searched.replace(at) == Some(at) || log.find(at).is_none() {
                return Err(error);
            }
        }

        if page.next() >= self.written() {
            page.add(self.backlog_from(page.next()));
        }
        Ok(())
    }

    /// The offset after the records that an error at an offset may concern.
    fn end_of(&self, error: &LogError, at: u64) -> u64 {
        let end = if let LogError::Damaged(damage) = error {
            damage.records.end
        } else {
            at + PAGE_RECORDS as u64
        };
        end.min(self.written()).max(at + 1)
    }
}

/// Damage.
impl Records {
    /// As [`Log::newest_files`]; `None` before the first write.
    pub fn newest_files(&self, segments: usize) -> Option<Vec<FileName>> {
        self.log.as_ref().map(|log| log.newest_files(segments))
    }

    /// Checks one page, and returns the offset of the next one.
    pub fn scrub(&mut self, from: u64) -> u64 {
        let (records, result) = self.page(from, PAGE_RECORDS);
        let next = from + records.len() as u64;
        self.repair_lengths(from..next);
        result.map_or_else(|error| self.end_of(&error, next), |()| next)
    }

    /// Writes the lost lengths of the segments that end among some records. The next pass repeats a
    /// failure.
    fn repair_lengths(&mut self, offsets: Range<u64>) -> Option<()> {
        let log = self.log.as_mut().filter(|log| !log.has_failed())?;
        let lowest = log.lowest();
        for Range { start, end } in log.repair_lengths(offsets.start + 1..offsets.end + 1) {
            let (mut lengths, mut from) = (Vec::new(), start.max(lowest));
            while from < end {
                let (records, result) = self.page(from, usize::try_from(end - from).ok()?);
                from += result.ok().map(|()| records.len() as u64)?;
                lengths.extend(records.iter().flat_map(|record| u32::try_from(record.len())));
            }
            self.log.as_mut()?.set_last_lengths(end, lengths).ok()?;
        }
        Some(())
    }

    /// The known places from an offset on that still cannot be read, with their errors.
    pub fn damage(&mut self, lowest: u64) -> Vec<(Range<u64>, String)> {
        let known = std::mem::take(&mut *lock(&self.damage));
        for (first, (end, _)) in known {
            let from = first.max(lowest);
            if from < end {
                drop(self.page(from, usize::try_from(end - from).unwrap_or(usize::MAX)));
            }
        }
        lock(&self.damage).iter().map(|(first, (end, why))| (*first..*end, why.clone())).collect()
    }

    /// Takes another member's records, and checks those after them. Returns false if there is no
    /// room.
    pub fn patch(&mut self, first: u64, records: &[Bytes], room: &Room) -> Result<bool, LogError> {
        if !room.may_write(bytes_of(records)) {
            return Ok(false);
        }
        let log = self.log()?.identity();
        self.patches.write(log, first + u64::from(mutant!(PatchIsMisplaced)), records)?;
        self.repair_lengths(first..first + records.len() as u64);
        self.scrub(first + records.len() as u64);
        Ok(true)
    }
}

struct Page {
    records: Vec<Record>,
    from: u64,
    records_max: usize,
}

impl Page {
    const fn next(&self) -> u64 {
        self.from + self.records.len() as u64
    }

    /// Adds records by the rule of [`Log::read_batch`]. Returns whether all have fitted.
    fn add<'a>(&mut self, mut more: impl Iterator<Item = &'a Bytes>) -> bool {
        let mut bytes = bytes_of(self.records.iter().map(|record| &record.payload));
        more.all(|payload| {
            bytes += payload.len() as u64;
            let fits = fits_page(self.records.len(), self.records_max, bytes);
            self.records.extend(fits.then(|| Record {
                offset: self.next(),
                payload: payload.clone(),
                tag: None,
            }));
            fits
        })
    }
}

/// Returns whether a page of `records` records takes one more, which brings it to `bytes` bytes.
const fn fits_page(records: usize, records_max: usize, bytes: u64) -> bool {
    records < records_max && (bytes <= PAGE_BYTES || records == 0)
}

fn bytes_of<'a>(records: impl IntoIterator<Item = &'a Bytes>) -> u64 {
    records.into_iter().map(|record| record.len() as u64).sum()
}
