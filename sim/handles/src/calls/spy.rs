//! A state machine around a member's own one. It reports each command that takes effect, whoever
//! has sent it.

use bytes::Bytes;
use squall_raft::applier::erased::AnyMachine;
use squall_raft::applier::snapshot::{Part, RestoreError};
use squall_raft::{Applying, LogIndex, StateMachine};

use super::Report;
use super::reports::Effected;
use crate::host::Sim;
use crate::scenario::Defect;
use crate::store;

#[derive(Clone)]
pub struct Spy {
    inner: AnyMachine,
    env: Sim,
}

impl Spy {
    pub fn around(inner: AnyMachine, env: Sim) -> AnyMachine {
        AnyMachine::new(Self { inner, env })
    }
}

/// Passes on methods that change nothing.
macro_rules! passed {
    ($($name:ident($($argument:ident: $type:ty)?) -> $result:ty;)*) => {
        $(fn $name(&self, $($argument: $type)?) -> $result { self.inner.$name($($argument)?) })*
    };
}

#[deny(
    clippy::missing_trait_methods,
    reason = "a default would hide the method of the state machine inside"
)]
impl StateMachine for Spy {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        self.inner.apply(command)
    }

    fn apply_at(&mut self, at: &Applying, command: &[u8]) -> Bytes {
        let answer = self
            .inner
            .apply_at(at, store::spoil(&self.env, at, command).as_deref().unwrap_or(command));
        if self.failure().is_none() {
            let effected = Effected {
                at: *at,
                command: Bytes::copy_from_slice(command),
                answer: answer.clone(),
            };
            Report::Effected(Box::new(effected)).send(&self.env);
        }
        answer
    }

    fn restore(&mut self, part: &[u8]) -> Result<(), RestoreError> {
        self.inner.restore(part)
    }

    fn skip_parts(&mut self) -> Vec<u64> {
        self.inner.skip_parts()
    }

    fn persist(&mut self, note: &dyn Fn() -> Vec<u8>) {
        self.inner.persist(note);
    }

    fn view(&self) -> Self {
        Self { inner: self.inner.view(), env: self.env.clone() }
    }

    fn fresh(&self) -> Self {
        Self { inner: self.inner.fresh(), env: self.env.clone() }
    }

    fn is_quick(&self) -> bool {
        self.inner.is_quick() && self.env.allows_quick_commands()
    }

    /// Only work in the background can hang.
    fn has_slow_work(&self, until: LogIndex) -> bool {
        self.inner.has_slow_work(until) || self.env.has(Defect::Hangs)
    }

    fn wrapped(&self) -> Option<&AnyMachine> {
        Some(&self.inner)
    }

    passed! {
        failure() -> Option<&str>;
        query(query: &[u8]) -> Bytes;
        digest() -> u64;

        save(from: Option<&[u8]>) -> Option<Part>;
        persisted() -> Option<Bytes>;
        has_light_snapshots() -> bool;
        wants_snapshot() -> bool;
        streams_snapshots() -> bool;
        after_restore(epoch: &squall_raft::Epoch) -> Option<Bytes>;
    }
}
