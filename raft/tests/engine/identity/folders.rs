//! Emptied folders, backups and clones.

use squall_raft::greeting::Objection;
use squall_raft::membership::Change;
use squall_raft::message::Body;
use squall_raft::node::request::{Reply, Request};
use squall_raft::observation::Observation;
use squall_raft::types::NodeId;

use super::{Cluster, Files, of_older_release};
use crate::group::Group;
use crate::member::{Member, Told};

impl Cluster {
    fn refusals(&self, at: usize, expected: Objection) -> usize {
        self.count(at, |seen| {
            matches!(
                seen,
                Observation::MemberRefused { member: NodeId(3), objection }
                    if *objection == expected
            )
        })
    }

    #[track_caller]
    fn assert_third_counts(&mut self) {
        self.pass(1_000);
        assert_eq!(self.member(2).halted, None);
        self.stop(1);
        assert!(self.write(0, "z"));
    }
}

#[test]
fn an_emptied_folder_elects_no_follower_that_lags() {
    let mut cluster = Cluster::new(3);
    cluster.write_past_the_second();
    cluster.stop(0);
    // The memory is on the disk.
    cluster.start(1);
    cluster.start_with(2, Files::new());
    cluster.assert_halted(2, "Change::renewed");
    assert_eq!(cluster.refusals(1, Objection::OtherFolder), 1);
    cluster.assert_waits_for_the_first("ab");
}

#[test]
fn a_node_counts_for_nothing_while_its_greetings_get_lost() {
    let mut cluster = Cluster::new(3);
    cluster.write_past_the_second();
    cluster.stop(0);
    cluster.group.hears = |body| !matches!(body, Body::Greeting { .. });
    cluster.start_with(2, Files::new());
    cluster.pass(20_000);
    assert_eq!(cluster.leader(), None);
}

/// For example, the volume was not mounted.
#[test]
fn the_real_folder_counts_again_after_an_empty_one_has_run() {
    let mut cluster = Cluster::new(3);
    let real = cluster.member(2).files.clone();
    cluster.start_with(2, Files::new());
    cluster.assert_halted(2, "its own folder");
    cluster.start_with(2, real);
    cluster.assert_third_counts();
}

#[test]
fn a_refused_folder_halts_again_without_hearing_anybody() {
    let mut cluster = Cluster::new(3);
    cluster.start_with(2, Files::new());
    (0..2).for_each(|at| cluster.stop(at));
    cluster.start(2);
    cluster.assert_halted(2, "another folder");
}

#[test]
fn a_log_that_is_removed_from_beside_the_identity_files_is_another_folder() {
    let mut cluster = Cluster::new(3);
    cluster.member(2).files.retain(|file, _| file.0.starts_with("identity"));
    cluster.start(2);
    cluster.assert_halted(2, "another folder");
}

#[test]
fn a_backup_from_before_the_last_start_is_refused() {
    let mut cluster = Cluster::new(3);
    let backup = cluster.member(2).files.clone();
    cluster.start(2);
    cluster.write_past_the_second();
    cluster.stop(0);
    // Starts that nobody hears do not hide it.
    cluster.stop(1);
    cluster.start_with(2, backup);
    (0..3).for_each(|_| cluster.start(2));
    cluster.start(1);
    cluster.assert_halted(2, "backup");
    assert_eq!(cluster.refusals(1, Objection::OlderCopy), 1);
    cluster.assert_waits_for_the_first("ab");
}

#[test]
fn a_backup_of_a_running_member_is_refused_whatever_release_has_written_it() {
    for release in [std::convert::identity, of_older_release] {
        let mut cluster = Cluster::new(3);
        let backup = release(cluster.member(2).files.clone());
        cluster.write_past_the_second();
        assert!(cluster.write(0, "c"));
        cluster.pass(1_000);
        cluster.stop(0);
        cluster.start_with(2, backup);
        cluster.assert_halted(2, "Change::renewed");
        cluster.assert_waits_for_the_first("abc");
    }
}

#[test]
fn a_clone_that_is_behind_halts_and_the_original_goes_on() {
    let mut cluster = Cluster::new(3);
    let copy = cluster.member(2).files.clone();
    assert!(cluster.write(0, "b") && cluster.write(0, "c"));
    cluster.pass(1_000);
    let mut clone = Member::new(3, 3, Told::default());
    clone.boot = cluster.member(2).boot;
    let original = std::mem::replace(cluster.member(2), clone);
    cluster.start_with(2, copy);
    cluster.assert_halted(2, "clone");
    *cluster.member(2) = original;
    cluster.assert_third_counts();
}

#[test]
fn the_original_halts_if_a_clone_with_all_its_entries_has_taken_its_place() {
    let mut cluster = Cluster::new(3);
    let mut clone = Member::new(3, 3, Told::default());
    clone.boot = cluster.member(2).boot;
    let original = std::mem::replace(cluster.member(2), clone);
    cluster.start_with(2, original.files.clone());
    *cluster.member(2) = original;
    cluster.stop(1);
    assert!(!cluster.write(0, "b"), "its acknowledgement counts no more");
    cluster.pass(100);
    cluster.assert_halted(2, "clone");
}

#[test]
fn an_idle_cluster_neither_greets_nor_writes() {
    let mut cluster = Cluster::new(3);
    let before = cluster.member(2).files.clone();
    cluster.group.loses = |message| {
        assert_ne!(message.body.kind(), "greeting");
        false
    };
    cluster.pass(5_000);
    assert!(cluster.member(2).files == before);
}

#[test]
fn more_starts_than_a_folder_remembers_are_no_slip() {
    let mut cluster = Cluster::new(3);
    cluster.group.loses = |message| message.envelope.from.node.0 == 3;
    (0..40).for_each(|_| cluster.start(2));
    cluster.group.loses = |_| false;
    cluster.assert_third_counts();
}

#[test]
fn damaged_or_missing_identity_files_are_no_slip() {
    let damages: [fn(&mut Vec<u8>); 3] =
        [|bytes| bytes[20] ^= 1, |bytes| bytes.truncate(9), Vec::clear];
    for files in [&["identity-a"][..], &["identity-b"], &["identity-a", "identity-b"]] {
        for damage in damages.map(Some).into_iter().chain([None]) {
            let mut cluster = Cluster::new(3);
            cluster.start(2);
            for file in files {
                match damage {
                    Some(damage) => {
                        damage(cluster.member(2).files.get_mut(&(*file).into()).unwrap())
                    }
                    None => _ = cluster.member(2).files.remove(&(*file).into()).unwrap(),
                }
            }
            cluster.start(2);
            cluster.assert_third_counts();
        }
    }
}

/// A disk may read from a wrong place once. The start then takes a new folder number, and the old
/// one must not return.
#[test]
fn identity_files_that_one_start_cannot_read_are_no_slip() {
    let mut cluster = Cluster::new(3);
    cluster.start(2);
    let flip = |cluster: &mut Cluster, file: &str| {
        cluster.member(2).files.get_mut(&file.into()).unwrap()[20] ^= 1
    };
    let files = ["identity-a", "identity-b"];
    files.into_iter().for_each(|file| flip(&mut cluster, file));

    let unreadable = cluster.member(2).files.clone();
    cluster.start(2);
    for file in files {
        assert_ne!(
            cluster.member(2).files[&file.into()],
            unreadable[&file.into()],
            "{file} would be readable again"
        );
    }
    cluster.start(2);
    cluster.assert_third_counts();
}

#[test]
fn an_identity_file_that_is_damaged_at_two_starts_in_a_row_is_no_slip() {
    for file in ["identity-a", "identity-b"] {
        let mut cluster = Cluster::new(3);
        cluster.start(2);
        for _ in 0..2 {
            cluster.member(2).files.get_mut(&file.into()).unwrap()[20] ^= 1;
            cluster.start(2);
        }
        cluster.assert_third_counts();
    }
}

/// A misdirected read or write shows one file in place of the other.
#[test]
fn two_equal_identity_files_are_no_slip() {
    for (from, to) in [("identity-a", "identity-b"), ("identity-b", "identity-a")] {
        let mut cluster = Cluster::new(3);
        cluster.start(2);
        cluster.start(2);
        let files = &mut cluster.member(2).files;
        files.insert(to.into(), files[&from.into()].clone());
        cluster.start(2);
        cluster.assert_third_counts();
    }
}

#[test]
fn a_member_may_be_removed_emptied_and_added_again() {
    let mut cluster = Cluster::new(3);
    assert!(matches!(
        cluster.ask(0, Request::Change(Change::default().without(NodeId(3)))),
        Some(Reply::Changed { .. })
    ));
    cluster.pass(1_000);
    cluster.start_with(2, Files::new());
    cluster.ask(0, Request::Change(Change::default().voter(NodeId(3))));
    cluster.assert_third_counts();
}

#[test]
fn a_transport_that_carries_no_greetings_still_has_a_leader() {
    let mut cluster = Cluster { group: Group::new(3), sequence: 0 };
    cluster.group.hears = |body| !matches!(body, Body::Greeting { .. });
    cluster.pass(10_000);
    let leader = cluster.leader().expect("a leader");
    assert!(matches!(cluster.ask(leader, Request::Register), Some(Reply::Registered { .. })));
}
