//! The choices about a run that are no part of its plan.

use crate::arena::ArenaKind;

/// Options of a run. None of them changes the trace hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// Turns checkers and marks on.
    pub checks: bool,
    /// The maximum number of configurations that the linearizability checker may explore. The limit
    /// is lower if more than 64 operations are in flight on one key.
    pub search_max: u64,
    /// Keeps the clients' history as text, for
    /// [`Outcome::history`](super::finish::Outcome::history).
    pub history: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self { checks: true, search_max: 2_000_000, history: false }
    }
}

/// The settings for running a seed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct How {
    /// The arena.
    pub arena: ArenaKind,
    /// Checkers and limits.
    pub options: Options,
    /// Run the seed twice and compare, event by event if necessary.
    pub twice: bool,
    /// Give each run its own thread and a limit of wall time. Every arena except the world does
    /// this anyway.
    pub apart: bool,
    /// The mutant that is active in every node.
    #[cfg(feature = "mutants")]
    pub bug: Option<squall_raft::mutants::Mutant>,
}

impl How {
    /// True if each run has its own thread.
    pub(crate) const fn is_apart(self) -> bool {
        self.apart || !matches!(self.arena, ArenaKind::World)
    }
}
