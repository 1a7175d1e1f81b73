//! `squall shrink`, and the same for new records of other commands: budgets, progress, and the new
//! text of the record.
//!
//! Not here: the search ([`crate::shrink`]).

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use clap::Args;

use super::arguments::time;
use super::campaign::cores;
use super::interrupt::{self, Ended};
use super::program::program;
use super::progress::Progress;
use super::run::wall;
use super::{INTERRUPTED, Refused, failures, output, shell, shown};
use crate::campaign::single::{How, Judged, Ran};
use crate::campaign::sweep::process_cpu_ns;
use crate::run::record::course::Steering;
use crate::scenario::ScenarioError;
use crate::scenario::error::{read_file, without_bom};
use crate::seeds::folder::write_whole;
use crate::seeds::record::Record;
use crate::seeds::replay::how_of;
use crate::shrink::{FailingRun, Search, Size, obstacle};
use crate::system::Cause;

/// The beginning of the comment that says where a shrunk record comes from.
const ORIGIN: &str = "Shrunk from ";

#[derive(Debug, Args)]
pub(super) struct Shrink {
    /// The record of a failure. It is replaced, and its first text stays in RECORD.orig.
    record: PathBuf,
    /// Write the result into this file, and leave the record as it is.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Stop after this many million simulated events.
    #[arg(long, value_name = "N", default_value_t = 100)]
    budget: u32,
    /// Stop after this time, such as 30s. The result then depends on the machine.
    #[arg(long, value_name = "T", value_parser = time)]
    time_limit: Option<u64>,
    /// The number of runs at a time [default: the number of cores]. The result does not depend on
    /// it.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
    /// One line of JSON on standard output.
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy)]
pub(crate) struct Budget {
    pub events: u64,
    /// A time of [`wall`].
    pub until_ns: u64,
    pub jobs: usize,
}

/// A record that fails in this build.
pub(super) struct Failing {
    pub record: Record,
    pub how: How,
    pub judged: Judged,
    pub cause: Option<Cause>,
    /// The reason why it cannot be shrunk.
    obstacle: Option<&'static str>,
    text: String,
}

pub(super) struct Shrunk {
    pub judged: Judged,
    pub before: Size,
    pub after: Size,
    pub is_interrupted: bool,
    pub is_complete: bool,
    /// The part of the budget that it has used.
    pub events: u64,
}

pub(super) fn shrink(arguments: &Shrink) -> Result<u8, Refused> {
    let (path, out) = (&arguments.record, arguments.out.as_ref().unwrap_or(&arguments.record));
    let failing = Failing::read(path)?;
    if let Some(obstacle) = failing.obstacle {
        return Err(ScenarioError::of_file(
            shown::path(path),
            obstacle,
            "a failure that can be shrunk",
        )
        .into());
    }

    // This write also shows early that the result can be written.
    let copy = arguments.out.clone().unwrap_or_else(|| path.with_added_extension("orig"));
    if !copy.is_file() {
        write(&copy, &std::fs::read_to_string(path).unwrap_or_else(|_| failing.text.clone()))?;
    }

    let until_ns = wall().saturating_add(arguments.time_limit.unwrap_or(u64::MAX));
    let budget = Budget {
        events: u64::from(arguments.budget) * 1_000_000,
        until_ns,
        jobs: arguments.jobs.map_or_else(cores, usize::from),
    };
    let Shrunk { judged, before, after, is_interrupted, is_complete, .. } =
        failing.shrink(budget, out)?;
    let replay = failures::replay_command(out);
    eprint!(
        "{}\nbefore: {before}\nafter:  {after}\n",
        failures::describe(&judged, None, Some(failing.how), &replay)
    );

    if !is_complete {
        let why = if is_interrupted { "interrupted" } else { "the budget is spent" };
        eprintln!(
            "{why}: {} has the best so far, and can be shrunk again: {}",
            shown::path(out),
            shrink_command(out)
        );
    }

    if arguments.json {
        let (file, cpu_ns) = (out.display().to_string(), process_cpu_ns());
        output::json(&serde_json::json!({
            "seed_file": file, "replay": replay, "before": before, "after": after,
            "complete": is_complete, "cpu_ns": cpu_ns,
        }))?;
    }
    Ok(if is_interrupted { INTERRUPTED } else { 0 })
}

pub(super) fn shrink_command(record: &Path) -> String {
    format!("{} shrink {}", shell::command(), shell::quoted(record))
}

impl Failing {
    /// Reads a record and runs it.
    pub fn read(path: &Path) -> Result<Self, Refused> {
        let (file, text) = (shown::path(path), read_file(path)?);
        let record = program().parse_record(&file, &text)?;
        let how = How { twice: false, ..how_of(&record) };
        let Ran { judged, cause, .. } =
            program().system.judge(Arc::new(record.plan.clone()), how, &|_| ())?;
        let obstacle = cause.as_ref().and_then(obstacle);
        let found = match &record.bug {
            _ if failures::hangs(&judged) => "a run that hangs",
            _ if judged.failure.is_some() => {
                return Ok(Self { record, how, judged, cause, obstacle, text });
            }
            Some(_) if !cfg!(feature = "mutants") => {
                "the record of a mutant, which passes without the feature `mutants`"
            }
            _ if record.is_edited() => "an edited plan that passes",
            _ => "a run that passes in this build",
        };
        Err(ScenarioError::of_file(file, found, "a run that ends in a failure").into())
    }

    /// Shrinks the plan as far as the budget and Ctrl-C allow, and writes the record with its
    /// story.
    pub fn shrink(&self, budget: Budget, out: &Path) -> Result<Shrunk, Refused> {
        let (system, how, plan) = (program().system, self.how, Arc::clone(&self.judged.plan));
        let elusive = || {
            Refused(format!(
                "{}: found a failure that does not come again, expected a deterministic run",
                shown::path(out)
            ))
        };
        let probe = system
            .probe(&plan, how, Steering::default())
            .filter(|probe| probe.failure.is_some())
            .ok_or_else(elusive)?;
        let can_shrink = self.obstacle.is_none();
        let (first, events) = (FailingRun { plan, probe }, budget.events * u64::from(can_shrink));
        let control = self.record.bug.as_ref().map(|_| How { arena: how.arena, ..How::default() });
        let (before, progress) = (first.size(), Progress::new(events, "{bar:30} {msg}"));
        let shared = Arc::new((Mutex::new(first.clone()), AtomicBool::new(false)));
        let (theirs, bar) = (Arc::clone(&shared), progress.bar.clone());
        let work = move || {
            let found = &|found: &FailingRun| {
                theirs.0.lock().unwrap_or_else(PoisonError::into_inner).clone_from(found)
            };
            let spent = &|events| {
                bar.inc(events);
                !theirs.1.load(Ordering::Relaxed)
            };
            Search {
                system,
                how,
                control,
                jobs: budget.jobs,
                budget: events,
                runs: 0,
                best: first,
                found,
                spent,
            }
            .shrink()
        };

        let best = || shared.0.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let is_over = || {
            let so_far = format!("shrinking: {}", best().size());
            progress.tick(|| so_far.clone());
            progress.bar.set_message(so_far);
            wall() >= budget.until_ns
        };
        let ended = interrupt::until(is_over, work);
        shared.1.store(true, Ordering::Relaxed);

        let spent = progress.bar.position();
        progress.bar.finish_and_clear();
        let best = best();
        let judged = program().system.judge(Arc::clone(&best.plan), how, &|_| ())?.judged;
        let record = Record::of(&judged, self.record.bug.as_deref()).ok_or_else(elusive)?;
        let record = Record {
            status: self.record.status.clone(),
            tape: Vec::new(),
            tape_dropped: 0,
            ..record
        };
        let mut comments = self.comments();
        if best.size() != before && !comments.iter().any(|line| line.starts_with(ORIGIN)) {
            comments.push(format!(
                "{ORIGIN}{} seed {}: {before}.",
                self.record.plan.scenario, self.record.plan.seed
            ));
        }

        comments.extend(failures::story(&judged, how).iter().map(|line| format!("  {line}")));
        write(out, &record.to_ron_of(program().name.as_deref(), &comments))?;
        let (is_interrupted, is_complete) =
            (ended == Ended::Interrupted, ended == Ended::Done(true) || !can_shrink);
        Ok(Shrunk {
            judged,
            before,
            after: best.size(),
            is_interrupted,
            is_complete,
            events: spent,
        })
    }

    /// Returns whether no person and no command has touched the record since a run wrote it.
    pub fn is_fresh(&self) -> bool {
        self.record.status == crate::seeds::record::Status::New
            && self.text == self.record.to_ron_of(program().name.as_deref(), &[])
    }

    /// The comments in the file, without its title and its story.
    fn comments(&self) -> Vec<String> {
        let title = format!(" {}: ", self.record.property);
        let is_story = |line: &str| {
            line.strip_prefix("   ")
                .is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
        };
        let lines =
            without_bom(&self.text).lines().filter_map(|line| line.trim_start().strip_prefix("//"));
        lines
            .filter(|line| !line.starts_with(&title) && !is_story(line))
            .map(|line| line.trim().to_owned())
            .collect()
    }
}

/// Replaces a file as a whole.
pub(super) fn write(path: &Path, text: &str) -> Result<(), Refused> {
    // A device, such as standard output, must not be replaced.
    let is_special = path.exists() && !path.is_file() || path.is_symlink();
    let written = if is_special {
        std::fs::write(path, text)
    } else {
        write_whole(path, &path.with_added_extension("partial"), text)
    };
    written.map_err(|error| Refused(format!("{}: {error}", shown::path(path))))
}
