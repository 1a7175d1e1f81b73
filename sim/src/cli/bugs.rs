//! `squall bugs`: lists the mutants, and hunts them with the general scenarios.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use serde::Serialize;
use squall_checkers::printable::counted;
use squall_raft::mutants::Mutant;

use super::arguments::{Bugs, Hunt};
use super::interrupt::{self, Ended};
use super::output::Stopped;
use super::progress::Progress;
use super::{INTERRUPTED, Refused, output, run, shell};
use crate::arena::ArenaKind;
use crate::campaign::hunt::{self, Budget, Found, Hunted, Quarry};
use crate::seeds::folder;

/// Exit code of a hunt that found nothing, or of a control that found something.
const MISSED: u8 = 1;

/// The wall time of a hunt if no limit is given.
const BUDGET_NS: u64 = 60_000_000_000;

#[derive(Serialize)]
struct HuntJson {
    id: String,
    arena: &'static str,
    found: bool,
    base_seed: u64,
    executions: u64,
    virtual_ns: u64,
    cpu_ns: u64,
    checker: Option<&'static str>,
    seed_file: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    stopped: Option<Stopped>,
}

pub(super) fn bugs(command: &Bugs) -> Result<u8, Refused> {
    match command {
        Bugs::List => {
            for bug in Mutant::ALL {
                println!("{}  {}", bug.id(), bug.describe());
            }
            Ok(0)
        }
        Bugs::Hunt(arguments) => hunt(arguments),
    }
}

fn hunt(arguments: &Hunt) -> Result<u8, Refused> {
    let bug = match arguments.bug.as_str() {
        "none" => None,
        id => Some(named(id)?),
    };
    let unwritable = |error| Refused(format!("{}: {error}", super::shown::path(&arguments.out)));
    folder::check(&arguments.out).map_err(unwritable)?;

    let arena = arena(bug, arguments)?;
    let quarry = Quarry { arena, ..Quarry::new(bug, run::seed_or_said(arguments.seed)?) };
    let (hunted, stopped) = hunt_until(quarry, arguments)?;
    let (id, base_seed, executions) =
        (bug.map_or("none", Mutant::id), quarry.base_seed, hunted.executions);
    let written = hunted.found.as_ref().map(|found| found.record.write(&arguments.out));
    if let Some(Found { record, property }) = &hunted.found {
        eprintln!(
            "{id}: {property} after {} from base seed {base_seed}: {}",
            counted(executions, "execution"),
            record.message
        );
    } else {
        eprintln!(
            "{id}: nothing found in {} from base seed {base_seed}",
            counted(executions, "execution")
        );
    }

    let file = written.as_ref().and_then(|written| written.as_ref().ok());
    if let Some(file) = file {
        eprintln!("again: {} replay {}", shell::command(), shell::quoted(file));
    }

    if arguments.json {
        output::json(&HuntJson {
            id: id.to_owned(),
            arena: quarry.arena.name(),
            found: hunted.found.is_some(),
            base_seed,
            executions,
            virtual_ns: hunted.virtual_ns,
            cpu_ns: hunted.cpu_ns,
            checker: hunted.found.as_ref().map(|found| found.property.name()),
            seed_file: file.map(|path| path.display().to_string()),
            stopped,
        })?;
    }

    if let Some(stopped) = stopped {
        eprintln!("{}", stopped.describe());
        return Ok(INTERRUPTED);
    }
    written.transpose().map_err(unwritable)?;
    Ok(if hunted.found.is_some() == bug.is_some() { 0 } else { MISSED })
}

/// Hunts until something is found, the budget is spent, or Ctrl-C is pressed.
fn hunt_until(quarry: Quarry, arguments: &Hunt) -> Result<(Hunted, Option<Stopped>), Refused> {
    let began = run::wall();
    let budget_ns = arguments.budget.unwrap_or(if arguments.executions.is_some() {
        u64::MAX
    } else {
        BUDGET_NS
    });
    let executions_max = arguments.executions.unwrap_or(u64::MAX);
    let progress =
        Progress::new(arguments.executions.unwrap_or(0), "{spinner} {pos} executions, {elapsed}");
    let (bar, begun) = (progress.bar.clone(), Arc::new(AtomicU64::new(0)));
    let count = Arc::clone(&begun);
    let work = move || {
        // The hunt calls this before each execution.
        let spent = || {
            bar.set_position(count.fetch_add(1, Ordering::Relaxed));
            run::wall() - began >= budget_ns
        };
        hunt::hunt(quarry, &Budget { executions_max, spent: &spent })
    };

    let ended = interrupt::until(
        || {
            progress.tick(|| format!("{} executions", progress.bar.position()));
            false
        },
        work,
    );

    progress.bar.finish_and_clear();
    match ended {
        Ended::Done(hunted) => Ok((hunted?, None)),
        Ended::Interrupted | Ended::Enough => {
            let executions = begun.load(Ordering::Relaxed).saturating_sub(1);
            Ok((
                Hunted { found: None, executions, virtual_ns: 0, cpu_ns: 0 },
                Some(Stopped::Interrupted),
            ))
        }
    }
}

/// The arena of a hunt. An arena that cannot run the mutant is refused.
fn arena(bug: Option<Mutant>, arguments: &Hunt) -> Result<ArenaKind, Refused> {
    let runs_it = Quarry::new(bug, 0).arena;
    let arena = arguments.arena.unwrap_or(runs_it);
    match bug {
        Some(bug) if (bug.is_in_driver() || bug.is_in_handle()) && arena != runs_it => {
            Err(Refused(format!(
                "found --arena {arena} for {}, which is in the driver; expected an arena that runs \
                 it: {runs_it}",
                bug.id()
            )))
        }
        _ => Ok(arena),
    }
}

/// The mutant with this id.
pub(super) fn named(id: &str) -> Result<Mutant, Refused> {
    Mutant::from_id(id).ok_or_else(|| unknown(id))
}

fn unknown(id: &str) -> Refused {
    let ids: Vec<_> = Mutant::ALL.iter().map(|bug| bug.id()).collect();
    Refused(format!("found bug {id:?}, expected none or one of {}", ids.join(", ")))
}
