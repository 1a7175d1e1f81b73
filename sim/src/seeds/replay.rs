//! Runs a record again and compares the result with the record.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::record::{Record, Status, hex};
use super::retry::{Retried, retry};
use crate::campaign::key_value;
use crate::campaign::single::{How, Judged};
use crate::campaign::system::AnySystem;
use crate::run::settings::SettingsError;
use crate::scenario::Mark;

/// A record that was run again.
#[derive(Clone, Debug)]
pub struct Replayed {
    /// The new result.
    pub judged: Judged,
    /// Set if the plan was edited after it was recorded.
    pub edited: bool,
    /// True if the trace hash is the recorded one. `None` if it cannot be compared.
    pub same_hash: Option<bool>,
    /// Marks that the recorded run reached and this one did not. The record then no longer shows
    /// the same thing.
    pub stale: Vec<Mark>,
    /// The mutant that was active.
    pub bug: Option<String>,
}

/// Runs a record's plan twice and compares the results.
///
/// # Errors
/// If the engine rejects the plan's settings.
pub fn replay(record: &Record) -> Result<Replayed, SettingsError> {
    replay_on(key_value(), record)
}

/// As [`replay`], with any system.
pub(crate) fn replay_on(
    system: &dyn AnySystem,
    record: &Record,
) -> Result<Replayed, SettingsError> {
    let judged = system.judge(Arc::new(record.plan.clone()), how_of(record), &|_| ())?.judged;
    let reached = judged.outcome.as_ref().map(|outcome| &outcome.marks);
    let stale = record
        .marks
        .iter()
        .copied()
        .filter(|mark| !reached.is_some_and(|marks| marks.contains_key(mark)))
        .collect();
    let comparable = record.hash_is_comparable() && bug_is_active(record);
    let hash = judged.outcome.as_ref().map(|outcome| hex(outcome.hash));
    let same_hash = hash.filter(|_| comparable).map(|hash| hash == record.trace_hash);
    let bug = record.bug.clone().filter(|_| bug_is_active(record));
    Ok(Replayed { judged, edited: record.is_edited(), same_hash, stale, bug })
}

/// The settings with which this build runs a record.
#[must_use]
pub fn how_of(record: &Record) -> How {
    How {
        arena: record.arena(),
        twice: true,
        #[cfg(feature = "mutants")]
        bug: record.bug.as_deref().and_then(squall_raft::mutants::Mutant::from_id),
        ..How::default()
    }
}

/// True if this build runs the record as it was recorded.
fn bug_is_active(record: &Record) -> bool {
    record.bug.is_none() || cfg!(feature = "mutants")
}

/// Compares a new run of a record with the demands of its status.
///
/// # Errors
/// The action that a person must take.
pub fn check(record: &Record) -> Result<(), String> {
    compare(record, &replay(record).map_err(cannot_run)?)
}

/// As [`check`]. If the trace has changed, other seeds look for the failure for this many events.
/// Returns the number of these seeds.
///
/// # Errors
/// The action that a person must take. A failure that is back is recorded in the folder `out`.
pub fn guard(record: &Record, events: u64, out: &Path) -> Result<u64, String> {
    let mut replayed = replay(record).map_err(cannot_run)?;
    // The search for a failure that is there ends early, so it can afford a higher limit.
    let events = if must_fail(record) { events.saturating_mul(50) } else { events };
    let Retried { tries, failed, has_marks } =
        retry(key_value(), record, &replayed.judged, events).map_err(cannot_run)?;
    if has_marks {
        replayed.stale.clear();
    }

    match failed.and_then(|ran| Record::of(&ran.judged, None)) {
        None => compare(record, &replayed).map(|()| tries),
        Some(_) if must_fail(record) => Ok(tries),
        Some(new) => {
            let path = new.write(out).map_err(|error| format!("{}: {error}", out.display()))?;
            let again = format!("cargo run -- replay {path:?}");
            Err(format!(
                "its trace has changed, and try {tries} with another seed fails: {}\n  again: \
                 {again}",
                new.message
            ))
        }
    }
}

/// Returns whether a record's failure is expected in this build.
pub(super) fn must_fail(record: &Record) -> bool {
    wanted(record).flatten().is_some()
}

fn cannot_run(error: SettingsError) -> String {
    format!("cannot be run: {error}")
}

fn compare(record: &Record, replayed: &Replayed) -> Result<(), String> {
    let found = replayed.judged.failure.as_ref().map(|failure| failure.property.name());
    let wanted = wanted(record);
    if let Some(wanted) = wanted
        && found != wanted
    {
        let say = |property: Option<&str>| {
            property.map_or("a run that passes".to_owned(), |name| format!("a violation of {name}"))
        };
        return Err(format!(
            "found {}, expected {} ({:?})",
            say(found),
            say(wanted),
            record.status
        ));
    }

    if wanted.is_none() {
        return Err(format!(
            "is new ({}): look at it, then set its status to Open(\"why\") or Fixed",
            record.message
        ));
    }
    if replayed.same_hash == Some(false) {
        return Err(
            "found another trace hash than the recorded one, by the same sources: a run is not \
             deterministic"
                .to_owned(),
        );
    }

    if !replayed.stale.is_empty() && record.bug.is_none() {
        let names: Vec<_> = replayed.stale.iter().map(|mark| mark.name()).collect();
        return Err(format!("is stale: it no longer reaches {}", names.join(", ")));
    }
    Ok(())
}

/// The demand of a record's status. `None` for a new record, otherwise the property that must be
/// violated, if there is one.
fn wanted(record: &Record) -> Option<Option<&str>> {
    match (&record.status, &record.bug) {
        (Status::New, _) => None,
        (Status::Open(_), _) => Some(Some(&record.property)),
        (Status::Fixed, Some(_)) if cfg!(feature = "mutants") => Some(Some(&record.property)),
        (Status::Fixed, _) => Some(None),
    }
}

/// Every record below a folder, sorted by path.
///
/// # Errors
/// If a folder cannot be read.
pub fn files(folder: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    if !folder.exists() {
        return Ok(found);
    }
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        let hidden = path.file_name().is_some_and(|name| name.to_string_lossy().starts_with('.'));
        if path.is_dir() {
            found.extend(files(&path)?);
        } else if !hidden && path.extension().is_some_and(|extension| extension == "ron") {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}
