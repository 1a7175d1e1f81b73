//! The applier's state as the parts of a snapshot: the sessions first, then the state machine, then
//! the digest of both. A witness has no state, so its snapshot has a mark in place of both.
//!
//! Not here: the file that holds the parts (`store::snapshot`).

use std::mem;

use bytes::Bytes;
use thiserror::Error;

use super::session::Sessions;
use super::{Applier, StateMachine};
use crate::config::Limits;
use crate::digest::Digest;
use crate::store::snapshot::{RECORD_BYTES_MAX, SnapshotFault};
use crate::types::{Incarnation, LogIndex, SessionId};

/// The length at which a part of many small values ends.
pub const PART_BYTES: usize = 64 << 10;

const SESSIONS: u8 = 1;
const MACHINE: u8 = 2;
const DIGEST: u8 = 3;
const TIME: u8 = 4;
const WITNESS: u8 = 5;

/// Returns whether a part is the last one of a snapshot.
#[must_use]
#[doc(hidden)]
pub fn is_last(part: &[u8]) -> bool {
    part.first() == Some(&DIGEST)
}

/// Returns whether a part replaces a state that its member does not keep.
#[must_use]
#[doc(hidden)]
pub fn is_of_witness(part: &[u8]) -> bool {
    part.first() == Some(&WITNESS)
}

/// A part of a state machine's snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    /// The content, which only the state machine understands.
    pub bytes: Bytes,
    /// The place where the next part begins; `None` for the last one.
    pub next: Option<Bytes>,
}

/// The reason why a state machine could not read a part of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{0}")]
pub struct RestoreError(String);

impl RestoreError {
    /// An error with a text for operators.
    #[must_use]
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }
}

/// All parts but those of the state machine.
pub(super) fn engine_parts(sessions: &Sessions, digest: u64) -> Vec<Vec<u8>> {
    let mut parts = Vec::from_iter(part_of_time(sessions));
    let mut from = Some(SessionId(0));
    while let Some(first) = from {
        let part;
        (part, from) = part_of_sessions(sessions, first);
        parts.push(part);
    }
    parts.push(part_of_digest(digest));
    parts
}

/// Left out if the log's time never advanced, because older releases do not know it.
fn part_of_time(sessions: &Sessions) -> Option<Vec<u8>> {
    Some([&[TIME], &sessions.save_time()?[..]].concat())
}

/// Some sessions, and the first one of the next part.
fn part_of_sessions(sessions: &Sessions, from: SessionId) -> (Vec<u8>, Option<SessionId>) {
    let mut part = vec![SESSIONS];
    let rest = sessions.save(from, PART_BYTES, &mut part);
    (part, rest)
}

fn part_of_digest(digest: u64) -> Vec<u8> {
    [&[DIGEST], &digest.to_le_bytes()[..]].concat()
}

/// All parts of a snapshot for a member that is a witness since an incarnation.
#[must_use]
#[doc(hidden)]
pub fn parts_for_witness(applied: LogIndex, since: Incarnation) -> [Vec<u8>; 2] {
    [part_of_witness(since), part_of_digest(digest_of_witness(applied))]
}

fn part_of_witness(since: Incarnation) -> Vec<u8> {
    [&[WITNESS], &since.0.to_le_bytes()[..]].concat()
}

/// A witness has no state, so its digest covers only the index.
pub(super) fn digest_of_witness(applied: LogIndex) -> u64 {
    Digest::new(applied.0).value()
}

/// A point-in-time copy of an applier that becomes a snapshot, part by part.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Saving<S> {
    applier: Applier<S>,
    pub(crate) next: Next,
}

/// The place of a part in a snapshot.
#[derive(Clone, Debug)]
pub(crate) enum Next {
    Witness(Incarnation),
    Time,
    Sessions(SessionId),
    Machine(Option<Bytes>),
    Digest,
    Nothing,
    Failed,
}

impl<S: StateMachine> Saving<S> {
    /// Begins a snapshot of the present state. Returns `None` if the state machine has no
    /// snapshots.
    #[must_use]
    pub fn begin(applier: &Applier<S>) -> Option<Self> {
        if let Some(since) = applier.witness {
            return Some(Self { applier: applier.clone(), next: Next::Witness(since) });
        }
        applier.machine.save(None)?;
        Some(Self { applier: applier.view(), next: Next::Time })
    }

    /// The last entry that the snapshot covers.
    #[must_use]
    pub const fn index(&self) -> LogIndex {
        self.applier.applied
    }

    /// `SnapshotIndexTooHigh`: names the next entry, although the state does not cover it.
    #[cfg(feature = "mutants")]
    pub(crate) const fn name_next(&mut self) {
        self.applier.applied = self.applier.applied.next();
    }

    /// The next part; `None` after the last one.
    pub fn next_part(&mut self) -> Option<Vec<u8>> {
        self.next_pieces().map(|(mut first, rest)| {
            first.extend_from_slice(&rest);
            first
        })
    }

    /// Returns whether the state machine has refused a part, or a part is too long to be read. The
    /// parts then end early.
    #[must_use]
    pub const fn has_failed(&self) -> bool {
        matches!(self.next, Next::Failed)
    }

    fn fail<T>(&mut self) -> Option<T> {
        self.next = Next::Failed;
        None
    }

    /// The next part in two pieces, so that a long one is not copied.
    pub(crate) fn next_pieces(&mut self) -> Option<(Vec<u8>, Bytes)> {
        let short = |part| Some((part, Bytes::new()));
        if matches!(self.next, Next::Time) {
            self.next = Next::Sessions(SessionId(0));
            if let Some(time) = part_of_time(&self.applier.sessions) {
                return short(time);
            }
        }

        match mem::replace(&mut self.next, Next::Nothing) {
            Next::Time | Next::Nothing => None,
            Next::Failed => self.fail(),
            Next::Witness(since) => {
                self.next = Next::Digest;
                short(part_of_witness(since))
            }
            Next::Sessions(from) => {
                let (part, rest) = part_of_sessions(&self.applier.sessions, from);
                self.next = rest.map_or(Next::Machine(None), Next::Sessions);
                if part.len() > RECORD_BYTES_MAX { self.fail() } else { short(part) }
            }
            Next::Machine(from) => {
                let part = self
                    .applier
                    .machine
                    .save(from.as_deref())
                    .filter(|part| part.bytes.len() < RECORD_BYTES_MAX);
                let Some(Part { bytes, next }) = part else { return self.fail() };
                self.next = next.map_or(Next::Digest, |next| Next::Machine(Some(next)));
                Some((vec![MACHINE], bytes))
            }
            Next::Digest => short(part_of_digest(self.applier.digest())),
        }
    }
}

/// An applier that is made from the parts of a snapshot.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Restoring<S> {
    applier: Applier<S>,
    is_whole: bool,
}

impl<S: StateMachine> Restoring<S> {
    /// Begins with a state machine that has applied nothing. The snapshot covers all entries up to
    /// `index`.
    #[must_use]
    pub fn begin(machine: S, limits: &Limits, index: LogIndex) -> Self {
        Self {
            applier: Applier { applied: index, ..Applier::new(machine, limits) },
            is_whole: false,
        }
    }

    /// Takes the next part.
    ///
    /// # Errors
    /// If it cannot be read, or the state differs from the one that was saved.
    pub fn take(&mut self, part: &[u8]) -> Result<(), SnapshotFault> {
        let Some((kind, content)) = part.split_first().filter(|_| !self.is_whole) else {
            return Err(SnapshotFault::Damaged);
        };
        match *kind {
            SESSIONS => self.applier.sessions.restore(content).ok_or(SnapshotFault::Damaged),
            TIME => self.applier.sessions.restore_time(content).ok_or(SnapshotFault::Damaged),
            WITNESS => {
                self.applier.witness = Some(Incarnation(
                    content.try_into().map(u32::from_le_bytes).or(Err(SnapshotFault::Damaged))?,
                ));
                Ok(())
            }
            MACHINE => self
                .applier
                .machine
                .restore(content)
                .map_err(|error| SnapshotFault::Refused(error.to_string())),
            DIGEST => {
                let (found, expected) =
                    (self.applier.digest(), content.try_into().map(u64::from_le_bytes).ok());
                self.is_whole = expected == Some(found);
                if self.is_whole {
                    Ok(())
                } else {
                    Err(other_state(found, expected.unwrap_or_default()))
                }
            }
            _ => Err(SnapshotFault::Damaged),
        }
    }

    /// Skips the parts after `taken` that the state machine does not need. Returns their lengths,
    /// each with the byte of its kind.
    pub(crate) fn skip_after(&mut self, taken: &[u8]) -> impl Iterator<Item = u64> {
        let skipped = if taken.first() == Some(&MACHINE) {
            self.applier.machine.skip_parts()
        } else {
            Vec::new()
        };
        skipped.into_iter().map(|bytes| bytes.saturating_add(1))
    }

    /// Returns whether the last part was taken.
    #[must_use]
    pub const fn is_whole(&self) -> bool {
        self.is_whole
    }

    /// The restored applier.
    ///
    /// # Errors
    /// If a part is missing.
    pub fn finish(self) -> Result<Applier<S>, SnapshotFault> {
        if self.is_whole { Ok(self.applier) } else { Err(SnapshotFault::Damaged) }
    }
}

fn other_state(found: u64, expected: u64) -> SnapshotFault {
    SnapshotFault::Refused(format!(
        "found a restored state with the digest {found:016x}, expected {expected:016x}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::applier::command::Command;
    use crate::applier::kv::{Kv, Operation};
    use crate::entry::Payload;

    fn applier(keys: u64) -> Applier<Kv> {
        let mut applier = Applier::new(Kv::default(), &Limits::default());
        let mut index = 0;
        let mut apply = |command: Command| {
            index += 1;
            applier.apply(LogIndex(index), &Payload::Command(command.encode()));
            index
        };

        for _ in 0..3 {
            let session = SessionId(apply(Command::Register));
            for sequence in 1..=keys {
                let key = Bytes::copy_from_slice(&sequence.to_le_bytes());
                let command = Operation::Append { key, value: vec![7; 400].into() }.encode();
                apply(Command::Session {
                    session,
                    sequence,
                    first_outstanding: sequence.saturating_sub(2),
                    command,
                });
            }
            if keys > 0 {
                apply(Command::Time { passed_ns: keys, expiry_ns: 4 * keys });
            }
        }
        applier
    }

    fn restore(parts: &[Vec<u8>], index: LogIndex) -> Result<Applier<Kv>, SnapshotFault> {
        let mut restoring = Restoring::begin(Kv::default(), &Limits::default(), index);
        parts.iter().try_for_each(|part| restoring.take(part))?;
        restoring.finish()
    }

    fn parts(applier: &Applier<Kv>) -> Vec<Vec<u8>> {
        let mut saving = Saving::begin(applier).expect("it has snapshots");
        std::iter::from_fn(|| saving.next_part()).collect()
    }

    #[test]
    fn a_restored_applier_equals_the_one_that_was_saved() {
        for keys in [0, 1, 300] {
            let mut saved = applier(keys);
            let parts = parts(&saved);
            let mut restored = restore(&parts, saved.applied()).expect("intact");
            assert_eq!(restored.digest(), saved.digest());
            assert_eq!(restored.audit(), Ok(()));
            assert!(keys < 300 || parts.len() > 4, "a large state has several parts");
            let repeated = Command::Session {
                session: SessionId(1),
                sequence: keys,
                first_outstanding: 1,
                command: Bytes::new(),
            };
            let repeated = Payload::Command(repeated.encode());
            let next = saved.applied().next();
            assert_eq!(restored.apply(next, &repeated), saved.apply(next, &repeated));
        }
    }

    #[test]
    fn a_missing_or_repeated_part_is_refused() {
        let saved = applier(300);
        let parts = parts(&saved);
        for gone in 0..parts.len() {
            let rest: Vec<_> = parts
                .iter()
                .enumerate()
                .filter(|(at, _)| *at != gone)
                .map(|(_, part)| part.clone())
                .collect();
            assert!(restore(&rest, saved.applied()).is_err(), "without part {gone}");
        }
        let twice = [&parts[..], &parts[parts.len() - 1..]].concat();
        assert!(restore(&twice, saved.applied()).is_err());
        assert!(restore(&parts, saved.applied().next()).is_err(), "of another index");
    }
}
