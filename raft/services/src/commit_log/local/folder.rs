//! A log in a folder of the operating system. Only this file reaches the machine.

use std::fs;
use std::hash::BuildHasher as _;
use std::io::ErrorKind;
use std::path::Path;

use squall_raft::Folder;
use squall_raft::process::FileName;
use squall_raft::server::files::{Files, OpenError, Place, ReadOnly};

use super::{Log, LogError, LogOptions};

impl Log {
    /// Opens the log in a folder, and makes both if they are missing. The folder is locked until
    /// the log is dropped.
    ///
    /// # Errors
    /// If the folder is in use or cannot be written, and as [`Self::open_on`].
    pub fn open(path: impl AsRef<Path>) -> Result<Self, LogError> {
        Self::open_with(path, LogOptions::new())
    }

    /// Like [`Self::open`], with other settings.
    ///
    /// # Errors
    /// As [`Self::open`].
    pub fn open_with(path: impl AsRef<Path>, mut options: LogOptions) -> Result<Self, LogError> {
        let path = path.as_ref();
        let mut log = Self::open_on(open_folder(path, &mut options)?, options)?;
        log.path = Some(fs::canonicalize(path).map_err(|error| failed(path, "found", &error))?);
        Ok(log)
    }
}

/// Makes and locks a folder, and draws the identity for a new log in it.
pub(crate) fn open_folder(path: &Path, options: &mut LogOptions) -> Result<Files, LogError> {
    if path.as_os_str().is_empty() {
        return Err(LogError::Folder {
            reason: "found an empty path, expected the folder of a log".to_owned(),
        });
    }
    #[expect(clippy::disallowed_types, reason = "two real folders must get different numbers")]
    options.identity.get_or_insert_with(|| std::hash::RandomState::new().hash_one(path));
    Folder::open(path).map(|folder| folder.files).map_err(refused)
}

/// Like [`open_folder`], for the records of a member, and with a second handle that only reads.
pub(crate) fn open_twice(
    path: &Path,
    options: &mut LogOptions,
) -> Result<(Files, ReadOnly), LogError> {
    // Nothing here depends on the number of a boot, so a new folder gives one for a damaged one.
    if Place::find(path).is_ok_and(|place| place.obstacles().iter().any(is_of_boot)) {
        let new = path.join("new");
        drop(Folder::open(&new).map_err(refused)?);
        fs::rename(new.join("boot"), path.join("boot"))
            .map_err(|error| failed(path, "repaired", &error))?;
        remove(&new)?;
    }
    Ok((open_folder(path, options)?, read_folder(path)?))
}

const fn is_of_boot(obstacle: &OpenError) -> bool {
    matches!(obstacle, OpenError::BootMissing { .. } | OpenError::BootDamaged { .. })
}

/// Checks that [`open_twice`] would find a folder, and would have the rights that it needs.
pub(crate) fn may_open(path: &Path) -> Result<(), LogError> {
    let obstacle = Place::find(path)
        .map_err(refused)?
        .obstacles()
        .into_iter()
        .find(|obstacle| !is_of_boot(obstacle));
    obstacle.map_or(Ok(()), |obstacle| Err(refused(obstacle)))
}

/// Returns whether a file of a log has its name. It is an error if a start could not write it.
pub(crate) fn is_there(folder: &Path, file: &FileName) -> Result<bool, LogError> {
    let path = folder.join("log").join(&*file.0);
    match fs::File::options().read(true).write(true).open(&path) {
        Ok(_) => Ok(true),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        Err(error) => Err(failed(&path, "opened for writing", &error)),
    }
}

pub(crate) fn read_folder(path: &Path) -> Result<ReadOnly, LogError> {
    Ok(Place::find(path).map_err(refused)?.read_only())
}

fn refused(error: OpenError) -> LogError {
    match error {
        OpenError::Locked { path } => LogError::Locked { path },
        error => LogError::Folder { reason: error.to_string() },
    }
}

/// Removes what [`Folder::open`] has made, while the lock is still held. Other files stay, and so
/// does their folder.
pub(super) fn remove(folder: &Path) -> Result<(), LogError> {
    let check = |path: &Path, result: std::io::Result<()>| match result {
        Err(error)
            if !matches!(
                error.kind(),
                ErrorKind::NotFound | ErrorKind::DirectoryNotEmpty | ErrorKind::ResourceBusy
            ) =>
        {
            Err(failed(path, "removed", &error))
        }
        _ => Ok(()),
    };

    let log = folder.join("log");
    if !log.is_symlink() {
        check(&log, fs::remove_dir(&log))?;
    }
    ["boot", "lock"]
        .map(|name| folder.join(name))
        .iter()
        .try_for_each(|file| check(file, fs::remove_file(file)))?;
    check(folder, fs::remove_dir(folder))
}

fn failed(path: &Path, doing: &str, error: &std::io::Error) -> LogError {
    LogError::Folder { reason: format!("{}: cannot be {doing}: {error}", path.display()) }
}
