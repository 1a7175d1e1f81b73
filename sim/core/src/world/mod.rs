//! A discrete-event world: processes on simulated clocks, networks and disks.
//!
//! [`World::step`] carries out exactly one event. Between steps the caller may inject faults, send
//! requests and ask for wake-ups (`control`). All of these go into the trace hash. The world has no
//! other input: entropy, configurations and those calls decide everything. A run can branch,
//! because a `World` is `Clone` in time proportional to its live state.
//!
//! Read next, in this order: `settings`, `event`, `look`, `node`, `effects` (outputs of a process),
//! `arrivals` (its inputs), `control` and `link_faults` (faults), `trace`, `encode` and `fold` (the
//! hash).

mod arrivals;
mod control;
mod effects;
mod encode;
mod event;
mod fold;
mod link_faults;
mod look;
mod node;
pub(crate) mod origin;
mod settings;
pub(crate) mod trace;

#[cfg(madsim)]
pub(crate) use control::CLOCK_ORIGIN_NS;
pub use event::{DropReason, Observer, WorldEvent};
use link_faults::Garbled;
pub use look::{NodeLook, Nodes};
use node::{Call, Node, Packet};
pub use settings::{ClientId, Counters, RequestHandle, Settings, Status, Step};
use squall_raft::process::{Effects, Process};
use squall_raft::shared::SharedVec;
use squall_raft::types::{LocalTime, NodeId};
pub use trace::BLOCK_EVENTS;
use trace::Trace;

use crate::disk::Disk;
use crate::disk::device::Device;
use crate::entropy::v1::mix;
use crate::entropy::{Entropy, Owner};
use crate::events::{Queue, Slab, What};
use crate::network::Link;

/// The purpose of a draw. The numbers are part of every recorded seed: never renumber.
#[derive(Clone, Copy)]
#[repr(u64)]
enum Field {
    Node = 1,
    BootEntropy = 2,
    ClockOrigin = 3,
    TimerTie = 4,
    HeldTie = 5,
    WakeTie = 6,
    LinkKey = 7,
    ToNodeKey = 8,
    ToClientKey = 9,
}

/// The links between a client and a node.
#[derive(Clone, Debug)]
struct ClientLinks {
    to_node: Link,
    to_client: Link,
}

/// A world that runs processes of one type.
#[derive(Clone)]
pub struct World<P: Process> {
    now_ns: u64,
    nodes: Vec<Node<P>>,
    /// Links between nodes, ordered by sender, then receiver.
    links: Vec<Link>,
    /// Links between clients and nodes, ordered by client, then node.
    client_links: Vec<ClientLinks>,
    queue: Queue,
    packets: Slab<Packet<P::Message>>,
    garbled: Slab<Garbled>,
    requests: Slab<Call<P::Request>>,
    replies: Slab<Call<P::Reply>>,
    wakes: Slab<u64>,
    /// Empty between steps. Kept to reuse its allocation.
    effects: Effects<P>,
    trace: Trace,
    counters: Counters,
    boot_key: u64,
    tie_key: u64,
    payload_bytes: fn(&P::Message) -> u64,
}

impl<P: Process> World<P> {
    /// Creates a world in which all nodes are down; [`Self::start`] starts them.
    ///
    /// # Panics
    ///
    /// If two nodes have the same id.
    #[must_use]
    pub fn new(entropy: Entropy, nodes: Vec<(NodeId, P::Config)>, settings: Settings) -> Self {
        let ids: Vec<NodeId> = nodes.iter().map(|(id, _)| *id).collect();
        assert!(
            ids.iter().enumerate().all(|(at, id)| !ids[..at].contains(id)),
            "node ids must differ: {ids:?}"
        );

        let disk_key = entropy.key(Owner::Disk, 0);
        let device =
            |id: NodeId| Device::new(mix(disk_key, id.0, 0, 0, Field::Node as u64), settings.disks);
        Self {
            now_ns: 0,
            links: links(entropy, &ids, &settings),
            client_links: client_links(entropy, &ids, &settings),
            nodes: nodes
                .into_iter()
                .map(|(id, config)| Node::new(id, config, device(id)))
                .collect(),
            queue: Queue::default(),
            packets: Slab::default(),
            garbled: Slab::default(),
            requests: Slab::default(),
            replies: Slab::default(),
            wakes: Slab::default(),
            effects: Effects::default(),
            trace: Trace::default(),
            counters: Counters::default(),
            boot_key: entropy.key(Owner::Boot, 0),
            tie_key: entropy.key(Owner::Tie, 0),
            payload_bytes: |_| 0,
        }
    }

    /// Makes all later draws of links, disks and boots from other entropy. A running process keeps
    /// the entropy of its boot.
    pub(crate) fn reseed(&mut self, entropy: Entropy) {
        let key = entropy.key(Owner::Link, 0);
        let of_clients = self
            .client_links
            .iter_mut()
            .flat_map(|links| [&mut links.to_node, &mut links.to_client]);
        self.links.iter_mut().chain(of_clients).for_each(|link| link.reseed(key));
        self.nodes.iter_mut().for_each(|node| node.device.key ^= key);
        (self.boot_key, self.tie_key) = (entropy.key(Owner::Boot, 0), entropy.key(Owner::Tie, 0));
    }

    /// Carries out the next event.
    pub fn step(&mut self, observer: &mut impl Observer<P>) -> Step<P::Reply> {
        while let Some(event) = self.queue.pop() {
            assert!(event.at_ns >= self.now_ns);
            self.now_ns = event.at_ns;
            let happened = match event.what {
                What::Deliver(slot) => self.deliver(slot, observer),
                What::Timer(node) => self.timer(node as usize, event.ticket(), observer),
                What::Request(slot) => self.deliver_request(slot, observer),
                What::Held(node) => self.deliver_held(node as usize, event.ticket(), observer),
                What::Garbled(slot) => self.refuse(slot, observer),
                What::Disk(node) => match self.disk_done(node as usize, event.ticket(), observer) {
                    Some(step) => return step,
                    None => false,
                },
                What::Reply(slot) => match self.deliver_reply(slot, observer) {
                    Some(step) => return step,
                    None => false,
                },
                What::Wake(slot) => match self.wake(slot, observer) {
                    Some(step) => return step,
                    None => false,
                },
            };

            // Stale events do nothing: a timer that was moved, or a completion from a boot that has
            // ended.
            if happened {
                return Step::Internal;
            }
        }
        Step::Idle
    }

    /// Virtual nanoseconds since the start.
    #[must_use]
    pub fn now(&self) -> u64 {
        self.now_ns
    }

    /// The time of the next queued event, if there is one. The event may be a stale timer, and then
    /// nothing happens at that time.
    #[must_use]
    pub fn next_at(&self) -> Option<u64> {
        self.queue.next_at_ns()
    }

    /// The hash over all events so far.
    #[must_use]
    pub fn hash(&self) -> u64 {
        self.trace.hash()
    }

    /// The number of events in the hash.
    #[must_use]
    pub fn events(&self) -> u64 {
        self.trace.events()
    }

    /// The hash after every [`BLOCK_EVENTS`] events.
    #[must_use]
    pub fn blocks(&self) -> &SharedVec<u64> {
        self.trace.blocks()
    }

    /// Counts of events so far.
    #[must_use]
    pub fn counters(&self) -> &Counters {
        &self.counters
    }

    /// The nodes, in the order in which [`Self::new`] received them.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> {
        self.nodes.iter().map(|node| node.id)
    }

    /// The state of a node's process; `None` if there is no such node.
    #[must_use]
    pub fn status(&self, node: NodeId) -> Option<Status> {
        self.position(node).map(|at| self.nodes[at].status())
    }

    /// A node's process, if it is running or paused.
    #[must_use]
    pub fn process(&self, node: NodeId) -> Option<&P> {
        self.nodes[self.position(node)?].process.as_ref()
    }

    /// The configuration of a node's next process.
    #[must_use]
    pub fn config(&self, node: NodeId) -> Option<&P::Config> {
        self.position(node).map(|at| &self.nodes[at].config)
    }

    /// A node's disk.
    #[must_use]
    pub fn disk(&self, node: NodeId) -> Option<&Disk> {
        self.position(node).map(|at| self.nodes[at].device.disk())
    }

    /// The time on a node's clock.
    #[must_use]
    pub fn local_now(&self, node: NodeId) -> Option<LocalTime> {
        self.position(node).map(|at| self.nodes[at].clock.local(self.now_ns))
    }

    /// True if at least one cut is active on a directed link.
    #[must_use]
    pub fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.link_position(from, to).is_some_and(|at| self.links[at].is_cut())
    }

    /// The position of a node in all lists.
    #[inline]
    fn position(&self, id: NodeId) -> Option<usize> {
        // Node ids are nearly always consecutive, and then the first guess is right.
        let guess =
            usize::try_from(id.0.wrapping_sub(self.nodes.first()?.id.0)).unwrap_or(usize::MAX);
        match self.nodes.get(guess) {
            Some(node) if node.id == id => Some(guess),
            _ => self.nodes.iter().position(|node| node.id == id),
        }
    }

    fn link_position(&self, from: NodeId, to: NodeId) -> Option<usize> {
        Some(self.position(from)? * self.nodes.len() + self.position(to)?)
    }

    fn client_link_position(&self, client: ClientId, node: NodeId) -> Option<usize> {
        let at = usize::try_from(client.0).ok()? * self.nodes.len() + self.position(node)?;
        (at < self.client_links.len()).then_some(at)
    }
}

fn links(entropy: Entropy, ids: &[NodeId], settings: &Settings) -> Vec<Link> {
    let key = entropy.key(Owner::Link, 0);
    let pairs = ids.iter().flat_map(|from| ids.iter().map(move |to| (from, to)));
    pairs
        .map(|(from, to)| {
            Link::new(mix(key, from.0, to.0, 0, Field::LinkKey as u64), settings.links)
        })
        .collect()
}

fn client_links(entropy: Entropy, ids: &[NodeId], settings: &Settings) -> Vec<ClientLinks> {
    let key = entropy.key(Owner::ClientLink, 0);
    let weather = settings.client_links;
    let link = |client: u32, id: &NodeId, field: Field| {
        Link::new(mix(key, u64::from(client), id.0, 0, field as u64), weather)
    };
    let pairs = (0..settings.clients).flat_map(|client| ids.iter().map(move |id| (client, id)));
    let both = |(client, id)| ClientLinks {
        to_node: link(client, id, Field::ToNodeKey),
        to_client: link(client, id, Field::ToClientKey),
    };
    pairs.map(both).collect()
}
