//! A node whose state machine works elsewhere continues without it, and takes it back.
//!
//! Not here: the thread of a server (`tests/driver/server/slow_commands.rs`).

use bytes::Bytes;
use squall_raft::applier::StateMachine;
use squall_raft::applier::kv::Kv;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::process::Effects;
use squall_raft::types::{LogIndex, SessionId};

use crate::member::Event::{Applied, Replied};
use crate::member::{Event, Member, Told};

const SESSION: SessionId = SessionId(2);

/// Does the next job, as a driver would. Returns what clients and observers see.
fn work<S: StateMachine>(member: &mut Member<S>, continues: bool) -> Vec<Event> {
    let mut job = member.node.take_job().expect("a job");
    assert!(
        member.node.applier().is_none() && member.node.take_job().is_none(),
        "there is one state machine"
    );
    job.run(|| continues);
    let mut effects = Effects::default();
    member.node.finish(member.boot.now, job, &mut effects);
    member.carry_out_all(effects);
    member.events()
}

/// A single voter that leads and has one session.
fn leader() -> Member<Told> {
    let mut one = Member::new(1, 1, Told::default());
    one.node.apply_when_asked();
    one.lead();
    assert_eq!(one.node.commands_waiting(), Some(1..2));
    assert_eq!(work(&mut one, true), [Applied(1)]);
    assert_eq!(one.node.commands_waiting(), None);
    one.ask(1, Request::Register);
    one.disk_works();
    assert_eq!(
        work(&mut one, true),
        [Applied(2), Replied(1, Reply::Registered { session: SESSION })]
    );
    one
}

#[test]
fn commands_are_committed_while_others_are_applied() {
    let mut one = leader();
    one.command(2, SESSION, 1, b"a");
    one.disk_works();
    let mut job = one.node.take_job().expect("a job");
    one.command(3, SESSION, 2, b"b");
    one.disk_works();
    one.query(4);
    assert_eq!(one.node.core().map(|core| core.commit_index()), Some(LogIndex(4)));
    assert_eq!(one.node.answer(b""), Reply::Refused(Refused::Busy));
    assert_eq!(one.events(), [], "nobody knows the outcome yet");

    job.run(|| true);
    let mut effects = Effects::default();
    one.node.finish(one.boot.now, job, &mut effects);
    one.carry_out_all(effects);

    let output = |index, output| Reply::Applied {
        index: LogIndex(index),
        output: Bytes::from_static(output),
    };
    assert_eq!(one.events(), [Applied(3), Replied(2, output(3, b"a"))]);

    let answered = Reply::Answered { applied: LogIndex(4), output: Bytes::from_static(b"ab") };
    assert_eq!(
        work(&mut one, true),
        [Applied(4), Replied(3, output(4, b"b")), Replied(4, answered)]
    );
}

#[test]
fn a_job_that_ends_early_leaves_the_other_commands() {
    let mut one = leader();
    for (sequence, bytes) in [(1, b"a"), (2, b"b"), (3, b"c")] {
        one.command(1 + sequence, SESSION, sequence, bytes);
    }
    one.disk_works();
    // The second and the third command were written together.
    for waiting in [3..4, 4..6, 5..6] {
        assert_eq!(one.node.commands_waiting(), Some(waiting.clone()));
        assert_eq!(work(&mut one, false)[0], Applied(waiting.start));
    }
    assert_eq!(
        one.node.applier().map(|applier| applier.machine().0.clone()),
        Some(b"abc".to_vec())
    );
}

#[test]
fn clients_hear_that_too_much_is_not_applied() {
    let mut one = Member::new(1, 1, Told::default());
    one.config.raft.limits.command_bytes_max = 100;
    one.config.raft.limits.uncommitted_bytes_max = 100;
    one.restart();
    one.node.apply_when_asked();
    one.lead();
    work(&mut one, true);
    one.ask(1, Request::Register);
    one.disk_works();
    work(&mut one, true);

    let answers = |one: &mut Member<Told>, sequence| {
        one.command(sequence, SessionId(3), sequence, b"thirty bytes or about so many.");
        one.disk_works();
        one.events()
    };
    assert_eq!(answers(&mut one, 1), []);

    let busy =
        (2..9).find(|sequence| !answers(&mut one, *sequence).is_empty()).expect("the limit binds");
    assert_eq!(answers(&mut one, busy), [Replied(busy, Reply::Refused(Refused::Busy))]);
    assert_eq!(
        work(&mut one, true).len(),
        2 * (usize::try_from(busy).expect("a small number") - 1)
    );
    assert_eq!(answers(&mut one, busy), [], "there is room again");
}

/// Quick commands are applied at once. After a restart there may be millions of them, and those
/// come in jobs.
#[test]
fn a_long_log_is_applied_in_steps_even_if_each_command_is_quick() {
    let mut one = Member::new(1, 1, Kv::default());
    one.config.raft.limits.append_entries_max = 4;
    one.config.raft.limits.command_bytes_max = 12;
    one.config.raft.limits.uncommitted_bytes_max = 12;
    one.lead();
    (0..9).for_each(|_| drop(one.answers(Request::Register)));
    one.restart();
    one.node.apply_when_asked();
    one.events();
    one.lead();
    assert_eq!(one.node.commands_waiting(), Some(1..5), "of 11");
    assert_eq!(work(&mut one, true), (1..5).map(Applied).collect::<Vec<_>>());
    assert_eq!(
        work(&mut one, true),
        (5..12).map(Applied).collect::<Vec<_>>(),
        "the last ones need no job"
    );
    assert_eq!(one.node.commands_waiting(), None);
    assert!(matches!(one.answers(Request::Register), Reply::Registered { .. }));
}
