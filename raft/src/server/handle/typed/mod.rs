//! The adapter that turns a state machine with types into one of bytes.
//!
//! The state is encoded and decoded again in [`StateMachine::view`]. A restored state is decoded at
//! its first use, and a replaced state is dropped by its successor. All of that happens on the
//! thread of the state machine, so a large state costs no leadership. Pieces are small, so each is
//! encoded or decoded when its part is due.
//!
//! Read next: `layout` for the bytes, `pieces` for the check of pieces.

pub(super) mod calls;
pub(super) mod layout;
mod pieces;
pub(super) mod type_name;

use std::cell::{Cell, OnceCell};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::{Acquire, Release};
use std::sync::{Arc, Mutex, Once, OnceLock};

use bytes::Bytes;

use self::layout::{
    Decoded, admit_command, answer, no_answer, open, read_answer, read_command, retagged,
    split_version, stamp, to_first_format,
};
use self::pieces::{Pieces, Trust, merged};
use self::type_name::{former_name_of, name_of};
use super::encoding::depth::on_drop_stack;
use super::encoding::rescue::decode_state;
use super::encoding::{Format, encode, encode_checked, fingerprint};
use super::survey::{Board, Level, Sample, Surveyed};
use super::{Machine, Raft, Replicated, Space};
use crate::applier::snapshot::{PART_BYTES, Part, RestoreError};
use crate::applier::{Applying, Epoch, StateMachine};
use crate::checksum::crc32c_append;
use crate::server::TooNew;
use crate::server::cluster::Failure;
use crate::server::env::Env;
use crate::server::env::tasks::lock;
use crate::types::LogIndex;

/// Commands wait for the fingerprint of a state with this many pieces. That also covers data that
/// the pieces lack by mistake.
const FEW_PIECES: usize = 64;

// `#[inline(never)]` lets other crates reuse the code of the crate that defines the state machine.
impl<M: Machine> Replicated for M {
    type Command = M::Command;
    type Answer = M::Answer;
    type State = M;
    type Inner = Typed<M>;

    #[inline(never)]
    fn encode(command: M::Command) -> Result<Bytes, Failure> {
        let bytes = encode(&command, stamp(Typed::<M>::name(), M::version_of(&command)));
        bytes
            .map(Bytes::from)
            .map_err(|why| Failure::Invalid(format!("the command cannot be encoded: {why}")))
    }

    fn can_read(command: &[u8]) -> bool {
        admit_command::<M>(command).is_ok()
    }

    #[inline(never)]
    fn decode(answer: Bytes) -> Result<M::Answer, String> {
        read_answer::<M>(&answer)
    }

    #[inline(never)]
    fn why_unreadable(command: &[u8]) -> Option<String> {
        admit_command::<M>(command).err()
    }

    fn former_name() -> Option<String> {
        former_name_of::<M>()
    }

    fn command(bytes: &[u8]) -> Option<M::Command> {
        read_command::<M>(bytes).ok().map(|decoded| decoded.command)
    }

    fn surveyed(inner: &Typed<M>) -> Option<&dyn Surveyed> {
        Some(inner)
    }

    fn state(inner: &Typed<M>) -> Option<&M> {
        inner.state()
    }

    fn space(inner: &Typed<M>) -> Option<Arc<dyn Space>> {
        inner.shared.space.clone()
    }

    fn tend<E: Env>(raft: Raft<M, E>) -> impl Future<Output = ()> + Send {
        <M as Machine>::tend(raft)
    }
}

/// A [`Machine`] as a [`StateMachine`].
pub struct Typed<M> {
    /// Empty until the first use.
    state: OnceCell<M>,
    /// The encoded state, in a view and after a restore.
    encoded: Vec<u8>,
    /// The state in pieces, in a view.
    pieces: Option<Arc<Pieces<M>>>,
    /// The form of the snapshot whose first part was restored.
    restoring: Option<Form>,
    /// A hash of all answers so far. Snapshots have it, and a simulator compares it. Members
    /// compare their states instead.
    digest: u64,
    /// An entry after which no command was applied, if one is known.
    unchanged_since: Cell<Option<LogIndex>>,
    /// True if the next view is for a backup only, so that no other member must read it.
    exports: Cell<bool>,
    shared: Arc<Shared<M>>,
}

#[derive(Clone, Copy)]
enum Form {
    Whole,
    Pieces,
}

/// The data that all copies of one member's state machine share.
struct Shared<M> {
    board: Arc<Board>,
    space: Option<Arc<dyn Space>>,
    trust: Arc<Mutex<Trust>>,
    failure: OnceLock<String>,
    /// The warning is logged once, because each piece of a snapshot may have the same unknown
    /// field.
    warning: Once,
    /// States that were replaced under the node's lock. A large one takes long to drop.
    replaced: Mutex<Vec<M>>,
    /// Spares each command that lock. It is set after a state was added.
    has_replaced: AtomicBool,
}

impl<M> Shared<M> {
    fn drop_replaced(&self) {
        if !self.has_replaced.load(Acquire) {
            return;
        }
        self.has_replaced.store(false, Release);
        let replaced = std::mem::take(&mut *lock(&self.replaced));
        if std::mem::needs_drop::<M>() && !replaced.is_empty() {
            on_drop_stack(|| drop(replaced));
        }
    }
}

impl<M> Drop for Shared<M> {
    fn drop(&mut self) {
        self.drop_replaced();
    }
}

impl<M> Drop for Typed<M> {
    fn drop(&mut self) {
        if let Some(state) = self.state.take() {
            lock(&self.shared.replaced).push(state);
            self.shared.has_replaced.store(true, Release);
        }
    }
}

impl<M: Machine> Clone for Typed<M> {
    fn clone(&self) -> Self {
        // A restore may be in flight, whose parts cannot be decoded yet.
        let mut copy = if self.state.get().is_some() { self.view() } else { self.fresh() };
        if self.state.get().is_none() {
            (copy.encoded, copy.pieces, copy.digest) =
                (self.encoded.clone(), self.pieces.clone(), self.digest);
        }
        copy.restoring = self.restoring;
        copy
    }
}

impl<M: Machine> Default for Typed<M> {
    #[inline(never)]
    fn default() -> Self {
        let level_of = |command: &[u8]| admit_command::<M>(command).ok();
        let board = Arc::new(Board::new(Self::name(), M::VERSION, level_of, to_first_format::<M>));
        Self::sharing(Arc::new(Shared {
            board,
            space: M::new_space(),
            trust: Arc::default(),
            failure: OnceLock::new(),
            warning: Once::new(),
            replaced: Mutex::default(),
            has_replaced: false.into(),
        }))
    }
}

impl<M: Machine> Typed<M> {
    /// The name that folders and clusters keep.
    #[must_use]
    pub fn name() -> &'static str {
        name_of::<M>()
    }

    const fn sharing(shared: Arc<Shared<M>>) -> Self {
        Self {
            state: OnceCell::new(),
            encoded: Vec::new(),
            pieces: None,
            restoring: None,
            digest: 0,
            unchanged_since: Cell::new(None),
            exports: Cell::new(false),
            shared,
        }
    }

    fn fail(&self, why: String) {
        // The first reason stays.
        drop(self.shared.failure.set(why));
    }

    #[cold]
    fn fail_to_read(&self, kind: TooNew, bytes: &[u8], why: String) {
        if split_version::<M>(bytes).is_some_and(|(version, _)| version > M::VERSION) {
            _ = self.shared.board.too_new.set(kind);
        }
        self.fail(why);
    }

    fn fail_to_decode(&self, why: &str) {
        self.fail(format!(
            "found a snapshot that {} cannot decode ({why}); expected a type that still reads its \
             older states, for example by `#[serde(default)]` on new fields",
            name_of::<M>()
        ));
    }

    fn decode(&self, bytes: &[u8]) -> Result<M, String> {
        decode_state(bytes, &|field| {
            warn_of_dropped_field(&self.shared.warning, Self::name(), field)
        })
    }

    /// Adds a piece of a snapshot to the state.
    fn restore_piece(&mut self, part: &[u8]) -> Result<(), RestoreError> {
        // `state` would drop replaced states, and the node's lock is held.
        if self.pieces.is_some() || !self.encoded.is_empty() {
            self.state();
        }
        let mut state = self.state.take().unwrap_or_default();
        let merged = self.decode(part).and_then(|piece| state.merge(piece));
        self.state = OnceCell::from(state);
        merged.inspect_err(|why| self.fail_to_decode(why)).map_err(RestoreError::new)
    }

    /// The state, which is decoded first if it comes from a snapshot. `None` after a failure.
    #[inline(never)]
    fn state(&self) -> Option<&M> {
        self.shared.drop_replaced();
        if self.state.get().is_none() && self.failure().is_none() {
            let state = match &self.pieces {
                Some(pieces) => pieces.state(),
                None if self.encoded.is_empty() => Ok(M::default()),
                None => self.decode(&self.encoded),
            };
            match state {
                Ok(state) => drop(self.state.set(state)),
                Err(why) => self.fail_to_decode(&why),
            }
        }
        self.state.get().filter(|_| self.failure().is_none())
    }
}

/// A halt would refuse folders that earlier releases open, and the field may have been removed on
/// purpose.
#[cold]
fn warn_of_dropped_field(once: &Once, machine: &str, field: &[u8]) {
    once.call_once(|| {
        tracing::warn!(
            target: "squall",
            "found the field {:?} in a snapshot, which {machine} does not read, so its data is \
             dropped; if it was renamed, stop this member before its next snapshot, and add \
             `#[serde(alias)]`",
            String::from_utf8_lossy(field)
        );
    });
}

impl<M: Machine> StateMachine for Typed<M> {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        self.apply_at(&Applying::default(), command)
    }

    fn apply_at(&mut self, at: &Applying, command: &[u8]) -> Bytes {
        // The leader has read the command before it wrote it, so other members carry it out. To
        // skip it would diverge from them.
        let command = read_command::<M>(command).map_err(|why| {
            self.fail_to_read(
                TooNew::Command,
                command,
                format!("entry {}: {why}; upgrade this member", at.index),
            )
        });

        let (Ok(Decoded { command, level, .. }), true) = (command, self.state().is_some()) else {
            return Bytes::new();
        };
        (self.encoded, self.pieces) = (Vec::new(), None);
        self.shared.board.note_use(level);
        if let Some(due) = self.shared.board.sample_due().filter(|due| *due < at.index) {
            self.sample(due, LogIndex(at.index.0 - 1));
        }
        self.unchanged_since.set(Some(at.index));

        let at =
            at.with_version(if mutant!(OldCommandNewEffect) { M::VERSION } else { level.version });
        let answer = self
            .state
            .get_mut()
            .map(|state| answer::<M>(&state.apply(command, &at)))
            .unwrap_or_default();
        let [a, b, c, d, ..] = self.digest.to_le_bytes();
        self.digest =
            self.digest << 32 | u64::from(crc32c_append(u32::from_le_bytes([a, b, c, d]), &answer));
        answer
    }

    fn failure(&self) -> Option<&str> {
        self.shared.failure.get().map(String::as_str)
    }

    fn query(&self, query: &[u8]) -> Bytes {
        match (read_command::<M>(query), self.state()) {
            (Err(why), _) => self
                .shared
                .space
                .as_ref()
                .and_then(|space| space.query(query))
                .unwrap_or_else(|| no_answer(&why)),
            (Ok(query), state) => state.and_then(|state| state.query(query.command)).map_or_else(
                || {
                    no_answer(&format!(
                        "found no answer in `Machine::query` of {}, expected a command that it \
                         answers",
                        name_of::<M>()
                    ))
                },
                |value| answer::<M>(&value),
            ),
        }
    }

    fn is_quick(&self) -> bool {
        M::IS_QUICK
    }

    /// Decoding a state, dropping one and taking a fingerprint all grow with the state.
    fn has_slow_work(&self, until: LogIndex) -> bool {
        let is_sampled = |due| due < until && self.unchanged_since.get() <= Some(due);
        self.state.get().is_none()
            || self.shared.board.sample_due().is_some_and(is_sampled)
            || self.shared.has_replaced.load(Acquire)
            || !self.encoded.is_empty()
    }

    fn after_restore(&self, epoch: &Epoch) -> Option<Bytes> {
        let command = <M as Replicated>::encode(M::after_restore(epoch)?);
        let command = command.map_err(|why| self.fail(format!("after a restore: {why}"))).ok()?;
        Some(retagged(&command, self.shared.board.name_tag()))
    }

    fn digest(&self) -> u64 {
        self.digest
    }

    fn view(&self) -> Self {
        let (mut view, board) = (self.fresh(), &self.shared.board);
        view.digest = self.digest;
        let Some(state) = self.state() else { return view };

        // After a refusal the view stays empty, so the node drops the snapshot and keeps its log.
        if self.exports.take() {
            let _encoding = board.encoding();
            view.encoded = encode_checked(state, Vec::new()).unwrap_or_default();
        } else if board.allow_snapshot(Ok(Format::First)) {
            let _encoding = board.encoding();
            view.pieces = Pieces::of(state, &self.shared.trust, board).map(Arc::new);
            if let Some(pieces) = view.pieces.as_ref().map(Arc::downgrade) {
                board.order_check(Box::new(move || {
                    pieces.upgrade().iter().for_each(|pieces| drop(pieces.check()))
                }));
            } else {
                let bytes = encode_checked(state, Vec::new());
                if board.allow_snapshot(bytes.as_deref().map(Format::of)) {
                    view.encoded = bytes.unwrap_or_default();
                }
            }
        }
        view
    }

    fn fresh(&self) -> Self {
        Self::sharing(Arc::clone(&self.shared))
    }

    fn save(&self, from: Option<&[u8]>) -> Option<Part> {
        let cursor = |offset: usize| Some(Bytes::copy_from_slice(&offset.to_le_bytes()));
        let Some(from) = from else {
            let form: &[u8] = if self.pieces.is_some() { &[1] } else { &[] };
            let bytes = [
                &self.shared.board.name_tag()[..],
                &M::VERSION.to_le_bytes(),
                &self.digest.to_le_bytes(),
                form,
            ]
            .concat()
            .into();
            return Some(Part { bytes, next: cursor(0) });
        };

        let offset = usize::from_le_bytes(from.try_into().ok()?);
        if let Some(pieces) = &self.pieces {
            let piece = pieces.encode(offset);
            let is_allowed = self
                .shared
                .board
                .allow_snapshot(piece.as_ref().map(|(bytes, _)| Format::of(bytes)));
            let (bytes, has_next) = piece.ok().filter(|_| is_allowed)?;
            return Some(Part {
                bytes: bytes.into(),
                next: cursor(offset + 1).filter(|_| has_next),
            });
        }

        let part = self.encoded.get(offset..)?.chunks(PART_BYTES).next()?;
        let end = offset + part.len();
        Some(Part {
            bytes: Bytes::copy_from_slice(part),
            next: cursor(end).filter(|_| end < self.encoded.len()),
        })
    }

    fn restore(&mut self, part: &[u8]) -> Result<(), RestoreError> {
        if self.restoring.is_some() && self.encoded.is_empty() {
            self.shared.board.note_use(Level { version: 0, format: Format::of(part) });
        }
        match self.restoring {
            Some(Form::Whole) => self.encoded.extend_from_slice(part),
            Some(Form::Pieces) => self.restore_piece(part)?,
            None => {
                let first = open::<M>(part, "snapshot").and_then(|(version, rest)| {
                    match rest.split_first_chunk() {
                        Some((digest, [])) => Ok((version, *digest, Form::Whole)),
                        Some((digest, [1])) => Ok((version, *digest, Form::Pieces)),
                        _ => Err("found a damaged snapshot".to_owned()),
                    }
                });
                // The member halts. Otherwise it would take the snapshot for damaged, and remove
                // it.
                let (version, digest, form) = first
                    .inspect_err(|why| self.fail_to_read(TooNew::Snapshot, part, why.clone()))
                    .map_err(RestoreError::new)?;
                self.shared.board.note_use(Level { version, format: Format::First });
                (self.digest, self.restoring) = (u64::from_le_bytes(digest), Some(form));
            }
        }
        Ok(())
    }
}

impl<M: Machine> Surveyed for Typed<M> {
    fn board(&self) -> &Arc<Board> {
        &self.shared.board
    }

    fn prepare_export(&self) {
        self.exports.set(true);
    }

    fn sample(&self, at: LogIndex, applied: LogIndex) {
        let unchanged_since = self.unchanged_since.get().unwrap_or(applied);
        self.unchanged_since.set(Some(unchanged_since));
        let Some(state) = self.state().filter(|_| unchanged_since <= at) else { return };
        self.shared.board.offer_sample(at, &|| -> Sample {
            let pieces = state.pieces();
            if pieces.len() > FEW_PIECES {
                // Members may cut equal states into different pieces.
                return Box::new(|| on_drop_stack(|| fingerprint(&merged(pieces)?)));
            }
            let whole = if mutant!(AnswersCompared) { Ok(self.digest) } else { fingerprint(state) };
            Box::new(|| whole)
        });
    }
}
