//! A backup of a running cluster, and the folder of a new cluster that begins with one.
//!
//! A backup is the magic `SQUALLBK`, one [record](crate::store::snapshot) with the name of the
//! state machine, and the file of a snapshot. The name is empty if the members have no handle. Each
//! record has a checksum, and the last one marks the end.
//!
//! Not here: the member whose snapshot is taken ([`self::source`]), the log of the new folder
//! ([`crate::store::revival`]).

pub(super) mod source;

use std::collections::VecDeque;
use std::io::{self, Read};

use bytes::Bytes;
use thiserror::Error;

use super::bootstrap::discovery::{draw, draw_id};
use super::record::Record;
use crate::applier::snapshot::is_last;
use crate::node::request::Refused;
use crate::process::{DiskError, DiskOp, DiskReply};
use crate::server::cluster::{ClusterClient, Failure};
use crate::server::env::Env;
use crate::server::files::{Disk as _, Folder};
use crate::server::native::Native;
use crate::store::Identity;
use crate::store::revival::{Execute, RevivalError, begin_with_snapshot};
use crate::store::snapshot::{Records, SnapshotFault, SnapshotHeader, put_record};
use crate::types::{BootNumber, ClusterId, LogId, LogIndex, NodeId, Peer};

const MAGIC: &[u8; 8] = b"SQUALLBK";

/// The length of a read. The name and the snapshot's header are within the first one.
const READ_BYTES: u64 = 1 << 20;

/// The bytes of a backup, on their way from a member.
pub struct Backup<E: Env> {
    client: ClusterClient<E>,
    node: NodeId,
    last: LogId,
    /// The bytes before the snapshot and the result of the first read, until they are taken.
    ahead: VecDeque<Result<Option<Bytes>, Failure>>,
    offset: u64,
    /// True once the first record has named `last` or a newer entry. A disk may return an older
    /// snapshot, whose checksums are right.
    has_header: bool,
    /// `None` after the last record.
    records: Option<Records>,
}

impl<E: Env> ClusterClient<E> {
    /// Begins a backup that has every command that was answered before this call. The leader takes
    /// a snapshot for it, or another member if the leader cannot. The time limit counts only the
    /// time without progress.
    ///
    /// # Errors
    /// Those of [`Self::barrier`] and [`Self::snapshot`].
    pub async fn backup(&self) -> Result<Backup<E>, Failure> {
        let status = self.snapshot_for_backup().await?;
        let mut head = MAGIC.to_vec();
        put_record(status.machine.unwrap_or_default().as_bytes(), &mut head);
        let mut backup = Backup {
            client: self.clone(),
            node: status.id,
            last: status.snapshot,
            ahead: VecDeque::new(),
            offset: 0,
            has_header: false,
            records: Some(Records::default()),
        };
        // The member holds the snapshot from the first read on, and that read settles the index.
        backup.ahead = [Ok(Some(head.into())), backup.read().await].into();
        Ok(backup)
    }
}

impl<E: Env> Backup<E> {
    /// The last entry that the backup covers.
    #[must_use]
    pub const fn index(&self) -> LogIndex {
        self.last.index
    }

    /// The next bytes; `None` when the backup is whole and all its checksums were right.
    ///
    /// # Errors
    /// [`Refused::NoSnapshot`] if the snapshot is damaged, or the member has dropped it. A member
    /// keeps a replaced snapshot for a minute after each call, unless it restarts or is short of
    /// room. A new backup may succeed.
    pub async fn next(&mut self) -> Result<Option<Bytes>, Failure> {
        match self.ahead.pop_front() {
            Some(ahead) => ahead,
            None => self.read().await,
        }
    }

    async fn read(&mut self) -> Result<Option<Bytes>, Failure> {
        let Some(records) = &mut self.records else { return Ok(None) };
        let bytes = self.client.read_snapshot(self.node, self.last, self.offset).await?;
        let is_first = self.offset == 0;
        self.offset += bytes.len() as u64;
        records.add(&bytes);
        loop {
            match records.take_record() {
                Ok(Some(record)) if !self.has_header => match SnapshotHeader::decode(&record) {
                    Ok(header) if is_first && header.last.index > self.last.index => {
                        (self.last, self.has_header) = (header.last, true);
                    }
                    Ok(header) if header.last != self.last => {
                        return Err(Failure::Refused(Refused::NoSnapshot));
                    }
                    Err(SnapshotFault::Damaged) => {
                        return Err(Failure::Refused(Refused::NoSnapshot));
                    }
                    _ => self.has_header = true,
                },
                Ok(Some(record)) if is_last(&record) => break self.records = None,
                Ok(Some(_)) => {}
                Ok(None) if !bytes.is_empty() => break,
                Ok(None) | Err(_) => return Err(Failure::Refused(Refused::NoSnapshot)),
            }
        }
        Ok(Some(bytes))
    }
}

/// The only member of a cluster that begins with a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Restored {
    /// The new cluster. It has another id than the old one, so old members and clients cannot mix
    /// with it.
    pub cluster: ClusterId,
    /// The member.
    pub node: NodeId,
    /// The last entry that the backup covers.
    pub index: LogIndex,
    /// The name of the state machine; `None` for a backup of servers without a handle.
    pub machine: Option<String>,
}

/// The reason why a backup was not restored. No member can start in a folder that was written in
/// part.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum RestoreFailure {
    /// The bytes do not begin as a backup does.
    #[error("found no backup, expected a file of `squallctl backup`")]
    NoBackup,
    /// A checksum is wrong, or the end is missing.
    #[error("found a damaged or incomplete backup, expected a whole one")]
    Damaged,
    /// A later release has written the backup.
    #[error("found version {0} of a backup, expected one that this release knows")]
    Newer(u64),
    /// The backup cannot be read.
    #[error("the backup cannot be read: {0}")]
    Read(io::Error),
    /// The folder is not empty, or cannot be written.
    #[error("{0}")]
    Folder(String),
}

impl From<SnapshotFault> for RestoreFailure {
    fn from(fault: SnapshotFault) -> Self {
        if let SnapshotFault::Newer(version) = fault { Self::Newer(version) } else { Self::Damaged }
    }
}

/// Writes the first member of a new cluster into an empty folder. Start a handle there, and let the
/// others join it. This blocks.
///
/// # Errors
/// See [`RestoreFailure`].
pub fn restore(
    mut backup: impl Read,
    Folder { boot, mut files }: Folder,
) -> Result<Restored, RestoreFailure> {
    if files.execute(&DiskOp::List) != Ok(DiskReply::Files(Vec::new())) {
        return Err(RestoreFailure::Folder(format!(
            "{}: found files, expected an empty folder",
            files.folder().display()
        )));
    }

    let env = Native::without_disk();
    let restored =
        restore_into(&mut backup, ClusterId(draw(&env, 15)), draw_id(&env), boot, &mut |op| {
            files.execute(op)
        });
    restored.map_err(|failure| match failure {
        RestoreFailure::Folder(why) => {
            RestoreFailure::Folder(files.last_failure().map_or_else(
                || format!("{}: {why}", files.folder().display()),
                ToString::to_string,
            ))
        }
        other => other,
    })
}

/// Like [`restore`], on any disk and with given ids.
///
/// # Errors
/// See [`RestoreFailure`].
#[doc(hidden)]
pub fn restore_into(
    backup: &mut dyn Read,
    cluster: ClusterId,
    node: NodeId,
    boot: BootNumber,
    new: &mut Execute<'_>,
) -> Result<Restored, RestoreFailure> {
    let mut read = || {
        let mut bytes = Vec::new();
        (&mut *backup).take(READ_BYTES).read_to_end(&mut bytes).map(|_| Bytes::from(bytes))
    };
    let first = read().map_err(RestoreFailure::Read)?;
    let mut records = Records::default();
    records.add(first.strip_prefix(MAGIC).ok_or(RestoreFailure::NoBackup)?);
    let mut next_record = || records.take_record()?.ok_or(SnapshotFault::Damaged);
    let (name, header) = (next_record()?, SnapshotHeader::decode(&next_record()?)?);
    let machine = Some(String::from_utf8_lossy(&name).into_owned()).filter(|name| !name.is_empty());

    let identity = Identity { cluster, me: Peer { node, ..Peer::default() } };
    // A record has 8 bytes in front of its content.
    let (mut rest, mut unread) = (Some(first.slice(MAGIC.len() + 8 + name.len()..)), None);
    let mut old = |_: &DiskOp| {
        let bytes = rest.take().map_or_else(&mut read, Ok).map_err(|error| unread = Some(error));
        bytes.map(DiskReply::Bytes).or(Err(DiskError::Io))
    };
    let written =
        begin_with_snapshot(&header, identity, boot, &mut old, new).map_err(Some).and_then(|()| {
            machine
                .iter()
                .try_for_each(|machine| write_record(identity, machine, new))
                .or(Err(None))
        });
    match (written, unread) {
        (Ok(()), _) => Ok(Restored { cluster, node, index: header.last.index, machine }),
        (_, Some(error)) => Err(RestoreFailure::Read(error)),
        (Err(Some(RevivalError::Snapshot(fault))), None) => Err(fault.into()),
        (Err(_), None) => Err(RestoreFailure::Folder("cannot be written".to_owned())),
    }
}

/// Gives a [revived](crate::store::revival) folder the record of a handle, if the old folder has
/// one. Returns whether it has.
///
/// # Errors
/// If the new folder cannot be written.
#[doc(hidden)]
pub fn revive_record(
    old: &mut Execute<'_>,
    identity: Identity,
    new: &mut Execute<'_>,
) -> Result<bool, DiskError> {
    let Ok(DiskReply::Bytes(bytes)) = old(&Record::read()) else { return Ok(false) };
    Record::decode(&bytes)
        .map_or(Ok(false), |record| write_record(identity, &record.machine, new).map(|()| true))
}

fn write_record(
    Identity { cluster, me }: Identity,
    machine: &str,
    new: &mut Execute<'_>,
) -> Result<(), DiskError> {
    Record::of_bootstrapper(cluster, me.node, machine.to_owned())
        .writes()
        .iter()
        .try_for_each(|op| new(op).map(drop))
}
