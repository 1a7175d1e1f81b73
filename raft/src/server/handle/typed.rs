//! The adapter that turns a state machine with types into one of bytes.
//!
//! ```text
//!  a command or query:   4 bytes CRC-32C of the name | 4 bytes version | the value in CBOR
//!  an answer:            0 | the value in CBOR,  or  1 | the reason why there is none
//!  a snapshot:           a first part with that beginning and 8 bytes of digest; further parts with the state in CBOR
//!  one in pieces:        the same first part and a byte 1; each further part is one piece in CBOR
//! ```
//!
//! Numbers are little-endian. Commands and snapshots stay on disks, so this layout never changes.
//!
//! The state is encoded in [`StateMachine::view`] and decoded at its first use, and a replaced state is dropped by its successor.
//! All of that happens on the thread of the state machine, so a large state costs no leadership. Pieces are small, so
//! each is encoded or decoded when its part is due.

use std::cell::OnceCell;
use std::sync::{Arc, Mutex, OnceLock};

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::type_name::name_of;
use super::{Machine, Raft, Replicated};
use crate::applier::snapshot::{PART_BYTES, Part, RestoreError};
use crate::applier::{Applying, StateMachine};
use crate::checksum::{crc32c, crc32c_append};
use crate::server::cluster::Failure;
use crate::server::env::Env;
use crate::server::tasks::lock;

/// A state of at most this length is decoded again before it becomes a snapshot.
const CHECKED_BYTES_MAX: usize = 1 << 20;

impl<M: Machine> Replicated for M {
    type Command = M::Command;
    type Answer = M::Answer;
    type State = M;
    type Inner = Typed<M>;

    fn encode(command: M::Command) -> Result<Bytes, Failure> {
        let bytes = encode(&command, stamp::<M>(M::version_of(&command)));
        bytes.map(Bytes::from).map_err(|why| Failure::Invalid(format!("the command cannot be encoded: {why}")))
    }

    fn can_read(command: &[u8]) -> bool {
        read_command::<M>(command).is_ok()
    }

    fn decode(answer: Bytes) -> Result<M::Answer, String> {
        match answer.split_first() {
            Some((0, value)) => decode(value).map_err(|why| format!("its answer cannot be decoded: {why}")),
            Some((1, why)) => Err(String::from_utf8_lossy(why).into_owned()),
            _ => Err(format!("found an answer of another state machine, expected one of {}", name_of::<M>())),
        }
    }

    fn state(inner: &Typed<M>) -> Option<&M> {
        inner.state()
    }

    fn tend<E: Env>(raft: Raft<M, E>) -> impl Future<Output = ()> + Send {
        <M as Machine>::tend(raft)
    }
}

/// A [`Machine`] as a [`StateMachine`].
pub struct Typed<M> {
    /// Empty until the first use.
    state: OnceCell<M>,
    /// The state in CBOR, in a view and behind a restore.
    encoded: Vec<u8>,
    /// The state in pieces, in a view. The lock only makes them `Sync`.
    pieces: Option<Arc<Mutex<Vec<M>>>>,
    /// The form of the snapshot whose first part was restored.
    restoring: Option<Form>,
    /// A hash of all answers so far.
    digest: u64,
    shared: Arc<Shared<M>>,
}

#[derive(Clone, Copy)]
enum Form {
    Whole,
    Pieces,
}

/// The data that all copies of one member's state machine share.
struct Shared<M> {
    failure: OnceLock<String>,
    /// States that were replaced under the node's lock. A large one takes long to drop.
    replaced: Mutex<Vec<M>>,
}

impl<M> Drop for Typed<M> {
    fn drop(&mut self) {
        lock(&self.shared.replaced).extend(self.state.take());
    }
}

impl<M: Machine> Clone for Typed<M> {
    fn clone(&self) -> Self {
        // A restore may be under way, whose parts cannot be decoded yet.
        let mut copy = if self.state.get().is_some() { self.view() } else { self.fresh() };
        if self.state.get().is_none() {
            (copy.encoded, copy.pieces, copy.digest) = (self.encoded.clone(), self.pieces.clone(), self.digest);
        }
        copy.restoring = self.restoring;
        copy
    }
}

impl<M: Machine> Default for Typed<M> {
    fn default() -> Self {
        Self::sharing(Arc::new(Shared { failure: OnceLock::new(), replaced: Mutex::default() }))
    }
}

impl<M: Machine> Typed<M> {
    /// The name that folders and clusters keep.
    #[must_use]
    pub fn name() -> &'static str {
        name_of::<M>()
    }

    const fn sharing(shared: Arc<Shared<M>>) -> Self {
        Self { state: OnceCell::new(), encoded: Vec::new(), pieces: None, restoring: None, digest: 0, shared }
    }

    fn fail(&self, why: String) {
        // The first reason stays.
        drop(self.shared.failure.set(why));
    }

    fn fail_to_decode(&self, why: &str) {
        self.fail(format!(
            "found a snapshot that {} cannot decode ({why}); expected a type that still reads its older states, \
             for example by `#[serde(default)]` on new fields",
            name_of::<M>()
        ));
    }

    /// Adds a piece of a snapshot to the state.
    fn restore_piece(&mut self, part: &[u8]) -> Result<(), RestoreError> {
        // `state` would drop replaced states, and the node's lock is held.
        if self.pieces.is_some() || !self.encoded.is_empty() {
            self.state();
        }
        let mut state = self.state.take().unwrap_or_default();
        let merged = decode(part).and_then(|piece| state.merge(piece));
        self.state = OnceCell::from(state);
        merged.inspect_err(|why| self.fail_to_decode(why)).map_err(RestoreError::new)
    }

    /// The state, which is decoded first if it comes from a snapshot. `None` after a failure.
    fn state(&self) -> Option<&M> {
        let replaced = std::mem::take(&mut *lock(&self.shared.replaced));
        drop(replaced);
        if self.state.get().is_none() && self.failure().is_none() {
            let state = match &self.pieces {
                Some(pieces) => lock(pieces)
                    .iter()
                    .try_fold(M::default(), |mut state, piece| state.merge(decode(&encode(piece, Vec::new())?)?).map(|()| state)),
                None if self.encoded.is_empty() => Ok(M::default()),
                None => decode(&self.encoded),
            };
            match state {
                Ok(state) => drop(self.state.set(state)),
                Err(why) => self.fail_to_decode(&why),
            }
        }
        self.state.get().filter(|_| self.failure().is_none())
    }
}

impl<M: Machine> StateMachine for Typed<M> {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        self.apply_at(&Applying::default(), command)
    }

    fn apply_at(&mut self, at: &Applying, command: &[u8]) -> Bytes {
        // The leader has read the command before it wrote it, so other members carry it out. To skip it would diverge from them.
        let command =
            read_command::<M>(command).map_err(|why| self.fail(format!("entry {}: {why}; upgrade this member", at.index)));
        let (Ok(command), true) = (command, self.state().is_some()) else { return Bytes::new() };
        (self.encoded, self.pieces) = (Vec::new(), None);
        let answer = self.state.get_mut().map(|state| answer(&state.apply(command, at))).unwrap_or_default();
        let [a, b, c, d, ..] = self.digest.to_le_bytes();
        self.digest = self.digest << 32 | u64::from(crc32c_append(u32::from_le_bytes([a, b, c, d]), &answer));
        answer
    }

    fn failure(&self) -> Option<&str> {
        self.shared.failure.get().map(String::as_str)
    }

    fn query(&self, query: &[u8]) -> Bytes {
        match (read_command::<M>(query), self.state()) {
            (Err(why), _) => no_answer(&why),
            (Ok(query), state) => state.and_then(|state| state.query(query)).map_or_else(
                || {
                    no_answer(&format!(
                        "found no answer in `Machine::query` of {}, expected a command that it answers",
                        name_of::<M>()
                    ))
                },
                |value| answer(&value),
            ),
        }
    }

    fn digest(&self) -> u64 {
        self.digest
    }

    fn view(&self) -> Self {
        let mut view = self.fresh();
        view.digest = self.digest;
        let Some(state) = self.state() else { return view };
        let (pieces, whole) = (state.pieces(), |bytes: Vec<u8>| match bytes.len() {
            ..=CHECKED_BYTES_MAX => decode::<M>(&bytes).map(|_| bytes),
            _ => Ok(bytes),
        });
        let made = match pieces.first() {
            None => encode(state, Vec::new()).and_then(whole).map(|bytes| view.encoded = bytes),
            Some(first) => encode(first, Vec::new())
                .and_then(|bytes| M::default().merge(decode(&bytes)?))
                .map(|()| view.pieces = Some(Arc::new(Mutex::new(pieces)))),
        };
        if let Err(why) = made {
            // The view stays empty, so the node drops the snapshot and keeps its log.
            tracing::error!(target: "squall", "the state of {} cannot be encoded and decoded: {why}", name_of::<M>());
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
            let bytes = [&stamp::<M>(M::VERSION)[..], &self.digest.to_le_bytes(), form].concat().into();
            return Some(Part { bytes, next: cursor(0) });
        };
        let offset = usize::from_le_bytes(from.try_into().ok()?);
        if let Some(pieces) = self.pieces.as_deref().map(lock) {
            let bytes = encode(pieces.get(offset)?, Vec::new()).ok()?.into();
            return Some(Part { bytes, next: cursor(offset + 1).filter(|_| offset + 1 < pieces.len()) });
        }
        let part = self.encoded.get(offset..)?.chunks(PART_BYTES).next()?;
        let end = offset + part.len();
        Some(Part { bytes: Bytes::copy_from_slice(part), next: cursor(end).filter(|_| end < self.encoded.len()) })
    }

    fn restore(&mut self, part: &[u8]) -> Result<(), RestoreError> {
        match self.restoring {
            Some(Form::Whole) => self.encoded.extend_from_slice(part),
            Some(Form::Pieces) => self.restore_piece(part)?,
            None => {
                let first = open::<M>(part, "snapshot").and_then(|(_, rest)| match rest.split_first_chunk() {
                    Some((digest, [])) => Ok((*digest, Form::Whole)),
                    Some((digest, [1])) => Ok((*digest, Form::Pieces)),
                    _ => Err("found a damaged snapshot".to_owned()),
                });
                // The member halts. Otherwise it would take the snapshot for damaged, and remove it.
                let (digest, form) = first.inspect_err(|why| self.fail(why.clone())).map_err(RestoreError::new)?;
                (self.digest, self.restoring) = (u64::from_le_bytes(digest), Some(form));
            }
        }
        Ok(())
    }
}

/// The beginning of a command or a snapshot.
fn stamp<M: Machine>(version: u32) -> Vec<u8> {
    [crc32c(name_of::<M>().as_bytes()).to_le_bytes(), version.to_le_bytes()].concat()
}

/// Checks that beginning, and returns the version and the rest.
fn open<'a, M: Machine>(bytes: &'a [u8], what: &str) -> Result<(u32, &'a [u8]), String> {
    let name = name_of::<M>();
    let rest = bytes.strip_prefix(&crc32c(name.as_bytes()).to_le_bytes()).and_then(<[u8]>::split_first_chunk);
    match rest.map(|(version, rest)| (u32::from_le_bytes(*version), rest)) {
        None => Err(format!("found a {what} of another state machine, expected one of {name}")),
        Some((version, _)) if version > M::VERSION => {
            Err(format!("found a {what} of version {version} of {name}, expected at most {}", M::VERSION))
        }
        Some(opened) => Ok(opened),
    }
}

fn read_command<M: Machine>(bytes: &[u8]) -> Result<M::Command, String> {
    let (version, value) = open::<M>(bytes, "command")?;
    let unreadable = |why: &str| format!("found a command that version {} of {} cannot read ({why})", M::VERSION, name_of::<M>());
    let command = decode(value).map_err(|why| unreadable(&why))?;
    // Serde skips fields that it does not know. They come from a newer release whose author forgot to raise the version.
    if version == M::VERSION && encode(&command, Vec::with_capacity(value.len())).is_ok_and(|again| again.len() < value.len()) {
        return Err(unreadable("it has unknown fields"));
    }
    Ok(command)
}

fn answer(value: &impl Serialize) -> Bytes {
    encode(value, vec![0]).map_or_else(|why| no_answer(&format!("its answer cannot be encoded: {why}")), Bytes::from)
}

fn no_answer(why: &str) -> Bytes {
    [&[1], why.as_bytes()].concat().into()
}

/// Appends a value to some bytes.
fn encode(value: &impl Serialize, mut bytes: Vec<u8>) -> Result<Vec<u8>, String> {
    match ciborium::into_writer(value, &mut bytes) {
        Ok(()) => Ok(bytes),
        Err(ciborium::ser::Error::Value(why)) => Err(why),
        Err(ciborium::ser::Error::Io(why)) => Err(why.to_string()),
    }
}

fn decode<T: DeserializeOwned>(mut bytes: &[u8]) -> Result<T, String> {
    use ciborium::de::Error;
    match ciborium::from_reader(&mut bytes) {
        Ok(value) if bytes.is_empty() => Ok(value),
        Err(Error::Semantic(_, why)) => Err(why),
        Err(Error::RecursionLimitExceeded) => Err("it is nested too deeply".to_owned()),
        Ok(_) | Err(Error::Io(_) | Error::Syntax(_)) => Err("it is not one value in CBOR".to_owned()),
    }
}
