//! The open files: those that wait for a sync, and a bounded number of others.
//!
//! A changed file stays open until it is synced or removed. That is faster, and it is also safer.
//! The system reports a failed write-back only to handles that were open at that time, so a handle
//! that is opened for the sync could miss the error.
//!
//! Of the other files, the least recently used one is closed when there are too many, because a log
//! may have more segments than a process may have files. It is also closed if no other file can be
//! opened. So a log continues with a single spare descriptor, even if the rest of the process has
//! taken all others.
//!
//! Not here: the operations on these files (`real`).

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind};
use std::path::Path;

use rustix::io::Errno;

use super::private;
use crate::process::FileName;

/// The maximum number of files that stay open without need. A process may open at least 256, and
/// needs most of them for connections.
pub(super) const IDLE_MAX: usize = 32;

/// Open files by name.
#[derive(Debug, Default)]
pub(super) struct OpenFiles {
    files: BTreeMap<FileName, OpenFile>,
    uses: u64,
}

/// An open file, and whether it waits for a sync.
#[derive(Debug)]
pub(super) struct OpenFile {
    file: File,
    is_changed: bool,
    /// Larger than the value of every file that was used before.
    last_use: u64,
}

impl OpenFile {
    /// The file, for operations that do not change it.
    pub(super) const fn reader(&self) -> &File {
        &self.file
    }

    /// The file, for operations that change it. It stays open until it is synced, even if the
    /// operation fails.
    pub(super) const fn writer(&mut self) -> &File {
        self.is_changed = true;
        &self.file
    }

    /// Syncs the bytes, and the metadata that is needed to read them back, above all the length
    /// (fdatasync).
    pub(super) fn sync(&mut self) -> io::Result<()> {
        self.file.sync_data()?;
        self.is_changed = false;
        Ok(())
    }
}

impl OpenFiles {
    /// Creates a file that does not exist.
    pub(super) fn create(&mut self, name: &FileName, path: &Path) -> io::Result<()> {
        let file = self.open(private::file().read(true).create_new(true), path)?;
        self.insert(name, file);
        Ok(())
    }

    /// Opens a file unless it is open.
    pub(super) fn file(&mut self, name: &FileName, path: &Path) -> io::Result<&mut OpenFile> {
        if !self.files.contains_key(name) {
            let file = self.open(OpenOptions::new().read(true).write(true), path)?;
            self.insert(name, file);
        }
        self.uses += 1;
        let file = self.files.get_mut(name).ok_or(ErrorKind::NotFound)?;
        file.last_use = self.uses;
        Ok(file)
    }

    /// Closes a file that was removed from the folder.
    pub(super) fn remove(&mut self, name: &FileName) {
        self.files.remove(name);
    }

    /// Follows a rename. The file that had the name `to` is gone, even if `from` was never opened.
    pub(super) fn rename(&mut self, from: &FileName, to: &FileName) {
        if from == to {
            return;
        }
        self.files.remove(to);
        if let Some(file) = self.files.remove(from) {
            self.files.insert(to.clone(), file);
        }
    }

    fn insert(&mut self, name: &FileName, file: File) {
        self.make_room();
        self.uses += 1;
        self.files.insert(name.clone(), OpenFile { file, is_changed: false, last_use: self.uses });
    }

    fn make_room(&mut self) {
        if self.files.len() >= IDLE_MAX {
            self.close_idle();
        }
    }

    /// Closes the least recently used file that need not be open. Returns whether there was one.
    fn close_idle(&mut self) -> bool {
        let idle = self.files.iter().filter(|(_, file)| !file.is_changed);
        let oldest = idle.min_by_key(|(_, file)| file.last_use).map(|(name, _)| name.clone());
        oldest.is_some_and(|name| self.files.remove(&name).is_some())
    }

    fn open(&mut self, how: &OpenOptions, path: &Path) -> io::Result<File> {
        loop {
            match how.open(path) {
                Err(error) if is_of_too_many_files(&error) && self.close_idle() => {}
                other => return other,
            }
        }
    }
}

/// Returns whether a limit was reached, of this process (EMFILE) or of the machine (ENFILE).
pub(super) fn is_of_too_many_files(error: &io::Error) -> bool {
    [Errno::MFILE, Errno::NFILE]
        .iter()
        .any(|errno| error.raw_os_error() == Some(errno.raw_os_error()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_so_many_files_stay_open_and_those_that_were_changed_do() {
        let names: Vec<FileName> =
            (0..3 * IDLE_MAX).map(|number| FileName::from(&*number.to_string())).collect();
        let mut open = OpenFiles::default();
        let null = Path::new("/dev/null");
        open.file(&names[0], null).unwrap().writer();
        for name in &names {
            open.file(name, null).unwrap();
            // The second file is used all the time.
            open.file(&names[1], null).unwrap();
        }

        assert_eq!(open.files.len(), IDLE_MAX);
        assert!(open.files[&names[0]].is_changed && open.files.contains_key(&names[1]));
        assert!(!open.files.contains_key(&names[2]));
        for name in &names {
            open.file(name, null).unwrap().writer();
        }
        assert_eq!(open.files.len(), names.len(), "each waits for a sync");
    }
}
