//! Reads operations from objects.

use super::super::error::{Misplaced, Place, Wrong};
use super::super::events::{absent, key_bytes};
use super::super::maps::Maps;
use super::super::operations::{Beside, Operations};
use super::super::spelling::{Asked, named};
use super::super::times::{self, Times};
use super::super::value::Value;
use super::super::{Format, ReadOptions};
use super::line::{self, Line, reword};
use super::meta::Meta;
use super::objects::{Object, objects, without_comments};
use crate::history::{Operation, Outcome};
use crate::lookup::Lookup;
use bytes::Bytes;
use std::collections::BTreeSet;

/// Reads a whole file. `expected` is the approximate number of operations.
pub(in super::super) fn read(
    operations: &mut dyn Operations,
    text: &str,
    options: &ReadOptions,
    expected: usize,
) -> Result<(), Misplaced> {
    let (text, comments) = without_comments(text);
    let text = &*text;
    let mut first = objects(text)
        .filter_map(Result::ok)
        .filter(|(number, object)| !matches!(Meta::parse(object, *number), Ok(Some(_))));
    if first.next().is_some_and(|(_, object)| is_event(object)) {
        let all = || objects(text).filter_map(|object| Value::parse_json(object.ok()?.1).ok());
        events(Maps::new(operations, Format::Jsonl, options, expected, all), text, &comments)
    } else {
        whole_operations(operations, text, &comments, expected)
    }
}

/// Removes the comments in front of a line, and returns their number.
fn take_before(comments: &mut &[usize], line: usize) -> usize {
    let count = comments.partition_point(|comment| *comment < line);
    *comments = &comments[count..];
    count
}

/// Returns whether an object has a key that only events have. The object may be malformed.
fn is_event(object: &str) -> bool {
    let is_key =
        |(at, name): (usize, &str)| object[at + name.len()..].trim_start().starts_with(':');
    ["\"process\"", "\"type\""].iter().any(|name| object.match_indices(name).any(is_key))
}

/// Reads objects that are invocations and returns.
fn events(mut maps: Maps<'_>, text: &str, mut comments: &[usize]) -> Result<(), Misplaced> {
    let mut model = None;
    for object in objects(text) {
        let (number, object) = object?;
        if let Some(meta) = meta(object, number, &mut model)? {
            maps.next_run()?;
            maps.runs.events.empty_is_present = meta.empty_is_present();
            continue;
        }
        let map = Value::parse_json(object).map_err(|error| reword(number, &error))?;
        maps.map(&map, Place::line(number))?;
        maps.runs.events.skipped += take_before(&mut comments, number);
    }
    maps.runs.events.skipped += comments.len();
    maps.runs.finish()
}

/// Reads objects that are whole operations.
fn whole_operations(
    operations: &mut dyn Operations,
    text: &str,
    mut comments: &[usize],
    expected: usize,
) -> Result<(), Misplaced> {
    operations.reserve(expected);
    let (witness, lines) = (Vec::with_capacity(expected), Vec::with_capacity(expected));
    let times = Times::of(|| line::times(text));
    let mut reader = LineReader {
        operations,
        meta: Meta::default(),
        times,
        witness,
        lines,
        keys: BTreeSet::new(),
    };

    let (mut last, mut model) = (1, None);
    for object in objects(text) {
        let object = object?;
        last = object.0;
        match meta(object.1, object.0, &mut model)? {
            None => reader.object(object)?,
            Some(meta) => {
                // A meta line at the beginning of the file ends no run.
                if reader.meta != Meta::default() || !reader.lines.is_empty() {
                    reader.end_run(last, take_before(&mut comments, last))?;
                }
                reader.meta = meta;
            }
        }
    }
    reader.end_run(last, comments.len())
}

/// Parses an object as a meta line; `None` if it is an operation. All runs of a file are judged by
/// one `model`.
fn meta(
    object: &str,
    number: usize,
    model: &mut Option<String>,
) -> Result<Option<Meta>, Misplaced> {
    let inside = object.trim_start().strip_prefix('{').map(str::trim_start);
    let meta = if inside.is_some_and(|inside| inside.starts_with("\"meta\"")) {
        Meta::parse(object, number)?
    } else {
        None
    };

    if let Some(named) = meta.as_ref().and_then(|meta| meta.model.as_ref()) {
        let first = model.get_or_insert_with(|| named.clone());
        if first != named {
            let wrong = Wrong::new(
                format!("the model `{named}`"),
                format!("`{first}`, as in the run before"),
            );
            return Err(wrong.at(Place::line(number)));
        }
    }
    Ok(meta)
}

struct LineReader<'m> {
    operations: &'m mut dyn Operations,
    meta: Meta,
    times: Times,
    witness: Vec<Option<u64>>,
    lines: Vec<usize>,
    /// The keys so far. There are few, so all operations on a key share its bytes.
    keys: BTreeSet<Bytes>,
}

impl LineReader<'_> {
    fn object(&mut self, (number, text): Object<'_>) -> Result<(), Misplaced> {
        // serde would also accept a list that has the fields in order.
        if !text.trim_start().starts_with('{') {
            return Err(Wrong::new("a line without an object", "an operation as a JSON object")
                .at(Place::line(number)));
        }
        let line: Line<'_> = serde_json::from_str(text).map_err(|error| reword(number, &error))?;
        self.operation(number, line).map_err(|wrong| wrong.at(Place::line(number)))
    }

    fn operation(&mut self, number: usize, line: Line<'_>) -> Result<(), Wrong> {
        let time = |name: &str, time: &Value| {
            self.times.number(time).ok_or_else(|| {
                Wrong::value(time, format!("a time as `{name}`: {}", times::EXPECTED))
            })
        };
        let t0 = time("t0", &line.t0)?;
        let t1 = (line.t1 != Value::Null).then(|| time("t1", &line.t1)).transpose()?;
        if t1.is_some_and(|t1| t1 < t0) {
            return Err(Wrong::new(
                format!("`t1` {}", line.t1.describe()),
                format!("`t0`, {}, or later", line.t0.describe()),
            ));
        }

        let named = named(self.operations.names(), &line.f)?;
        let key = (line.k != Value::Null).then(|| self.key(&line.k)).transpose()?;
        let asked = Asked { f: named.name, key, a: self.value(line.a), b: self.value(line.b) };
        let place = self.operations.count();
        self.operations.invoke(line.i, line.c, &asked, t0)?;

        let answer = line.out.map(|out| self.value(out));
        match (line.fail, t1, &answer) {
            (false, Some(t1), answer) => self.operations.answer(place, answer.as_ref(), t1)?,
            (_, _, Some(answer)) => {
                return Err(Wrong::value(answer, "no `out` of an operation that was not answered"));
            }
            (has_failed, t1, None) => self.operations.end(place, has_failed, t1.unwrap_or(t0)),
        }

        self.witness.push(line.w);
        self.lines.push(number);
        Ok(())
    }

    fn key(&mut self, key: &Value) -> Result<Bytes, Wrong> {
        let key = key_bytes(key)?;
        if let Some(known) = self.keys.get(&key) {
            return Ok(known.clone());
        }
        self.keys.insert(key.clone());
        Ok(key)
    }

    fn value(&self, value: Value) -> Value {
        if self.meta.empty_is_present() { value } else { absent(self.operations, value) }
    }

    /// Ends the run at this line. `skipped` is the number of its comments.
    fn end_run(&mut self, last: usize, skipped: usize) -> Result<(), Misplaced> {
        let found = self.lines.len() as u64;
        if let Some(ops) = self.meta.ops.filter(|ops| *ops != found) {
            let wrong = Wrong::new(
                format!("{found} operations"),
                format!("{ops}, as the meta line says: is the file cut off?"),
            );
            return Err(wrong.at(Place::line(last)));
        }

        self.keys.clear();
        let (witness, lines) = (std::mem::take(&mut self.witness), std::mem::take(&mut self.lines));
        self.operations.end_run(Beside {
            format: Format::Jsonl,
            witness,
            lines,
            skipped,
            suspect_lines: Vec::new(),
            annotations: Vec::new(),
        })?;
        one_after_the_other(self.operations, &self.times)
    }
}

/// Checks that each client has one operation at a time. After an unknown outcome it may continue at
/// once.
fn one_after_the_other(operations: &mut dyn Operations, times: &Times) -> Result<(), Misplaced> {
    let mut last: Lookup<u64, Option<(u64, u64, usize)>> = Lookup::default();
    for (operation, line) in (0..).map_while(|place| operations.ended(place)) {
        let Operation { client, invoked_at, .. } = operation;
        let returned_at =
            if operation.outcome == Outcome::Unknown { 0 } else { operation.returned_at };
        let last = last.or_insert(client, None);

        // Of two operations that begin at one time, the one that ends then was the first.
        if returned_at <= invoked_at && last.is_some_and(|(invoked, ..)| invoked == invoked_at) {
            continue;
        }

        if let Some((_, returned_at, first)) = last
            .replace((invoked_at, returned_at, line))
            .filter(|(_, returned, _)| invoked_at < *returned)
        {
            let [invoked_at, returned_at] =
                [invoked_at, returned_at].map(|time| times.describe(time));
            let found = format!("a second invocation of client {client} at {invoked_at}");
            let wrong = Wrong::new(
                found,
                format!("its operation of line {first} to return first, at {returned_at}"),
            );
            return Err(wrong.at(Place::line(line)));
        }
    }
    Ok(())
}
