//! `squall crashpoints`: crashes a node at every disk operation of a run, and again at every
//! operation of the recovery.

use std::sync::{Arc, Mutex, PoisonError};

use serde::Serialize;
use squall_checkers::printable::counted;
use squall_checkers::violation::Violation;
use squall_core::runner::verdict::headline;

use super::arguments::Crashpoints;
use super::interrupt::{self, Ended};
use super::output::Stopped;
use super::program::program;
use super::progress::Progress;
use super::{INTERRUPTED, Refused, output, run, shell};
use crate::campaign::crashpoints::{Facts, Part, Point, Walk};
use crate::campaign::single::How;
use crate::campaign::verdict::Verdict;
use crate::plan::Plan;
use crate::run::text::Seconds;

/// The maximum number of failures of a walk. The walk ends after them, and all of them are shown in
/// full.
const FAILURES_MAX: usize = 5;

#[derive(Serialize)]
struct CrashpointsJson<'a> {
    name: &'a str,
    seed: u64,
    verdict: Verdict,
    points: u64,
    recovery_points: u64,
    disk_operations: u64,
    rotations: u64,
    truncations_over_segments: u64,
    votes: u64,
    commits: u64,
    failures: Vec<CrashFailureJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    stopped: Option<Stopped>,
}

#[derive(Serialize)]
struct CrashFailureJson {
    point: String,
    property: &'static str,
    message: String,
}

pub(super) fn crashpoints(arguments: &Crashpoints) -> Result<u8, Refused> {
    let scenario = run::load_one(&arguments.scenario)?;
    let seed = run::seed_or_said(arguments.seed)?;
    let plan = Arc::new(scenario.plan(seed));
    let part = Part { only: arguments.only, every: arguments.every, failures_max: FAILURES_MAX };
    let how = How {
        #[cfg(feature = "mutants")]
        bug: arguments.bug.as_deref().map(super::bugs::named).transpose()?,
        ..How::default()
    };
    let (walked, stopped) = walk_until(&plan, how, part)?;
    let in_recovery = arguments.only.is_some_and(|only| only.again.is_some());
    let has_crashed = if in_recovery { walked.recovery_points > 0 } else { walked.points > 0 };
    let otherwise = if has_crashed { Verdict::Pass } else { Verdict::Vacuous };
    let verdict =
        walked.failures.first().map_or(otherwise, |(_, violation)| Verdict::of(violation.property));
    if arguments.json {
        output::json(&json(&scenario.named[0].name, seed, verdict, stopped, &walked))?;
    } else {
        let again = again(arguments, seed);
        show(&arguments.scenario, seed, &again, &walked, verdict);
    }
    if let Some(stopped) = stopped {
        eprintln!("{}", stopped.describe());
        return Ok(INTERRUPTED);
    }
    Ok(verdict.code())
}

/// Walks to the end of the run. After Ctrl-C, returns the part that was walked so far.
fn walk_until(plan: &Arc<Plan>, how: How, part: Part) -> Result<(Walk, Option<Stopped>), Refused> {
    let progress =
        Arc::new(Progress::new(plan.safety.0, "{bar:40} {percent:>3} %  {msg}  {elapsed}"));
    let so_far = Arc::new(Mutex::new(Walk::default()));
    let latest = || so_far.lock().unwrap_or_else(PoisonError::into_inner).clone();
    let span_ns = plan.safety.0.max(1);
    let (plan, shown, kept) = (Arc::clone(plan), Arc::clone(&progress), Arc::clone(&so_far));
    let work = move || {
        program().system.walk(&plan, how, part, &mut |at_ns, walk| {
            let mut known = kept.lock().unwrap_or_else(PoisonError::into_inner);
            for (point, violation) in &walk.failures[known.failures.len()..] {
                shown.say(&format!("{point}: {}", headline(violation.property)));
            }
            known.clone_from(walk);
            shown.bar.set_position(at_ns);
            shown.bar.set_message(points(walk));
        })
    };

    let tick = || {
        progress.tick(|| {
            format!(
                "{} % of the run, {}",
                progress.bar.position() * 100 / span_ns,
                points(&latest())
            )
        });
        false
    };

    let ended = interrupt::until(tick, work);
    progress.bar.finish_and_clear();
    match ended {
        Ended::Done(walked) => Ok((walked?, None)),
        Ended::Interrupted | Ended::Enough => Ok((latest(), Some(Stopped::Interrupted))),
    }
}

fn points(walk: &Walk) -> String {
    format!("{}, {} in recoveries", counted(walk.points, "point"), walk.recovery_points)
}

/// The command that repeats the walk.
fn again(arguments: &Crashpoints, seed: u64) -> String {
    let again = format!(
        "{} crashpoints {} --seed {seed}",
        shell::command(),
        shell::quoted(&arguments.scenario)
    );
    #[cfg(feature = "mutants")]
    let again = arguments.bug.iter().fold(again, |again, bug| format!("{again} --bug {bug}"));
    again
}

fn show(scenario: &str, seed: u64, again: &str, walked: &Walk, verdict: Verdict) {
    let Walk { points, recovery_points, facts, failures } = walked;
    println!(
        "{scenario} seed {seed}: {}, and {recovery_points} in the recoveries from them",
        counted(*points, "crash point")
    );

    let Facts { disk_operations, rotations, truncations_over_segments, votes, commits } = facts;
    let of_log = format!(
        ", {} at a node, {} over segments, {}, {}",
        counted(*rotations, "rotation"),
        counted(*truncations_over_segments, "truncation"),
        counted(*votes, "vote"),
        counted(*commits, "commit")
    );

    let of_log = if program().system.support().surveys_log { &of_log } else { "" };
    println!("  the run: {}{of_log}", counted(*disk_operations, "disk operation"));
    for (point, violation) in failures {
        println!("\n{point}: {}\n  {}", headline(violation.property), violation.message);
        for because in &violation.evidence {
            println!(
                "  because of event {} at {}: {}",
                because.event,
                Seconds(because.at_ns),
                because.what
            );
        }
        println!("  again: {again} --only {point}");
    }

    match verdict {
        Verdict::Pass => println!("  all well"),
        Verdict::Vacuous if failures.is_empty() => {
            println!("  found no such crash point in this run, so nothing was tested")
        }
        _ => {}
    }
}

fn json<'a>(
    name: &'a str,
    seed: u64,
    verdict: Verdict,
    stopped: Option<Stopped>,
    walked: &Walk,
) -> CrashpointsJson<'a> {
    let failure = |(point, violation): &(Point, Box<Violation>)| CrashFailureJson {
        point: point.to_string(),
        property: violation.property.name(),
        message: violation.message.clone(),
    };
    let facts = &walked.facts;
    CrashpointsJson {
        name,
        seed,
        verdict,
        points: walked.points,
        recovery_points: walked.recovery_points,
        disk_operations: facts.disk_operations,
        rotations: facts.rotations,
        truncations_over_segments: facts.truncations_over_segments,
        votes: facts.votes,
        commits: facts.commits,
        failures: walked.failures.iter().map(failure).collect(),
        stopped,
    }
}
