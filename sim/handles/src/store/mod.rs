//! The service of the bundled scenarios. Its reference uses none of the handle's adapters, so it
//! does not share their faults.
//!
//! Read next: [`machine`].

mod machine;

use std::collections::BTreeMap;

use bytes::Bytes;
use squall_checkers::format::jsonl;
use squall_checkers::history::{History, Operation, Outcome};
use squall_checkers::model::kv::{Input, Kv as KvModel, Output};
use squall_checkers::violation::Property;
use squall_raft::applier::erased::AnyMachine;
use squall_raft::applier::snapshot::Restoring;
use squall_raft::config::Limits;
use squall_raft::server::handle::Replicated;
use squall_raft::store::snapshot::{Records, SnapshotHeader};
use squall_raft::{Applying, BuildError, LogIndex, Raft};

use self::machine::{Answer, Brief, State, Store};
pub use self::machine::{Command, Odd, Verb, long_bytes};
use super::calls::Sampler;
use super::host::Sim;
use super::service::{Broken, Member, Reference, Script, Service, Start, Task, Work};
use crate::operator::Symptom;
use crate::plan;
use crate::run::clients::kv;
use crate::scenario::Defect;
use crate::system::Turn;

type Old = Store<1>;
type New = Store<2>;

/// Both versions of the store.
pub struct Stores;

impl Command {
    pub fn encode(self) -> Bytes {
        New::encode(self).expect("each command can be encoded")
    }

    /// `None` for [`Verb::Garble`].
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        New::command(bytes)
    }
}

/// The message of a command that panics.
pub const PANIC: &str = "this program has a defect";

/// The defects that a command leaves in the state. The first one hides the second.
pub const FLAWS: [Defect; 2] = [Defect::Unreadable, Defect::Diverges];

/// The command that a program with a defect carries out in place of the right one.
pub fn spoil(env: &Sim, at: &Applying, command: &[u8]) -> Option<Bytes> {
    if env.has(Defect::Panics) {
        Symptom::Panics(at.index).send(env);
        std::panic::resume_unwind(Box::new(PANIC));
    }
    let flaw = Some(FLAWS.into_iter().find(|flaw| env.has(*flaw))?);
    Some(Command { flaw, ..Command::decode(command)? }.encode())
}

/// The store as typed calls see it. Its values stay bytes, but must be readable.
pub struct Checked;

impl Replicated for Checked {
    type Command = Bytes;
    type Answer = Bytes;
    type State = AnyMachine;
    type Inner = AnyMachine;

    fn encode(command: Bytes) -> Result<Bytes, squall_raft::Failure> {
        Ok(command)
    }

    fn can_read(command: &[u8]) -> bool {
        New::can_read(command)
    }

    fn decode(answer: Bytes) -> Result<Bytes, String> {
        New::decode(answer.clone()).map(|_| answer)
    }

    fn state(machine: &AnyMachine) -> Option<&AnyMachine> {
        Some(machine)
    }

    fn why_unreadable(command: &[u8]) -> Option<String> {
        New::why_unreadable(command)
    }
}

/// The name that folders and backups keep.
const NAME: &str = "Store";

/// The state in a backup, if that is whole and ends with this entry.
pub fn in_backup(backup: &[u8], index: LogIndex) -> Option<State> {
    let mut records = Records::default();
    records.add(backup.strip_prefix(b"SQUALLBK")?);
    records.take_record().ok()?.filter(|name| name == NAME)?;
    SnapshotHeader::decode(&records.take_record().ok()??)
        .ok()
        .filter(|header| header.last.index == index)?;
    let mut restoring = Restoring::begin(
        AnyMachine::new(<New as Replicated>::Inner::default()),
        &Limits::default(),
        index,
    );
    while let Some(part) = records.take_record().ok()? {
        restoring.take(&part).ok()?;
    }
    Some(New::state(restoring.finish().ok()?.machine().downcast_ref()?)?.0.clone())
}

/// The index of the last command in the state that has given an answer.
pub fn last_index(answer: &Bytes) -> Option<u64> {
    New::decode(answer.clone()).ok().map(|answer| answer.0)
}

impl Service for Stores {
    fn start<'a>(&'a self, start: Start<'a>) -> Task<'a, Result<Member, BuildError>> {
        if start.config.launch.version == 1 {
            Box::pin(start.of(Raft::<Old>::builder("")))
        } else {
            Box::pin(start.of(Raft::<New>::builder("")))
        }
    }

    fn is_built_in(&self) -> bool {
        true
    }

    fn script(&self) -> Box<dyn Script> {
        Box::<Seen>::default()
    }

    fn answer_text(&self, answer: Bytes, _: bool) -> String {
        answer_text(New::decode(answer).ok())
    }

    fn state_text(&self, machine: &AnyMachine) -> Option<String> {
        let old = || machine.downcast_ref().and_then(Old::state).map(|store| &store.0);
        machine
            .downcast_ref()
            .and_then(New::state)
            .map(|store| &store.0)
            .or_else(old)
            .map(State::to_string)
    }

    fn reference(&self) -> Box<dyn Reference + '_> {
        Box::<State>::default()
    }

    fn history_text(&self, history: Vec<(Operation<Bytes, Bytes>, Option<u64>)>) -> Option<String> {
        let (mut operations, mut witness) = (Vec::new(), Vec::new());
        for (Operation { client, input, outcome, invoked_at, returned_at, .. }, place) in history {
            let Some(input) = input_of(&input) else { continue };
            let outcome = match outcome {
                Outcome::Ok(answer) => {
                    output_of(&input, &answer).map_or(Outcome::Unknown, Outcome::Ok)
                }
                Outcome::Fail => Outcome::Fail,
                Outcome::Unknown => Outcome::Unknown,
            };
            operations.push(Operation {
                id: operations.len() as u64,
                client,
                input,
                outcome,
                invoked_at,
                returned_at,
            });
            witness.push(place);
        }
        Some(jsonl::write(&KvModel, "kv", &History::new(operations).ok()?, &witness))
    }
}

fn answer_text(answer: Option<Answer>) -> String {
    let Some((last, value, has_changed, odd)) = answer.filter(|answer| answer.3 != Odd::Unreadable)
    else {
        return "no readable answer".to_owned();
    };
    let value = value.as_deref().unwrap_or(if has_changed { "changed" } else { "nothing" });
    format!("{}{odd} as of entry {last}", Brief(value))
}

/// A command in the words of the key-value model, if that has it.
fn input_of(command: &[u8]) -> Option<Input> {
    let Command { verb, key, old, new, .. } = Command::decode(command)?;
    let (key, value) = (key.into(), new.into());
    Some(match verb {
        Verb::Get => Input::Get { key },
        Verb::Put => Input::Put { key, value },
        Verb::Append => Input::Append { key, value },
        Verb::Cas => Input::Cas { key, expected: old.map(Bytes::from), value },
        Verb::Delete => Input::Delete { key },
        _ => return None,
    })
}

fn output_of(input: &Input, answer: &Bytes) -> Option<Output> {
    let (_, value, has_changed, _) = New::decode(answer.clone()).ok()?;
    Some(match input {
        Input::Get { .. } => Output::Value(value.map(Bytes::from)),
        Input::Put { .. } | Input::Append { .. } => Output::Done,
        Input::Cas { .. } | Input::Delete { .. } => Output::Changed(has_changed),
    })
}

/// The value that a client has last read or written, by key.
#[derive(Default)]
struct Seen(BTreeMap<u64, Option<Bytes>>);

impl Script for Seen {
    fn work(
        &mut self,
        turn: Turn<'_>,
        operation: &plan::Operation,
        version: u32,
    ) -> (Work, String) {
        let (verb, key, old, new) =
            match kv::input(operation, self.0.get(&operation.key).and_then(Option::as_ref)) {
                Input::Get { key } => (Verb::Get, key, None, Bytes::new()),
                Input::Put { key, value } => (Verb::Put, key, None, value),
                Input::Append { key, value } => (Verb::Append, key, None, value),
                Input::Cas { key, expected, value } => (Verb::Cas, key, expected, value),
                Input::Delete { key } => (Verb::Delete, key, None, Bytes::new()),
            };

        let id = (turn.client.id + 1) << 40
            | (turn.number as u64) << 8
            | Sampler::of(turn, operation).bits() & 255;
        let text = |bytes: Bytes| String::from_utf8_lossy(&bytes).into_owned();

        // The other half comes from old programs, so that writes continue while a member does not
        // report its version.
        let version = if verb == Verb::Put && id.is_multiple_of(2) { version } else { 1 };
        let command = Command {
            version,
            key: text(key),
            old: old.map(text),
            new: text(new),
            ..Command::new(id, verb)
        };
        let (text, bytes) = (command.to_string(), command.encode());
        (if verb == Verb::Get { Work::Query(bytes) } else { Work::Command(bytes) }, text)
    }

    fn heard(&mut self, key: u64, (command, _): (&Bytes, &str), (answer, _): (&Bytes, &str)) {
        if let Some(seen) =
            input_of(command).and_then(|input| kv::seen(&input, &output_of(&input, answer)?))
        {
            self.0.insert(key, seen);
        }
    }
}

impl Reference for State {
    fn apply(&mut self, at: &Applying, command: &[u8]) -> Result<String, Broken> {
        let command = Command::decode(command).filter(|command| command.odd == Odd::of(command.id));
        let command = command.ok_or_else(|| {
            (Property::StateMachineSafety, "is not the value that was sent".to_owned())
        })?;
        let version = command.version;
        Ok(answer_text(Some(self.apply(command, at.index.0, version))))
    }

    fn query(&mut self, query: &[u8]) -> String {
        answer_text(
            Command::decode(query)
                .map(|query| self.answer(&Command { odd: Odd::of(query.id), ..query })),
        )
    }

    fn state_text(&self) -> Option<String> {
        Some(self.to_string())
    }

    fn command_text(&self, command: &[u8]) -> String {
        Command::decode(command)
            .map_or_else(|| "an unreadable command".to_owned(), |command| command.to_string())
    }
}
