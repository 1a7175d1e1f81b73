//! The manual's table of results for a command.
//!
//! | result | the ledger has the command |
//! | --- | --- |
//! | `Ok`, `Failure::Answer` | once, since the call began |
//! | `Failure::Unknown`, a dropped future | at most once, and not after its client's next command |
//! | any other failure | never |
//!
//! The entry of a fenced command has a term that its member has led, and the one that the call
//! names.
//!
//! A user's commands need not be unique. So they are found by the index in their answer, and only
//! `Ok` is judged.

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_checkers::violation::Property;
use squall_raft::Failure;
use squall_raft::hash_encoding::Sink as _;

use super::ledger::Claim;
use super::{Checks, Effected, Promise, Return, Rules, Verdict};
use crate::entropy::v1::Fold;
use crate::system::At;

const ONCE: Rules = Rules("commands", Property::ExactlyOnce);

const NO_EFFECT: &str = "a command takes effect, though its failure says that it had none";

#[derive(Clone, Default)]
pub(super) struct Commands {
    /// The place of each call, by the hash of its command.
    calls: BTreeMap<u64, usize>,
    /// For each client of the outside: the place of the last call that was sent alone and has taken
    /// effect.
    latest: BTreeMap<u64, usize>,
    /// The places of the calls that began while their client had no other command in flight.
    alone: Vec<usize>,
}

fn hash(command: &[u8]) -> u64 {
    let mut fold = Fold::new();
    fold.bytes(command);
    fold.value()
}

impl Checks {
    pub(super) fn command_invoked(&mut self, place: usize) {
        let call = &self.calls[place].call;
        if call.promise() == Promise::Command && self.service.is_built_in() {
            self.commands.calls.insert(hash(&call.bytes), place);
            let mut others = self.open.iter().map(|other| &self.calls[*other].call);
            if call.link.is_some()
                && !others
                    .any(|other| other.link == call.link && other.promise() == Promise::Command)
            {
                self.commands.alone.push(place);
            }
        }
    }

    /// Judges the newest command of a ledger.
    pub(super) fn command_effected(&mut self, ledger: usize, effected: &Effected) -> Verdict {
        let Some(&place) = self.commands.calls.get(&hash(&effected.command)) else { return Ok(()) };
        let begun = &mut self.calls[place];
        let breach =
            |rule| Err(ONCE.breach(rule, format!(" ({} at node {})", begun.call, begun.at.node)));
        if begun.ledger != ledger {
            // A revived cluster applies the old log again, which is older than its first leader.
            let is_inherited = effected.at.term.0 < self.ledgers[ledger].first_term();
            return if is_inherited {
                Ok(())
            } else {
                breach("a command takes effect in another cluster")
            };
        }

        if begun.count.replace(self.ledgers[ledger].entries.len()).is_some() {
            return breach("a command takes effect twice");
        }
        if begun.end.as_ref().is_some_and(|(end, _)| end.had_no_effect()) {
            return breach(NO_EFFECT);
        }

        let (call, term) = (&begun.call, effected.at.term);
        if call.method.is_fenced()
            && !(self.ledgers[ledger].has_led(term.0, call.who)
                && call.term.is_none_or(|it| it == term))
        {
            return breach("a fenced command is appended under another leadership");
        }
        if let (Some(link), Ok(_)) = (begun.call.link, self.commands.alone.binary_search(&place))
            && self.commands.latest.insert(link, place) > Some(place)
        {
            return breach("a command that was given up takes effect after the next one");
        }
        Ok(())
    }

    pub(super) fn command_returned(&mut self, place: usize, end: &Arc<Return>, at: At) -> Verdict {
        let begun = &mut self.calls[place];
        if end.found().is_none() && !matches!(end.failure(), Some(Failure::Answer(_))) {
            return ONCE.demand(begun.count.is_none() || !end.had_no_effect(), NO_EFFECT);
        }

        let ledger = &mut self.ledgers[begun.ledger];
        let told = end
            .found()
            .and_then(|found| found.index)
            .map(|index| ledger.place(index).map(|place| place + 1));
        let is_own = |count: &usize| {
            *count > begun.commands
                && ledger.entries[count - 1].effected.command == begun.call.bytes
        };
        let Some(count) = begun.count.or(told.flatten()).filter(is_own) else {
            return ONCE.demand(false, "a command is answered, and has not taken effect");
        };

        (begun.count, ledger.answered) = (Some(count), ledger.answered.max(count));
        let earlier = ledger.entries[count - 1].claim.replace(Claim {
            end: Arc::clone(end),
            state: None,
            at_ns: at.ns,
        });
        ONCE.demand(earlier.is_none(), "two commands are answered by one entry")?;
        ONCE.demand(
            told.is_none_or(|told| told == Some(count)),
            "the index of an answer is no entry of its command",
        )
    }
}
