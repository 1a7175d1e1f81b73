//! Databases with light snapshots, in the bundled scenarios that draw the setting `database`.
//!
//! The nightly effort runs many more seeds.

// With planted nondeterminism, every verdict is `Nondeterminism`.
#![cfg(not(feature = "unordered"))]

use std::sync::Arc;

use bytes::Bytes;
use squall_checkers::model::kv::{Input, Kv as KvModel, Output};
use squall_raft::applier::kv::Kv;
use squall_sim::campaign::single::{How, judge};
use squall_sim::plan::{Operation, Plan};
use squall_sim::run::subject::{Ask, KvSubject, Subject};
use squall_sim::scenario::{self, Mark};

#[derive(Clone, Copy, Debug)]
struct Light;

impl Subject for Light {
    type Machine = Kv;
    type Model = KvModel;

    fn machine(&self) -> Kv {
        Kv::default()
    }

    fn database(&self) -> Kv {
        Kv::database().with_light_snapshots()
    }

    fn after_crash(&self, database: &Kv) -> Option<Kv> {
        database.after_crash()
    }

    fn refusing_snapshots(&self, machine: Kv, ppm: u64) -> Kv {
        machine.refusing_snapshots(ppm)
    }

    fn model(&self) -> KvModel {
        KvModel
    }

    fn ask(&self, operation: &Operation, seen: Option<&Bytes>) -> Ask<Input> {
        KvSubject.ask(operation, seen)
    }

    fn applies_queries(&self) -> bool {
        true
    }

    fn answer(&self, input: &Input, bytes: &Bytes) -> Option<Output> {
        KvSubject.answer(input, bytes)
    }

    fn seen(&self, input: &Input, output: &Output) -> Option<Option<Bytes>> {
        KvSubject.seen(input, output)
    }
}

#[test]
fn light_snapshots_weather_the_storm() {
    let seeds = if squall_effort::is_nightly() { 200 } else { squall_effort::pick(1, 2) };
    let (mut failures, mut reached) = (Vec::new(), [false; 3]);
    for name in [
        "snapshots/databases",
        "snapshots/any",
        "snapshots/few-writes",
        "disks/any",
        "members/any",
        "general",
    ] {
        let source = scenario::load(name).expect("it is bundled").swap_remove(0);
        let scenario = source.scenario().expect("it is valid");
        let plans = (1..).map(|seed| (seed, Plan::draw(name, &scenario, seed)));
        for (seed, plan) in plans.filter(|(_, plan)| plan.engine.database).take(seeds) {
            let judged = judge(Arc::new(plan), &Light, How::default()).expect("valid settings");
            failures.extend(judged.failure.map(|failure| {
                format!("{name} {seed}: {}: {}", failure.property, failure.message)
            }));
            for (is_reached, mark) in reached.iter_mut().zip([
                Mark::LogPurged,
                Mark::LogReplaced,
                Mark::StartedFromDatabase,
            ]) {
                *is_reached |= judged
                    .outcome
                    .as_ref()
                    .is_some_and(|outcome| outcome.marks.contains_key(&mark));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert!(reached == [true; 3] || !squall_effort::is_full(), "{reached:?}");
}
