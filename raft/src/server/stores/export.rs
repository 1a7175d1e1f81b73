//! Copies a member with stores of its own into one ordinary folder, because `squallctl` cannot
//! reach those stores.
//!
//! Not here: the entries (`store/log_store/export.rs`), and the other direction (`restored`).

use std::io;

use bytes::Bytes;

use super::restored::{execute, list};
use super::snapshots::read_at_most;
use super::{LogStore, SnapshotStore};
use crate::process::{DiskOp, DiskReply, FileName};
use crate::server::files::{Disk as _, Files, Folder};
use crate::store::log_store::MARKER;
use crate::store::log_store::export::Export;
use crate::store::names::Owner;
use crate::store::snapshot::file_name;

const READ_BYTES: u64 = 1 << 20;

/// Copies the folder and the stores of a stopped member into an empty folder, for
/// `squallctl wal revive`. This blocks.
///
/// Give it the stores with which the member has run. They are only read. Start no member in the
/// copy.
///
/// # Errors
/// If `out` has files, the log store does not fit the folder or is damaged, or a read or a write
/// fails. `revive` refuses a partial copy.
pub fn export_stores(
    member: &mut Folder,
    log: Option<&mut dyn LogStore>,
    snapshots: Option<&mut dyn SnapshotStore>,
    mut out: Folder,
) -> io::Result<()> {
    let (files, new) = (list(&mut member.files)?, &mut out.files);
    if !list(new)?.is_empty() {
        return Err(io::Error::other(format!(
            "{}: found files, expected an empty folder",
            new.folder().display()
        )));
    }

    let old = member.files.folder();
    if files.contains(&MARKER.into()) != log.is_some() {
        let (found, expected) =
            if log.is_some() { ("without", "its own folder") } else { ("with", "that store") };
        return Err(io::Error::other(format!(
            "{}: found a member {found} a log store, expected {expected}",
            old.display()
        )));
    }

    let log =
        log.map(|store| Export::begin(store, out.boot, &mut |op| new.execute(op))).transpose()?;
    // The built-in log refuses a folder with the marker, so a partial copy cannot pass for a
    // shorter log.
    execute(new, &DiskOp::Create { file: MARKER.into() })?;
    execute(new, &DiskOp::SyncDir)?;
    for file in files.into_iter().filter(is_needed) {
        copy(&mut |offset| read(&mut member.files, file.clone(), offset), file.clone(), new)?;
    }

    if let Some(store) = snapshots {
        for (last, _) in store.list()? {
            let mut bytes = store.open(last, 0)?;
            copy(&mut |_| read_at_most(&mut bytes, READ_BYTES), file_name(last), new)?;
        }
    }

    log.map_or(Ok(()), |log| log.finish(&mut |op| new.execute(op)))?;
    [DiskOp::SyncDir, DiskOp::Remove { file: MARKER.into() }, DiskOp::SyncDir]
        .iter()
        .try_for_each(|op| execute(new, op).map(drop))
}

fn is_needed(file: &FileName) -> bool {
    &*file.0 == "member"
        || matches!(
            Owner::of(file),
            Owner::Segment(_) | Owner::Snapshot(_) | Owner::SnapshotAside(_)
        )
}

fn read(old: &mut Files, file: FileName, offset: u64) -> io::Result<Bytes> {
    match execute(old, &DiskOp::Read { file, offset, len: READ_BYTES })? {
        DiskReply::Bytes(bytes) => Ok(bytes),
        _ => Err(io::ErrorKind::InvalidData.into()),
    }
}

/// Writes a file from its pieces, which are asked for in the order of their offsets.
fn copy(
    piece: &mut dyn FnMut(u64) -> io::Result<Bytes>,
    file: FileName,
    new: &mut Files,
) -> io::Result<()> {
    execute(new, &DiskOp::Create { file: file.clone() })?;
    let mut offset = 0;
    loop {
        let bytes = piece(offset)?;
        if bytes.is_empty() {
            return execute(new, &DiskOp::Sync { file }).map(drop);
        }
        execute(new, &DiskOp::Write { file: file.clone(), offset, bytes: bytes.clone() })?;
        offset += bytes.len() as u64;
    }
}
