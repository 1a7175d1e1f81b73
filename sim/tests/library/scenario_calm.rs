//! Effects that outlast the faults must not count as a stall: late copies, long-delayed messages
//! and disk operations, and clients with little time.
//!
//! Not here: permanent faults (`liveness.rs`).

// With planted nondeterminism, every verdict is `Nondeterminism`.
#![cfg(not(feature = "unordered"))]

use std::sync::Arc;

use squall_sim::campaign::single::{How, judge};
use squall_sim::plan::Plan;
use squall_sim::run::subject::KvSubject;
use squall_sim::scenario::Scenario;

/// Runs a scenario that must pass. Many clients use many keys, so that their histories are checked
/// quickly.
#[track_caller]
fn passes(more: &str) {
    let text = format!(r#"Scenario(nodes: 3, safety: "3s", {more})"#);
    let scenario = Scenario::parse("calm", &text).unwrap_or_else(|error| panic!("{error}"));
    let judged = judge(Arc::new(Plan::draw("calm", &scenario, 1)), &KvSubject, How::default())
        .expect("valid settings");
    let said = judged.failure.map(|failure| format!("{}: {}", failure.property, failure.message));
    assert_eq!(said, None, "{text}");
}

/// Each copy becomes an entry of the log. While copies arrive, the replicas are hardly ever all
/// equal.
#[test]
fn late_duplicates_beyond_the_time_to_settle() {
    passes(
        r#"clients: [Kv(
            count: 64, keys: 400, load: Closed(think: "1ms"), late_duplicates_ppm: 1_000_000, late_duplicate_delay: ("500ms", "17s"),
        )]"#,
    );
}

#[test]
fn copies_that_the_network_held_back_for_as_long() {
    passes(
        r#"clients: [Kv(count: 32, keys: 200)], network: (duplicate_ppm: 1_000_000, reorder_delay: ("500ms", "16s"))"#,
    );
}

#[test]
fn messages_that_were_sent_while_links_were_slow() {
    passes(
        r#"clients: [Kv()], faults: [(when: At("2s"), what: Link(from: All, to: All, latency: ("20s", "60s")))]"#,
    );
}

#[test]
fn disk_operations_that_began_while_disks_were_slow() {
    passes(
        r#"clients: [Kv()], faults: [(when: At("2s"), what: SlowFsync(who: All, fsync: ("20s", "60s")))]"#,
    );
    passes(r#"clients: [Kv()], disk: (slow_ppm: 5_000, slow: ("20s", "60s"))"#);
}

/// Clients continue for a while in the liveness phase, but for at most half of it.
#[test]
fn little_time_to_settle() {
    passes("clients: [Kv()], settle_election_timeouts: 2");
}
