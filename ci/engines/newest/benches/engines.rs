//! Squall, raft-rs and openraft in the same simulated world, with the same plans and with their
//! checks.
//!
//! The engines take turns, seed by seed. The CPU time is that of a whole run, and its figure is the
//! median.

#[path = "../../../../sim/tests/harness/raw_node.rs"]
mod raw_node;

use std::sync::Arc;

use squall_sim::campaign::meter::Meter;
use squall_sim::campaign::single::watch;
use squall_sim::campaign::sweep::cpu_ns;
use squall_sim::run::finish::Outcome;
use squall_sim::run::subject::KvSubject;
use squall_sim::{How, Plan, Scenario, judge, protocol};
use storm_openraft::{decoded, encoded};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const SEEDS: u64 = 15;

/// The longest times without a leader are rare, so that scenario has this many times as many seeds.
const CRASH_SEEDS: u64 = 14;

/// The bytes before each message of Squall. They are added to the messages of the others, which
/// have no transport.
const FRAME_BYTES: u64 = 12;

const WRITES: &str = r#"Scenario(nodes: 5, safety: "10s", never: ["drilled"],
    clients: [Kv(count: 16, keys: 64, mix: (put: 1), value_bytes: 16)])"#;

const CRASHES: &str = r#"Scenario(nodes: 5, safety: "16s", clients: [Kv(mix: (put: 1))],
    faults: [(when: Between("1s", "1500ms"), every: "3s", lasts: "2s", what: Kill(Leader))])"#;

/// The number of crashes in that scenario. A run of Squall ends with one more, which does not
/// count.
const KILLS: usize = 5;

type Engine = fn(&Arc<Plan>) -> (Outcome, u64, Meter);

/// The meter has a run of its own, so that it costs no measured time.
macro_rules! engine {
    ($system:expr) => {
        |plan| {
            let began_ns = cpu_ns();
            let judged = judge(Arc::clone(plan), &$system, How::default()).expect("valid settings");
            let took_ns = cpu_ns() - began_ns;
            assert!(judged.failure.is_none(), "{:?}", judged.failure);
            let meter =
                watch(plan, &$system, How::default(), Meter::default()).expect("valid settings");
            (judged.outcome.expect("an outcome"), took_ns, meter.expect("a run that ends"))
        }
    };
}

#[derive(Default)]
struct Sums {
    rates: Vec<u64>,
    commits: u64,
    messages: u64,
    bytes: u64,
    leaderless_ns: Vec<u64>,
}

/// `raw_node` has no planted mistake here.
const fn mistake() -> &'static str {
    ""
}

fn main() {
    let engines: [(&str, Engine); 4] = [
        ("Squall", engine!(KvSubject)),
        ("RawNode", engine!(protocol::system::<raw_node::Node>("RawNode"))),
        ("raft-rs", engine!(protocol::system::<storm_raft_rs::Node>("raft-rs"))),
        ("openraft", engine!(protocol::system::<storm_openraft::Node>("openraft"))),
    ];
    let mut all = engines.map(|_| Sums::default());
    for seed in 1..=SEEDS {
        let plan = |text, seed| {
            Arc::new(Plan::draw(
                "bench",
                &Scenario::parse("bench", text).expect("a scenario"),
                seed,
            ))
        };

        for ((name, run), sums) in engines.iter().zip(&mut all) {
            let (outcome, took_ns, meter) = run(&plan(WRITES, seed));
            sums.rates.push(outcome.commits * 1_000_000_000 / took_ns);
            sums.commits += outcome.commits;
            sums.messages += outcome.messages;
            sums.bytes += meter.bytes
                + if matches!(*name, "raft-rs" | "openraft") {
                    FRAME_BYTES * outcome.messages
                } else {
                    0
                };
            for seed in seed * CRASH_SEEDS..(seed + 1) * CRASH_SEEDS {
                sums.leaderless_ns
                    .extend(run(&plan(CRASHES, seed)).2.leaderless_ns.into_iter().take(KILLS));
            }
        }
    }

    println!(
        "engine     commits/run  commits/CPU s  messages/commit  bytes/commit  ms without a leader \
         (median, 99 %, most)"
    );
    for ((name, _), Sums { mut rates, commits, messages, bytes, mut leaderless_ns }) in
        engines.into_iter().zip(all)
    {
        rates.sort_unstable();
        leaderless_ns.sort_unstable();
        let [median, high, most] = [50, 99, 100]
            .map(|share| leaderless_ns[(leaderless_ns.len() - 1) * share / 100] / 1_000_000);
        let (rate, messages) = (rates[rates.len() / 2], messages as f64 / commits as f64);
        println!(
            "{name:<10}{:>12}{rate:>15}{messages:>17.2}{:>14}{median:>21}, {high}, {most}",
            commits / SEEDS,
            bytes / commits
        );
    }
}
