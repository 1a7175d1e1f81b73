//! The state machine of the distributed log. It is a database with light snapshots.
//!
//! Commands write to the local log without a sync, because Raft's log has them. A *checkpoint* syncs the records and notes their
//! range. A start cuts the local log back to that range, and Raft applies the later commands again. So a truncation only moves the
//! lowest offset, and the next checkpoint removes the files.
//!
//! A whole snapshot has the [`Head`] as its first part, and a page of records in each further one.

use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use squall_raft::applier::snapshot::{Part, RestoreError};
use squall_raft::server::files::Disk;
use squall_raft::server::handle::{Builder, Replicated};
use squall_raft::{BuildError, Failure, Raft, StateMachine};

use super::command::{check_batch, stamped, unstamped};
use super::generations::{Generations, Pin, Prefixed};
use super::{Answer, Command, Error, RECORD_BYTES_MAX, Usage};
use crate::commit_log::crc32c;
use crate::commit_log::local::open_twice;
use crate::commit_log::{Damage, DamageKind, Log, LogError, LogOptions};
use crate::{lock, mutants};

/// The folder of the records, within that of the member.
const FOLDER: &str = "records";

/// Commands wait while a full segment is synced, so segments are shorter than those of a local log.
const SEGMENT_BYTES: u64 = 16 << 20;

/// The limits of one answer, and of one part of a snapshot.
const PAGE_BYTES: u64 = 512 << 10;
const PAGE_RECORDS: usize = 8_192;

/// The log may exceed its retained bytes by this part. Each cut reads from the disk, so it must not follow each append.
const SLACK_PART: u64 = 16;

const REMEDY: &str =
    "if the other members are well, remove this member's folder `records` while it is stopped, and it gets their copy";

/// The state machine of the distributed log. A member is a `Raft<CommitLog>`, and [`DistributedLog`](super::DistributedLog) is its
/// client. A clone is another handle on the same files.
#[derive(Clone)]
pub struct CommitLog {
    head: Head,
    generation: u64,
    /// `None` until the first use.
    log: Arc<Mutex<Option<Log<Prefixed>>>>,
    /// The node keeps the state machine of its start for ever, so that one has no pin. Its generation stays while it is current.
    _pin: Option<Arc<Pin>>,
    /// The node's note of the last checkpoint.
    note: Option<Bytes>,
    /// True once the first part of a snapshot was restored.
    has_head: bool,
    /// The bytes of the records that were removed on request since the last checkpoint.
    freed_bytes: u64,
    generations: Arc<Generations>,
    failure: Arc<OnceLock<String>>,
}

/// The replicated state beside the records.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Head {
    usage: Usage,
    /// A hash of all commands so far.
    digest: u64,
}

impl CommitLog {
    /// The name that folders and clusters keep, for [`Raft::builder_with`].
    pub const NAME: &str = "SquallCommitLog";

    /// The settings of a member that keeps its data in this folder. The folder is made if it is missing.
    ///
    /// # Errors
    /// If the folder is in use or cannot be written, or its records are damaged.
    pub fn builder(folder: impl Into<PathBuf>) -> Result<Builder<Self>, BuildError> {
        let folder: PathBuf = folder.into();
        if folder.as_os_str().is_empty() {
            return Err(BuildError::Settings("folder: found an empty path, expected the folder of this member".to_owned()));
        }
        let (records, mut options) = (folder.join(FOLDER), LogOptions::new().segment_bytes(SEGMENT_BYTES));
        let opened = open_twice(&records, &mut options).and_then(|(writer, reader)| Self::open(writer, reader, options));
        let machine = opened.map_err(|error| match error {
            LogError::Locked { .. } | LogError::Folder { .. } => BuildError::Folder(error.to_string()),
            error => BuildError::Folder(format!("{}: {}", records.display(), explain(&error))),
        })?;
        Ok(Raft::builder_with(folder, Self::NAME, machine))
    }

    /// The state machine on any disk whose clones share their files, such as one in memory. Raft's log needs another disk.
    ///
    /// # Errors
    /// If the records are damaged, or the disk fails.
    pub fn open_on(disk: impl Disk + Clone + Send + 'static, options: LogOptions) -> Result<Self, LogError> {
        Self::open(disk.clone(), disk, options)
    }

    fn open(
        writer: impl Disk + Send + 'static,
        reader: impl Disk + Send + 'static,
        options: LogOptions,
    ) -> Result<Self, LogError> {
        let (generations, generation, checkpoint) =
            Generations::open(writer, reader, options.record_bytes_max(RECORD_BYTES_MAX))?;
        let empty = Self::empty(Arc::new(generations), Arc::default());
        if checkpoint.is_empty() {
            return Ok(empty);
        }
        let (head, note): (Head, _) = unstamped(&checkpoint, "a checkpoint").map_err(|reason| LogError::Folder { reason })?;
        let (mut log, offsets) = (empty.generations.log(generation)?, head.usage.offsets.clone());
        if log.lowest() > offsets.start || log.next() < offsets.end {
            return Err(Damage::new(&format!("g{generation}-*.segment"), 0, offsets, DamageKind::Missing).into());
        }
        if !mutants::is_on("commit-log/start-keeps-the-tail") {
            log.cut_tail(offsets.end)?;
        }
        log.truncate(offsets.start)?;
        Ok(Self { head, generation, log: Arc::new(Mutex::new(Some(log))), _pin: None, note: Some(note), ..empty })
    }

    fn empty(generations: Arc<Generations>, failure: Arc<OnceLock<String>>) -> Self {
        let (pin, head, log) = (generations.add(), Head::default(), Arc::default());
        Self {
            head,
            generation: pin.generation,
            log,
            _pin: Some(pin),
            note: None,
            has_head: false,
            freed_bytes: 0,
            generations,
            failure,
        }
    }

    /// The figures of this member's state.
    #[must_use]
    pub fn usage(&self) -> Usage {
        self.head.usage.clone()
    }

    fn with_log<T>(&self, work: impl FnOnce(&mut Log<Prefixed>) -> Result<T, LogError>) -> Result<T, LogError> {
        match &mut *lock(&self.log) {
            Some(log) => work(log),
            none => work(none.insert(self.generations.log(self.generation)?)),
        }
    }

    /// Halts the member. The first reason stays.
    fn fail(&self, why: String) -> &str {
        self.failure.get_or_init(|| format!("{FOLDER}: {why}"))
    }

    /// The inner result is the same at all members. The outer error is one of this member's disk.
    fn carry_out(&mut self, command: Command) -> Result<Result<Answer, Error>, LogError> {
        let Usage { offsets, bytes, .. } = self.usage();
        match command {
            Command::Append(records) => {
                match check_batch(&records) {
                    Ok(bytes) => self.head.usage.bytes += bytes,
                    Err(refused) => return Ok(Err(refused)),
                }
                let appended = self.with_log(|log| log.append_unsynced(&records))?;
                self.head.usage.offsets.end = appended.end;
                self.keep_limit()?;
                return Ok(Ok(Answer::Appended(appended)));
            }
            Command::Truncate(offset) if offset > offsets.end => return Ok(Err(Error::OutOfRange { offset, range: offsets })),
            Command::Truncate(lowest) => self.drop_before(lowest)?,
            Command::Retain(limit) => {
                self.head.usage.retained_bytes = limit;
                self.keep_limit()?;
            }
            Command::Read { from, records_max } => return self.read(from, records_max),
            Command::Usage => {}
        }
        self.freed_bytes += bytes - self.head.usage.bytes;
        Ok(Ok(Answer::Usage(self.usage())))
    }

    fn keep_limit(&mut self) -> Result<(), LogError> {
        let Usage { bytes, retained_bytes, .. } = self.head.usage;
        match retained_bytes.filter(|limit| bytes.saturating_sub(limit / SLACK_PART) > *limit) {
            Some(limit) => self.drop_before(self.with_log(|log| log.offset_keeping(limit))?),
            None => Ok(()),
        }
    }

    fn drop_before(&mut self, lowest: u64) -> Result<(), LogError> {
        if lowest > self.head.usage.offsets.start {
            (self.head.usage.offsets.start, self.head.usage.bytes) = (lowest, self.with_log(|log| log.bytes_from(lowest))?);
            if mutants::is_on("commit-log/files-go-before-the-checkpoint") {
                self.with_log(|log| log.truncate(lowest))?;
            }
        }
        Ok(())
    }

    fn read(&self, from: u64, records_max: usize) -> Result<Result<Answer, Error>, LogError> {
        let range = self.usage().offsets;
        if !(range.start..=range.end).contains(&from) {
            return Ok(Err(Error::OutOfRange { offset: from, range }));
        }
        Ok(Ok(Answer::Records(if from == range.end { Vec::new() } else { self.page(from, records_max)? }, range)))
    }

    fn page(&self, from: u64, records_max: usize) -> Result<Vec<Bytes>, LogError> {
        let page = self.with_log(|log| log.read_batch(from, records_max.min(PAGE_RECORDS), PAGE_BYTES));
        let page = page.inspect_err(|error| tracing::error!(target: "squall", "{FOLDER}: {}", explain(error)))?;
        Ok(page.into_iter().map(|record| record.payload).collect())
    }

    fn checkpoint(&self, note: &Bytes) -> Result<(), LogError> {
        self.with_log(|log| if mutants::is_on("commit-log/checkpoint-without-a-sync") { Ok(()) } else { log.sync() })?;
        self.generations.publish(self.generation, &stamped(&(&self.head, note)))?;
        let pinned = self.generations.pinned(self.generation).unwrap_or(u64::MAX);
        let lowest = self.head.usage.offsets.start.min(pinned);
        self.with_log(|log| if lowest > log.lowest() { log.truncate(lowest) } else { Ok(()) })
    }

    fn restore_part(&mut self, part: &[u8]) -> Result<(), String> {
        let written = if std::mem::replace(&mut self.has_head, true) {
            let records: Vec<Bytes> = unstamped(part, "a snapshot")?;
            self.with_log(|log| log.append_unsynced(&records)).map(|offsets| offsets.end)
        } else {
            self.head = unstamped(part, "a snapshot")?;
            let lowest = self.head.usage.offsets.start;
            self.with_log(|log| log.reset_to(lowest)).map(|()| lowest)
        };
        // The end is a part of the digest, so the node notices a snapshot that lacks records.
        written.map(|end| self.head.usage.offsets.end = end).map_err(|error| explain(&error))
    }
}

impl StateMachine for CommitLog {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        if self.failure().is_some() {
            return Bytes::new();
        }
        self.head.digest = self.head.digest.rotate_left(23).wrapping_add(crc32c(command).into());
        let answer = unstamped(command, "a command").and_then(|command| self.carry_out(command).map_err(|error| explain(&error)));
        answer.map(|answer| stamped(&answer)).map_err(|why| self.fail(why)).unwrap_or_default()
    }

    fn failure(&self) -> Option<&str> {
        self.failure.get().map(String::as_str)
    }

    fn query(&self, query: &[u8]) -> Bytes {
        stamped(&match unstamped(query, "a query") {
            Ok(Command::Read { from, records_max }) => {
                self.read(from, records_max).unwrap_or_else(|error| Err(Error::Unreadable(error.to_string())))
            }
            Ok(Command::Usage) => Ok(Answer::Usage(self.usage())),
            _ => return Bytes::new(),
        })
    }

    fn digest(&self) -> u64 {
        let Head { usage: Usage { offsets, .. }, digest } = &self.head;
        digest ^ offsets.start.rotate_left(32) ^ offsets.end
    }

    fn save(&self, from: Option<&[u8]>) -> Option<Part> {
        let offsets = &self.head.usage.offsets;
        let (bytes, next) = match from {
            None => (stamped(&self.head), offsets.start),
            Some(from) => {
                let from = u64::from_le_bytes(from.try_into().ok()?);
                let records = self.page(from, PAGE_RECORDS).ok()?;
                (stamped(&records), from + records.len() as u64)
            }
        };
        Some(Part { bytes, next: (next < offsets.end).then(|| Bytes::copy_from_slice(&next.to_le_bytes())) })
    }

    fn restore(&mut self, part: &[u8]) -> Result<(), RestoreError> {
        // The member halts. Otherwise it would take the snapshot for damaged, and remove it.
        self.restore_part(part).map_err(|why| RestoreError::new(self.fail(why)))
    }

    fn view(&self) -> Self {
        let log = lock(&self.log).as_ref().map(|log| log.view_on(self.generations.reader(self.generation)));
        let pin = self.generations.pin(self.generation, self.head.usage.offsets.start);
        Self { log: Arc::new(Mutex::new(log)), _pin: Some(pin), ..self.clone() }
    }

    fn fresh(&self) -> Self {
        Self::empty(Arc::clone(&self.generations), Arc::clone(&self.failure))
    }

    fn persist(&mut self, note: &dyn Fn() -> Vec<u8>) {
        if self.failure().is_none() {
            let note = Bytes::from(note());
            match self.checkpoint(&note) {
                Ok(()) => (self.note, self.freed_bytes) = (Some(note), 0),
                Err(error) => _ = self.fail(explain(&error)),
            }
        }
    }

    fn persisted(&self) -> Option<Bytes> {
        self.note.clone()
    }

    fn has_light_snapshots(&self) -> bool {
        true
    }

    fn wants_snapshot(&self) -> bool {
        self.freed_bytes > self.generations.options.segment_bytes / 2
    }
}

impl Replicated for CommitLog {
    type Command = Command;
    type Answer = Result<Answer, Error>;
    type State = Self;
    type Inner = Self;

    fn encode(command: Command) -> Result<Bytes, Failure> {
        Ok(stamped(&command))
    }

    fn can_read(command: &[u8]) -> bool {
        unstamped::<Command>(command, "a command").is_ok()
    }

    fn decode(answer: Bytes) -> Result<Self::Answer, String> {
        unstamped(&answer, "an answer")
    }

    fn state(inner: &Self) -> Option<&Self> {
        inner.failure().is_none().then_some(inner)
    }
}

impl fmt::Debug for CommitLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CommitLog").field("usage", &self.head.usage).finish_non_exhaustive()
    }
}

/// An error with its remedy.
fn explain(error: &LogError) -> String {
    match error {
        LogError::Damaged(_) => format!("{error}; {REMEDY}"),
        _ if error.is_full() => format!("{error}; make room, start the member again, and limit the log with `retain`"),
        _ => error.to_string(),
    }
}
