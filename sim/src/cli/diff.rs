//! `squall diff`: finds the first difference between two runs or traces.

use std::path::Path;
use std::sync::Arc;

use super::program::program;
use super::{Refused, run, shown};
use crate::campaign::single::How;
use crate::plan::Plan;
use crate::run::record::causes::BECAUSE_OF;
use crate::run::record::logs;
use crate::run::record::trace::Tracer;
use crate::scenario::ScenarioError;
use crate::scenario::error::read_file;
use crate::seeds::replay::how_of;

/// The number of common lines that are shown before the difference.
const CONTEXT: usize = 3;

pub(super) fn diff(a: &str, b: &str) -> Result<u8, Refused> {
    Ok(compare((a, &lines(a)?), (b, &lines(b)?)))
}

/// A line without the causes of its event. They follow from the lines before it, and older builds
/// do not write them.
fn without_causes(line: &str) -> &str {
    line.rsplit_once(BECAUSE_OF)
        .filter(|(_, causes)| causes.ends_with(')'))
        .map_or(line, |(event, _)| event)
}

/// Prints the first difference between two named traces. Returns the exit code.
pub(super) fn compare((a, one): (&str, &[String]), (b, other): (&str, &[String])) -> u8 {
    let same = one
        .iter()
        .zip(other)
        .take_while(|(one, other)| without_causes(one) == without_causes(other))
        .count();
    if same == one.len() && same == other.len() {
        println!("no difference in {same} events");
        return 0;
    }

    for line in &one[same.saturating_sub(CONTEXT)..same] {
        println!("  {line}");
    }
    let at = |lines: &[String]| lines.get(same).cloned().unwrap_or_else(|| "(the end)".to_owned());
    println!("- {}", at(one));
    println!("+ {}", at(other));

    let [a, b] = [a, b].map(shown::name);
    println!(
        "the first difference is in line {}, after {same} common ones (- {a}, + {b})",
        same + 1
    );
    1
}

/// The lines of a trace. `what` is a trace file, a seed file, or NAME@SEED.
fn lines(what: &str) -> Result<Vec<String>, Refused> {
    let path = Path::new(what);
    if path.is_file() {
        if path.extension().is_some_and(|extension| extension == "ron") {
            let record = program().record(path)?;
            return trace(record.plan.clone(), how_of(&record));
        }
        return Ok(read_file(path)?.lines().map(str::to_owned).collect());
    }

    let Some((name, seed)) = what.rsplit_once('@') else {
        return Err(ScenarioError::of_file(
            what,
            "no such file",
            "a trace file, a seed file, or NAME@SEED",
        )
        .into());
    };

    let seed: u64 = seed
        .parse()
        .map_err(|_| ScenarioError::of_file(what, format!("seed {seed:?}"), "a number"))?;
    trace(run::load_one(name)?.plan(seed), How::default())
}

/// The trace of a run.
pub(super) fn trace(plan: Plan, how: How) -> Result<Vec<String>, Refused> {
    let tracer = Tracer::new(&plan, Some(Vec::new()), 0, u64::MAX);
    logs::keeping(false, || {
        let out = program()
            .system
            .watch(&Arc::new(plan), how, tracer)?
            .map_or(Ok(None), Tracer::finish)?
            .unwrap_or_default();
        Ok(String::from_utf8_lossy(&out).lines().map(str::to_owned).collect())
    })
}
