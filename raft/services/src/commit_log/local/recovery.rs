//! The start of a log. It reads the state, the folder's list and the newest segment. It changes
//! nothing before it has judged them.

use std::collections::{BTreeMap, BTreeSet};

use squall_raft::process::FileName;
use squall_raft::server::files::Disk;

use super::format::{self, MARK_BYTES, Point, SECTOR_BYTES, Segment, next_sector, to_usize};
use super::io::Io;
use super::state::{State, StateFiles};
use super::walk::{self, CHUNK_BYTES, Scan};
use super::{Damage, DamageKind, Log, LogError, LogOptions};

type Listing = BTreeMap<FileName, u64>;

impl<D: Disk> Log<D> {
    /// Opens the log on a disk, or begins one. The caller makes sure that no other log uses the
    /// disk.
    ///
    /// # Errors
    /// If the state files or the newest segment are damaged, another segment is missing or cut, or
    /// the disk fails.
    pub fn open_on(disk: D, options: LogOptions) -> Result<Self, LogError> {
        let mut io = Io(disk);
        let (files, state) = read_or_create(&mut io, &options)?;
        let listing: Listing = io.list()?.into_iter().collect();
        let mut log = Self::of(io, options, files, state);
        let leftovers = log.leftovers(&listing)?;
        let newest =
            log.open_segment().map(|segment| log.scan_newest(segment, &listing)).transpose()?;
        log.check_lengths(&listing)?;
        // The state and the names that were read may be in the page cache only.
        log.commit(log.state.clone())?;
        leftovers.iter().try_for_each(|file| log.io.remove(file))?;
        log.io.sync_folder()?;
        if let Some((segment, scan)) = newest {
            log.resume(segment, scan, listing.get(&segment.file()).copied().unwrap_or(0))?;
        }
        Ok(log)
    }

    /// A view of the log on a disk, as a start would find it.
    pub(crate) fn view_of(disk: D, options: LogOptions) -> Result<Self, LogError> {
        let mut io = Io(disk);
        let (files, state) = StateFiles::read(&mut io)?.ok_or_else(StateFiles::missing)?;
        let listing = io.list()?.into_iter().collect();
        let mut log = Self::of(io, options, files, state).read_only();
        if let Some((_, scan)) =
            log.open_segment().map(|segment| log.scan_newest(segment, &listing)).transpose()?
        {
            log.points = scan.points;
            log.set_end(scan.end);
        }
        Ok(log)
    }

    /// The state files, and those of this many segments.
    pub(crate) fn newest_files(&self, segments: usize) -> Vec<FileName> {
        let newest = self.state.segments.iter().rev().take(segments).map(|segment| segment.file());
        super::state::NAMES.map(FileName::from).into_iter().chain(newest).collect()
    }

    /// The files of segments that were removed, or were never finished.
    fn leftovers(&mut self, listing: &Listing) -> Result<Vec<FileName>, LogError> {
        let listed: BTreeSet<_> = self.state.segments.iter().flat_map(Segment::files).collect();
        let mut leftovers = Vec::new();
        for (file, len) in listing.iter().filter(|(file, _)| !listed.contains(file)) {
            let Some((number, is_segment)) = format::number_of(file) else { continue };
            if is_segment && *len > SECTOR_BYTES {
                let owner =
                    self.io.read(file, 0, SECTOR_BYTES)?.and_then(|header| format::owner(&header));
                let is_foreign = owner.is_some_and(|[log, ..]| log != self.state.log);
                // Such a file is refused even if damage is accepted, because a later segment could
                // take its name.
                if is_foreign || number >= self.state.number {
                    let kind = if is_foreign { DamageKind::Foreign } else { DamageKind::Unlisted };
                    return Err(Damage::new(file, 0, 0..0, kind).into());
                }
            }
            leftovers.push(file.clone());
        }
        Ok(leftovers)
    }

    fn check_lengths(&mut self, listing: &Listing) -> Result<(), LogError> {
        for segment in &self.state.segments {
            if listing.get(&segment.file()).is_none_or(|len| *len < segment.end.position) {
                let end = walk::scan(&mut self.io, *segment)?.end;
                self.options.judge(walk::diagnose(
                    &mut self.io,
                    *segment,
                    end,
                    segment.end.offset,
                )?)?;
            }
        }
        Ok(())
    }

    /// Finds the end of the segment that took appends.
    fn scan_newest(
        &mut self,
        segment: Segment,
        listing: &Listing,
    ) -> Result<(Segment, Scan), LogError> {
        let position = listing.get(&segment.file()).copied().unwrap_or(0);
        let mut scan = walk::scan(
            &mut self.io,
            Segment { end: Point { position, ..segment.end }, ..segment },
        )?;

        // The records before the lowest one no longer count.
        scan.damage.retain(|damage| damage.records.end > self.state.lowest);
        if let Some(damage) = walk::check_header(&mut self.io, segment)? {
            scan.damage.insert(0, damage);
        }

        if scan.end.offset < segment.end.offset {
            scan.damage.push(walk::diagnose(&mut self.io, segment, scan.end, segment.end.offset)?);
            scan.end = segment.end;
        }

        if scan.durable.offset < segment.end.offset {
            scan.durable = segment.end;
        }
        scan.damage.first().map_or(Ok(()), |damage| self.options.judge(damage.clone()))?;
        Ok((segment, scan))
    }

    /// Removes a torn tail, and makes all whole records durable.
    fn resume(&mut self, segment: Segment, scan: Scan, len: u64) -> Result<(), LogError> {
        let (file, durable) = (segment.file(), Segment { end: scan.durable, ..segment });
        self.points = scan.points;
        self.set_end(scan.durable);
        if scan.end.offset > scan.durable.offset {
            return match self.move_tail(durable, scan.end) {
                // A sync has to do. It misses only records whose sync failed, and whose removal
                // then failed too.
                Err(error) if error.is_full() && !self.has_failed() => {
                    self.io.sync(&file)?;
                    self.seal(Segment { end: scan.end, ..segment }, None)
                }
                moved => moved,
            };
        }

        if !scan.damage.is_empty() {
            return self.seal(durable, None);
        }
        let end = next_sector(scan.durable.position) + MARK_BYTES as u64;
        if len > end {
            self.io.truncate(&file, end)?;
        }
        self.write_mark(durable);

        // An earlier start may have cut the file without a sync. The torn records must not come
        // back after new ones.
        self.io.sync(&file)
    }

    /// Copies the records that no mark vouches for into a new segment.
    ///
    /// They may be in the page cache only, where a failed sync has left them, so they must be
    /// written again. They may also be acknowledged, so they must not be overwritten: a second
    /// power loss could destroy them.
    fn move_tail(&mut self, durable: Segment, end: Point) -> Result<(), LogError> {
        let (start, number) = (self.state.end(), self.state.number);
        // The number is used up first, so that the next start takes an unfinished copy for a
        // leftover.
        self.commit(State { number: number + 1, ..self.state.clone() })?;

        let from = next_sector(durable.end.position) + MARK_BYTES as u64;
        let to = SECTOR_BYTES + MARK_BYTES as u64;
        let copy = Segment {
            number,
            start,
            end: Point { position: end.position - from + to, ..end },
            ..durable
        };
        let (source, file) = (durable.file(), copy.file());
        let copied = self.create(copy).and_then(|()| {
            self.io.write(&file, SECTOR_BYTES, copy.mark(start))?;
            (from..end.position).step_by(to_usize(CHUNK_BYTES)).try_for_each(|at| {
                let bytes = self
                    .io
                    .read(&source, at, CHUNK_BYTES.min(end.position - at))?
                    .unwrap_or_default();
                self.io.write(&file, at - from + to, bytes)
            })
        });

        copied.inspect_err(|_| _ = self.io.remove(&file))?;
        self.io
            .sync(&file)
            .and_then(|()| self.io.sync_folder())
            .map_err(|error| self.fail(error))?;

        let scan = walk::scan(&mut self.io, copy)?;
        if scan.end != copy.end {
            return Err(
                Damage::new(&source, from, start.offset..end.offset, DamageKind::Flipped).into()
            );
        }

        self.seal(durable, Some(copy))?;
        self.points = scan.points;
        self.write_mark(copy);
        Ok(())
    }

    /// Ends the appends to the newest segment. They continue in `next`, or in a new one.
    fn seal(&mut self, sealed: Segment, next: Option<Segment>) -> Result<(), LogError> {
        let mut state = State { is_open: next.is_some(), ..self.state.clone() };
        let is_needed = sealed.end.offset > sealed.start.offset.max(state.lowest);
        state.segments.pop();
        state.segments.extend(is_needed.then_some(sealed).into_iter().chain(next));
        self.commit(state)?;
        if is_needed {
            self.write_index(sealed, &self.points.clone())?;
            self.trim(&sealed.file(), sealed.end)?;
        }
        Ok(())
    }
}

impl LogOptions {
    fn judge(&self, damage: Damage) -> Result<(), LogError> {
        if !self.accepts_damage {
            return Err(damage.into());
        }
        tracing::warn!("{damage}");
        Ok(())
    }
}

fn read_or_create<D: Disk>(
    io: &mut Io<D>,
    options: &LogOptions,
) -> Result<(StateFiles, State), LogError> {
    // A killed process may have left changes of names that are not durable. Later ones must not
    // overtake them.
    io.sync_folder()?;
    match StateFiles::read(io)? {
        Some((mut files, state)) if state.is_removed => {
            files.reserve(io, &state)?;
            files.write(io, &state)?;
            remove_all(io, &files)?;
        }
        Some(found) => return Ok(found),
        None => {}
    }

    for (file, _) in io.list()? {
        if format::number_of(&file).is_some() {
            return Err(StateFiles::missing().into());
        }
        // Raft's own log, or the records of a member of a distributed log.
        if file.0.starts_with("wal-") || &*file.0 == "current" {
            return Err(LogError::NotALog { file: file.to_string() });
        }
    }
    let state = State { log: options.identity.unwrap_or(0), ..State::default() };
    Ok((StateFiles::create(io, &state)?, state))
}

/// Removes the files of a log whose state says that it is removed. The state goes last.
pub(super) fn remove_all<D: Disk>(io: &mut Io<D>, files: &StateFiles) -> Result<(), LogError> {
    io.list()?
        .iter()
        .filter(|(file, _)| format::number_of(file).is_some())
        .try_for_each(|(file, _)| io.remove(file))?;
    io.sync_folder()?;
    files.remove(io)
}
