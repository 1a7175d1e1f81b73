//! Reads the maps of invocations and returns that EDN and JSON have in common.
//!
//! | key | |
//! | --- | --- |
//! | `process` | the client: a whole number or a name |
//! | `type` | `invoke`, then `ok`, `fail` (it had no effect) or `info` (its outcome is unknown) |
//! | `f` | the operation, see [`super::spelling`] |
//! | `value` | the argument, `[expected new]` of a compare-and-set; in a read's return the value read, null if there is none |
//! | `key` | the key; without it, a value of the form `[key value]` may be an operation on that key, see [`super::pairs`] |
//! | `time` | if it is a whole number, nanoseconds, see [`super::clocks`] |
//! | `index` | if given and not negative, it must rise, unless times give the order; if it begins again at 0, another run begins, on an empty system |
//!
//! Other keys are ignored. Events of the nemesis are annotations, and so is an `info` of a process
//! without an open operation.
//! Not here: matching returns to invocations (`events`).

use crate::lookup::Lookup;

use super::clocks::Clocks;
use super::error::{Misplaced, Place, Wrong};
use super::events::{self, Event, Returned, Runs};
use super::operations::Operations;
use super::times::{self, Times};
use super::value::Value;
use super::{Format, Order, ReadOptions};

/// Reads the maps of a file, one after the other.
pub(super) struct Maps<'m> {
    pub runs: Runs<'m>,
    clocks: Clocks,
    /// The times, if they give the order.
    times: Option<Times>,
    index: Option<i128>,
    /// The processes whose events had an index, if times give the order.
    processes: Lookup<String, bool>,
    /// True if one of them has not begun with the index 0.
    share_indexes: bool,
    has_timed_out: bool,
    /// The prefix of a key: `:` in EDN.
    sigil: &'static str,
}

/// The source of an event.
enum Who<'a> {
    Process(u64),
    Named(&'a str),
}

impl<'m> Maps<'m> {
    /// `expected` is the approximate number of operations. `all` lists the maps of the file, for
    /// decisions that need a look ahead.
    pub fn new<I: Iterator<Item = Value> + 'm>(
        operations: &'m mut dyn Operations,
        format: Format,
        options: &ReadOptions,
        expected: usize,
        all: impl Fn() -> I,
    ) -> Self {
        let times = || Times::of(|| all().filter_map(|map| map.get("time").cloned()));
        Self {
            runs: Runs::new(
                operations,
                format,
                options,
                expected,
                Box::new(all().filter_map(|map| invocation(&map))),
            ),
            times: (options.order == Order::OfTimes).then(times),
            clocks: Clocks::default(),
            index: None,
            processes: Lookup::default(),
            share_indexes: false,
            has_timed_out: false,
            sigil: if format == Format::Edn { ":" } else { "" },
        }
    }

    /// Begins another run, on an empty system.
    pub fn next_run(&mut self) -> Result<(), Misplaced> {
        self.clocks = Clocks::default();
        (self.index, self.share_indexes, self.has_timed_out) = (None, false, false);
        self.processes = Lookup::default();
        self.runs.next()
    }

    /// Reads one map.
    pub fn map(&mut self, map: &Value, place: Place) -> Result<(), Misplaced> {
        let at = |wrong: Wrong| wrong.at(place);
        if !matches!(map, Value::Map(_)) {
            return Err(at(Wrong::value(map, "a map of an invocation or a return")));
        }

        if self.begins_again(map).map_err(at)? {
            self.next_run()?;
            self.begins_again(map).map_err(at)?;
        }

        let who = self.who(map).map_err(at)?;
        let time = self.time(map, &who).map_err(at)?;
        let value = map.get("value").unwrap_or(&Value::Null);
        let returned = match self.field(map, "type").map_err(at) {
            Ok(kind) => self.returned(kind).map_err(at)?,
            Err(_) if matches!(who, Who::Named(_)) => Some(Returned::Info),
            Err(missing) => return Err(missing),
        };

        let f = map.get("f").and_then(Value::name);
        let process = match who {
            Who::Process(process) => process,
            Who::Named(name) => {
                let Some(process) = self.runs.events.client(name, returned, f.unwrap_or_default())
                else {
                    self.runs.events.beside(name, f.unwrap_or_default(), value, time, place);
                    return Ok(());
                };
                process
            }
        };

        if returned == Some(Returned::Info) && !self.runs.events.has_open(process) {
            self.runs.events.remark(process, f.unwrap_or_default(), value, time, place);
            return Ok(());
        }

        let f = match (f, self.field(map, "f").map_err(at)?) {
            (Some(f), _) => f,
            (None, other) => {
                return Err(at(Wrong::value(
                    other,
                    format!("the name of an operation, such as `{}read`", self.sigil),
                )));
            }
        };

        let key = map.get("key").filter(|key| **key != Value::Null);
        let has_error = map.get("error").is_some_and(|error| *error != Value::Null);
        let event = Event { process, f, key, value, has_error, time, place };
        match returned {
            None => self.runs.events.invoke(&event),
            Some(returned) => self.runs.events.ret(returned, &event),
        }
    }

    fn who<'a>(&self, map: &'a Value) -> Result<Who<'a>, Wrong> {
        let expected =
            || format!("the number of a process, or a name such as `{}nemesis`", self.sigil);
        match self.field(map, "process")? {
            Value::Int(process) => u64::try_from(*process).map(Who::Process).map_err(|_| {
                Wrong::new(
                    format!("process {process}"),
                    "a process number of 64 bits, not negative",
                )
            }),
            other => match other.name() {
                Some(name) => Ok(name.parse().map_or(Who::Named(name), Who::Process)),
                None => Err(Wrong::value(other, expected())),
            },
        }
    }

    /// Parses the type; `None` is an invocation.
    fn returned(&self, kind: &Value) -> Result<Option<Returned>, Wrong> {
        let sigil = self.sigil;
        let expected = || format!("{sigil}invoke, {sigil}ok, {sigil}fail or {sigil}info");
        let name = kind.name().ok_or_else(|| Wrong::value(kind, expected()))?;
        events::kind(name).ok_or_else(|| Wrong::new(format!("type {sigil}{name}"), expected()))
    }

    /// Checks the time, and returns it if times give the order.
    fn time(&mut self, map: &Value, who: &Who<'_>) -> Result<Option<u64>, Wrong> {
        let (sigil, order) = (self.sigil, self.runs.options.order);
        let given = map.get("time").filter(|time| **time != Value::Null);
        let of_order = match &self.times {
            None => None,
            Some(times) => Some(given.and_then(|time| times.number(time)).ok_or_else(|| {
                let found = given.map_or_else(
                    || format!("no `{sigil}time`"),
                    |time| format!("`{sigil}time` {}", time.describe()),
                );
                Wrong::new(
                    found,
                    format!(
                        "a time in every map, since the order is to be read from it: {}",
                        times::EXPECTED
                    ),
                )
            })?),
        };

        let time = match (of_order, given) {
            (Some(time), _) => Some(time.into()),
            // The unit of a fraction is unknown, and the order of the lines needs no times.
            (None, Some(Value::Text(_) | Value::Other(_))) => None,
            (None, _) => self.number(map, "time")?,
        };

        if let Some(time) = time {
            let process = if let Who::Process(process) = who { Some(*process) } else { None };
            let describe = |time: i128| match (&self.times, u64::try_from(time)) {
                (Some(times), Ok(number)) => times.describe(number),
                _ => time.to_string(),
            };
            self.clocks
                .check(process, time, order, describe)
                .map_err(|wrong| self.in_words_of("time", wrong))?;
        }
        Ok(of_order)
    }

    /// Returns whether the index starts again. Operations without a number have -1.
    fn begins_again(&mut self, map: &Value) -> Result<bool, Wrong> {
        let Some(index) = self.number(map, "index")?.filter(|index| 0 <= *index) else {
            return Ok(false);
        };
        if self.runs.options.order == Order::OfTimes {
            // Indexes may come in any order. If each client counts its own, the 0 of another client
            // begins no run.
            let process = self.field(map, "process")?;
            let is_known =
                std::mem::replace(self.processes.or_insert(process.describe(), false), true);
            if matches!(process, Value::Int(_)) {
                // After a timeout, a client continues under another number.
                self.share_indexes |= !is_known && index > 0 && !self.has_timed_out;
                self.has_timed_out |= map.get("type").and_then(Value::name).and_then(events::kind)
                    == Some(Some(Returned::Info));
            }
            return Ok(index == 0
                && self.index.replace(0).is_some()
                && (is_known || self.share_indexes));
        }

        match self.index.replace(index) {
            Some(last) if index == 0 && 0 < last => Ok(true),
            Some(last) if index <= last => Err(self
                .in_words_of("index", Wrong::new(index.to_string(), format!("more than {last}")))),
            _ => Ok(false),
        }
    }

    fn field<'a>(&self, map: &'a Value, name: &str) -> Result<&'a Value, Wrong> {
        map.get(name)
            .ok_or_else(|| Wrong::new(format!("no `{}{name}`", self.sigil), "it in every map"))
    }

    /// Reads an optional number.
    fn number(&self, map: &Value, name: &str) -> Result<Option<i128>, Wrong> {
        match map.get(name) {
            None | Some(Value::Null) => Ok(None),
            Some(Value::Int(number)) => Ok(Some(*number)),
            Some(other) => {
                Err(Wrong::value(other, format!("`{}{name}`, a whole number", self.sigil)))
            }
        }
    }

    /// Adds the name of the field to an error.
    fn in_words_of(&self, name: &str, Wrong { found, expected }: Wrong) -> Wrong {
        Wrong::new(format!("`{}{name}` {found}", self.sigil), expected)
    }
}

/// Returns the name and the value of an invocation that has no field for its key.
fn invocation(map: &Value) -> Option<(Value, Value)> {
    let is_invocation = events::kind(map.get("type")?.name()?)?.is_none();
    if !is_invocation || map.get("key").is_some_and(|key| *key != Value::Null) {
        return None;
    }
    Some((map.get("f")?.clone(), map.get("value").cloned().unwrap_or_default()))
}
