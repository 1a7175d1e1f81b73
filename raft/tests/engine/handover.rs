//! Leaders that transfer leadership. Messages and disks are moved by hand.

use squall_raft::core::handover::HandoverError;
use squall_raft::core::role::Role;
use squall_raft::membership::Change;
use squall_raft::message::Body;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::process::{Effects, Input};
use squall_raft::types::{NodeId, SessionId};

use crate::group::{ALL, Group};
use crate::member::{Event, command};
use crate::membership::{hang, pass_ms};

const SECOND: u64 = 1_000_000_000;

const PATIENT: Request = Request::HandOver { to: Some(NodeId(3)), within_ns: 60 * SECOND };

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

/// Delivers the messages of one member to another one.
fn exchange(group: &mut Group, from: usize, to: usize) {
    for message in std::mem::take(&mut group.members[from].sent) {
        group.members[to].input(Input::Message { from: message.envelope.from.node, message });
    }
}

/// Returns whether the first member applies a command at once.
fn takes(group: &mut Group, sequence: u64) -> bool {
    group.members[0].ask(2, command(SessionId(2), sequence, b"-"));
    group.deliver();
    group.members[0]
        .events()
        .iter()
        .any(|event| matches!(event, Event::Replied(2, Reply::Applied { .. })))
}

/// Five members, of which this one applies commands only in [`apply`]. It is behind by one.
fn with_slow_applier(at: usize) -> Group {
    let mut group = five();
    group.members[at].node.apply_when_asked();
    assert!(takes(&mut group, 1));
    group
}

fn apply(group: &mut Group, at: usize) {
    let member = &mut group.members[at];
    while let Some(mut job) = member.node.take_job() {
        job.run(|| true);
        let mut effects = Effects::default();
        member.node.finish(member.boot.now, job, &mut effects);
        member.carry_out_all(effects);
    }
    group.deliver();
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
    assert_eq!(group.members[0].events(), [], "the command is taken");

    while group.members[0].boot.now.0 < 2 * SECOND {
        group.tick();
    }
    assert!(leads(&group, 0));

    let late = Reply::NotHandedOver(HandoverError::TooLate(NodeId(3)));
    assert!(group.members[0].events().contains(&Event::Replied(9, late)));
    group.hears = ALL;
    pass_ms(&mut group, 200);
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

/// The order is in flight while its time runs out.
#[test]
fn an_old_order_is_worth_nothing() {
    let mut group = five();
    group.members[0].ask(9, hand_over(3));
    exchange(&mut group, 0, 2);
    exchange(&mut group, 2, 0);

    let order = group.members[0]
        .sent
        .iter()
        .find(|message| matches!(message.body, Body::TakeOver {}))
        .cloned();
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
    for (to, why) in
        [(1, HandoverError::NoVoter(NodeId(1))), (9, HandoverError::NoVoter(NodeId(9)))]
    {
        group.members[0].ask(9, hand_over(to));
        assert_eq!(group.members[0].events(), [Event::Replied(9, Reply::NotHandedOver(why))]);
    }

    group.is_down[3] = true;
    while group.members[0].boot.now.0 < 2 * SECOND {
        group.tick();
    }
    group.members[0].events();
    group.members[0].ask(9, hand_over(4));
    assert_eq!(
        group.members[0].events(),
        [Event::Replied(9, Reply::NotHandedOver(HandoverError::Silent))]
    );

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

#[test]
fn a_dead_successor_delays_no_command() {
    let mut group = five();
    group.is_down[2] = true;
    group.members[0].ask(9, PATIENT);
    assert!(takes(&mut group, 1));
    pass_ms(&mut group, 400);
    assert!(
        group.members[0]
            .events()
            .iter()
            .any(|event| matches!(event, Event::Replied(9, Reply::NotHandedOver(_))))
    );
}

#[test]
fn commands_wait_for_one_election_timeout_if_the_successor_ignores_the_order() {
    let mut group = five();
    group.hears = |body| !matches!(body, Body::TakeOver {});
    group.members[0].ask(9, PATIENT);
    group.deliver();
    group.members[0].ask(3, Request::Register);
    assert_eq!(group.members[0].events(), [Event::Replied(3, Reply::Refused(Refused::Busy))]);
    pass_ms(&mut group, 300);
    assert_eq!(
        group.members[0].events(),
        [Event::Replied(9, Reply::NotHandedOver(HandoverError::TooLate(NodeId(3))))]
    );
    assert!(takes(&mut group, 1));
}

#[test]
fn the_leader_gives_up_on_a_successor_that_stores_nothing() {
    let mut group = five();
    group.members[0].ask(3, Request::Register);
    hang(&mut group, 2);
    assert!(takes(&mut group, 1));
    group.members[0].ask(9, PATIENT);
    assert!(takes(&mut group, 2));
    pass_ms(&mut group, 400);
    assert_eq!(
        group.members[0].events(),
        [Event::Replied(9, Reply::NotHandedOver(HandoverError::TooLate(NodeId(3))))]
    );
}

#[test]
fn the_successor_applies_its_log_first_while_clients_write() {
    let mut group = with_slow_applier(2);
    group.members[0].ask(9, PATIENT);
    for sequence in 2..9 {
        pass_ms(&mut group, 500);
        assert!(takes(&mut group, sequence));
    }
    apply(&mut group, 2);
    assert!(leads(&group, 2));
}

#[test]
fn a_slow_applier_is_not_chosen() {
    for order in [
        Request::HandOver { to: None, within_ns: SECOND },
        Request::Change(Change::default().without(NodeId(1))),
    ] {
        for slow in 1..5 {
            let mut group = with_slow_applier(slow);
            group.members[0].ask(9, order.clone());
            group.deliver();
            assert!((1..5).any(|at| at != slow && leads(&group, at)), "{order:?} beside {slow}");
        }
    }
}

#[test]
fn a_handover_that_waits_for_long_gives_way() {
    let mut group = with_slow_applier(2);
    group.members[0].ask(8, PATIENT);
    group.members[0].ask(9, hand_over(2));
    assert_eq!(
        group.members[0].events(),
        [Event::Replied(9, Reply::NotHandedOver(HandoverError::UnderWay))]
    );
    pass_ms(&mut group, 400);
    group.members[0].ask(9, hand_over(2));
    group.deliver();
    let late = Reply::NotHandedOver(HandoverError::TooLate(NodeId(3)));
    assert_eq!(
        group.members[0].events(),
        [Event::Replied(8, late), Event::Replied(9, Reply::HandedOver { to: NodeId(2) })]
    );
}
