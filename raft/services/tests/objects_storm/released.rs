//! A member of version 1. It refuses the commands, queries and snapshots of version 2, and has no
//! timers.

use serde::{Deserialize, Serialize};
use squall_raft::{Applying, Epoch, Machine};
use squall_services::objects::{Command, Objects, Op, Txn};

/// This key tells clients that a restore has begun no epoch.
pub const NO_EPOCH: &str = "restored by version 1";

#[derive(Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Released(Objects);

impl Machine for Released {
    type Command = Command;
    type Answer = <Objects as Machine>::Answer;

    fn apply(&mut self, command: Command, at: &Applying) -> Self::Answer {
        self.0.apply(command, at)
    }

    fn query(&self, query: Command) -> Option<Self::Answer> {
        self.0.query(query)
    }

    fn version_of(command: &Command) -> u32 {
        Objects::version_of(command)
    }

    fn pieces(&self) -> Vec<Self> {
        self.0.pieces().into_iter().map(Self).collect()
    }

    fn merge(&mut self, piece: Self) -> Result<(), String> {
        self.0.merge(piece.0)
    }

    fn after_restore(_: &Epoch) -> Option<Command> {
        Some(Command::Txn(Txn::new().then(Op::put(NO_EPOCH, ""))))
    }
}
