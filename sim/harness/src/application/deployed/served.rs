//! The judge of a user's service code. Each operation must look like its command, carried out once
//! while it was in flight.
//!
//! Service code tells no index, may change a command, and may repeat one that is idempotent. So the
//! judge looks in the ledger for a place that explains each answer, and for a sender of each change
//! of the state.

use std::ops::RangeInclusive;
use std::sync::Weak;

use bytes::Bytes;
use squall_checkers::violation::{Property, Violation};
use squall_raft::{Applying, Failure, StateMachine as _};

use super::Cluster;
use crate::application::trial::{Copy, Trial};
use crate::application::typed::NO_ANSWER;
use crate::handle::calls::{Entry, Ledger};
use crate::handle::service::Reference as _;
use crate::run::record::logs::Origin;
use crate::run::text::Seconds;
use crate::system::WrongAnswer;

const RECENT_READS: usize = 8;

/// An operation that service code has carried out.
pub(super) struct Operation {
    pub cluster: Cluster,
    pub text: String,
    pub bytes: Bytes,
    pub began: Origin,
    /// The commands that it has given to `apply`.
    pub sent: Vec<Bytes>,
    /// It lives as long as the future of the service code.
    pub future: Weak<()>,
    pub end: Option<(Result<String, Failure>, u64)>,
}

/// All such operations of a run.
#[derive(Default)]
pub(super) struct Served {
    pub operations: Vec<Operation>,
    /// The place of the one whose code runs now.
    pub present: Option<usize>,
    /// The commands that tasks, clients and `tend` have given to `apply`.
    others: Vec<Bytes>,
}

impl Operation {
    fn answer(&self) -> Option<&str> {
        self.end.as_ref()?.0.as_deref().ok()
    }

    /// Its failure, if that promises that it has no effect.
    fn refusal(&self) -> Option<&Failure> {
        self.end
            .as_ref()?
            .0
            .as_ref()
            .err()
            .filter(|failure| !matches!(failure, Failure::Unknown { .. } | Failure::Answer(_)))
    }

    /// The times at which it may take effect.
    fn span(&self) -> RangeInclusive<u64> {
        self.began.at_ns
            ..=self
                .end
                .as_ref()
                .filter(|(result, _)| result.is_ok())
                .map_or(u64::MAX, |(_, at_ns)| *at_ns)
    }

    fn may_have_sent(&self, entry: &Entry) -> bool {
        self.span().contains(&entry.at_ns) && self.sent.contains(&entry.effected.command)
    }

    fn wrong(&self, property: Property, what: &str, at_ns: u64) -> WrongAnswer {
        let Self { text, began, .. } = self;
        let message = format!(
            "`{text}`, which the service at n{} began at {}, {what}",
            began.node,
            Seconds(began.at_ns)
        );
        WrongAnswer::new(Violation::new(property, message), Some(at_ns))
    }
}

impl Served {
    pub fn note_sent(&mut self, command: &Bytes) {
        self.present
            .map_or(&mut self.others, |at| &mut self.operations[at].sent)
            .push(command.clone());
    }

    /// The texts of the last operations that got an answer without a command.
    pub fn recent_reads(&self) -> Vec<String> {
        let reads =
            self.operations.iter().rev().filter(|it| it.sent.is_empty() && it.answer().is_some());
        reads.take(RECENT_READS).map(|it| it.text.clone()).collect()
    }

    pub fn judge(&self, trial: &Trial, ledger: &Ledger) -> Result<(), WrongAnswer> {
        let operations = Vec::from_iter(
            self.operations.iter().filter(|operation| operation.cluster == ledger.cluster),
        );
        if operations.is_empty() {
            return Ok(());
        }

        let suspects = Vec::from_iter(
            operations.iter().filter(|it| it.sent.len() > usize::from(it.refusal().is_none())),
        );
        let mut senders = Senders {
            entries: vec![None; operations.len()],
            operations: &operations,
            others: self.others.clone(),
        };
        let mut waiting =
            operations.iter().copied().filter(|operation| operation.answer().is_some()).peekable();
        let (mut copy, mut open, mut last) = (Copy::new(trial), Vec::new(), Applying::default());
        for next in ledger.entries.iter().map(Some).chain([None]) {
            let until_ns = next.map_or(u64::MAX, |entry| entry.at_ns);
            open.extend(std::iter::from_fn(|| {
                waiting.next_if(|operation| operation.began.at_ns <= until_ns)
            }));
            for operation in std::mem::take(&mut open) {
                open.extend((!fits(operation, &mut copy, last, next)?).then_some(operation));
            }

            let Some(entry @ Entry { effected, at_ns, .. }) = next else { break };
            // Equal commands cannot be told apart. One that was sent twice explains a surplus
            // better than one that has failed.
            let candidates = suspects
                .iter()
                .filter(|it| it.began.at_ns <= *at_ns && it.sent.contains(&effected.command));
            let suspect = candidates.max_by_key(|it| it.sent.len() > 1);
            let before = suspect.and_then(|_| copy.state_text());
            let answer =
                copy.apply(&effected.at, &effected.command).map_err(|(property, what)| {
                    let message = format!(
                        "`{}` at entry {} {what}",
                        copy.command_text(&effected.command),
                        effected.at.index
                    );
                    WrongAnswer::new(Violation::new(property, message), Some(*at_ns))
                })?;

            last = effected.at;
            open.retain(|it| {
                !(it.answer() == Some(&answer)
                    && (it.bytes == effected.command || it.may_have_sent(entry)))
            });
            if let Some(suspect) = suspect.filter(|_| {
                (before.is_none() || before != copy.state_text()) && !senders.add(entry)
            }) {
                let what = match suspect.refusal() {
                    Some(failure) => format!(
                        "takes effect at entry {}, though its failure excludes that: {failure}",
                        last.index
                    ),
                    None => format!(
                        "takes effect twice: it calls `apply` again, and entry {} changes the \
                         state",
                        last.index
                    ),
                };
                trial.note_broken("the service has one effect");
                return Err(suspect.wrong(Property::Linearizability, &what, *at_ns));
            }
        }
        Ok(())
    }
}

/// Returns whether the state between two entries explains an answer. It fails if no later state
/// can.
fn fits(
    operation: &Operation,
    copy: &mut Copy<'_>,
    last: Applying,
    next: Option<&Entry>,
) -> Result<bool, WrongAnswer> {
    let (Operation { bytes, .. }, answer, ends_ns) =
        (operation, operation.answer().unwrap_or_default(), *operation.span().end());
    let (trial, is_last) = (copy.trial, next.is_none_or(|entry| entry.at_ns > ends_ns));
    let mut right = copy.query(bytes);
    if right == answer {
        return copy
            .read(bytes)
            .map(|()| true)
            .map_err(|(property, what)| operation.wrong(property, &what, ends_ns));
    }

    // Its own entry explains most answers, and a clone is costly. One with files would share them.
    if right == NO_ANSWER
        && !trial.code().has_files()
        && (is_last || operation.sent[..] != [bytes.clone()])
    {
        let (mut clone, at) =
            (copy.machine().clone(), next.map_or(last, |entry| entry.effected.at));
        right =
            trial.answer_text(trial.guard.call("in `apply`", || clone.apply_at(&at, bytes)), false);
        let has_effect = next.is_some_and(|entry| operation.may_have_sent(entry));
        if right == answer && (has_effect || trial.code().state(&clone) == copy.state_text()) {
            return Ok(true);
        }
    }

    if !is_last {
        return Ok(false);
    }
    trial.note_broken("the service answers rightly");

    let but = match right == answer {
        true => "it has not taken effect".to_owned(),
        false => format!(
            "no state in that time gives it; after entry {} the answer is {right}",
            last.index
        ),
    };

    Err(operation.wrong(
        Property::Linearizability,
        &format!("got the answer {answer} at {}, but {but}", Seconds(ends_ns)),
        ends_ns,
    ))
}

/// A matching of changes and their senders. Commands need not be unique, so an earlier choice may
/// have to move.
struct Senders<'a> {
    operations: &'a [&'a Operation],
    /// The change of each operation.
    entries: Vec<Option<&'a Entry>>,
    others: Vec<Bytes>,
}

impl<'a> Senders<'a> {
    /// Returns whether each change still has a sender of its own.
    fn add(&mut self, entry: &'a Entry) -> bool {
        self.place(entry, &mut vec![false; self.operations.len()])
    }

    fn place(&mut self, entry: &'a Entry, tried: &mut [bool]) -> bool {
        for (at, operation) in self.operations.iter().enumerate() {
            if operation.refusal().is_none()
                && operation.may_have_sent(entry)
                && !std::mem::replace(&mut tried[at], true)
                && self.entries[at].is_none_or(|earlier| self.place(earlier, tried))
            {
                self.entries[at] = Some(entry);
                return true;
            }
        }
        self.others
            .iter()
            .position(|other| *other == entry.effected.command)
            .map(|at| self.others.swap_remove(at))
            .is_some()
    }
}
