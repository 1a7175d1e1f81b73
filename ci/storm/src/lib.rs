//! The storm as one test: runs of all general scenarios, until one fails or the time is spent.
//!
//! It judges mutants of the engine, one in each process (`ci/mutants`). Its seeds are the same each
//! time, so what passes without a mutant is no false alarm with one. `SQUALL_SEED` sets another
//! base seed, `SQUALL_STORM_SECONDS` the CPU time, and `SQUALL_ARENA` a single arena.

#![cfg(test)]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::Duration;

use squall_sim::arena::ArenaKind;
use squall_sim::arena::kind::Arenas;
use squall_sim::campaign::exploration::RUNS_TO_MISS;
use squall_sim::campaign::single::How;
use squall_sim::campaign::sweep::cpu_ns;
use squall_sim::campaign::turns::Turns;
use squall_sim::campaign::{key_value, panics};
use squall_sim::scenario::Mark;

/// As in the program `squall`.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The base seed if none is given.
const BASE: u64 = 1;

/// The CPU time if none is given.
const SECONDS: u64 = 2;

/// A run takes a fraction of a second, also on a busy machine.
const RUN_MAX: Duration = Duration::from_secs(30);

#[test]
fn no_run_fails() -> Result<(), String> {
    panics::keep_quiet();
    let (base, seconds) = (number("SQUALL_SEED", BASE), number("SQUALL_STORM_SECONDS", SECONDS));
    let arenas = std::env::var("SQUALL_ARENA")
        .map_or(Arenas::Both, |name| Arenas::from_name(&name).expect("an arena's name"));
    let (sender, runs) = channel();

    // A thread of its own, because a mutant can be a loop without an end.
    #[expect(clippy::disallowed_methods, reason = "all runs are on this one thread")]
    let storm = std::thread::spawn(move || storm(arenas, base, seconds * 1_000_000_000, &sender));
    let mut run = 0;
    loop {
        match runs.recv_timeout(RUN_MAX) {
            Ok(()) => run += 1,
            Err(RecvTimeoutError::Disconnected) => break,
            Err(RecvTimeoutError::Timeout) => {
                return Err(format!(
                    "run {run} from base seed {base} did not end within {} s",
                    RUN_MAX.as_secs()
                ));
            }
        }
    }
    println!("{run} runs from base seed {base}");
    storm.join().map_err(|_| "a panic outside of the system under test".to_owned())?
}

/// Runs until one fails or the CPU time is spent. Tells each run that ended well.
///
/// The first turn of a scenario in the world lasts until it has reached its marks. A part of the
/// engine that does nothing breaks no rule.
fn storm(arenas: Arenas, base: u64, cpu_max_ns: u64, ended: &Sender<()>) -> Result<(), String> {
    let turns = Turns::bundled(base);
    let mut sought: BTreeMap<String, Vec<Mark>> = BTreeMap::new();
    let (mut turn, mut attempt, mut apart_ns) = (0, 0, 0);
    while cpu_ns() + apart_ns < cpu_max_ns {
        let plan = Arc::new(turns.plan_again(turn, attempt));
        let (name, seed) = (&plan.scenario, plan.seed);
        let arena = if attempt == 0 {
            arenas.of_run(&turns.named(turn).scenario, seed)
        } else {
            ArenaKind::World
        };
        let ran = key_value().judge(Arc::clone(&plan), How { arena, ..How::default() }, &|_| ());
        let judged = ran.expect("settings that the engine accepts").judged;
        apart_ns += judged.cpu_ns_apart;
        if let Some(failure) = judged.failure {
            return Err(format!(
                "turn {turn}, {name} seed {seed} in {arena}: {}: {}",
                failure.property, failure.message
            ));
        }

        let sought = sought.entry(name.clone()).or_insert_with(|| plan.sometimes.clone());
        sought.retain(|mark| {
            !judged.outcome.as_ref().is_some_and(|outcome| outcome.marks.contains_key(mark))
        });
        attempt += 1;
        match sought.first().filter(|_| arenas != Arenas::One(ArenaKind::Madsim)) {
            None => (turn, attempt) = (turn + 1, 0),
            Some(mark) if attempt == RUNS_TO_MISS => {
                return Err(format!("turn {turn}, {name}: no {mark} in {attempt} runs"));
            }
            Some(_) => {}
        }
        let _ = ended.send(());
    }
    Ok(())
}

fn number(variable: &str, default: u64) -> u64 {
    std::env::var(variable).map_or(default, |text| text.parse().expect("a number"))
}
