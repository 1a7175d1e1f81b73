//! A node applies each committed command once and in order, and then answers.
//!
//! Stories end at `commits up to` and `may answer at`. These tests cover the rest of the paper's
//! rules on whole nodes, whose disks and messages are moved by hand.
//! Not here: sessions and state machines alone (`src/applier`), waiting clients
//! (`src/node/waiting.rs`).

use bytes::Bytes;
use squall_raft::node::Node;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::process::{Boot, Effect, Effects, Input, Process, RequestId};
use squall_raft::store::Options;
use squall_raft::store::wal::Wal;
use squall_raft::types::{BootNumber, IoId, LocalTime, LogId, LogIndex, NodeId, SessionId};

use crate::disk::carry_out;
use crate::member::Event::{Applied, Replied};
use crate::member::{Member, Told, command, config};

/// Delivers all messages and completes all disk operations until nothing is left to do.
fn talk(members: &mut [Member<Told>; 2]) {
    members.iter_mut().for_each(Member::disk_works);
    while let Some((from, message)) =
        (0..2).find_map(|from| Some((NodeId(from as u64 + 1), members[from].sent.pop_front()?)))
    {
        let to = &mut members[usize::from(message.envelope.to.node == NodeId(2))];
        to.input(Input::Message { from, message });
        to.disk_works();
    }
}

fn output(index: u64, output: &'static [u8]) -> Reply {
    Reply::Applied { index: LogIndex(index), output: Bytes::from_static(output) }
}

fn answered(applied: u64, output: &'static [u8]) -> Reply {
    Reply::Answered { applied: LogIndex(applied), output: Bytes::from_static(output) }
}

const SESSION: SessionId = SessionId(2);

/// A single voter that leads and has one session.
fn leader() -> Member<Told> {
    let mut one = Member::new(1, 1, Told::default());
    one.tick();
    one.disk_works();
    one.ask(1, Request::Register);
    one.disk_works();
    assert_eq!(
        one.events(),
        [Applied(1), Applied(2), Replied(1, Reply::Registered { session: SESSION })]
    );
    one
}

#[test]
fn a_command_is_answered_when_it_is_applied_and_not_before() {
    let mut one = leader();
    one.command(2, SESSION, 1, b"a");
    one.command(3, SESSION, 2, b"b");
    assert_eq!(one.events(), [], "neither is committed, so neither is applied");
    one.disk_works();
    assert_eq!(
        one.events(),
        [Applied(3), Replied(2, output(3, b"a")), Applied(4), Replied(3, output(4, b"b"))]
    );
}

#[test]
fn a_read_waits_until_what_it_must_see_is_applied_and_for_nothing_else() {
    let mut one = Member::new(1, 1, Told::default());
    one.tick();
    // The node has written its vote and leads. Its first entry is on its way to the disk.
    while one.node.core().is_none_or(|core| core.log().last().index == LogIndex(0)) {
        assert!(one.disk_works_once(), "the vote is being written");
    }
    one.query(1);
    assert_eq!(
        one.events(),
        [],
        "it leads for sure, and has not applied what earlier leaders may have committed"
    );

    one.disk_works();
    assert_eq!(one.events(), [Applied(1), Replied(1, answered(1, b""))]);
    one.ask(2, Request::Register);
    one.query(3);
    assert_eq!(
        one.events(),
        [Replied(3, answered(1, b""))],
        "what is not committed it need not see"
    );
}

#[test]
fn a_node_that_was_started_again_applies_its_log_again() {
    let mut one = leader();
    one.command(2, SESSION, 1, b"a");
    one.command(3, SESSION, 2, b"b");
    one.disk_works();
    one.events();
    one.restart();
    assert_eq!(one.events(), [], "it does not know yet what is committed");
    one.tick();
    one.disk_works();
    assert_eq!(one.events(), (1..=5).map(Applied).collect::<Vec<_>>());
    one.query(4);
    assert_eq!(one.events(), [Replied(4, answered(5, b"ab"))]);
}

/// A log may exceed the memory of its node. Evicted payloads are read back when they are due to be
/// applied.
#[test]
fn a_log_that_is_not_kept_in_memory_is_applied_all_the_same() {
    let mut one = leader();
    one.limit_cache(0);
    one.command(2, SESSION, 1, b"some");
    one.disk_works();
    assert_eq!(
        one.events(),
        [Applied(4), Replied(2, output(4, b"some"))],
        "nobody has to read what is at hand"
    );

    one.command(3, SESSION, 2, b"thing");
    one.disk_works();
    assert_eq!(one.cached_bytes(), 0);
    one.restart();
    assert_eq!(one.cached_bytes(), 0);

    one.events();
    one.tick();
    one.disk_works();
    assert_eq!(one.events(), (1..=6).map(Applied).collect::<Vec<_>>());

    one.query(4);
    assert_eq!(one.events(), [Replied(4, answered(6, b"something"))]);
    assert_eq!(one.cached_bytes(), 0);
}

#[test]
fn a_follower_applies_in_order_what_it_learns_is_committed() {
    let mut both = [Member::new(1, 2, Told::default()), Member::new(2, 2, Told::default())];
    both[0].tick();
    talk(&mut both);
    both[0].ask(1, Request::Register);
    talk(&mut both);
    both[0].command(2, SESSION, 1, b"a");
    both[0].command(3, SESSION, 2, b"b");
    talk(&mut both);

    let told = [
        Applied(1),
        Applied(2),
        Replied(1, Reply::Registered { session: SESSION }),
        Applied(3),
        Replied(2, output(3, b"a")),
        Applied(4),
        Replied(3, output(4, b"b")),
    ];

    assert_eq!(both[0].events(), told);
    // The appends carried the commit index of the moment when they were sent.
    assert_eq!(both[1].events(), [Applied(1), Applied(2)]);
    both[0].tick();
    talk(&mut both);
    assert_eq!(both[1].events(), [Applied(3), Applied(4)]);
    assert_eq!(
        both[1].node.applier().map(|applier| applier.machine().0.clone()),
        Some(b"ab".to_vec())
    );
}

/// Found by the simulator (`seeds/swarm-f7743e11.ron`): a read in the same batch made the follower
/// forget the waiting client.
#[test]
fn a_command_that_is_passed_on_is_answered_whatever_came_with_it() {
    let query = || Request::Query { query: Bytes::new() };
    for command_is_first in [true, false] {
        let mut both = [Member::new(1, 2, Told::default()), Member::new(2, 2, Told::default())];
        both[0].tick();
        talk(&mut both);
        both[0].ask(1, Request::Register);
        talk(&mut both);
        both[0].tick();
        talk(&mut both);
        both[1].events();

        let mut together = vec![(RequestId(2), command(SESSION, 1, b"a")), (RequestId(3), query())];
        if !command_is_first {
            together.reverse();
        }
        both[1].input(Input::Requests(together));

        let refused = Reply::Refused(Refused::NotLeader { leader: Some(NodeId(1)) });
        assert_eq!(both[1].events(), [Replied(3, refused)], "reads are not passed on");
        talk(&mut both);
        both[0].tick();
        talk(&mut both);
        assert_eq!(both[1].events(), [Applied(3), Replied(2, output(3, b"a"))]);
    }
}

/// Time passes in the log alone: a restart does not change it, and a session that is used stays.
#[test]
fn sessions_that_nobody_uses_are_closed() {
    let mut one = Member::new(1, 1, Told::default());
    one.config.raft.session_expiry_ns = 1_000_000_000;
    one.restart();
    one.lead();

    let register = |one: &mut Member<Told>| match one.answers(Request::Register) {
        Reply::Registered { session } => session,
        reply => panic!("found {reply:?}, expected a session"),
    };
    let (unused, used) = (register(&mut one), register(&mut one));
    let wait = |one: &mut Member<Told>, span_ns: u64| {
        let until = one.boot.now.plus_ns(span_ns);
        while one.boot.now < until {
            one.tick();
            one.disk_works();
        }
    };

    let mut sequence = 0;
    let mut use_it = |one: &mut Member<Told>, session| {
        sequence += 1;
        one.answers(command(session, sequence, b"a"))
    };
    for _ in 0..4 {
        wait(&mut one, 400_000_000);
        assert!(matches!(use_it(&mut one, used), Reply::Applied { .. }));
    }

    assert_eq!(use_it(&mut one, unused), Reply::SessionExpired);
    one.restart();
    one.lead();
    one.node.audit().expect("the books are right");
    assert!(matches!(use_it(&mut one, used), Reply::Applied { .. }));

    wait(&mut one, 1_500_000_000);
    assert_eq!(use_it(&mut one, used), Reply::SessionExpired);
    let entries = one.node.core().map(|core| core.log().last().index);
    wait(&mut one, 5_000_000_000);
    assert_eq!(
        one.node.core().map(|core| core.log().last().index),
        entries,
        "without sessions nobody needs the time"
    );
}

/// Nothing records the effect of purged entries on the state machine.
#[test]
fn a_node_whose_log_has_lost_its_head_stops_before_it_serves() {
    let mut member = Member::new(1, 1, Told::default());
    member.tick();
    member.disk_works();
    let config = config(1, 1, Told::default());
    let mut in_flight = Vec::new();
    let mut wal = Wal::boot(Options::from(&config.raft), BootNumber(2), &mut in_flight);
    for step in 0..2 {
        while let Some((op, what)) = in_flight.pop() {
            wal.disk_done(op, carry_out(&mut member.files, &what), &mut in_flight);
        }
        if step == 0 {
            wal.purge(IoId { boot: BootNumber(2), seq: 1 }, LogId::new(1, 1));
            wal.flush(&mut in_flight);
        }
    }

    let mut effects = Effects::default();
    let mut node = Node::boot(config, Boot { number: BootNumber(3), ..member.boot }, &mut effects);
    let halted = loop {
        let mut ops = Vec::new();
        let mut halted = None;
        for effect in effects.drain() {
            match effect {
                Effect::Disk { op, what } => ops.push((op, what)),
                Effect::Halt { reason } => halted = Some(reason),
                _ => {}
            }
        }
        if halted.is_some() || ops.is_empty() {
            break halted;
        }
        for (op, what) in ops {
            let result = carry_out(&mut member.files, &what);
            node.handle(LocalTime(0), Input::DiskDone { op, result }, &mut effects);
        }
    };
    assert_eq!(halted, Some("the head of the log was purged, and no whole snapshot covers it"));
    assert!(node.core().is_none());
}
