//! The built-in state machine: a key-value store in two versions, which uses all that a [`Machine`]
//! offers.
//!
//! Version 2 charges more for a `Put`, and adds `Refund`. Each answer names the last command of its
//! state, so a stale one always shows.

use core::net::Ipv4Addr;
use std::any::Any;
use std::collections::BTreeMap;
use std::fmt;
use std::panic::resume_unwind;

use serde::{Deserialize, Serialize};
use squall_raft::hash_encoding::Sink as _;
use squall_raft::server::env::Env;
use squall_raft::{Applying, Consistency, Machine, Raft};

use crate::calls::Report;
use crate::entropy::v1::Fold;
use crate::host::Sim;
use crate::scenario::Defect;

/// The time between two looks of `tend`.
const TEND_NS: u64 = 200_000_000;

/// The lengths of long texts: above a buffer of the decoder, above a part of a snapshot, and above
/// the limit of a message.
const LONG_BYTES: [usize; 3] = [5 << 10, 70 << 10, 1_300 << 10];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verb {
    Get,
    Put,
    Append,
    Cas,
    Delete,
    /// Lowers the bill. It is new in version 2.
    Refund,
    /// Changes only the number of commands.
    Tick,
    /// Has a long answer, also as a query.
    Recite,
    /// Gives the state another length.
    Ballast,
    /// Has an answer that cannot be decoded, and panics as a query.
    Mumble,
    /// Cannot be decoded.
    Garble,
}

/// Values that formats tend to change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Odd {
    #[default]
    Plain,
    Maybe(Option<Option<()>>),
    Wide(i128),
    Tagged(Tagged),
    Deep(Box<Odd>),
    #[serde(skip_deserializing)]
    Unreadable,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type")]
pub enum Tagged {
    At { address: Ipv4Addr },
}

impl Odd {
    /// The value in the command with this id. So the judge knows it without the engine's decoder.
    pub fn of(id: u64) -> Self {
        match id % 256 {
            0..4 => Self::Maybe(Some(None)),
            4..8 => Self::Maybe(Some(Some(()))),
            8..12 => Self::Wide(i128::MIN + i128::from(id)),
            12..16 => Self::Tagged(Tagged::At { address: Ipv4Addr::LOCALHOST }),
            // It is rare, because each encoding and decoding maps a stack.
            16 if (id >> 8).is_multiple_of(8) => {
                (0..260).fold(Self::Plain, |inner, _| Self::Deep(Box::new(inner)))
            }
            _ => Self::Plain,
        }
    }
}

#[derive(Serialize, Deserialize)]
pub struct Command {
    /// It makes the command unique.
    pub id: u64,
    pub verb: Verb,
    pub version: u32,
    pub key: String,
    pub old: Option<String>,
    pub new: String,
    pub odd: Odd,
    /// Only a program with that defect sets it.
    pub flaw: Option<Defect>,
}

impl Command {
    pub fn new(id: u64, verb: Verb) -> Self {
        let odd = if verb == Verb::Garble { Odd::Unreadable } else { Odd::of(id) };
        Self {
            id,
            verb,
            version: 1 + u32::from(verb == Verb::Refund),
            key: String::new(),
            old: None,
            new: String::new(),
            odd,
            flaw: None,
        }
    }
}

/// The index of the state's last command, a value, whether the command has changed it, and the
/// command's odd value.
pub type Answer = (u64, Option<String>, bool, Odd);

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct State {
    values: BTreeMap<String, String>,
    last: u64,
    commands: u64,
    /// No answer has it, so only a comparison of states shows a wrong one.
    bill: u64,
    odd: Odd,
    ballast: String,
    /// The trace of a defect in the last command. No answer and no text has it.
    flaw: Odd,
}

impl State {
    /// Carries out a command with the effect that it has in a version.
    pub fn apply(&mut self, command: Command, index: u64, version: u32) -> Answer {
        (self.last, self.commands) = (index, self.commands + 1);
        self.flaw = command.flaw.map_or(Odd::Plain, |flaw| {
            if flaw == Defect::Unreadable { Odd::Unreadable } else { Odd::Maybe(None) }
        });
        if command.odd != Odd::Plain {
            self.odd = command.odd.clone();
        }

        let mut answer = self.answer(&command);
        let Command { id, verb, key, old, new, .. } = command;
        match verb {
            Verb::Put => {
                self.values.insert(key, new);
                self.bill += u64::from(version);
            }
            Verb::Append => self.values.entry(key).or_default().push_str(&new),
            Verb::Cas if self.values.get(&key) == old.as_ref() => {
                self.values.insert(key, new);
                answer.2 = true;
            }
            Verb::Delete => answer.2 = self.values.remove(&key).is_some(),
            Verb::Refund => self.bill = self.bill.saturating_sub(1),
            Verb::Ballast => self.ballast = ".".repeat(long_bytes(id)),
            Verb::Get | Verb::Cas | Verb::Tick | Verb::Recite | Verb::Mumble | Verb::Garble => {}
        }
        answer
    }

    pub fn has_flaw(&self) -> bool {
        self.flaw != Odd::Plain
    }

    pub fn answer(&self, command: &Command) -> Answer {
        let value = match command.verb {
            Verb::Get => self.values.get(&command.key).cloned(),
            Verb::Recite => Some(".".repeat(long_bytes(command.id))),
            _ => None,
        };
        (
            self.last,
            value,
            false,
            if command.verb == Verb::Mumble { Odd::Unreadable } else { command.odd.clone() },
        )
    }

    /// Half of all states have pieces. Some of those lose the bill, which a member must notice.
    fn pieces(&self) -> Vec<Self> {
        if self.commands.is_multiple_of(2) {
            return Vec::new();
        }
        let piece = |(key, value): (&String, &String)| {
            let mut piece = Self::default();
            piece.values.insert(key.clone(), value.clone());
            piece
        };
        let rest = Self {
            values: BTreeMap::new(),
            bill: if self.commands % 16 == 1 { 0 } else { self.bill },
            ..self.clone()
        };
        self.values.iter().map(piece).chain([rest]).collect()
    }

    fn merge(&mut self, piece: Self) {
        let before = std::mem::replace(self, piece);
        self.values.extend(before.values);
    }
}

/// The length of the text of a `Recite` or a `Ballast`.
pub fn long_bytes(id: u64) -> usize {
    LONG_BYTES[usize::from(id % 16 > 6) + usize::from(id % 16 > 12)]
}

/// The state machine of one version.
#[derive(Default, Serialize, Deserialize)]
pub struct Store<const VERSION: u32>(pub State);

impl<const VERSION: u32> Machine for Store<VERSION> {
    type Command = Command;
    type Answer = Answer;
    const VERSION: u32 = VERSION;
    const IS_QUICK: bool = true;

    fn apply(&mut self, command: Command, at: &Applying) -> Answer {
        self.0.apply(command, at.index.0, at.version.min(VERSION))
    }

    fn query(&self, query: Command) -> Option<Answer> {
        if query.verb == Verb::Mumble {
            resume_unwind(Box::new("the query mumbles"));
        }
        matches!(query.verb, Verb::Get | Verb::Recite).then(|| self.0.answer(&query))
    }

    fn version_of(command: &Command) -> u32 {
        command.version
    }

    fn pieces(&self) -> Vec<Self> {
        self.0.pieces().into_iter().map(Self).collect()
    }

    fn merge(&mut self, piece: Self) -> Result<(), String> {
        self.0.merge(piece.0);
        Ok(())
    }

    /// The leader ticks at each fourth number of commands, so an idle cluster comes to rest.
    async fn tend<E: Env>(raft: Raft<Self, E>) {
        let env = (raft.env() as &dyn Any)
            .downcast_ref::<Sim>()
            .expect("only the simulator starts this machine");
        loop {
            let look = raft.read_with(Consistency::Local, |store| store.0.commands % 4 == 1);
            let (is_due, panics) = (look.await.unwrap_or_default(), env.has(Defect::Tend));
            Report::Tends { panics }.send(env);
            if panics {
                resume_unwind(Box::new(super::PANIC));
            }
            if is_due && raft.status().is_leader() {
                _ = raft.apply(Command::new(env.entropy() | 255, Verb::Tick)).await;
            }
            env.sleep(TEND_NS).await;
        }
    }
}

/// A text, or its beginning and a hash if it is long.
pub struct Brief<'a>(pub &'a str);

impl fmt::Display for Brief<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(head) = self.0.get(..24).filter(|_| self.0.len() > 48) else {
            return f.write_str(self.0);
        };
        let mut fold = Fold::new();
        fold.bytes(self.0.as_bytes());
        write!(f, "{head}<{} bytes, {:x}>", self.0.len(), fold.value() >> 32)
    }
}

impl fmt::Display for Odd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Self::Plain {
            Ok(())
        } else {
            write!(f, " with {}", Brief(&format!("{self:?}")))
        }
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.verb)?;
        let words = [&self.key, self.old.as_deref().unwrap_or_default(), &self.new];
        words
            .into_iter()
            .filter(|word| !word.is_empty())
            .try_for_each(|word| write!(f, " {}", Brief(word)))?;
        write!(f, "{}{}", if self.version > 1 { " of version 2" } else { "" }, self.odd)
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { last, commands, bill, odd, ballast, .. } = self;
        write!(
            f,
            "{commands} commands up to entry {last}{odd}, bill {bill}, ballast {}",
            ballast.len()
        )?;
        self.values.iter().try_for_each(|(key, value)| write!(f, ", {key} = {}", Brief(value)))
    }
}
