//! Client sessions and the user's state machine, advanced together, one entry at a time.
//!
//! A session makes a retried command take effect once (thesis, §6.3). Each command carries the
//! session's id and a sequence number. Answers are cached until the client says that it has them.
//! The cache is part of the replicated state, so every leader has it.
//! Not here: the commit rule (`core`). Read next: `session`, [`kv`].

#[doc(hidden)]
pub mod command;
#[doc(hidden)]
pub mod erased;
pub mod kv;
mod log_time;
#[cfg(feature = "mutants")]
mod mutants;
#[doc(hidden)]
pub mod session;
pub mod snapshot;

use std::time::Duration;

use bytes::Bytes;

use self::command::Command;
use self::session::{Admission, Sessions};
use self::snapshot::{Part, RestoreError};
use crate::config::Limits;
use crate::digest::Digest;
use crate::entry::Payload;
use crate::hash_encoding::Sink;
use crate::limit::{Bound, Limit};
use crate::types::{ClusterId, Incarnation, LogId, LogIndex, SessionId, Term};

/// A deterministic state machine whose commands, queries and answers are bytes.
///
/// All replicas apply the same commands in the same order and must come to the same
/// state: no clock, randomness or unordered map inside.
pub trait StateMachine: Clone {
    /// Applies a command and answers it. Bytes that are not a valid command must be answered too,
    /// because they are in the log and every replica applies them.
    fn apply(&mut self, command: &[u8]) -> Bytes;

    /// Like [`Self::apply`], for a state machine that needs the place of the command in the log.
    /// The node calls this one.
    #[inline]
    fn apply_at(&mut self, at: &Applying, command: &[u8]) -> Bytes {
        let _ = at;
        self.apply(command)
    }

    /// The reason why the state machine cannot continue, such as a command of a newer version or a
    /// database that has failed. A server then halts, and does not answer the command. The state
    /// machine must not change any more. The default is `None`.
    #[inline]
    fn failure(&self) -> Option<&str> {
        None
    }

    /// Answers a question without changing anything.
    fn query(&self, query: &[u8]) -> Bytes;

    /// A digest of the whole state, maintained incrementally, because the node asks for it after
    /// every entry.
    fn digest(&self) -> u64;

    /// Returns whether every command takes far less than a millisecond. A server then applies
    /// commands in the step that commits them, which saves two switches of threads for each batch.
    /// The default is false: commands may take seconds, and a thread applies them while the node
    /// continues.
    fn is_quick(&self) -> bool {
        false
    }

    /// Returns whether a [quick](Self::is_quick) state machine has slow work of its own to do with
    /// the entries up to this one. They are then applied in the background.
    #[doc(hidden)]
    fn has_slow_work(&self, _until: LogIndex) -> bool {
        false
    }

    /// A part of a snapshot of the present state. `from` is `None` for the first part, and then
    /// [`Part::next`] of the part before. The default is `None`: the state machine has no
    /// snapshots, so its node keeps the whole log.
    ///
    /// The node takes a [view](Self::view) first and asks that, while later commands are applied. A
    /// state that fits in memory twice can be one part. The node drops the snapshot if a later part
    /// is `None`, or if a part has 1 GiB or more.
    fn save(&self, from: Option<&[u8]>) -> Option<Part> {
        let _ = from;
        None
    }

    /// Adds a part of a snapshot to the state machine. All parts come in their order, to a
    /// [fresh](Self::fresh) state machine.
    ///
    /// # Errors
    /// If the part cannot be read. The node then drops the snapshot and continues as before.
    fn restore(&mut self, part: &[u8]) -> Result<(), RestoreError> {
        let _ = part;
        Err(RestoreError::new("this state machine has no snapshots"))
    }

    /// Counts the next parts of a snapshot as restored, if this member has their content already,
    /// and returns their exact lengths. The leader then does not send them. A follower that
    /// [streams snapshots](Self::streams_snapshots) asks after each part. The default skips
    /// nothing.
    fn skip_parts(&mut self) -> Vec<u64> {
        Vec::new()
    }

    /// A copy for a snapshot. Later commands must not change it. The default is a clone, which is
    /// wrong for a handle to a database: that returns a read transaction or the like.
    #[must_use]
    fn view(&self) -> Self {
        self.clone()
    }

    /// A state machine that has applied nothing. The node calls this on the one that it was started
    /// with. The default is a clone, which is wrong for a handle to a database that holds
    /// something: that returns another, empty one.
    #[must_use]
    fn fresh(&self) -> Self {
        self.clone()
    }

    /// Makes the state durable, together with a note, on a disk of the state machine's own.
    /// Commands that were applied later must be gone after a crash. From then on,
    /// [`Self::persisted`] returns the note, also on another state machine that is opened in the
    /// same place. A [fresh](Self::fresh) state machine replaces the former one.
    ///
    /// The default does nothing: the node then restores the state from a snapshot or from the log.
    fn persist(&mut self, note: &dyn Fn() -> Vec<u8>) {
        let _ = note;
    }

    /// The note of the last [`Self::persist`]. The node starts from there and applies the rest of
    /// the log.
    fn persisted(&self) -> Option<Bytes> {
        None
    }

    /// Returns whether the [persisted](Self::persist) state may replace a snapshot. A scheduled
    /// snapshot then copies nothing. The node [saves](Self::save) the state only if a follower
    /// needs it or an operator asks. The default is false.
    ///
    /// The database is then this member's only copy of the purged entries. If it is lost, the
    /// member needs a leader's snapshot.
    fn has_light_snapshots(&self) -> bool {
        false
    }

    /// Returns whether followers and backups may read a [view](Self::view) itself, so that a light
    /// snapshot never needs a file. The node then keeps a view for long, and [saves](Self::save)
    /// each part several times. It must get the same bytes each time. A [`Self::persist`] that has
    /// no effect only delays the purge of the log, and the log waits if it has no room for a
    /// segment. The default is false.
    fn streams_snapshots(&self) -> bool {
        false
    }

    /// The command by which this state machine learns of a restore. A handle applies it as
    /// `Machine::after_restore` says. The default is none.
    fn after_restore(&self, epoch: &Epoch) -> Option<Bytes> {
        let _ = epoch;
        None
    }

    /// Returns whether a snapshot should be taken ahead of the schedule, for example because
    /// [`Self::persist`] would free much space. The node asks after each entry. The default is
    /// false.
    #[inline]
    fn wants_snapshot(&self) -> bool {
        false
    }

    /// The state machine that this one only watches for a simulator. Reads of a handle look at that
    /// one.
    #[doc(hidden)]
    fn wrapped(&self) -> Option<&erased::AnyMachine> {
        None
    }
}

/// The place of a command in the log. It is the same at all members, and at each replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Applying {
    /// The index of its entry.
    pub index: LogIndex,
    /// The term of its entry.
    pub term: Term,
    /// The version that the command was written in, by `Machine::version_of` of its sender. A later
    /// release must give the command the effect that it had in that version. It is `u32::MAX` for
    /// commands of bytes, and by default.
    pub version: u32,
}

impl Default for Applying {
    fn default() -> Self {
        Self::new(LogIndex(0), Term(0))
    }
}

impl Applying {
    /// A place, for tests of a state machine.
    #[must_use]
    pub const fn new(index: LogIndex, term: Term) -> Self {
        Self { index, term, version: u32::MAX }
    }

    /// The same place, for a command that was written in this version.
    #[must_use]
    pub const fn with_version(self, version: u32) -> Self {
        Self { version, ..self }
    }
}

/// The beginning of a cluster that was restored from a backup, or revived from one member's folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Epoch {
    /// The new cluster. Each restore draws another id.
    pub cluster: ClusterId,
    /// The time since 1970 on the wall clock of its first member. It tells two restores of one
    /// backup apart.
    pub began: Duration,
}

impl Epoch {
    /// An epoch, for tests of a state machine.
    #[must_use]
    pub const fn new(cluster: ClusterId, began: Duration) -> Self {
        Self { cluster, began }
    }
}

/// The result of applying an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Outcome {
    /// No client waits for this entry.
    Internal,
    /// A session was opened.
    Registered {
        /// The new session's id.
        session: SessionId,
    },
    /// A command took effect.
    Applied {
        /// The session.
        session: SessionId,
        /// The command's sequence number.
        sequence: u64,
        /// The answer.
        output: Bytes,
    },
    /// A command had taken effect before. It gets the same answer again.
    Repeated {
        /// The session.
        session: SessionId,
        /// The command's sequence number.
        sequence: u64,
        /// The cached answer; `None` if the client had said that it needs it no more, or if the
        /// cache had no room for it.
        output: Option<Bytes>,
    },
    /// The session is unknown or has expired. It is unknown if the command ever took effect.
    SessionExpired {
        /// The session.
        session: SessionId,
        /// The command's sequence number.
        sequence: u64,
    },
}

/// Sessions and state machine at one applied index.
#[derive(Clone, Debug)]
pub struct Applier<S> {
    applied: LogIndex,
    sessions: Sessions,
    machine: S,
    /// The incarnation in which this member became a witness. Commands have no effect then.
    witness: Option<Incarnation>,
    /// The last entry that is not a command of this or an earlier release.
    unknown: Option<LogIndex>,
    /// The active mutant and the node's clock.
    #[cfg(feature = "mutants")]
    mutant: mutants::MutantState,
}

impl<S: StateMachine> Applier<S> {
    /// An applier that has applied nothing yet.
    #[must_use]
    pub fn new(machine: S, limits: &Limits) -> Self {
        Self {
            applied: LogIndex(0),
            sessions: Sessions::new(limits),
            machine,
            witness: None,
            unknown: None,
            #[cfg(feature = "mutants")]
            mutant: mutants::MutantState::default(),
        }
    }

    /// The applier of a [witness](crate::core::witness). It only counts the entries. The state
    /// machine stays as it is, and is neither asked nor saved.
    #[must_use]
    #[doc(hidden)]
    pub fn of_witness(machine: S, limits: &Limits, applied: LogIndex, since: Incarnation) -> Self {
        Self { applied, witness: Some(since), ..Self::new(machine, limits) }
    }

    /// The incarnation in which this member became a witness. It has no state since then.
    #[inline]
    #[must_use]
    pub const fn witness(&self) -> Option<Incarnation> {
        self.witness
    }

    /// Index of the last applied entry.
    #[must_use]
    pub const fn applied(&self) -> LogIndex {
        self.applied
    }

    /// The state machine as of [`Self::applied`].
    #[must_use]
    pub const fn machine(&self) -> &S {
        &self.machine
    }

    /// The number of times that each limit was hit since the start.
    #[must_use]
    pub const fn bound(&self) -> &Bound {
        self.sessions.bound()
    }

    /// The limit that has begun to bind since the last call, if any.
    #[doc(hidden)]
    pub const fn take_began(&mut self) -> Option<Limit> {
        self.sessions.take_began()
    }

    /// The number of sessions that have expired since the last call.
    #[doc(hidden)]
    pub const fn take_expired(&mut self) -> u64 {
        self.sessions.take_expired()
    }

    /// A copy for a snapshot.
    fn view(&self) -> Self {
        Self { machine: self.machine.view(), sessions: self.sessions.clone(), ..*self }
    }

    /// Lets the state machine persist its state, with a note of everything else that is replicated.
    pub(crate) fn persist(&mut self, note: impl Fn(&[Vec<u8>]) -> Vec<u8>) {
        if self.witness.is_some() {
            return;
        }
        let digest = self.digest();
        let Self { sessions, machine, .. } = self;
        machine.persist(&|| note(&snapshot::engine_parts(sessions, digest)));
    }

    /// Digest of everything replicated: index, sessions and state machine.
    #[must_use]
    pub fn digest(&self) -> u64 {
        if self.witness.is_some() {
            return snapshot::digest_of_witness(self.applied);
        }
        let mut digest = Digest::new(self.applied.0);
        digest.u64(self.sessions.digest());
        digest.u64(self.machine.digest());
        digest.value()
    }

    /// Returns whether there is an open session.
    #[must_use]
    pub fn has_sessions(&self) -> bool {
        !self.sessions.is_empty()
    }

    /// The time of the log, by which sessions expire.
    #[doc(hidden)]
    #[must_use]
    pub const fn log_time_ns(&self) -> u64 {
        self.sessions.time.now_ns()
    }

    /// Checks the sessions' counts and limits, and that each entry held a command. Its cost grows
    /// with each answer that the sessions hold.
    ///
    /// # Errors
    /// The first difference, in words.
    pub fn audit(&self) -> Result<(), String> {
        if let Some(index) = self.unknown {
            return Err(format!(
                "found bytes that are no command in entry {index}, expected one from this cluster"
            ));
        }
        self.sessions.audit()
    }

    /// Like [`Self::apply_entry`], for a caller that does not know the term. The state machine gets
    /// term 0.
    #[doc(hidden)]
    pub fn apply(&mut self, index: LogIndex, payload: &Payload) -> Outcome {
        self.apply_entry(LogId { term: Term(0), index }, payload)
    }

    /// Applies the next entry.
    ///
    /// # Panics
    /// If its index does not directly follow [`Self::applied`]: an entry would be skipped or
    /// repeated.
    #[doc(hidden)]
    pub fn apply_entry(&mut self, LogId { term, index }: LogId, payload: &Payload) -> Outcome {
        assert_eq!(index, self.applied.next(), "entries are applied one by one, in order");
        self.applied = index;
        match payload {
            Payload::Command(bytes) if self.witness.is_none() => {
                self.apply_command(Applying::new(index, term), bytes)
            }
            Payload::Command(_) | Payload::Noop | Payload::Configuration(_) => Outcome::Internal,
        }
    }

    fn apply_command(&mut self, at: Applying, bytes: &Bytes) -> Outcome {
        let index = at.index;
        match Command::decode(bytes) {
            Some(Command::Register) => {
                let session = SessionId(index.0);
                self.sessions.register(session);
                Outcome::Registered { session }
            }
            Some(Command::Session { session, sequence, first_outstanding, command }) => {
                let carry_out = || self.machine.apply_at(&at, command);
                match self.sessions.admit(index, session, sequence, first_outstanding, carry_out) {
                    Admission::New(output) => Outcome::Applied { session, sequence, output },
                    Admission::Repeated(output) => Outcome::Repeated { session, sequence, output },
                    Admission::Expired => Outcome::SessionExpired { session, sequence },
                }
            }
            Some(Command::Time { passed_ns, expiry_ns }) => {
                mutant!(self.mutant, ExpiryByLocalClock, passed_ns = self.mutant.own_passed_ns());
                mutant!(self.mutant, ExpiryKeepsSession, {
                    self.sessions.forget(index, passed_ns, expiry_ns);
                    return Outcome::Internal;
                });
                self.sessions.pass(index, passed_ns, expiry_ns);
                Outcome::Internal
            }
            // Only a faulty or foreign proposer can have written this entry. All replicas ignore
            // it.
            None => {
                self.unknown = Some(index);
                Outcome::Internal
            }
        }
    }
}
