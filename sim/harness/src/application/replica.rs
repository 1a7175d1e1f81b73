//! A user's state machine in a node.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use squall_raft::Applying;
use squall_raft::applier::StateMachine;
use squall_raft::applier::erased::AnyMachine;
use squall_raft::applier::snapshot::{Part, RestoreError};

use super::comparison::{Comparison, Sample};
use super::deployed::Deployed;
use super::lock;
use super::trial::Trial;
use super::typed::place;
use crate::handle::host::Sim;
use crate::run::record::logs::Origin;
use crate::runner::panics;

const MILLION: u64 = 1_000_000;

/// The state machine of a node: the adapter that a handle uses in production, around the user's
/// type.
pub(super) struct Replica {
    pub inner: AnyMachine,
    pub trial: Arc<Trial>,
    pub place: Place,
    /// As in [`Subject::refusing_snapshots`](crate::run::subject::Subject::refusing_snapshots).
    pub refused_ppm: u64,
}

/// The kind of node that holds a replica.
#[derive(Clone)]
pub(super) enum Place {
    Bare(Arc<Mutex<Comparison>>),
    Handle(Deployed, Sim),
}

impl Replica {
    pub fn beside(&self, inner: AnyMachine) -> Self {
        Self {
            inner,
            trial: Arc::clone(&self.trial),
            place: self.place.clone(),
            refused_ppm: self.refused_ppm,
        }
    }

    /// Compares it with other replicas after a command. The trial keeps the words for a difference.
    pub fn differs(
        &self,
        others: &mut Comparison,
        is_old: bool,
        at: &Applying,
        (command, answer): (&[u8], &Bytes),
    ) -> bool {
        let (trial, node) = (&self.trial, Origin::present().unwrap_or_default().node);
        let code = &trial.app.version(is_old).code;
        let sample = || Sample {
            node,
            is_old,
            answer: code.decode(answer.clone(), false),
            state: code.state(&self.inner),
        };
        let difference = others.add(
            at,
            &|| trial.command_text(command),
            trial.guard.call("while its state is encoded", sample),
        );
        difference.map(|words| trial.difference.get_or_init(|| words)).is_some()
    }

    /// Ends the run where a server would halt.
    fn checked<T>(&self, result: T) -> T {
        self.inner.failure().map_or(result, |why| {
            panics::raise(format!("{} halts its member: {why}", self.trial.guard.name))
        })
    }
}

impl Clone for Replica {
    fn clone(&self) -> Self {
        self.beside(self.trial.guard.call("while its state is encoded", || self.inner.clone()))
    }
}

impl StateMachine for Replica {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        StateMachine::apply_at(self, &Applying::default(), command)
    }

    fn apply_at(&mut self, at: &Applying, command: &[u8]) -> Bytes {
        let at = &if matches!(self.place, Place::Bare(_)) { place(at.index) } else { *at };
        self.trial.note_applying(at, command);
        let answer = self.trial.guard.call("in `apply`", || self.inner.apply_at(at, command));
        match self.checked(&self.place) {
            Place::Handle(run, env) => run.applied(env, self, at, (command, &answer)),
            Place::Bare(others) if self.trial.is_thorough.load(Relaxed) => {
                _ = self.differs(&mut lock(others), false, at, (command, &answer))
            }
            Place::Bare(_) => {}
        }
        answer
    }

    fn query(&self, query: &[u8]) -> Bytes {
        self.checked(self.trial.guard.call("in `query`", || self.inner.query(query)))
    }

    fn digest(&self) -> u64 {
        self.inner.digest()
    }

    fn save(&self, from: Option<&[u8]>) -> Option<Part> {
        if self.refused_ppm == MILLION
            || from.is_some() && self.inner.digest() % MILLION < self.refused_ppm
        {
            return None;
        }
        let part = self.trial.guard.call("while a snapshot is saved", || self.inner.save(from));
        let is_excused =
            || matches!(&self.place, Place::Handle(run, env) if run.spoilt_volume(env));
        // A server would drop the snapshot, and its log would grow for ever.
        if let Some(why) = (part.is_none() && !is_excused())
            .then(|| self.trial.code().state_fault(&self.inner))
            .flatten()
        {
            panics::raise(format!("{} takes no snapshot: {why}", self.trial.guard.name));
        }
        part
    }

    fn restore(&mut self, part: &[u8]) -> Result<(), RestoreError> {
        self.trial.guard.call("while a snapshot is restored", || self.inner.restore(part))
    }

    fn persist(&mut self, note: &dyn Fn() -> Vec<u8>) {
        self.trial.guard.call("in `persist`", || self.inner.persist(note));
        self.checked(());
    }

    fn persisted(&self) -> Option<Bytes> {
        self.trial.guard.call("at its start", || self.inner.persisted())
    }

    fn has_light_snapshots(&self) -> bool {
        self.trial.guard.call("at its start", || self.inner.has_light_snapshots())
    }

    fn wants_snapshot(&self) -> bool {
        self.inner.wants_snapshot()
    }

    fn streams_snapshots(&self) -> bool {
        // The checks of bare nodes look for the file of each snapshot.
        matches!(self.place, Place::Handle(..)) && self.inner.streams_snapshots()
    }

    fn view(&self) -> Self {
        self.checked(
            self.beside(self.trial.guard.call("while its state is encoded", || self.inner.view())),
        )
    }

    fn wrapped(&self) -> Option<&AnyMachine> {
        Some(&self.inner)
    }

    fn fresh(&self) -> Self {
        self.beside(self.inner.fresh())
    }
}
