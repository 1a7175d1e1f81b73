//! A leader's snapshot that is whole at an odd moment: during a campaign, or after a newer one that
//! was lost.
//!
//! Not here: ordinary transfers (`snapshots.rs`).

use std::ops::RangeInclusive;

use bytes::Bytes;
use squall_raft::applier::command::Command;
use squall_raft::applier::kv::Kv;
use squall_raft::core::Core;
use squall_raft::core::role::Role;
use squall_raft::entry::{Entry, Payload};
use squall_raft::membership::Configuration;
use squall_raft::message::{Body, Envelope, Message, SnapshotPart};
use squall_raft::node::request::Request;
use squall_raft::process::{DiskOp, Input};
use squall_raft::store::snapshot::{draft_name, file_name};
use squall_raft::types::{ClusterId, LogId, LogIndex, NodeId, Peer, SessionId, Term};

use crate::member::Member;

const COMMAND: &[u8] = b"-second-";

/// The members from entry 4 on.
fn later_members() -> Configuration {
    Configuration::from_parts([1, 2, 3].map(NodeId), [], [NodeId(4)]).expect("four members")
}

fn id(index: u64) -> LogId {
    LogId::new(index.min(1), index)
}

/// The leader's committed entries.
pub fn append(indexes: RangeInclusive<u64>) -> Body {
    let payload = |index| match index {
        2 => Payload::Command(
            Command::Session {
                session: SessionId(1),
                sequence: 1,
                first_outstanding: 1,
                command: COMMAND,
            }
            .encode(),
        ),
        4 => Payload::Configuration(later_members().into()),
        _ => Payload::Noop,
    };

    let (prev, commit) = (id(indexes.start() - 1), LogIndex(*indexes.end()));
    Body::Append {
        prev,
        entries: indexes.map(|index| Entry { id: id(index), payload: payload(index) }).collect(),
        commit,
    }
}

/// The leader's snapshot in one part.
fn snapshot(index: u64) -> Body {
    let mut other = Member::new(1, 3, Kv::default());
    hear(&mut other, append(1..=index));
    other.answers(Request::Snapshot);
    let bytes = Bytes::from(other.files[&file_name(id(index))].clone());
    Body::Snapshot {
        part: Box::new(SnapshotPart {
            last: id(index),
            file_bytes: bytes.len() as u64,
            offset: 0,
            bytes,
        }),
    }
}

/// Delivers a message of the leader. The disk does nothing yet.
pub fn hear(member: &mut Member<Kv>, body: Body) {
    let [from, to] = [2, 1].map(|node| Peer { node: NodeId(node), ..Peer::default() });
    let envelope =
        Envelope { cluster: ClusterId(1), from, to, term: Term(1), ..Envelope::default() };
    member.input(Input::Message { from: from.node, message: Message { envelope, body } });
}

fn follow(member: &mut Member<Kv>, body: Body) {
    hear(member, body);
    member.disk_works();
}

fn core(member: &Member<Kv>) -> &Core {
    member.node.core().expect("it runs")
}

/// The leader dies after the last part, and the disk takes its time.
fn campaign_before_it_is_whole(member: &mut Member<Kv>, snapshot: Body) {
    hear(member, snapshot);
    for _ in 0..99 {
        if matches!(core(member).role(), Role::PreCandidate(_)) {
            return member.disk_works();
        }
        member.tick();
    }
    panic!("found no campaign, expected one");
}

/// Its own snapshots would name the former members otherwise, and a start from one would act by
/// those.
#[test]
fn a_node_that_has_lost_its_state_still_knows_the_changes_behind_an_older_snapshot() {
    let mut member = Member::new(1, 3, Kv::default());
    member.config.raft.snapshots.trailing_entries = 3;
    member.restart();
    follow(&mut member, append(1..=5));
    member.answers(Request::Snapshot);
    member.files.get_mut(&file_name(id(5))).expect("it was taken")[70] ^= 1;
    member.restart();
    assert!(core(&member).lacks_state());

    follow(&mut member, snapshot(3));
    assert_eq!(member.node.applied(), LogIndex(5));
    let is_later =
        [3, 4, 5].map(|index| *core(&member).members_at(LogIndex(index)) == later_members());
    assert_eq!(is_later, [false, true, true]);
}

/// The hashes before the lost snapshot are unknown while a damaged entry is between.
#[test]
fn a_node_that_has_lost_its_state_takes_the_hash_of_an_older_snapshot() {
    let mut member = Member::new(1, 3, Kv::default());
    member.config.raft.snapshots.trailing_entries = 4;
    member.restart();
    follow(&mut member, append(1..=5));
    let expected = core(&member).log().hash_at(LogIndex(1));
    member.answers(Request::Snapshot);
    member.files.get_mut(&file_name(id(5))).expect("it was taken")[70] ^= 1;
    member.rot(COMMAND);
    member.restart();
    follow(&mut member, snapshot(1));
    assert_eq!(
        (member.node.applied(), core(&member).log().hash_at(LogIndex(1))),
        (LogIndex(1), expected)
    );
}

#[test]
fn an_own_snapshot_leaves_no_renamed_one_of_a_leader_behind() {
    let mut member = Member::new(1, 3, Kv::default());
    follow(&mut member, append(1..=1));
    hear(&mut member, snapshot(5));
    while !matches!(member.disk[0].1, DiskOp::Rename { .. }) {
        member.disk_works_once();
    }
    member.answers(Request::Snapshot);
    assert_eq!(member.node.audit_files(member.files.keys()), Ok(()));
}

/// The node takes its own snapshot next, and the disk may have no room for three.
#[test]
fn a_repair_removes_the_snapshot_before_it() {
    let mut member = Member::new(1, 3, Kv::default());
    follow(&mut member, append(1..=1));
    member.answers(Request::Snapshot);
    follow(&mut member, append(2..=3));
    member.rot(COMMAND);
    member.restart();
    follow(&mut member, append(3..=3));
    hear(&mut member, snapshot(3));
    while !member.disk.iter().any(|(_, what)| *what == DiskOp::Create { file: draft_name(id(3)) }) {
        assert!(member.disk_works_once(), "found no snapshot of its own, expected one");
    }
    assert!(!member.files.contains_key(&file_name(id(1))));
}

/// The disk may have no room for two snapshots beside the next one.
#[test]
fn a_follower_removes_its_own_snapshot_when_it_goes_on_from_the_leaders() {
    let mut member = Member::new(1, 3, Kv::default());
    follow(&mut member, append(1..=1));
    member.answers(Request::Snapshot);
    follow(&mut member, snapshot(3));
    assert_eq!([1, 3].map(|index| member.files.contains_key(&file_name(id(index)))), [false, true]);
}

#[test]
fn a_repair_counts_though_the_node_campaigns() {
    let mut member = Member::new(1, 3, Kv::default());
    member.config.raft.timing.disk_stall_ns = u64::MAX;
    follow(&mut member, append(1..=3));
    member.rot(COMMAND);
    member.restart();
    follow(&mut member, append(3..=3));
    assert_eq!(member.node.applied(), LogIndex(1));

    campaign_before_it_is_whole(&mut member, snapshot(3));
    assert_eq!((member.node.applied(), core(&member).lacks_state()), (LogIndex(3), false));
    assert_eq!(member.node.audit(), Ok(()));
}

/// The core has ignored the leader's snapshot, so as a leader it would offer its own older one.
#[test]
fn an_ignored_snapshot_does_not_displace_the_one_that_followers_get() {
    let mut member = Member::new(1, 3, Kv::default());
    member.config.raft.snapshots.bytes = COMMAND.len() as u64;
    member.config.raft.snapshots.retained = 1;
    member.restart();
    follow(&mut member, append(1..=1));
    campaign_before_it_is_whole(&mut member, snapshot(5));
    assert_eq!(member.node.applied(), LogIndex(1));

    hear(&mut member, append(2..=3));
    follow(&mut member, append(4..=5));
    assert_eq!(core(&member).snapshot(), id(3));
    assert!(member.files.contains_key(&file_name(id(3))), "{:?}", member.files.keys());
}
