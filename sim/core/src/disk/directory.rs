//! The folder: names in ascending order, and the changes that lead from one version to the next.
//!
//! Changes are absolute (they say which file a name leads to), so that any subset of them
//! can be applied to the durable version after a power loss.
//!
//! Not here: the files' bytes. Read next: `power`, which draws the subset.

use std::sync::Arc;

use squall_raft::process::FileName;

use super::device::Field;
use super::file::{Hold, Pending};
use super::{Draw, Stamp};

/// A file apart from its name (an inode number).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FileId(usize);

impl FileId {
    pub(super) const fn new(at: usize) -> Self {
        Self(at)
    }

    pub(super) const fn at(self) -> usize {
        self.0
    }
}

#[derive(Clone, Debug)]
pub(super) enum Change {
    Link { name: FileName, file: FileId },
    Rename { from: FileName, to: FileName, file: FileId },
    Unlink { name: FileName, file: FileId },
}

impl Change {
    pub(super) fn names(&self) -> [&FileName; 2] {
        match self {
            Self::Link { name, .. } | Self::Unlink { name, .. } => [name, name],
            Self::Rename { from, to, .. } => [from, to],
        }
    }

    pub(super) fn touches(&self, other: &Self) -> bool {
        self.names().iter().any(|name| other.names().contains(name))
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Directory {
    entries: Vec<(FileName, FileId)>,
}

impl Directory {
    #[inline]
    pub(super) fn get(&self, name: &FileName) -> Option<FileId> {
        // A process uses clones of one name for a file, and mostly for one of the last files.
        // Comparing pointers nearly always finds it.
        let same =
            self.entries.iter().rev().take(4).find(|(known, _)| Arc::ptr_eq(&known.0, &name.0));
        let found = same.or_else(|| self.entries.get(self.position(name).ok()?));
        found.map(|(_, file)| *file)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&FileName, FileId)> {
        self.entries.iter().map(|(name, file)| (name, *file))
    }

    pub(super) fn apply(&mut self, change: &Change) {
        match change {
            Change::Link { name, file } => self.link(name, *file),
            Change::Unlink { name, file } => self.unlink(name, *file),
            Change::Rename { from, to, file } => {
                self.unlink(from, *file);
                self.link(to, *file);
            }
        }
    }

    fn position(&self, name: &FileName) -> Result<usize, usize> {
        self.entries.binary_search_by(|(known, _)| known.cmp(name))
    }

    fn link(&mut self, name: &FileName, file: FileId) {
        match self.position(name) {
            Ok(at) => self.entries[at].1 = file,
            Err(at) => self.entries.insert(at, (name.clone(), file)),
        }
    }

    /// Removes a name if it still leads to this file. It may lead to another one if an earlier
    /// change was lost.
    fn unlink(&mut self, name: &FileName, file: FileId) {
        if let Ok(at) = self.position(name)
            && self.entries[at].1 == file
        {
            self.entries.remove(at);
        }
    }
}

/// The versions of the folder. They correspond to the images of a file (`file`).
#[derive(Clone, Debug, Default)]
pub(super) struct Folder {
    /// The version that the process sees.
    pub(super) live: Directory,
    /// The version on the medium.
    pub(super) media: Directory,
    /// The promised version, if it is kept apart from the medium.
    pub(super) parted: Option<Directory>,
    /// The pending changes between the versions, oldest first.
    pub(super) changes: Vec<Pending<Change>>,
    /// The medium and the promised version differ by more than the pending changes.
    pub(super) scarred: bool,
}

impl Folder {
    pub(super) fn promised(&self) -> &Directory {
        self.parted.as_ref().unwrap_or(&self.media)
    }

    fn part(&mut self) -> &mut Directory {
        self.parted.get_or_insert_with(|| self.media.clone())
    }

    pub(super) fn change(&mut self, stamp: Stamp, change: Change) {
        self.live.apply(&change);
        self.changes.push(Pending::new(stamp, change));
    }

    /// Every file to which a version or a pending change refers.
    pub(super) fn files(&self) -> impl Iterator<Item = FileId> {
        let versions = [Some(&self.live), Some(&self.media), self.parted.as_ref()];
        let changed = self.changes.iter().map(|pending| {
            let (Change::Link { file, .. }
            | Change::Rename { file, .. }
            | Change::Unlink { file, .. }) = pending.what;
            file
        });
        versions
            .into_iter()
            .flatten()
            .flat_map(|version| version.iter().map(|(_, id)| id))
            .chain(changed)
    }

    pub(super) fn sync(&mut self) {
        for change in &mut self.changes {
            if !change.hold.is_for_ever() {
                // Applied again even if the medium has it, because an older change may just have
                // overwritten it.
                self.media.apply(&change.what);
                (change.hold, change.on_media) = (Hold::Dirty, true);
            }
        }
        self.promise();
    }

    pub(super) fn sync_lying(&mut self, outside_atlas: bool) {
        if self.changes.is_empty() {
            return;
        }
        self.part();
        for change in
            self.changes.iter_mut().filter(|change| change.hold == Hold::Dirty && !change.on_media)
        {
            change.hold = Hold::Lied { outside_atlas };
        }
        self.promise();
    }

    /// Fails a sync. A drawn part of the changes reaches the medium, and the process still sees all
    /// of them.
    pub(super) fn sync_failing(&mut self, draw: &Draw<'_>) {
        if self.changes.is_empty() {
            return;
        }
        self.part();
        for change in
            self.changes.iter_mut().filter(|change| change.hold == Hold::Dirty && !change.on_media)
        {
            if draw(change.stamp, 0, Field::SyncFailed) & 1 == 1 {
                self.media.apply(&change.what);
                change.on_media = true;
            } else {
                change.hold = Hold::Forgotten;
            }
        }
    }

    fn promise(&mut self) {
        for change in self
            .changes
            .iter_mut()
            .filter(|change| !change.promised && change.hold != Hold::Forgotten)
        {
            change.promised = true;
            if let Some(parted) = &mut self.parted {
                parted.apply(&change.what);
            }
        }

        // Durable changes are dropped, unless they lie over a change that stays.
        let mut below: Vec<Change> = Vec::new();
        self.changes.retain(|change| {
            let stays = !change.on_media || below.iter().any(|other| other.touches(&change.what));
            if stays {
                below.push(change.what.clone());
            }
            stays
        });
        self.agree();
    }

    /// The version that a process would see if every promise had been kept.
    pub(super) fn due(&self) -> Directory {
        let mut due = self.promised().clone();
        self.changes.iter().for_each(|change| due.apply(&change.what));
        due
    }

    pub(super) fn agree(&mut self) {
        // Forgotten changes are in neither version.
        let is_in_both = |change: &Pending<Change>| {
            change.hold == Hold::Forgotten || change.on_media && change.promised
        };
        if !self.scarred && self.changes.iter().all(is_in_both) {
            self.parted = None;
        }
    }
}
