//! A user's state machine with files of its own, on a [`Volume`].
//!
//! A clone of such a state machine is only another handle, but a copy of a node must be
//! independent. So a copy opens the same files that the original has opened, and repeats its calls.

use std::cell::OnceCell;
use std::sync::Arc;

use bytes::Bytes;
use squall_raft::applier::erased::AnyMachine;
use squall_raft::applier::snapshot::{Part, RestoreError};
use squall_raft::{Applying, StateMachine};

use super::typed::Code;
use crate::disk::Volume;

pub(super) struct Database {
    code: Arc<dyn Code>,
    /// The files before the start. Nobody writes them.
    image: Volume,
    calls: Vec<Call>,
    /// The state machine and its files. Most copies are never used, so it is opened at the first
    /// use.
    opened: OnceCell<(AnyMachine, Volume)>,
}

/// A call that changes a state machine, or makes another one of it.
#[derive(Clone)]
enum Call {
    Apply(Applying, Bytes),
    Restore(Bytes),
    Persist(Bytes),
    View,
    Fresh,
}

impl Database {
    pub const fn on(code: Arc<dyn Code>, image: Volume) -> Self {
        Self { code, image, calls: Vec::new(), opened: OnceCell::new() }
    }

    fn opened(&self) -> &(AnyMachine, Volume) {
        self.opened.get_or_init(|| {
            let volume = self.image.after_kill();
            let mut machine = self.code.replica(volume.clone());
            for call in &self.calls {
                match call {
                    Call::Apply(at, command) => drop(machine.apply_at(at, command)),
                    Call::Restore(part) => drop(machine.restore(part)),
                    Call::Persist(note) => machine.persist(&|| note.to_vec()),
                    Call::View => machine = machine.view(),
                    Call::Fresh => machine = machine.fresh(),
                }
            }
            (machine, volume)
        })
    }

    fn machine(&self) -> &AnyMachine {
        &self.opened().0
    }

    /// Notes a call, and returns the state machine that must carry it out.
    fn change(&mut self, call: Call) -> &mut AnyMachine {
        self.opened();
        self.calls.push(call);
        &mut self.opened.get_mut().expect("it was just opened").0
    }

    /// Another state machine on the same files, which a call has made.
    fn beside(&self, call: Call, machine: AnyMachine) -> Self {
        let (calls, opened) =
            ([&self.calls[..], &[call]].concat(), (machine, self.opened().1.clone()).into());
        Self { calls, opened, ..Self::on(Arc::clone(&self.code), self.image.clone()) }
    }

    /// As [`Subject::after_crash`](crate::Subject::after_crash).
    pub fn after_crash(&self) -> Option<AnyMachine> {
        self.persisted()?;
        let image = self.opened().1.after_power_loss(self.digest() ^ self.calls.len() as u64);
        Some(AnyMachine::new(Self::on(Arc::clone(&self.code), image)))
    }
}

impl Clone for Database {
    fn clone(&self) -> Self {
        Self { calls: self.calls.clone(), ..Self::on(Arc::clone(&self.code), self.image.clone()) }
    }
}

impl StateMachine for Database {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        self.apply_at(&Applying::default(), command)
    }

    fn apply_at(&mut self, at: &Applying, command: &[u8]) -> Bytes {
        self.change(Call::Apply(*at, Bytes::copy_from_slice(command))).apply_at(at, command)
    }

    fn query(&self, query: &[u8]) -> Bytes {
        self.machine().query(query)
    }

    fn failure(&self) -> Option<&str> {
        self.machine().failure()
    }

    fn digest(&self) -> u64 {
        self.machine().digest()
    }

    fn save(&self, from: Option<&[u8]>) -> Option<Part> {
        self.machine().save(from)
    }

    fn restore(&mut self, part: &[u8]) -> Result<(), RestoreError> {
        self.change(Call::Restore(Bytes::copy_from_slice(part))).restore(part)
    }

    fn persist(&mut self, note: &dyn Fn() -> Vec<u8>) {
        self.change(Call::Persist(note().into())).persist(note);
    }

    fn persisted(&self) -> Option<Bytes> {
        self.machine().persisted()
    }

    fn has_light_snapshots(&self) -> bool {
        self.machine().has_light_snapshots()
    }

    fn wants_snapshot(&self) -> bool {
        self.machine().wants_snapshot()
    }

    fn view(&self) -> Self {
        self.beside(Call::View, self.machine().view())
    }

    fn fresh(&self) -> Self {
        self.beside(Call::Fresh, self.machine().fresh())
    }
}
