//! The log and the snapshots share a folder. A failed sync of it may forget the names of both, and
//! reports that only once.
//!
//! The storm shows the harm: an acknowledgement of what is not durable (`snapshots/shared-folder`).

use squall_raft::applier::kv::Kv;
use squall_raft::node::request::Request;
use squall_raft::process::{DiskError, DiskOp, Input, OpId};
use squall_raft::types::SessionId;

use crate::member::{Member, command};

/// A leader whose snapshot waits for this sync of the folder. Its log has renamed a new segment
/// meanwhile.
fn between_rename_and_sync() -> (Member<Kv>, OpId) {
    let mut member = Member::new(1, 1, Kv::default());
    member.config.raft.log.segment_bytes = 4_096;
    member.files.clear();
    member.restart();
    member.lead();
    member.answers(Request::Register);
    member.ask(1, Request::Snapshot);
    while member.disk[0].1 != DiskOp::SyncDir {
        member.disk_works_once();
    }

    let (op, _) = member.disk.pop_front().expect("the sync");
    let segments =
        |member: &Member<Kv>| member.files.keys().filter(|name| name.0.ends_with(".log")).count();
    let before = segments(&member);
    member.events();
    member.ask(2, command(SessionId(2), 1, &[0; 4_096]));
    member.disk_works();
    assert_eq!(segments(&member), before + 1);
    assert_eq!(member.events(), [], "nothing in the new segment counts yet");
    (member, op)
}

#[test]
fn a_new_segment_waits_for_the_sync_of_a_snapshot() {
    let (mut member, op) = between_rename_and_sync();
    member.disk.push_back((op, DiskOp::SyncDir));
    member.disk_works();
    assert_eq!((member.halted, member.node.applied().0), (None, 3));
}

#[test]
fn a_node_halts_if_the_sync_of_a_snapshot_fails() {
    let (mut member, op) = between_rename_and_sync();
    member.input(Input::DiskDone { op, result: Err(DiskError::Io) });
    assert_eq!((member.halted, member.disk.len()), (Some("a disk operation failed"), 0));
}

#[test]
fn identity_files_are_made_anew_after_the_sync_of_their_names_has_failed() {
    let mut member = Member::new(1, 3, Kv::default());
    let creates =
        |member: &Member<Kv>| member.disk[0].1 == DiskOp::Create { file: "identity-a".into() };
    member.files.clear();
    for _ in 0..2 {
        member.begin_restart();
        while !creates(&member) {
            member.disk_works_once();
            assert!(!member.disk.is_empty(), "the start relies on a name that may not be durable");
        }
        while member.disk[0].1 != DiskOp::SyncDir {
            member.disk_works_once();
        }
        let (op, _) = member.disk.pop_front().expect("the sync");
        member.input(Input::DiskDone { op, result: Err(DiskError::Io) });
        assert_eq!(member.halted.take(), Some("a disk operation failed"));
    }
}
