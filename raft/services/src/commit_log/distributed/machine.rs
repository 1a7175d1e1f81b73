//! The state machine of the distributed log. It is a database with light snapshots.
//!
//! Commands write to the local log without a sync, because Raft's log has them. A *checkpoint*
//! syncs the records and notes their range. A start cuts the local log back to that range, and Raft
//! applies the later commands again. So a truncation only moves the lowest offset, and the next
//! checkpoint removes the files.
//!
//! A whole snapshot has the [`Head`] as its first part, and a page of records in each further one.
//! A follower keeps the records that it has, and skips their pages.

use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock, Weak};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use squall_raft::applier::snapshot::{Part, RestoreError};
use squall_raft::server::env::Env;
use squall_raft::server::handle::{Replicated, Space};
use squall_raft::{Epoch, Failure, Raft, StateMachine};
use tokio::sync::Notify;

use super::command::{check_batch, stamped, unstamped};
use super::generations::{Generations, NO_RECORDS, Pin, Prefixed};
use super::records::{PAGE_RECORDS, Records};
use super::room::{Gate, NO_ROOM_FOR_SNAPSHOT, Room};
use super::{Answer, Command, Error, Usage};
use crate::commit_log::{LogError, crc32c};
use crate::lock;
use crate::mutants::mutant;
use crate::peers::{STANDING, Standing};

/// The folder of the records, within that of the member.
pub(super) const FOLDER: &str = "records";

/// The bytes in front of each record on the disk.
const FRAME_BYTES: u64 = 8;

/// The log may exceed its retained bytes by this part. Each cut reads from the disk, so it must not
/// follow each append.
const SLACK_PART: u64 = 16;

pub(super) const REMEDY: &str = "if the other members are well, remove this member's folder \
                                 `records` while it is stopped, and it gets their copy";

/// The state machine of the distributed log. A member is a `Raft<CommitLog>`, and
/// [`DistributedLog`](super::DistributedLog) is its client. A clone is another handle on the same
/// files.
#[derive(Clone)]
pub struct CommitLog {
    head: Head,
    pub(super) records: Arc<Mutex<Records>>,
    /// The node keeps the state machine of its start for ever, so that one has no pin. Its
    /// generation stays while it is current.
    pin: Option<Arc<Pin>>,
    /// The node's note of the last checkpoint.
    note: Option<Bytes>,
    /// The end of the snapshot whose first part was restored.
    restores_to: Option<u64>,
    /// The bytes of the records that were removed on request since the last checkpoint.
    freed_bytes: u64,
    pub(super) shared: Arc<Shared>,
}

/// The parts that all state machines of one member share.
pub(super) struct Shared {
    pub generations: Arc<Generations>,
    pub room: Arc<Room>,
    pub needs_maintenance: Arc<Notify>,
    /// The folder of the records, if it is a real one.
    pub folder: OnceLock<PathBuf>,
    failure: OnceLock<String>,
    /// The records of the running state machine. Those that a start finds may belong to another
    /// cluster, and the node ignores them.
    in_use: Mutex<Weak<Mutex<Records>>>,
}

impl Shared {
    pub fn new(generations: Generations, meter: Prefixed) -> Arc<Self> {
        let room = Room::new(&generations, meter).into();
        Arc::new(Self {
            generations: generations.into(),
            room,
            needs_maintenance: Arc::default(),
            folder: OnceLock::new(),
            failure: OnceLock::new(),
            in_use: Mutex::default(),
        })
    }
}

/// The replicated state beside the records.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Head {
    pub usage: Usage,
    /// A hash of all commands so far.
    digest: u64,
}

impl CommitLog {
    /// The name that folders and clusters keep, for [`Raft::builder_with`].
    pub const NAME: &str = "SquallCommitLog";

    pub(super) fn empty(shared: &Arc<Shared>) -> Self {
        let (pin, head, shared) = (shared.generations.add(), Head::default(), Arc::clone(shared));
        let records = Arc::new(Records::new(&shared.generations, pin.generation).into());
        Self {
            head,
            records,
            pin: Some(pin),
            note: None,
            restores_to: None,
            freed_bytes: 0,
            shared,
        }
    }

    pub(super) fn at_checkpoint(self, head: Head, note: Bytes, records: Records) -> Self {
        Self { head, records: Arc::new(records.into()), pin: None, note: Some(note), ..self }
    }

    /// The statistics of this member's state.
    #[must_use]
    pub fn usage(&self) -> Usage {
        self.head.usage.clone()
    }

    /// Halts the member. The first reason stays.
    fn fail(&self, why: String) -> &str {
        self.shared.failure.get_or_init(|| format!("{FOLDER}: {why}"))
    }

    pub(super) fn fail_at(&self, error: &LogError) {
        self.fail(explain(error));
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
                self.head.usage.offsets.end += records.len() as u64;
                lock(&self.records).append(offsets.end, records, &self.shared.room)?;
                self.keep_limit()?;
                if self.surplus().is_some() {
                    self.shared.needs_maintenance.notify_one();
                }
                return Ok(Ok(Answer::Appended(offsets.end..self.head.usage.offsets.end)));
            }
            Command::Truncate(offset) if offset > offsets.end => {
                return Ok(Err(Error::OutOfRange { offset, range: offsets }));
            }
            Command::Truncate(lowest) => self.drop_before(lowest)?,
            Command::Retain(limit) => {
                self.head.usage.retained_bytes = limit;
                self.keep_limit()?;
            }
            Command::Read { from, records_max } => return self.read(from, records_max),
            Command::Restored => self.head.usage.restored_at = Some(offsets.end),
            Command::Usage => {}
        }
        self.freed_bytes += bytes - self.head.usage.bytes;
        Ok(Ok(Answer::Usage(self.usage())))
    }

    fn keep_limit(&mut self) -> Result<(), LogError> {
        let Usage { bytes, retained_bytes, .. } = self.head.usage;
        match retained_bytes.filter(|limit| bytes.saturating_sub(limit / SLACK_PART) > *limit) {
            Some(limit) => {
                let lowest =
                    lock(&self.records).offset_keeping(limit, self.head.usage.offsets.end)?;
                self.drop_before(lowest)
            }
            None => Ok(()),
        }
    }

    /// The offset up to which a leader should truncate, because the frames of very short records
    /// exceed the limit. Members of older releases count only payload, so [`Self::keep_limit`]
    /// cannot do that.
    pub(super) fn surplus(&self) -> Option<u64> {
        let Usage { offsets, retained_bytes, .. } = &self.head.usage;
        let most = ((*retained_bytes)? / FRAME_BYTES).max(PAGE_RECORDS as u64);
        (offsets.end - offsets.start > most + most / SLACK_PART).then(|| offsets.end - most)
    }

    fn drop_before(&mut self, lowest: u64) -> Result<(), LogError> {
        if lowest > self.head.usage.offsets.start {
            let records = &mut *lock(&self.records);
            let usage = &mut self.head.usage;
            (usage.offsets.start, usage.bytes) =
                (lowest, records.bytes_in(lowest..usage.offsets.end)?);
            if mutant!(FilesGoBeforeTheCheckpoint) {
                records.truncate(lowest)?;
            }
            if self.shared.room.is_tight() {
                records.make_room(lowest, &self.shared.room)?;
            }
        }
        Ok(())
    }

    fn read(&self, from: u64, records_max: usize) -> Result<Result<Answer, Error>, LogError> {
        let range = self.usage().offsets;
        if !(range.start..=range.end).contains(&from) {
            return Ok(Err(Error::OutOfRange { offset: from, range }));
        }
        match self.page(from, records_max) {
            (records, Err(error)) if records.is_empty() => Err(error),
            (records, _) => Ok(Ok(Answer::Records(records, range))),
        }
    }

    fn page(&self, from: u64, records_max: usize) -> (Vec<Bytes>, Result<(), LogError>) {
        let left =
            usize::try_from(self.head.usage.offsets.end.saturating_sub(from)).unwrap_or(usize::MAX);
        lock(&self.records).page(from, records_max.min(left))
    }

    /// Lets a leader's snapshot build on these records.
    fn note_in_use(&self) {
        *lock(&self.shared.in_use) = Arc::downgrade(&self.records);
    }

    /// Returns false if there is no room for it.
    fn checkpoint(&self, note: &Bytes) -> Result<bool, LogError> {
        let (records, generations) = (&mut *lock(&self.records), &self.shared.generations);
        if records.has_backlog() {
            return Ok(false);
        }
        let syncs = !mutant!(CheckpointWithoutASync);
        let synced =
            records.log().and_then(|log| if syncs { log.sync_with_lengths() } else { Ok(()) });
        if records
            .if_room(synced.and_then(|()| {
                generations.publish(records.generation, &stamped(&(&self.head, note)))
            }))?
            .is_none()
        {
            return Ok(false);
        }
        records.truncate(self.head.usage.offsets.start).map(|()| true)
    }

    /// Returns false if there is no room for it.
    fn restore_part(&mut self, part: &[u8]) -> Result<bool, String> {
        let written = if self.restores_to.is_some() {
            let (first, page) =
                (self.head.usage.offsets.end, unstamped::<Vec<Bytes>>(part, "a snapshot")?);
            self.head.usage.offsets.end += page.len() as u64;
            lock(&self.records).restore(first, page, &self.shared.room)
        } else {
            self.head = unstamped(part, "a snapshot")?;
            self.begin_restore()
        };
        written.map_err(|error| explain(&error))
    }

    /// Shares the records in use if they reach the snapshot's, and begins a new log otherwise.
    /// Returns false if there is no room.
    fn begin_restore(&mut self) -> Result<bool, LogError> {
        // The end is a part of the digest, so the node notices a snapshot that lacks records.
        let (generations, start) = (&self.shared.generations, self.head.usage.offsets.start);
        self.restores_to = Some(std::mem::replace(&mut self.head.usage.offsets.end, start));
        // An earlier attempt may have left its files.
        let swept = generations.sweep();

        // The lock keeps a checkpoint from replacing those records before they are pinned.
        let in_use = lock(&self.shared.in_use);
        let begun = if let Some(records) =
            in_use.upgrade().filter(|records| lock(records).reaches(start))
        {
            self.pin = Some(generations.pin(lock(&records).generation, NO_RECORDS));
            self.records = records;
            swept
        } else {
            swept.and_then(|()| lock(&self.records).log()?.reset_to(start))
        };
        Ok(lock(&self.records).if_room(begun)?.is_some())
    }
}

impl StateMachine for CommitLog {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        if self.failure().is_some() {
            return Bytes::new();
        }
        self.shared.room.note_applied(command.len() as u64);
        self.head.digest = self.head.digest.rotate_left(23).wrapping_add(crc32c(command).into());
        let answer = unstamped(command, "a command")
            .and_then(|command| self.carry_out(command).map_err(|error| explain(&error)));
        answer.map(|answer| stamped(&answer)).map_err(|why| self.fail(why)).unwrap_or_default()
    }

    fn failure(&self) -> Option<&str> {
        self.shared.failure.get().map(String::as_str)
    }

    fn query(&self, query: &[u8]) -> Bytes {
        if query == STANDING {
            return Standing {
                credit: self.shared.room.credit(),
                lowest: self.head.usage.offsets.start,
            }
            .encode();
        }
        stamped(&match unstamped(query, "a query") {
            Ok(Command::Read { from, records_max }) => self
                .read(from, records_max)
                .unwrap_or_else(|error| Err(Error::Unreadable(error.to_string()))),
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
                self.pin.iter().for_each(|pin| pin.note_use());
                let from = u64::from_le_bytes(from.try_into().ok()?);
                let (records, Ok(())) = self.page(from, PAGE_RECORDS) else { return None };
                (stamped(&records), from + records.len() as u64)
            }
        };
        Some(Part {
            bytes,
            next: (next < offsets.end).then(|| Bytes::copy_from_slice(&next.to_le_bytes())),
        })
    }

    fn restore(&mut self, part: &[u8]) -> Result<(), RestoreError> {
        // The member halts. Otherwise it would take the snapshot for damaged, and remove it.
        if self.restore_part(part).map_err(|why| RestoreError::new(self.fail(why)))? {
            return Ok(());
        }
        self.shared.room.refuse_snapshot();
        Err(RestoreError::new(NO_ROOM_FOR_SNAPSHOT))
    }

    fn skip_parts(&mut self) -> Vec<u64> {
        let next = self.head.usage.offsets.end;
        let (end, pages) = lock(&self.records).known_pages(next..self.restores_to.unwrap_or(next));
        self.head.usage.offsets.end = end;
        pages
    }

    fn view(&self) -> Self {
        let records = lock(&self.records).view();
        let pin = self.shared.generations.pin(records.generation, self.usage().offsets);
        Self { records: Arc::new(records.into()), pin: Some(pin), ..self.clone() }
    }

    fn fresh(&self) -> Self {
        Self::empty(&self.shared)
    }

    fn persist(&mut self, note: &dyn Fn() -> Vec<u8>) {
        if self.failure().is_none() {
            let note = Bytes::from(note());
            self.note_in_use();
            match self.checkpoint(&note) {
                Ok(true) => (self.note, self.freed_bytes) = (Some(note), 0),
                Ok(false) => {}
                Err(error) => self.fail_at(&error),
            }
        }
    }

    fn persisted(&self) -> Option<Bytes> {
        self.note.clone()
    }

    fn has_light_snapshots(&self) -> bool {
        true
    }

    fn streams_snapshots(&self) -> bool {
        true
    }

    fn after_restore(&self, _: &Epoch) -> Option<Bytes> {
        Some(stamped(&Command::Restored))
    }

    fn wants_snapshot(&self) -> bool {
        self.freed_bytes > self.shared.generations.options.segment_bytes / 2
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

    fn command(bytes: &[u8]) -> Option<Command> {
        unstamped(bytes, "a command").ok()
    }

    fn can_read(command: &[u8]) -> bool {
        unstamped::<Command>(command, "a command").is_ok()
    }

    fn decode(answer: Bytes) -> Result<Self::Answer, String> {
        unstamped(&answer, "an answer")
    }

    fn state(inner: &Self) -> Option<&Self> {
        // A handle reads only the running state machine, and does so as soon as it has started.
        inner.note_in_use();
        inner.failure().is_none().then_some(inner)
    }

    fn space(inner: &Self) -> Option<Arc<dyn Space>> {
        Some(Arc::new(Gate(Arc::downgrade(&inner.shared.room))))
    }

    fn tend<E: Env>(raft: Raft<Self, E>) -> impl Future<Output = ()> + Send {
        super::maintenance::tend(raft)
    }
}

impl fmt::Debug for CommitLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CommitLog").field("usage", &self.head.usage).finish_non_exhaustive()
    }
}

/// An error with its remedy.
pub(super) fn explain(error: &LogError) -> String {
    match error {
        LogError::Damaged(_) => format!("{error}; {REMEDY}"),
        _ if error.is_full() => {
            format!("{error}; make room, start the member again, and limit the log with `retain`")
        }
        _ => error.to_string(),
    }
}
