//! The production driver under the bundled scenarios: its verdicts, its traffic, and its
//! determinism.
//!
//! Not here: the driver on real sockets (`raft/tests/driver/server`), the mutants that are found
//! here (`sim/docs/mutants.md`).
#![cfg(madsim)]

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use squall_sim::arena::ArenaKind;
use squall_sim::campaign::single::{How, Judged, judge};
use squall_sim::plan::Plan;
use squall_sim::run::finish::Outcome;
use squall_sim::run::subject::KvSubject;
use squall_sim::scenario::{Capability, Expect, Scenario, Source};

/// The bundled scenarios of bare nodes. Handles run only in the world.
fn bundled() -> Vec<Source> {
    squall_sim::scenario::bundled()
        .into_iter()
        .filter(|source| !source.name.starts_with("handles/"))
        .collect()
}

/// The scenarios whose runs are compared with runs in fresh processes: a sample, or all ten times
/// at night. The state that a process keeps from earlier runs hardly depends on the scenario.
fn compared() -> Vec<Source> {
    let (times, step) =
        if squall_effort::is_nightly() { (10, 1) } else { (1, squall_effort::pick(63, 7)) };
    (0..times).flat_map(|_| bundled().into_iter().step_by(step)).collect()
}

fn run(name: &str, scenario: &Scenario, seed: u64, twice: bool) -> Judged {
    let plan = Arc::new(Plan::draw(name, scenario, seed));
    judge(plan, &KvSubject, How { arena: ArenaKind::Madsim, twice, ..How::default() })
        .expect("valid settings")
}

fn passed(name: &str, scenario: &Scenario, seed: u64, twice: bool) -> Outcome {
    let judged = run(name, scenario, seed, twice);
    assert!(judged.failure.is_none(), "{name} --seed {seed} --arena madsim: {:?}", judged.failure);
    judged.outcome.expect("a run that did not panic")
}

/// Calls `work` for each number, on all cores.
fn for_each(count: usize, work: impl Fn(usize) + Sync) {
    let next = AtomicUsize::new(0);
    #[expect(clippy::disallowed_methods, reason = "threads between runs, never inside of one")]
    std::thread::scope(|scope| {
        let workers = std::thread::available_parallelism().map_or(1, usize::from);
        for _ in 0..workers {
            scope.spawn(|| {
                loop {
                    let at = next.fetch_add(1, Ordering::Relaxed);
                    if at >= count {
                        break;
                    }
                    work(at);
                }
            });
        }
    });
}

#[test]
fn every_scenario_passes_and_something_went_over_its_streams() {
    let sources = bundled();
    let [missed, unnoticed] = [const { AtomicUsize::new(0) }; 2];
    // Each scenario is a test in the world, too. So a low effort takes a sample here.
    let stride = squall_effort::pick(8, 1);
    for_each(sources.len().div_ceil(stride), |place| {
        let at = place * stride;
        let source = &sources[at];
        let scenario = source.scenario().expect("a valid scenario");
        let outcome = passed(&source.name, &scenario, at as u64, false);
        only_the_impossible_is_left_out(&source.name, &scenario, &outcome);
        let traffic = outcome.traffic;
        assert!(
            traffic.connections > 0 && traffic.frames > 0 && traffic.bytes > traffic.frames,
            "{}: {traffic:?}",
            source.name
        );
        // If disks fail as well as networks, nodes are down for much of the time.
        let least = if source.name.starts_with("disks/") { 50 } else { 200 };
        let least = if crate::SPARSE.contains(&source.name.as_str()) { 1 } else { least };
        let violates = matches!(scenario.expect, Expect::Violates(_));
        // A seed may draw a slow state machine or long outages, so it is the scenario that must
        // have enough operations.
        let other_runs =
            (1..8).map(|seed| passed(&source.name, &scenario, at as u64 + seed, false).operations);
        let is_busy = violates
            || [outcome.operations]
                .into_iter()
                .chain(other_runs)
                .any(|operations| operations >= least);
        assert!(is_busy, "{}: no run of eight has {least} operations", source.name);
        // A node that is dead for ever is never reconnected.
        let comes_back = |kind: &str| {
            scenario.faults.iter().any(|fault| fault.what.kind() == kind && !fault.permanent)
        };
        let took_effect = |kind: &str| outcome.faults.get(kind).is_some_and(|count| *count > 0);
        if ["kill", "power_loss", "reset"]
            .into_iter()
            .any(|kind| comes_back(kind) && took_effect(kind))
        {
            let count = if traffic.reconnects > 0 { &missed } else { &unnoticed };
            count.fetch_add(1, Ordering::Relaxed);
        }
    });

    // Nobody misses a node if all are down at once, or if it was cut off before.
    let [missed, unnoticed] = [missed, unnoticed].map(AtomicUsize::into_inner);
    let is_rare = missed > 9 * unnoticed || !squall_effort::is_full();
    assert!(
        is_rare,
        "nodes came back in {} runs, and {unnoticed} runs had no new connection",
        missed + unnoticed
    );
}

/// A run may leave out things that its scenario asks for: a value may be drawn as zero, and an
/// optional fault may not occur. The reverse must not happen.
fn only_the_impossible_is_left_out(name: &str, scenario: &Scenario, outcome: &Outcome) {
    let (asked, impossible) = (scenario.asks_for(), ArenaKind::Madsim.cannot());
    for what in
        outcome.inexpressible.keys().filter(|what| **what != "faster_link" && **what != "link")
    {
        let fates = [Capability::Loss, Capability::Reordering, Capability::Duplication];
        let mut means = Capability::ALL
            .into_iter()
            .filter(|it| it.name() == *what || *what == "message" && fates.contains(it));
        assert!(
            means.any(|means| impossible.contains(&means) && asked.contains(&means)),
            "{name}: {what}"
        );
    }
}

#[test]
fn what_streams_cannot_do_is_counted() {
    let source = bundled()
        .into_iter()
        .find(|source| source.name == "lossy-network")
        .expect("a bundled scenario");
    let outcome = passed(&source.name, &source.scenario().expect("a valid scenario"), 7, false);
    assert!(outcome.inexpressible.get(Capability::Loss.name()).is_some_and(|count| *count > 0));
}

#[test]
fn a_sweep_and_fresh_processes_come_to_the_same() {
    let sources = compared();
    for_each(sources.len(), |at| {
        let source = &sources[at];
        let seed = 1_000 + at as u64;
        let here = passed(&source.name, &source.scenario().expect("a valid scenario"), seed, false);
        let output = Command::new(env!("CARGO_BIN_EXE_squall"))
            .args(["run", &source.name, "--arena", "madsim", "--seed", &seed.to_string(), "--json"])
            .args(["--out", env!("CARGO_TARGET_TMPDIR")])
            .output()
            .expect("the binary that cargo built");
        let text = String::from_utf8(output.stdout).expect("text");
        let report: serde_json::Value =
            serde_json::from_str(text.lines().last().unwrap_or_default()).expect("a report");
        let there = report["results"][0]["trace_hash"].as_str().unwrap_or_default().to_owned();
        assert_eq!(there, format!("{:016x}", here.hash), "{} --seed {seed}", source.name);
    });
}

#[test]
fn seeds_differ_and_a_run_is_judged_twice_alike() {
    let source = bundled()
        .into_iter()
        .find(|source| source.name == "leader-crash")
        .expect("a bundled scenario");
    let scenario = source.scenario().expect("a valid scenario");
    let seeds = 0..squall_effort::pick(2, 6);
    let hashes: std::collections::BTreeSet<u64> =
        seeds.clone().map(|seed| passed(&source.name, &scenario, seed, true).hash).collect();
    assert_eq!(hashes.len(), seeds.count());
}

/// A peer's queue drops what it cannot hold. A leader that sends more at once repeats nearly all of
/// it, again and again.
#[test]
fn a_follower_catches_up_through_a_short_queue() {
    let text = r#"Scenario(
        nodes: 3,
        safety: "4s",
        settle_election_timeouts: 20,
        engine: (peer_messages_max: 2, limits: (append_entries_max: 1)),
        clients: [Kv(count: 8, load: Closed(think: ("1ms", "2ms")))],
        network: (latency: ("1ms", "2ms")),
        faults: [(when: At("500ms"), lasts: "3500ms", what: Cut(Isolate(Node(3))))],
    )"#;

    let scenario = Scenario::parse("short-queue.ron", text).expect("a valid scenario");
    let outcome = passed("short-queue", &scenario, 5, false);
    // 6 messages per entry are usual, and nearly 60 with a leader that repeats itself.
    assert!(
        outcome.messages < 20 * outcome.commits,
        "{} messages for {} entries",
        outcome.messages,
        outcome.commits
    );
}

/// The operations that clients on three nodes complete. They ask again after each answer, so that
/// slowness shows in the number.
fn operations_with(rest: &str) -> u64 {
    let text = format!(
        r#"Scenario(nodes: 3, safety: "4s", clients: [Kv(count: 4)], network: (latency: ("1ms", "2ms")), faults: [{rest}])"#
    );
    let scenario = Scenario::parse("latency.ron", &text).expect("a valid scenario");
    passed("latency", &scenario, 5, false).operations
}

#[test]
fn slow_links_and_disks_are_slow_here_too() {
    let calm = operations_with("");
    let slow_links = operations_with(
        r#"(when: At("500ms"), lasts: "3s", what: Link(from: All, to: All, latency: ("30ms", "40ms")))"#,
    );
    let slow_disks = operations_with(
        r#"(when: At("500ms"), lasts: "3s", what: SlowFsync(who: All, fsync: "120ms"))"#,
    );
    assert!(slow_links * 2 < calm, "{slow_links} operations over slow links, {calm} over others");
    assert!(slow_disks * 2 < calm, "{slow_disks} operations on slow disks, {calm} on others");
}

/// The driver closes a connection over which a wrong checksum came. That is no violation, because a
/// fault caused it.
#[test]
fn changed_bytes_cost_connections() {
    let reconnects = |faults: &str| {
        let text = format!(
            r#"Scenario(nodes: 3, safety: "4s", clients: [Kv(count: 4)], faults: [{faults}])"#
        );
        let scenario = Scenario::parse("garbled.ron", &text).expect("a valid scenario");
        passed("garbled", &scenario, 5, true).traffic.reconnects
    };
    let garbled = reconnects(
        r#"(when: At("500ms"), lasts: "3s", what: Garble(from: All, to: All, ppm: 50_000))"#,
    );
    assert!(garbled > reconnects("") + 5, "{garbled}");
}
