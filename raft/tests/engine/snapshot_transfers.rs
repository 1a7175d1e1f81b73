//! A leader that sends its snapshot to a follower. The followers' answers are written by hand.
//!
//! Not here: a node that takes or receives one (`snapshots.rs`).

use squall_raft::applier::kv::{Kv, Operation};
use squall_raft::message::{Body, Envelope, Message};
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::observation::{Observation, Refusal};
use squall_raft::process::{DiskError, Input};
use squall_raft::store::snapshot::file_name;
use squall_raft::types::{LogId, LogIndex, NodeId, SessionId, Term};

use crate::member::Member;

/// Delivers a message in the term, session and round of the last one that went to its sender.
fn hear(member: &mut Member<Kv>, from: u64, body: Body) {
    let to_sender = member
        .sent
        .iter()
        .rev()
        .find(|sent| sent.envelope.to.node == NodeId(from) && sent.body.kind() != "greeting");
    let asked = to_sender.expect("it was asked").envelope;
    let envelope = Envelope { from: asked.to, to: asked.from, ..asked };
    member.input(Input::Message { from: NodeId(from), message: Message { envelope, body } });
    member.disk_works();
}

/// The first leader of three. Node 2 has its first entry, and node 3 has not answered yet.
fn leader_of_three() -> Member<Kv> {
    let mut member = Member::new(1, 3, Kv::default());
    elect(&mut member, Term(1));
    member
}

/// Lets node 2 elect the member, and acknowledge its whole log.
fn elect(member: &mut Member<Kv>, term: Term) {
    member.tick();
    hear(member, 2, Body::PreVote { proposed: term, granted: true });
    hear(member, 2, Body::Vote { granted: true });
    let matched = member.node.core().expect("it runs").log().last().index;
    hear(member, 2, Body::Appended { matched });
}

/// The same leader with a snapshot of that entry.
fn leader_with_snapshot() -> Member<Kv> {
    let mut member = leader_of_three();
    assert_eq!(member.answers(Request::Snapshot), Reply::SnapshotTaken { index: LogIndex(1) });
    member
}

/// The sessions in which parts were sent.
fn sessions_of_parts(member: &Member<Kv>) -> Vec<u32> {
    let parts = member.sent.iter().filter(|sent| matches!(sent.body, Body::Snapshot { .. }));
    let mut sessions: Vec<u32> = parts.map(|sent| sent.envelope.session).collect();
    sessions.dedup();
    sessions
}

/// A follower's request for a snapshot in place of its first entry.
const LACKS_FIRST: Body = Body::SnapshotAck { last: LogId::new(0, 1), offset: 0, damaged: true };

#[test]
fn a_snapshot_that_cannot_be_read_for_a_follower_is_taken_again() {
    let mut member = leader_with_snapshot();
    member.fails_at = Some((0, DiskError::Io));
    hear(&mut member, 2, LACKS_FIRST);
    let taken =
        member.observed.iter().filter(|seen| matches!(seen, Observation::SnapshotTaken { .. }));
    assert_eq!((member.fails_at, taken.count()), (None, 2));
}

/// Returns the snapshots of which node 3 is sent parts, once it turns out to have an empty log.
fn sent_to_empty_follower(member: &mut Member<Kv>) -> Vec<LogId> {
    for _ in 0..5 {
        let asked =
            member.sent.iter().rev().filter(|sent| sent.envelope.to.node == NodeId(3)).find_map(
                |sent| match sent.body {
                    Body::Append { prev, .. } => Some(prev.index),
                    _ => None,
                },
            );
        hear(
            member,
            3,
            Body::Rejected { prev: asked.expect("it was asked"), hint: LogId::default() },
        );
        member.tick();
        hear(member, 2, Body::HeartbeatAck { tail: LogIndex(0), matched: LogIndex(0) });
    }

    let part = |sent: &Message| {
        if let Body::Snapshot { part } = &sent.body { Some(part.last) } else { None }
    };
    member.sent.iter().filter_map(part).collect()
}

/// A leader with a snapshot of its first entry. Its state machine refuses the state after two more
/// commands.
fn leader_that_refuses(machine: Kv) -> Member<Kv> {
    let mut member = Member::new(1, 3, machine.refusing_snapshots(999_999));
    elect(&mut member, Term(1));
    assert_eq!(member.answers(Request::Snapshot), Reply::SnapshotTaken { index: LogIndex(1) });
    member.ask(1, Request::Register);
    reach_refused_state(&mut member);
    member
}

/// Commits two commands after the session's entry. The state machine gives up a state of two parts.
fn reach_refused_state(member: &mut Member<Kv>) {
    for (sequence, key) in [(1, "a"), (2, "b")] {
        let command = Operation::Put { key: key.into(), value: key.into() }.encode();
        member.ask(
            1,
            Request::Command { session: SessionId(2), sequence, first_outstanding: 1, command },
        );
    }
    hear(member, 2, Body::Appended { matched: LogIndex(4) });
    assert_eq!(member.answers(Request::Snapshot), Reply::Refused(Refused::NoSnapshot));
}

#[test]
fn a_database_that_refuses_its_present_state_sends_the_snapshot_that_it_has() {
    let mut member = leader_that_refuses(Kv::database());
    member.config.machine =
        member.node.applier().expect("it runs").machine().after_crash().expect("it is a database");
    member.restart();
    assert_eq!(member.node.applied(), LogIndex(4));
    elect(&mut member, Term(2));
    assert_eq!(sent_to_empty_follower(&mut member), [LogId::new(1, 1)]);
}

#[test]
fn an_older_snapshot_takes_the_place_of_an_unreadable_one_if_the_next_one_is_refused() {
    let mut member = Member::new(1, 3, Kv::default().refusing_snapshots(999_999));
    (member.config.raft.snapshots.retained, member.config.raft.snapshots.trailing_entries) = (2, 1);
    member.restart();
    elect(&mut member, Term(1));
    member.answers(Request::Snapshot);
    member.ask(1, Request::Register);
    hear(&mut member, 2, Body::Appended { matched: LogIndex(2) });
    assert_eq!(member.answers(Request::Snapshot), Reply::SnapshotTaken { index: LogIndex(2) });
    reach_refused_state(&mut member);
    member.files.get_mut(&file_name(LogId::new(1, 2))).expect("it was taken").clear();
    assert_eq!(sent_to_empty_follower(&mut member), [LogId::new(1, 1)]);
}

#[test]
fn a_snapshot_that_is_too_old_for_one_follower_is_still_sent_to_another() {
    let mut member = leader_that_refuses(Kv::default());
    hear(&mut member, 2, Body::SnapshotAck { last: LogId::new(0, 3), offset: 0, damaged: true });
    assert_eq!(sent_to_empty_follower(&mut member), [LogId::new(1, 1)]);
}

/// The follower has all entries, so its answers to heartbeats would end the transfer.
#[test]
fn a_slow_repair_goes_on_while_the_follower_asks_for_it() {
    let mut member = leader_with_snapshot();
    for _ in 0..12 {
        hear(&mut member, 2, LACKS_FIRST);
        member.tick();
        hear(&mut member, 2, Body::HeartbeatAck { tail: LogIndex(1), matched: LogIndex(1) });
    }
    assert_eq!(sessions_of_parts(&member).len(), 1, "it never begins again");
}

/// Its disk has no room for the second part, so it begins again and again.
#[test]
fn a_follower_that_cannot_store_a_snapshot_does_not_keep_the_log() {
    for (attempts, head) in [(3, 1), (12, 2)] {
        let mut member = leader_with_snapshot();
        let last = LogId::new(1, 1);
        hear(&mut member, 3, LACKS_FIRST);
        for offset in std::iter::repeat_n([9, 0], attempts).flatten() {
            hear(&mut member, 3, Body::SnapshotAck { last, offset, damaged: false });
        }
        member.ask(1, Request::Register);
        hear(&mut member, 2, Body::Appended { matched: LogIndex(2) });
        assert_eq!(member.answers(Request::Snapshot), Reply::SnapshotTaken { index: LogIndex(2) });
        assert_eq!(
            member.node.core().expect("it runs").log().head().index,
            LogIndex(head),
            "after {attempts} attempts"
        );
    }
}

/// Node 3 has got the first snapshot. The leader adds four entries before each of two more.
#[test]
fn the_log_is_kept_for_a_follower_that_gains_on_it_after_a_snapshot() {
    for (reached, head) in [(6, 6), (3, 9)] {
        let mut member = leader_with_snapshot();
        hear(&mut member, 3, LACKS_FIRST);
        hear(&mut member, 3, Body::Appended { matched: LogIndex(1) });
        let mut heads = Vec::new();
        for (last, matched) in [(5, 1), (9, reached)] {
            (0..4).for_each(|id| member.ask(id, Request::Register));
            hear(&mut member, 2, Body::Appended { matched: LogIndex(last) });
            hear(&mut member, 3, Body::Appended { matched: LogIndex(matched) });
            member.answers(Request::Snapshot);
            heads.push(member.node.core().expect("it runs").log().head().index.0);
        }
        assert_eq!(heads, [1, head], "it has reached index {reached}");
    }
}

#[test]
fn rounds_of_reads_do_not_use_up_the_patience_with_a_part() {
    let mut member = leader_with_snapshot();
    hear(&mut member, 2, LACKS_FIRST);
    for id in 100..200 {
        member.query(id);
        hear(&mut member, 2, Body::HeartbeatAck { tail: LogIndex(1), matched: LogIndex(1) });
        hear(&mut member, 2, LACKS_FIRST);
    }
    assert_eq!(
        member.sent.iter().filter(|sent| matches!(sent.body, Body::Snapshot { .. })).count(),
        1
    );
}

#[test]
fn reads_of_a_snapshot_hide_no_stalled_write() {
    let mut member = leader_with_snapshot();
    let stall_ns = member.config.raft.timing.disk_stall_ns;
    member.ask(1, Request::Register);
    member.disk.clear();
    member.boot.now = member.boot.now.plus_ns(stall_ns - 1);
    hear(&mut member, 2, LACKS_FIRST);
    assert_eq!(sessions_of_parts(&member).len(), 1);
    member.boot.now = member.boot.now.plus_ns(1);
    member.query(2);
    assert!(
        member.observed.iter().any(|seen| matches!(seen, Observation::LeaderDiskStalled { .. }))
    );
}

/// No honest member does that.
#[test]
fn a_follower_that_rejects_the_beginning_of_the_log_gets_no_snapshot() {
    let mut member = leader_of_three();
    hear(&mut member, 3, Body::Rejected { prev: LogIndex(0), hint: LogId::default() });
    assert_eq!(member.observed.last(), Some(&Observation::Refused { reason: Refusal::Malformed }));
    assert_eq!(member.node.core().expect("it runs").shipments().count(), 0);
}
