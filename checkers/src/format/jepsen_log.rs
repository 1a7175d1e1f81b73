//! The log of a Jepsen test, and its `history.txt`: a line for each invocation and return.
//!
//! ```text
//! INFO [2026-01-01 10:00:00,042] jepsen worker 2 - jepsen.print 2    :invoke :cas    [3 0]
//! 2026-01-01 10:00:00,043{GMT}   INFO    [jepsen worker 2] jepsen.util: 2    :ok     :cas    [3 0]
//! 4    :info   :write  1    connection refused
//! ```
//!
//! A line has the process, type, operation and value, as in [`super::edn`], then an error as free
//! text. Jepsen's loggers are `jepsen.util` and `jepsen.print`. If neither has printed an
//! operation, every line counts that has a process, a type and an operation one after the other.
//! Other lines are skipped and counted. In a `history.txt` only the continuation lines of an error
//! may lack an operation.
//!
//! An operation that was wrapped over several lines is joined again, if there is only one way to do
//! so. A skipped line that looks like an operation, or like the rest of a value, is reported
//! ([`Recording::suspect_lines`](super::Recording)).
//!
//! A line of `jepsen.core` at the beginning or end of a test separates runs, each on an empty
//! system.
//! Not here: matching returns to invocations (`events`).

use std::borrow::Cow;

use super::edn::syntax;
use super::error::{Misplaced, Place, Wrong};
use super::events::{self, Event, Returned, Runs};
use super::operations::Operations;
use super::text::is_comment;
use super::value::Value;
use super::{Format, Order, ReadOptions};

/// Jepsen's loggers of operations.
const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];

/// The messages of `jepsen.core` when a test begins or ends.
const TURNS: [&str; 4] = ["Running test", "Run complete", "Analyzing", "Analysis complete"];

/// The maximum number of lines that are added to the beginning of a wrapped operation.
const PARTS_MAX: usize = 64;

/// Returns whether a text has an operation, or a line of one of Jepsen's loggers.
pub(super) fn is_log(text: &str) -> bool {
    text.lines().any(|line| logger_end(line).is_some() || anywhere(line).is_some())
}

/// Reads a whole file. `expected` is the approximate number of operations.
pub(super) fn read(
    operations: &mut dyn Operations,
    text: &str,
    options: &ReadOptions,
    expected: usize,
) -> Result<(), Misplaced> {
    if options.order == Order::OfTimes {
        return Err(Wrong::new(
            "a log, whose operations have no times",
            "EDN or JSON, if times are to give the order",
        )
        .at(Place::line(1)));
    }

    let mut look = Look::of(text);
    let invocations =
        Lines::new(text, look).filter_map(move |(_, line)| look.find(&line)?.invocation());
    let mut runs =
        Runs::new(operations, Format::JepsenLog, options, expected, Box::new(invocations));

    // True after an operation that ends with its value.
    let mut follows_value = false;
    let mut lines = Lines::new(text, look);
    let mut last = (1, Cow::Borrowed(""));
    while let Some((number, line)) = lines.next() {
        let operation = look.find(&line);
        match &operation {
            Some(operation) => {
                let has_error = operation.read(&mut runs, Place::line(number))?;
                if let Look::Bare { may_continue } = &mut look {
                    *may_continue = has_error;
                    lines.look = look;
                }
                follows_value = !has_error;
            }
            None if line.trim().is_empty() => {}
            None if is_comment(&line) => runs.events.skipped += 1,
            None if look == Look::Bare { may_continue: false } => {
                return Err(no_operation().at(Place::line(number)));
            }
            None => {
                if line.contains("jepsen.core") && TURNS.iter().any(|turn| line.contains(turn)) {
                    runs.next()?;
                }
                runs.events.skipped += 1;
                if has_type_and_operation(&line)
                    || follows_value && line.split_whitespace().count() == 1
                {
                    runs.events.suspect_lines.push(number);
                }
                follows_value = false;
            }
        }
        last = (number, line);
    }

    if !text.ends_with('\n') {
        is_whole(&last.1, look).map_err(|wrong| wrong.at(Place::line(last.0)))?;
    }
    runs.finish()
}

/// Returns whether a type and an operation follow each other somewhere in a line.
fn has_type_and_operation(line: &str) -> bool {
    let is_kind =
        |word: &str| word.strip_prefix(':').is_some_and(|kind| events::kind(kind).is_some());
    let words = || line.split_whitespace();
    // Jepsen's analysis prints maps, in which the type follows `:type`.
    !line.contains(":type")
        && words().zip(words().skip(1)).any(|(kind, f)| is_kind(kind) && f.starts_with(':'))
}

/// The lines of a log with their numbers. The parts of an operation that was wrapped are one line
/// again.
struct Lines<'a> {
    rest: std::str::Lines<'a>,
    /// The number of lines so far.
    count: usize,
    look: Look,
}

impl<'a> Lines<'a> {
    fn new(text: &'a str, look: Look) -> Self {
        Self { rest: text.lines(), count: 0, look }
    }

    /// Joins a line with the next ones until they are an operation. Returns it, and the number of
    /// lines that were added.
    fn joined(&self, line: &str, between: &str) -> Option<(String, usize)> {
        let mut joined = line.to_owned();
        let is_part = |next: &&str| {
            !self.look.find(next).is_some_and(|found| found.is_operation())
                && logger_end(next).is_none()
        };
        for (added, next) in (1..).zip(self.rest.clone().take(PARTS_MAX).take_while(is_part)) {
            joined.extend([between, next]);
            match self.look.find(&joined).map(|found| found.said()) {
                // After a value that was read, free text would rather be another line of the log.
                Some(Ok(said)) => {
                    return (said.error.is_empty() || said.returned != Some(Returned::Ok))
                        .then_some((joined, added));
                }
                Some(Err(_)) => {}
                None => return None,
            }
        }
        None
    }
}

impl<'a> Iterator for Lines<'a> {
    type Item = (usize, Cow<'a, str>);

    fn next(&mut self) -> Option<Self::Item> {
        let line = self.rest.next()?;
        self.count += 1;
        let number = self.count;
        if line.trim().is_empty()
            || is_comment(line)
            || self.look.find(line).is_some_and(|found| found.said().is_ok())
        {
            return Some((number, line.into()));
        }

        // Some programs wrap at a space and drop it, and others wrap inside of a word.
        let (joined, added) = match [" ", ""].map(|between| self.joined(line, between)) {
            [Some(one), None] | [None, Some(one)] => one,
            [Some(one), Some(other)] if self.look.is_same(&one.0, &other.0) => one,
            _ => return Some((number, line.into())),
        };

        self.rest.nth(added - 1);
        self.count += added;
        Some((number, joined.into()))
    }
}

fn no_operation() -> Wrong {
    Wrong::new("a line without an operation", "process, type, operation and value")
}

/// The position of operations within their lines.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Look {
    /// After the name of one of Jepsen's loggers.
    Logger,
    /// After the output of any other logger.
    Anywhere,
    /// At the beginning of the line. If `may_continue`, the line may instead continue the error of
    /// the last operation.
    Bare { may_continue: bool },
}

impl Look {
    fn of(text: &str) -> Self {
        if Lines::new(text, Self::Logger).any(|(_, line)| after_logger(&line).is_some()) {
            return Self::Logger;
        }
        let mut lines = text.lines().filter(|line| !is_comment(line));
        let first = lines.find_map(|line| anywhere(line).map(|found| found.is_at_start_of(line)));
        if first == Some(true) { Self::Bare { may_continue: true } } else { Self::Anywhere }
    }

    /// Finds the operation of a line.
    fn find(self, line: &str) -> Option<LogLine<'_>> {
        match self {
            Self::Logger => after_logger(line),
            Self::Anywhere => anywhere(line),
            Self::Bare { may_continue } => {
                LogLine::new(line).filter(|found| !may_continue || found.is_operation())
            }
        }
    }

    /// Returns whether two lines have the same operation.
    fn is_same(self, one: &str, other: &str) -> bool {
        let [one, other] =
            [one, other].map(|line| self.find(line).map(|found| (found.process, found.said())));
        one == other
    }
}

/// The part of a line from the process on.
struct LogLine<'a> {
    process: &'a str,
    rest: &'a str,
}

/// Returns the offset after the name of one of Jepsen's loggers.
fn logger_end(line: &str) -> Option<usize> {
    LOGGERS.iter().find_map(|logger| Some(line.find(logger)? + logger.len()))
}

/// Finds an operation that one of Jepsen's loggers has printed.
fn after_logger(line: &str) -> Option<LogLine<'_>> {
    let rest = &line[logger_end(line)?..];
    let rest = rest.strip_prefix(':').unwrap_or(rest).trim_start();
    LogLine::new(rest.strip_prefix("- ").unwrap_or(rest))
}

/// Finds the first place in a line where a process, a type and an operation follow each other.
fn anywhere(line: &str) -> Option<LogLine<'_>> {
    let starts = line.char_indices().scan(true, |was_space, (at, c)| {
        let begins = std::mem::replace(was_space, c.is_whitespace()) && !c.is_whitespace();
        Some(begins.then_some(at))
    });
    starts.flatten().filter_map(|at| LogLine::new(&line[at..])).find(LogLine::is_operation)
}

impl<'a> LogLine<'a> {
    /// Parses a text that begins with a number or a name such as `:nemesis`.
    fn new(text: &'a str) -> Option<Self> {
        let text = text.trim_start();
        let process = text.split(char::is_whitespace).next()?;
        let is_name = process.len() > 1 && process.starts_with(':');
        let is_number = !process.is_empty() && process.bytes().all(|byte| byte.is_ascii_digit());
        let line = Self { process, rest: &text[process.len()..] };
        (is_number || is_name && line.is_operation()).then_some(line)
    }

    fn is_at_start_of(&self, line: &str) -> bool {
        line.trim_start().len() == self.process.len() + self.rest.len()
    }

    fn is_operation(&self) -> bool {
        let mut words = self.rest.split_whitespace();
        let kind = words.next().and_then(|word| word.strip_prefix(':'));
        kind.is_some_and(|kind| events::kind(kind).is_some())
            && words.next().is_some_and(|f| f.len() > 1 && f.starts_with(':'))
    }

    /// Returns the name and the value of an invocation.
    fn invocation(&self) -> Option<(Value, Value)> {
        self.said().ok().filter(|said| said.returned.is_none()).map(|said| (said.f, said.value))
    }

    /// Records the event. Returns whether free text follows its value.
    fn read(&self, runs: &mut Runs<'_>, place: Place) -> Result<bool, Misplaced> {
        let Said { returned, f, value, error } = self.said().map_err(|wrong| wrong.at(place))?;
        let has_error = !error.is_empty();
        let events = &mut runs.events;
        let f = f.name().unwrap_or_default();
        let too_large = |_| {
            Wrong::new(format!("process {}", self.process), "a process number of 64 bits").at(place)
        };
        let process = match self.process.strip_prefix(':') {
            None => self.process.parse().map_err(too_large)?,
            Some(name) => {
                let Some(process) = events.client(name, returned, f) else {
                    events.beside(name, f, &value, None, place);
                    return Ok(has_error);
                };
                process
            }
        };

        let event = Event { process, f, key: None, value: &value, has_error, time: None, place };
        match returned {
            None => events.invoke(&event)?,
            Some(Returned::Info) if !events.has_open(process) => {
                events.remark(process, f, &value, None, place)
            }
            Some(returned) => events.ret(returned, &event)?,
        }
        Ok(has_error)
    }

    fn said(&self) -> Result<Said<'a>, Wrong> {
        let (kind, rest) = syntax::first(self.rest)?.ok_or_else(no_operation)?;
        let expected = ":invoke, :ok, :fail or :info";
        let name = kind.name().ok_or_else(|| Wrong::value(&kind, expected))?;
        let returned =
            events::kind(name).ok_or_else(|| Wrong::new(format!("type :{name}"), expected))?;
        let (f, rest) =
            syntax::first(rest)?.filter(|(f, _)| f.name().is_some()).ok_or_else(no_operation)?;
        let (value, error) = match (returned, syntax::first(rest)) {
            (_, Ok(Some((value, error)))) => (value, error),
            // The error may stand in place of the value.
            (Some(Returned::Fail | Returned::Info), _) => (Value::Null, rest),
            (_, Ok(None)) => {
                return Err(Wrong::new("the end of the line", "a value: is the file cut off?"));
            }
            (_, Err(wrong)) => return Err(wrong),
        };

        let error = error.trim();
        if returned.is_none() && !error.is_empty() {
            return Err(Wrong::new(
                format!("`{}` after the value", error.chars().take(40).collect::<String>()),
                "nothing more",
            ));
        }
        Ok(Said { returned, f, value, error })
    }
}

/// The parts of a line after the process.
#[derive(PartialEq, Eq)]
struct Said<'a> {
    /// The type of the return; `None` for an invocation.
    returned: Option<Returned>,
    f: Value,
    value: Value,
    /// Free text.
    error: &'a str,
}

/// Checks that a last line without a line end is not cut off. It must be an operation or a comment.
fn is_whole(last: &str, look: Look) -> Result<(), Wrong> {
    let is_part_of_nil = |said: Said<'_>| {
        matches!(
            &said.value, Value::Other(word) if "nil".starts_with(word.as_str())
        )
    };
    if is_comment(last)
        || look.find(last).is_some_and(|found| !found.said().is_ok_and(is_part_of_nil))
    {
        return Ok(());
    }
    Err(Wrong::new(
        "a last line without an end",
        "an operation, or the end of the line: is the file cut off?",
    ))
}
