//! The operations that programs print, as Jepsen's events in JSON. The storm adds their times, and
//! numbers their processes anew.
//!
//! Not here: the meaning of operations and the search for their order
//! ([`squall_checkers::format`]).

use std::collections::BTreeMap;

use serde_json::{Map, Value};
use squall_checkers::format::{Order, ReadError, ReadOptions, read_untyped};
use squall_checkers::linearizability::{Limits, Verdict};
use squall_checkers::violation::{Evidence, Property, Violation};
use squall_core::run::clients::Totals;
use squall_core::run::record::course::Called;
use squall_core::system::WrongAnswer;

use super::Options;

pub(super) const EXAMPLE: &str = r#"{"type":"invoke","f":"put","key":"k","value":1}"#;

const FIELDS: [&str; 8] = ["type", "f", "key", "value", "process", "error", "index", "time"];

const READS: &[&str] = &["get", "read", "contains"];

/// The writes whose result says something about the state.
const CONDITIONAL_WRITES: &[&str] = &["cas", "dequeue", "pop", "acquire", "release"];

/// The writes that do so only if they return another value than their argument.
const WRITES_WITH_RESULTS: &[&str] = &["add", "remove", "del", "delete"];

const OPERATIONS: [&[&str]; 4] = [
    READS,
    CONDITIONAL_WRITES,
    WRITES_WITH_RESULTS,
    &["put", "write", "app", "append", "enqueue", "push"],
];

#[derive(Clone, Default)]
pub(super) struct History {
    lines: Vec<String>,
    /// In the order of their invocations.
    operations: Vec<Operation>,
    /// By the start of a program and its own field `process`: the number here, and the open
    /// operation.
    processes: BTreeMap<(u64, String), (u64, Option<usize>)>,
    last_ns: u64,
    in_flight_max: u64,
    /// True once an answer depends on the state, so that the model could refute it.
    pub is_refutable: bool,
}

#[derive(Clone)]
struct Operation {
    called: Called,
    /// Its process in the history. Each start of a client has other ones.
    process: u64,
    argument: String,
    is_read: bool,
    is_ok: bool,
    /// Its last line.
    printed: Evidence,
}

/// The fields of an event.
type Event = Map<String, Value>;

/// The event in a line, also after a logger's prefix. An error says what was expected of a line
/// that was meant as one.
pub(super) fn event_in(line: &str) -> Option<Result<Event, String>> {
    let has_key = |name: &str| {
        ['"', '\''].iter().any(|quote| line.contains(&format!("{quote}{name}{quote}")))
    };
    let (mut rest, mut error) = (has_key("f").then_some(line)?, None);
    while let Some(at) = rest.find('{') {
        let mut objects = serde_json::Deserializer::from_str(&rest[at..]).into_iter::<Event>();
        match objects.next()? {
            Ok(object) if is_event(&object) => return Some(Ok(object)),
            Ok(_) => (rest, error) = (&rest[at + objects.byte_offset()..], None),
            Err(why) => (rest, error) = (&rest[at + 1..], Some(why)),
        }
    }
    error.filter(|_| has_key("type")).map(|error| Err(format!("JSON ({error})")))
}

/// A line of a log may have the fields `f` and `type`, too.
fn is_event(object: &Event) -> bool {
    let has_only_ours = object.keys().all(|name| FIELDS.contains(&name.as_str()));
    let has_our_type = match object.get("type").and_then(Value::as_str) {
        Some("info") => object
            .get("f")
            .and_then(Value::as_str)
            .is_some_and(|name| OPERATIONS.concat().contains(&name)),
        kind => matches!(kind, Some("invoke" | "ok" | "fail")),
    };
    object.contains_key("f") && (has_only_ours || has_our_type)
}

impl History {
    /// Adds an event of one start of a client. An error says what was expected instead.
    pub fn add(
        &mut self,
        (client, start): (u64, u64),
        mut event: Event,
        printed: Evidence,
    ) -> Result<(), String> {
        let word = |name| {
            event
                .get(name)
                .map(|it| it.as_str().map_or_else(|| it.to_string(), str::to_owned))
                .unwrap_or_default()
        };
        let (number, at_ns) = (self.processes.len() as u64 + 1, printed.at_ns);
        let (process, open) =
            self.processes.entry((start, word("process"))).or_insert((number, None));
        match (word("type").as_str(), open.take()) {
            ("invoke", None) => {
                let parts = ["f", "key", "value"]
                    .map(word)
                    .into_iter()
                    .filter(|part| !["", "null"].contains(&part.as_str()));
                let called = Called {
                    client,
                    at_ns,
                    ends_ns: u64::MAX,
                    question: Vec::from_iter(parts).join(" "),
                    outcome: None,
                };
                *open = Some(self.operations.len());
                self.operations.push(Operation {
                    called,
                    process: *process,
                    argument: word("value"),
                    is_read: READS.contains(&&*word("f")),
                    is_ok: false,
                    printed,
                });
            }
            ("invoke", Some(_)) => {
                return Err(
                    "`ok`, `fail` or `info` for the open operation; concurrent ones differ in \
                     `process`"
                        .to_owned(),
                );
            }
            ("info", _) => {}
            ("ok", Some(open)) if self.operations[open].is_read && !event.contains_key("value") => {
                return Err("the answer in `value`, or null there".to_owned());
            }
            (kind @ ("ok" | "fail"), Some(open)) => {
                let operation = &mut self.operations[open];
                let has_result = ![&*operation.argument, "", "null"].contains(&&*word("value"));
                let is = |names: &[&str]| names.contains(&&*word("f"));
                self.is_refutable |= kind == "ok"
                    && (is(READS)
                        || is(CONDITIONAL_WRITES)
                        || is(WRITES_WITH_RESULTS) && has_result);

                let answer = if kind == "ok" {
                    format!("-> {}", event.get("value").unwrap_or(&Value::Null))
                } else {
                    "fails".to_owned()
                };
                operation.called.outcome = Some(format!("{} {answer}", operation.called.question));
                (operation.called.ends_ns, operation.is_ok, operation.printed) =
                    (at_ns, kind == "ok", printed);
            }
            _ => {
                return Err(format!(
                    "a line such as {EXAMPLE} before each operation, and one with `ok`, `fail` or \
                     `info` after it"
                ));
            }
        }

        // Lines of one instant keep their order.
        self.last_ns = at_ns.max(self.last_ns + 1);
        event.remove("index");
        event.extend([
            ("process".to_owned(), (*process).into()),
            ("time".to_owned(), self.last_ns.into()),
        ]);
        self.lines.push(Value::from(event).to_string());
        self.in_flight_max = self
            .in_flight_max
            .max(self.processes.values().filter(|(_, open)| open.is_some()).count() as u64);
        Ok(())
    }

    /// For reads or for all other operations: whether one that began after a time has succeeded.
    /// `None` if none began.
    pub fn is_served(&self, reads: bool, since_ns: u64) -> Option<bool> {
        let late =
            self.operations.iter().rev().take_while(|operation| operation.called.at_ns > since_ns);
        late.filter(|operation| operation.is_read == reads).map(|operation| operation.is_ok).max()
    }

    /// The number of operations that have succeeded.
    pub fn answers(&self) -> u64 {
        self.operations.iter().filter(|operation| operation.is_ok).count() as u64
    }

    /// Names each client in the checker's text as the story does, and drops the lines of a file
    /// that the user has never seen.
    fn with_clients(&self, text: &str) -> String {
        let client_of = |part: &str| {
            let (process, rest) = part.split_once(" in line ")?;
            let operation = self
                .operations
                .iter()
                .find(|operation| process.parse() == Ok(operation.process))?;
            Some(format!(
                "{}{}",
                operation.called.client,
                rest.trim_start_matches(|sign: char| sign.is_ascii_digit())
            ))
        };

        Vec::from_iter(
            text.split(" of client ")
                .map(|part| client_of(part).unwrap_or_else(|| part.to_owned())),
        )
        .join(" of client ")
    }

    pub fn is_empty(&self) -> bool {
        self.operations.is_empty()
    }

    pub fn text(&self, model: &str) -> String {
        format!("{{\"meta\":{{\"model\":{model:?}}}}}\n{}\n", self.lines.join("\n"))
    }

    pub fn called(&self) -> Vec<Called> {
        let mut called =
            Vec::from_iter(self.operations.iter().map(|operation| operation.called.clone()));
        called.sort_by_key(|called| called.ends_ns);
        called
    }

    pub fn totals(&self) -> Totals {
        let count =
            |counts: fn(&&Operation) -> bool| self.operations.iter().filter(counts).count() as u64;
        let (completed, unknown) =
            (count(|it| it.called.outcome.is_some()), count(|it| it.called.outcome.is_none()));
        Totals {
            completed,
            unknown,
            reads: count(|it| it.is_read && it.is_ok),
            in_flight_max: self.in_flight_max,
            ..Totals::default()
        }
    }

    /// Looks for a wrong answer. An error says why the lines are no history.
    pub fn judge(&self, options: &Options) -> Result<Option<WrongAnswer>, String> {
        let Some(model) = options.model.as_ref().filter(|_| !self.is_empty()) else {
            return Ok(None);
        };
        let instant = self
            .operations
            .iter()
            .filter(|it| it.is_ok)
            .map(|it| it.called.at_ns == it.called.ends_ns);

        if !options.client.is_empty()
            && instant.clone().count() >= 20
            && instant.clone().filter(|it| *it).count() * 10 > instant.count() * 9
        {
            return Err(
                "found operations that take no time, expected each `invoke` to be printed and \
                 flushed before its request"
                    .to_owned(),
            );
        }

        let limits = Limits {
            configurations: crate::run::Options::default().search_max,
            ..Limits::default()
        };
        let (mut wrong, reading) =
            (None, ReadOptions { order: Order::OfTimes, ..ReadOptions::default() });
        let read = read_untyped(
            model,
            options.initial.clone().map(Into::into),
            "",
            self.text(model).into(),
            &reading,
            &mut |runs| {
                wrong = match runs[0].check(limits, &mut |_| {}) {
                    Verdict::Ok(_) => None,
                    Verdict::Unknown { limit, .. } => {
                        let message = format!(
                            "linearizability: {limit} and no verdict; fewer clients, more keys or \
                             unique values help"
                        );
                        Some(WrongAnswer::new(Violation::new(Property::GaveUp, message), None))
                    }
                    Verdict::Illegal(illegal) => {
                        let (why, text) = runs[0].explain(&illegal, limits);
                        let others =
                            why.core.operations.iter().filter(|id| **id != why.operation).take(4);
                        let operation = |id: &u64| self.operations.get(usize::try_from(*id).ok()?);
                        let printed = |id: &u64| Some(operation(id)?.printed.clone());
                        let violation =
                            Violation::new(Property::Linearizability, self.with_clients(&text))
                                .because(others.chain([&why.operation]).filter_map(printed));
                        let blamed = operation(&why.operation);
                        let wrong =
                            WrongAnswer::new(violation, blamed.map(|blamed| blamed.printed.at_ns));
                        Some(wrong.to(blamed.map_or("", |blamed| &blamed.called.question)))
                    }
                };
            },
        );

        read.map(|()| wrong).map_err(|error| match error {
            ReadError::Model(error) => error.to_string(),
            ReadError::Format(error) => {
                let line =
                    self.lines.get(error.place.line.wrapping_sub(2)).map_or("", String::as_str);
                format!(
                    "found {} in the printed operation {line}, expected {}",
                    error.found, error.expected
                )
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operation_may_have_a_prefix_and_a_line_of_a_log_is_none() {
        let lines = [
            (
                r#"12:00 INFO span{id=1}: {"type":"ok","f":"get","value":{"a":1}} took=3ms"#,
                Some(true),
            ),
            (r#"{"type":"info","f":"put","why":"timeout"}"#, Some(true)),
            (r#"{"type":"invok","f":"get"}"#, Some(true)),
            ("{'type': 'ok', 'f': 'get'}", Some(false)),
            (r#"{"level":"info","key":"f"}"#, None),
            (r#"{"type":"info","f":"main.go","msg":"stored"}"#, None),
            (r#"{"msg":"got","body":{"type":"invoke","f":"get"}}"#, None),
        ];
        lines.into_iter().for_each(|(line, is_event)| {
            assert_eq!(event_in(line).map(|event| event.is_ok()), is_event, "{line}")
        });
    }
}
