//! The files in which a handle keeps who its member is. They are beside the log, so they are lost
//! together with it.
//!
//! | file | content |
//! | --- | --- |
//! | `member` | the magic `SQUALLMB`, the CRC-32C of the rest, and the fields of [`Record`]; a later release may add fields |
//! | `member-next` | the same, while it is written |
//! | `member-joined` | empty until the member has joined. From then on, a start changes no roles. From byte 4 on: the cluster's version (`survey`) |
//! | `member-copied` | empty. It exists from the discovery of a [copy](super::bootstrap::split_detection) of the folder until no copy is left |
//!
//! The log ignores files with such names. Not here: the addresses that an operator edits
//! (`server/files/peers.rs`).

use std::collections::BTreeMap;

use bytes::Bytes;

use super::BuildError;
use crate::checksum::crc32c;
use crate::greeting::fields::{Reader, Writer};
use crate::membership::Configuration;
use crate::process::{DiskError, DiskOp, DiskReply, FileName};
use crate::server::env::Env;
use crate::store::log_store::MARKER;
use crate::store::names::Owner;
use crate::types::{ClusterId, NodeId, Peer};

const MAGIC: &[u8; 8] = b"SQUALLMB";
pub(super) const MEMBER: &str = "member";
const NEXT: &str = "member-next";
pub(super) const JOINED: &str = "member-joined";
pub(super) const COPIED: &str = "member-copied";

/// No record is longer.
const BYTES_MAX: u64 = 1 << 20;

/// The settings that a member must have at each start. They are fixed before its log begins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Record {
    pub cluster: ClusterId,
    pub me: Peer,
    /// The name of the state machine.
    pub machine: String,
    /// The members by which it acts until its log names others, and their addresses.
    pub first: Configuration,
    pub peers: BTreeMap<NodeId, String>,
    /// The [origin](crate::server::connecting::cluster_pin) of the cluster. A restored folder gets
    /// it at its first start.
    pub origin: Option<u64>,
    /// The voters that a start waits for until the member has joined.
    pub voters: usize,
    /// True if the folder was restored or revived. It is set at the first start, together with the
    /// origin.
    pub is_restored: bool,
}

/// The content of a folder at a start.
#[derive(Clone, Debug)]
pub(super) struct Content {
    pub record: Option<Record>,
    /// True if a server has run here. Its log must then be there, too.
    pub was_used: bool,
    pub has_joined: bool,
    pub has_met_copy: bool,
    /// True if the folder is one of a server, and this start gives it a record.
    pub is_adopted: bool,
}

impl Record {
    /// The record of a member that is alone in its cluster.
    pub fn of_bootstrapper(cluster: ClusterId, node: NodeId, machine: String) -> Self {
        let first = Configuration::of_voters([node]).expect("one voter");
        Self {
            cluster,
            me: Peer { node, ..Peer::default() },
            machine,
            first,
            peers: BTreeMap::new(),
            origin: None,
            voters: 0,
            is_restored: false,
        }
    }

    /// Returns whether the cluster has begun with this member alone.
    pub fn is_bootstrapper(&self) -> bool {
        self.first.members() == [self.me.node]
    }

    /// The operations that make this record durable in a folder without one.
    pub fn writes(&self) -> [DiskOp; 6] {
        let mut to = Writer::default();
        to.number(self.cluster.0)
            .number(self.me.node.0)
            .number(self.me.incarnation.0.into())
            .members(&self.first)
            .text(&self.machine);
        to.list(&Vec::from_iter(&self.peers), |to, (node, address)| {
            to.number(node.0).text(address)
        });
        to.optional(self.origin, |to, origin| _ = to.number(origin));
        to.number(self.voters as u64).number(self.is_restored.into());

        let fields = to.into_bytes();
        let bytes = [&MAGIC[..], &crc32c(&fields).to_le_bytes(), &fields].concat().into();
        [
            DiskOp::Create { file: JOINED.into() },
            DiskOp::Create { file: NEXT.into() },
            DiskOp::WriteSync { file: NEXT.into(), offset: 0, bytes },
            DiskOp::SyncDir,
            DiskOp::Rename { from: NEXT.into(), to: MEMBER.into() },
            DiskOp::SyncDir,
        ]
    }

    /// The operation that reads a record.
    pub fn read() -> DiskOp {
        DiskOp::Read { file: MEMBER.into(), offset: 0, len: BYTES_MAX }
    }

    pub fn decode(file: &Bytes) -> Option<Self> {
        let (checksum, fields) = file.strip_prefix(MAGIC)?.split_first_chunk()?;
        let from = &mut Reader::of(file.slice_ref(
            Some(fields).filter(|fields| crc32c(fields) == u32::from_le_bytes(*checksum))?,
        ));
        Some(Self {
            cluster: ClusterId(from.number()?),
            me: Peer { node: NodeId(from.number()?), incarnation: from.incarnation()? },
            first: from.members()?,
            machine: from.text()?,
            peers: from
                .list(|from| Some((NodeId(from.number()?), from.text()?)))?
                .into_iter()
                .collect(),
            // A record of 37f09a7 ends here.
            origin: from.optional(Reader::number).flatten(),
            voters: from.number().unwrap_or(0).try_into().ok()?,
            is_restored: from.number() == Some(1),
        })
    }

    /// Makes this record durable. No server may run on the folder yet.
    pub async fn write<E: Env>(&self, env: &E) -> Result<(), BuildError> {
        for op in self.writes() {
            execute(env, op).await?;
        }
        Ok(())
    }

    /// Like [`Self::write`], in a folder that has a record.
    pub async fn replace<E: Env>(&self, env: &E) -> Result<(), BuildError> {
        let [_creates_joined, rest @ ..] = self.writes();
        for op in rest {
            execute(env, op).await?;
        }
        Ok(())
    }
}

/// Reads the folder, and removes what an interrupted [`Record::write`] has left.
pub(super) async fn open<E: Env>(env: &E) -> Result<Content, BuildError> {
    let files = if let DiskReply::Files(files) = execute(env, DiskOp::List).await? {
        files
    } else {
        Vec::new()
    };
    let len_of = |name: &str| files.iter().find(|(file, _)| &*file.0 == name).map(|(_, len)| *len);
    let mut content = Content {
        record: None,
        was_used: false,
        is_adopted: false,
        has_met_copy: len_of(COPIED).is_some(),
        has_joined: len_of(JOINED).is_some_and(|len| len > 0),
    };

    if len_of(MEMBER).is_none() {
        content.was_used = content.has_joined
            || files.iter().any(|(file, _)| {
                &*file.0 == MARKER || matches!(Owner::of(file), Owner::Segment(_) | Owner::Identity)
            });
        let is_data = |file: &FileName| {
            matches!(
                Owner::of(file),
                Owner::Snapshot(_) | Owner::UnfinishedSnapshot(_) | Owner::Unfinished(_)
            )
        };
        if let Some((file, _)) = files.iter().find(|(file, _)| !content.was_used && is_data(file)) {
            return Err(BuildError::Contradiction(format!(
                "{}: found no log, but {file} in the folder or in the snapshot store, expected \
                 both or neither; mount the log's volume, or repeat an interrupted restore in a \
                 new folder; if the log is lost and `squallctl status` shows a leader, start the \
                 node with a new folder and a new snapshot store",
                path_of(env, "")
            )));
        }
        for file in
            [NEXT, JOINED].into_iter().filter(|file| len_of(file).is_some() && !content.has_joined)
        {
            execute(env, DiskOp::Remove { file: file.into() }).await?;
        }
        return Ok(content);
    }

    // A server writes its identity files when its log exists, and before it says anything.
    content.was_used =
        content.has_joined || files.iter().any(|(file, _)| Owner::of(file) == Owner::Identity);
    if let DiskReply::Bytes(bytes) = execute(env, Record::read()).await? {
        content.record = Record::decode(&bytes);
    }
    if content.record.is_none() {
        return Err(BuildError::Folder(format!(
            "{}: found it damaged, expected the record of a member; keep the folder, because its \
             log may be whole; if `squallctl status` shows a leader among the others, the node \
             joins with a new folder",
            path_of(env, MEMBER)
        )));
    }

    if len_of(NEXT).is_some() {
        execute(env, DiskOp::Remove { file: NEXT.into() }).await?;
    }
    if len_of(JOINED).is_none() {
        execute(env, DiskOp::Create { file: JOINED.into() }).await?;
    }

    if let Some(record) = content.record.as_ref().filter(|_| !content.was_used) {
        // The start that wrote the record may have failed to sync its names, and then no later sync
        // makes them durable.
        execute(env, DiskOp::Remove { file: JOINED.into() }).await?;
        record.write(env).await?;
    }
    Ok(content)
}

/// Notes that the member has joined. It touches no name, so it does not disturb the server's own
/// operations.
pub(super) async fn note_joined<E: Env>(env: &E) -> Result<(), BuildError> {
    execute(
        env,
        DiskOp::WriteSync {
            file: FileName::from(JOINED),
            offset: 0,
            bytes: Bytes::from_static(b"yes\n"),
        },
    )
    .await
    .map(drop)
}

/// Notes that a copy of this folder has run elsewhere.
pub(super) async fn note_copy<E: Env>(env: &E) -> Result<(), BuildError> {
    execute(env, DiskOp::Create { file: COPIED.into() }).await?;
    execute(env, DiskOp::SyncDir).await.map(drop)
}

/// Notes that no copy of this folder is left.
pub(super) async fn forget_copy<E: Env>(env: &E) -> Result<(), BuildError> {
    execute(env, DiskOp::Remove { file: COPIED.into() }).await?;
    execute(env, DiskOp::SyncDir).await.map(drop)
}

/// The path of a file beside the log, or of that folder, for messages.
pub(super) fn path_of<E: Env>(env: &E, file: &str) -> String {
    env.about_disk().folder.map_or_else(
        || format!("the node's disk, {file}"),
        |folder| folder.join(file).display().to_string(),
    )
}

async fn execute<E: Env>(env: &E, op: DiskOp) -> Result<DiskReply, BuildError> {
    let of_store = || env.snapshot_store_failure().map(|why| format!("the snapshot store: {why}"));
    let failed = |error: DiskError| {
        of_store()
            .or(env.about_disk().failure)
            .unwrap_or_else(|| format!("{}: {error}", path_of(env, MEMBER)))
    };
    env.disk(op).await.map_err(|error| BuildError::Folder(failed(error)))
}
