//! The folder of a new cluster's first member, for `wal revive` and `restore`.
//!
//! It is written in a subfolder, and gets its log when everything in it is durable. So an
//! interrupted command leaves no folder that looks complete.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;

use squall_raft::server::files::private;
use squall_raft::{ClusterId, Folder, NodeId};

use super::messages;
use crate::{Refused, shell};

/// The name of the new folder's content while it is written.
pub(super) const DRAFT: &str = "unfinished";

/// The files that a start needs. The log comes last, because a start refuses a folder without one.
const CONTENT: [&str; 3] = ["boot", super::records::FOLDER, "log"];

/// Checks that the folder is new or empty.
pub(crate) fn check(out: &Path) -> Result<(), Refused> {
    let found = |found: &str| Err(not_empty(out, found));
    match has_files(out, &[]) {
        Ok(true) => return found("files in it"),
        Ok(false) => {}
        Err(error) if error.kind() == ErrorKind::NotADirectory => return found("a file"),
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        Err(error) => return Err(messages::about(out)(error)),
    }
    Ok(())
}

fn has_files(folder: &Path, except: &[&str]) -> io::Result<bool> {
    let is_used = |entry: fs::DirEntry| {
        !except.iter().chain(&["lost+found"]).any(|name| entry.file_name() == *name)
    };
    Ok(fs::read_dir(folder)?.flatten().any(is_used))
}

pub(super) fn not_empty(out: &Path, found: &str) -> Refused {
    Refused(format!("{}: found {found}, expected a new or empty folder", shell::quoted(out)))
}

/// Takes the new folder for this command alone. Another one may have used it since it was checked.
fn claim(out: &Path) -> Result<(), Refused> {
    match private::folder()
        .recursive(true)
        .create(out)
        .and_then(|()| private::folder().create(out.join(DRAFT)))
    {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            return Err(not_empty(out, "files in it"));
        }
        made => made.map_err(messages::about(out))?,
    }
    if has_files(out, &[DRAFT]).unwrap_or(true) {
        let _ = fs::remove_dir(out.join(DRAFT));
        return Err(not_empty(out, "files in it"));
    }
    Ok(())
}

/// Makes the folder, and lets `fill` write its log. After an error, nothing is left of it.
pub(crate) fn write<T>(
    out: &Path,
    fill: impl FnOnce(Folder) -> Result<T, Refused>,
) -> Result<T, Refused> {
    let was_there = out.exists();
    claim(out)?;
    write_claimed(out, fill).inspect_err(|_| {
        // The folder was empty, so everything in it was made here.
        let _ = fs::remove_dir_all(out.join(DRAFT));
        let _ = fs::remove_file(out.join(CONTENT[0]));
        CONTENT[1..].iter().for_each(|folder| _ = fs::remove_dir_all(out.join(folder)));
        if !was_there {
            let _ = fs::remove_dir(out);
        }
    })
}

fn write_claimed<T>(
    out: &Path,
    fill: impl FnOnce(Folder) -> Result<T, Refused>,
) -> Result<T, Refused> {
    let draft = out.join(DRAFT);
    let written = fill(Folder::open(&draft).map_err(|error| messages::refused(&error))?)?;
    for name in CONTENT.into_iter().filter(|name| draft.join(name).exists()) {
        fs::rename(draft.join(name), out.join(name)).map_err(messages::about(out))?;
        File::open(out).and_then(|out| out.sync_all()).map_err(messages::about(out))?;
    }
    fs::remove_dir_all(&draft).map_err(messages::about(&draft))?;
    Ok(written)
}

/// Tells how the new cluster is started, with a handle or with a plain server.
pub(crate) fn next_steps(out: &Path, cluster: ClusterId, node: NodeId, has_handle: bool) -> String {
    if has_handle {
        return format!(
            "{} is now the folder of node {node}, the only member of cluster {cluster}\n\
             1. stop all members of the old cluster, and start your service in this folder; if it \
             sets a cluster id, change that to {cluster} on all nodes\n\
             2. move the folders of the other nodes aside, start them, and let them join it\n\
             3. connect the clients anew\n",
            shell::quoted(out)
        );
    }

    format!(
        "{} is now the folder of node {node}, the only member of cluster {cluster}\n\
         1. start a server in it, without `initialize`: Config::new(ClusterId({cluster}), \
         NodeId({node}), Configuration::of_voters([NodeId({node})])?)\n\
         2. give ClusterId({cluster}) to the clients\n\
         3. start each new member with an empty folder, `initialize`, its own NodeId, and the same \
         cluster and configuration; then let it join with its address: \
         Request::Change(Change::default().voter(NodeId(..)).at(NodeId(..), \"HOST:PORT\"))\n",
        shell::quoted(out)
    )
}
