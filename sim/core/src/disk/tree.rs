//! Nested folders, for programs. [`DiskOp`] knows one folder, so they are a convention of names.
//!
//! | name | meaning |
//! | --- | --- |
//! | `/data/log` | the file `log` in the folder with the key `/data` |
//! | `/data/wal/` | the folder `wal` in it, with the key `/data/wal` |
//! | `/data/new//data/wal` | the same folder after a rename; it keeps its key, so that its entries keep their names |
//! | `/data/.` | the folder itself; its sync makes the changes of its entries durable |
//! | any name without a slash | a *handle* of an open file; it is never durable. A rename to it or from it adds a name and removes none |
//!
//! Not here: paths, which the kernel of a program resolves.

use squall_raft::process::{DiskError, DiskOp, FileName};

use super::directory::Change;
use super::mount::{Model, Mount};
use super::{Disk, Stamp};

/// The promises of an abstract file system about a power loss.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FileSystem {
    /// Only the sync of a folder makes its entries durable. Unsynced writes may leave holes and
    /// garbage, and a failed sync may drop them for good.
    Posix,
    /// The sync of a new folder also makes its own name durable. Appends survive in their order,
    /// and sectors stay whole.
    #[default]
    Ordered,
    /// As [`Self::Ordered`], but names survive in their order, and each sync makes all of them
    /// durable.
    Journaled,
}

impl FileSystem {
    pub(super) fn is_ordered(self) -> bool {
        self != Self::Posix
    }
}

/// The parts of a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry<'a> {
    /// The key of the folder that has it. That of the root is empty.
    pub parent: &'a str,
    /// Its name in that folder.
    pub name: &'a str,
    /// Its own key, if it is a folder.
    pub key: Option<&'a str>,
}

impl<'a> Entry<'a> {
    /// Splits a name. `None` for a handle.
    #[must_use]
    pub fn of(FileName(whole): &'a FileName) -> Option<Self> {
        let (path, key) = match (whole.find("//"), whole.strip_suffix('/')) {
            (Some(at), _) => (&whole[..at], Some(&whole[at + 1..])),
            (None, Some(path)) => (path, Some(path)),
            (None, None) => (&**whole, None),
        };
        path.rsplit_once('/').map(|(parent, name)| Self { parent, name, key })
    }

    /// Joins the parts.
    #[must_use]
    pub fn file_name(self) -> FileName {
        let path = format!("{}/{}", self.parent, self.name);
        FileName(match self.key {
            None => path.into(),
            Some(key) => format!("{path}/{}", if key == path { "" } else { key }).into(),
        })
    }
}

impl Disk {
    /// A disk with nested folders and these durable files. A path that ends with a slash is an
    /// empty folder.
    ///
    /// # Errors
    /// If a file is too large, or is named twice.
    pub fn with_tree(
        file_system: FileSystem,
        files: &[(String, bytes::Bytes)],
    ) -> Result<Self, DiskError> {
        Self::mounted(Model::Abstract(file_system), files)
    }

    /// As [`Self::with_tree`], with any model.
    #[doc(hidden)]
    pub fn mounted(model: Model, files: &[(String, bytes::Bytes)]) -> Result<Self, DiskError> {
        let (mut disk, stamp) = (
            Self { mount: Some(Box::new(Mount::new(model))), ..Self::default() },
            Stamp::default(),
        );
        for (path, bytes) in files {
            for (end, _) in path.match_indices('/').skip(1) {
                // An earlier file may have made the folder.
                let _ = disk.create(&path[..=end].into(), stamp);
            }
            if !path.ends_with('/') {
                disk.create(&path.as_str().into(), stamp)?;
                disk.execute(
                    &DiskOp::WriteSync {
                        file: path.as_str().into(),
                        offset: 0,
                        bytes: bytes.clone(),
                    },
                    stamp,
                )?;
            }
        }
        disk.folder.sync();
        Ok(disk)
    }

    pub(crate) const fn has_tree(&self) -> bool {
        self.mount.is_some()
    }

    /// Each name with the number and the length of its file. Hard links have the same number.
    #[must_use]
    pub fn inodes(&self) -> Vec<(FileName, usize, u64)> {
        self.list()
            .into_iter()
            .zip(self.folder.live.iter())
            .map(|((name, len), (_, id))| (name, id.at(), len))
            .collect()
    }

    /// Carries out the part of an operation that only a tree has. Returns whether that is all of
    /// it.
    #[cold]
    pub(super) fn execute_in_tree(&mut self, op: &DiskOp, stamp: Stamp) -> Result<bool, DiskError> {
        let is_handle = |name| Entry::of(name).is_none();
        match op {
            DiskOp::Rename { from, to } if is_handle(from) || is_handle(to) => {
                let link = Change::Link {
                    name: to.clone(),
                    file: self.folder.live.get(from).ok_or(DiskError::NotFound)?,
                };
                if is_handle(to) {
                    self.folder.live.apply(&link)
                } else {
                    self.folder.change(stamp, link)
                }
            }
            DiskOp::Remove { file: name } if is_handle(name) => {
                let file = self.folder.live.get(name).ok_or(DiskError::NotFound)?;
                self.folder.live.apply(&Change::Unlink { name: name.clone(), file });
                self.collect();
            }
            DiskOp::Sync { file } | DiskOp::WriteSync { file, .. } => {
                if self.abstract_model() == Some(FileSystem::Journaled) {
                    self.folder.sync();
                }
                let Some(key) = file.0.strip_suffix("/.") else { return Ok(false) };
                self.sync_folder(key);
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Makes the changes in one folder durable, with the earlier changes of the same names.
    fn sync_folder(&mut self, key: &str) {
        let (mut synced, mut left) = (Vec::<Change>::new(), Vec::new());
        let mut new_folder =
            self.abstract_model().is_some_and(FileSystem::is_ordered).then(|| key.to_owned());
        for change in std::mem::take(&mut self.folder.changes).into_iter().rev() {
            let entries = change.what.names().map(Entry::of);
            let makes_it =
                |entry: &Entry<'_>| entry.key.is_some() && entry.key == new_folder.as_deref();
            let made = entries[0]
                .filter(|entry| matches!(change.what, Change::Link { .. }) && makes_it(entry));
            if let Some(made) = made {
                new_folder = Some(made.parent.to_owned());
            }
            let is_inside = entries.iter().flatten().any(|entry| entry.parent == key);
            if is_inside || made.is_some() || synced.iter().any(|later| later.touches(&change.what))
            {
                synced.push(change.what);
            } else {
                left.push(change);
            }
        }

        synced.iter().rev().for_each(|change| self.folder.media.apply(change));
        self.folder.changes.extend(left.into_iter().rev());
        self.collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::device::draw;

    fn after(file_system: FileSystem, steps: &str) -> Disk {
        let mut disk = Disk::with_tree(file_system, &[]).unwrap();
        for (step, ordinal) in steps.split(", ").zip(0..) {
            let op = match Vec::from_iter(step.split(' '))[..] {
                ["create", file] => DiskOp::Create { file: file.into() },
                ["sync", file] => DiskOp::Sync { file: file.into() },
                ["rename", from, to] => DiskOp::Rename { from: from.into(), to: to.into() },
                [_, file, at] => DiskOp::Write {
                    file: file.into(),
                    offset: at.parse().unwrap(),
                    bytes: vec![1; 900].into(),
                },
                _ => panic!("{step}"),
            };
            disk.execute(&op, Stamp { boot: 1, ordinal }).unwrap();
        }
        disk
    }

    #[test]
    fn a_sync_keeps_the_names_that_the_file_system_promises() {
        let steps = "create /a/, create /a/b/, create /a/x, create /a/y, rename /a/y /a/b/y, \
                     rename /a/x open, sync /a/b/.";
        let kept = |file_system| {
            let mut disk = after(file_system, steps);
            disk.lose_unsynced();
            Vec::from_iter(disk.names().map(ToString::to_string)).join(" ")
        };
        assert_eq!(kept(FileSystem::Posix), "/a/b/y");
        assert_eq!(kept(FileSystem::Ordered), "/a/ /a/b/ /a/b/y");
        assert_eq!(kept(FileSystem::Journaled), "/a/ /a/b/ /a/b/y /a/x");
    }

    #[test]
    fn only_a_journal_keeps_the_order_of_names() {
        for file_system in [FileSystem::Ordered, FileSystem::Journaled] {
            let overtakes = |key: u64| {
                let mut disk = after(file_system, "create /a, create /b");
                disk.lose_power(key << 56, &|stamp, sector, field| draw(key, stamp, sector, field));
                disk.names().next() == Some(&"/b".into())
            };
            assert_eq!((0..256).any(overtakes), file_system == FileSystem::Ordered);
        }
    }

    #[test]
    fn only_posix_leaves_holes_in_appended_data_and_none_doubles_a_renamed_file() {
        let steps = "create /a, sync /., write /a 0, write /a 900, write /a 1800, rename /a /b, \
                     rename /b /c";
        for file_system in [FileSystem::Posix, FileSystem::Ordered] {
            let has_hole = |key: u64| {
                let mut disk = after(file_system, steps);
                disk.lose_power(key << 56, &|stamp, sector, field| draw(key, stamp, sector, field));
                let [(name, _, len)] = &disk.inodes()[..] else { panic!("{:?}", disk.inodes()) };
                disk.file(name).unwrap().read(0, *len).iter().any(|byte| *byte != 1)
            };
            assert_eq!((0..256).any(has_hole), file_system == FileSystem::Posix);
        }
    }
}
