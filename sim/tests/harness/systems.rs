//! Small state machines, each with one of the mistakes that users make.

use std::process::ExitCode;

use serde::{Deserialize, Serialize};
use squall_raft::{Applying, Machine};
use squall_sim::Storm;

/// Names the mistake, so that a test can fix it between two starts.
pub const MISTAKE: &str = "SQUALL_TEST_MISTAKE";

#[derive(Default, Serialize, Deserialize)]
struct Sum {
    sum: u64,
    /// The index of the last command.
    revision: u64,
    #[serde(skip)]
    unsaved: u64,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Add(u64),
    Reset,
    Get,
}

impl Machine for Sum {
    type Command = Command;
    type Answer = (u64, u64);

    #[expect(clippy::disallowed_types, reason = "these are the mistakes")]
    fn apply(&mut self, command: Command, at: &Applying) -> (u64, u64) {
        self.revision = at.index.0;
        self.unsaved += 1;
        match (command, mistake()) {
            (Command::Add(3), "wrong") => self.sum += 4,
            (Command::Add(3), "panic") => panic!("three is too much"),
            (Command::Add(3), "loop") => loop {
                std::thread::park();
            },
            (Command::Add(_), "clock") => {
                self.sum = std::time::UNIX_EPOCH.elapsed().expect("a clock").subsec_nanos().into()
            }
            (Command::Add(_), "map") => {
                self.sum = std::collections::HashMap::<u64, ()>::from_iter((0..99).map(|n| (n, ())))
                    .into_keys()
                    .take(9)
                    .sum()
            }
            (Command::Add(_), "unsaved") => self.sum = self.unsaved,
            (Command::Add(add), _) => self.sum += add,
            (Command::Reset, _) => self.sum = 0,
            (Command::Get, _) => {}
        }
        (self.sum, if mistake() == "wrong" { 0 } else { self.revision })
    }

    fn query(&self, query: Command) -> Option<(u64, u64)> {
        matches!(query, Command::Get)
            .then_some((self.sum, if mistake() == "wrong" { 0 } else { self.revision }))
    }
}

pub fn mistake() -> &'static str {
    static FOUND: std::sync::OnceLock<String> = std::sync::OnceLock::new();
    FOUND.get_or_init(|| std::env::var(MISTAKE).unwrap_or_default())
}

/// The `main` of a user's test target.
pub fn main(system: &str) -> ExitCode {
    let sum = Storm::<Sum>::new()
        .small_values()
        .mark("large", |_, (sum, _)| *sum > 5)
        .mark("huge", |_, (sum, _)| *sum > 1 << 40);
    let model = |sum: &mut u64, command| {
        match command {
            Command::Add(add) => *sum += add,
            Command::Reset => *sum = 0,
            Command::Get => {}
        }
        (*sum, 0)
    };

    match system {
        _ if system.starts_with("app") => crate::applications::main(system),
        "plain" => sum.main(),
        "model" => sum.model(0, model).main(),
        "invariant" => {
            let sum =
                sum.without("Reset").operation("Add", |draw| Command::Add(draw.between(1, 3) * 3));
            sum.invariant("a multiple of three", |state| state.sum.is_multiple_of(3)).main()
        }
        "lone" => squall_sim::protocol::main::<crate::protocols::Lone>("Lone", &[]),
        "raft" => squall_sim::protocol::main::<crate::raw_node::Node>("RawNode", &[]),
        "other" => sum.named("Other").main(),
        "misspelt" => sum.without("Rest").main(),
        "bytes" => {
            squall_sim::subject_main("Bytes", squall_sim::run::subject::KvSubject, &["single-node"])
        }
        other => crate::any_protocol::main(other).unwrap_or_else(|| crate::drawing::main(other)),
    }
}
