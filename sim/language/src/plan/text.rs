//! Plans as RON: laid out for people, one fault or operation per line, and exact.
//!
//! Not here: failure records, which contain a plan.

use std::fmt::Write as _;

use serde::Serialize;
use squall_checkers::printable::counted;

use super::{Client, Expected, Op, Operation, Plan, Value, written};
use crate::erased;
use crate::scenario::error::parse_own;
use crate::scenario::{Nanos, ScenarioError, What};

impl Plan {
    /// The canonical text: equal plans have equal texts, and [`Plan::from_ron`] reads it back.
    #[must_use]
    pub fn to_ron(&self) -> String {
        let mut out = String::from("(\n");
        field(&mut out, "scenario", &self.scenario);
        field(&mut out, "seed", &self.seed);
        field(&mut out, "nodes", &self.nodes);
        field(&mut out, "safety", &self.safety);
        field(&mut out, "settle_election_timeouts", &self.settle_election_timeouts);
        field(&mut out, "engine", &self.engine);
        if !self.priorities.is_empty() {
            field(&mut out, "priorities", &self.priorities);
        }
        field(&mut out, "network", &self.network);
        field(&mut out, "disk", &self.disk);
        list(&mut out, "clocks", &self.clocks);
        list(&mut out, "faults", &self.faults);
        out.push_str("    clients: [\n");
        for each in &self.clients {
            client(&mut out, each);
        }
        out.push_str("    ],\n");
        field(&mut out, "sometimes", &self.sometimes);
        if !self.never.is_empty() {
            field(&mut out, "never", &self.never);
        }
        field(&mut out, "expect", &self.expect);
        out.push_str(")\n");
        out
    }

    /// Reads and checks a plan; `file` is its name in errors.
    ///
    /// # Errors
    /// The first error or inconsistency, with its position.
    pub fn from_ron(file: &str, text: &str) -> Result<Self, ScenarioError> {
        let plan: Self = parse_own(file, text, "a plan")?;
        plan.validate().map_err(|invalid| ScenarioError::locate(file, text, &invalid))?;
        Ok(plan)
    }

    /// A hash of the canonical text, by which an edited plan is recognised. Comments and layout do
    /// not count.
    ///
    /// A later release may write more fields for the same plan. Hashes in files are therefore
    /// compared with the text of the file.
    #[must_use]
    pub fn content_hash(&self) -> u64 {
        written::by_blocks(self.to_ron().as_bytes())
    }

    /// The settings that differ from their defaults, beyond those that a summary always has.
    fn unusual(&self) -> String {
        let mut words = self.engine.changed_with_values();
        if !self.priorities.is_empty() {
            words.push(format!(
                "priorities {}",
                Vec::from_iter(self.priorities.iter().map(ToString::to_string)).join(" ")
            ));
        }

        let (Self { network, disk, .. }, usual) = (self, crate::scenario::Disk::default());
        words.extend(
            (network.reorder_ppm > 0).then(|| format!("reorder_delay {}", network.reorder_delay)),
        );
        words.extend((disk.write != usual.write).then(|| format!("write {}", disk.write)));
        words.extend(
            (disk.slow_ppm > 0)
                .then(|| format!("slow operations {} ppm of {}", disk.slow_ppm, disk.slow)),
        );

        let clock = |clock: &super::Clock| {
            Some(format!("clock {} +{} at {} ppm", clock.node()?, clock.offset, clock.rate_ppm))
        };
        words.extend(self.clocks.iter().filter_map(clock));
        if words.is_empty() { String::new() } else { format!("{}; ", words.join(", ")) }
    }

    /// The drawn settings in one line, to be printed beside the seed.
    #[must_use]
    pub fn summary(&self) -> String {
        let mut kinds: Vec<(&str, u64)> = Vec::new();
        for fault in &self.faults {
            match kinds.iter_mut().find(|(kind, _)| *kind == fault.what.kind()) {
                Some((_, count)) => *count += 1,
                None => kinds.push((fault.what.kind(), 1)),
            }
        }

        let faults: Vec<_> = kinds.iter().map(|(kind, count)| format!("{count} {kind}")).collect();
        let faults = if faults.is_empty() { "none".to_owned() } else { faults.join(", ") };
        let unusual = self.unusual();
        let Self { nodes, safety, network, disk, clients, .. } = self;
        format!(
            "{}, {safety}, {}; latency {}, loss {} ppm, duplicates {} ppm, reordered {} ppm, fsync \
             {}; {unusual}faults: {faults}",
            counted(*nodes, "node"),
            counted(clients.len(), "client"),
            network.latency,
            network.loss_ppm,
            network.duplicate_ppm,
            network.reorder_ppm,
            disk.fsync,
        )
    }
}

/// A value on one line, with spaces between its parts.
#[doc(hidden)]
pub fn line<T: Serialize>(value: &T) -> String {
    // Serializing to a string fails only for types that RON cannot write, and a plan has none.
    let config = ron::ser::PrettyConfig::new().depth_limit(0).new_line("\n").escape_strings(true);
    ron::ser::to_string_pretty(value as &dyn erased::Serialize, config).unwrap_or_default()
}

#[doc(hidden)]
pub fn field<T: Serialize>(out: &mut String, name: &str, value: &T) {
    let _ = writeln!(out, "    {name}: {},", line(value));
}

#[doc(hidden)]
pub fn list<T: Serialize>(out: &mut String, name: &str, values: &[T]) {
    if values.is_empty() {
        return;
    }
    let _ = writeln!(out, "    {name}: [");
    for value in values {
        let _ = writeln!(out, "        {},", line(value));
    }
    out.push_str("    ],\n");
}

fn client(out: &mut String, client: &Client) {
    let Client { id, pace, timeout, retries, operations } = client;
    let (pace, timeout) = (line(pace), line(timeout));
    let _ = writeln!(
        out,
        "        (id: {id}, pace: {pace}, timeout: {timeout}, retries: {retries}, operations: ["
    );
    for operation in operations {
        operation_line(out, "think", operation.think, operation);
    }
    out.push_str("        ]),\n");
}

/// A fault on one line. Unlike [`line()`], it is compiled here, and not by an optimised caller.
#[doc(hidden)]
pub fn effect(what: &What) -> String {
    line(what)
}

/// Writes an operation as [`line()`] would, with this time. A plan has thousands, and the
/// serializer is not optimised here.
pub(super) fn operation_line(
    out: &mut String,
    name: &str,
    time: Nanos,
    Operation { think: _, key, op, late_duplicate }: &Operation,
) {
    let quoted = |value: &Value| {
        let is_plain =
            value.tag().bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
        if is_plain { format!("\"{value}\"") } else { line(value) }
    };
    let _ = write!(out, "            ({name}: \"{time}\", key: {key}, op: ");
    let _ = match op {
        Op::Get => write!(out, "Get"),
        Op::Delete => write!(out, "Delete"),
        Op::Put(value) => write!(out, "Put({})", quoted(value)),
        Op::Append(value) => write!(out, "Append({})", quoted(value)),
        Op::Cas { expected: Expected::LastSeen, new } => {
            write!(out, "Cas(expected: LastSeen, new: {})", quoted(new))
        }
        Op::Cas { .. } => out.write_str(&line(op)),
    };

    if let Some(late) = late_duplicate {
        let _ = write!(out, ", late_duplicate: \"{late}\"");
    }
    out.push_str("),\n");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operation_is_written_as_the_serializer_writes_it() {
        for value in [("c1-2", 0), ("c1-2", 9), ("", 0), ("Say(\"a+b\\'\n\")", 0)]
            .map(|(tag, bytes)| Value::sized(tag, bytes))
        {
            let expected = [Expected::LastSeen, Expected::Absent, Expected::Value(value.clone())];
            let swaps = expected.map(|expected| Op::Cas { expected, new: value.clone() });
            for op in [Op::Get, Op::Delete, Op::Put(value.clone()), Op::Append(value)]
                .into_iter()
                .chain(swaps)
            {
                for late_duplicate in [None, Some(Nanos::ms(3))] {
                    let (operation, mut out) = (
                        Operation { think: Nanos(1_500), key: 7, op: op.clone(), late_duplicate },
                        String::new(),
                    );
                    operation_line(&mut out, "think", operation.think, &operation);
                    assert_eq!(out, format!("            {},\n", line(&operation)));
                }
            }
        }
    }
}
