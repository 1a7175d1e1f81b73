//! The files of `backup` and `restore`. Each gets its name only when it is whole and durable.
//!
//! Not here: the content of a backup (`squall_raft::server::handle`).

use std::fs::{self, File};
use std::io::{self, Read, Write as _};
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

/// A busy member may replace its snapshot while it is read. The backup then begins again, so often at most.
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
    if file.symlink_metadata().is_ok() {
        return Err(Refused(format!("{}: found it there already, expected the name of a new file", shell::quoted(file))).into());
    }
    let mut draft = file.as_os_str().to_owned();
    draft.push(".unfinished");
    let draft = PathBuf::from(draft);
    let mut written = download(client, &draft).await;
    for _ in 1..ATTEMPTS {
        if matches!(written, Err(Stop::Cluster(Failure::Refused(Refusal::NoSnapshot)))) {
            written = download(client, &draft).await;
        }
    }
    if let Err(Stop::Cluster(failure)) = &written
        && let Some(why) = refusal_of_snapshot(client, None, failure).await
    {
        written = Err(Stop::Explained(why));
    }
    let (index, bytes) = written.inspect_err(|_| drop(fs::remove_file(&draft)))?;
    let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    fs::rename(&draft, file).and_then(|()| File::open(folder)?.sync_all()).map_err(about(file))?;
    let text = format!("{} has everything up to entry {index}, in {bytes} bytes", shell::quoted(file));
    Ok(Report::done(text, json!({ "file": file.display().to_string(), "index": index.0, "bytes": bytes })))
}

async fn download(client: &Client, draft: &Path) -> Result<(LogIndex, u64), Stop> {
    // A draft that was left here may be open to others.
    drop(fs::remove_file(draft));
    let (mut file, mut bytes) = (private::file().create_new(true).open(draft).map_err(about(draft))?, 0);
    let mut backup = watched(client, client.backup()).await?;
    while let Some(piece) = backup.next().await? {
        file.write_all(&piece).map_err(about(draft))?;
        count(&mut bytes, piece.len());
    }
    file.sync_all().map_err(about(draft))?;
    Ok((backup.index(), bytes))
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
        handle::restore(backup, folder)
            .map_err(|failure| Refused(format!("{}: {failure}; nothing was written", shell::quoted(file))))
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
