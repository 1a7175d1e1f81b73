//! One cluster id has one bootstrap.

use squall_raft::greeting::Objection;
use squall_raft::membership::Change;
use squall_raft::node::request::{Reply, Request};
use squall_raft::observation::Observation;
use squall_raft::types::NodeId;

use super::{Cluster, Files, of_older_release, voters};
use crate::group::Group;

/// A single member with the command `a`. Its log has `changed` members, and was written by an older
/// release, or neither.
fn single(changed: bool) -> Cluster {
    let mut cluster = Cluster::new(1);
    if changed {
        cluster.ask(0, Request::Change(Change::default().at(NodeId(1), "10.0.0.1:7000")));
        let files = of_older_release(cluster.member(0).files.clone());
        cluster.start_with(0, files);
    }
    cluster
}

fn grow(cluster: &mut Cluster) {
    cluster.ask(0, Request::Change(Change::default().voter(NodeId(2)).voter(NodeId(3))));
    cluster.pass(3_000);
}

#[test]
fn new_nodes_with_the_future_members_found_nothing_and_can_be_added() {
    for changed in [false, true] {
        let mut cluster = single(changed);
        (0..2).for_each(|_| cluster.add(&[1, 2, 3]));
        cluster.pass(5_000);
        assert_eq!([1, 2].map(|at| cluster.core(at).hard_state().term.0), [0, 0]);
        let warns = |seen: &Observation| {
            matches!(
                seen,
                Observation::FoundingTakenOver { .. } | Observation::OtherFirstMembers { .. }
            )
        };
        assert!(cluster.count(1, warns) > 0);
        grow(&mut cluster);
        assert!(cluster.write(0, "b"));
        cluster.stop(0);
        cluster.pass(2_000);
        assert_eq!(cluster.group.told(cluster.leader().expect("a leader")), b"ab");
    }
}

#[test]
fn two_foundings_never_mix() {
    for changed in [false, true] {
        let mut cluster = single(changed);
        cluster.stop(0);
        (0..2).for_each(|_| cluster.add(&[1, 2, 3]));
        cluster.pass(2_000);
        let second = cluster.leader().expect("nobody could tell them");
        (0..5).for_each(|_| _ = cluster.ask(second, Request::Register));
        cluster.start(0);
        cluster.pass(2_000);
        grow(&mut cluster);
        assert_eq!([0, 1, 2].map(|at| cluster.group.told(at)), [&b"a"[..], b"", b""]);
        assert_eq!(cluster.core(0).membership().voters(), [NodeId(1)]);
        let refuses = |seen: &Observation| {
            matches!(seen, Observation::MemberRefused { objection: Objection::OtherFounding, .. })
        };
        assert_eq!([0, second].map(|at| cluster.count(at, refuses)), [2, 1]);
    }
}

/// The others have changed members in their logs when they are upgraded, so they cannot tell the
/// bootstrap.
#[test]
fn a_founder_that_has_missed_its_removal_returns_to_an_upgraded_cluster() {
    let mut cluster = Cluster::new(3);
    cluster.stop(2);
    cluster.ask(0, Request::Change(Change::default().without(NodeId(3))));
    assert!(cluster.write(0, "b"));

    (0..2).for_each(|at| cluster.stop(at));
    for at in 0..2 {
        let files = of_older_release(cluster.member(at).files.clone());
        cluster.start_with(at, files);
    }
    cluster.pass(2_000);
    cluster.ask(
        cluster.leader().expect("a leader"),
        Request::Change(Change::default().voter(NodeId(3))),
    );
    cluster.start(2);
    cluster.pass(2_000);
    assert_eq!(cluster.group.told(2), b"ab");
}

#[test]
fn a_folder_keeps_its_first_members() {
    let mut cluster = Cluster::new(3);
    (0..2).for_each(|at| cluster.stop(at));
    cluster.member(2).config.raft.membership = voters(&[3]);
    cluster.start(2);
    cluster.pass(2_000);
    assert_eq!(
        (cluster.leader(), cluster.count(2, |seen| *seen == Observation::FirstMembersKept)),
        (None, 1)
    );
    cluster.start(0);
    cluster.pass(2_000);
    assert_eq!(cluster.group.told(2), b"a");
}

#[test]
fn a_mistake_in_the_first_members_can_be_corrected_before_the_first_entry() {
    let mut cluster = Cluster { group: Group::new(1), sequence: 0 };
    cluster.member(0).config.raft.membership = voters(&[1, 2]);
    cluster.start(0);
    cluster.member(0).config.raft.membership = voters(&[1]);
    cluster.start(0);
    cluster.pass(1_000);
    assert_eq!(cluster.leader(), Some(0));
}

#[test]
fn founders_that_start_together_with_different_lists_found_one_cluster() {
    for lists in [[&[1][..], &[1, 2, 3], &[1, 2, 3]], [&[1, 2, 3], &[1, 2, 3], &[2, 3]]] {
        let mut cluster = Cluster { group: Group::new(3), sequence: 0 };
        (0..3).for_each(|at| cluster.stop(at));
        for (at, list) in lists.into_iter().enumerate() {
            cluster.member(at).config.raft.membership = voters(list);
            cluster.start_with(at, Files::new());
        }
        cluster.pass(5_000);
        let leader = cluster.leader().expect("a leader");
        let is_quiet_or_in = |at| {
            cluster.core(at).log().is_empty()
                || cluster.core(at).membership() == cluster.core(leader).membership()
        };
        assert!((0..3).all(is_quiet_or_in), "{lists:?}");
    }
}

#[test]
fn an_emptied_founder_of_a_grown_cluster_founds_no_second_one() {
    let mut cluster = single(false);
    (0..2).for_each(|_| cluster.add(&[1]));
    grow(&mut cluster);
    cluster.ask(0, Request::Change(Change::default().without(NodeId(1))));
    cluster.pass(2_000);
    cluster.start_with(0, Files::new());
    // Its settings name nobody to greet, so it is told when a member connects.
    let (now, mut effects) = (cluster.member(0).boot.now, Default::default());
    cluster.member(0).node.meet_greetings(now, NodeId(2), true, &mut effects);
    cluster.member(0).carry_out_all(effects);
    cluster.pass(2_000);
    assert!(matches!(cluster.ask(0, Request::Register), Some(Reply::Refused(_))));
}
