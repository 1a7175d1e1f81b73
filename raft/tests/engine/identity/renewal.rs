//! A folder answers only as what it is.

use squall_raft::membership::Change;
use squall_raft::message::Body;
use squall_raft::node::request::{Reply, Request};
use squall_raft::observation::Observation;
use squall_raft::types::{Incarnation, NodeId};

use super::{Cluster, Files, of_older_release};

const THIRD: NodeId = NodeId(3);

impl Cluster {
    fn renew_third(&mut self) -> Option<Reply> {
        self.ask(0, Request::Change(Change::default().renewed(THIRD)))
    }

    fn start_third_as(&mut self, incarnation: u32, files: Files) {
        self.member(2).config.raft.me.incarnation = Incarnation(incarnation);
        self.start_with(2, files);
    }

    /// The incarnation in which the third member votes.
    fn third_votes_as(&self) -> Option<u32> {
        let members = self.core(self.leader().expect("a leader")).membership();
        members.is_voter(THIRD).then(|| members.incarnation(THIRD).0)
    }
}

#[test]
fn a_member_that_still_runs_does_not_become_its_next_incarnation() {
    let mut cluster = Cluster::new(3);
    assert_eq!(cluster.renew_third(), None);
    cluster.pass(1_000);
    cluster.assert_halted(2, "renewed");
    assert_eq!(cluster.third_votes_as(), None);
    cluster.start_third_as(1, Files::new());
    cluster.pass(1_000);
    assert!(matches!(cluster.reply(0), Some(Reply::Changed { .. })));
    assert_eq!((cluster.third_votes_as(), cluster.group.told(2)), (Some(1), &b"a"[..]));
}

#[test]
fn the_new_folder_may_lack_its_number_in_the_settings() {
    let mut cluster = Cluster::new(3);
    cluster.stop(2);
    cluster.renew_third();
    cluster.start_third_as(0, Files::new());
    cluster.pass(1_000);
    assert_eq!((cluster.third_votes_as(), cluster.group.told(2)), (Some(1), &b"a"[..]));
}

#[test]
fn the_old_folder_does_not_vote_in_place_of_the_new_one() {
    for remembers in [true, false] {
        let mut cluster = Cluster::new(3);
        let old = cluster.member(2).files.clone();
        cluster.stop(2);
        cluster.renew_third();
        cluster.start_third_as(1, Files::new());
        cluster.pass(1_000);
        cluster.write_past_the_second();
        cluster.stop(0);
        cluster.stop(2);
        if !remembers {
            let files = of_older_release(cluster.member(1).files.clone());
            cluster.start_with(1, files);
        }
        cluster.start_third_as(0, old);
        cluster.assert_waits_for_the_first("ab");
    }
}

#[test]
fn a_leader_repeats_a_renewal_that_was_lost() {
    let mut cluster = Cluster::new(5);
    cluster.stop(2);
    cluster.group.loses = |message| message.envelope.from.node.0 == 1;
    cluster.renew_third();
    assert_eq!(cluster.core(0).membership().incarnation(THIRD), Incarnation(1));
    cluster.pass(1_000);
    cluster.group.loses = |_| false;
    cluster.start_third_as(1, Files::new());
    cluster.pass(1_000);
    assert_eq!(cluster.third_votes_as(), Some(0));
    cluster.pass(4_000);
    assert_eq!((cluster.third_votes_as(), cluster.group.told(2)), (Some(1), &b"a"[..]));
}

#[test]
fn a_number_that_no_renewal_can_have_given_is_reported_and_changes_nothing() {
    let mut cluster = Cluster::new(3);
    cluster.start_third_as(70, Files::new());
    cluster.pass(10_000);
    assert_eq!(cluster.third_votes_as(), Some(0));
    assert_eq!(
        cluster.count(0, |observation| matches!(observation, Observation::RenewalMissing { .. })),
        1
    );
}

#[test]
fn a_removed_member_returns_with_its_folder_also_if_it_has_missed_its_removal() {
    let mut cluster = Cluster::new(3);
    cluster.stop(2);
    cluster.ask(0, Request::Change(Change::default().without(THIRD)));
    cluster.pass(1_000);
    cluster.ask(0, Request::Change(Change::default().voter(THIRD)));
    cluster.start(2);
    cluster.pass(1_000);
    assert_eq!(cluster.third_votes_as(), Some(1));
    // The folder is now remembered as that incarnation.
    cluster.group.hears = |body| matches!(body, Body::Greeting { .. });
    cluster.start_third_as(1, Files::new());
    cluster.assert_halted(2, "another folder");
}
