//! `squall hunt --merge`: adds up the state files of all shards. Nothing runs.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::arguments::Hunt;
use super::state::{HuntState, StateFile};
use super::summary::HuntSummary;
use crate::campaign::verdict::Verdict;
use crate::cli::{PANIC, Refused, USAGE, output, shown};

/// A state, and the name of its file.
type Named<'a> = (&'a Path, HuntState);

pub(super) fn merge(arguments: &Hunt) -> Result<u8, Refused> {
    let shards = by_number(read(&arguments.merge)?);
    let Some((_, (_, first))) = shards.first_key_value() else { return Ok(USAGE) };
    let count = first.exploration.shard.count();

    // A shard writes its file before its first run.
    let has_run =
        |number: &u32| shards.get(number).is_some_and(|(_, state)| state.exploration.runs() > 0);
    let missing: Vec<u32> = (1..=count).filter(|number| !has_run(number)).collect();
    let mut sum = first.clone();
    for (_, state) in shards.values().skip(1) {
        sum.merge(state);
    }

    let mut summary = HuntSummary::new(&sum);
    (summary.shard, summary.missing_shards) = (None, missing);
    if arguments.json {
        output::json(&summary)?;
    }
    eprint!("{}", summary.describe(arguments.verbose));

    let missing: Vec<_> = summary.missing_shards.iter().map(ToString::to_string).collect();
    if !missing.is_empty() {
        eprintln!("\nmissing shards of {count}: {}", missing.join(", "));
    }

    match summary.verdict() {
        _ if !summary.panics.is_empty() => Ok(PANIC),
        Verdict::Pass if !missing.is_empty() => Ok(USAGE),
        verdict => Ok(verdict.code()),
    }
}

/// Reads all files. Their errors are reported together.
fn read(paths: &[PathBuf]) -> Result<Vec<Named<'_>>, Refused> {
    let mut read: Vec<Named<'_>> = Vec::new();
    let mut errors = Vec::new();
    for path in paths.iter().map(PathBuf::as_path) {
        let checked = StateFile::read(path).and_then(|file| {
            if let Some((first, state)) = read.first() {
                file.belongs_to(state, &shown::path(first))?;
            }
            Ok(file.state)
        });
        match checked {
            Ok(state) => read.push((path, state)),
            Err(error) => errors.push(error.to_string()),
        }
    }
    if errors.is_empty() { Ok(read) } else { Err(Refused(errors.join("\n"))) }
}

/// The states by the numbers of their shards. Of two files for one shard, only the one with more
/// runs counts, because both have run the same seeds.
fn by_number(states: Vec<Named<'_>>) -> BTreeMap<u32, Named<'_>> {
    let mut shards: BTreeMap<u32, Named<'_>> = BTreeMap::new();
    for (path, state) in states {
        let shard = state.exploration.shard;
        let Some((other, known)) = shards.remove(&shard.number()) else {
            shards.insert(shard.number(), (path, state));
            continue;
        };
        let is_longer = known.exploration.runs() < state.exploration.runs();
        let (counts, ignored) =
            if is_longer { ((path, state), other) } else { ((other, known), path) };
        eprintln!(
            "shard {shard} is there twice: {} counts, {} does not",
            shown::path(counts.0),
            shown::path(ignored)
        );
        shards.insert(shard.number(), counts);
    }
    shards
}
