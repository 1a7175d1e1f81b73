//! Followers answer linearizable reads. Messages and disks are moved by hand.

use bytes::Bytes;
use squall_raft::message::Body;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::process::Input;
use squall_raft::types::{NodeId, SessionId};

use crate::group::{ALL, Group};
use crate::member::{Event, command};

fn cluster() -> Group {
    let mut group = Group::new(3);
    group.lead(0);
    group.members[0].ask(1, Request::Register);
    group.deliver();
    write(&mut group, 1, b"-one-");
    group
}

fn write(group: &mut Group, sequence: u64, bytes: &'static [u8]) {
    group.members[0].ask(2, command(SessionId(2), sequence, bytes));
    group.deliver();
}

fn ask(group: &mut Group, at: usize, id: u64) {
    group.members[at].ask(id, Request::FollowerQuery { query: Bytes::new() });
}

fn answer(group: &mut Group, at: usize, id: u64) -> Option<Reply> {
    group.deliver();
    let of = |event| {
        if let Event::Replied(to, reply) = event { (to == id).then_some(reply) } else { None }
    };
    group.members[at].events().into_iter().find_map(of)
}

fn text(reply: Option<Reply>) -> Option<Bytes> {
    if let Some(Reply::Answered { output, .. }) = reply { Some(output) } else { None }
}

#[test]
fn a_follower_answers_with_everything_that_was_committed() {
    let mut group = cluster();
    // The follower has the entry, and does not know that it is committed.
    group.hears = |body| !matches!(body, Body::Heartbeat { .. });
    write(&mut group, 2, b"-two-");
    group.hears = ALL;
    for at in 0..3 {
        ask(&mut group, at, 9);
        assert_eq!(
            text(answer(&mut group, at, 9)).as_deref(),
            Some(&b"-one--two-"[..]),
            "member {at}"
        );
    }
}

/// The leader's answer to the first question says nothing about the time of the second read.
#[test]
fn a_read_that_comes_later_needs_another_question() {
    let mut group = cluster();
    ask(&mut group, 2, 8);
    ask(&mut group, 2, 9);
    let questions = |group: &Group| {
        group.members[2].sent.iter().filter(|sent| sent.body.kind() == "request-read-index").count()
    };
    assert_eq!(questions(&group), 1);

    group.hears = |body| !matches!(body, Body::ReadIndex { .. });
    assert_eq!(answer(&mut group, 2, 8), None);
    group.hears = ALL;
    (0..4).for_each(|_| group.tick());

    let events = group.members[2].events();
    let answered = |id| {
        events
            .iter()
            .any(|event| matches!(event, Event::Replied(to, Reply::Answered { .. }) if *to == id))
    };
    assert!(answered(8) && answered(9), "the question is repeated");
}

#[test]
fn readers_hear_when_the_leadership_that_was_asked_is_over() {
    let mut group = cluster();
    group.is_down[0] = true;
    ask(&mut group, 2, 9);
    assert_eq!(answer(&mut group, 2, 9), None);
    let mut heard = None;
    for _ in 0..20 {
        group.tick();
        heard = heard.or_else(|| answer(&mut group, 2, 9));
    }
    assert!(matches!(heard, Some(Reply::Refused(Refused::NotLeader { .. }))), "{heard:?}");
}

#[test]
fn a_leader_that_is_cut_off_confirms_nothing() {
    let mut group = cluster();
    group.is_down[1] = true;
    group.hears = |body| !matches!(body, Body::HeartbeatAck { .. });
    ask(&mut group, 2, 9);
    assert_eq!(answer(&mut group, 2, 9), None);
}

#[test]
fn readers_are_sent_to_a_leader_of_an_older_release() {
    let mut group = cluster();
    group.members[2].node.meet_details(NodeId(1), false);
    ask(&mut group, 2, 9);
    let refused = Reply::Refused(Refused::NotLeader { leader: Some(NodeId(1)) });
    assert_eq!(answer(&mut group, 2, 9), Some(refused));
}

#[test]
fn a_follower_with_a_stalled_disk_sends_readers_to_the_leader() {
    let mut group = cluster();
    group.members[0].ask(2, command(SessionId(2), 2, b"-two-"));
    let message = group.members[0].sent.pop_front().expect("an append to the first follower");
    let follower = &mut group.members[1];
    follower.input(Input::Message { from: NodeId(1), message });
    follower.boot.now = follower.boot.now.plus_ns(follower.config.raft.timing.disk_stall_ns);
    ask(&mut group, 1, 9);
    assert_eq!(
        answer(&mut group, 1, 9),
        Some(Reply::Refused(Refused::NotLeader { leader: Some(NodeId(1)) }))
    );
}
