//! Combines invocations and returns into operations, for formats that have a line for each.
//!
//! The time of an event is its position among all events, because that is the order that such a
//! history records. [`Order::OfTimes`](super::Order) takes the recorded times instead. Ids count
//! invocations.
//! Not here: how events are written (`maps`, `jepsen_log`).

use std::collections::BTreeMap;

use bytes::Bytes;

use super::annotations::Annotations;
use super::error::{Misplaced, Place, Wrong};
use super::operations::{Beside, Operations};
use super::pairs::{Invocations, Pairs};
use super::spelling::{Asked, Named, Shape, named};
use super::value::Value;
use super::{FailedCas, Format, ReadOptions};
use crate::lookup::Lookup;

/// The type of a return.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Returned {
    /// `:ok`.
    Ok,
    /// `:fail`: the operation had no effect.
    Fail,
    /// `:info`: the outcome is unknown.
    Info,
}

/// Parses the type of an event, in capitals or not: `Some(None)` is an invocation, `None` an
/// unknown type.
pub(super) fn kind(name: &str) -> Option<Option<Returned>> {
    let kinds = [
        ("invoke", None),
        ("ok", Some(Returned::Ok)),
        ("fail", Some(Returned::Fail)),
        ("info", Some(Returned::Info)),
    ];
    kinds.into_iter().find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, kind)| kind)
}

/// An event, with the fields that all formats share.
#[derive(Debug)]
pub(super) struct Event<'a> {
    pub process: u64,
    pub f: &'a str,
    /// The value of `:key`, if there is one.
    pub key: Option<&'a Value>,
    pub value: &'a Value,
    /// True if the event has an error beside the value.
    pub has_error: bool,
    /// The time of the event, if times give the order.
    pub time: Option<u64>,
    pub place: Place,
}

/// An operation that has not returned.
struct Open {
    /// Its position in the list of operations.
    position: usize,
    named: Named,
    /// The argument of the invocation, without the key.
    value: Value,
    /// The key, if the value has it, as in `[key value]`.
    tuple: Option<Value>,
    key: Option<Bytes>,
    invoked: Place,
}

/// Clients with names get numbers from here on, above those of all processes of a test.
const NAMED_FROM: u64 = 1 << 32;

/// The operations of a run so far.
pub(super) struct Events<'m> {
    operations: &'m mut dyn Operations,
    failed_cas: FailedCas,
    pairs: Pairs<'m>,
    /// The approximate number of operations.
    expected: usize,
    lines: Vec<usize>,
    open: BTreeMap<u64, Open>,
    names: Lookup<String, u64>,
    now: u64,
    annotations: Annotations,
    /// The number of lines that are not operations of clients.
    pub skipped: usize,
    /// The skipped lines that look like an operation, or like a part of one.
    pub suspect_lines: Vec<usize>,
    /// True if an empty string is a value like any other.
    pub empty_is_present: bool,
}

impl Events<'_> {
    /// Returns the time of an event: the recorded time, or else its position.
    fn tick(&mut self, time: Option<u64>) -> u64 {
        self.now += 1;
        time.unwrap_or(self.now)
    }

    /// Records that a source other than a client, such as the nemesis, begins or ends something.
    pub fn beside(
        &mut self,
        by: &str,
        what: &str,
        details: &Value,
        time: Option<u64>,
        place: Place,
    ) {
        let now = self.tick(time);
        self.annotations.event(by, what, details.details(), now, place.line);
        self.skipped += 1;
    }

    /// Records an event of a process that has no open operation.
    pub fn remark(
        &mut self,
        process: u64,
        what: &str,
        details: &Value,
        time: Option<u64>,
        place: Place,
    ) {
        let now = self.tick(time);
        self.annotations.remark(&process.to_string(), what, details.details(), now, place.line);
        self.skipped += 1;
    }

    /// Returns the number of a process with a name, if it is a client. It is one from its first
    /// operation of the model on. The nemesis never is.
    pub fn client(&mut self, name: &str, returned: Option<Returned>, f: &str) -> Option<u64> {
        if let Some(number) = self.names.get(name) {
            return Some(*number);
        }
        if name == "nemesis"
            || returned == Some(Returned::Info)
            || named(self.operations.names(), f).is_err()
        {
            return None;
        }
        let number = NAMED_FROM + self.names.len() as u64;
        self.names.or_insert(name.to_owned(), number);
        Some(number)
    }

    fn value(&self, value: &Value) -> Value {
        if self.empty_is_present { value.clone() } else { absent(self.operations, value.clone()) }
    }

    /// Returns whether a process has an operation that has not returned.
    pub fn has_open(&self, process: u64) -> bool {
        self.open.contains_key(&process)
    }

    /// Records an invocation.
    pub fn invoke(&mut self, event: &Event<'_>) -> Result<(), Misplaced> {
        let Event { process, place, time, .. } = *event;
        if let Some(open) = self.open.get(&process) {
            let wrong = Wrong::new(
                format!("a second invocation of process {process}"),
                format!(
                    "the return of its `{}` of line {} first",
                    open.named.name, open.invoked.line
                ),
            );
            return Err(wrong.at(place));
        }

        let (open, asked) = self.opened(event).map_err(|wrong| wrong.at(place))?;
        if self.lines.is_empty() {
            self.operations.reserve(self.expected);
            self.lines.reserve(self.expected);
        }

        let now = self.tick(time);
        self.operations
            .invoke(open.position as u64, process, &asked, now)
            .map_err(|wrong| wrong.at(place))?;
        self.lines.push(place.line);
        self.open.insert(process, open);
        Ok(())
    }

    fn opened(&mut self, event: &Event<'_>) -> Result<(Open, Asked), Wrong> {
        let named = named(self.operations.names(), event.f)?;
        let pair = if event.key.is_none() {
            self.pairs.split(self.operations.names(), named.shape, event.value)
        } else {
            None
        };
        let (tuple, value) = match pair {
            Some([key, value]) => (Some(key.clone()), value.clone()),
            None => (None, event.value.clone()),
        };
        let key = tuple.as_ref().or(event.key).map(key_bytes).transpose()?;
        let invoked_on = key.clone();
        let asked = match (named.shape, &value) {
            // Some recorders fill in the result of a read here. Only the return counts.
            (Shape::Read | Shape::ReadAll, _) => Asked { key, ..Asked::new(named.name) },
            (Shape::Write, value) => Asked { key, a: self.value(value), ..Asked::new(named.name) },
            (Shape::Cas, Value::List(pair)) if pair.len() == 2 => {
                let [a, b] = [&pair[0], &pair[1]].map(|value| self.value(value));
                Asked { f: named.name, key, a, b }
            }
            (Shape::Cas, value) => return Err(Wrong::value(value, "`[expected new]`")),
        };

        Ok((
            Open {
                position: self.operations.count(),
                named,
                value,
                tuple,
                key: invoked_on,
                invoked: event.place,
            },
            asked,
        ))
    }

    /// Records a return.
    pub fn ret(&mut self, returned: Returned, event: &Event<'_>) -> Result<(), Misplaced> {
        self.close(returned, event).map_err(|wrong| wrong.at(event.place))
    }

    fn close(&mut self, returned: Returned, event: &Event<'_>) -> Result<(), Wrong> {
        let open = self.take(event)?;
        let now = self.tick(event.time);
        match returned {
            Returned::Fail
                if self.failed_cas == FailedCas::SawAnotherValue && open.is_repeated_cas(event) =>
            {
                self.operations.answer(open.position, Some(&Value::Bool(false)), now)
            }
            Returned::Ok => self.answer(&open, event, now),
            Returned::Fail | Returned::Info => {
                self.operations.end(open.position, returned == Returned::Fail, now);
                Ok(())
            }
        }
    }

    /// Stores the answer of an operation that returned `:ok`.
    fn answer(&mut self, open: &Open, event: &Event<'_>, now: u64) -> Result<(), Wrong> {
        let value = open.without_key(event)?;
        let is_repeated = *value == Value::Null || value.is_same(&open.value);
        match open.named.shape {
            Shape::Read | Shape::ReadAll => {
                let value = self.value(value);
                self.operations.answer(open.position, Some(&value), now)
            }
            Shape::Write if is_repeated => self.operations.answer(open.position, None, now),
            Shape::Cas if is_repeated => {
                self.operations.answer(open.position, Some(&Value::Bool(true)), now)
            }
            // Some clients return the answer here, for example whether an element was new.
            Shape::Write | Shape::Cas => {
                self.operations.answer(open.position, Some(value), now).map_err(|_| {
                    Wrong::value(
                        value,
                        format!("the value that it was invoked with in line {}", open.invoked.line),
                    )
                })
            }
        }
    }

    /// Removes the open operation that an event ends.
    fn take(&mut self, event: &Event<'_>) -> Result<Open, Wrong> {
        let process = event.process;
        let named = named(self.operations.names(), event.f)?;
        let missing =
            || Wrong::new(format!("a return of process {process}"), "an invocation of it before");
        let open = self.open.remove(&process).ok_or_else(missing)?;
        if let (Some(key), Some(invoked_on)) = (event.key, &open.key)
            && key_bytes(key)? != *invoked_on
        {
            return Err(Wrong::value(
                key,
                format!("the key that process {process} has invoked in line {}", open.invoked.line),
            ));
        }

        if named == open.named {
            return Ok(open);
        }
        let found = format!("process {process} returning from `{}`", named.name);
        Err(Wrong::new(
            found,
            format!("from `{}`, which it invoked in line {}", open.named.name, open.invoked.line),
        ))
    }
}

impl Open {
    /// Returns the value of a return, without the key.
    fn without_key<'a>(&self, event: &Event<'a>) -> Result<&'a Value, Wrong> {
        match (&self.tuple, event.value) {
            (None, value) => Ok(value),
            (Some(_), Value::Null) => Ok(&Value::Null),
            (Some(key), Value::List(pair)) if pair.len() == 2 && pair[0].is_same(key) => {
                Ok(&pair[1])
            }
            (Some(key), value) => {
                Err(Wrong::value(value, format!("`[{} value]`, as it was invoked", key.describe())))
            }
        }
    }

    /// Returns whether the return of a compare-and-set repeats its arguments and has no error.
    fn is_repeated_cas(&self, event: &Event<'_>) -> bool {
        let repeats = || self.without_key(event).is_ok_and(|value| value.is_same(&self.value));
        self.named.shape == Shape::Cas && !event.has_error && repeats()
    }
}

/// The runs of a file. Each began on an empty system.
pub(super) struct Runs<'m> {
    format: Format,
    pub options: ReadOptions,
    /// The events of the current run.
    pub events: Events<'m>,
    /// True once a run has ended.
    has_ended: bool,
}

impl<'m> Runs<'m> {
    /// `expected` is the approximate number of operations.
    pub fn new(
        operations: &'m mut dyn Operations,
        format: Format,
        options: &ReadOptions,
        expected: usize,
        invocations: Invocations<'m>,
    ) -> Self {
        let events = Events {
            operations,
            failed_cas: options.failed_cas,
            pairs: Pairs::new(invocations),
            expected,
            lines: Vec::new(),
            open: BTreeMap::new(),
            names: Lookup::default(),
            now: 0,
            annotations: Annotations::default(),
            skipped: 0,
            suspect_lines: Vec::new(),
            empty_is_present: false,
        };
        Self { format, options: options.clone(), events, has_ended: false }
    }

    /// Begins another run. Events without an operation of a client do not make a run.
    pub fn next(&mut self) -> Result<(), Misplaced> {
        if self.events.lines.is_empty() {
            return Ok(());
        }
        self.end()?;
        (self.events.expected, self.events.now) = (0, 0);
        self.events.open.clear();
        self.events.names = Lookup::default();
        Ok(())
    }

    /// Ends the last run. Operations that are still open have an unknown outcome.
    pub fn finish(mut self) -> Result<(), Misplaced> {
        if !self.has_ended || !self.events.lines.is_empty() {
            return self.end();
        }
        self.events.operations.skip_after(self.events.skipped, &self.events.suspect_lines);
        Ok(())
    }

    fn end(&mut self) -> Result<(), Misplaced> {
        self.has_ended = true;
        let lines = std::mem::take(&mut self.events.lines);
        self.events.operations.end_run(Beside {
            format: self.format,
            witness: vec![None; lines.len()],
            lines,
            skipped: std::mem::take(&mut self.events.skipped),
            suspect_lines: std::mem::take(&mut self.events.suspect_lines),
            annotations: std::mem::take(&mut self.events.annotations).into_all(),
        })
    }
}

/// The bytes of a key.
pub(super) fn key_bytes(key: &Value) -> Result<Bytes, Wrong> {
    match key {
        Value::Keyword(name) => Ok(Bytes::copy_from_slice(name.as_bytes())),
        key => key.identity().ok_or_else(|| Wrong::value(key, "a key")),
    }
}

/// Replaces an empty string by null, if the model does not distinguish them.
pub(super) fn absent(operations: &dyn Operations, value: Value) -> Value {
    match value {
        Value::Text(text) if text.is_empty() && operations.empty_is_absent() => Value::Null,
        value => value,
    }
}
