//! Tests of the judge as a whole. Each of its parts has its own.

use squall_raft::types::LogIndex;

use super::*;
use crate::disk::DiskAnomaly;
use crate::scenario::Scenario;

fn judge() -> Judge {
    let scenario =
        Scenario::parse("brief.ron", r#"Scenario(nodes: 3, safety: "2s", clients: [Kv()])"#).expect("a valid scenario");
    Judge::new(&Plan::draw("brief", &scenario, 7), Watch { checks: true, ..Watch::default() })
}

#[test]
fn data_that_is_lost_without_a_fault_is_a_violation() {
    let id = LogId::new(1, 5);
    for found in [Observation::RotFound { id }, Observation::StateLost { last: id }] {
        let mut judge = judge();
        judge.disks.touched(1, DiskAnomaly::WroteAstray, false, &mut judge.marks);
        judge.observed(8, 1, 1, &found);
        assert_eq!(judge.violation(), None, "a write went astray on this disk");
        judge.observed(9, 2, 2, &found);
        assert_eq!(judge.violation().map(|violation| violation.property), Some(Property::Recoverability));
    }
}

#[test]
fn a_leader_steps_down_before_a_disk_error_halts_it() {
    let mut judge = judge();
    judge.cluster.came_up(1, 4);
    judge.disks.touched(1, DiskAnomaly::NoRoom, false, &mut judge.marks);
    judge.halts(1);
    assert_eq!(judge.violation(), None);
    judge.cluster.set_role(1, RoleKind::Leader);
    judge.halts(1);
    assert_eq!(judge.violation().map(|violation| violation.property), Some(Property::Liveness));
}

/// Otherwise a leader would be blamed for a removal that was taken back.
#[test]
fn members_are_looked_at_again_after_a_truncation_or_a_snapshot() {
    let mut judge = judge();
    let cut = Observation::Truncated { last: LogIndex(0), from: LogIndex(0) };
    judge.observed(1, 1, 2, &cut);
    assert!(judge.regrouped.is_empty(), "they never changed");
    judge.observed(2, 2, 1, &Observation::MembersChanged { index: LogIndex(5), is_joint: false });
    judge.regrouped.clear();
    judge.observed(3, 3, 2, &cut);
    judge.observed(4, 4, 3, &Observation::LogReplaced { last: LogId::new(1, 9), hash: 0 });
    assert_eq!(judge.regrouped, [2, 3]);
}
