//! A bank with four accounts. `tests/storm.rs` puts it under the storm.

use serde::{Deserialize, Serialize};
use squall_raft::{Applying, Machine};

#[derive(Serialize, Deserialize)]
pub struct Bank {
    pub balances: [u64; 4],
}

impl Default for Bank {
    fn default() -> Self {
        Self { balances: [25; 4] }
    }
}

#[derive(Serialize, Deserialize)]
pub enum Command {
    Transfer { from: usize, to: usize, amount: u64 },
    Balance(usize),
}

#[derive(PartialEq, Serialize, Deserialize)]
pub enum Answer {
    Done,
    Balance(u64),
    Overdrawn,
    NoSuchAccount,
}

impl Machine for Bank {
    type Command = Command;
    type Answer = Answer;

    fn apply(&mut self, command: Command, _: &Applying) -> Answer {
        let Command::Transfer { from, to, amount } = command else {
            return self.query(command).unwrap_or(Answer::Done);
        };
        let (Some(&source), Some(&target)) = (self.balances.get(from), self.balances.get(to))
        else {
            return Answer::NoSuchAccount;
        };
        let Some(rest) = source.checked_sub(amount) else { return Answer::Overdrawn };
        self.balances[from] = rest;
        // The bug: the balance from above is stale if both accounts are the same.
        self.balances[to] = amount + if cfg!(feature = "bug") { target } else { self.balances[to] };
        Answer::Done
    }

    fn query(&self, query: Command) -> Option<Answer> {
        let Command::Balance(account) = query else { return None };
        Some(
            self.balances
                .get(account)
                .map_or(Answer::NoSuchAccount, |balance| Answer::Balance(*balance)),
        )
    }
}
