//! Damage to the medium: bit rot, misdirected operations and deleted files.
//!
//! Damage never changes the promised image, so the difference stays visible. The limits of damage
//! per file (see the store's recovery) are enforced here, because only this module knows the last
//! bytes of a file. In the latest promised writes, an overwrite or more than one flipped bit may
//! look like a torn write. Such damage is left out and counted as spared, unless its fault is
//! outside the atlas.
//!
//! Not here: the choice of the affected operations (`fault`).

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use squall_raft::process::{DiskError, FileName};

use super::directory::FileId;
use super::file::{Edit, File, Hold, Pending};
use super::{Content, Disk, Draw, FaultOutcome, SECTOR, Stamp};
use crate::entropy::v1::below;

use super::device::Field;

/// The number of attempts to find a wrong place for a misdirected read.
const TRIES: u64 = 8;

impl Disk {
    /// True if a process that starts now finds all promised data unchanged.
    #[must_use]
    pub fn is_intact(&self) -> bool {
        if self.folder.parted.is_none()
            && self.files.iter().flatten().all(|file| file.parted.is_none())
        {
            return true;
        }
        let due = self.folder.due();
        let is_whole = |id: FileId| self.files[id.at()].as_deref().is_none_or(File::is_intact);
        due.iter().all(|(name, id)| self.folder.live.get(name) == Some(id) && is_whole(id))
    }

    /// True if a process reads other bytes in this file than were written.
    #[doc(hidden)]
    #[must_use]
    pub fn has_rotted(&self, name: &FileName) -> bool {
        self.file(name).is_ok_and(|file| !file.is_intact())
    }

    /// Returns whether all promised files are there with their lengths, and each damaged byte is in
    /// a place that `places` names for its file. That function gets the content without the damage.
    pub(crate) fn is_damaged_only_in(
        &self,
        places: impl Fn(&FileName, &Content) -> Vec<Range<u64>>,
    ) -> bool {
        let is_confined = |name: &FileName, file: &File| {
            let (mut seen, due) = (file.seen(), file.due());
            let has_its_length = seen.len() == due.len();
            for place in places(name, &due) {
                let mut bytes =
                    vec![0; usize::try_from(place.end - place.start).unwrap_or_default()];
                due.read(place.start, &mut bytes);
                seen.write(place.start, &bytes);
            }
            has_its_length && seen.same(&due)
        };
        self.folder.due().iter().all(|(name, id)| {
            let file = self.files[id.at()].as_deref();
            self.folder.live.get(name) == Some(id)
                && file.is_none_or(|file| file.is_intact() || is_confined(name, file))
        })
    }

    /// True if a failed sync has dropped a change of the folder that processes still see.
    pub(crate) fn has_forgotten_name(&self) -> bool {
        self.folder.changes.iter().any(|change| change.hold == Hold::Forgotten)
    }

    /// True if all promised files are gone, names included.
    #[must_use]
    pub fn is_wiped(&self) -> bool {
        self.folder.media.iter().next().is_none() && self.folder.promised().iter().next().is_some()
    }

    /// Deletes every file.
    pub(super) fn wipe(&mut self) {
        self.annex = super::annex::Annex::default();
        let promised = self.folder.promised().clone();
        self.folder.scarred |= promised.iter().next().is_some();
        self.folder.parted = Some(promised);
        self.folder.live = super::directory::Directory::default();
        self.folder.media = super::directory::Directory::default();
        self.folder.changes.clear();
        self.folder.agree();
        self.collect();
    }

    /// Flips drawn bits on the medium, within the byte ranges of files that `spans` returns.
    pub(super) fn rot(
        &mut self,
        bits: u64,
        spans: impl Fn(&Self) -> Vec<(FileId, u64, u64)>,
        outside_atlas: bool,
        draw: impl Fn(u64) -> u64,
    ) -> FaultOutcome {
        let (mut flipped, mut spared) = (0, 0);
        for n in 0..bits {
            let spans = spans(self);
            let total: u64 = spans.iter().map(|(_, from, to)| to - from).sum();
            let Some((id, position)) = place(&spans, below(draw(2 * n), total)) else { break };
            let mask = 1 << (draw(2 * n + 1) & 7);
            let Some(file) = self.files[id.at()].as_mut().map(Arc::make_mut) else { continue };
            if file.rot(position, mask, outside_atlas) { flipped += 1 } else { spared += 1 }
        }
        if (flipped, spared) == (0, 0) {
            FaultOutcome::Nothing
        } else {
            FaultOutcome::Rotted { flipped, spared }
        }
    }

    /// The part of a byte range that a file has on the medium.
    pub(super) fn span_in(
        &self,
        file: &FileName,
        (from, to): (u64, u64),
    ) -> Option<(FileId, u64, u64)> {
        let id = self.folder.media.get(file)?;
        let to = to.min(self.files[id.at()].as_deref()?.media.data_len());
        (from < to).then_some((id, from, to))
    }

    /// The byte ranges that may rot, by file.
    pub(super) fn spans(&self, within_ppm: (u32, u32)) -> impl Iterator<Item = (FileId, u64, u64)> {
        self.folder.media.iter().filter_map(move |(_, id)| {
            let data = self.files[id.at()].as_deref()?.media.data_len();
            let part = |ppm: u32| below_ppm(data, ppm);
            let (from, to) = (part(within_ppm.0), part(within_ppm.1));
            (from < to).then_some((id, from, to))
        })
    }

    /// Writes to a wrong place on the medium, while the page cache shows the data at the right one.
    /// False if no wrong place is allowed.
    pub(super) fn write_astray(
        &mut self,
        (name, offset, bytes): (&FileName, u64, &Bytes),
        stamp: Stamp,
        outside_atlas: bool,
        draw: &Draw<'_>,
    ) -> Result<bool, DiskError> {
        let own = self.folder.live.get(name).ok_or(DiskError::NotFound)?;
        let len = bytes.len() as u64;
        let spans: Vec<(FileId, u64, u64)> = self
            .folder
            .media
            .iter()
            .filter_map(|(_, id)| {
                let file = self.files[id.at()].as_deref()?;
                let limit = if outside_atlas { file.media.data_len() } else { file.latest.from() };
                (len > 0 && len <= limit).then(|| (id, 0, (limit - len) / SECTOR + 1))
            })
            .collect();

        let total: u64 = spans.iter().map(|(_, from, to)| to - from).sum();
        let Some((id, slot)) = place(&spans, below(draw(stamp, 0, Field::AstrayTo), total)) else {
            return Ok(false);
        };

        let at = slot * SECTOR;
        if id == own && at < offset + len && offset < at + len {
            return Ok(false);
        }

        if let Some(target) = self.files[id.at()].as_mut().map(Arc::make_mut) {
            target.part();
            target.scarred = true;
            target.media.write(at, bytes);
        }

        let file = self.files[own.at()].as_mut().map(Arc::make_mut).ok_or(DiskError::NotFound)?;
        file.write(stamp, offset, bytes.clone())?;
        file.part();
        if let Some(Pending { hold, .. }) = file.edits.last_mut() {
            *hold = Hold::Astray { outside_atlas };
        }
        Ok(true)
    }

    /// Reads from a wrong place. `None` if no attempt finds bytes that a process must recognise as
    /// wrong. Inside the atlas only reads of a file's beginning are misdirected, because the first
    /// sector of every file identifies it.
    pub(super) fn read_astray(
        &self,
        (name, offset, len): (&FileName, u64, u64),
        stamp: Stamp,
        outside_atlas: bool,
        draw: &Draw<'_>,
    ) -> Option<Bytes> {
        if offset > 0 && !outside_atlas {
            return None;
        }
        let right = self.file(name).ok()?.read(offset, len);
        let spans: Vec<(FileId, u64, u64)> = self
            .folder
            .live
            .iter()
            .filter_map(|(_, id)| {
                Some((id, 0, self.files[id.at()].as_deref()?.media.data_len().div_ceil(SECTOR)))
            })
            .collect();

        let total: u64 = spans.iter().map(|(_, from, to)| to - from).sum();
        (0..TRIES).find_map(|n| {
            let (id, sector) = place(&spans, below(draw(stamp, n, Field::AstrayFrom), total))?;
            let mut wrong =
                self.files[id.at()].as_deref()?.read(sector * SECTOR, right.len() as u64).to_vec();
            wrong.resize(right.len(), 0);
            let first = wrong.len().min(512);
            let shows =
                wrong[..first] != right[..first] && wrong[..first].iter().any(|byte| *byte != 0);
            shows.then(|| wrong.into())
        })
    }
}

impl File {
    fn is_intact(&self) -> bool {
        self.parted.is_none() || self.seen().same(&self.due())
    }

    /// Flips bits of a byte. False if they must not rot.
    fn rot(&mut self, position: u64, mask: u8, outside_atlas: bool) -> bool {
        let hit =
            self.latest.0.iter_mut().filter(|extent| (extent.from..extent.to).contains(&position));
        for extent in hit {
            if extent.flips > 0 && !outside_atlas {
                return false;
            }
            extent.flips += 1;
        }

        // A pending edit lies over this byte in the page cache, and the page cache does not rot.
        let covered = |edit: &Pending<Edit>| match &edit.what {
            Edit::Write { offset, bytes } => {
                (*offset..offset + bytes.len() as u64).contains(&position)
            }
            Edit::Truncate { len } => position >= *len,
        };

        if self.edits.iter().any(covered) {
            return false;
        }
        self.part();
        self.scarred = true;
        self.media.flip(position, mask);
        true
    }
}

/// Finds the place with this number, counted over all spans in order.
fn place(spans: &[(FileId, u64, u64)], mut number: u64) -> Option<(FileId, u64)> {
    for (id, from, to) in spans {
        if number < to - from {
            return Some((*id, from + number));
        }
        number -= to - from;
    }
    None
}

fn below_ppm(of: u64, ppm: u32) -> u64 {
    u64::try_from(u128::from(of) * u128::from(ppm) / 1_000_000).unwrap_or(of)
}
