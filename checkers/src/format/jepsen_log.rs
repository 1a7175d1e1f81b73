//! The log of a Jepsen test, and its `history.txt`: a line for each invocation and return.
//!
//! ```text
//! INFO [2026-01-01 10:00:00,042] jepsen worker 2 - jepsen.print 2    :invoke :cas    [3 0]
//! 2026-01-01 10:00:00,043{GMT}   INFO    [jepsen worker 2] jepsen.util: 2    :ok     :cas    [3 0]
//! 4    :info   :write  1    connection refused
//! ```
//!
//! A line has the process, type, operation and value, as in [`super::edn`], then an error as free text. Jepsen's loggers
//! are `jepsen.util` and `jepsen.print`. If neither has printed an operation, every line counts that has a process, a
//! type and an operation one after the other. Other lines are skipped and counted. In a `history.txt` only the
//! continuation lines of an error may lack an operation.
//!
//! A line of `jepsen.core` at the beginning or end of a test separates runs, each on an empty system.
//! Not here: matching returns to invocations (`events`).

use super::Order;
use super::edn::syntax;
use super::error::{Misplaced, Place, Wrong};
use super::events::{self, Event, Returned, Runs};
use super::value::Value;

/// Jepsen's loggers of operations.
const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];

/// The messages of `jepsen.core` when a test begins or ends.
const TURNS: [&str; 4] = ["Running test", "Run complete", "Analyzing", "Analysis complete"];

/// Returns whether a text has an operation, or a line of one of Jepsen's loggers.
pub(super) fn is_log(text: &str) -> bool {
    text.lines().any(|line| LOGGERS.iter().any(|logger| line.contains(logger)) || anywhere(line).is_some())
}

/// Reads a whole file.
pub(super) fn read(mut runs: Runs<'_>, text: &str) -> Result<(), Misplaced> {
    if runs.options.order == Order::OfTimes {
        return Err(
            Wrong::new("a log, whose operations have no times", "EDN or JSON, if times are to give the order").at(Place::line(1))
        );
    }
    let mut look = Look::of(text);
    for (number, line) in (1..).zip(text.lines()) {
        match look.at(line) {
            Some(operation) => operation.read(&mut runs, Place::line(number))?,
            None if line.trim().is_empty() => {}
            None if look == Look::Bare { may_go_on: false } => return Err(no_operation().at(Place::line(number))),
            None => {
                if line.contains("jepsen.core") && TURNS.iter().any(|turn| line.contains(turn)) {
                    runs.next()?;
                }
                runs.events.skipped += 1;
            }
        }
    }
    is_whole(text, look)?;
    runs.finish()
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
    /// At the beginning of the line. If `may_go_on`, the line may instead continue the error of the last operation.
    Bare { may_go_on: bool },
}

impl Look {
    fn of(text: &str) -> Self {
        if text.lines().any(|line| behind_logger(line).is_some()) {
            return Self::Logger;
        }
        let first = text.lines().find_map(|line| anywhere(line).map(|found| found.is_at_start_of(line)));
        if first == Some(true) { Self::Bare { may_go_on: true } } else { Self::Anywhere }
    }

    /// Finds the operation of a line.
    fn at<'a>(&mut self, line: &'a str) -> Option<LogLine<'a>> {
        match self {
            Self::Logger => behind_logger(line),
            Self::Anywhere => anywhere(line),
            Self::Bare { may_go_on } => {
                let found = LogLine::new(line).filter(|found| !*may_go_on || found.is_operation());
                if let Some(found) = &found {
                    *may_go_on = found.has_error();
                }
                found
            }
        }
    }
}

/// The part of a line from the process on.
struct LogLine<'a> {
    process: &'a str,
    rest: &'a str,
}

/// Finds an operation that one of Jepsen's loggers has printed.
fn behind_logger(line: &str) -> Option<LogLine<'_>> {
    let behind = |logger: &&str| line.find(*logger).map(|at| &line[at + logger.len()..]);
    let rest = LOGGERS.iter().find_map(behind)?;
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
        kind.is_some_and(|kind| events::kind(kind).is_some()) && words.next().is_some_and(|f| f.len() > 1 && f.starts_with(':'))
    }

    /// Returns whether free text follows the value.
    fn has_error(&self) -> bool {
        self.said().is_ok_and(|said| !said.error.is_empty())
    }

    fn read(&self, runs: &mut Runs<'_>, place: Place) -> Result<(), Misplaced> {
        let Said { returned, f, value, error } = self.said().map_err(|wrong| wrong.at(place))?;
        let events = &mut runs.events;
        let f = f.name().unwrap_or_default();
        let too_large = |_| Wrong::new(format!("process {}", self.process), "a process number of 64 bits").at(place);
        let process = match self.process.strip_prefix(':') {
            None => self.process.parse().map_err(too_large)?,
            Some(name) => {
                let Some(process) = events.client(name, returned, f) else {
                    events.beside(name, f, &value, None, place);
                    return Ok(());
                };
                process
            }
        };
        let event = Event { process, f, key: None, value: &value, has_error: !error.is_empty(), time: None, place };
        match returned {
            None => events.invoke(&event),
            Some(Returned::Info) if !events.has_open(process) => {
                events.remark(process, f, &value, None, place);
                Ok(())
            }
            Some(returned) => events.ret(returned, &event),
        }
    }

    fn said(&self) -> Result<Said<'a>, Wrong> {
        let (kind, rest) = syntax::first(self.rest)?.ok_or_else(no_operation)?;
        let expected = ":invoke, :ok, :fail or :info";
        let name = kind.name().ok_or_else(|| Wrong::value(&kind, expected))?;
        let returned = events::kind(name).ok_or_else(|| Wrong::new(format!("type :{name}"), expected))?;
        let (f, rest) = syntax::first(rest)?.filter(|(f, _)| f.name().is_some()).ok_or_else(no_operation)?;
        let (value, error) = match (returned, syntax::first(rest)) {
            (_, Ok(Some((value, error)))) => (value, error),
            // The error may stand in place of the value.
            (Some(Returned::Fail | Returned::Info), _) => (Value::Null, rest),
            (_, Ok(None)) => return Err(Wrong::new("the end of the line", "a value: is the file cut off?")),
            (_, Err(wrong)) => return Err(wrong),
        };
        let error = error.trim();
        if returned.is_none() && !error.is_empty() {
            return Err(Wrong::new(format!("`{}` behind the value", error.chars().take(40).collect::<String>()), "nothing more"));
        }
        Ok(Said { returned, f, value, error })
    }
}

/// The parts of a line after the process.
struct Said<'a> {
    /// The type of the return; `None` for an invocation.
    returned: Option<Returned>,
    f: Value,
    value: Value,
    /// Free text.
    error: &'a str,
}

/// Checks that the text is not cut off. A last line without a line end must be an operation.
fn is_whole(text: &str, mut look: Look) -> Result<(), Misplaced> {
    let last = text.lines().next_back().unwrap_or_default();
    if text.ends_with('\n') || look.at(last).is_some() {
        return Ok(());
    }
    let wrong = Wrong::new("a last line without an end", "an operation, or the end of the line: is the file cut off?");
    Err(wrong.at(Place::line(text.lines().count())))
}
