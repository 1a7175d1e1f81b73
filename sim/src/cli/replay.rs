//! `squall replay`: repeats a recorded failure, or one seed of a scenario.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, OnceLock};

use serde::Serialize;
use squall_checkers::printable::counted;

use super::arguments::Replay;
use super::program::program;
use super::{Refused, USAGE, diff, output, run, terminal};
use crate::campaign::single::{How, Judged};
use crate::campaign::verdict::Verdict;
use crate::plan::Plan;
use crate::run::finish::HANDLES;
use crate::run::record::logs;
use crate::run::record::state_at::StateAt;
use crate::run::record::trace::{Filter, Tracer};
use crate::scenario::Mark;
use crate::scenario::error::read_file;
use crate::seeds::record::{Record, hex};
use crate::seeds::replay::{self, Replayed, how_of};
use crate::seeds::retry::{Retried, retry};

#[derive(Serialize)]
struct ReplayJson {
    name: String,
    seed: u64,
    arena: &'static str,
    verdict: Verdict,
    property: Option<&'static str>,
    trace_hash: Option<String>,
    edited: bool,
    same_hash: Option<bool>,
    bug: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    state: Option<StateAt>,
    #[serde(skip_serializing_if = "Option::is_none")]
    story: Option<Vec<String>>,
}

/// The arguments of this process, if it replays with a trace.
static TRACING: OnceLock<Replay> = OnceLock::new();

/// Writes the trace of a run that gets no verdict. It shows how far the programs came.
#[cfg(programs)]
pub(super) fn trace_refused(plan: &Arc<Plan>) {
    if let Some(arguments) = TRACING.get()
        && let Ok(file) = arguments.trace_out.as_deref().map(create).transpose()
        && let Ok(written) = trace(plan, How::default(), file, arguments, None)
    {
        terminal::keep(written);
    }
}

pub(super) fn replay(arguments: &Replay) -> Result<u8, Refused> {
    if wants_trace(arguments) {
        TRACING.get_or_init(|| arguments.clone());
    }
    let record = record(arguments)?;
    if let Some(record) = record
        .as_ref()
        .filter(|record| arguments.arena.is_some_and(|arena| arena != record.arena()))
    {
        let arena = record.arena();
        return Err(Refused(format!(
            "found --arena beside a record of the arena {arena}, expected neither or the same"
        )));
    }

    let is_record = record.is_some();
    let (mut replayed, how) = match record {
        Some(record) => (guarded(&record)?, how_of(&record)),
        None => seed(arguments)?,
    };

    // A user's code may hang, so further runs get a time limit.
    let how = How { apart: program().name.is_some(), ..how };
    // The fingerprint does not cover a user's sources. Another hash then means that they have
    // changed.
    replayed.same_hash = replayed.same_hash.filter(|is_same| *is_same || program().name.is_none());
    if let Some(event) = arguments.debug_at {
        program()
            .system
            .stop_before(&replayed.judged.plan, event, wait_for_debugger)
            .map_err(|why| Refused(format!("--debug-at: {why}")))?;
        return Ok(0);
    }

    if let Some(binary) = &arguments.against {
        return against(binary, &arguments.what, is_record, &replayed.judged.plan, how);
    }
    let file = arguments.trace_out.as_deref().map(create).transpose()?;
    let judged = &replayed.judged;
    let state = arguments.state_at.map_or(Ok(None), |at_ns| state_at(&judged.plan, how, at_ns))?;
    let in_trace = prints_trace(arguments) && file.is_none();
    let traced = if wants_trace(arguments) {
        trace(&judged.plan, how, file, arguments, state.clone().filter(|_| in_trace))?
    } else {
        Ok(())
    };
    let story = super::failures::story(judged, how);
    show(&replayed, if arguments.story { &[] } else { &story });
    story.iter().filter(|_| arguments.story && !arguments.json).for_each(|line| println!("{line}"));
    if let Some(state) = state.as_ref().filter(|_| !in_trace && !arguments.json) {
        println!("{state}");
    }

    if arguments.json {
        output::json(&ReplayJson {
            name: judged.plan.scenario.clone(),
            seed: judged.plan.seed,
            arena: judged.arena.name(),
            verdict: judged.verdict(),
            property: judged.failure.as_ref().map(|failure| failure.property.name()),
            trace_hash: judged.outcome.as_ref().map(|outcome| hex(outcome.hash)),
            edited: replayed.edited,
            same_hash: replayed.same_hash,
            bug: replayed.bug.clone(),
            state,
            story: arguments.story.then_some(story),
        })?;
    }

    let verdict =
        if replayed.same_hash == Some(false) { Verdict::Nondeterminism } else { judged.verdict() };
    match (traced, &arguments.trace_out) {
        // A reader may close a pager early, which is not an error. Other errors are reported at the
        // end.
        (Err(error), None) => terminal::keep(Err(error)),
        (Err(error), Some(file)) => {
            eprintln!("{}: {error}", file.display());
            return Ok(if verdict.code() == 0 { USAGE } else { verdict.code() });
        }
        (Ok(()), _) => {}
    }
    Ok(verdict.code())
}

/// Replays a record. Programs may have no test target, so their changed trace gets its other seeds
/// here.
fn guarded(record: &Record) -> Result<Replayed, Refused> {
    let replayed = replay::replay_on(program().system, record)?;
    let events = if program().system.has_programs() && !replayed.edited { 1_000_000 } else { 0 };
    if events > 0 && replayed.judged.failure.is_none() {
        eprintln!("the recorded seed passes; trying other seeds");
    }
    let Retried { tries, failed, .. } = retry(program().system, record, &replayed.judged, events)?;
    if tries > 0 {
        eprintln!(
            "the trace has changed, so the plan was tried with {}",
            counted(tries, "other seed")
        );
    }
    Ok(match failed {
        Some(ran) => Replayed { judged: ran.judged, ..replayed },
        None => replayed,
    })
}

fn wait_for_debugger(stopped: &[(String, i32)]) {
    stopped.iter().for_each(|(name, pid)| println!("{name}: gdb -p {pid}"));
    eprintln!("the programs are stopped, and their next system calls would fail; Enter ends them");
    let _ = io::stdin().read_line(&mut String::new());
}

fn create(file: &Path) -> Result<File, Refused> {
    File::create(file).map_err(|error| Refused(format!("{}: {error}", super::shown::path(file))))
}

/// Reads the record that the arguments name; `None` if they name a scenario.
fn record(arguments: &Replay) -> Result<Option<Record>, Refused> {
    let path = Path::new(&arguments.what);
    if arguments.seed.is_some() || !path.is_file() {
        return Ok(None);
    }
    let text = read_file(path)?;
    if crate::seeds::record::is_record(&text) {
        Ok(Some(program().parse_record(&arguments.what, &text)?))
    } else {
        Ok(None)
    }
}

fn seed(arguments: &Replay) -> Result<(Replayed, How), Refused> {
    let scenario = run::load_one(&arguments.what)?;
    let seed = run::seed_or_said(arguments.seed)?;
    let how = How { arena: arguments.arena.unwrap_or_default(), twice: true, ..How::default() };
    let system = program().system;
    let judged = system.judge(Arc::new(scenario.plan(seed)), how, &|_| ())?.judged;
    Ok((Replayed { judged, edited: false, same_hash: None, stale: Vec::new(), bug: None }, how))
}

/// The state of all nodes at a time. `None` if the run hangs, or fails at its start.
fn state_at(plan: &Arc<Plan>, how: How, at_ns: u64) -> Result<Option<StateAt>, Refused> {
    let state = program().system.state_at(plan, how, at_ns)?;
    if state.is_none() {
        eprintln!("no state is known: the run hangs, or fails at its start");
    }
    Ok(state)
}

fn wants_trace(arguments: &Replay) -> bool {
    prints_trace(arguments) || arguments.trace_out.is_some() || is_logged()
}

/// A choice of events implies a printed trace, unless it belongs to a file or a log, or the output
/// is JSON.
fn prints_trace(arguments: &Replay) -> bool {
    let chooses =
        arguments.from.is_some() || arguments.until.is_some() || filter(arguments).is_set();
    arguments.trace || chooses && arguments.trace_out.is_none() && !arguments.json && !is_logged()
}

fn filter(arguments: &Replay) -> Filter {
    let Replay { node, link, kind, no_clients, .. } = arguments;
    Filter {
        nodes: node.clone(),
        links: link.clone(),
        kinds: kind.clone(),
        no_clients: *no_clients,
    }
}

/// Prints the first difference between the trace of this build and that of another one.
fn against(
    binary: &Path,
    what: &str,
    is_record: bool,
    plan: &Arc<Plan>,
    how: How,
) -> Result<u8, Refused> {
    let mut command = Command::new(binary);
    command.args(&program().prefix).args(["replay", what, "--trace"]);
    if !is_record {
        command.args(["--seed", &plan.seed.to_string(), "--arena", how.arena.name()]);
    }

    let name = super::shown::path(binary).to_string();
    let output = command.output().map_err(|error| Refused(format!("{name}: {error}")))?;
    let theirs: Vec<_> =
        String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect();
    if theirs.is_empty() {
        let said = String::from_utf8_lossy(&output.stderr);
        return Err(Refused(format!(
            "{name}: found no trace, expected one from `replay --trace`: {}",
            said.trim()
        )));
    }
    let ours = diff::trace((**plan).clone(), how)?;
    Ok(diff::compare(("this build", &ours), (&name, &theirs)))
}

fn is_logged() -> bool {
    std::env::var_os("RUST_LOG").is_some()
}

/// Runs once more to write the trace. The inner error is one of writing.
fn trace(
    plan: &Arc<Plan>,
    how: How,
    file: Option<File>,
    arguments: &Replay,
    state: Option<StateAt>,
) -> Result<io::Result<()>, Refused> {
    let out: Option<Box<dyn Write + Send>> = match file {
        Some(file) => Some(Box::new(BufWriter::new(file))),
        None if prints_trace(arguments) => Some(Box::new(BufWriter::new(io::stdout()))),
        None => None,
    };
    let (from_ns, until_ns) = (arguments.from.unwrap_or(0), arguments.until.unwrap_or(u64::MAX));
    let tracer =
        Tracer::new(plan, out, from_ns, until_ns).only(filter(arguments)).with_state(state);
    // A panic in the system under test ends the trace early. A run that never ends has no trace.
    // Both were judged already.
    logs::keeping(true, || {
        Ok(program()
            .system
            .watch(plan, how, tracer)?
            .map_or(Ok(()), |tracer| tracer.finish().map(drop)))
    })
}

fn show(replayed: &Replayed, story: &[String]) {
    let Judged { plan, failure, outcome, .. } = &replayed.judged;
    if replayed.edited {
        eprintln!("the plan is not the one that was recorded: it is run as it stands now");
    }

    if let Some(bug) = &replayed.bug {
        eprintln!("the mutant {bug} is active");
    }
    eprintln!("{} seed {}: {}", plan.scenario, plan.seed, super::brief::times(&plan.summary()));
    if let Some(outcome) = outcome {
        let same = match replayed.same_hash {
            Some(true) => ", as recorded",
            Some(false) => ", which is NOT the recorded one, though the sources are the same",
            None => "",
        };
        let (events, operations) =
            (counted(outcome.events, "event"), counted(outcome.operations, "operation"));
        eprintln!("trace hash {}{same}; {events}, {operations}", hex(outcome.hash));
        let ignored: Vec<&str> =
            outcome.inexpressible.keys().copied().filter(|what| *what != HANDLES).collect();
        if outcome.inexpressible.contains_key(HANDLES) {
            eprintln!("this run has {}", super::summary::BARE_NODES);
        }
        if !ignored.is_empty() {
            eprintln!(
                "{} cannot do: {}",
                program().lacking(&format!("the arena {}", replayed.judged.arena)),
                ignored.join(", ")
            );
        }
        if outcome.marks.contains_key(&Mark::OlderReleaseLeftBehind) {
            eprintln!("{}", Mark::OlderReleaseLeftBehind.describe());
        }
    }

    for mark in &replayed.stale {
        eprintln!("stale: {} was reached when this was recorded, and is no more", mark.name());
    }
    match failure {
        None => eprintln!("{}", replayed.judged.verdict().name()),
        Some(failure) => {
            let (what, message) = failure.headlined();
            eprintln!("{what}: {}", super::brief::times(message));
            eprint!("{}", super::failures::evidence(&replayed.judged, story));
        }
    }
}
