//! Rare faults of links in whole runs: each one loses or delays what a commit needs, so clients get
//! less done.
//!
//! Not here: what the faults do to each message (`world/links.rs`).

// With planted nondeterminism, every verdict is `Nondeterminism`.
#![cfg(not(feature = "unordered"))]

use std::sync::Arc;

use squall_sim::campaign::single::{How, judge};
use squall_sim::plan::Plan;
use squall_sim::run::subject::KvSubject;
use squall_sim::scenario::Scenario;

/// The operations that clients complete if this fault lasts for most of the run. They ask again
/// after each answer.
fn operations_with(fault: &str) -> u64 {
    let text = format!(
        r#"Scenario(nodes: 3, safety: "4s", clients: [Kv()], network: (latency: ("1ms", "2ms")),
            faults: [(when: At("500ms"), lasts: "3s", what: {fault})])"#
    );
    let scenario = Scenario::parse("faulty.ron", &text).expect("a valid scenario");
    let judged = judge(Arc::new(Plan::draw("faulty", &scenario, 5)), &KvSubject, How::default())
        .expect("valid settings");
    assert!(judged.failure.is_none(), "{fault}: {:?}", judged.failure);
    judged.outcome.expect("a run that did not panic").operations
}

#[test]
fn clients_notice_each_fault() {
    let usual =
        operations_with(r#"Messages(from: All, to: All, kinds: ["forward"], loss_ppm: 1_000_000)"#);
    for fault in [
        r#"Messages(from: All, to: All, kinds: ["append"], loss_ppm: 1_000_000)"#,
        r#"Messages(from: All, to: All, kinds: ["appended", "heartbeat-ack"], latency: ("60ms", "80ms"))"#,
        "Bandwidth(from: All, to: All, bytes_per_second: 1_000)",
        "Garble(from: All, to: All, ppm: 700_000)",
    ] {
        let operations = operations_with(fault);
        assert!(
            operations * 5 < usual * 4,
            "{fault}: {operations} operations, {usual} if nothing is forwarded"
        );
    }
}
