//! A store on real files, and the states to which each moment of its record may be recovered.
//!
//! Not here: the images of those moments (`image`), their recovery (`judge`).

use std::path::{Path, PathBuf};

use bytes::Bytes;
use squall_raft::entry::{Entry, HardState, Payload, Persist};
use squall_raft::process::{DiskOp, OpId};
use squall_raft::server::files::{Disk as _, Executed, Folder};
use squall_raft::store::wal::Wal;
use squall_raft::store::{Identity, Options, Recovered, StoreEvent};
use squall_raft::types::{BootNumber, IoId, LogId, LogIndex, NodeId, Term};

use super::disk::{Lie, Lying};
use super::image::{Image, Point};

/// More operations than any recovery or batch here needs. A store that exceeds this number hangs.
const OPS_MAX: usize = 1_000;

/// The state that a node knows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct State {
    hard_state: HardState,
    /// The last purged entry.
    purged: LogId,
    /// The entries after it.
    entries: Vec<Entry>,
}

/// A value that is handed to the store.
#[derive(Clone, Debug)]
enum Value {
    Persist(Persist),
    Purge(LogId),
}

/// One action of a node.
#[derive(Clone, Debug)]
pub enum Act {
    Vote,
    /// Entries with payloads of these sizes.
    Append(&'static [usize]),
    /// Drops this many entries from the end.
    Truncate(usize),
    /// Drops all but this many entries from the head.
    Purge(usize),
    /// Writes everything so far as one batch and makes it durable.
    Settle,
    /// Completes one pending operation.
    Step,
    /// Completes this many pending operations, then kills the process and boots again. Nothing
    /// written is lost.
    Kill {
        ops: usize,
    },
    /// Completes this many pending operations. From then on every sync fails, the store stops, and
    /// the process boots again. The page cache keeps the written data, but marks it as clean.
    Fail {
        ops: usize,
    },
}

/// A state of the log: after a whole batch, or after a recovery.
#[derive(Clone, Debug, PartialEq)]
pub struct Mark {
    pub state: State,
    /// The number of operations that had ended when the last value of the state was handed to the
    /// store.
    from: usize,
    /// The number of operations that had ended when the state was acknowledged.
    acknowledged: Option<usize>,
}

/// The complete history of a folder.
#[derive(Clone, Debug)]
pub struct Record {
    /// The folder's files before the first operation.
    pub start: Image,
    pub executed: Vec<Executed>,
    /// The states of the log, in order.
    marks: Vec<Mark>,
}

impl Record {
    /// The states that a recovery at this moment may find: whole batches only, and at least
    /// everything acknowledged.
    pub fn allowed(&self, point: Point) -> &[Mark] {
        let is_acknowledged = |mark: &Mark| mark.acknowledged.is_some_and(|at| at <= point.ended);
        let first = self.marks.iter().rposition(is_acknowledged).expect("the first mark is");
        let end = self
            .marks
            .iter()
            .rposition(|mark| mark.from <= point.ended)
            .expect("the first mark has begun");
        &self.marks[first..=end]
    }
}

/// A store in one folder, over several boots.
pub struct Life {
    path: PathBuf,
    options: Options,
    lie: Lie,
    record: Record,
    /// The state after everything that was persisted, whether it is durable or not.
    state: State,
    /// The values after the last mark, each with the number of operations that had ended when it
    /// was queued.
    stream: Vec<(IoId, Value, usize)>,
    running: Option<Running>,
}

struct Running {
    boot: BootNumber,
    disk: Lying,
    wal: Wal,
    in_flight: Vec<(OpId, DiskOp)>,
    /// Operations that ended in earlier boots.
    before: usize,
    seq: u64,
}

impl Life {
    /// Boots in a folder whose log is `start`, which must be recovered to one of `allowed`.
    pub fn boot(
        path: &Path,
        options: Options,
        lie: Lie,
        start: Image,
        allowed: &[Mark],
    ) -> Result<Self, String> {
        let mark = |(at, mark): (usize, &Mark)| Mark {
            state: mark.state.clone(),
            from: 0,
            acknowledged: (at == 0).then_some(0),
        };
        let marks = allowed.iter().enumerate().map(mark).collect();
        let record = Record { start, executed: Vec::new(), marks };
        let state = State::default();
        let mut life = Self {
            path: path.to_owned(),
            options,
            lie,
            record,
            state,
            stream: Vec::new(),
            running: None,
        };
        life.start()?;
        Ok(life)
    }

    /// Boots in an empty folder.
    pub fn first_boot(path: &Path, options: Options, lie: Lie) -> Result<Self, String> {
        let nothing = Mark { state: State::default(), from: 0, acknowledged: Some(0) };
        Self::boot(path, options, lie, Image::new(), &[nothing])
    }

    pub fn act(&mut self, act: &Act) -> Result<(), String> {
        match act {
            Act::Vote => {
                let term = self.state.hard_state.term.next();
                self.persist(Persist::HardState(HardState {
                    term,
                    vote: Some(NodeId(term.0 % 3 + 1)),
                }));
            }
            Act::Append(sizes) => self.append(sizes),
            Act::Truncate(count) => {
                let kept = self.state.entries.len().saturating_sub(*count) as u64;
                let last = LogIndex(self.state.purged.index.0 + kept);
                self.persist(Persist::Truncate { last });
            }
            Act::Purge(kept) => self.purge(*kept),
            Act::Settle => return self.settle(),
            Act::Step => return self.step().map(drop),
            Act::Kill { ops } => {
                for _ in 0..*ops {
                    self.step()?;
                }
                return self.kill();
            }
            Act::Fail { ops } => {
                for _ in 0..*ops {
                    self.step()?;
                }
                return self.fail();
            }
        }
        Ok(())
    }

    /// Ends the process and returns the record.
    pub fn into_record(mut self) -> Record {
        self.stop();
        self.record
    }

    fn start(&mut self) -> Result<(), String> {
        let Folder { boot, files } = Folder::open(&self.path).map_err(|error| error.to_string())?;
        let mut in_flight = Vec::new();
        let wal = Wal::boot(self.options, boot, &mut in_flight);
        let before = self.record.executed.len();
        let disk = Lying::new(files, self.lie, before > 0);
        self.running = Some(Running { boot, disk, wal, in_flight, before, seq: 0 });
        for _ in 0..OPS_MAX {
            if let Some(StoreEvent::Recovered(recovered)) = self.step()? {
                return self.recovered(recovered);
            }
        }
        Err(format!("not recovered after {OPS_MAX} operations"))
    }

    /// Ends the process. Its writes stay in the page cache.
    fn stop(&mut self) {
        let Some(running) = self.running.take() else { return };
        let executed = running.disk.into_executed();
        self.record.executed.extend(executed);
    }

    /// Kills the process in the middle of a batch: a part of the batch is written, and its end is
    /// never reported.
    fn kill(&mut self) -> Result<(), String> {
        self.flush();
        let running = self.running.as_mut().expect("running");
        let in_flight = running.in_flight.pop();
        if let Some((_, DiskOp::WriteSync { file, offset, bytes })) = in_flight {
            let part = DiskOp::Write { file, offset, bytes: bytes.slice(..bytes.len() * 2 / 3) };
            running.disk.execute(&part).map_err(|error| error.to_string())?;
            // The batch may still be complete, because the missing bytes may be zeros, as in the
            // file.
            if let Some(id) = last_id(&bytes) {
                self.mark_until(id, false);
            }
        }
        self.stream.clear();
        self.stop();
        self.start()
    }

    fn fail(&mut self) -> Result<(), String> {
        self.running().disk.fail();
        loop {
            self.flush();
            let running = self.running_mut();
            let Some((op, what)) = running.in_flight.pop() else { break };
            let result = running.disk.execute(&what);
            let event = running.wal.disk_done(op, result, &mut running.in_flight);
            if let DiskOp::WriteSync { bytes, .. } = &what
                && let Some(id) = last_id(bytes)
            {
                self.mark_until(id, false);
            }
            if event.is_some() {
                break;
            }
        }

        self.stream.clear();
        self.stop();
        self.start()
    }

    fn recovered(&mut self, recovered: Recovered) -> Result<(), String> {
        let hard_state = recovered.hard_state;
        let purged = recovered.purged;
        let entries = recovered.whole_entries().map_err(|id| format!("entry {id} is damaged"))?;
        let state = State { hard_state, purged, entries };
        let ended = self.running().ended();
        let allowed = self.record.allowed(Point { ended: self.running().before, begun: false });
        if !allowed.iter().any(|mark| mark.state == state) {
            return Err(objection(&state, allowed));
        }

        self.record.marks.push(Mark {
            state: state.clone(),
            from: ended,
            acknowledged: Some(ended),
        });
        self.state = state;
        self.running_mut().disk.recovered();
        Ok(())
    }

    fn settle(&mut self) -> Result<(), String> {
        for _ in 0..OPS_MAX {
            self.step()?;
            if self.stream.is_empty() && self.running().in_flight.is_empty() {
                return Ok(());
            }
        }
        Err(format!("not durable after {OPS_MAX} operations"))
    }

    /// Carries out one operation, if one is pending.
    fn step(&mut self) -> Result<Option<StoreEvent>, String> {
        self.flush();
        let running = self.running_mut();
        let Some((op, what)) = running.in_flight.pop() else { return Ok(None) };
        let result = running.disk.execute(&what);
        let event = running.wal.disk_done(op, result, &mut running.in_flight);
        match &event {
            Some(StoreEvent::Durable(id)) => self.mark_until(*id, true),
            Some(StoreEvent::Failed(error)) => return Err(format!("the store failed: {error}")),
            Some(StoreEvent::Recovered(_) | StoreEvent::Fetched(_)) | None => {}
        }
        Ok(event)
    }

    fn flush(&mut self) {
        let running = self.running_mut();
        if running.in_flight.is_empty() {
            running.wal.flush(&mut running.in_flight);
        }
        let changes = running
            .in_flight
            .iter()
            .filter(|(_, what)| !matches!(what, DiskOp::Read { .. }))
            .count();
        assert!(changes <= 1, "one operation at a time, beside what is read");
    }

    /// Marks the values up to `id` as a whole batch.
    fn mark_until(&mut self, id: IoId, is_acknowledged: bool) {
        let count = self.stream.iter().take_while(|(io, ..)| *io <= id).count();
        let Some((_, _, from)) = self.stream[..count].last().cloned() else { return };
        let mut state = self.record.marks.last().expect("the first mark").state.clone();
        self.stream.drain(..count).for_each(|(_, value, _)| state.apply(&value));
        let acknowledged = is_acknowledged.then(|| self.running().ended());
        self.record.marks.push(Mark { state, from, acknowledged });
    }

    fn append(&mut self, sizes: &[usize]) {
        let term = self.state.hard_state.term.max(Term(1));
        let next = self.state.purged.index.0 + self.state.entries.len() as u64 + 1;
        let entry = |(size, index): (&usize, u64)| Entry {
            id: LogId { term, index: LogIndex(index) },
            payload: payload(term, index, *size),
        };
        let entries: Vec<Entry> = sizes.iter().zip(next..).map(entry).collect();
        self.persist(Persist::Append(entries.into()));
    }

    fn persist(&mut self, what: Persist) {
        let id = self.queue(Value::Persist(what.clone()));
        self.running_mut().wal.persist(id, what);
    }

    fn purge(&mut self, kept: usize) {
        let count = self.state.entries.len().saturating_sub(kept);
        let Some(last) = self.state.entries[..count].last().map(|entry| entry.id) else { return };
        let id = self.queue(Value::Purge(last));
        self.running_mut().wal.purge(id, last);
    }

    fn queue(&mut self, value: Value) -> IoId {
        self.state.apply(&value);
        let running = self.running_mut();
        running.seq += 1;
        let id = IoId { boot: running.boot, seq: running.seq };
        let ended = running.ended();
        self.stream.push((id, value, ended));
        id
    }

    fn running(&self) -> &Running {
        self.running.as_ref().expect("running")
    }

    fn running_mut(&mut self) -> &mut Running {
        self.running.as_mut().expect("running")
    }
}

impl Running {
    fn ended(&self) -> usize {
        self.before + self.disk.executed().len()
    }
}

impl State {
    fn apply(&mut self, value: &Value) {
        let count =
            |index: LogIndex| usize::try_from(index.0 - self.purged.index.0).expect("a short log");
        match value {
            Value::Persist(Persist::HardState(hard_state)) => self.hard_state = *hard_state,
            Value::Persist(Persist::Append(entries)) => {
                self.entries.extend(entries.iter().cloned())
            }
            Value::Persist(Persist::Truncate { last }) => self.entries.truncate(count(*last)),
            Value::Purge(through) => {
                self.entries.drain(..count(through.index));
                self.purged = *through;
            }
        }
    }
}

/// The last id in a frame, from the frame's header.
fn last_id(frame: &[u8]) -> Option<IoId> {
    let frame = frame.strip_prefix(b"SQFR")?;
    let boot = u32::from_le_bytes(*frame.get(28..)?.first_chunk()?);
    let seq = u64::from_le_bytes(*frame.get(36..)?.first_chunk()?);
    Some(IoId { boot: BootNumber(boot), seq })
}

/// A unique payload with many zeros, which look like unwritten space.
fn payload(term: Term, index: u64, size: usize) -> Payload {
    if size == 0 {
        return Payload::Noop;
    }
    let mut bytes = vec![0; size];
    let mark = (term.0 << 32 | index).to_be_bytes();
    for at in [0, size / 2] {
        let len = mark.len().min(size - at);
        bytes[at..at + len].copy_from_slice(&mark[8 - len..]);
    }
    Payload::Command(Bytes::from(bytes))
}

fn objection(found: &State, allowed: &[Mark]) -> String {
    let short = |state: &State| {
        let last = state.entries.last().map(|entry| entry.id);
        format!(
            "term {} vote {:?}, {} entries, the last {last:?}",
            state.hard_state.term,
            state.hard_state.vote,
            state.entries.len()
        )
    };
    let expected: Vec<String> = allowed.iter().map(|mark| short(&mark.state)).collect();
    format!("recovered {}; expected {}", short(found), expected.join(", or "))
}

/// The options of this node, with this segment size and no zeros written ahead.
pub fn options(segment_bytes: u64, preallocate: bool) -> Options {
    Options { segment_bytes, preallocate, zero_ahead_bytes: 0, ..Options::new(Identity::default()) }
}
