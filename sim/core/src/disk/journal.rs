//! The model `linux`: what ext4 or XFS can do with their default mounts. `docs/linux.md` has the
//! source of each behaviour.
//!
//! One journal has the changes of all names and lengths, in their order. A power loss keeps a
//! prefix of it. A sync commits all of it, but only if its own file or folder needs that.
//!
//! Not here: the pages of a file (`page_cache`).

use std::ops::Range;
use std::sync::Arc;

use squall_raft::process::{DiskError, DiskOp, DiskReply, FileName};

use super::content::{Content, FILE_LEN_MAX};
use super::device::Field;
use super::directory::Change;
use super::mount::Details;
use super::page_cache::PageCache;
use super::tree::Entry;
use super::{Disk, Draw, PowerLoss, Stamp};
use crate::entropy::v1::{below, chance_ppm, mix};

/// A stamp after all others.
const END: Stamp = Stamp { boot: u32::MAX, ordinal: u64::MAX };

pub(super) const WHOLE_FILE: Range<u64> = 0..u64::MAX;

/// The draws of one power loss, or of one failed sync.
pub(super) struct Chances<'a> {
    pub kept_ppm: u32,
    pub salt: u64,
    pub draw: &'a Draw<'a>,
}

impl Chances<'_> {
    pub fn bits(&self, stamp: Stamp, number: u64, field: Field) -> u64 {
        mix((self.draw)(stamp, number, field), self.salt, 0, 0, 0)
    }

    pub fn keeps(&self, stamp: Stamp, number: u64) -> bool {
        chance_ppm(self.bits(stamp, number, Field::Fate), self.kept_ppm)
    }

    /// The number of survivors among changes that keep their order.
    pub fn prefix(&self, stamp: Stamp, number: u64, len: usize) -> usize {
        match self.kept_ppm {
            0 => 0,
            _ if self.keeps(stamp, number) => len,
            _ => usize::try_from(below(self.bits(stamp, number, Field::CutAt), len.max(1) as u64))
                .unwrap_or(0),
        }
    }
}

impl Disk {
    /// Lends the cache and the medium of a file.
    pub(super) fn change_cached(
        &mut self,
        at: usize,
        change: &mut dyn FnMut(&mut PageCache, &mut Content),
    ) {
        if let (Some(mount), Some(file)) = (&mut self.mount, &mut self.files[at]) {
            let (cache, file) = (&mut mount.inodes[at].cache, Arc::make_mut(file));
            change(cache, &mut file.media);
            file.len = cache.len;
        }
    }

    fn place_of(&self, name: &FileName) -> Result<usize, DiskError> {
        Ok(self.folder.live.get(name).ok_or(DiskError::NotFound)?.at())
    }

    fn cache_of(&self, name: &FileName) -> Result<&PageCache, DiskError> {
        Ok(&self.mounted_inodes()[self.place_of(name)?].cache)
    }

    /// Carries out a sync, or an operation on the bytes of a file. `None` for any other.
    pub(super) fn execute_with_journal(
        &mut self,
        op: &DiskOp,
        stamp: Stamp,
        details: &Details,
    ) -> Result<Option<DiskReply>, DiskError> {
        match op {
            DiskOp::Read { file, offset, len } => {
                let bytes = self.cache_of(file)?.read(&self.file(file)?.media, *offset, *len);
                return Ok(Some(DiskReply::Bytes(bytes.into())));
            }
            DiskOp::Write { file, offset, bytes } | DiskOp::WriteSync { file, offset, bytes } => {
                let range = *offset..offset.saturating_add(bytes.len() as u64);
                self.check_blocks(file, range.clone())?;
                self.change_cached(self.place_of(file)?, &mut |cache, media| {
                    cache.write(media, stamp, *offset, bytes);
                });
                if op.is_sync() {
                    self.sync_range(file, &range, details.has_attributes)?;
                }
            }
            DiskOp::Truncate { file, len } => {
                self.check_blocks(file, *len..*len)?;
                self.change_cached(self.place_of(file)?, &mut |cache, _| {
                    cache.set_len(stamp, *len)
                });
            }
            DiskOp::Allocate { file, len } => {
                let range = details.range.clone().unwrap_or(0..*len);
                self.check_blocks(file, range.clone())?;
                self.change_cached(self.place_of(file)?, &mut |cache, _| {
                    cache.reserve(range.clone());
                    if *len > cache.len {
                        cache.set_len(stamp, *len);
                    }
                });
            }
            DiskOp::Sync { file } => match file.0.strip_suffix("/.") {
                Some(key) if self.has_changed_folder(key) => self.commit_journal(),
                Some(_) => {}
                None => {
                    let range = details.range.as_ref().unwrap_or(&WHOLE_FILE);
                    self.sync_range(file, range, details.has_attributes)?;
                }
            },
            DiskOp::SyncDir => self.commit_journal(),
            _ => return Ok(None),
        }
        Ok(Some(DiskReply::Done))
    }

    fn check_blocks(&self, file: &FileName, range: Range<u64>) -> Result<(), DiskError> {
        let cache = self.cache_of(file)?;
        let exceeds = |capacity| {
            let cost: u64 = cache.costs(range.clone()).map(|(_, cost)| cost).sum();
            cost > 0 && self.used_bytes() + cost > capacity
        };
        let is_refused = range.end > FILE_LEN_MAX || self.capacity_bytes.is_some_and(exceeds);
        if is_refused { Err(DiskError::NoSpace) } else { Ok(()) }
    }

    fn has_changed_folder(&self, key: &str) -> bool {
        let names = self.folder.changes.iter().flat_map(|change| change.what.names());
        names.filter_map(Entry::of).any(|entry| entry.parent == key || entry.key == Some(key))
    }

    fn sync_range(
        &mut self,
        name: &FileName,
        range: &Range<u64>,
        has_attributes: bool,
    ) -> Result<(), DiskError> {
        let at = self.place_of(name)?;
        let is_new =
            |change: &Change| matches!(change, Change::Link { file, .. } if file.at() == at);
        if has_attributes
            || self.folder.changes.iter().any(|change| is_new(&change.what))
            || self.cache_of(name)?.needs_journal(&self.file(name)?.media, range)
        {
            self.commit_journal();
        }
        self.change_cached(at, &mut |cache, media| cache.sync(media, range));
        Ok(())
    }

    /// Makes all names durable, and under this model all lengths.
    pub(super) fn commit_journal(&mut self) {
        self.commit_lengths(END);
        self.folder.sync();
        if self.has_nameless {
            self.collect();
        }
    }

    fn commit_lengths(&mut self, before: Stamp) {
        for at in 0..self.files.len() {
            if self.mounted_inodes()[at].cache.has_new_length() {
                self.change_cached(at, &mut |cache, media| cache.commit(media, before));
            }
        }
    }

    /// Fails the sync of a file. Its dirty pages become clean, although only some were written.
    pub(super) fn fail_with_journal(&mut self, name: &FileName, chances: &Chances<'_>) {
        let Ok(at) = self.place_of(name) else { return };
        self.commit_journal();
        self.change_cached(at, &mut |cache, media| {
            cache.write_some(media, END, chances, &mut PowerLoss::default());
        });
    }

    pub(super) fn lose_power_with_journal(&mut self, chances: &Chances<'_>) -> PowerLoss {
        let mut journal = Vec::from_iter(self.folder.changes.iter().map(|change| change.stamp));
        journal.extend(self.mounted_inodes().iter().flat_map(|inode| inode.cache.new_lengths()));
        journal.sort_unstable();
        let kept = journal.first().map_or(0, |first| chances.prefix(*first, 2, journal.len()));
        let (lost_from, mut loss) =
            (journal.get(kept).copied().unwrap_or(END), PowerLoss::default());

        self.folder.changes.retain(|change| {
            loss.changes.push((change.stamp, change.stamp < lost_from));
            change.stamp < lost_from
        });
        self.folder.sync();
        self.folder.live = self.folder.media.clone();
        self.commit_lengths(lost_from);

        for at in 0..self.files.len() {
            self.change_cached(at, &mut |cache, media| {
                cache.write_some(media, lost_from, chances, &mut loss);
                cache.evict(media);
            });
        }
        self.collect();
        loss
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;
    use crate::disk::device::draw;
    use crate::disk::mount::{Model, Note};

    fn lose_power(disk: &mut Disk, key: u64) {
        disk.lose_power(mix(key, 0, 0, 0, 0), &|stamp, at, field| draw(key, stamp, at, field));
    }

    fn bytes_of(disk: &mut Disk, file: FileName) -> Vec<u8> {
        let read = disk.execute(&DiskOp::Read { file, offset: 0, len: u64::MAX }, END);
        let Ok(DiskReply::Bytes(bytes)) = read else { panic!("{read:?}") };
        bytes.into()
    }

    /// All that a power loss can leave after some steps, with the first byte of each page. The file
    /// `/a` begins with one page of `o`.
    fn outcomes(steps: &str) -> String {
        let files = [("/a".to_owned(), vec![b'o'; 4_096].into()), ("/d/".to_owned(), "".into())];
        let outcome = |key: u64| {
            let mut disk = Disk::mounted(Model::Linux { salt: 0 }, &files).unwrap();
            for (step, ordinal) in steps.split(", ").zip(1..) {
                take_step(&mut disk, step, Stamp { boot: 1, ordinal }, key);
            }
            lose_power(&mut disk, key);

            let names = Vec::from_iter(disk.names().filter(|it| !it.0.ends_with('/')).cloned());
            String::from_iter(names.into_iter().map(|name| {
                let pages = bytes_of(&mut disk, name.clone()).into_iter().step_by(4_096);
                format!("{name}={}", String::from_iter(pages.map(|it| char::from(it.max(b'.')))))
            }))
        };
        Vec::from_iter(BTreeSet::from_iter((0..400).map(outcome))).join(" ")
    }

    fn take_step(disk: &mut Disk, step: &str, stamp: Stamp, key: u64) {
        let [verb, name, last] = std::array::from_fn(|at| step.split(' ').nth(at).unwrap_or(""));
        let (file, offset) = (FileName::from(name), 4_096 * last.parse().unwrap_or(0));
        let bytes = vec![b'n'; 4_096].into();
        disk.take_note(Note::Details(Details { range: None, has_attributes: verb == "fsync" }));
        let op = match verb {
            "create" => DiskOp::Create { file },
            "rename" => DiskOp::Rename { from: file, to: last.into() },
            "write" => DiskOp::Write { file, offset, bytes },
            "dsync" => DiskOp::WriteSync { file, offset, bytes },
            "truncate" => DiskOp::Truncate { file, len: offset },
            "fsync" | "fdatasync" => DiskOp::Sync { file },
            "ticks" => return (0..name.parse().unwrap()).for_each(|_| disk.take_note(Note::Tick)),
            _ => {
                let draw = &|stamp, at, field| draw(!key, stamp, at, field);
                return disk
                    .fail_with_journal(&file, &Chances { kept_ppm: 500_000, salt: 0, draw });
            }
        };
        disk.execute(&op, stamp).unwrap();
    }

    #[test]
    fn a_power_loss_leaves_exactly_what_the_manual_says() {
        for (steps, expected) in [
            ("write /a 1, write /a 0", "/a=n /a=nn /a=o /a=on"),
            ("write /a 1, write /a 2", "/a=o /a=on /a=onn"),
            ("truncate /a 3, fsync /a, write /a 1, write /a 2", "/a=o.. /a=o.n /a=on. /a=onn"),
            ("truncate /a 0, write /a 0", "/a= /a=n /a=o"),
            ("write /a 0, dsync /a 1", "/a=nn /a=on"),
            ("write /a 0, fail /a, fsync /a", "/a=n /a=o"),
            ("write /a 0, fail /a, write /a 0, fsync /a", "/a=n"),
            ("create /b, create /c", "/a=o /a=o/b= /a=o/b=/c="),
            ("create /b, write /b 0, rename /b /a, fsync /.", "/a= /a=n"),
            ("truncate /a 2, create /b, fdatasync /b", "/a=o./b="),
            ("create /b, write /a 0, fdatasync /a", "/a=n /a=n/b="),
            ("create /b, write /a 0, fsync /a", "/a=n/b="),
            ("create /b, fsync /d/.", "/a=o /a=o/b="),
            ("create /b, write /b 0, ticks 6", "/a=o/b= /a=o/b=n"),
            ("create /b, write /b 0, ticks 7", "/a=o/b=n"),
        ] {
            assert_eq!(outcomes(steps), expected, "{steps}");
        }
    }

    proptest! {
        #![proptest_config(squall_effort::cases(128))]

        #[test]
        fn a_process_reads_what_it_wrote_and_a_sync_keeps_it(
            steps in prop::collection::vec((0..7u8, 0..12_000usize, 1..6_000usize), 1..30)
        ) {
            let (file, mut expected) = (|| FileName::from("/a"), Vec::new());
            let files = [("/a".to_owned(), "".into())];
            let mut disk = Disk::mounted(Model::Linux { salt: 0 }, &files).unwrap();
            for ((kind, at, len), byte) in steps.into_iter().zip(1u8..) {
                let (offset, bytes) = (at as u64, vec![byte; len].into());
                let op = match kind {
                    0 | 1 => DiskOp::Write { file: file(), offset, bytes },
                    2 => DiskOp::WriteSync { file: file(), offset, bytes },
                    3 => DiskOp::Truncate { file: file(), len: offset },
                    4 => DiskOp::Sync { file: file() },
                    _ => DiskOp::SyncDir,
                };
                disk.execute(&op, Stamp { boot: 1, ordinal: byte.into() }).unwrap();

                match kind {
                    0..3 => {
                        expected.resize(expected.len().max(at + len), 0);
                        expected[at..at + len].fill(byte);
                    }
                    3 => expected.resize(at, 0),
                    4 => lose_power(&mut disk, offset),
                    _ => disk.take_note(Note::Evict),
                }
                prop_assert!(bytes_of(&mut disk, file()) == expected);
            }
        }
    }
}
