//! The records in the folder of a commit log's member. Their checkpoint replaces a snapshot.
//!
//! Only `squallctl` has the code of that service.

use std::path::Path;

use bytes::Bytes;
use serde::Serialize;
use squall_raft::server::files::Place;
use squall_raft::store::snapshot::{self, SnapshotHeader};

use crate::Refused;

pub(super) const FOLDER: &str = "records";

/// The field `commit_log` of `--json`.
#[derive(Debug, Default, Serialize)]
pub(super) struct Records {
    /// The offsets at the last checkpoint. Raft's log has the later records.
    lowest: u64,
    next: u64,
    /// False if this program cannot read them.
    pub checked: bool,
    pub damage: Vec<String>,
    #[serde(skip)]
    pub note: Option<Bytes>,
}

impl Records {
    /// Reads all records, if the folder is one of a commit log.
    pub fn of(place: &Place) -> Option<Self> {
        let has_own = |folder: &&Path| folder.join(FOLDER).join("log").is_dir();
        place.server.as_deref().filter(has_own).map(read)
    }

    pub fn header(&self) -> Option<SnapshotHeader> {
        let mut records = snapshot::Records::default();
        records.add(self.note.as_ref()?);
        SnapshotHeader::decode(&records.take_record().ok()??).ok()
    }

    pub fn describe(&self) -> String {
        let Self { lowest, next, checked, damage, .. } = self;
        let lines =
            String::from_iter(damage.iter().map(|why| format!("{FOLDER}: DAMAGED: {why}\n")));
        let summary = match (self.header().map(|header| header.last.index), damage.is_empty()) {
            _ if !checked => "found a commit log, which only `squallctl wal` can read".to_owned(),
            (Some(entry), true) => {
                format!(
                    "a whole commit log with the offsets {lowest}..{next} at entry {entry}; later \
                     entries add more"
                )
            }
            (Some(_), false) => "a running member repairs its records from the others".to_owned(),
            (None, true) => "a commit log without a checkpoint yet".to_owned(),
            (None, false) => {
                "if the others are well, remove the subfolder `records`, and the member gets their \
                 copy"
                    .to_owned()
            }
        };
        format!("{lines}{FOLDER}: {summary}\n")
    }
}

#[cfg(feature = "program")]
fn read(folder: &Path) -> Records {
    let none = Records { checked: true, ..Records::default() };
    match squall_services::commit_log::Checkpoint::read(folder) {
        Ok(Some(mut it)) => Records {
            lowest: it.offsets().start,
            next: it.offsets().end,
            damage: it.verify(),
            note: Some(it.note),
            ..none
        },
        Ok(None) => none,
        Err(error) => Records { damage: vec![error.to_string()], ..none },
    }
}

/// Copies the records into a new folder, with the note of its cluster.
#[cfg(feature = "program")]
pub(super) fn copy(old: &Path, new: &Path, note: Vec<u8>) -> Result<(), Refused> {
    let checkpoint = squall_services::commit_log::Checkpoint::read(old)?;
    Ok(checkpoint
        .ok_or_else(|| Refused(format!("{FOLDER}: the checkpoint is gone")))?
        .copy_to(new, note)?)
}

#[cfg(not(feature = "program"))]
fn read(_: &Path) -> Records {
    Records::default()
}

#[cfg(not(feature = "program"))]
pub(super) fn copy(_: &Path, _: &Path, _: Vec<u8>) -> Result<(), Refused> {
    Err(Refused(Records::default().describe()))
}
