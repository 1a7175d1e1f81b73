//! Moves a restored folder into the stores of its service, at the first start.
//!
//! `squallctl restore` cannot reach a user's stores, so it writes a snapshot and a built-in log
//! without entries. Each of the two is removed from the folder only when its store has it. So the
//! next start continues a move that was interrupted.

use std::io::{self, Write as _};

use super::snapshots::RecordReader;
use super::{LogStore, SnapshotStore, open_snapshot};
use crate::process::{DiskOp, DiskReply, FileName};
use crate::server::files::work_thread::WorkThread;
use crate::server::files::{Disk, Files, Folder};
use crate::store::blocking::BlockingWal;
use crate::store::log_store::{LogBatch, MARKER, without_panic};
use crate::store::names::Owner;
use crate::store::revival::read_snapshot;
use crate::store::snapshot::{SnapshotFault, SnapshotHeader, file_name};
use crate::store::{Identity, Options};
use crate::types::{BootNumber, LogId, Peer};

const READ_BYTES: u64 = 1 << 20;

type Log = Option<Box<dyn LogStore>>;
type Snapshots = Option<Box<dyn SnapshotStore>>;

/// A real folder, or a simulator's.
pub trait RestoredFolder: Disk {
    /// The place and the cause of the last failure, if they are known.
    fn failure(&self) -> Option<String> {
        None
    }
}

impl RestoredFolder for Files {
    fn failure(&self) -> Option<String> {
        self.last_failure().map(ToString::to_string)
    }
}

/// Moves the folder's content into the stores if it was restored, and no member has run in it yet.
pub(in crate::server) async fn move_restored(
    folder: Folder,
    log: &mut Log,
    snapshots: &mut Snapshots,
) -> Result<Folder, String> {
    if log.is_none() && snapshots.is_none() {
        return Ok(folder);
    }
    let (path, mut all) =
        (folder.files.folder().display().to_string(), (folder, log.take(), snapshots.take()));
    let work = move || {
        without_panic(|| move_into_stores(&mut all.0.files, all.0.boot, &mut all.1, &mut all.2))?
            .map(|()| all)
    };
    let moved = WorkThread::default()
        .run(work)
        .await
        .unwrap_or_else(|| Err(io::ErrorKind::Interrupted.into()));
    let all = moved.map_err(|error| {
        format!(
            "{path}: the restored state cannot be moved into the stores of this member: {error}"
        )
    })?;
    (*log, *snapshots) = (all.1, all.2);
    Ok(all.0)
}

/// Like `move_restored`, on the present thread.
pub fn move_into_stores(
    folder: &mut dyn RestoredFolder,
    boot: BootNumber,
    log: &mut Log,
    snapshots: &mut Snapshots,
) -> io::Result<()> {
    let files = list(folder)?;
    let is_unused = files.contains(&"member".into())
        && files.iter().all(|file| Owner::of(file) != Owner::Identity);
    let snapshot = files.iter().find_map(|file| {
        if let Owner::Snapshot(last) = Owner::of(file) { Some(last) } else { None }
    });
    let Some(last) = snapshot.filter(|_| is_unused && !mutant!(RestoreSkipsStores)) else {
        return Ok(());
    };

    let header = read_snapshot(last, &mut |op| folder.execute(op), |_| Ok::<(), SnapshotFault>(()))
        .map_err(|fault| io::Error::other(format!("{}: {fault}", file_name(last))))?;
    if let Some(store) = snapshots {
        for (found, _) in store.list()? {
            if found != last || RecordReader::open(store, last)?.header()? != header {
                return Err(in_use("snapshot"));
            }
        }
    }

    if let Some(store) = log {
        move_log(folder, boot, &header, store)?;
    }
    snapshots.iter_mut().try_for_each(|store| move_snapshot(folder, last, store))
}

fn move_log(
    folder: &mut dyn RestoredFolder,
    boot: BootNumber,
    header: &SnapshotHeader,
    store: &mut dyn LogStore,
) -> io::Result<()> {
    let node = header.members.voters().first().copied().unwrap_or_default();
    let owner = Identity { cluster: header.cluster, me: Peer { node, ..Peer::default() } };
    let batch = LogBatch::after_snapshot(owner, header);
    let files = list(folder)?;
    let (has_marker, has_log) = (
        files.contains(&MARKER.into()),
        files.iter().any(|file| matches!(Owner::of(file), Owner::Segment(_))),
    );

    match store.state()? {
        // The log is in the store. A member may have used it, and have lost its identity files to a
        // failed sync.
        Some(_) if has_marker && !has_log => return execute(folder, &DiskOp::SyncDir).map(drop),
        Some(state) if state != batch.state() => return Err(in_use("log")),
        // An earlier start may have failed to sync the marker's name, so it is made anew.
        None if has_marker && has_log => {
            drop(execute(folder, &DiskOp::Remove { file: MARKER.into() })?)
        }
        _ => {}
    }

    if !list(folder)?.contains(&MARKER.into()) {
        let booted = BlockingWal::boot(Options::new(owner), boot, &mut |op| folder.execute(op));
        if booted.map_err(io::Error::other)?.1.log.last() != header.last {
            return Err(io::Error::other(
                "found entries in its log, expected only a snapshot; start it without the log \
                 store",
            ));
        }
        execute(folder, &DiskOp::Create { file: MARKER.into() })?;
    }

    execute(folder, &DiskOp::SyncDir)?;
    store.write(&batch)?;
    for file in
        list(folder)?.into_iter().filter(|file| matches!(Owner::of(file), Owner::Segment(_)))
    {
        execute(folder, &DiskOp::Remove { file })?;
    }
    execute(folder, &DiskOp::SyncDir).map(drop)
}

fn move_snapshot(
    folder: &mut dyn RestoredFolder,
    last: LogId,
    store: &mut dyn SnapshotStore,
) -> io::Result<()> {
    let (mut sink, mut offset) = (store.create(last)?, 0);
    while let DiskReply::Bytes(bytes) =
        execute(folder, &DiskOp::Read { file: file_name(last), offset, len: READ_BYTES })?
        && !bytes.is_empty()
    {
        sink.write_all(&bytes)?;
        offset += bytes.len() as u64;
    }
    sink.publish()?;
    open_snapshot(store, last)?;
    execute(folder, &DiskOp::Remove { file: file_name(last) })?;
    execute(folder, &DiskOp::SyncDir).map(drop)
}

fn in_use(kind: &str) -> io::Error {
    io::Error::other(format!(
        "found other data in the {kind} store, expected an empty one; keep that store, and give \
         this member a new one"
    ))
}

pub(super) fn list(folder: &mut dyn RestoredFolder) -> io::Result<Vec<FileName>> {
    let DiskReply::Files(files) = execute(folder, &DiskOp::List)? else { return Ok(Vec::new()) };
    Ok(files.into_iter().map(|(file, _)| file).collect())
}

pub(super) fn execute(folder: &mut dyn RestoredFolder, op: &DiskOp) -> io::Result<DiskReply> {
    folder
        .execute(op)
        .map_err(|error| io::Error::other(folder.failure().unwrap_or_else(|| error.to_string())))
}
