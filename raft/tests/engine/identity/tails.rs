//! A drive loses the last batch that it has acknowledged.

use squall_raft::message::Body;
use squall_raft::observation::Observation;
use squall_raft::process::Input;
use squall_raft::types::NodeId;

use super::Cluster;

impl Cluster {
    /// Restarts a member without the last sector that its log has written.
    fn lose_last_sector(&mut self, at: usize) {
        let (_, bytes) = self
            .member(at)
            .files
            .iter_mut()
            .rfind(|(file, _)| file.0.ends_with(".log"))
            .expect("a segment");
        let last = bytes.iter().rposition(|byte| *byte != 0).expect("a frame") / 512 * 512;
        bytes[last..last + 512].fill(0);
        self.start(at);
    }

    fn losses(&self, at: usize) -> usize {
        self.count(at, |observation| matches!(observation, Observation::EntriesLost { .. }))
    }
}

#[test]
fn the_member_reports_the_loss_catches_up_and_counts_again() {
    let mut cluster = Cluster::new(3);
    cluster.lose_last_sector(2);
    cluster.pass(500);
    assert_eq!((cluster.group.told(2), cluster.losses(2)), (&b"a"[..], 1));
    cluster.stop(1);
    assert!(cluster.write(0, "b"));
}

#[test]
fn a_restart_without_a_loss_reports_none() {
    let mut cluster = Cluster::new(3);
    cluster.start(2);
    cluster.pass(500);
    assert_eq!((cluster.group.told(2), cluster.losses(2)), (&b"a"[..], 0));
}

/// The lost batch had replaced an entry of an earlier leader, which is in the log again.
#[test]
fn it_commits_only_what_it_has_compared_with_its_leader() {
    let mut cluster = Cluster::new(3);
    cluster.group.loses =
        |message| [message.envelope.from, message.envelope.to].iter().any(|peer| peer.node.0 == 1);
    assert!(!cluster.write(0, "never committed"));
    cluster.pass(1_000);
    cluster.group.loses = |_| false;
    cluster.pass(1_000);
    cluster.group.hears = |body| !matches!(body, Body::Append { .. });
    cluster.lose_last_sector(0);
    assert_eq!(cluster.core(0).log().last().term.0, 1, "the entry is back");
    cluster.pass(500);
    assert!(b"a".starts_with(cluster.group.told(0)), "found {:?}", cluster.group.told(0));
    cluster.group.hears = |_| true;
    cluster.pass(500);
    assert_eq!((cluster.group.told(0), cluster.losses(0)), (&b"a"[..], 1));
}

#[test]
fn it_elects_nobody_who_lacks_what_it_is_known_to_have_had() {
    let mut cluster = Cluster::new(3);
    cluster.write_past_the_second();
    cluster.pass(1_000);
    cluster.stop(0);
    cluster.lose_last_sector(2);
    cluster.assert_waits_for_the_first("ab");
    assert_eq!(cluster.group.told(2), b"ab");
}

#[test]
fn it_elects_nobody_before_it_is_told_of_its_loss() {
    for candidate in [1, 2] {
        let mut cluster = Cluster::new(3);
        cluster.write_past_the_second();
        cluster.pass(1_000);
        cluster.stop(0);
        cluster.group.loses = |message| {
            message.envelope.from.node.0 == 2 && matches!(message.body, Body::Greeting { .. })
        };
        // The third member hears only a greeting that says nothing about its new start.
        cluster.member(1).boot.entropy += 100;
        cluster.member(1).restart();
        let message = cluster.member(1).sent.pop_back().expect("it greets the third member last");
        cluster.lose_last_sector(2);
        cluster.member(2).input(Input::Message { from: NodeId(2), message });
        (0..5).for_each(|_| cluster.group.wake(candidate));
        assert_eq!((cluster.leader(), cluster.losses(2)), (None, 0));
        cluster.group.loses = |_| false;
        cluster.assert_waits_for_the_first("ab");
    }
}
