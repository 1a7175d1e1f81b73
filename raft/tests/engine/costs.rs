//! Ceilings on what a command and an election cost, in counts that need no clock. The benches of
//! `ci/peers` have the times.

use std::collections::VecDeque;

use bytes::Bytes;
use densa_alloc::CountingAllocator;
use squall_raft::compat::ready::{RawNode, Ticks};
use squall_raft::config::Config;
use squall_raft::membership::Configuration;
use squall_raft::message::Message;
use squall_raft::types::{ClusterId, NodeId};

/// It counts for each thread, so other tests do not disturb.
#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator::system();

/// The ticks that each message takes.
const DELAY: u64 = 5;
const COMMAND: Bytes = Bytes::from_static(&[7; 16]);

/// Nodes whose disks take no time.
struct Cluster {
    nodes: Vec<RawNode>,
    now: u64,
    /// Each message with its arrival.
    in_flight: VecDeque<(u64, Message)>,
}

impl Cluster {
    /// Returns when the first one of the nodes leads.
    fn led(count: u64, seed: u64) -> Self {
        let node = |id| {
            let mut config = Config::new(
                ClusterId(7),
                NodeId(id),
                Configuration::of_voters((1..=count).map(NodeId)).expect("voters"),
            );
            config.timing = Ticks { election: 150, heartbeat: 50 }.timing();
            RawNode::start(config, seed << 32 | id << 16).expect("valid settings")
        };
        let mut cluster =
            Self { nodes: (1..=count).map(node).collect(), now: 0, in_flight: VecDeque::new() };
        cluster.nodes[0].campaign().expect("a node that may campaign");
        (0..10 * DELAY).for_each(|_| cluster.tick(|_| {}));
        assert!(cluster.has_leader());
        cluster
    }

    fn has_leader(&self) -> bool {
        self.nodes.iter().map(RawNode::core).any(|core| core.leader() == Some(core.identity().0))
    }

    fn tick(&mut self, mut sent: impl FnMut(&Message)) {
        self.now += 1;
        while let Some((_, message)) = self.in_flight.pop_front_if(|(at, _)| *at <= self.now) {
            let to = self
                .nodes
                .iter_mut()
                .find(|node| node.core().identity().0 == message.envelope.to.node);
            // A late vote is refused.
            let _ = to.map(|node| node.step(message));
        }

        for node in &mut self.nodes {
            node.tick();
            while node.has_ready() {
                let mut ready = node.ready();
                self.in_flight.extend(
                    ready
                        .messages
                        .drain(..)
                        .inspect(&mut sent)
                        .map(|message| (self.now + DELAY, message)),
                );
                node.advance(ready);
            }
        }
    }

    /// Proposes a batch in each of this many ticks, and waits for the commits.
    fn stream(&mut self, ticks: u64, batch: usize, mut sent: impl FnMut(&Message)) {
        for _ in 0..ticks {
            match batch {
                1 => _ = self.nodes[0].propose(COMMAND).expect("a leader"),
                _ => assert!(
                    self.nodes[0]
                        .propose_all(std::iter::repeat_n(COMMAND, batch))
                        .all(|outcome| outcome.is_ok())
                ),
            }
            self.tick(&mut sent);
        }
        (0..4 * DELAY).for_each(|_| self.tick(&mut sent));
        assert_eq!(self.nodes[0].core().commit_index(), self.nodes[0].core().log().last().index);
    }
}

#[test]
fn the_commands_of_a_busy_stream_share_their_messages() {
    let (mut messages, mut bytes) = (0, 0);
    Cluster::led(5, 0).stream(1_000, 1, |message| {
        (messages, bytes) = (messages + 1, bytes + message.to_bytes().len())
    });
    assert!(
        messages <= 4_300 && bytes <= 290_000,
        "1,000 commands take {messages} messages and {bytes} bytes"
    );
}

#[test]
fn a_command_takes_few_allocations_at_three_nodes() {
    for (batch, ceiling) in [(1, 2_300), (16, 3_700)] {
        let mut cluster = Cluster::led(3, 0);
        cluster.stream(200, batch, |_| {});
        let ((), asked) = densa_alloc::measure(|| cluster.stream(1_000, batch, |_| {}));
        let found = asked.allocs + asked.reallocs;
        assert!(
            (1..=ceiling).contains(&found),
            "1,000 batches of {batch} take {found} allocations, expected at most {ceiling}"
        );
    }
}

/// Nodes that ask for pre-votes at the same time give way to each other, so the votes are not
/// split.
#[test]
fn the_first_election_after_a_crash_succeeds() {
    for (count, seed) in
        [3, 5].into_iter().flat_map(|count| (0..200).map(move |seed| (count, seed)))
    {
        let mut cluster = Cluster::led(count, seed);
        cluster.nodes.remove(0);
        while !cluster.has_leader() {
            cluster.tick(|_| {});
        }
        let term = cluster.nodes.iter().map(|node| node.core().hard_state().term.0).max();
        assert_eq!(term, Some(2), "{count} nodes, seed {seed}");
    }
}
