//! Replicas that differ raise an alarm.

use squall_raft::message::Body;
use squall_raft::observation::Observation;
use squall_raft::types::NodeId;

use super::Cluster;

impl Cluster {
    /// Lets the third state machine hold a byte that no command has brought.
    fn spoil_third(&mut self) {
        self.member(2).config.machine.0.push(b'!');
        self.start(2);
    }

    fn differing(&self, at: usize) -> Vec<u64> {
        let found: Vec<NodeId> = self.group.members[at]
            .node
            .differing_replicas()
            .iter()
            .map(|(node, _)| *node)
            .collect();
        assert_eq!(
            self.count(at, |seen| matches!(seen, Observation::ReplicasDiffer { .. })),
            found.len()
        );
        let mut found: Vec<u64> = found.iter().map(|node| node.0).collect();
        found.sort_unstable();
        found
    }
}

#[test]
fn idle_members_notice_it_once() {
    let mut cluster = Cluster::new(3);
    assert!((0..3).all(|at| cluster.differing(at).is_empty()));
    cluster.spoil_third();
    cluster.pass(3_000);
    assert_eq!([0, 1, 2].map(|at| cluster.differing(at)), [vec![3], vec![3], vec![1, 2]]);
}

#[test]
fn members_that_are_never_level_notice_it_too() {
    let mut cluster = Cluster::new(3);
    // A follower learns of each commit with the next entry.
    cluster.group.hears = |body| !matches!(body, Body::Heartbeat { .. });
    assert!(cluster.write(0, "b"));
    cluster.spoil_third();
    for _ in 0..50 {
        assert!(cluster.write(0, "c"));
        cluster.pass(20);
        assert!(cluster.member(2).node.applied() < cluster.member(0).node.applied());
    }
    assert!(cluster.differing(0) == [3] && cluster.differing(2).contains(&1));
}
