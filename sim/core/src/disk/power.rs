//! Power loss: the choice of unsynced writes and folder changes that reach the medium.
//!
//! A page cache is written back in any order, in sectors of 512 bytes. A file system may persist
//! folder changes in any order as well. Each unsynced change is therefore kept or lost by its own
//! draw. A write may be kept in only some of its sectors. A sector may hold garbage if the power
//! failed while it was written. Garbage reaches to the sector's end, because the device writes it
//! whole. A write may end at any byte, even inside a record. The share of kept changes is drawn per
//! power loss, because "nothing survived" and "all but the last write survived" find different
//! bugs. Bytes outside all unsynced writes never change.
//!
//! If a device lied, promised data may be missing on the medium, and a power loss would remove it
//! without a trace. No log can distinguish this from a write that never happened, so the *atlas*
//! forbids it. Such data is kept and counted as spared, unless its fault is outside the atlas. Data
//! that a failed sync marked clean was never promised, and is always lost.
//!
//! Not here: the fate of operations in flight (`device`).

use std::sync::Arc;

use super::content::Content;
use super::device::Field;
use super::directory::Folder;
use super::file::{Edit, File, Hold, Pending};
use super::journal::Chances;
use super::tree::FileSystem;
use super::{Disk, Draw, SECTOR, Stamp};
use crate::entropy::v1::{below, chance_ppm, mix};

/// The possible shares of kept unsynced changes. Each power loss draws one of them.
const KEPT_PPM: [u32; 4] = [0, 250_000, 500_000, 900_000];

/// The two lowest bits of the draw that tears a write in sectors.
pub(super) const TORN_IN_SECTORS: u64 = 2;

/// The fate of one unsynced change in a power loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteFate {
    /// The write is on the medium.
    Kept,
    /// The write is not on the medium.
    Lost,
    /// Only some of the sectors that it touches were written.
    Sectors {
        /// The number of written sectors.
        kept: u64,
        /// The number of touched sectors.
        of: u64,
        /// The number of sectors with neither old nor new data: the power failed while they were
        /// written.
        garbage: u64,
    },
    /// Only its beginning was written.
    Cut {
        /// The number of written bytes.
        kept: u64,
    },
}

/// The effects of a power loss on a disk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PowerLoss {
    /// The fate of every unsynced write and truncation.
    pub writes: Vec<(Stamp, WriteFate)>,
    /// The unsynced changes of the folder; true if the change was kept.
    pub changes: Vec<(Stamp, bool)>,
    /// The number of unsynced bytes that were lost.
    pub lost_bytes: u64,
    /// The number of promised changes that were missing on the medium and were added, because the
    /// atlas forbids their loss.
    pub spared: u64,
    /// The number of promised changes that were lost.
    pub broken: u64,
}

impl PowerLoss {
    /// The number of unsynced writes that were lost completely.
    #[must_use]
    pub fn writes_lost(&self) -> usize {
        self.writes.iter().filter(|(_, fate)| *fate == WriteFate::Lost).count()
    }

    /// The number of unsynced writes that are only partly on the medium.
    #[must_use]
    pub fn writes_torn(&self) -> usize {
        self.writes
            .iter()
            .filter(|(_, fate)| matches!(fate, WriteFate::Sectors { .. } | WriteFate::Cut { .. }))
            .count()
    }

    /// The number of sectors that hold garbage.
    #[must_use]
    pub fn garbage_sectors(&self) -> u64 {
        let of = |fate: &WriteFate| {
            if let WriteFate::Sectors { garbage, .. } = fate { *garbage } else { 0 }
        };
        self.writes.iter().map(|(_, fate)| of(fate)).sum()
    }
}

/// A power loss in progress.
struct Failing<'a> {
    kept_ppm: u32,
    draw: &'a Draw<'a>,
    loss: PowerLoss,
    /// Lost promises of the current file.
    broken: u64,
    tree: Option<FileSystem>,
    /// Set if the current file has lost a change of its length. An ordered file system then loses
    /// all later changes.
    has_gap: bool,
}

impl Disk {
    pub(super) fn lose_power(&mut self, style: u64, draw: &Draw<'_>) -> PowerLoss {
        let kept_ppm =
            usize::try_from(below(style, KEPT_PPM.len() as u64)).map_or(0, |at| KEPT_PPM[at]);
        if let Some(salt) = self.journal_salt() {
            return self.lose_power_with_journal(&Chances { kept_ppm, salt, draw });
        }

        let mut failing = Failing {
            kept_ppm,
            draw,
            loss: PowerLoss::default(),
            broken: 0,
            tree: self.abstract_model(),
            has_gap: false,
        };
        failing.folder(&mut self.folder);
        for file in self.files.iter_mut().flatten().map(Arc::make_mut) {
            failing.file(file);
        }
        self.collect();
        failing.loss
    }
}

impl Failing<'_> {
    fn folder(&mut self, folder: &mut Folder) {
        let mut lost = Vec::new();
        for pending in std::mem::take(&mut folder.changes) {
            // In a tree, a change depends on the earlier ones of its names, or in a journal on all.
            let depends_on =
                |earlier| self.tree == Some(FileSystem::Journaled) || pending.what.touches(earlier);
            let may_survive = pending.hold != Hold::Forgotten && !lost.iter().any(depends_on);
            let kept = pending.on_media
                || may_survive && (self.is_spared(&pending) || self.is_kept(&pending));
            if kept {
                folder.media.apply(&pending.what);
            }

            if kept
                && !pending.promised
                && let Some(parted) = &mut folder.parted
            {
                parted.apply(&pending.what);
            }

            if !kept && pending.promised {
                folder.scarred = true;
                self.loss.broken += 1;
            }
            self.loss.changes.push((pending.stamp, kept));
            lost.extend((!kept && self.tree.is_some()).then_some(pending.what));
        }
        folder.live = folder.media.clone();
        folder.agree();
    }

    /// True if the atlas keeps a change that a lying device promised and did not write.
    fn is_spared<T>(&mut self, pending: &Pending<T>) -> bool {
        let is_spared = pending.promised && pending.hold == Hold::Lied { outside_atlas: false };
        self.loss.spared += u64::from(is_spared);
        is_spared
    }

    fn is_kept<T>(&self, pending: &Pending<T>) -> bool {
        chance_ppm((self.draw)(pending.stamp, 0, Field::Fate), self.kept_ppm)
    }

    fn file(&mut self, file: &mut File) {
        let edits = std::mem::take(&mut file.edits);
        self.has_gap = false;
        // The loss of a misdirected write shows only if data follows it, so the other edits are
        // settled first.
        let (astray, others): (Vec<_>, Vec<_>) =
            edits.into_iter().partition(|edit| matches!(edit.hold, Hold::Astray { .. }));
        let (synced_end, torn_before) =
            (if astray.is_empty() { 0 } else { file.media.data_len() }, self.loss.writes_torn());

        // A lying device keeps accepted writes in its own cache and writes them to the medium in
        // order. A drawn prefix of them survives. The rest leaves no trace.
        let lies: Vec<Stamp> =
            others.iter().filter(|edit| edit.is_broken_lie()).map(|edit| edit.stamp).collect();
        let mut kept = lies
            .first()
            .map_or(0, |first| below((self.draw)(*first, 0, Field::LiesKept), lies.len() as u64));

        for edit in others {
            if edit.is_broken_lie() && kept == 0 {
                self.lose(file, &edit);
            } else {
                kept -= u64::from(edit.is_broken_lie());
                self.edit(file, &edit);
            }
        }

        // Data that a torn write has left proves nothing, because it may be the rest of the
        // misdirected one.
        let whole_end = if self.loss.writes_torn() > torn_before { synced_end } else { u64::MAX };
        for edit in astray {
            self.astray(file, &edit, whole_end);
        }
        file.len = file.media.len();

        let broken = std::mem::take(&mut self.broken);
        if file.parted.as_ref().is_some_and(|parted| !parted.same(&file.media)) {
            self.loss.broken += broken;
        }
        file.agree();
    }

    /// Records a lost promise. It counts only if the images differ in the end, because a later edit
    /// may cover it.
    fn lose(&mut self, file: &mut File, edit: &Pending<Edit>) {
        file.scarred = true;
        self.broken += 1;
        self.loss.writes.push((edit.stamp, WriteFate::Lost));
    }

    fn edit(&mut self, file: &mut File, edit: &Pending<Edit>) {
        if edit.on_media {
            // Applied again, because an older edit may just have overwritten it.
            edit.what.apply(&mut file.media);
            if !edit.promised
                && let Some(parted) = &mut file.parted
            {
                edit.what.apply(parted);
            }
            return;
        }

        let fate = if edit.hold == Hold::Forgotten {
            self.loss.lost_bytes += edit.what.len();
            WriteFate::Lost
        } else if self.is_spared(edit) || edit.promised {
            edit.what.apply(&mut file.media);
            WriteFate::Kept
        } else {
            self.draw_fate(file, edit)
        };
        self.loss.writes.push((edit.stamp, fate));
    }

    /// Settles a misdirected write, which is missing at its proper place. A log notices this only
    /// if data is after that place. Otherwise the log seems to end there. Only data before
    /// `whole_end` counts.
    fn astray(&mut self, file: &mut File, edit: &Pending<Edit>, whole_end: u64) {
        let Edit::Write { offset, bytes } = &edit.what else { return };
        let Hold::Astray { outside_atlas } = edit.hold else { return };
        let is_last = file.media.data_len().min(whole_end) <= offset + bytes.len() as u64;
        let spared = edit.promised && is_last && !outside_atlas;
        if spared {
            // A later write may lie over this one, so the promised image has the right bytes.
            let mut due = vec![0; bytes.len()];
            let len = file.promised().read(*offset, &mut due);
            file.media.write(*offset, &due[..len]);
            self.loss.spared += 1;
        }
        if edit.promised && !spared {
            return self.lose(file, edit);
        }
        self.loss.writes.push((edit.stamp, if spared { WriteFate::Kept } else { WriteFate::Lost }));
    }

    /// Writes the surviving part of an edit to the medium. Surviving data counts as promised from
    /// now on.
    fn draw_fate(&mut self, file: &mut File, edit: &Pending<Edit>) -> WriteFate {
        let is_ordered = self.tree.is_some_and(FileSystem::is_ordered);
        let resizes = !matches!(
            &edit.what,
            Edit::Write { offset, bytes } if offset + bytes.len() as u64 <= file.media.len()
        );
        let (has_gap, kept) = (self.has_gap, !self.has_gap && self.is_kept(edit));
        self.has_gap |= is_ordered && resizes && !kept;

        let draw = |stamp, sector, field| match (field, (self.draw)(stamp, sector, field)) {
            (Field::CutAt, _) if has_gap => 0,
            // An append is cut, and any other write is torn in whole sectors.
            (Field::CutAt, bits) if is_ordered => bits & !1 | u64::from(resizes),
            (Field::Garbage, bits) if is_ordered => bits | 1,
            (_, bits) => bits,
        };

        let images = std::iter::once(&mut file.media).chain(&mut file.parted);
        let (mut fate, mut lost_bytes) = (WriteFate::Kept, 0);
        for image in images {
            (fate, lost_bytes) = edit.survive(image, kept, &draw);
        }
        self.loss.lost_bytes += lost_bytes;
        fate
    }
}

impl Edit {
    pub(super) fn len(&self) -> u64 {
        if let Self::Write { bytes, .. } = self { bytes.len() as u64 } else { 0 }
    }
}

impl Pending<Edit> {
    /// True if a lying device promised the edit and may lose it.
    fn is_broken_lie(&self) -> bool {
        self.promised && !self.on_media && self.hold == Hold::Lied { outside_atlas: true }
    }

    /// Writes the surviving part into an image; returns the fate and the number of lost bytes.
    fn survive(&self, image: &mut Content, kept: bool, draw: &Draw<'_>) -> (WriteFate, u64) {
        if kept {
            self.what.apply(image);
            return (WriteFate::Kept, 0);
        }
        let Edit::Write { offset, bytes } = &self.what else {
            return (WriteFate::Lost, 0);
        };

        let cut = draw(self.stamp, 0, Field::CutAt);
        match cut & 3 {
            TORN_IN_SECTORS => write_sectors(image, *offset, bytes, |sector, field| {
                draw(self.stamp, sector, field)
            }),
            3 => {
                let kept = below(cut, bytes.len() as u64);
                image.write(*offset, &bytes[..usize::try_from(kept).unwrap_or(0)]);
                let fate = if kept == 0 { WriteFate::Lost } else { WriteFate::Cut { kept } };
                (fate, bytes.len() as u64 - kept)
            }
            _ => (WriteFate::Lost, bytes.len() as u64),
        }
    }
}

/// Writes only the sectors of `bytes` that are kept. On average every eighth of them holds garbage.
fn write_sectors(
    medium: &mut Content,
    offset: u64,
    bytes: &[u8],
    draw: impl Fn(u64, Field) -> u64,
) -> (WriteFate, u64) {
    let (mut kept, mut of, mut garbage, mut lost_bytes) = (0, 0, 0, 0);
    let (mut position, mut rest) = (offset, bytes);
    while !rest.is_empty() {
        let room = usize::try_from(SECTOR - position % SECTOR).unwrap_or(1);
        let (part, later) = rest.split_at(rest.len().min(room));
        let sector = position / SECTOR;
        let noise = draw(sector, Field::Garbage);
        let end = position + part.len() as u64;
        let is_last_in_sector = end.is_multiple_of(SECTOR) || end >= medium.len();
        of += 1;

        if draw(sector, Field::Sector) & 1 == 0 {
            lost_bytes += part.len() as u64;
        } else if noise & 7 == 0 && is_last_in_sector {
            garbage += 1;
            lost_bytes += part.len() as u64;
            medium.write(position, &noisy(noise, part.len()));
        } else {
            kept += 1;
            medium.write(position, part);
        }
        position += part.len() as u64;
        rest = later;
    }

    let fate = match kept {
        0 if garbage == 0 => WriteFate::Lost,
        all if all == of => WriteFate::Kept,
        _ => WriteFate::Sectors { kept, of, garbage },
    };
    (fate, lost_bytes)
}

fn noisy(key: u64, len: usize) -> Vec<u8> {
    let words = (0..len.div_ceil(8))
        .flat_map(|at| mix(key, at as u64, 0, 0, Field::Garbage as u64).to_le_bytes());
    words.take(len).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use bytes::Bytes;
    use proptest::prelude::*;
    use squall_raft::process::{DiskOp, FileName};

    use super::*;
    use crate::entropy::v1::mix;

    fn fail(disk: &mut Disk, seed: u64) -> PowerLoss {
        let draw = |stamp: Stamp, sector, field| mix(seed, stamp.ordinal, sector, 0, field as u64);
        disk.lose_power(mix(seed, 0, 0, 0, 99), &draw)
    }

    fn durable(disk: &Disk, name: &str) -> Option<Vec<u8>> {
        let content = disk.promised(&name.into())?;
        let mut bytes = vec![0; usize::try_from(content.len()).expect("short")];
        content.read(0, &mut bytes);
        Some(bytes)
    }

    /// Loses the power after an unsynced write of `len` bytes over synced data. Returns the
    /// promised bytes and the write's fate.
    fn torn(offset: u64, len: usize, seed: u64) -> (Vec<u8>, WriteFate) {
        let mut disk = Disk::default();
        let file = FileName::from("log");
        let write = |offset, byte, len| DiskOp::Write {
            file: file.clone(),
            offset,
            bytes: Bytes::from(vec![byte; len]),
        };
        let synced = [
            DiskOp::Create { file: file.clone() },
            write(0, 1, 2000),
            DiskOp::Sync { file: file.clone() },
            DiskOp::SyncDir,
        ];
        for (op, ordinal) in synced.iter().chain([&write(offset, 2, len)]).zip(0..) {
            disk.execute(op, Stamp { boot: 1, ordinal }).expect("a legal operation");
        }
        let loss = fail(&mut disk, seed);
        (durable(&disk, "log").expect("its name is synced"), loss.writes[0].1)
    }

    #[test]
    fn every_fate_happens_and_is_what_it_says() {
        let mut fates = BTreeSet::new();
        for seed in 0..400 {
            let (bytes, fate) = torn(700, 1800, seed);
            let written = bytes.iter().filter(|byte| **byte == 2).count() as u64;
            let kind = match fate {
                WriteFate::Kept => ("kept", written == 1800),
                WriteFate::Lost => ("lost", written == 0 && bytes.len() == 2000),
                WriteFate::Sectors { kept, of, garbage: 0 } => {
                    ("sectors", of == 4 && kept < of && (1..1800).contains(&written))
                }
                WriteFate::Sectors { kept, of, garbage } => (
                    "garbage",
                    of == 4 && kept + garbage <= of && bytes.iter().any(|byte| *byte > 2),
                ),
                WriteFate::Cut { kept } => (
                    "cut",
                    kept == written
                        && bytes[700..].iter().take_while(|byte| **byte == 2).count() as u64
                            == kept,
                ),
            };
            assert!(kind.1, "{fate:?}: {written} bytes of {}", bytes.len());
            fates.insert(kind.0);
        }
        assert_eq!(fates, BTreeSet::from(["kept", "lost", "sectors", "garbage", "cut"]));
    }

    /// The device wrote the whole sector or failed in it. So no new byte can follow garbage.
    #[test]
    fn garbage_reaches_to_the_end_of_its_sector() {
        for seed in 0..400 {
            let (bytes, fate) = torn(0, 300, seed);
            assert!(
                !matches!(fate, WriteFate::Sectors { garbage: 1.., .. }),
                "{fate:?}: more follows in the sector"
            );
            assert!(bytes[300..].iter().all(|byte| *byte == 1));
        }
    }

    #[test]
    fn unsynced_names_come_and_go_and_synced_ones_stay() {
        let (mut created, mut renamed, mut removed) =
            (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        for seed in 0..200 {
            let mut disk = Disk::default();
            let [kept, old, gone, new, fresh] =
                ["kept", "old", "gone", "new", "fresh"].map(FileName::from);
            let create = |file: &FileName| DiskOp::Create { file: file.clone() };
            let ops = [
                create(&kept),
                create(&old),
                create(&gone),
                DiskOp::SyncDir,
                DiskOp::Rename { from: old, to: new },
                DiskOp::Remove { file: gone },
                create(&fresh),
            ];

            for (op, ordinal) in ops.iter().zip(0..) {
                disk.execute(op, Stamp { boot: 1, ordinal }).expect("a legal operation");
            }
            fail(&mut disk, seed);

            let there = |name: &str| disk.promised(&name.into()).is_some();
            assert!(there("kept"));
            assert!(there("old") != there("new"), "a rename happens or does not");
            created.insert(there("fresh"));
            renamed.insert(there("new"));
            removed.insert(!there("gone"));

            let names: Vec<FileName> =
                disk.promised_files().map(|(name, _)| name.clone()).collect();
            assert_eq!(
                names
                    .iter()
                    .filter(|name| disk
                        .execute(&DiskOp::Sync { file: (*name).clone() }, Stamp::default())
                        .is_ok())
                    .count(),
                names.len()
            );
        }
        let both = BTreeSet::from([false, true]);
        assert_eq!([created, renamed, removed], [both.clone(), both.clone(), both]);
    }

    proptest! {
        #![proptest_config(squall_effort::cases(256))]

        #[test]
        fn bytes_that_no_unsynced_write_touches_survive(
            offset in 0..2500u64, len in 1..2000usize, seed in any::<u64>()
        ) {
            let (bytes, fate) = torn(offset, len, seed);
            let fate_is_noisy = matches!(fate, WriteFate::Sectors { garbage: 1.., .. });
            let touched = usize::try_from(offset)
                .expect("small")..usize::try_from(offset).expect("small") + len;
            prop_assert!(bytes.len() >= 2000);
            for (at, byte) in bytes.iter().enumerate() {
                match (at < 2000, touched.contains(&at)) {
                    (true, false) => prop_assert_eq!(*byte, 1),
                    (true, true) => prop_assert!(*byte == 1 || *byte == 2 || fate_is_noisy),
                    (false, true) => prop_assert!(*byte == 0 || *byte == 2 || fate_is_noisy),
                    (false, false) => prop_assert_eq!(*byte, 0),
                }
            }
        }
    }
}
