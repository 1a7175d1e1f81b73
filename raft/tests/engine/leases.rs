//! Reads that rely on a lease, and the promises that back it. Messages and disks are moved by hand.

use bytes::Bytes;
use squall_raft::message::{Body, Envelope, Message};
use squall_raft::node::request::{Reply, Request};
use squall_raft::process::Input;
use squall_raft::types::{BootNumber, ClusterId, LogId, LogIndex, NodeId, Peer, Term};

use crate::group::{ALL, Group};
use crate::member::Event;

const SECOND: u64 = 1_000_000_000;

fn cluster(voters: u64) -> Group {
    let mut group = Group::new(voters);
    group.lead(0);
    while group.members[0].boot.now.0 < SECOND {
        group.tick();
    }
    group
}

/// Returns whether the leader answers a read before it hears anybody.
fn reads_at_once(group: &mut Group) -> bool {
    group.members[0].events();
    group.members[0].ask(9, Request::LeaseQuery { query: Bytes::new() });
    let answers = group.members[0].events();
    group.deliver();
    answers.iter().any(|event| matches!(event, Event::Replied(9, Reply::Answered { .. })))
}

#[test]
fn a_lease_ends_before_anybody_else_can_lead() {
    let mut group = cluster(3);
    assert!(reads_at_once(&mut group));
    (group.is_down[1], group.is_down[2]) = (true, true);
    let shortest = group.members[0].config.raft.timing.election_timeout_min_ns;
    let heard = group.members[0].boot.now;
    group.members[0].boot.now = heard.plus_ns(shortest);
    assert!(!reads_at_once(&mut group), "the clocks may differ");
}

/// A node that was away brings a higher term, and asks for a vote at once.
#[test]
fn a_voter_stays_bound_when_it_learns_of_a_higher_term() {
    let mut group = cluster(3);
    group.tick();
    let peer = |node| Peer { node: NodeId(node), ..Peer::default() };
    let envelope = Envelope {
        cluster: ClusterId(1),
        from: peer(3),
        to: peer(2),
        term: Term(9),
        boot: BootNumber(1),
        ..Envelope::default()
    };

    let mut tell = |body| {
        let message = Message { envelope, body };
        group.members[1].input(Input::Message { from: NodeId(3), message });
        group.members[1].disk_works();
        group.members[1]
            .sent
            .drain(..)
            .any(|answer| matches!(answer.body, Body::Vote { granted: true }))
    };

    assert!(!tell(Body::HeartbeatAck { tail: LogIndex(0), matched: LogIndex(0) }));
    let last = LogId::new(8, 99);
    assert!(!tell(Body::RequestVote { last }), "the leader may rely on this node");
    let shortest = group.members[1].config.raft.timing.election_timeout_min_ns;
    group.members[1].boot.now = group.members[1].boot.now.plus_ns(shortest);

    let message = Message { envelope, body: Body::RequestVote { last } };
    group.members[1].input(Input::Message { from: NodeId(3), message });
    group.members[1].disk_works();
    assert!(
        group.members[1]
            .sent
            .iter()
            .any(|answer| matches!(answer.body, Body::Vote { granted: true }))
    );
}

/// The order is still in flight to node 3, which hears nothing else.
#[test]
fn a_leader_that_wanted_to_hand_over_has_no_lease_any_more() {
    let mut group = cluster(5);
    group.hears = |body| !matches!(body, Body::TakeOver {});
    group.members[0].ask(8, Request::HandOver { to: Some(NodeId(3)), within_ns: SECOND / 10 });
    assert!(!reads_at_once(&mut group));

    group.is_down[2] = true;
    while group.members[0].boot.now.0 < 3 * SECOND {
        group.tick();
    }

    assert!(!reads_at_once(&mut group), "node 3 may still take over");
    (group.is_down[2], group.hears) = (false, ALL);
    while group.members[0].boot.now.0 < 4 * SECOND {
        group.tick();
    }

    assert!(
        !reads_at_once(&mut group),
        "a restart lets node 3 forget that it has heard later rounds"
    );
}

/// Such a member does not know that a leader may rely on it.
#[test]
fn there_are_no_leases_beside_a_member_of_an_older_release() {
    let mut group = cluster(3);
    group.members[0].node.meet_changes(NodeId(2), false);
    assert!(!reads_at_once(&mut group));
    group.members[0].node.meet_changes(NodeId(2), true);
    assert!(reads_at_once(&mut group));
}

#[test]
fn any_member_answers_local_reads() {
    let mut group = cluster(3);
    group.members[2].events();
    group.members[2].ask(9, Request::LocalQuery { query: Bytes::new() });
    let applied = group.members[2].node.applier().expect("it runs").applied();
    assert_eq!(
        group.members[2].events(),
        [Event::Replied(9, Reply::Answered { applied, output: Bytes::new() })]
    );
}
