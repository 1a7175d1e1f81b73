//! The files of `backup` and `restore`. Each gets its name only when it is whole and durable.
//!
//! Not here: the content of a backup (`squall_raft::server::handle`).

use std::fs::{self, File, TryLockError};
use std::io::{self, Read, Seek as _, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use serde_json::json;
use squall_raft::node::request::Refused as Refusal;
use squall_raft::server::files::private;
use squall_raft::server::handle;
use squall_raft::{Failure, LogIndex};

use super::{Client, Report, Stop, refusal_of_snapshot, watched};
use crate::wal::messages::about;
use crate::wal::new_folder;
use crate::{Refused, shell, terminal};

/// The reason why a backup that had begun did not end.
const SNAPSHOT_LOST: &str = "the snapshot was lost while it was read: it is damaged, or its member \
                             has replaced it after a restart, for lack of room, or because it runs \
                             a release up to 0.1.3";

/// A member may lose the snapshot while it is read. The backup then begins again, so often at most.
const ATTEMPTS: u32 = 3;

/// The bytes between two lines of progress.
const PROGRESS_BYTES: u64 = 64 << 20;

/// Adds to a count of bytes, and shows it now and then.
fn count(total: &mut u64, more: usize) {
    let before = std::mem::replace(total, *total + more as u64);
    if before / PROGRESS_BYTES != *total / PROGRESS_BYTES {
        terminal::err(format_args!("{} MiB\n", *total >> 20));
    }
}

pub(super) async fn backup(client: &Client, file: &Path) -> Result<Report, Stop> {
    let draft = Draft::claim(file)?;
    let mut written = download(client, &draft).await;
    for _ in 1..ATTEMPTS {
        if lacks_snapshot(&written) {
            written = download(client, &draft).await;
        }
    }

    if let Err(Stop::Cluster(failure)) = &written
        && let Some(why) = refusal_of_snapshot(client, None, failure).await
    {
        written = Err(Stop::Explained(why));
    }

    if lacks_snapshot(&written) && draft.file.metadata().is_ok_and(|draft| draft.len() > 0) {
        written = Err(Stop::Explained(SNAPSHOT_LOST.to_owned()));
    }
    let (index, bytes) = written?;
    draft.publish(file)?;

    let text =
        format!("{} has everything up to entry {index}, in {bytes} bytes", shell::quoted(file));
    Ok(Report::done(
        text,
        json!({ "file": file.display().to_string(), "index": index.0, "bytes": bytes }),
    ))
}

const fn lacks_snapshot<T>(result: &Result<T, Stop>) -> bool {
    matches!(result, Err(Stop::Cluster(Failure::Refused(Refusal::NoSnapshot))))
}

async fn download(client: &Client, draft: &Draft) -> Result<(LogIndex, u64), Stop> {
    let (mut file, draft, mut bytes) = (&draft.file, &draft.path, 0);
    file.set_len(0).and_then(|()| file.rewind()).map_err(about(draft))?;
    let mut backup = watched(client, client.backup()).await?;
    while let Some(piece) = backup.next().await? {
        file.write_all(&piece).map_err(about(draft))?;
        count(&mut bytes, piece.len());
    }
    file.sync_all().map_err(about(draft))?;
    Ok((backup.index(), bytes))
}

/// The file `NAME.unfinished`, which one job holds by a lock. It is removed with this value, unless
/// it has got its name.
struct Draft {
    path: PathBuf,
    file: File,
}

impl Draft {
    /// Makes the draft of a backup, in place of one that an interrupted job has left.
    fn claim(backup: &Path) -> Result<Self, Refused> {
        let mut path = backup.as_os_str().to_owned();
        path.push(".unfinished");
        let path = PathBuf::from(path);

        // A draft that was left here may be open to others, so it is removed. Dropping it does that
        // under its lock.
        match private::file().open(&path) {
            Ok(left) => drop(Self::lock(&path, left)?),
            // Another job may be making its draft just now.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(_) => drop(fs::remove_file(&path)),
        }
        let draft =
            Self::lock(&path, private::file().create_new(true).open(&path).map_err(about(&path))?)?;
        // Only now can no other job give its draft this name.
        if backup.symlink_metadata().is_ok() {
            return Err(Refused(format!(
                "{}: found it there already, expected the name of a new file",
                shell::quoted(backup)
            )));
        }
        Ok(draft)
    }

    fn lock(path: &Path, file: File) -> Result<Self, Refused> {
        // A file system without locks lets a later job take the name away. Then `publish` refuses.
        if matches!(file.try_lock(), Err(TryLockError::WouldBlock)) || !is_at(&file, path) {
            return Err(taken(path));
        }
        Ok(Self { path: path.to_owned(), file })
    }

    fn publish(self, backup: &Path) -> Result<(), Refused> {
        if !is_at(&self.file, &self.path) {
            return Err(taken(&self.path));
        }
        let folder = backup
            .parent()
            .filter(|folder| !folder.as_os_str().is_empty())
            .unwrap_or(Path::new("."));
        fs::rename(&self.path, backup)
            .and_then(|()| File::open(folder)?.sync_all())
            .map_err(about(backup))
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        if is_at(&self.file, &self.path) {
            drop(fs::remove_file(&self.path));
        }
    }
}

/// Returns whether a path still leads to an open file.
fn is_at(file: &File, path: &Path) -> bool {
    let identity =
        |found: io::Result<fs::Metadata>| found.ok().map(|found| (found.dev(), found.ino()));
    identity(file.metadata()).is_some_and(|own| Some(own) == identity(path.metadata()))
}

fn taken(draft: &Path) -> Refused {
    Refused(format!(
        "{}: found another backup at work on it, expected a name for each job",
        shell::quoted(draft)
    ))
}

/// A file that shows how much of it was read.
struct Counted(File, u64);

impl Read for Counted {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.0.read(into).inspect(|read| count(&mut self.1, *read))
    }
}

pub(super) fn restore(file: &Path, out: &Path) -> Result<Report, Refused> {
    let backup = Counted(File::open(file).map_err(about(file))?, 0);
    new_folder::check(out)?;
    let restored = new_folder::write(out, |folder| {
        handle::restore(backup, folder).map_err(|failure| {
            Refused(format!("{}: {failure}; nothing was written", shell::quoted(file)))
        })
    })?;
    let (cluster, node, index) = (restored.cluster, restored.node, restored.index);
    let text = format!(
        "the new cluster has everything up to entry {index}\n{}",
        new_folder::next_steps(out, cluster, node, restored.machine.is_some())
    );
    let folder = out.display().to_string();
    Ok(Report::done(
        text.trim_end().to_owned(),
        json!({ "folder": folder, "cluster": cluster.0, "member": node.0, "index": index.0 }),
    ))
}
