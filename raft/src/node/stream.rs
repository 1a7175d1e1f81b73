//! Snapshots without a file. Followers and backups read their bytes from a view of the state
//! machine.
//!
//! The bytes are those that a file would have. Followers must know their number first, so the view
//! is read once to count them.
//!
//! Each read of a view is a [`Step`]. The node starts a disk operation without effect for it, and
//! takes the step when that has ended. A driver takes the step before, on another thread, so that
//! consensus does not wait for the state machine's disk.
//!
//! Not here: the moment at which one is needed ([`super::light`]).

use std::fmt;
use std::sync::{Arc, Mutex, OnceLock};

use bytes::Bytes;

use crate::applier::StateMachine;
use crate::applier::snapshot::{Next, Saving};
use crate::process::DiskOp;
use crate::scale::Scale;
use crate::store::snapshot::{SnapshotHeader, put_record, put_record_of};
use crate::types::{LocalTime, LogId};

/// The bytes that one step counts. A read passes over at most as many.
const STEP_BYTES: u64 = 1 << 20;

/// A stream that nobody reads is dropped after this time, because its view may keep old files.
const IDLE_NS: u64 = 30_000_000_000;

/// The time for which a stream is kept after its last reader has reached the end.
const DONE_NS: u64 = 3_000_000_000;

/// The pause after a stream has failed, before a follower can ask for the next one.
const REST_NS: u64 = 1_000_000_000;

/// A follower without room costs its leader reads of at most 100 MB/s.
const REST_NS_PER_BYTE: u64 = 10;

/// No such file exists, and the node ignores the result.
const NO_FILE: &str = "stream";

pub(super) fn pause() -> DiskOp {
    DiskOp::Read { file: NO_FILE.into(), offset: 0, len: 0 }
}

/// A driver need not ask its disk for such an operation.
#[cfg(feature = "driver")]
pub(crate) fn is_pause(op: &DiskOp) -> bool {
    matches!(op, DiskOp::Read { file, .. } if &*file.0 == NO_FILE)
}

/// The streams of a node.
#[derive(Clone, Debug)]
pub(super) struct Streams<S> {
    /// The stream whose length is not known yet, and its next step.
    counting: Option<(Stream<S>, Arc<Step>)>,
    /// The oldest one first.
    ready: Vec<Stream<S>>,
    rests_until: LocalTime,
}

#[derive(Clone, Debug)]
struct Stream<S> {
    last: LogId,
    reader: Held<S>,
    bytes: u64,
    /// `None` if it was used since the last look at the clock.
    used_at: Option<LocalTime>,
    stays_ns: u64,
    /// False if no further follower should begin with it.
    is_on_offer: bool,
}

/// A read of some bytes of a stream.
#[derive(Debug)]
pub(crate) struct Step {
    last: LogId,
    offset: u64,
    len: u64,
    result: OnceLock<Option<Bytes>>,
}

type SharedReader = Arc<Mutex<dyn FnMut(u64, u64) -> Option<Bytes> + Send>>;

/// A shared reader hides its type, because a node must stay `Sync` for a state machine that is not
/// `Send`.
#[derive(Clone)]
enum Held<S> {
    Own(Box<Reader<S>>),
    #[cfg_attr(
        not(feature = "driver"),
        expect(dead_code, reason = "only a driver has other threads")
    )]
    Shared(SharedReader),
}

impl<S> fmt::Debug for Held<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Reader")
    }
}

#[derive(Clone)]
struct Reader<S> {
    saving: Saving<S>,
    /// The record of the header.
    first: Bytes,
    /// The offsets of some later records.
    places: Vec<(u64, Next)>,
    /// The record that was made last, and the offset after it.
    record: Bytes,
    end: u64,
}

impl<S: StateMachine> Streams<S> {
    pub const NONE: Self = Self { counting: None, ready: Vec::new(), rests_until: LocalTime(0) };

    pub fn begin(&mut self, saving: Saving<S>, header: &SnapshotHeader) {
        let mut first = Vec::new();
        put_record(&header.encode(), &mut first);
        let (end, first) = (first.len() as u64, Bytes::from(first));
        let reader = Reader {
            places: vec![(end, saving.next.clone())],
            saving,
            record: first.clone(),
            first,
            end,
        };

        self.count_on(Stream {
            last: header.last,
            reader: Held::Own(reader.into()),
            bytes: 0,
            used_at: None,
            stays_ns: IDLE_NS,
            is_on_offer: true,
        });
    }

    fn count_on(&mut self, stream: Stream<S>) {
        let step = stream.step(stream.bytes, STEP_BYTES);
        self.counting = Some((stream, step));
    }

    pub const fn is_empty(&self) -> bool {
        self.counting.is_none() && self.ready.is_empty()
    }

    /// The last entry of the stream that is being counted, its bytes so far, and its next step.
    pub const fn counting(&self) -> Option<(LogId, u64, &Arc<Step>)> {
        if let Some((stream, step)) = &self.counting {
            Some((stream.last, stream.bytes, step))
        } else {
            None
        }
    }

    /// Takes that step. At the end it returns the stream's last entry, or an error if the state
    /// machine has refused a part.
    pub fn count(&mut self) -> Option<Result<LogId, ()>> {
        let (mut stream, step) = self.counting.take()?;
        let Some(bytes) = stream.take(&step) else { return Some(Err(())) };
        stream.bytes += bytes.len() as u64;
        if bytes.len() as u64 == STEP_BYTES {
            self.count_on(stream);
            return None;
        }
        self.remove(stream.last);
        Some(Ok(self.ready.push_mut(stream).last))
    }

    /// The last entries and the lengths of the streams that can be read, the newest first.
    pub fn ready(&self) -> impl Iterator<Item = (LogId, u64)> + '_ {
        self.ready.iter().rev().map(|stream| (stream.last, stream.bytes))
    }

    pub fn on_offer(&self) -> impl Iterator<Item = LogId> + '_ {
        self.ready.iter().rev().filter(|stream| stream.is_on_offer).map(|stream| stream.last)
    }

    /// Offers a stream no more, and rests by its length. Returns false if there is no such stream.
    pub fn withdraw(&mut self, last: LogId, now: LocalTime) -> bool {
        let Some(stream) = self.ready.iter_mut().find(|stream| stream.last == last) else {
            return false;
        };
        (stream.is_on_offer, stream.stays_ns) = (false, DONE_NS);
        self.rests_until = now.plus_ns(REST_NS.max(stream.bytes.saturating_mul(REST_NS_PER_BYTE)));
        true
    }

    /// The step that reads some bytes of a stream, and the stream's length.
    pub fn read(&mut self, last: LogId, offset: u64, len: u64) -> Option<(Arc<Step>, u64)> {
        let stream = self.ready.iter_mut().find(|stream| stream.last == last)?;
        (stream.used_at, stream.stays_ns) =
            (None, if offset.saturating_add(len) < stream.bytes { IDLE_NS } else { DONE_NS });
        Some((stream.step(offset, len), stream.bytes))
    }

    /// Takes a step of [`Self::read`].
    pub fn take(&mut self, step: &Step) -> Option<Bytes> {
        self.ready.iter_mut().find(|stream| stream.last == step.last)?.take(step)
    }

    /// Returns a function that takes a step on any thread.
    #[cfg(feature = "driver")]
    pub fn lend(&mut self, step: Arc<Step>) -> Option<impl FnOnce() -> Option<Bytes> + use<S>>
    where
        S: Send + 'static,
    {
        let counted = self
            .counting
            .as_mut()
            .filter(|(_, next)| Arc::ptr_eq(next, &step))
            .map(|(stream, _)| stream);
        let held = &mut counted
            .or_else(|| self.ready.iter_mut().find(|stream| stream.last == step.last))?
            .reader;
        let shared: SharedReader =
            match std::mem::replace(held, Held::Shared(Arc::new(Mutex::new(|_, _| None)))) {
                Held::Own(mut reader) => {
                    Arc::new(Mutex::new(move |offset, len| reader.read(offset, len)))
                }
                Held::Shared(shared) => shared,
            };
        *held = Held::Shared(Arc::clone(&shared));
        Some(move || step.result.get_or_init(|| shared.lock().ok()?(step.offset, step.len)).clone())
    }

    pub fn remove(&mut self, last: LogId) {
        self.ready.retain(|stream| stream.last != last);
    }

    /// A follower may lose even the last part, and get it again only after a minute.
    pub fn remove_idle(
        &mut self,
        now: LocalTime,
        scale: Scale,
        is_sent: impl Fn(LogId) -> bool,
        is_held: impl Fn(LogId) -> bool,
    ) {
        self.ready.retain_mut(|it| {
            let stays_ns = if is_sent(it.last) { 4 * IDLE_NS } else { it.stays_ns };
            it.used_at.get_or_insert(now).is_within_ns(scale.ns(stays_ns), now) || is_held(it.last)
        });
    }

    pub const fn rest(&mut self, now: LocalTime) {
        self.rests_until = now.plus_ns(REST_NS);
    }

    pub fn rests(&self, now: LocalTime) -> bool {
        now < self.rests_until
    }
}

impl<S: StateMachine> Stream<S> {
    fn step(&self, offset: u64, len: u64) -> Arc<Step> {
        Arc::new(Step { last: self.last, offset, len, result: OnceLock::new() })
    }

    /// Reads, unless a driver has. The bytes are fewer at the end, and `None` if the state machine
    /// refuses a part or has panicked.
    fn take(&mut self, step: &Step) -> Option<Bytes> {
        let read = || match &mut self.reader {
            Held::Own(reader) => reader.read(step.offset, step.len),
            Held::Shared(shared) => shared.lock().ok()?(step.offset, step.len),
        };
        step.result.get_or_init(read).clone()
    }
}

impl<S: StateMachine> Reader<S> {
    fn advance(&mut self) -> Option<()> {
        if self.places.last().is_some_and(|(place, _)| place + STEP_BYTES <= self.end) {
            self.places.push((self.end, self.saving.next.clone()));
        }
        let ((first, rest), mut record) = (self.saving.next_pieces()?, Vec::new());
        put_record_of([&first, &rest], &mut record);
        (self.end, self.record) = (self.end + record.len() as u64, record.into());
        Some(())
    }

    fn read(&mut self, mut offset: u64, len: u64) -> Option<Bytes> {
        let (place, next) =
            &self.places[self.places.partition_point(|(place, _)| *place <= offset).max(1) - 1];
        if offset < self.end - self.record.len() as u64
            || *place > self.end
            || self.saving.has_failed()
        {
            self.record = if offset < *place { self.first.clone() } else { Bytes::new() };
            (self.end, self.saving.next) = (*place, next.clone());
        }

        let (mut bytes, goal) = (Vec::new(), offset.saturating_add(len));
        while offset < goal && (offset < self.end || self.advance().is_some()) {
            let (begin, stop) = (self.end - self.record.len() as u64, goal.min(self.end));
            if offset < stop {
                bytes.extend_from_slice(
                    &self.record[usize::try_from(offset - begin).ok()?
                        ..usize::try_from(stop - begin).ok()?],
                );
                offset = stop;
            }
        }
        (!self.saving.has_failed()).then(|| bytes.into())
    }
}
