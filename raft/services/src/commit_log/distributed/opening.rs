//! The ways to a member's records: for the member itself, and for an operator's tools.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use squall_raft::process::FileName;
use squall_raft::server::files::Disk;
use squall_raft::server::handle::Builder;
use squall_raft::{BuildError, Folder, Raft};

use super::command::{stamped, unstamped};
use super::generations::{Generations, Prefixed};
use super::machine::{FOLDER, Head, Shared, explain};
use super::records::Records;
use super::room::SEGMENT_BYTES_MAX;
use super::{CommitLog, RECORD_BYTES_MAX};
use crate::commit_log::local::{Io, open_twice, read_folder};
use crate::commit_log::{Log, LogError, LogOptions};
use crate::mutants::mutant;

/// A checkpoint is due after this part of the volume in commands, within these bounds. All other
/// needs for room follow from that.
const VOLUME_PART: u64 = 64;
const PERIOD_BYTES: (u64, u64) = (2 << 20, 64 << 20);

const COPY_BYTES: u64 = 1 << 20;

impl CommitLog {
    /// The settings of a member that keeps its data in this folder. The folder is made if it is
    /// missing. The sizes of Raft's log are fitted to the volume.
    ///
    /// # Errors
    /// If the folder is in use or cannot be written, or the list of its records is lost.
    pub fn builder(folder: impl Into<PathBuf>) -> Result<Builder<Self>, BuildError> {
        let folder: PathBuf = folder.into();
        if folder.as_os_str().is_empty() {
            return Err(BuildError::Settings(
                "folder: found an empty path, expected the folder of this member".to_owned(),
            ));
        }

        let (records, mut options) = (folder.join(FOLDER), LogOptions::new());
        let refused = |error| match error {
            LogError::Locked { .. } | LogError::Folder { .. } => {
                BuildError::Folder(error.to_string())
            }
            error => BuildError::Folder(format!("{}: {}", records.display(), explain(&error))),
        };
        let disks = open_twice(&records, &mut options).or_else(|error| {
            // Raft's folder gives up its reserve when it is opened.
            let has_room =
                matches!(error, LogError::Folder { .. }) && Folder::open(&folder).is_ok();
            if has_room { open_twice(&records, &mut options) } else { Err(error) }
        });
        let (writer, reader) = disks.map_err(refused)?;
        let period_bytes = reader
            .room()
            .map_or(u64::MAX, |(_, all)| all / VOLUME_PART)
            .clamp(PERIOD_BYTES.0, PERIOD_BYTES.1);
        let segment_bytes = (period_bytes >> 20 << 20).min(SEGMENT_BYTES_MAX);
        let readers = [reader, read_folder(&records).map_err(refused)?];
        let machine =
            Self::open(writer, readers, options.segment_bytes(segment_bytes)).map_err(refused)?;

        // The working directory may change later.
        machine
            .shared
            .folder
            .get_or_init(|| std::path::absolute(&records).unwrap_or_else(|_| records.clone()));
        Ok(Raft::builder_with(folder, Self::NAME, machine).tune(move |config| {
            (config.snapshots.bytes, config.log.segment_bytes) = (period_bytes, segment_bytes / 2);
            config.limits.uncommitted_bytes_max = segment_bytes;
        }))
    }

    /// The state machine on any disk whose clones share their files, such as one in memory. Raft's
    /// log needs another disk.
    ///
    /// # Errors
    /// If the list of the records is lost, or the disk fails.
    pub fn open_on(
        disk: impl Disk + Clone + Send + 'static,
        options: LogOptions,
    ) -> Result<Self, LogError> {
        Self::open(disk.clone(), [disk.clone(), disk], options)
    }

    fn open(
        writer: impl Disk + Send + 'static,
        [reader, meter]: [impl Disk + Send + 'static; 2],
        options: LogOptions,
    ) -> Result<Self, LogError> {
        let options = options.record_bytes_max(RECORD_BYTES_MAX).accept_damage();
        let (generations, generation, checkpoint) = Generations::read(writer, reader, options)?;
        let shared = Shared::new(generations, Prefixed::whole(meter));
        shared.room.remove_spare();
        shared.generations.confirm(&checkpoint)?;

        let mut machine = Self::empty(&shared);
        if let Some((mut head, note)) = read_checkpoint(&checkpoint)? {
            let (log, offsets) = (shared.generations.log(generation)?, head.usage.offsets.clone());
            let mut records =
                Records::new(&shared.generations, generation).with(log, offsets.clone())?;
            if mutant!(StartKeepsTheTail) {
                head.usage.offsets.end = records.end();
            } else {
                records.log()?.cut_tail(offsets.end)?;
            }
            records.truncate(offsets.start)?;
            shared.room.note_reusable(head.usage.bytes);
            machine = machine.at_checkpoint(head, note, records);
        }
        shared.room.make_spare();
        Ok(machine)
    }
}

fn read_checkpoint(bytes: &[u8]) -> Result<Option<(Head, Bytes)>, LogError> {
    (!bytes.is_empty())
        .then(|| unstamped(bytes, "a checkpoint").map_err(|reason| LogError::Folder { reason }))
        .transpose()
}

/// The last checkpoint in a member's folder, for `squallctl wal`. It changes nothing there.
#[doc(hidden)]
pub struct Checkpoint {
    /// The node's note.
    pub note: Bytes,
    head: Head,
    /// A full member frees truncated records ahead of its checkpoint.
    lowest: u64,
    generations: Arc<Generations>,
    records: Records,
}

impl Checkpoint {
    /// Returns `None` if the member has made none yet.
    pub fn read(folder: &Path) -> Result<Option<Self>, LogError> {
        let (disk, options) =
            (|| read_folder(&folder.join(FOLDER)), LogOptions::new().accept_damage());
        let (generations, generation, checkpoint) =
            Generations::read(disk()?, disk()?, options.clone())?;
        let Some((head, note)) = read_checkpoint(&checkpoint)? else { return Ok(None) };
        let (mut log, generations) =
            (Log::view_of(generations.reader.of(generation), options)?, Arc::new(generations));
        let lowest = log.discarded()?.clamp(head.usage.offsets.start, head.usage.offsets.end);
        let records =
            Records::new(&generations, generation).with(log, head.usage.offsets.clone())?;
        Ok(Some(Self { note, head, lowest, generations, records }))
    }

    /// The offsets of its records. Raft's log has the later ones.
    #[must_use]
    pub fn offsets(&self) -> Range<u64> {
        self.lowest..self.head.usage.offsets.end
    }

    /// Reads those records, and describes the places that are damaged and not repaired.
    pub fn verify(&mut self) -> Vec<String> {
        let Range { start, end } = self.offsets();
        let mut from = start;
        while from < end {
            from = self.records.scrub(from);
        }
        self.records
            .damage(start)
            .into_iter()
            .filter(|(offsets, _)| offsets.start < end)
            .map(|(_, why)| why)
            .collect()
    }

    /// Copies the records into the folder of a new member, with another note.
    pub fn copy_to(&self, folder: &Path, note: Vec<u8>) -> Result<(), LogError> {
        let (writer, reader) = open_twice(&folder.join(FOLDER), &mut LogOptions::new())?;
        let ((new, ..), generation) =
            (Generations::read(writer, reader, LogOptions::new())?, self.records.generation);
        let (mut from, mut to) =
            (Io(self.generations.reader.of(generation)), Io(new.writer.of(generation)));
        for (file, _) in from.list()? {
            copy((&file, &file), &mut from, &mut to)?;
        }
        new.publish(generation, &stamped(&(&self.head, Bytes::from(note))))
    }
}

pub(super) fn copy<D: Disk>(
    (source, file): (&FileName, &FileName),
    from: &mut Io<D>,
    to: &mut Io<D>,
) -> Result<(), LogError> {
    to.create(file)?;
    let mut offset = 0;
    while let Some(bytes) = from.read(source, offset, COPY_BYTES)?.filter(|bytes| !bytes.is_empty())
    {
        to.write(file, offset, bytes.clone())?;
        offset += bytes.len() as u64;
    }
    to.sync(file)
}
