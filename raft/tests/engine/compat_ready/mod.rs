//! Machines that use only `compat::ready`, under random faults. They must apply the same entries,
//! keep them, and miss nothing that a read had to see. Meanwhile operators change the members, and
//! everybody compacts its log.
//!
//! Not here: the machines and the faults (`cluster`), orders that must succeed (`operators`), input
//! that must be refused (`refusals`); the simulator (`squall-sim`), which runs the core under many
//! more faults.

mod cluster;
mod machine;
mod operators;
mod refusals;

use std::collections::BTreeSet;

use squall_raft::compat::ready::OperatorOutcome;
use squall_raft::entry::Payload;
use squall_raft::types::NodeId;

use self::cluster::{Cluster, MACHINES, Seen};

const TICKS: u32 = 3_000;
const SEEDS: u64 = 60;

/// An operator who asks for three or five random voters now and then, or for another leader.
fn operate(cluster: &mut Cluster) {
    if cluster.random.one_in(150) {
        let mut voters: Vec<u64> = (1..=MACHINES as u64).collect();
        let count = 3 + 2 * cluster.random.at(2);
        while voters.len() > count {
            voters.swap_remove(cluster.random.at(voters.len()));
        }
        cluster.change_to(&voters);
    }
    if cluster.random.one_in(200) {
        let to = NodeId(cluster.random.below(MACHINES as u64) + 1);
        let to = cluster.random.one_in(2).then_some(to);
        cluster.hand_over(to);
    }
}

fn run(seed: u64) -> Seen {
    let mut cluster = Cluster::new(seed);
    for _ in 0..TICKS {
        operate(&mut cluster);
        cluster.tick();
    }

    let before = cluster.agreed.len();
    cluster.calm = true;
    cluster.pass(300);
    assert!(
        cluster.agreed.len() > before + 20,
        "seed {seed}: a healed cluster goes on: {:?}",
        cluster.seen
    );
    assert!(cluster.is_settled(), "seed {seed}: it has one leader and all follow");
    assert!(
        cluster.machines.iter().all(|machine| machine.requests.is_empty()),
        "seed {seed}: each request has its outcome"
    );

    let commands = cluster.agreed.iter().filter_map(|(entry, _)| match &entry.payload {
        Payload::Command(bytes) => Some(bytes),
        _ => None,
    });
    let mut values = BTreeSet::new();
    assert!(
        commands.into_iter().all(|bytes| values.insert(bytes)),
        "seed {seed}: nothing that was proposed once is applied twice"
    );

    for (_, outcome) in &cluster.outcomes {
        match outcome {
            OperatorOutcome::Change(Ok(_)) => cluster.seen.changes += 1,
            OperatorOutcome::HandOver(Ok(_)) => cluster.seen.handovers += 1,
            _ => cluster.seen.in_vain += 1,
        }
    }
    cluster.seen
}

#[test]
fn what_is_applied_agrees_and_survives() {
    let mut all = Seen::default();
    for seed in 0..squall_effort::pick(SEEDS / 8, SEEDS) {
        let seen = run(seed);
        all.crashes += seen.crashes;
        all.lost_batches += seen.lost_batches;
        all.elections += seen.elections;
        all.reads += seen.reads;
        all.dropped_reads += seen.dropped_reads;
        all.applied += seen.applied;
        all.snapshots += seen.snapshots;
        all.restored = [all.restored[0] + seen.restored[0], all.restored[1] + seen.restored[1]];
        all.ahead += seen.ahead;
        all.changes += seen.changes;
        all.handovers += seen.handovers;
        all.in_vain += seen.in_vain;
    }

    // Only a long search reaches each of these cases.
    if !squall_effort::is_full() {
        return;
    }
    assert!(all.crashes > 100 && all.lost_batches > 20 && all.elections > 100, "{all:?}");
    assert!(all.reads > 1_000 && all.dropped_reads > 0 && all.applied > 10_000, "{all:?}");
    assert!(
        all.snapshots > 1_000 && all.restored.iter().all(|count| *count > 100) && all.ahead > 5,
        "{all:?}"
    );
    assert!(all.changes > 200 && all.handovers > 100 && all.in_vain > 20, "{all:?}");
}

#[test]
fn a_seed_is_a_run() {
    assert_eq!(format!("{:?}", run(7)), format!("{:?}", run(7)));
}
