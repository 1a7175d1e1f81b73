//! Orders that must succeed in the end, whatever is lost, reordered and restarted meanwhile.

use squall_raft::compat::ready::OperatorOutcome;
use squall_raft::entry::{Entry, Payload};
use squall_raft::membership::Configuration;
use squall_raft::types::NodeId;

use super::cluster::Cluster;
use super::machine::Machine;

const SEEDS: u64 = 20;

/// Repeats a change until the group has these voters. Returns whether an outcome named the entry: a
/// leader may be lost before it can tell.
fn change(cluster: &mut Cluster, voters: &[u64]) -> bool {
    let wanted =
        Configuration::of_voters(voters.iter().copied().map(NodeId)).expect("distinct voters");
    let is_wanted = |entry: &&Entry| {
        matches!(
            &entry.payload,
            Payload::Configuration(found) if found.voters() == wanted.voters() && !found.is_joint()
        )
    };

    for _ in 0..5_000 {
        if cluster.leader().is_some_and(|leader| cluster.machines[leader].requests.is_empty()) {
            cluster.change_to(voters);
        }
        cluster.tick();
        let mut entries = cluster.agreed.iter().rev().map(|(entry, _)| entry);
        let newest = entries.find(|entry| matches!(entry.payload, Payload::Configuration(_)));
        if let Some(Entry { id, .. }) = newest.filter(is_wanted) {
            return cluster
                .outcomes
                .iter()
                .any(|(_, outcome)| *outcome == OperatorOutcome::Change(Ok(*id)));
        }
    }
    panic!("the members never became {voters:?}: {:?}", cluster.seen);
}

#[test]
fn a_group_grows_shrinks_and_replaces_its_members() {
    let mut told = 0;
    for seed in 0..SEEDS {
        let mut cluster = Cluster::new(seed);
        for voters in [&[1, 2, 3, 4, 5][..], &[1, 2, 3], &[1, 3, 6], &[2, 4, 5]] {
            told += u64::from(change(&mut cluster, voters));
        }
        cluster.calm = true;
        cluster.pass(300);
        assert!(cluster.is_settled(), "seed {seed}");
        let leader = cluster.leader().expect("it is settled");
        assert_eq!(
            cluster.node(leader).core().membership().voters(),
            [2, 4, 5].map(NodeId),
            "seed {seed}"
        );
    }
    assert!(told > 3 * SEEDS, "most changes have a known outcome: {told}");
}

/// The cluster after it has elected a leader without faults.
fn calm(seed: u64) -> Cluster {
    let mut cluster = Cluster::new(seed);
    cluster.calm = true;
    cluster.pass(100);
    assert!(cluster.is_settled(), "seed {seed}");
    cluster
}

/// Transfers leadership without faults, and returns the new leader.
fn hand_over(cluster: &mut Cluster, to: Option<NodeId>) -> NodeId {
    let request = cluster.hand_over(to).expect("another member can lead");
    cluster.pass(20);
    let leader = Machine::id(cluster.leader().expect("a leader"));
    assert_eq!(
        std::mem::take(&mut cluster.outcomes),
        [(request, OperatorOutcome::HandOver(Ok(leader)))]
    );
    leader
}

#[test]
fn a_leader_hands_over_to_the_chosen_member_or_to_the_best() {
    for seed in 0..SEEDS {
        let mut cluster = calm(seed);
        let old = cluster.leader().expect("it is settled");
        let chosen = Machine::id((old + 1) % 3);
        assert_eq!(hand_over(&mut cluster, Some(chosen)), chosen, "seed {seed}");
        assert_ne!(hand_over(&mut cluster, None), chosen, "seed {seed}");
    }
}

#[test]
fn a_member_that_was_away_gets_a_snapshot() {
    for seed in 0..SEEDS {
        let mut cluster = calm(seed);
        let away = (cluster.leader().expect("it is settled") + 1) % 3;
        cluster.machines[away].is_away = true;
        cluster.crash(away);
        cluster.calm = seed.is_multiple_of(2);

        let end = cluster.machines[away].disk.last_index();
        for _ in 0..5_000 {
            cluster.tick();
            let others = (0..3).filter(|at| *at != away);
            if others.clone().all(|at| cluster.machines[at].disk.first_index() > end.next()) {
                break;
            }
        }

        let restored = cluster.seen.restored[0];
        cluster.machines[away].is_away = false;
        cluster.calm = true;
        cluster.pass(200);
        assert!(cluster.is_settled(), "seed {seed}");
        assert!(
            cluster.seen.restored[0] > restored,
            "seed {seed}: nobody has the entries that it lacks"
        );
        assert!(
            cluster.machines[away]
                .disk
                .snapshot()
                .is_some_and(|snapshot| snapshot.last.index > end),
            "seed {seed}"
        );
    }
}
