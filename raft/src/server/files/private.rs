//! Makes files and folders that only their owner can use, because logs, snapshots and backups hold
//! all data of a service.
//!
//! The mode is given at the creation, so there is no moment at which others could open a file.
//! Existing modes stay.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::Path;

/// Options that open a file for writing. A file that they create has mode 600.
#[must_use]
pub fn file() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.write(true).mode(0o600);
    options
}

/// A builder of folders with mode 700.
#[must_use]
pub fn folder() -> DirBuilder {
    let mut builder = DirBuilder::new();
    builder.mode(0o700);
    builder
}

/// Like [`File::create`].
///
/// # Errors
/// Those of the operating system.
pub fn create(path: &Path) -> io::Result<File> {
    file().create(true).truncate(true).open(path)
}
