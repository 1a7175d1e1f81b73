//! Machines that use only `compat::ready`, and a network between them. One seed determines a run.
//!
//! The network loses, repeats and reorders messages. Some disks sync at once, others in the
//! background, and a crash loses unsynced writes. The checks run all the time: all machines apply
//! the same entries in the same order, restore states that others had, and answer reads that miss
//! nothing.
//! Not here: one machine (`machine`).

use bytes::Bytes;
use squall_raft::compat::ready::{Batch, OperatorOutcome, RawNode, Ready, Ticks};
use squall_raft::config::Config;
use squall_raft::core::RequestError;
use squall_raft::entry::Entry;
use squall_raft::membership::{Change, Configuration};
use squall_raft::message::Message;
use squall_raft::observation::RoleKind;
use squall_raft::process::RequestId;
use squall_raft::types::{ClusterId, LogIndex, NodeId};

use super::machine::{Machine, State};

/// The machines. The first three are members at the start.
pub const MACHINES: usize = 6;

/// A multiplicative generator is random enough to draw faults.
pub struct Random(u64);

impl Random {
    pub fn below(&mut self, n: u64) -> u64 {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % n
    }

    pub fn one_in(&mut self, n: u64) -> bool {
        self.below(n) == 0
    }

    pub fn at(&mut self, len: usize) -> usize {
        usize::try_from(self.below(len as u64)).expect("few")
    }
}

#[derive(Debug, Default)]
pub struct Seen {
    pub crashes: u64,
    pub lost_batches: u64,
    pub elections: u64,
    pub reads: u64,
    pub dropped_reads: u64,
    pub applied: u64,
    pub snapshots: u64,
    /// States that came from a leader, and states that came from the machine's own disk.
    pub restored: [u64; 2],
    /// State machines that took a leader's snapshot over before their nodes did.
    pub ahead: u64,
    pub changes: u64,
    pub handovers: u64,
    /// Changes and leadership transfers that the leader gave up, or lost with its leadership.
    pub in_vain: u64,
}

pub struct Cluster {
    pub machines: Vec<Machine>,
    network: Vec<Message>,
    pub random: Random,
    /// The entries that some machine has applied, and the state after each.
    pub agreed: Vec<(Entry, State)>,
    proposals: u64,
    questions: u64,
    /// True if there are no faults.
    pub calm: bool,
    /// The outcomes of changes and leadership transfers, in their order.
    pub outcomes: Vec<(RequestId, OperatorOutcome)>,
    pub seen: Seen,
    seed: u64,
}

pub fn first_members() -> Configuration {
    Configuration::of_voters([1, 2, 3].map(NodeId)).expect("three voters")
}

fn config(at: usize, seed: u64) -> Config {
    let mut config = Config::new(ClusterId(7), Machine::id(at), first_members());
    config.timing = Ticks { election: 10, heartbeat: 2 }.timing();
    (config.limits.append_entries_max, config.limits.inflight_appends_max) = (4, 3);
    config.limits.append_bytes_max = 300;
    config.elections.pre_vote = !seed.is_multiple_of(4);
    config.elections.check_quorum = !seed.is_multiple_of(5);
    config.snapshots.trailing_entries = 10 * (seed % 3);
    config
}

impl Cluster {
    pub fn new(seed: u64) -> Self {
        let machine = |at| {
            let node = RawNode::start(config(at, seed), seed * 10 + at as u64)
                .expect("the settings are valid");
            let number = seed + at as u64;
            Machine::new(node, !number.is_multiple_of(3), number.is_multiple_of(2))
        };
        Self {
            machines: (0..MACHINES).map(machine).collect(),
            network: Vec::new(),
            random: Random(seed),
            agreed: Vec::new(),
            proposals: 0,
            questions: 0,
            calm: false,
            outcomes: Vec::new(),
            seen: Seen::default(),
            seed,
        }
    }

    pub fn tick(&mut self) {
        for at in 0..self.machines.len() {
            self.live(at);
            self.carry_out(at);
        }
        self.deliver();
    }

    pub fn pass(&mut self, ticks: u32) {
        (0..ticks).for_each(|_| self.tick());
    }

    /// The machine that leads in the latest term.
    pub fn leader(&self) -> Option<usize> {
        let leaders = (0..self.machines.len()).filter(|at| self.machines[*at].leads());
        leaders.max_by_key(|at| self.node(*at).core().hard_state().term)
    }

    pub fn node(&self, at: usize) -> &RawNode {
        self.machines[at].node.as_ref().expect("it runs")
    }

    /// The events of one machine in one tick.
    fn live(&mut self, at: usize) {
        if self.machines[at].node.is_none() {
            if !self.machines[at].is_away && (self.calm || self.random.one_in(30)) {
                self.restart(at);
            }
            return;
        }

        // A crash matters most while a snapshot is taken over.
        let restores = self.machines[at].writing.iter().any(|batch| batch.restore().is_some());
        if !self.calm && self.random.one_in(if restores { 10 } else { 400 }) {
            self.crash(at);
            return;
        }

        let (proposes, reads, campaigns) =
            (self.random.one_in(3), self.random.one_in(6), self.random.one_in(200));
        let compacts = self.random.one_in(40);
        let Machine { node, reads: in_flight, state, .. } = &mut self.machines[at];
        let node = node.as_mut().expect("it runs");
        node.tick();
        if proposes {
            self.proposals += 1;
            _ = node.propose(Bytes::from(format!("{}", self.proposals)));
        }
        self.questions += 1;

        let context = Bytes::from(format!("{}", self.questions));
        if reads && node.read_index(context.clone()).is_ok() {
            in_flight.insert(context, self.agreed.len() as u64);
        }

        if campaigns && !self.calm {
            _ = node.campaign();
        }
        if compacts && node.compact(LogIndex(state.applied), state.save()).is_ok() {
            self.seen.snapshots += 1;
        }
    }

    fn carry_out(&mut self, at: usize) {
        self.write_some(at);
        while let Some(mut ready) =
            self.machines[at].node.as_mut().filter(|node| node.has_ready()).map(RawNode::ready)
        {
            self.network.append(&mut ready.messages);
            self.check_reads(at, &mut ready);
            self.apply(at, &ready.committed_entries);
            self.seen.elections +=
                u64::from(ready.soft_state.is_some_and(|state| state.role == RoleKind::Leader));
            if self.machines[at].syncs_at_once {
                ready.batch.iter().for_each(|batch| self.save(at, batch));
                self.machines[at].node.as_mut().expect("it runs").advance(ready);
            } else {
                self.machines[at].writing.extend(ready.batch);
            }
        }

        let Machine { node, requests, .. } = &mut self.machines[at];
        while let Some((request, outcome)) = node.as_mut().and_then(RawNode::next_outcome) {
            assert!(requests.remove(&request), "each accepted request has one outcome");
            self.outcomes.push((request, outcome));
        }
    }

    /// A background disk writes some of its batches and reports them in any order.
    fn write_some(&mut self, at: usize) {
        let count = if self.calm { u64::MAX } else { self.random.below(4) };
        let mut receipts = Vec::new();
        while self.machines[at].node.is_some()
            && (receipts.len() as u64) < count
            && let Some(batch) = self.machines[at].writing.pop_front()
        {
            self.save(at, &batch);
            receipts.push(batch.persisted());
        }
        while !receipts.is_empty() {
            let next = self.random.at(receipts.len());
            self.machines[at].node.as_mut().expect("it runs").persisted(receipts.swap_remove(next));
        }
    }

    fn save(&mut self, at: usize, batch: &Batch) {
        if self.machines[at].save(batch) {
            let state = self.machines[at].state;
            let index = usize::try_from(state.applied).expect("few");
            assert_eq!(
                state,
                self.agreed[index - 1].1,
                "machine {at} restores a state that others had"
            );
            self.seen.restored[usize::from(batch.snapshot().is_none())] += 1;
        }
    }

    /// A confirmed read must cover everything that any machine had applied when the read was
    /// requested.
    fn check_reads(&mut self, at: usize, ready: &mut Ready) {
        for read in ready.read_states.drain(..) {
            let must_see =
                self.machines[at].reads.remove(&read.context).expect("each read is confirmed once");
            assert!(
                read.index.0 >= must_see,
                "a read at {} misses what was applied up to {must_see}",
                read.index
            );
            self.seen.reads += 1;
        }
        for (context, why) in ready.dropped_reads.drain(..) {
            assert!(matches!(why, RequestError::NotLeader { .. }));
            self.machines[at].reads.remove(&context).expect("each read is dropped once");
            self.seen.dropped_reads += 1;
        }
    }

    fn apply(&mut self, at: usize, committed: &[Entry]) {
        let Machine { state, disk, .. } = &mut self.machines[at];
        for entry in committed {
            assert_eq!(
                disk.term(entry.id.index),
                Some(entry.id.term),
                "it is durable here as well"
            );
            state.apply(entry);
            match self.agreed.get(usize::try_from(entry.id.index.prev().0).expect("few")) {
                Some(agreed) => assert_eq!(
                    (entry, *state),
                    (&agreed.0, agreed.1),
                    "machine {at} applies something else"
                ),
                None => self.agreed.push((entry.clone(), *state)),
            }
            self.seen.applied += 1;
        }
    }

    pub fn crash(&mut self, at: usize) {
        let kept = self.random.at(3);
        let machine = &mut self.machines[at];
        machine.node = None;

        // Some of the unreported batches may have reached the disk all the same, without the state
        // machine.
        let kept = kept.min(machine.writing.len());
        machine.writing.drain(..kept).for_each(|batch| machine.disk.save(&batch));
        self.seen.lost_batches += machine.writing.len() as u64;
        self.seen.crashes += 1;

        // The state machine's own disk may have been quicker.
        let lost = machine.writing.drain(..);
        if let Some(batch) = lost.into_iter().find(|batch| batch.restore().is_some()) {
            machine.state = batch.restore().map_or(machine.state, State::restore);
            self.seen.ahead += u64::from(machine.keeps_state);
        }
        machine.reads.clear();
        machine.requests.clear();
        if !machine.keeps_state {
            machine.state = State::default();
        }
    }

    fn restart(&mut self, at: usize) {
        let entropy = self.random.below(1 << 30);
        let machine = &mut self.machines[at];
        let node = RawNode::restart(&machine.disk, LogIndex(machine.state.applied), entropy);
        if let Ok(node) = &node {
            assert_eq!(*node.core().membership(), machine.members_on_disk(&first_members()));
        }
        // A machine that crashed before its first sync has sent nothing, so it may start afresh.
        machine.node = Some(
            node.or_else(|_| RawNode::start(config(at, self.seed), entropy))
                .expect("valid settings"),
        );
    }

    fn deliver(&mut self) {
        let arriving = std::mem::take(&mut self.network);
        for message in arriving {
            if !self.calm && self.random.one_in(3) {
                self.network.push(message); // delivered later, behind others
            } else if self.calm || !self.random.one_in(20) {
                if !self.calm && self.random.one_in(10) {
                    self.network.push(message.clone());
                }
                let to = usize::try_from(message.envelope.to.node.0 - 1).expect("few");
                if let Some(node) = &mut self.machines[to].node {
                    _ = node.step(message);
                }
            }
        }
    }

    /// Asks the leader for these voters and no learners. Returns the request if the leader accepts
    /// it.
    pub fn change_to(&mut self, voters: &[u64]) -> Option<RequestId> {
        let at = self.leader()?;
        let Machine { node, requests, .. } = &mut self.machines[at];
        let node = node.as_mut()?;
        let members = node.core().membership();
        let gone = members.members().into_iter().filter(|node| !voters.contains(&node.0));
        let change = gone.fold(Change::default(), Change::without);
        let new =
            voters.iter().copied().map(NodeId).filter(|node| !members.voters().contains(node));
        let request = node.change(new.fold(change, Change::voter)).ok()?;
        requests.insert(request);
        Some(request)
    }

    /// Asks the leader to transfer leadership to a machine, or to any.
    pub fn hand_over(&mut self, to: Option<NodeId>) -> Option<RequestId> {
        let at = self.leader()?;
        let Machine { node, requests, .. } = &mut self.machines[at];
        let request = node.as_mut()?.hand_over(to, 20).ok()?;
        requests.insert(request);
        Some(request)
    }

    /// Returns whether there is one leader, and all of its members follow.
    pub fn is_settled(&self) -> bool {
        let Some(leader) = self.leader() else { return false };
        let follows = |node: &NodeId| {
            let machine = &self.machines[usize::try_from(node.0 - 1).expect("few")];
            machine.state.applied + 5 > self.agreed.len() as u64
        };
        self.machines.iter().filter(|machine| machine.leads()).count() == 1
            && self.node(leader).core().membership().members().iter().all(follows)
    }
}
