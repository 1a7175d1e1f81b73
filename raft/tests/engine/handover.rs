//! Leaders that hand over. Messages and disks are moved by hand.

use squall_raft::core::handover::HandoverError;
use squall_raft::core::role::Role;
use squall_raft::message::Body;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::process::Input;
use squall_raft::types::{NodeId, SessionId};

use crate::group::{ALL, Group};
use crate::member::{Event, command};

const SECOND: u64 = 1_000_000_000;

fn five() -> Group {
    let mut group = Group::new(5);
    group.lead(0);
    group.members[0].ask(1, Request::Register);
    group.deliver();
    group.members[0].events();
    group
}

fn hand_over(to: u64) -> Request {
    Request::HandOver { to: Some(NodeId(to)), within_ns: SECOND }
}

fn leads(group: &Group, at: usize) -> bool {
    matches!(group.members[at].node.core().expect("it runs").role(), Role::Leader(_))
}

/// No timer fires.
#[test]
fn another_member_leads_at_once() {
    let mut group = five();
    group.members[0].ask(9, hand_over(3));
    group.deliver();
    assert!(leads(&group, 2) && !leads(&group, 0));
    assert_eq!(group.members[0].events(), [Event::Replied(9, Reply::HandedOver { to: NodeId(3) })]);
    group.members[2].ask(2, command(SessionId(2), 1, b"-one-"));
    group.deliver();
    assert_eq!(group.told(2), b"-one-");
}

#[test]
fn a_member_that_lacks_entries_does_not_take_over() {
    let mut group = five();
    group.is_down[2] = true;
    group.members[0].ask(2, command(SessionId(2), 1, b"-one-"));
    group.deliver();
    group.is_down[2] = false;
    group.hears = |body| !matches!(body, Body::Append { .. });
    group.members[0].ask(9, hand_over(3));
    group.members[0].events();
    group.members[0].ask(3, command(SessionId(2), 2, b"-two-"));
    assert_eq!(group.members[0].events(), [Event::Replied(3, Reply::Refused(Refused::Busy))], "clients wait");
    while group.members[0].boot.now.0 < 2 * SECOND {
        group.tick();
    }
    assert!(leads(&group, 0));
    let late = Reply::NotHandedOver(HandoverError::TooLate(NodeId(3)));
    assert!(group.members[0].events().contains(&Event::Replied(9, late)));
    group.hears = ALL;
    group.members[0].ask(4, command(SessionId(2), 2, b"-two-"));
    group.deliver();
    assert_eq!(group.told(0), b"-one--two-");
}

/// Each read begins a heartbeat round, so none is ever due by itself.
#[test]
fn steady_reads_do_not_keep_a_handover_open() {
    let mut group = five();
    group.hears = |body| !matches!(body, Body::TakeOver {});
    group.members[0].ask(9, hand_over(3));
    while group.members[0].boot.now.0 < 2 * SECOND {
        group.members[0].boot.now.0 += SECOND / 100;
        group.members[0].query(5);
        group.deliver();
    }
    let late = Reply::NotHandedOver(HandoverError::TooLate(NodeId(3)));
    assert!(group.members[0].events().contains(&Event::Replied(9, late)));
}

/// The order is under way while its time runs out.
#[test]
fn an_old_order_is_worth_nothing() {
    let mut group = five();
    group.members[0].ask(9, hand_over(3));
    let order = group.members[0].sent.iter().find(|message| matches!(message.body, Body::TakeOver {})).cloned();
    let message = order.expect("node 3 has the whole log");
    group.hears = |body| !matches!(body, Body::TakeOver {});
    while group.members[0].boot.now.0 < 2 * SECOND {
        group.tick();
    }
    group.members[2].input(Input::Message { from: NodeId(1), message });
    group.hears = ALL;
    group.deliver();
    assert!(leads(&group, 0) && !leads(&group, 2));
}

#[test]
fn only_another_voter_that_answers_can_take_over() {
    let mut group = five();
    for (to, why) in [(1, HandoverError::NoVoter(NodeId(1))), (9, HandoverError::NoVoter(NodeId(9)))] {
        group.members[0].ask(9, hand_over(to));
        assert_eq!(group.members[0].events(), [Event::Replied(9, Reply::NotHandedOver(why))]);
    }
    group.is_down[3] = true;
    while group.members[0].boot.now.0 < 2 * SECOND {
        group.tick();
    }
    group.members[0].events();
    group.members[0].ask(9, hand_over(4));
    assert_eq!(group.members[0].events(), [Event::Replied(9, Reply::NotHandedOver(HandoverError::Silent))]);
    group.members[0].ask(9, Request::HandOver { to: None, within_ns: SECOND });
    group.deliver();
    assert!(!leads(&group, 0) && group.leader(1).is_some());
}

#[test]
fn a_member_of_an_older_release_is_not_chosen() {
    let mut group = five();
    [4, 5].into_iter().for_each(|node| group.members[0].node.meet_details(NodeId(node), false));
    group.members[0].ask(9, Request::HandOver { to: None, within_ns: SECOND });
    group.deliver();
    assert!(leads(&group, 1) || leads(&group, 2));
}
