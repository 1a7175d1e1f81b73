//! The findings in raft-rs, with raft-rs alone. A test passes if the release behaves as
//! `sim/docs/findings.md` says.

use protobuf::Message as _;
use raft::prelude::*;
use raft::storage::MemStorage;
use raft::{ReadState, StateRole};

/// Voters from 1 on, which the loop of the documentation drives.
struct Cluster {
    nodes: Vec<RawNode<MemStorage>>,
    reads: Vec<ReadState>,
}

impl Cluster {
    fn new(voters: u64, config: impl Fn(u64) -> Config) -> Self {
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let node = |id| {
            RawNode::new(&config(id), MemStorage::new_with_conf_state((1..=voters, [])), &logger)
                .unwrap()
        };
        Self { nodes: (1..=voters).map(node).collect(), reads: Vec::new() }
    }

    /// Node 1 leads.
    fn led(voters: u64, config: impl Fn(u64) -> Config) -> Self {
        let mut cluster = Self::new(voters, config);
        cluster.node(1).campaign().unwrap();
        cluster.settle(|_| false);
        cluster
    }

    fn node(&mut self, id: u64) -> &mut RawNode<MemStorage> {
        &mut self.nodes[id as usize - 1]
    }

    /// Handles each `Ready`, and delivers its messages. Returns those that were held back.
    fn settle(&mut self, is_held: impl Fn(&Message) -> bool) -> Vec<Message> {
        let mut held = Vec::new();
        while let Some(node) = self.nodes.iter_mut().find(|node| node.has_ready()) {
            let mut ready = node.ready();
            write(node, &ready);
            self.reads.extend(ready.take_read_states());
            let (messages, committed) = (
                [ready.take_messages(), ready.take_persisted_messages()],
                ready.take_committed_entries(),
            );
            let mut light = node.advance_append(ready);
            for entry in committed.into_iter().chain(light.take_committed_entries()) {
                node.store().wl().mut_hard_state().commit = entry.index;
                if entry.entry_type == EntryType::EntryConfChange {
                    let members = node
                        .apply_conf_change(&ConfChange::parse_from_bytes(&entry.data).unwrap())
                        .unwrap();
                    node.store().wl().set_conf_state(members);
                }
            }

            node.advance_apply();
            for message in messages.into_iter().flatten().chain(light.take_messages()) {
                if is_held(&message) { held.push(message) } else { self.deliver(message) }
            }
        }
        held
    }

    fn deliver(&mut self, message: Message) {
        let Some(node) = self.nodes.get_mut(message.to as usize - 1) else { return };
        // `MemStorage` would make up a snapshot of entries that are not committed.
        let requests =
            node.raft.prs().iter().map(|(_, follower)| follower.pending_request_snapshot);
        if requests
            .chain([message.request_snapshot])
            .any(|index| index > node.raft.raft_log.committed)
        {
            node.store().wl().trigger_snap_unavailable();
        }
        let _ = node.step(message);
    }

    fn propose(&mut self, at: u64, is_held: impl Fn(&Message) -> bool) -> Vec<Message> {
        self.node(at).propose(Vec::new(), vec![1]).unwrap();
        self.settle(is_held)
    }

    fn change(&mut self, change_type: ConfChangeType, node_id: u64) {
        self.node(1)
            .propose_conf_change(
                Vec::new(),
                ConfChange { change_type, node_id, ..Default::default() },
            )
            .unwrap();
    }

    fn tick(&mut self, ticks: u64) {
        for _ in 0..ticks {
            self.nodes.iter_mut().for_each(|node| _ = node.tick());
            self.settle(|_| false);
        }
    }
}

fn write(node: &RawNode<MemStorage>, ready: &Ready) {
    let mut store = node.store().wl();
    if !ready.snapshot().is_empty() {
        store.apply_snapshot(ready.snapshot().clone()).unwrap();
    }
    store.append(ready.entries()).unwrap();
    store.set_hardstate(node.raft.hard_state());
}

fn panics_with<T>(words: &str, step: impl FnOnce() -> T) {
    let panic =
        std::panic::catch_unwind(std::panic::AssertUnwindSafe(step)).err().expect("a panic");
    let said = panic
        .downcast_ref::<&str>()
        .copied()
        .or(panic.downcast_ref::<String>().map(String::as_str))
        .unwrap();
    assert!(said.contains(words), "{said}");
}

/// Begins an asynchronous write, which takes longer than an election timeout.
fn time_out_while_writing(node: &mut RawNode<MemStorage>) {
    let ready = node.ready();
    write(node, &ready);
    node.advance_append_async(ready);
    (0..40).for_each(|_| _ = node.tick());
}

#[test]
fn r1_a_new_node_panics_when_it_refuses_a_pre_vote_for_its_priority() {
    panics_with("term should be set when sending MsgRequestPreVoteResponse", || {
        Cluster::led(2, |id| Config { pre_vote: true, priority: id as i64, ..Config::new(id) })
    });
}

#[test]
fn r2_an_election_timeout_panics_while_a_snapshot_is_being_applied() {
    let mut cluster = Cluster::led(3, Config::new);
    (0..2).for_each(|_| _ = cluster.propose(1, |message| message.to == 3));
    cluster.node(1).store().wl().compact(3).unwrap();
    cluster.node(1).ping();
    let snapshot = cluster.settle(|message| message.msg_type == MessageType::MsgSnapshot).remove(0);
    cluster.deliver(snapshot);
    panics_with("unexpected error getting unapplied entries", || {
        time_out_while_writing(cluster.node(3))
    });
}

#[test]
fn r3_a_learner_with_a_higher_term_never_gets_the_log_again() {
    let mut cluster = Cluster::led(3, Config::new);
    // Node 3 misses both changes. Its request for a vote reaches only the learner.
    for (kind, node) in [(ConfChangeType::RemoveNode, 3), (ConfChangeType::AddLearnerNode, 2)] {
        cluster.change(kind, node);
        cluster.settle(|message| message.to == 3);
    }
    cluster.node(3).campaign().unwrap();
    cluster.settle(|message| message.to != 2);
    cluster.nodes.pop();
    cluster.propose(1, |_| false);
    cluster.tick(10_000);
    assert_eq!(cluster.node(1).raft.state, StateRole::Leader);
    assert_eq!([1, 2].map(|id| cluster.node(id).raft.raft_log.last_index()), [4, 3]);
}

#[test]
fn r3_a_candidate_with_a_lower_term_gets_no_answer() {
    let mut cluster = Cluster::led(2, |id| Config { check_quorum: true, ..Config::new(id) });
    cluster.node(1).raft.become_follower(9, 0);
    cluster.node(2).campaign().unwrap();
    assert_eq!(
        (cluster.settle(|message| message.from == 1).len(), cluster.node(2).raft.term),
        (0, 2)
    );
}

#[test]
fn r4_late_copies_of_two_messages_let_a_former_leader_confirm_a_stale_read() {
    let (mut cluster, mut copies) = (Cluster::led(3, Config::new), Vec::new());
    cluster.node(2).read_index(b"first".to_vec());
    for kind in [MessageType::MsgReadIndex, MessageType::MsgHeartbeatResponse] {
        let message = cluster.settle(|message| message.msg_type == kind).remove(0);
        copies.push(message.clone());
        cluster.deliver(message);
    }
    let is_cut = |message: &Message| message.to == 1 || message.from == 1;
    cluster.node(2).campaign().unwrap();
    cluster.settle(is_cut);
    cluster.propose(2, is_cut);
    assert_eq!(cluster.node(2).raft.raft_log.committed, 3);

    cluster.node(1).read_index(b"second".to_vec());
    copies.into_iter().for_each(|copy| cluster.deliver(copy));
    cluster.settle(is_cut);
    assert_eq!(
        cluster.reads.last(),
        Some(&ReadState { index: 1, request_ctx: b"second".to_vec() })
    );
}

#[test]
fn r5_a_leader_that_has_removed_itself_panics_at_the_next_commit() {
    let mut cluster = Cluster::led(3, Config::new);
    cluster.change(ConfChangeType::RemoveNode, 1);
    let held = cluster.propose(1, |message| message.to == 1 && message.index == 3);
    panics_with("called `Option::unwrap()` on a `None` value", || {
        held.into_iter().for_each(|message| cluster.deliver(message))
    });
}

#[test]
fn r6_the_last_voter_panics_if_it_campaigns_before_its_log_is_durable() {
    let mut cluster = Cluster::led(2, Config::new);
    cluster.change(ConfChangeType::AddLearnerNode, 1);
    cluster.settle(|_| false);
    let append = cluster.propose(1, |_| true).remove(0);
    cluster.deliver(append);
    panics_with("left: 3\n right: 2", || time_out_while_writing(cluster.node(2)));
}

#[test]
fn r7_a_follower_that_requests_a_snapshot_takes_an_older_one_and_drops_a_committed_entry() {
    let mut cluster = Cluster::led(2, Config::new);
    cluster.node(2).request_snapshot().unwrap();
    let snapshot = cluster.settle(|message| message.msg_type == MessageType::MsgSnapshot).remove(0);
    cluster.deliver(snapshot.clone());
    cluster.node(1).report_snapshot(2, raft::SnapshotStatus::Finish);
    cluster.tick(4);
    cluster.propose(1, |message| message.commit == 2);
    assert_eq!(cluster.node(1).raft.raft_log.committed, 2);

    cluster.node(2).request_snapshot().unwrap();
    cluster.deliver(snapshot);
    assert_eq!(cluster.node(2).raft.raft_log.last_index(), 1);
    cluster.node(1).ping();
    panics_with("to_commit 2 is out of range [last_index 1]", || cluster.settle(|_| false));
}

#[test]
fn r8_nothing_commits_if_a_needed_voter_requests_a_snapshot_of_an_uncommitted_entry() {
    let mut cluster = Cluster::led(2, Config::new);
    cluster.propose(1, |message| message.to == 1);
    cluster.node(2).request_snapshot().unwrap();
    cluster.tick(10_000);
    let leader = &cluster.node(1).raft;
    assert_eq!(
        (leader.state, leader.raft_log.committed, leader.raft_log.last_index()),
        (StateRole::Leader, 1, 2)
    );
}

#[test]
fn r9_nobody_is_elected_if_the_voter_with_the_higher_priority_has_an_older_log_of_equal_length() {
    for priority in [0, 1] {
        let mut cluster = Cluster::led(3, |id| Config {
            priority: if id == 1 { priority } else { 0 },
            ..Config::new(id)
        });
        cluster.propose(1, |_| true);
        cluster.node(3).campaign().unwrap();
        cluster.settle(|message| message.to == 1);
        // The leader of term 2 is gone for good.
        cluster.nodes.pop();
        cluster.tick(10_000);
        assert_eq!(
            cluster.nodes.iter().any(|node| node.raft.state == StateRole::Leader),
            priority == 0
        );
    }
}

#[test]
fn r10_the_only_voter_sends_entries_before_its_term_is_durable_and_its_learner_commits_a_lost_one()
{
    let logger = slog::Logger::root(slog::Discard, slog::o!());
    let node = |id| {
        RawNode::new(&Config::new(id), MemStorage::new_with_conf_state(([1], [2])), &logger)
            .unwrap()
    };
    let (mut crashing, mut cluster) =
        (node(1), Cluster { nodes: vec![node(1), node(2)], reads: Vec::new() });

    // No write of this process becomes durable. It sends only the messages that need not wait for
    // one.
    crashing.campaign().unwrap();
    crashing.propose(Vec::new(), vec![9]).unwrap();
    while crashing.has_ready() {
        let mut ready = crashing.ready();
        write(&crashing, &ready);
        ready.take_messages().into_iter().for_each(|message| cluster.deliver(message));
        crashing.advance_append_async(ready);
        cluster.settle(|_| true).into_iter().for_each(|answer| crashing.step(answer).unwrap());
    }

    cluster.node(1).campaign().unwrap();
    cluster.propose(1, |_| false);
    let second = |node: &RawNode<MemStorage>| {
        (node.raft.raft_log.committed, node.raft.raft_log.all_entries()[1].data[0])
    };
    assert_eq!(Vec::from_iter(cluster.nodes.iter().map(second)), [(2, 1), (2, 9)]);
}

#[test]
fn r11_a_removed_node_that_is_told_to_campaign_wins_and_panics() {
    let mut cluster = Cluster::led(2, Config::new);
    cluster.change(ConfChangeType::RemoveNode, 2);
    cluster.settle(|_| false);
    cluster.node(2).campaign().unwrap();
    panics_with("called `Option::unwrap()` on a `None` value", || cluster.settle(|_| false));
}

#[test]
fn r12_a_late_answer_of_a_removed_node_counts_for_its_empty_successor() {
    let mut cluster = Cluster::led(3, Config::new);
    let late = cluster.propose(1, |message| message.from == 3).remove(0);
    for kind in [ConfChangeType::RemoveNode, ConfChangeType::AddNode] {
        cluster.change(kind, 3);
        cluster.settle(|message| message.to == 3);
    }
    cluster.nodes[2] = Cluster::new(3, Config::new).nodes.remove(2);
    cluster.deliver(late);
    cluster.settle(|message| message.to == 3);
    cluster.node(1).ping();
    panics_with("to_commit 2 is out of range [last_index 0]", || cluster.settle(|_| false));
}

#[test]
fn r13_the_last_voter_never_learns_that_the_other_one_is_removed_if_its_term_is_higher() {
    let elects = |has_higher_term: bool| {
        let mut cluster = Cluster::led(2, |id| Config { pre_vote: true, ..Config::new(id) });
        // Node 2 gets the removal of node 1, but neither its commit nor the entry after it.
        cluster.change(ConfChangeType::RemoveNode, 1);
        cluster.propose(1, |message| message.to == 2 && (message.commit > 1 || message.index > 1));
        if has_higher_term {
            cluster.deliver(Message {
                msg_type: MessageType::MsgTimeoutNow,
                from: 1,
                to: 2,
                term: 1,
                ..Default::default()
            });
            cluster.settle(|_| true);
        }
        cluster.node(1).raft.become_follower(1, raft::INVALID_ID);
        cluster.tick(1_000);
        cluster.node(2).raft.state == StateRole::Leader
    };
    assert!(elects(false) && !elects(true));
}
