//! The findings in openraft, with openraft alone. A test passes if the release behaves as
//! `sim/docs/findings.md` says.
#![expect(clippy::disallowed_macros, reason = "each test collects the panics of its own thread")]

mod cluster;
mod store;

use openraft::raft::InstallSnapshotRequest;
use openraft::{EmptyNode, Raft};

use self::cluster::{Link, has_panicked, pass, with_cluster};

/// The package `newest` builds these tests too.
fn is_0_9_24() -> bool {
    env!("CARGO_PKG_NAME") == "findings"
}

#[test]
fn o1_three_of_seven_voters_commit_a_write_which_is_then_lost() {
    with_cluster(7, 0, async |cluster| {
        // Node 2 gets only the first write. Node 3 overtakes it, and node 4 follows.
        cluster.is_lost.set(|call| call.to > 2);
        cluster.node(1).client_write_ff(()).await.unwrap();
        pass(200).await;
        cluster.is_lost.set(|call| call.to != 3);
        pass(200).await;
        let mut second = cluster.node(1).client_write_ff(()).await.unwrap();
        pass(200).await;
        cluster.is_lost.set(|call| call.to != 4);
        pass(200).await;
        let acknowledged = second.try_recv().ok().map(|answer| answer.unwrap().log_id);
        assert_eq!(acknowledged.is_some(), is_0_9_24());

        cluster.is_lost.set(|call| [1, 3, 4].contains(&call.from) || [1, 3, 4].contains(&call.to));
        cluster.node(2).trigger().elect().await.unwrap();
        pass(200).await;
        if let Some(written) = acknowledged {
            let applied = cluster.node(2).metrics().borrow().last_applied.unwrap();
            assert!(applied.index == written.index && applied != written);
        }
    });
}

#[test]
fn o2_a_leader_that_is_told_to_campaign_overwrites_a_write_and_acknowledges_it() {
    with_cluster(1, 0, async |cluster| {
        cluster.node(1).trigger().elect().await.unwrap();
        let answer = cluster.node(1).client_write_ff(()).await.unwrap().await;
        assert!(matches!(answer, Ok(Ok(_))), "{answer:?}");
        assert_eq!(cluster.store(1).0.borrow().overwritten.len(), usize::from(is_0_9_24()));
    });
}

#[test]
fn o3_the_replication_of_a_former_leader_panics_at_entries_that_are_gone() {
    with_cluster(3, 0, async |cluster| {
        // Node 1 is cut off with a last entry, and tries again after each 500 ms. The new leader's
        // snapshot removes that entry.
        cluster.is_lost.set(|call| call.from == 1 && call.last != Some(2) || call.to == 1);
        cluster.refuses.set(true);
        cluster.node(1).client_write(()).await.unwrap();
        cluster.node(1).client_write_ff(()).await.unwrap();
        pass(1_200).await;
        cluster.node(2).trigger().elect().await.unwrap();
        pass(100).await;
        cluster.node(2).trigger().snapshot().await.unwrap();
        pass(1_000).await;
        cluster.is_lost.set(|call| call.from == 1);
        pass(2_000).await;
        assert_eq!(has_panicked("replication/mod.rs"), is_0_9_24());
    });
}

#[test]
fn o4_a_node_does_not_start_after_a_crash_while_it_installs_a_snapshot() {
    with_cluster(3, 0, async |cluster| {
        cluster.is_lost.set(|call| call.to == 3);
        cluster.node(1).client_write(()).await.unwrap();
        cluster.node(1).trigger().snapshot().await.unwrap();
        pass(200).await;
        cluster.store(3).0.borrow_mut().install_ms = 2_000;
        cluster.is_lost.set(|_| false);
        pass(1_000).await;
        // The log is purged before the snapshot is there.
        let (store, config) = (cluster.store(3).after_crash(), cluster.node(3).config().clone());
        assert!(store.0.borrow().purged.is_some() && store.0.borrow().snapshot.is_none());
        let error =
            Raft::new(3, config, Link(cluster, 3, 0), store.clone(), store).await.err().unwrap();
        assert!(error.to_string().contains("Failed to get log entries"), "{error}");
    });
}

#[test]
fn o5_nobody_is_elected_if_only_the_leaving_leader_has_the_last_step_of_a_change() {
    with_cluster(2, 0, async |cluster| {
        // Entry 2 has both sets of voters, and entry 3 has node 2 alone.
        cluster.is_lost.set(|call| call.last == Some(3));
        let leader = cluster.node(1);
        tokio::task::spawn_local(async move { leader.change_membership([2], true).await });
        pass(100).await;
        cluster.is_lost.set(|_| true);
        (1..=2).for_each(|id| cluster.node(id).runtime_config().elect(true));
        pass(1_000).await;
        cluster.is_lost.set(|_| false);
        pass(300_000).await;
        assert!(
            !cluster.leads(1)
                && !cluster.leads(2)
                && cluster.node(2).metrics().borrow().current_term > 100
        );
    });
}

#[test]
fn o6_a_leader_shuts_down_if_a_follower_with_a_higher_vote_needs_a_snapshot() {
    with_cluster(3, 0, async |cluster| {
        // The purge waits until the append to node 3 times out. During the purge, a heartbeat meets
        // the higher vote.
        cluster.is_lost.set(|call| call.to == 3 && call.last.is_some() || call.from == 3);
        cluster.store(1).0.borrow_mut().purge_ms = 10;
        cluster.node(1).client_write(()).await.unwrap();
        cluster.node(1).trigger().snapshot().await.unwrap();
        cluster.node(3).trigger().elect().await.unwrap();
        pass(200).await;
        let error = cluster.node(1).metrics().borrow().running_state.clone().unwrap_err();
        assert!(error.to_string().contains("replication channel closed"), "{error}");
    });
}

#[test]
fn o7_a_leader_that_has_removed_itself_fails_an_assertion_at_the_next_change() {
    with_cluster(3, 0, async |cluster| {
        cluster.node(1).change_membership([2, 3], false).await.unwrap();
        assert!(cluster.node(1).add_learner(1, EmptyNode {}, false).await.is_err());
        assert!(has_panicked("Only leader is allowed"));
    });
}

#[test]
fn o8_a_snapshot_fails_an_assertion_while_a_requested_purge_waits() {
    with_cluster(3, 3, async |cluster| {
        cluster.is_lost.set(|call| call.to == 3);
        for _ in 0..3 {
            let written = cluster.node(1).client_write(()).await.unwrap();
            cluster.node(1).trigger().snapshot().await.unwrap();
            pass(1).await;
            if cluster.node(1).trigger().purge_log(written.log_id.index).await.is_err() {
                break;
            }
        }
        assert!(has_panicked("self.state.purge_upto() <= Some(&purge_upto)"));
    });
}

#[test]
fn o9_a_restarted_leader_confirms_a_read_of_less_than_a_follower_has_applied() {
    with_cluster(3, 0, async |cluster| {
        // Followers hear of the commit of entry 2 before the leader has saved it.
        cluster.store(1).0.borrow_mut().commit_ms = 60_000;
        cluster.node(1).client_write_ff(()).await.unwrap();
        pass(20).await;
        assert_eq!(cluster.node(2).metrics().borrow().last_applied.unwrap().index, 2);

        let (store, config) = (cluster.store(1).after_crash(), cluster.node(1).config().clone());
        let restarted =
            Raft::new(1, config, Link(cluster, 1, 0), store.clone(), store).await.unwrap();
        assert_eq!(restarted.ensure_linearizable().await.unwrap().unwrap().index, 1);
        assert_eq!(restarted.metrics().borrow().last_applied.unwrap().index, 1);
    });
}

#[test]
fn o10_a_leader_that_has_left_and_purged_sends_an_append_with_a_gap() {
    with_cluster(4, 100, async |cluster| {
        cluster.is_lost.set(|call| call.to == 4);
        cluster.refuses.set(true);
        cluster.node(1).client_write(()).await.unwrap();
        cluster.node(1).trigger().snapshot().await.unwrap();
        cluster.node(1).change_membership([2, 3, 4], false).await.unwrap();
        pass(200).await;
        // The entries from 2 on are still due at node 4.
        cluster.node(1).trigger().purge_log(2).await.unwrap();
        cluster.is_lost.set(|_| false);
        pass(1_000).await;
        assert!(has_panicked("x.get_log_id().index == prev_log_id.next_index()"));
    });
}

#[test]
fn o10_the_replication_of_a_former_leader_puts_a_new_entry_behind_an_old_one() {
    with_cluster(5, 0, async |cluster| {
        let terms = |id| {
            Vec::from_iter(
                cluster.store(id).0.borrow().log.values().map(|entry| entry.log_id.leader_id.term),
            )
        };
        // Entry 2 reaches only node 2, and entry 3 nobody. Node 3 replaces both, also at node 1.
        cluster.is_lost.set(|call| {
            (call.from <= 2) != (call.to <= 2) || call.from == 1 && call.last == Some(3)
        });
        cluster.refuses.set(true);
        for _ in 0..2 {
            cluster.node(1).client_write_ff(()).await.unwrap();
            pass(600).await;
        }
        cluster.is_lost.set(|call| call.from == 1 || call.to == 2);
        cluster.node(3).trigger().elect().await.unwrap();
        pass(20).await;
        cluster.node(3).client_write(()).await.unwrap();
        cluster.is_lost.set(|call| call.from != 1 && call.to == 2);
        pass(1_000).await;
        assert_eq!(terms(3), [0, 1, 2, 2]);
        assert_eq!(terms(2), [0, 1, 1, 2]);
    });
}

#[test]
fn o11_a_follower_deposes_its_leader_during_each_long_snapshot() {
    for (chunks, arrives) in [(20, true), (2_000, false)] {
        with_cluster(3, 0, async |cluster| {
            cluster.is_lost.set(|call| call.to == 3);
            cluster.node(1).client_write(()).await.unwrap();
            pass(100).await;
            for id in 1..=2 {
                cluster.store(id).0.borrow_mut().snapshot_bytes = chunks;
                cluster.node(id).trigger().snapshot().await.unwrap();
            }
            pass(100).await;
            cluster.is_lost.set(|_| false);
            (1..=3).for_each(|id| cluster.node(id).runtime_config().elect(true));
            pass(120_000).await;
            assert_eq!(cluster.store(3).0.borrow().snapshot.is_some(), arrives);
            assert_eq!(cluster.node(1).metrics().borrow().current_term < 20, arrives);
        });
    }
}

#[test]
fn o12_the_replication_of_a_former_leader_keeps_a_voter_from_voting() {
    with_cluster(3, 100, async |cluster| {
        cluster.is_lost.set(|call| call.to == 3);
        cluster.refuses.set(true);
        cluster.node(1).client_write(()).await.unwrap();
        cluster.node(1).trigger().snapshot().await.unwrap();
        // Node 2 deposes node 1, and is then gone for good. Entry 2 is still due at node 3, and is
        // purged.
        cluster.node(2).trigger().elect().await.unwrap();
        pass(200).await;
        cluster.node(1).trigger().purge_log(2).await.unwrap();
        cluster.is_lost.set(|call| call.from == 2 || call.to == 2);
        pass(1_000).await;
        [1, 3].into_iter().for_each(|id| cluster.node(id).runtime_config().elect(true));
        pass(120_000).await;
        // In 0.9.24 the task has ended with the panic of O3.
        assert_eq!(cluster.leads(1) || cluster.leads(3), is_0_9_24());
    });
}

#[test]
fn o13_a_late_last_chunk_installs_a_snapshot_with_a_hole() {
    with_cluster(3, 0, async |cluster| {
        cluster.is_lost.set(|call| call.to == 3);
        cluster.node(1).client_write(()).await.unwrap();
        cluster.node(1).trigger().snapshot().await.unwrap();
        pass(100).await;
        let (vote, meta) = (
            cluster.node(1).metrics().borrow().vote,
            cluster.store(1).0.borrow().snapshot.clone().unwrap(),
        );
        // The last of three chunks is from an attempt before the follower's restart. It overtakes
        // the second one.
        for offset in [0, 2] {
            let chunk = InstallSnapshotRequest {
                vote,
                meta: meta.clone(),
                offset,
                data: vec![7],
                done: offset == 2,
            };
            cluster.node(3).install_snapshot(chunk).await.unwrap();
        }
        assert_eq!(cluster.store(3).0.borrow().installed, [7, 0, 7]);
    });
}

#[test]
fn o14_members_that_were_never_committed_outlast_a_snapshot_and_fail_an_assertion() {
    with_cluster(3, 0, async |cluster| {
        // Node 1 names other members in its entry 4, and the next leader in its entry 3.
        cluster.is_lost.set(|call| call.from == 1 || call.to == 1);
        let former = cluster.node(1);
        former.client_write_ff(()).await.unwrap();
        former.client_write_ff(()).await.unwrap();
        tokio::task::spawn_local(async move { former.change_membership([1, 2], true).await });
        pass(1_000).await;
        cluster.node(2).trigger().elect().await.unwrap();
        pass(100).await;
        cluster.node(2).change_membership([1, 2, 3], true).await.unwrap();
        cluster.node(2).client_write(()).await.unwrap();
        cluster.node(2).client_write(()).await.unwrap();
        cluster.node(2).trigger().snapshot().await.unwrap();
        pass(500).await;
        cluster.is_lost.set(|call| call.from == 1);
        pass(2_000).await;
        assert_eq!(has_panicked("<= self.effective.log_id()"), is_0_9_24());
    });
}

#[test]
fn o15_a_restarted_leader_with_an_empty_log_replicates_nothing_before_the_next_write() {
    with_cluster(3, 0, async |cluster| {
        cluster.is_lost.set(|call| call.to == 3);
        cluster.node(1).client_write(()).await.unwrap();
        cluster.node(1).trigger().snapshot().await.unwrap();
        pass(1_000).await;
        cluster.node(1).shutdown().await.unwrap();
        assert!(cluster.store(1).0.borrow().log.is_empty());

        let (store, config) = (cluster.store(1).after_crash(), cluster.node(1).config().clone());
        let restarted =
            Raft::new(1, config, Link(cluster.clone(), 1, 0), store.clone(), store).await.unwrap();
        cluster.is_lost.set(|_| false);
        let applied_at_3 = || cluster.node(3).metrics().borrow().last_applied.unwrap().index;
        pass(60_000).await;
        assert_eq!(applied_at_3(), if is_0_9_24() { 1 } else { 2 });
        restarted.client_write(()).await.unwrap();
        pass(1_000).await;
        assert_eq!(applied_at_3(), 3);
    });
}
