//! A leader whose follower has lost entries that it had acknowledged, as a drive without power-loss
//! protection may.
//!
//! Not here: entries whose payloads are damaged (`repair.rs`).

use squall_raft::core::role::Role;
use squall_raft::message::{Body, Message};
use squall_raft::node::request::Request;
use squall_raft::observation::{Audience, Observation};
use squall_raft::process::Input;
use squall_raft::types::{LogIndex, NodeId, SessionId};

use crate::group::Group;
use crate::member::command;

const FOLLOWER: NodeId = NodeId(3);

const LOSS: Observation =
    Observation::FollowerLostEntries { follower: FOLLOWER, acknowledged: LogIndex(3) };

fn write(group: &mut Group, sequence: u64, bytes: &'static [u8]) {
    group.members[0].ask(sequence, command(SessionId(2), sequence, bytes));
    group.deliver();
}

fn with_a_session() -> Group {
    let mut group = Group::new(3);
    group.lead(0);
    group.members[0].ask(1, Request::Register);
    group.deliver();
    group
}

/// The third member restarts without the entry at index 3. Also returns its acknowledgement of that
/// entry.
fn with_a_loss() -> (Group, Message) {
    let mut group = with_a_session();
    let files = group.members[2].files.clone();
    group.members[0].ask(1, command(SessionId(2), 1, b"-one-"));
    let append =
        group.members[0].sent.back().expect("the last append is for the last member").clone();
    group.members[2].input(Input::Message { from: NodeId(1), message: append });
    group.members[2].disk_works();
    let acknowledgement = group.members[2].sent.back().expect("it answers").clone();
    group.deliver();
    group.members[2].files = files;
    group.restart(2);
    (group, acknowledgement)
}

fn heartbeats(group: &mut Group) {
    (0..4).for_each(|_| group.wake(0));
}

fn losses(group: &Group) -> Vec<Observation> {
    group.members[0]
        .observed
        .iter()
        .copied()
        .filter(|seen| matches!(seen, Observation::FollowerLostEntries { .. }))
        .collect()
}

#[test]
fn an_idle_leader_finds_the_loss_and_warns_once() {
    let (mut group, _) = with_a_loss();
    heartbeats(&mut group);
    assert_eq!((group.told(2), losses(&group)), (&b"-one-"[..], vec![LOSS]));
    assert!(matches!(LOSS.audience(), Audience::Warned(_)));
    group.members[0].node.audit_idle().expect("nothing is under way");
}

#[test]
fn the_follower_catches_up_when_the_quorum_needs_it() {
    let (mut group, _) = with_a_loss();
    group.is_down[1] = true;
    write(&mut group, 2, b"-two-");
    heartbeats(&mut group);
    assert_eq!(
        (group.told(0), group.told(2), losses(&group)),
        (&b"-one--two-"[..], &b"-one--two-"[..], vec![LOSS])
    );
}

#[test]
fn the_follower_gets_a_snapshot_if_the_lost_entries_are_purged() {
    let (mut group, _) = with_a_loss();
    group.members[0].answers(Request::Snapshot);
    heartbeats(&mut group);
    assert_eq!(losses(&group), [LOSS]);
    assert_eq!(group.members[2].node.applied(), LogIndex(3));
}

#[test]
fn a_late_acknowledgement_of_the_lost_entries_counts_for_nothing() {
    let (mut group, message) = with_a_loss();
    group.loses =
        |message| matches!(&message.body, Body::Append { entries, .. } if !entries.is_empty());
    group.wake(0);
    assert_eq!(losses(&group), [LOSS]);
    group.members[0].input(Input::Message { from: FOLLOWER, message });
    let Role::Leader(leader) = group.members[0].node.core().expect("it runs").role() else {
        panic!("it leads")
    };
    assert!(leader.progress(FOLLOWER).expect("a member").matched < LogIndex(3));
}

/// Members of older releases report no more than the commit index after a restart.
#[test]
fn a_short_report_alone_is_no_loss() {
    let mut group = with_a_session();
    write(&mut group, 1, b"-one-");
    group.members[0].tick();
    let heartbeat =
        group.members[0].sent.pop_back().expect("the last heartbeat is for the last member");
    let mut envelope = heartbeat.envelope;
    (envelope.from, envelope.to) = (envelope.to, envelope.from);
    let body = Body::HeartbeatAck { tail: LogIndex(1), matched: LogIndex(1) };
    group.members[0].input(Input::Message { from: FOLLOWER, message: Message { envelope, body } });
    let probe = &group.members[0].sent.back().expect("it probes").body;
    assert!(matches!(probe, Body::Append { prev, .. } if prev.index == LogIndex(3)), "{probe:?}");
    group.is_down[1] = true;
    write(&mut group, 2, b"-two-");
    assert_eq!((group.told(0), losses(&group)), (&b"-one--two-"[..], vec![]));
}
