//! Folders and files that campaigns write into.

use std::fs;
use std::io::{self, Write as _};
use std::path::Path;

/// Checks that records can be written into a folder, and leaves everything as it was.
///
/// # Errors
/// The reason why they cannot.
pub fn check(folder: &Path) -> io::Result<()> {
    // A missing folder is not made and removed again, because other processes may use it meanwhile.
    let is_there = |path: &&Path| path.as_os_str().is_empty() || path.symlink_metadata().is_ok();
    let probe = folder.ancestors().find(is_there).unwrap_or(folder).join(".squall-probe");
    // Only a write shows that there is room.
    let written = fs::write(&probe, "squall");
    let _ = fs::remove_file(&probe);
    written
}

/// Writes a file under another name first, and renames it then. A reader of the folder sees the
/// whole text or none of it.
///
/// # Errors
/// If the file cannot be written. An earlier file of this name then stays.
pub(crate) fn write_whole(path: &Path, partial: &Path, text: &str) -> io::Result<()> {
    let written = fs::File::create(partial)
        .and_then(|mut file| file.write_all(text.as_bytes()).and_then(|()| file.sync_all()))
        .and_then(|()| fs::rename(partial, path));
    if written.is_err() {
        // On a full disk, a partial file would take room from the next one.
        let _ = fs::remove_file(partial);
    }
    written
}
