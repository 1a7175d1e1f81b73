//! Members that have lost their disk begin a new incarnation. Messages and disks are moved by hand.

use squall_raft::membership::{Change, ChangeError};
use squall_raft::message::{Body, Envelope, Message};
use squall_raft::node::request::{Reply, Request};
use squall_raft::process::Input;
use squall_raft::types::{
    BootNumber, ClusterId, Incarnation, LogId, NodeId, Peer, SessionId, Term,
};

use crate::group::Group;
use crate::member::{Event, Member, Told, command};

const LOST: NodeId = NodeId(3);

/// Three members with a command. The third one has lost its disk and is down.
fn with_a_loss() -> Group {
    let mut group = Group::new(3);
    group.lead(0);
    group.members[0].ask(1, Request::Register);
    group.deliver();
    group.members[0].ask(2, command(SessionId(2), 1, b"-one-"));
    group.deliver();
    group.is_down[2] = true;
    group
}

fn renew(group: &mut Group) {
    group.members[0].events();
    group.members[0].ask(9, Request::Change(Change::default().renewed(LOST)));
    group.deliver();
}

fn is_renewed(group: &mut Group) -> bool {
    group.members[0]
        .events()
        .iter()
        .any(|event| matches!(event, Event::Replied(9, Reply::Changed { .. })))
}

/// Starts the lost member with an empty disk.
fn start_anew(group: &mut Group, incarnation: Incarnation) {
    let now = group.members[0].boot.now;
    let mut member = Member::new(LOST.0, 3, Told::default());
    member.files.clear();
    member.config.raft.me.incarnation = incarnation;
    member.boot.now = now;
    member.restart();
    group.members[2] = member;
    group.is_down[2] = false;
}

fn incarnation(group: &Group) -> Incarnation {
    group.members[0].node.core().expect("it runs").membership().incarnation(LOST)
}

#[test]
fn a_lost_member_votes_again_when_it_has_the_log() {
    let mut group = with_a_loss();
    renew(&mut group);
    let members = group.members[0].node.core().expect("it runs").membership().clone();
    assert_eq!((members.voters(), members.learners()), (&[1, 2].map(NodeId)[..], &[LOST][..]));
    assert!(!is_renewed(&mut group), "it does not have the log yet");
    let life = incarnation(&group);
    start_anew(&mut group, life);
    (0..9).for_each(|_| group.tick());
    assert!(is_renewed(&mut group));
    assert_eq!(group.told(2), b"-one-");
    let members = group.members[2].node.core().expect("it runs").membership().clone();
    assert_eq!((members.voters().len(), members.incarnation(LOST)), (3, life));
    group.is_down[0] = true;
    assert!(group.leader(99).is_some(), "it counts again");
}

/// A process whose disk hangs cannot be stopped at once, and it answers heartbeats under any later
/// incarnation.
#[test]
fn a_member_gets_the_whole_log_though_its_earlier_process_has_answered() {
    let mut group = with_a_loss();
    renew(&mut group);
    group.is_down[2] = false;
    group.loses = |message| {
        message.envelope.to.node == LOST && !matches!(message.body, Body::Heartbeat { .. })
    };
    group.wake(0);
    group.loses = |_| false;
    let life = incarnation(&group);
    start_anew(&mut group, life);
    (0..9).for_each(|_| group.tick());
    assert!(is_renewed(&mut group));
    assert_eq!(group.told(2), b"-one-");
}

/// It does not know whom it had voted for, and whose entries it had acknowledged.
#[test]
fn it_never_acts_as_what_it_was_before() {
    let mut group = with_a_loss();
    renew(&mut group);
    let life = incarnation(&group);
    start_anew(&mut group, life);

    let term = Term(9);
    let mut asks = |to: Incarnation| {
        let peer = |node, incarnation| Peer { node, incarnation };
        let (from, to) = (peer(NodeId(2), Incarnation(0)), peer(LOST, to));
        let envelope = Envelope {
            cluster: ClusterId(1),
            from,
            to,
            term,
            boot: BootNumber(1),
            session: 0,
            round: 0,
        };
        let message = Message { envelope, body: Body::RequestVote { last: LogId::new(8, 99) } };
        group.members[2].boot.now = group.members[2].boot.now.plus_ns(1_000_000_000);
        group.members[2].input(Input::Message { from: NodeId(2), message });
        group.members[2].disk_works();
        group.members[2]
            .sent
            .drain(..)
            .find(|answer| matches!(answer.body, Body::Vote { .. }))
            .map(|answer| answer.envelope.from)
    };
    assert_eq!(asks(Incarnation(0)), None, "a request to its earlier life");
    assert_eq!(asks(life), Some(Peer { node: LOST, incarnation: life }));
}

/// The answer left before the disk was lost, and arrives afterwards.
#[test]
fn late_answers_of_an_earlier_life_count_for_nothing() {
    let mut group = with_a_loss();
    renew(&mut group);
    let core = group.members[0].node.core().expect("it runs");
    let (term, last) = (core.hard_state().term, core.log().last().index);
    let [me, from] = [NodeId(1), LOST].map(|node| Peer { node, ..Peer::default() });
    let envelope = Envelope {
        cluster: ClusterId(1),
        from,
        to: me,
        term,
        boot: BootNumber(1),
        session: 1,
        round: 1,
    };

    let message = Message { envelope, body: Body::Appended { matched: last } };
    group.members[0].input(Input::Message { from: LOST, message });
    group.deliver();
    assert!(!is_renewed(&mut group));
}

#[test]
fn a_member_that_was_away_keeps_its_log_when_it_is_added_again() {
    let mut group = with_a_loss();
    for change in [Change::default().without(LOST), Change::default().voter(LOST)] {
        group.members[0].ask(9, Request::Change(change));
        group.deliver();
        group.tick();
    }
    group.is_down[2] = false;
    (0..9).for_each(|_| group.tick());
    let members = group.members[2].node.core().expect("it runs").membership().clone();
    assert_eq!((members.voters().len(), members.incarnation(LOST)), (3, Incarnation(1)));
    group.is_down[1] = true;
    group.members[0].ask(5, command(SessionId(2), 2, b"-two-"));
    group.deliver();
    (0..9).for_each(|_| group.tick());
    assert_eq!(group.told(2), b"-one--two-", "its acknowledgement is needed");
}

#[test]
fn the_leader_has_not_lost_its_disk() {
    let mut group = with_a_loss();
    group.members[0].events();
    group.members[0].ask(9, Request::Change(Change::default().renewed(NodeId(1))));
    let refused = Event::Replied(9, Reply::NotChanged(ChangeError::Leads(NodeId(1))));
    assert_eq!(group.members[0].events(), [refused]);
}

/// It would read the members without their incarnations.
#[test]
fn nobody_begins_a_new_life_beside_a_member_of_an_older_release() {
    let mut group = with_a_loss();
    group.members[0].node.meet_details(NodeId(2), false);
    let mut asks = |change| {
        group.members[0].events();
        group.members[0].ask(9, Request::Change(change));
        group.deliver();
        group.members[0].events().into_iter().find(|event| matches!(event, Event::Replied(9, _)))
    };
    let refused = Some(Event::Replied(9, Reply::NotChanged(ChangeError::OlderRelease(NodeId(2)))));
    assert_eq!(asks(Change::default().renewed(LOST)), refused);
    assert_eq!(asks(Change::default().at(LOST, "node-3:7000")), refused);
    assert!(matches!(
        asks(Change::default().without(LOST)),
        Some(Event::Replied(9, Reply::Changed { .. }))
    ));
    asks(Change::default().learner(LOST));
    assert_eq!(incarnation(&group), Incarnation(0));
}

/// The follower's log is from before the leader's present incarnation, and cannot grow before it is
/// repaired.
#[test]
fn a_damaged_follower_asks_its_leader_by_the_name_that_it_hears() {
    let mut group = with_a_loss();
    group.rot(1, b"-one-");
    group.restart(1);
    let follower = &mut group.members[1];
    let (from, to) = (
        Peer { node: LOST, incarnation: Incarnation(5) },
        Peer { node: NodeId(2), ..Peer::default() },
    );
    let envelope = Envelope {
        cluster: ClusterId(1),
        from,
        to,
        term: Term(9),
        boot: BootNumber(1),
        session: 1,
        round: 1,
    };

    follower.input(Input::Message {
        from: LOST,
        message: Message { envelope, body: Body::Heartbeat { commit: Default::default() } },
    });

    let request =
        follower.sent.iter().find(|message| matches!(message.body, Body::RequestEntries { .. }));
    assert_eq!(request.map(|request| request.envelope.to), Some(from));
}
