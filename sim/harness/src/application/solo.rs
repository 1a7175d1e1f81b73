//! A copy of a user's state machine outside of any cluster. A panic is one of its answers.

use bytes::Bytes;
use squall_raft::applier::erased::AnyMachine;
use squall_raft::{Applying, StateMachine};

use super::typed::Code;
use crate::disk::Volume;
use crate::guard::Guard;

/// The bytes of an answer, or the message of a panic.
pub(super) type Answer = Result<Bytes, String>;

pub(super) struct Solo<'a> {
    code: &'a dyn Code,
    guard: &'a Guard,
    machine: AnyMachine,
}

impl<'a> Solo<'a> {
    pub fn new(code: &'a dyn Code, guard: &'a Guard) -> Self {
        Self { code, guard, machine: code.replica(Volume::new()) }
    }

    /// Applies a command at an entry, or else asks it as a query.
    pub fn call(&mut self, entry: Option<&Applying>, command: &[u8]) -> Answer {
        match entry {
            Some(at) => self.guard.attempt("in `apply`", || self.machine.apply_at(at, command)),
            None => self.guard.attempt("in `query`", || self.machine.query(command)),
        }
    }

    /// Sends a command as a client would. Returns `None` if the text is not a command.
    pub fn send(&mut self, command: &str, at: &Applying) -> Option<String> {
        let (bytes, is_query) =
            self.guard.attempt("in `query`", || self.code.encode(command)).ok()?.ok()?;
        let answer = self.call(Some(at).filter(|_| !is_query), &bytes);
        Some(self.text(&answer))
    }

    /// Encodes the state, and continues with the decoded one. A clone of a state machine with files
    /// would share them.
    pub fn reload(&mut self) {
        if !self.code.has_files()
            && let Ok(copy) =
                self.guard.attempt("while its state is encoded", || self.machine.clone())
        {
            self.machine = copy;
        }
    }

    pub fn text(&self, answer: &Answer) -> String {
        answer.clone().map_or_else(
            |panic| format!("a panic ({panic})"),
            |bytes| self.code.decode(bytes, true),
        )
    }

    /// The text of the state; empty if it has none.
    pub fn state(&self) -> String {
        self.code.state(&self.machine).unwrap_or_default()
    }
}
