//! Snapshots of a single node: taking one on request, starting from it, and bad ones.
//!
//! Not here: a disk without room (`full_disk.rs`). The storm covers clusters, crashes and leaders
//! that send snapshots (`sim/scenarios/snapshots`).

use bytes::Bytes;
use squall_raft::applier::command::Command;
use squall_raft::applier::kv::{Answer, Kv, Operation};
use squall_raft::entry::{Entry, Payload};
use squall_raft::membership::{Change, Configuration};
use squall_raft::message::{Body, Envelope, Message, SnapshotPart};
use squall_raft::node::Work;
use squall_raft::node::request::{Refused, Reply, Request};
use squall_raft::observation::Observation;
use squall_raft::process::{DiskError, FileName, Input};
use squall_raft::store::snapshot::{SnapshotHeader, put_record};
use squall_raft::types::{ClusterId, LogId, LogIndex, NodeId, Peer, SessionId, Term};

use crate::member::{Member, Told};

/// A snapshot of version 1, as stored in `testdata`. Every later release must read these bytes.
const GOLDEN: &[u8] =
    include_bytes!("../../testdata/snap-v1/snap-0000000000000004-0000000000000001.data");

pub fn put(value: &'static str) -> Bytes {
    Operation::Put { key: Bytes::from_static(b"k"), value: Bytes::from_static(value.as_bytes()) }
        .encode()
}

fn get() -> Request {
    Request::Query { query: Operation::Get { key: Bytes::from_static(b"k") }.encode() }
}

/// A leader that has applied a session and a command.
pub fn leader() -> Member<Kv> {
    let mut member = Member::new(1, 1, Kv::default());
    member.lead();
    member.answers(Request::Register);
    write(&mut member, 1, "one");
    member
}

pub fn write(member: &mut Member<Kv>, sequence: u64, value: &'static str) {
    let command = Request::Command {
        session: SessionId(2),
        sequence,
        first_outstanding: sequence,
        command: put(value),
    };
    assert!(matches!(member.answers(command), Reply::Applied { .. }));
}

pub fn value(member: &mut Member<Kv>) -> Option<Answer> {
    let Reply::Answered { output, .. } = member.answers(get()) else { panic!("it leads") };
    Answer::decode(&output)
}

pub fn is(value: &'static str) -> Option<Answer> {
    Some(Answer::Value(Some(Bytes::from_static(value.as_bytes()))))
}

pub fn snapshots(member: &Member<Kv>) -> Vec<FileName> {
    member.files.keys().filter(|name| name.0.starts_with("snap-")).cloned().collect()
}

#[test]
fn a_node_starts_from_the_snapshot_that_was_asked_for() {
    let mut member = leader();
    let index = LogIndex(3);
    assert_eq!(member.answers(Request::Snapshot), Reply::SnapshotTaken { index });
    assert_eq!(member.answers(Request::Snapshot), Reply::NothingNew { index });

    write(&mut member, 2, "two");
    member.restart();
    member.lead();
    assert_eq!(member.node.core().expect("it runs").log().head().index, index);
    assert_eq!(value(&mut member), is("two"));

    let repeated = Request::Command {
        session: SessionId(2),
        sequence: 2,
        first_outstanding: 2,
        command: put("three"),
    };
    assert!(matches!(member.answers(repeated), Reply::Applied { .. }));
    assert_eq!(value(&mut member), is("two"), "the session remembers its commands");
}

/// A crash may take the end of the log, and leave a newer snapshot.
#[test]
fn a_log_that_ends_before_its_snapshot_begins_anew_behind_it() {
    let mut member = leader();
    let before = member.files.clone();
    write(&mut member, 2, "two");
    assert_eq!(member.answers(Request::Snapshot), Reply::SnapshotTaken { index: LogIndex(4) });
    let newest = member
        .files
        .iter()
        .filter(|(name, _)| name.0.starts_with("snap-"))
        .map(|(name, file)| (name.clone(), file.clone()));
    member.files = before.into_iter().chain(newest).collect();
    for _ in 0..2 {
        member.restart();
        member.lead();
        assert_eq!(member.node.core().expect("it runs").log().head().index, LogIndex(4));
        assert_eq!(value(&mut member), is("two"));
    }
}

#[test]
fn a_snapshot_of_version_1_is_written_and_read_as_ever() {
    let mut member = leader();
    write(&mut member, 2, "two");
    assert_eq!(member.answers(Request::Snapshot), Reply::SnapshotTaken { index: LogIndex(4) });
    let name = snapshots(&member).pop().expect("one was taken");
    assert_eq!(member.files.insert(name, GOLDEN.to_vec()).as_deref(), Some(GOLDEN));
    member.restart();
    member.lead();
    assert_eq!(value(&mut member), is("two"));
}

#[test]
fn a_state_machine_without_snapshots_keeps_its_log() {
    let mut member = Member::new(1, 1, Told::default());
    member.lead();
    member.answers(Request::Register);
    assert_eq!(member.answers(Request::Snapshot), Reply::Refused(Refused::NoSnapshot));
    assert_eq!(member.node.core().expect("it runs").log().head(), LogId::default());
}

/// The log continues in any case. A snapshot that was begun leaves nothing behind.
#[test]
fn a_snapshot_that_cannot_be_written_costs_nothing_else() {
    for failing in 0..3 {
        let mut member = leader();
        member.fails_at = Some((failing, DiskError::NoSpace));
        assert_eq!(
            member.answers(Request::Snapshot),
            Reply::Refused(Refused::NoSnapshot),
            "operation {failing}"
        );
        assert_eq!(snapshots(&member), []);
        write(&mut member, 2, "two");
        assert_eq!(member.answers(Request::Snapshot), Reply::SnapshotTaken { index: LogIndex(4) });
        assert_eq!(snapshots(&member).len(), 1);
    }
}

/// No peer could repair the entry. An intact log keeps its trailing entries, and needs no new
/// snapshot.
#[test]
fn a_start_purges_a_damaged_entry_that_its_snapshot_covers() {
    for (is_damaged, head) in [(false, 0), (true, 4)] {
        let mut member = leader();
        member.config.raft.snapshots.trailing_entries = 100;
        member.restart();
        member.lead();
        member.answers(Request::Snapshot);

        let (_, log) =
            member.files.iter_mut().find(|(name, _)| name.0.ends_with(".log")).expect("a segment");
        let at = log.windows(3).position(|bytes| bytes == b"one").expect("the value");
        log[at] ^= u8::from(is_damaged);
        member.observed.clear();
        member.restart();

        let log = member.node.core().expect("it runs").log();
        assert_eq!((log.head().index, log.is_damaged()), (LogIndex(head), false));
        assert_eq!(
            member.observed.iter().any(|seen| matches!(seen, Observation::SnapshotTaken { .. })),
            is_damaged
        );
        member.lead();
        assert_eq!(value(&mut member), is("one"));
    }
}

/// A damaged snapshot is skipped if the log still begins at its beginning. Otherwise a node without
/// peers does not start.
#[test]
fn a_damaged_snapshot_is_never_believed() {
    for (keeps_log, byte) in [(true, 3), (true, 70), (false, 3), (false, 70)] {
        let mut member = leader();
        member.config.raft.snapshots.trailing_entries = if keeps_log { 100 } else { 0 };
        member.restart();
        member.lead();
        member.answers(Request::Snapshot);

        let name = snapshots(&member).pop().expect("one was taken");
        member.files.get_mut(&name).expect("it is there")[byte] ^= 1;
        member.restart();
        if keeps_log {
            assert!(
                member
                    .observed
                    .iter()
                    .any(|seen| matches!(seen, Observation::SnapshotDropped { .. }))
            );
            member.lead();
            assert_eq!(value(&mut member), is("one"));
        } else {
            assert_eq!(
                member.halted,
                Some("the head of the log was purged, and no whole snapshot covers it")
            );
        }
    }
}

/// The snapshot names only this member, and the log names the one that can send another.
#[test]
fn a_member_that_was_alone_at_its_damaged_snapshot_starts_if_it_has_company() {
    let mut member = leader();
    member.answers(Request::Snapshot);
    member.answers(Request::Change(Change::default().learner(NodeId(2))));
    let name = snapshots(&member).pop().expect("one was taken");
    member.files.get_mut(&name).expect("it is there")[70] ^= 1;
    member.restart();
    assert!(member.node.core().is_some_and(|core| core.lacks_state()), "{:?}", member.halted);
}

/// A snapshot up to an entry, as a cluster of three would have it.
fn of_three(snapshot: &[u8], last: LogId) -> Bytes {
    let members = Configuration::of_voters([1, 2, 3].map(NodeId)).expect("three voters");
    let header = SnapshotHeader { cluster: ClusterId(1), last, hash: 7, members };
    let mut bytes = Vec::new();
    put_record(&header.encode(), &mut bytes);
    let first = 8 + u32::from_le_bytes(*snapshot.first_chunk().expect("a length")) as usize;
    bytes.extend_from_slice(&snapshot[first..]);
    bytes.into()
}

/// It is the only one, and the head of the log is gone.
#[test]
fn a_snapshot_that_is_misread_once_is_not_given_up() {
    let mut member = leader();
    member.answers(Request::Snapshot);
    member.fails_at = Some((0, DiskError::Io));
    member.restart();
    member.lead();
    assert_eq!((member.fails_at, member.halted, value(&mut member)), (None, None, is("one")));
}

/// The next start may be able to read it.
#[test]
fn a_snapshot_that_nothing_replaces_stays_on_the_disk() {
    let last = LogId::new(1, 4);
    let all = of_three(GOLDEN, last);
    let mut member = Member::new(1, 3, Kv::default());
    let Message { envelope, .. } = part(last, 0, 0, b"");
    let body = Body::Snapshot {
        part: Box::new(SnapshotPart { last, file_bytes: all.len() as u64, offset: 0, bytes: all }),
    };
    member.input(Input::Message { from: NodeId(2), message: Message { envelope, body } });
    member.disk_works();

    let name = snapshots(&member).pop().expect("it is kept");
    for applied in [0, 4, 0, 4] {
        member.files.get_mut(&name).expect("it is there")[70] ^= 1;
        member.restart();
        assert_eq!(member.node.applier().expect("it runs").applied(), LogIndex(applied));
        member.tick();
        member.disk_works();
    }
}

/// The log names the members, so the node can still vote. It must not lead, and asks its leader for
/// another snapshot.
#[test]
fn a_follower_whose_only_snapshot_is_damaged_gets_another_one() {
    let last = LogId::new(1, 4);
    let all = of_three(GOLDEN, last);
    let mut member = Member::new(1, 3, Kv::default());
    let send = |member: &mut Member<Kv>, body| {
        let Message { envelope, .. } = part(last, 0, 0, b"");
        member.input(Input::Message { from: NodeId(2), message: Message { envelope, body } });
        member.disk_works();
    };
    let whole = SnapshotPart { last, file_bytes: all.len() as u64, offset: 0, bytes: all };
    send(&mut member, Body::Snapshot { part: Box::new(whole.clone()) });
    assert_eq!(member.node.applier().expect("it runs").applied(), last.index);

    let name = snapshots(&member).pop().expect("it is kept");
    member.files.get_mut(&name).expect("it is there")[70] ^= 1;
    for _ in 0..2 {
        member.restart();
        assert_eq!(member.halted, None);
        member.sent.clear();
        for _ in 0..9 {
            member.tick();
            member.disk_works();
        }
        assert!(
            member.sent.iter().all(|sent| sent.body.kind() == "greeting"),
            "it does not campaign"
        );
    }
    let core = member.node.core().expect("it runs");
    assert_eq!(
        (core.log().last(), core.commit_index(), core.membership().voters().len()),
        (last, last.index, 3)
    );
    member.node.audit().expect("its counts are right");

    send(&mut member, Body::Heartbeat { commit: last.index });
    let asks = Body::SnapshotAck { last: LogId::new(0, 4), offset: 0, damaged: true };
    assert!(member.sent.iter().any(|message| message.body == asks), "{:?}", member.sent);
    send(&mut member, Body::Snapshot { part: Box::new(whole) });
    assert_eq!(member.node.applier().expect("it runs").applied(), last.index);
    member.sent.clear();
    send(&mut member, Body::Heartbeat { commit: last.index });
    assert!(!member.sent.iter().any(|message| message.body == asks));
}

/// It never applies enough to take a snapshot of its own, which would remove the old ones.
#[test]
fn a_follower_that_gets_one_snapshot_after_another_keeps_few() {
    let (mut other, mut member) = (leader(), Member::new(1, 3, Kv::default()));
    for sequence in 2..6 {
        write(&mut other, sequence, "more");
        let Reply::SnapshotTaken { index } = other.answers(Request::Snapshot) else {
            panic!("there is news")
        };
        let (last, file) =
            (LogId { term: Term(1), index }, snapshots(&other).pop().expect("it was taken"));
        let all = of_three(&other.files[&file], last);
        let Message { envelope, .. } = part(last, 0, 0, b"");
        let body = Body::Snapshot {
            part: Box::new(SnapshotPart {
                last,
                file_bytes: all.len() as u64,
                offset: 0,
                bytes: all,
            }),
        };

        member.input(Input::Message { from: NodeId(2), message: Message { envelope, body } });
        member.disk_works();
        assert_eq!(member.node.applier().expect("it runs").applied(), index);
        assert_eq!(snapshots(&member).len(), 1, "{:?}", snapshots(&member));
    }
}

/// A leader's snapshot may end just then, and make the one that was asked for needless.
#[test]
fn an_order_is_answered_whenever_it_comes() {
    let mut other = leader();
    (2..5).for_each(|sequence| write(&mut other, sequence, "more"));
    other.answers(Request::Snapshot);
    let newer = other.files[&snapshots(&other).pop().expect("it was taken")].clone();
    let whole = |state: &[u8], last| {
        let all = of_three(state, last);
        Body::Snapshot {
            part: Box::new(SnapshotPart {
                last,
                file_bytes: all.len() as u64,
                offset: 0,
                bytes: all,
            }),
        }
    };

    let send = |member: &mut Member<Kv>, body| {
        let Message { envelope, .. } = part(LogId::default(), 0, 0, b"");
        member.input(Input::Message { from: NodeId(2), message: Message { envelope, body } });
    };
    let (prev, id) = (LogId::new(1, 4), LogId::new(5, 5));
    let mut steps = 0;
    loop {
        let mut member = Member::new(1, 3, Kv::default());
        send(&mut member, whole(GOLDEN, prev));
        member.disk_works();
        send(
            &mut member,
            Body::Append {
                prev,
                entries: [Entry { id, payload: Payload::Noop }].into(),
                commit: id.index,
            },
        );

        member.disk_works();
        send(&mut member, whole(&newer, LogId::new(5, 6)));
        if !(0..steps).all(|_| member.disk_works_once()) {
            break;
        }

        let reply = member.answers(Request::Snapshot);
        assert!(
            matches!(
                reply,
                Reply::SnapshotTaken { index } | Reply::NothingNew { index } if index >= id.index
            ),
            "{reply:?}"
        );
        steps += 1;
    }
    assert!(steps > 3, "{steps} steps");
}

/// A leader's message with a part of a snapshot.
fn part(last: LogId, file_bytes: u64, offset: u64, bytes: &'static [u8]) -> Message {
    let peer = |node| Peer { node: NodeId(node), ..Peer::default() };
    let envelope = Envelope {
        cluster: ClusterId(1),
        from: peer(2),
        to: peer(1),
        term: Term(5),
        ..Envelope::default()
    };
    let part =
        Box::new(SnapshotPart { last, file_bytes, offset, bytes: Bytes::from_static(bytes) });
    Message { envelope, body: Body::Snapshot { part } }
}

/// The work in flight after each disk operation, without repetitions: the bytes that are done, and
/// all bytes.
fn progress(member: &mut Member<Kv>) -> Vec<(Work, u64, Option<u64>)> {
    let mut seen = Vec::new();
    while member.disk_works_once() {
        seen.extend(
            member
                .node
                .snapshots_under_way()
                .into_iter()
                .map(|seen| (seen.work, seen.bytes, seen.total_bytes)),
        );
    }
    seen.dedup();
    seen
}

#[test]
fn the_progress_of_a_snapshot_is_shown_in_bytes() {
    let mut member = leader();
    write(&mut member, 2, "two");
    member.ask(9, Request::Snapshot);
    let (half, all) = (GOLDEN.len() as u64 / 2, GOLDEN.len() as u64);
    assert_eq!(progress(&mut member), [(Work::Taking, all, None)]);

    let mut member = Member::new(1, 3, Kv::default());
    let (first, second) = GOLDEN.split_at(GOLDEN.len() / 2);
    member
        .input(Input::Message { from: NodeId(2), message: part(LogId::new(1, 4), all, 0, first) });
    assert_eq!(progress(&mut member), [(Work::Receiving, half, Some(all))]);
    member.input(Input::Message {
        from: NodeId(2),
        message: part(LogId::new(1, 4), all, half, second),
    });
    assert_eq!(progress(&mut member), [(Work::Receiving, all, Some(all))]);
    assert_eq!(member.node.applier().expect("it runs").applied(), LogIndex(4));
}

/// The offsets at which a follower wants parts, since the last call.
fn wanted(member: &mut Member<Kv>) -> Vec<u64> {
    let offset = |message: Message| {
        if let Body::SnapshotAck { offset, .. } = message.body { Some(offset) } else { None }
    };
    member.sent.drain(..).filter_map(offset).collect()
}

/// A leader may send parts ahead, and each is answered at once. Only this many wait for the disk.
#[test]
fn parts_need_not_wait_for_the_disk() {
    let all = GOLDEN.len() as u64;
    let mut member = Member::new(1, 3, Kv::default());
    member.config.raft.limits.append_bytes_max = 10;
    member.restart();
    member.sent.clear();

    let mut parts = (0..).step_by(10).zip(GOLDEN.chunks(10));
    let send = |member: &mut Member<Kv>, (offset, bytes)| {
        member.input(Input::Message {
            from: NodeId(2),
            message: part(LogId::new(1, 4), all, offset, bytes),
        });
    };
    parts.by_ref().take(7).for_each(|next| send(&mut member, next));
    assert_eq!(wanted(&mut member), [10, 20], "three parts wait, so the others get no answer");

    send(&mut member, (60, &GOLDEN[60..70]));
    member.disk_works();
    assert_eq!(wanted(&mut member), [60], "the last one had no room");
    send(&mut member, (80, &GOLDEN[80..90]));
    assert_eq!(wanted(&mut member), [60], "another one is missing");

    for (offset, bytes) in (60..).step_by(10).zip(GOLDEN[60..].chunks(10)) {
        send(&mut member, (offset, bytes));
        member.disk_works();
    }

    assert_eq!(member.node.applier().expect("it runs").applied(), LogIndex(4));
    assert!(
        member
            .sent
            .iter()
            .any(|message| matches!(message.body, Body::Appended { matched: LogIndex(4) }))
    );
}

/// The last parts before a restart may not be durable, so they are sent again. The whole file is
/// then read from the disk.
#[test]
fn a_transfer_goes_on_after_a_restart() {
    let (all, last) = (GOLDEN.len() as u64, LogId::new(1, 4));
    let mut member = Member::new(1, 3, Kv::default());
    member.config.raft.limits.append_bytes_max = 10;
    member.restart();

    let send = |member: &mut Member<Kv>, offset: usize| {
        let message =
            part(last, all, offset as u64, &GOLDEN[offset..GOLDEN.len().min(offset + 10)]);
        member.input(Input::Message { from: NodeId(2), message });
        progress(member)
    };
    (0..120).step_by(10).for_each(|offset| drop(send(&mut member, offset)));
    member.restart();
    member.sent.clear();
    send(&mut member, 0);
    assert_eq!(wanted(&mut member), [40]);

    let seen: Vec<_> =
        (40..GOLDEN.len()).step_by(10).flat_map(|offset| send(&mut member, offset)).collect();
    assert!(seen.contains(&(Work::Restoring, 0, Some(all))));
    assert_eq!(member.node.applier().expect("it runs").applied(), LogIndex(4));
}

#[test]
fn parts_that_make_no_snapshot_change_nothing() {
    let mut member = Member::new(1, 3, Kv::default());
    let absurd = u64::MAX;
    for message in [
        part(LogId::new(4, 9), 8, 0, b"not a snapshot"),
        part(LogId::new(4, 9), 14, 0, b"not a snapshot"),
        part(LogId::new(4, 9), 28, 14, b"not a snapshot"),
        part(LogId::new(4, 9), 14, 7, b"not a snapshot"),
        part(LogId::new(4, 9), absurd, absurd - 2, b"not a snapshot"),
        part(LogId::new(4, absurd), 14, 0, b"not a snapshot"),
        part(LogId::new(4, 0), 14, 0, b"not a snapshot"),
        part(LogId::new(7, 9), 14, 0, b"of a later term"),
        part(LogId::new(4, 9), 0, 0, b""),
        part(LogId::new(4, 10), 14, 0, b"of another one"),
    ] {
        member.input(Input::Message { from: NodeId(2), message });
        member.disk_works();
    }

    let core = member.node.core().expect("it runs");
    assert_eq!((core.log().last(), core.commit_index()), (LogId::default(), LogIndex(0)));
    assert!(!member.observed.iter().any(|seen| matches!(seen, Observation::LogReplaced { .. })));
}

/// The leader has committed the entries without this member, so its snapshots get ahead of its own
/// log.
#[test]
fn snapshots_that_piled_up_behind_a_slow_log_are_removed_when_it_is_durable() {
    let mut member = Member::new(1, 3, Kv::default());
    // Each entry needs a segment, which takes many operations.
    member.config.raft.log.segment_bytes = 2_048;
    member.files.clear();
    member.restart();

    let command = Command::Session {
        session: SessionId(1),
        sequence: 1,
        first_outstanding: 1,
        command: [0; 3_000],
    }
    .encode();

    for index in 1..=12 {
        let prev = if index == 1 { LogId::default() } else { LogId::new(1, index - 1) };
        let entries =
            [Entry { id: LogId::new(1, index), payload: Payload::Command(command.clone()) }].into();
        let message = Message {
            body: Body::Append { prev, entries, commit: LogIndex(index) },
            ..part(prev, 0, 0, b"")
        };
        member.input(Input::Message { from: NodeId(2), message });
        member.ask(index, Request::Snapshot);
        member.disk_works_on_snapshots();
        member.disk_works_once();
        member.disk_works_on_snapshots();
    }

    assert!(snapshots(&member).len() > 2);
    // No further snapshot follows, which would remove the old ones.
    while !member.node.snapshots_under_way().is_empty() {
        member.disk_works_once();
        member.disk_works_on_snapshots();
    }
    member.disk_works();
    assert_eq!(snapshots(&member).len(), 1, "{:?}", snapshots(&member));
}

/// As a leader, the member would otherwise refuse commands as busy for ever.
#[test]
fn commands_that_a_snapshot_has_replaced_wait_no_more() {
    let mut member = Member::new(1, 3, Kv::default());
    member.config.raft.limits.append_entries_max = 1;
    member.restart();
    member.node.apply_when_asked();

    let command = Payload::Command(Command::<Bytes>::Register.encode());
    let entries =
        [1, 2, 3].map(|index| Entry { id: LogId::new(1, index), payload: command.clone() }).into();
    let snapshot = part(LogId::new(1, 4), GOLDEN.len() as u64, 0, GOLDEN);
    let append = Message {
        body: Body::Append { prev: LogId::default(), entries, commit: LogIndex(3) },
        ..snapshot.clone()
    };
    for (message, applied) in [(append, 0), (snapshot, 4)] {
        member.input(Input::Message { from: NodeId(2), message });
        member.disk_works();
        assert_eq!(member.node.applied(), LogIndex(applied));
    }
    assert_eq!(member.node.audit_idle(), Ok(()));
}

#[test]
fn an_older_node_that_is_no_member_stops_no_purge() {
    let mut member = leader();
    member.node.meet(NodeId(9), false);
    member.answers(Request::Snapshot);
    assert_eq!(member.node.core().expect("it runs").log().head().index, LogIndex(3));
}

#[test]
fn a_leaders_snapshot_takes_the_place_of_newer_damaged_ones() {
    let [last, middle, id] = [(1, 4), (5, 5), (5, 6)].map(|(term, index)| LogId::new(term, index));
    let all = of_three(GOLDEN, last);
    let whole = Body::Snapshot {
        part: Box::new(SnapshotPart { last, file_bytes: all.len() as u64, offset: 0, bytes: all }),
    };
    let send = |member: &mut Member<Kv>, body| {
        member.input(Input::Message {
            from: NodeId(2),
            message: Message { body, ..part(last, 0, 0, b"") },
        });
        member.disk_works();
    };
    let mut member = Member::new(1, 3, Kv::default());
    member.config.raft.snapshots.trailing_entries = 9;
    member.config.raft.snapshots.retained = 2;
    member.restart();
    send(&mut member, whole.clone());
    for (prev, id) in [(last, middle), (middle, id)] {
        send(
            &mut member,
            Body::Append {
                prev,
                entries: [Entry { id, payload: Payload::Noop }].into(),
                commit: id.index,
            },
        );
        assert_eq!(member.answers(Request::Snapshot), Reply::SnapshotTaken { index: id.index });
    }
    for name in snapshots(&member) {
        member.files.get_mut(&name).expect("it is there")[70] ^= 1;
    }
    member.config.raft.snapshots.retained = 1;
    member.restart();
    assert!(member.node.core().expect("it runs").lacks_state());

    send(&mut member, Body::Heartbeat { commit: id.index });
    send(&mut member, whole);
    member.restart();
    assert_eq!(member.node.applied(), last.index);
}

#[test]
fn each_step_of_a_start_keeps_the_snapshot_that_covers_a_damaged_entry() {
    let mut member = leader();
    member.config.raft.snapshots.trailing_entries = 100;
    member.restart();
    member.lead();
    member.answers(Request::Snapshot);

    let (_, log) =
        member.files.iter_mut().find(|(name, _)| name.0.ends_with(".log")).expect("a segment");
    let at = log.windows(3).position(|bytes| bytes == b"one").expect("the value");
    log[at] ^= 1;
    member.begin_restart();

    let mut crashes = Vec::new();
    while member.disk_works_once() {
        crashes.push(member.files.clone());
    }

    for (step, files) in crashes.into_iter().enumerate() {
        member.files = files;
        member.restart();
        assert_eq!(member.node.applied(), LogIndex(4), "after a crash behind step {step}");
    }
}
