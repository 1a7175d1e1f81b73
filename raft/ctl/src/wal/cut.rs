//! The folder `cut-<n>`: copies of all data that a repair removes or overwrites, and a text with
//! the reasons.
//!
//! All copies are durable before the first change. So a full disk is reported before anything has
//! changed. If a repair is interrupted, each byte still exists in at least one place. The next
//! repair makes a new folder.
//!
//! Files that are removed as a whole are linked, which costs no space. If links are impossible, as
//! between two volumes, the files are copied.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Seek as _, SeekFrom, Write as _};
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, symlink};
use std::path::{Path, PathBuf};

use squall_raft::server::files::private;

use crate::shell;

/// The number of bytes that are copied at a time.
pub(super) const COPY_BYTES: usize = 1 << 20;

/// The maximum number of folders beside one log. More repairs than this must be a mistake.
const CUTS_MAX: u32 = 10_000;

const WHY: &str = "why.txt";

/// Separates a file's name from the offset at which the kept part begins.
const FROM: &str = ".from-";

/// The subfolder for files of the log whose names have another meaning in this folder.
const BELOW: &str = "log";

/// An error of the operating system at a path.
#[derive(Debug, thiserror::Error)]
#[error("{}: {source}", shell::quoted(path))]
pub(super) struct NotKept {
    path: PathBuf,
    source: io::Error,
}

/// A folder for copies of removed data.
#[derive(Debug)]
pub(super) struct Cut {
    log: PathBuf,
    path: PathBuf,
    why: String,
}

impl Cut {
    /// Makes the folder, with the first number that is free.
    pub fn make(above: &Path, log: &Path) -> Result<Self, NotKept> {
        for number in 1..=CUTS_MAX {
            let path = above.join(format!("cut-{number}"));
            match private::folder().create(&path) {
                Ok(()) => {
                    let why = format!(
                        "Taken out of {} by `{} wal repair`.\n",
                        log.display(),
                        shell::command()
                    );
                    return Ok(Self { log: log.to_owned(), path, why });
                }
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                Err(error) => return at(&path, Err(error)),
            }
        }

        at(
            above,
            Err(io::Error::other(format!(
                "found cut-1 to cut-{CUTS_MAX}, expected a number that is free"
            ))),
        )
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Keeps all of a file or folder under its own name.
    pub fn keep(&mut self, source: &Path, why: &str) -> Result<(), NotKept> {
        let name = source.file_name().unwrap_or(source.as_os_str());
        let mut target = self.path.join(name);
        if source.parent() == Some(&self.log) && is_taken(name) {
            let below = self.path.join(BELOW);
            at(&below, private::folder().recursive(true).create(&below))?;
            target = below.join(name);
        }
        at(&target, keep(source, &target))?;
        self.why += &format!("\n{}: all of it\n  {why}\n", name.display());
        Ok(())
    }

    /// Keeps a part of a file.
    pub fn keep_part(
        &mut self,
        source: &Path,
        part: &Range<u64>,
        why: &str,
    ) -> Result<(), NotKept> {
        let name = source.file_name().unwrap_or(source.as_os_str()).display();
        let copy = format!("{name}{FROM}{}", part.start);
        let target = self.path.join(&copy);
        at(&target, copy_part(source, &target, part))?;
        let bytes = part.end - part.start;
        self.why += &format!(
            "\n{copy}: {bytes} bytes of {name} from byte {} on, which were overwritten\n  {why}\n",
            part.start
        );
        Ok(())
    }

    /// Makes the copies and the reasons durable. Nothing may be changed before this.
    pub fn seal(&self) -> Result<(), NotKept> {
        let path = self.path.join(WHY);
        let written = private::create(&path).and_then(|mut file| {
            file.write_all(self.why.as_bytes())?;
            file.sync_all()
        });
        at(&path, written)?;
        let below = self.path.join(BELOW);
        let folders =
            [below.is_dir().then_some(below.as_path()), Some(&self.path), self.path.parent()];
        folders.into_iter().flatten().try_for_each(|folder| at(folder, sync(folder)))
    }

    /// Removes the copies. Allowed only before the first change, while the originals exist.
    pub fn discard(self) {
        // A folder that remains does no harm.
        let _ = fs::remove_dir_all(&self.path);
    }
}

fn at<T>(path: &Path, result: io::Result<T>) -> Result<T, NotKept> {
    result.map_err(|source| NotKept { path: path.to_owned(), source })
}

/// Returns whether the name of a log's file has another meaning beside the copies: that of a file
/// that a repair makes, or of one in the server's folder.
fn is_taken(name: &OsStr) -> bool {
    [WHY, BELOW, "boot", "boot.new"].iter().any(|taken| name == *taken)
        || name.to_string_lossy().contains(FROM)
}

fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Links a file, or copies it if that is impossible. A folder is kept with its whole content.
fn keep(source: &Path, target: &Path) -> io::Result<()> {
    let metadata = fs::symlink_metadata(source)?;
    if metadata.is_dir() {
        private::folder().create(target)?;
        for entry in fs::read_dir(source)? {
            let entry = entry?;
            keep(&entry.path(), &target.join(entry.file_name()))?;
        }
        return sync(target);
    }

    match fs::hard_link(source, target) {
        // The content may exist only in the page cache.
        Ok(()) if metadata.is_file() => sync(source),
        Ok(()) => Ok(()),
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Err(error),
        Err(_) if metadata.is_file() => copy_part(source, target, &(0..metadata.len())),
        Err(_) if metadata.is_symlink() => symlink(fs::read_link(source)?, target),
        Err(error) => Err(error),
    }
}

/// Copies a part of a file. Long runs of zeros are not written, so that reserved space takes no
/// space in the copy.
pub(super) fn copy_part(source: &Path, target: &Path, part: &Range<u64>) -> io::Result<()> {
    let source = File::open(source)?;
    let mut target = private::file().create_new(true).open(target)?;
    let mut buffer = vec![0; COPY_BYTES];
    let mut at = part.start;
    while at < part.end {
        let wanted = usize::try_from(part.end - at).map_or(COPY_BYTES, |rest| rest.min(COPY_BYTES));
        let piece = &mut buffer[..wanted];
        source.read_exact_at(piece, at)?;
        if piece.iter().any(|byte| *byte != 0) {
            target.seek(SeekFrom::Start(at - part.start))?;
            target.write_all(piece)?;
        }
        at += wanted as u64;
    }
    target.set_len(part.end - part.start)?;
    target.sync_all()
}
