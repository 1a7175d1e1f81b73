//! Opening a server's folder: make it, lock it, count the boot.
//!
//! When [`Folder::open`] returns, everything that it made is durable, above all the boot's number.
//! If a number were used twice, two boots could take each other's completions for their own.
//!
//! This holds even if syncs failed in earlier starts. A later sync does not report the data that an
//! earlier one failed to write. So each start writes the boot file anew and renames it anew. `log`
//! is renamed anew until a start has synced its name, and only then is there a boot file. The
//! folders above are left to the file system: one with a journal accepts no more changes after it
//! could not write the journal.
//!
//! Not here: operations in the open folder (`real`).

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::os::unix::fs::{MetadataExt as _, fchown};
use std::path::{Path, PathBuf};

use rustix::fs::{Access, AtFlags, CWD};
use rustix::io::Errno;

use super::real::list;
use super::{Failure, Files, failed, leaving, peers, private};
use crate::checksum::crc32c;
use crate::process::FileName;
use crate::store::format::SECTOR_BYTES;
use crate::store::log_store::MARKER;
use crate::store::names::{Owner, reserve_name};
use crate::types::BootNumber;

pub(super) const LOCK: &str = "lock";
pub(super) const BOOT: &str = "boot";
pub(super) const BOOT_NEXT: &str = "boot.new";
pub(super) const LOG: &str = "log";

/// The temporary name of `log` at the first start.
const LOG_ASIDE: &str = "log.new";

/// A file that each start makes and removes. It shows at once, and not at the first vote, that
/// `log` belongs to another user.
pub(super) const PROBE: &str = "probe.new";

/// Longer than any boot file.
const BOOT_BYTES_MAX: u64 = 64;

/// A server's folder for the length of one boot.
///
/// ```
/// use squall_raft::process::{DiskOp, DiskReply};
/// use squall_raft::server::files::{Disk, Folder, OpenError};
///
/// let path = std::env::temp_dir().join(format!("squall-example-{}", std::process::id()));
/// # let _ = std::fs::remove_dir_all(&path);
/// let Folder { boot, mut files } = Folder::open(&path)?;
/// assert_eq!(boot.0, 1);
/// assert_eq!(files.execute(&DiskOp::List), Ok(DiskReply::Files(Vec::new())));
/// assert!(matches!(Folder::open(&path), Err(OpenError::Locked { .. })));
/// drop(files); // and with it the lock
/// assert_eq!(Folder::open(&path)?.boot.0, 2);
/// # std::fs::remove_dir_all(&path).unwrap();
/// # Ok::<(), OpenError>(())
/// ```
#[derive(Debug)]
pub struct Folder {
    /// Larger than the number of every earlier boot in this folder, and durable.
    pub boot: BootNumber,
    /// The disk of this boot. The folder is locked until this value is dropped.
    pub files: Files,
}

/// The reason why a folder cannot be used. Its content has not changed, except that a boot number
/// may have been used up.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The path, or one above it, leads to something else than a folder.
    #[error("{path}: found {found}, expected a folder")]
    NotAFolder {
        /// The path that is not a folder.
        path: PathBuf,
        /// The kind of thing that was found.
        found: &'static str,
    },
    /// A server uses the folder, perhaps in this process.
    #[error("{path}: found it locked by a running server, expected a folder that no server uses")]
    Locked {
        /// The lock file.
        path: PathBuf,
    },
    /// The content of the boot file was not written by a server, or the disk has damaged it.
    #[error("{path}: found `{found}`, expected `squall boot <number> crc32c <checksum>`")]
    BootDamaged {
        /// The boot file.
        path: PathBuf,
        /// The beginning of its content, made printable.
        found: String,
    },
    /// The boot number was removed. A new count could repeat numbers that the log was written with.
    #[error(
        "{path}: found no boot number beside a log that holds `{log}`, expected both or neither"
    )]
    BootMissing {
        /// The boot file.
        path: PathBuf,
        /// A file of the log.
        log: String,
    },
    /// There is no larger boot number.
    #[error("{path}: found boot number {}, expected a smaller one: no other can follow", u32::MAX)]
    BootsExhausted {
        /// The boot file.
        path: PathBuf,
    },
    /// The operating system refused an operation.
    #[error(transparent)]
    Failed(#[from] Failure),
}

impl Folder {
    /// Opens a folder for one boot, and makes it first if it is missing.
    ///
    /// # Errors
    ///
    /// If the folder cannot be made, written or locked, or if a server did not write the boot
    /// number in it.
    pub fn open(path: &Path) -> Result<Self, OpenError> {
        make(path)?;
        // The working directory may change later.
        let path = fs::canonicalize(path).map_err(failed(path, "found"))?;
        let lock = lock(&path)?;
        let log = path.join(LOG);
        make(&log)?;
        check_writable(&log)?;

        let locks = vec![lock, lock_log(&log, File::try_lock)?];
        let (folder, log_folder) = (open_folder(&path)?, open_folder(&log)?);
        let last = last_boot(&path, &log)?;
        if last.is_none() {
            name_anew(&path, &log)?;
            folder.sync_all().map_err(failed(&path, "synced"))?;
            sync_above(&path)?;
        }

        let boot = next_boot(&path, last)?;
        // On a full disk, this makes the room for what follows. If there is no such file, nothing
        // was set aside.
        let _ = fs::remove_file(log.join(&*reserve_name().0));
        log_folder.sync_all().map_err(failed(&log, "synced"))?;
        match write_boot(&path, &folder, boot) {
            Err(failure)
                if matches!(
                    failure.source.kind(),
                    ErrorKind::StorageFull | ErrorKind::QuotaExceeded
                ) =>
            {
                make_room(&log);
                log_folder.sync_all().map_err(failed(&log, "synced"))?;
                write_boot(&path, &folder, boot)?;
            }
            written => written?,
        }
        Ok(Self { boot, files: Files::new(log, log_folder, locks) })
    }
}

/// The reason why a start would refuse the folder of a running server, apart from the files that
/// the server uses.
pub(in crate::server) fn obstacle_to_start(log: &Path) -> Option<String> {
    let folder = log.parent()?;
    // Other errors may pass, such as a lack of descriptors.
    if let Err(error @ (OpenError::BootDamaged { .. } | OpenError::BootMissing { .. })) =
        last_boot(folder, log)
    {
        return Some(format!("{error}; run `squallctl wal repair` before the next start"));
    }

    let names = Vec::from_iter(list(log).into_iter().flatten().map(|(file, _)| file));
    if let Some(file) =
        names.iter().find(|file| Owner::of(file) == Owner::Unknown && &*file.0 != MARKER)
    {
        let path = log.join(&*file.0);
        return Some(format!(
            "{}: found an unknown file, expected only those of the log; move it elsewhere",
            path.display()
        ));
    }

    let is_written = |file: &&FileName| {
        matches!(Owner::of(file), Owner::Segment(_) | Owner::Identity) || &*file.0 == "member"
    };
    let in_log = names.iter().filter(is_written).map(|file| log.join(&*file.0));
    let mut written =
        [folder.to_owned(), log.to_owned(), folder.join(LOCK)].into_iter().chain(in_log);
    let missing = written.find_map(|path| missing_right(&path, Access::READ_OK | Access::WRITE_OK));
    missing
        .or_else(|| missing_right(&folder.join(BOOT), Access::READ_OK))
        .or_else(|| peers::mistake_in(folder))
}

/// An open file stays usable after its owner or its mode has changed, but the next start must open
/// it again.
fn missing_right(path: &Path, rights: Access) -> Option<String> {
    let error = rustix::fs::accessat(CWD, path, rights, AtFlags::EACCESS).err()?;
    let lasts = [Errno::ACCESS, Errno::ROFS].contains(&error);
    lasts.then(|| {
        format!(
            "{}: cannot be opened: {error}; correct its owner, its mode or its mount",
            path.display()
        )
    })
}

/// Removes files that the recovery would remove first: unfinished snapshots, and segments that got
/// space but no header. The allocation that filled the disk may have left one of them.
fn make_room(log: &Path) {
    let is_blank = |path: &Path| {
        let mut first = Vec::new();
        File::open(path)
            .and_then(|file| file.take(SECTOR_BYTES as u64).read_to_end(&mut first))
            .is_ok()
            && first.iter().all(|byte| *byte == 0)
    };
    for entry in fs::read_dir(log).into_iter().flatten().flatten() {
        let owner = Owner::of(&entry.file_name().to_string_lossy().as_ref().into());
        if matches!(owner, Owner::UnfinishedSnapshot(_))
            || matches!(owner, Owner::Unfinished(_)) && is_blank(&entry.path())
        {
            // The next attempt to write the boot number reports what is still wrong.
            let _ = fs::remove_file(entry.path());
        }
    }
}

fn make(path: &Path) -> Result<(), OpenError> {
    let Err(source) = private::folder().recursive(true).create(path) else { return Ok(()) };
    let other = |above: &&Path| fs::metadata(above).is_ok_and(|metadata| !metadata.is_dir());
    let Some(blocked) = path.ancestors().find(other) else {
        return Err(failed(path, "made")(source).into());
    };
    let is_file = fs::metadata(blocked).is_ok_and(|metadata| metadata.is_file());
    let found = if is_file { "a file" } else { "what is neither file nor folder" };
    Err(OpenError::NotAFolder { path: blocked.to_owned(), found })
}

pub(in crate::server) fn open_folder(path: &Path) -> Result<File, Failure> {
    File::open(path).map_err(failed(path, "opened"))
}

/// The lock of a server's folder.
///
/// Dropping it unlocks the file. Closing the file would not be enough: a child process that another
/// thread is starting has inherited it, and would hold the lock for a moment longer.
#[derive(Debug)]
pub(super) struct Lock(pub(super) File);

impl Drop for Lock {
    fn drop(&mut self) {
        // If this fails, the lock ends with the last copy of the file.
        let _unlocked = self.0.unlock();
    }
}

/// Locks a server's folder, by its absolute path.
pub(super) fn lock(folder: &Path) -> Result<Lock, OpenError> {
    leaving::wait_for(&folder.join(LOG));
    let path = folder.join(LOCK);
    // Not truncated: a start that does not get the lock must not change anything.
    let opened = private::file().read(true).create(true).truncate(false).open(&path);
    let file = opened.map_err(failed(&path, "opened for writing"))?;
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(Lock(file)),
            Err(TryLockError::WouldBlock) => return Err(OpenError::Locked { path }),
            Err(TryLockError::Error(error)) if error.kind() == ErrorKind::Interrupted => {}
            Err(TryLockError::Error(error)) => return Err(failed(&path, "locked")(error).into()),
        }
    }
}

/// Locks the log's own folder. A tool may reach it by a link or a mount, and then cannot find the
/// server's folder.
pub(super) fn lock_log(
    log: &Path,
    try_lock: fn(&File) -> Result<(), TryLockError>,
) -> Result<Lock, OpenError> {
    let folder = open_folder(log)?;
    match try_lock(&folder) {
        Err(TryLockError::WouldBlock) => Err(OpenError::Locked { path: log.to_owned() }),
        // Some file systems, such as NFS, lock no folders. The lock file still protects the usual
        // paths.
        Ok(()) | Err(TryLockError::Error(_)) => Ok(Lock(folder)),
    }
}

/// Checks that files can be made in the folder. Also removes the file that a killed start has left.
fn check_writable(folder: &Path) -> Result<(), Failure> {
    let probe = folder.join(PROBE);
    private::create(&probe).map_err(failed(&probe, "written"))?;
    fs::remove_file(&probe).map_err(failed(&probe, "removed"))
}

/// The number of the last boot; `None` if there was none, which only an empty log proves.
pub(super) fn last_boot(folder: &Path, log: &Path) -> Result<Option<BootNumber>, OpenError> {
    let last = read_boot(folder)?;
    if last.is_none() {
        check_unused(folder, log)?;
    }
    Ok(last)
}

/// The number of the next boot.
pub(super) fn next_boot(folder: &Path, last: Option<BootNumber>) -> Result<BootNumber, OpenError> {
    let next = last.map_or(0, |last| last.0).checked_add(1);
    next.map(BootNumber).ok_or_else(|| OpenError::BootsExhausted { path: folder.join(BOOT) })
}

/// The number in the boot file; `None` if there is no such file.
fn read_boot(folder: &Path) -> Result<Option<BootNumber>, OpenError> {
    let path = folder.join(BOOT);
    let file = match File::open(&path) {
        Ok(file) => file,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(failed(&path, "opened")(error).into()),
    };
    let mut found = Vec::new();
    file.take(BOOT_BYTES_MAX).read_to_end(&mut found).map_err(failed(&path, "read"))?;
    match parse(&found) {
        Some(boot) => Ok(Some(boot)),
        None => Err(OpenError::BootDamaged { path, found: found.escape_ascii().to_string() }),
    }
}

fn text(boot: BootNumber) -> String {
    let text = format!("squall boot {boot}");
    format!("{text} crc32c {:08x}\n", crc32c(text.as_bytes()))
}

/// Accepts only the output of [`text`].
fn parse(found: &[u8]) -> Option<BootNumber> {
    let number = std::str::from_utf8(found).ok()?.split(' ').nth(2)?.parse().ok()?;
    (text(BootNumber(number)).as_bytes() == found).then_some(BootNumber(number))
}

/// Checks that the log is empty, as it is before the first boot.
fn check_unused(folder: &Path, log: &Path) -> Result<(), OpenError> {
    let found = match list(log) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        found => found.map_err(failed(log, "listed"))?,
    };
    match found.into_iter().find(|(file, _)| {
        &*file.0 != PROBE && !matches!(Owner::of(file), Owner::Foreign | Owner::Identity)
    }) {
        Some((file, _)) => {
            Err(OpenError::BootMissing { path: folder.join(BOOT), log: file.to_string() })
        }
        None => Ok(()),
    }
}

/// Renames an empty folder and back, so that the next sync of the folder around it writes the name.
/// A folder that cannot be moved, because it is on another device, was not made by us. Nor was a
/// link, which a kill between the renames would lose.
fn name_anew(folder: &Path, log: &Path) -> Result<(), OpenError> {
    let aside = folder.join(LOG_ASIDE);
    let _ = fs::remove_dir(&aside); // left by a start that was killed
    if !log.is_symlink() && fs::rename(log, &aside).is_ok() {
        fs::rename(&aside, log).map_err(failed(log, "made"))?;
    }
    Ok(())
}

/// Makes the path to this folder durable. Some folders above it may be new, made by this start or
/// by one that was killed.
pub(in crate::server) fn sync_above(folder: &Path) -> Result<(), Failure> {
    for above in above_on_its_file_system(folder)? {
        match File::open(above).and_then(|above| above.sync_all()) {
            Ok(()) => {}
            // We did not make a folder that we may not read.
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {}
            Err(error) => return Err(failed(above, "synced")(error)),
        }
    }
    Ok(())
}

/// The folders above one, within its file system. The root of a file system existed before anything
/// could be made in it, and so did its mount point. The file systems above may be read-only, or
/// unable to sync folders.
fn above_on_its_file_system(folder: &Path) -> Result<impl Iterator<Item = &Path>, Failure> {
    let device = |path: &Path| fs::metadata(path).map(|metadata| metadata.dev());
    let own = device(folder).map_err(failed(folder, "looked at"))?;
    Ok(folder
        .ancestors()
        .skip(1)
        .take_while(move |above| device(above).is_ok_and(|device| device == own)))
}

/// Replaces the boot file as a whole: after a power loss it is the old one or the new one.
pub(super) fn write_boot(path: &Path, folder: &File, boot: BootNumber) -> Result<(), Failure> {
    let (next, last) = (path.join(BOOT_NEXT), path.join(BOOT));
    write_and_sync(path, &next, &text(boot)).map_err(failed(&next, "written"))?;
    fs::rename(&next, &last).map_err(failed(&last, "replaced"))?;
    folder.sync_all().map_err(failed(path, "synced"))
}

/// A repair often runs as root, and the server must still be able to read the file.
fn give_to_owner_of_log(folder: &Path, file: &File) -> io::Result<()> {
    let owner = file.metadata()?.uid();
    if let Some(log) = fs::metadata(folder.join(LOG)).ok().filter(|log| log.uid() != owner) {
        // Only root may give a file away.
        let _ = fchown(file, Some(log.uid()), Some(log.gid()));
    }
    Ok(())
}

fn write_and_sync(folder: &Path, path: &Path, text: &str) -> io::Result<()> {
    let mut file = private::create(path)?;
    give_to_owner_of_log(folder, &file)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::store::format::SegmentId;
    use crate::store::snapshot;
    use crate::types::{LogId, LogIndex};

    /// The folders above a mount point are not ours to sync. Some file systems, such as `/proc`,
    /// cannot do it.
    #[test]
    fn folders_are_synced_up_to_the_root_of_their_file_system() {
        let above = |path: &str| {
            above_on_its_file_system(Path::new(path))
                .unwrap()
                .map(Path::to_owned)
                .collect::<Vec<_>>()
        };
        let folder = fs::canonicalize(env!("CARGO_MANIFEST_DIR")).unwrap();
        assert_eq!(above(folder.to_str().unwrap())[0], folder.parent().unwrap());
        #[cfg(target_os = "linux")]
        assert_eq!(above("/proc/self/task"), ["/proc/self", "/proc"].map(PathBuf::from));
    }

    #[test]
    fn room_is_made_only_of_files_that_hold_nothing_needed() {
        let log = std::env::current_exe().unwrap().with_extension("room");
        fs::create_dir_all(&log).unwrap();
        let (last, segment) = (LogId::new(1, 9), |unique| SegmentId { base: LogIndex(1), unique });
        let files = [
            (snapshot::draft_name(last), 1, false),
            (segment(1).unfinished_name(), 0, false),
            (segment(2).unfinished_name(), 1, true), // a backup of a frame
            (segment(3).file_name(), 0, true),
            (snapshot::file_name(last), 1, true),
        ];

        files
            .iter()
            .for_each(|(name, byte, _)| fs::write(log.join(&*name.0), [*byte; 600]).unwrap());
        make_room(&log);
        files
            .iter()
            .for_each(|(name, _, stays)| assert_eq!(log.join(&*name.0).exists(), *stays, "{name}"));
        fs::remove_dir_all(log).unwrap();
    }

    #[test]
    fn a_boot_file_stays_readable_for_later_releases() {
        assert_eq!(text(BootNumber(7)), "squall boot 7 crc32c e3f3b806\n");
        assert!(text(BootNumber(u32::MAX)).len() as u64 <= BOOT_BYTES_MAX);
    }

    proptest! {
        #![proptest_config(squall_effort::cases(256))]

        #[test]
        fn reads_what_it_wrote_and_nothing_else(
            boot in any::<u32>(), at in any::<prop::sample::Index>(), byte in any::<u8>()
        ) {
            let written = text(BootNumber(boot)).into_bytes();
            prop_assert_eq!(parse(&written), Some(BootNumber(boot)));
            let mut other = written.clone();
            other[at.index(written.len())] = byte;
            prop_assert_eq!(parse(&other).is_some(), other == written);
            prop_assert_eq!(parse(&written[..at.index(written.len())]), None);
        }
    }
}
