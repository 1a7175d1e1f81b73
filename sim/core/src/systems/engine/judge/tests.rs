//! Tests of the judge as a whole. Each of its parts has its own.

use squall_checkers::violation::Property;
use squall_raft::message::Envelope;
use squall_raft::observation::{Refusal, RoleKind};
use squall_raft::types::{LogIndex, Term};

use super::*;
use crate::disk::DiskAnomaly;
use crate::scenario::Scenario;

fn judge() -> Judge {
    let scenario =
        Scenario::parse("brief.ron", r#"Scenario(nodes: 3, safety: "2s", clients: [Kv()])"#)
            .expect("a valid scenario");
    Judge::new(&Plan::draw("brief", &scenario, 7), Watch { checks: true, ..Watch::default() })
}

fn at(event: u64, node: u64) -> At {
    At { ns: event, event, node }
}

#[test]
fn data_that_is_lost_without_a_fault_is_a_violation() {
    let id = LogId::new(1, 5);
    for found in [Observation::RotFound { id }, Observation::StateLost { last: id }] {
        let mut judge = judge();
        judge.sight.disks.touched(1, DiskAnomaly::WroteAstray, false, &mut judge.sight.marks);
        judge.observed(at(8, 1), &found);
        assert_eq!(judge.violation(), None, "a write went astray on this disk");
        judge.observed(at(9, 2), &found);
        assert_eq!(
            judge.violation().map(|violation| violation.property),
            Some(Property::Recoverability)
        );
    }
}

#[test]
fn a_leader_steps_down_before_a_disk_error_halts_it() {
    let mut judge = judge();
    judge.sight.cluster.came_up(1, 4);
    judge.sight.disks.touched(1, DiskAnomaly::NoRoom, false, &mut judge.sight.marks);
    judge.check_rare(at(1, 1), Fact::Halts);
    assert_eq!(judge.violation(), None);
    judge.sight.cluster.set_role(1, RoleKind::Leader);
    judge.check_rare(at(1, 1), Fact::Halts);
    assert_eq!(judge.violation().map(|violation| violation.property), Some(Property::Liveness));
}

/// Otherwise a leader would be blamed for a removal that was taken back.
#[test]
fn members_are_looked_at_again_after_a_truncation_or_a_snapshot() {
    let mut judge = judge();
    let cut = Observation::Truncated { last: LogIndex(0), from: LogIndex(0) };
    judge.observed(at(1, 2), &cut);
    assert!(judge.regrouped.is_empty(), "they never changed");
    judge.observed(at(2, 1), &Observation::MembersChanged { index: LogIndex(5), is_joint: false });
    judge.regrouped.clear();
    judge.observed(at(3, 2), &cut);
    judge.observed(at(4, 3), &Observation::LogReplaced { last: LogId::new(1, 9), hash: 0 });
    assert_eq!(judge.regrouped, [2, 3]);
}

#[test]
fn a_running_node_heeds_each_message_or_has_a_reason() {
    let mut judge = judge();
    let heartbeat = Message {
        envelope: Envelope { term: Term(4), ..Envelope::default() },
        body: Body::Heartbeat { commit: LogIndex(0) },
    };
    let property = |judge: &Judge| judge.violation().map(|violation| violation.property);
    judge.arrived(at(1, 2), 3, &heartbeat);
    judge.arrived(at(2, 1), 3, &heartbeat);
    assert_eq!(property(&judge), None, "nodes that read their disks heed nothing");

    judge.sight.cluster.came_up(2, 0);
    judge.arrived(at(2, 2), 3, &heartbeat);
    judge.arrived(at(2, 1), 3, &heartbeat);
    assert_eq!(property(&judge), None, "a start that has not greeted is not heard");

    judge.nodes.admissions.admitted(2, 3, Some(heartbeat.envelope.boot));
    judge.arrived(at(3, 2), 3, &heartbeat);
    let mut other = judge.clone();
    other.observed(at(4, 2), &Observation::Refused { reason: Refusal::JustStarted });
    other.arrived(at(5, 1), 3, &heartbeat);
    assert_eq!(property(&other), None);

    let mut other = judge.clone();
    other.observed(at(4, 2), &Observation::Refused { reason: Refusal::Malformed });
    assert_eq!(property(&other), Some(Property::Liveness));
    judge.arrived(at(5, 1), 3, &heartbeat);
    assert_eq!(property(&judge), Some(Property::Liveness), "it stays in term 0");
}
