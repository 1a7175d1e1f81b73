//! One file: its image on the medium, its pending edits in the page cache, and its promised image.
//!
//! Without faults the promised image equals the medium, and only one image is kept. The two images
//! differ after a lying or failed sync, a misdirected write or bit rot. Then both are kept until
//! they agree again. A process reads the medium with every pending edit applied, in the order of
//! the edits.
//!
//! Not here: the effects of a power loss (`power`), bit rot and misdirected writes (`damage`).

use bytes::Bytes;
use squall_raft::process::DiskError;
use squall_raft::store::zeros;

use super::content::{Content, FILE_LEN_MAX};
use super::device::Field;
use super::{Disk, Draw, SECTOR, Stamp};

/// A change that is not on the medium, was not promised, or lies over such a change.
#[derive(Clone, Debug)]
pub(super) struct Pending<T> {
    pub(super) stamp: Stamp,
    pub(super) what: T,
    pub(super) hold: Hold,
    /// The medium has the change.
    pub(super) on_media: bool,
    /// A sync answered Ok for it.
    pub(super) promised: bool,
    /// It is one sector of a write that a failed sync has torn.
    is_piece: bool,
}

/// The reason why a change does not reach the medium. Each fault says whether its consequences are
/// outside the atlas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Hold {
    /// No fault. The next honest sync makes the change durable.
    Dirty,
    /// A lying device accepted the change. The next honest sync still makes it durable.
    Lied { outside_atlas: bool },
    /// A sync failed and marked the change clean. No later sync writes or promises it, not even in
    /// a later boot. A process that needs the data must write it again.
    Forgotten,
    /// The device wrote the change to a wrong place.
    Astray { outside_atlas: bool },
}

impl Hold {
    /// True if even an honest sync does not write the change.
    pub(super) const fn is_for_ever(self) -> bool {
        matches!(self, Self::Forgotten | Self::Astray { .. })
    }
}

impl<T> Pending<T> {
    pub(super) const fn new(stamp: Stamp, what: T) -> Self {
        Self { stamp, what, hold: Hold::Dirty, on_media: false, promised: false, is_piece: false }
    }
}

#[derive(Clone, Debug)]
pub(super) enum Edit {
    Write { offset: u64, bytes: Bytes },
    Truncate { len: u64 },
}

impl Pending<Edit> {
    /// True if the next honest sync has to write the edit.
    fn is_dirty(&self) -> bool {
        self.hold == Hold::Dirty && !self.on_media
    }

    /// The parts of the edit that a failed sync keeps or forgets each by itself, with their
    /// numbers: the sectors of half of the dirty writes, and otherwise the whole edit.
    fn pieces(self, draw: &Draw<'_>) -> Vec<(u64, Self)> {
        let tears = self.is_dirty() && draw(self.stamp, 0, Field::SyncFailed) & 2 == 2;
        match &self.what {
            Edit::Write { offset, bytes }
                if tears && offset % SECTOR + bytes.len() as u64 > SECTOR =>
            {
                let (mut offset, mut rest, mut pieces) = (*offset, bytes.clone(), Vec::new());
                while !rest.is_empty() {
                    let bytes = rest.split_to(
                        usize::try_from(SECTOR - offset % SECTOR)
                            .unwrap_or(usize::MAX)
                            .min(rest.len()),
                    );
                    let len = bytes.len() as u64;
                    let piece = Self {
                        is_piece: true,
                        ..Self::new(self.stamp, Edit::Write { offset, bytes })
                    };
                    pieces.push((1 + offset / SECTOR, piece));
                    offset += len;
                }
                pieces
            }
            _ => vec![(0, self)],
        }
    }
}

/// A promised write that may be the end of a log.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Extent {
    pub(super) from: u64,
    pub(super) to: u64,
    /// Bits that rotted in it.
    pub(super) flips: u64,
}

/// The latest promised writes. There are several, because a log may remove its last frame by
/// writing zeros over it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Latest(pub(super) [Extent; 3]);

impl Latest {
    #[inline]
    fn note(&mut self, from: u64, to: u64, bytes: &[u8]) {
        // A frame never begins with a zero byte. A write that begins with one only removes frames.
        if bytes.first().is_none_or(|byte| *byte == 0) {
            return;
        }
        if self.0[0].to == 0 || self.0[0].from != from {
            self.0.rotate_right(1);
        }
        self.0[0] = Extent { from, to, flips: 0 };
    }

    /// The lowest start of these writes.
    pub(super) fn from(&self) -> u64 {
        self.0.iter().filter(|extent| extent.to > 0).map(|extent| extent.from).min().unwrap_or(0)
    }
}

/// One file's bytes.
#[derive(Clone, Debug, Default)]
pub(super) struct File {
    pub(super) media: Content,
    /// The promised image, if it is kept apart from the medium.
    pub(super) parted: Option<Content>,
    /// Pending edits, oldest first.
    pub(super) edits: Vec<Pending<Edit>>,
    /// The length that the process sees.
    pub(super) len: u64,
    /// The latest promised writes, newest first. After damage there, a write may look as if it had
    /// never happened.
    pub(super) latest: Latest,
    /// The two images differ by more than the pending edits.
    pub(super) scarred: bool,
}

impl File {
    /// The promised image.
    pub(super) fn promised(&self) -> &Content {
        self.parted.as_ref().unwrap_or(&self.media)
    }

    /// Keeps a separate promised image from now on.
    pub(super) fn part(&mut self) -> &mut Content {
        self.parted.get_or_insert_with(|| self.media.clone())
    }

    pub(super) fn write(
        &mut self,
        stamp: Stamp,
        offset: u64,
        bytes: Bytes,
    ) -> Result<(), DiskError> {
        // An empty write changes nothing, even far behind the end. POSIX keeps the file and its
        // length, too.
        if bytes.is_empty() {
            return Ok(());
        }
        self.len = self.len.max(end_of(offset, &bytes)?);
        self.edits.push(Pending::new(stamp, Edit::Write { offset, bytes }));
        Ok(())
    }

    /// A write and an honest sync; returns the first byte that changed.
    #[inline]
    pub(super) fn write_sync(
        &mut self,
        stamp: Stamp,
        offset: u64,
        bytes: Bytes,
    ) -> Result<u64, DiskError> {
        if !self.edits.is_empty() || self.parted.is_some() || bytes.is_empty() {
            self.write(stamp, offset, bytes)?;
            return Ok(self.sync());
        }
        // No edit is pending, so the write goes to the medium directly.
        let end = end_of(offset, &bytes)?;
        let from = offset.min(self.media.len());
        self.media.write(offset, &bytes);
        self.len = self.media.len();
        self.latest.note(offset, end, &bytes);
        Ok(from)
    }

    pub(super) fn truncate(&mut self, stamp: Stamp, len: u64) -> Result<(), DiskError> {
        if len > FILE_LEN_MAX {
            return Err(DiskError::NoSpace);
        }
        self.len = len;
        self.edits.push(Pending::new(stamp, Edit::Truncate { len }));
        Ok(())
    }

    /// Reserves space, which only the length of the file shows.
    pub(super) fn allocate(&mut self, stamp: Stamp, len: u64) -> Result<(), DiskError> {
        if len > self.len { self.truncate(stamp, len) } else { Ok(()) }
    }

    /// Makes all edits durable that still can be, and promises all except forgotten ones. Returns
    /// the first byte of the promised image that changed.
    pub(super) fn sync(&mut self) -> u64 {
        if self.edits.iter().any(|edit| matches!(edit.hold, Hold::Astray { .. })) {
            self.part();
        }
        let mut from = u64::MAX;
        let mut edits = std::mem::take(&mut self.edits);
        for edit in &mut edits {
            if !edit.hold.is_for_ever() {
                // Applied again even if the medium has it, because an older edit may just have
                // overwritten it.
                let changed = edit.what.first_changed(&self.media);
                if changed < u64::MAX {
                    edit.what.apply(&mut self.media);
                }
                if self.parted.is_none() {
                    from = from.min(changed);
                }
                (edit.hold, edit.on_media) = (Hold::Dirty, true);
            }
            from = from.min(self.promise(edit));
        }

        self.edits = edits;
        self.settle();
        from
    }

    /// Promises as much as [`Self::sync`], but makes nothing durable.
    pub(super) fn sync_lying(&mut self, outside_atlas: bool) -> u64 {
        if self.edits.is_empty() {
            return u64::MAX;
        }
        self.part();
        let mut from = u64::MAX;
        let mut edits = std::mem::take(&mut self.edits);
        for edit in &mut edits {
            if edit.is_dirty() {
                edit.hold = Hold::Lied { outside_atlas };
            }
            from = from.min(self.promise(edit));
        }
        self.edits = edits;
        self.settle();
        from
    }

    /// Fails a sync. A drawn part of the dirty edits reaches the medium. The rest is marked clean
    /// and never reaches it. The page cache still shows the rest, or the older data if `reverts` is
    /// set.
    pub(super) fn sync_failing(&mut self, reverts: bool, draw: &Draw<'_>) {
        if self.edits.is_empty() {
            return;
        }
        self.part();
        for (number, mut edit) in
            std::mem::take(&mut self.edits).into_iter().flat_map(|edit| edit.pieces(draw))
        {
            if edit.is_dirty() && draw(edit.stamp, number, Field::SyncFailed) & 1 == 1 {
                edit.what.apply(&mut self.media);
                edit.on_media = true;
            } else if edit.is_dirty() {
                edit.hold = Hold::Forgotten;
            }
            self.edits.push(edit);
        }

        if reverts {
            self.edits.retain(|edit| edit.hold != Hold::Forgotten);
        }
        self.len = self.seen().len();
    }

    /// Promises an edit. Returns the first byte that this changed in a separate promised image, and
    /// `u64::MAX` if there is none.
    fn promise(&mut self, edit: &mut Pending<Edit>) -> u64 {
        if edit.hold == Hold::Forgotten || std::mem::replace(&mut edit.promised, true) {
            return u64::MAX;
        }
        // A piece is no frame, so the log ends where it did.
        if let (Edit::Write { offset, bytes }, false) = (&edit.what, edit.is_piece) {
            self.latest.note(*offset, offset + bytes.len() as u64, bytes);
        }
        let Some(parted) = &mut self.parted else { return u64::MAX };
        let from = edit.what.first_changed(parted);
        edit.what.apply(parted);
        from
    }

    /// Drops edits that are durable and promised, unless they lie over an edit that stays.
    fn settle(&mut self) {
        if self.edits.iter().all(|edit| edit.on_media && edit.promised) {
            self.edits.clear();
        } else {
            let mut below: Vec<Edit> = Vec::new();
            self.edits.retain(|edit| {
                let stays = !edit.on_media
                    || !edit.promised
                    || below.iter().any(|other| other.touches(&edit.what));
                if stays {
                    below.push(edit.what.clone());
                }
                stays
            });
        }
        self.agree();
    }

    /// Returns to one image if no difference is left.
    pub(super) fn agree(&mut self) {
        // Forgotten edits are in neither image.
        let is_in_both =
            |edit: &Pending<Edit>| edit.hold == Hold::Forgotten || edit.on_media && edit.promised;
        if self.parted.is_some() && !self.scarred && self.edits.iter().all(is_in_both) {
            assert!(
                self.parted.as_ref().is_some_and(|parted| parted.same(&self.media)),
                "images that agree are equal"
            );
            self.parted = None;
        }
    }

    /// The content that a process sees.
    pub(super) fn seen(&self) -> Content {
        let mut content = self.media.clone();
        self.edits.iter().for_each(|edit| edit.what.apply(&mut content));
        content
    }

    /// The content that a process would see if every promise had been kept. Applying all edits in
    /// order puts later promised edits over earlier ones that were not promised.
    pub(super) fn due(&self) -> Content {
        let mut content = self.promised().clone();
        self.edits.iter().for_each(|edit| edit.what.apply(&mut content));
        content
    }

    /// Reads the medium with all pending edits applied.
    pub(super) fn read(&self, offset: u64, len: u64) -> Bytes {
        let len = len.min(self.len.saturating_sub(offset));
        let len = usize::try_from(len).expect("files are shorter than 1 GiB");
        if self.edits.is_empty()
            && self.media.is_unwritten_from(offset)
            && let Some(zeros) = zeros::shared(len)
        {
            return zeros;
        }
        let mut buffer = vec![0; len];
        self.media.read(offset, &mut buffer);
        for edit in &self.edits {
            edit.what.overlay(offset, &mut buffer);
        }
        buffer.into()
    }
}

fn end_of(offset: u64, bytes: &Bytes) -> Result<u64, DiskError> {
    offset
        .checked_add(bytes.len() as u64)
        .filter(|end| *end <= FILE_LEN_MAX)
        .ok_or(DiskError::NoSpace)
}

impl Edit {
    pub(super) fn apply(&self, content: &mut Content) {
        match self {
            Self::Write { offset, bytes } => content.write(*offset, bytes),
            Self::Truncate { len } => content.truncate(*len),
        }
    }

    /// The first byte that the edit changes; `u64::MAX` if it changes none. A file that grows
    /// changes after its old end. Writing the same bytes again changes nothing, and neither do
    /// zeros over unwritten bytes. A reader that follows a log can skip those.
    fn first_changed(&self, content: &Content) -> u64 {
        match self {
            Self::Write { offset, bytes } if content.holds(*offset, bytes) => u64::MAX,
            Self::Truncate { len: at } | Self::Write { offset: at, .. } => (*at).min(content.len()),
        }
    }

    fn touches(&self, other: &Self) -> bool {
        match (self, other) {
            (
                Self::Write { offset: one, bytes: some },
                Self::Write { offset: two, bytes: more },
            ) => *one < two + more.len() as u64 && *two < one + some.len() as u64,
            _ => true,
        }
    }

    /// Shows the edit in a window of the file that begins at `start`.
    fn overlay(&self, start: u64, window: &mut [u8]) {
        let within = |position: u64| {
            usize::try_from(position.saturating_sub(start)).unwrap_or(usize::MAX).min(window.len())
        };
        match self {
            Self::Truncate { len } => {
                let cut = within(*len);
                window[cut..].fill(0);
            }
            Self::Write { offset, bytes } => {
                let (first, end) = (within(*offset), within(offset + bytes.len() as u64));
                if first < end {
                    let skipped =
                        usize::try_from(start.saturating_sub(*offset)).unwrap_or(usize::MAX);
                    window[first..end].copy_from_slice(&bytes[skipped..skipped + (end - first)]);
                }
            }
        }
    }
}

/// Space on the device.
impl Disk {
    /// The total size of all files. A removed file frees its bytes.
    pub(super) fn used_bytes(&self) -> u64 {
        if self.journal_salt().is_some() {
            let inodes = self.folder.live.iter().map(|(_, id)| &self.mounted_inodes()[id.at()]);
            return inodes.map(|inode| inode.cache.used_bytes()).sum();
        }
        self.folder
            .live
            .iter()
            .filter_map(|(_, id)| self.files[id.at()].as_deref())
            .map(|file| file.len)
            .sum()
    }

    /// Checks that the device has room for a file of this length.
    pub(super) fn check_room(&self, file: &super::FileName, len: u64) -> Result<(), DiskError> {
        let Some(capacity) = self.capacity_bytes else { return Ok(()) };
        let grows = len.saturating_sub(self.file(file)?.len);
        if grows > 0 && self.used_bytes().saturating_add(grows) > capacity {
            Err(DiskError::NoSpace)
        } else {
            Ok(())
        }
    }
}
