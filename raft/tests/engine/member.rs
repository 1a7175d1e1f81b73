//! One node with its files, whose messages and disk operations are moved by hand.

use std::collections::VecDeque;

use bytes::Bytes;
use squall_raft::applier::StateMachine;
use squall_raft::config::Config;
use squall_raft::membership::Configuration;
use squall_raft::message::Message;
use squall_raft::node::request::{Reply, Request};
use squall_raft::node::{Node, NodeConfig};
use squall_raft::observation::Observation;
use squall_raft::process::{
    Boot, DiskError, DiskOp, Effect, Effects, Input, OpId, Process as _, RequestId,
};
use squall_raft::types::{BootNumber, ClusterId, LocalTime, NodeId, SessionId};

use crate::disk::{Files, carry_out};

/// A state machine that records all applied commands in order.
#[derive(Clone, Debug, Default)]
pub struct Told(pub Vec<u8>);

impl StateMachine for Told {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        self.0.extend_from_slice(command);
        Bytes::copy_from_slice(command)
    }

    fn query(&self, _: &[u8]) -> Bytes {
        Bytes::copy_from_slice(&self.0)
    }

    fn digest(&self) -> u64 {
        self.0.len() as u64
    }
}

/// The events that clients and state machines see, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    Applied(u64),
    Replied(u64, Reply),
}

pub struct Member<S: StateMachine> {
    pub node: Node<S>,
    pub boot: Boot,
    pub config: NodeConfig<S>,
    pub files: Files,
    /// The operations that have not ended.
    pub disk: VecDeque<(OpId, DiskOp)>,
    /// Lets one of the next operations on a snapshot fail: this many later ones succeed before it.
    pub fails_at: Option<(u64, DiskError)>,
    /// The number of bytes that all files may have together.
    pub room: usize,
    pub sent: VecDeque<Message>,
    events: Vec<Event>,
    pub observed: Vec<Observation>,
    pub halted: Option<&'static str>,
    effects: Effects<Node<S>>,
}

impl<S: StateMachine> Member<S> {
    /// The first boot of one of `voters` voters. It has read its empty disk.
    pub fn new(id: u64, voters: u64, machine: S) -> Self {
        let boot = Boot { now: LocalTime(0), entropy: id, number: BootNumber(1) };
        let (config, mut effects) = (config(id, voters, machine), Effects::default());
        let mut member = Self {
            node: Node::boot(config.clone(), boot, &mut effects),
            boot,
            config,
            files: Files::new(),
            disk: VecDeque::new(),
            fails_at: None,
            room: usize::MAX,
            sent: VecDeque::new(),
            events: Vec::new(),
            observed: Vec::new(),
            halted: None,
            effects,
        };

        member.carry_out();
        member.disk_works();
        member
    }

    /// Restarts from the contents of the disk.
    pub fn restart(&mut self) {
        self.begin_restart();
        self.disk_works();
    }

    /// Restarts, and lets the first disk operation wait.
    pub fn begin_restart(&mut self) {
        self.disk.clear();
        self.boot.number.0 += 1;
        self.node = Node::boot(self.config.clone(), self.boot, &mut self.effects);
        self.carry_out();
    }

    pub fn input(&mut self, input: Input<Node<S>>) {
        self.node.handle(self.boot.now, input, &mut self.effects);
        self.carry_out();
    }

    fn carry_out(&mut self) {
        for effect in self.effects.drain() {
            match effect {
                Effect::Send { message, .. } => self.sent.push_back(message),
                Effect::Disk { op, what } => self.disk.push_back((op, what)),
                Effect::Reply { to, reply } => self.events.push(Event::Replied(to.0, reply)),
                Effect::Observe(observation) => {
                    self.observed.push(observation);
                    if let Observation::Applied { index, .. } = observation {
                        self.events.push(Event::Applied(index.0));
                    }
                }
                Effect::Halt { reason } => self.halted = Some(reason),
            }
        }
    }

    /// Carries out effects that the node returned elsewhere.
    pub fn carry_out_all(&mut self, effects: Effects<Node<S>>) {
        self.effects = effects;
        self.carry_out();
    }

    /// Advances the clock to the next deadline and fires the timer.
    pub fn tick(&mut self) {
        self.boot.now = self.node.deadline().expect("it runs");
        self.input(Input::Timer);
    }

    /// Lets the only voter lead.
    pub fn lead(&mut self) {
        self.tick();
        self.disk_works();
    }

    /// Restarts with another cache limit and leads again.
    pub fn limit_cache(&mut self, cache_bytes: u64) {
        self.config.raft.limits.log_cache_bytes_max = cache_bytes;
        self.restart();
        self.lead();
        self.events();
    }

    pub fn cached_bytes(&self) -> u64 {
        self.node.core().expect("it runs").log().cached_bytes()
    }

    /// Completes the operations of snapshots, while those of the log wait.
    pub fn disk_works_on_snapshots(&mut self) {
        while let Some(at) = self.disk.iter().position(|(op, _)| self.node.is_of_snapshot(*op)) {
            self.disk.make_contiguous()[..=at].rotate_right(1);
            self.disk_works_once();
        }
    }

    /// Completes the oldest pending disk operation; false if there is none.
    pub fn disk_works_once(&mut self) -> bool {
        let Some((op, what)) = self.disk.pop_front() else {
            return false;
        };
        let result = self.failure(&what).map_or_else(|| carry_out(&mut self.files, &what), Err);
        // A node removes the draft of a failed snapshot, even if it could not create it.
        assert!(
            result != Err(DiskError::NotFound) || matches!(what, DiskOp::Remove { .. }),
            "found no file for {what:?}"
        );
        self.input(Input::DiskDone { op, result });
        true
    }

    /// Damages the payload of a command on the disk.
    pub fn rot(&mut self, command: &[u8]) {
        let place = self.files.values_mut().find_map(|bytes| {
            let at = bytes.windows(command.len()).position(|window| window == command)?;
            bytes.get_mut(at)
        });
        *place.expect("the command is on this disk") ^= 1;
    }

    /// The length of all files together.
    pub fn used(&self) -> usize {
        self.files.values().map(Vec::len).sum()
    }

    fn failure(&mut self, what: &DiskOp) -> Option<DiskError> {
        let needed = match what {
            DiskOp::Write { file, offset, bytes } | DiskOp::WriteSync { file, offset, bytes } => {
                Some((file, offset + bytes.len() as u64))
            }
            DiskOp::Allocate { file, len } => Some((file, *len)),
            _ => None,
        };

        let grows = |(file, len)| {
            usize::try_from(len).expect("a small file").saturating_sub(self.files[file].len())
        };
        if needed.map(grows).is_some_and(|more| more > 0 && self.used() + more > self.room) {
            return Some(DiskError::NoSpace);
        }
        let (DiskOp::Create { file }
        | DiskOp::WriteSync { file, .. }
        | DiskOp::Rename { from: file, .. }
        | DiskOp::Read { file, .. }) = what
        else {
            return None;
        };

        let (before, error) = self.fails_at.take_if(|_| file.0.starts_with("snap-"))?;
        self.fails_at = before.checked_sub(1).map(|before| (before, error));
        (before == 0).then_some(error)
    }

    /// Completes all disk operations, including those that follow.
    pub fn disk_works(&mut self) {
        while self.disk_works_once() {}
    }

    pub fn ask(&mut self, id: u64, request: Request) {
        self.input(Input::Request { id: RequestId(id), request });
    }

    /// The answer to a request, once the disk has ended all its work.
    pub fn answers(&mut self, request: Request) -> Reply {
        self.events();
        self.ask(7, request);
        self.disk_works();
        let reply = |event| if let Event::Replied(7, reply) = event { Some(reply) } else { None };
        self.events().into_iter().find_map(reply).expect("it is answered")
    }

    pub fn query(&mut self, id: u64) {
        self.ask(id, Request::Query { query: Bytes::new() });
    }

    pub fn command(&mut self, id: u64, session: SessionId, sequence: u64, bytes: &'static [u8]) {
        self.ask(id, command(session, sequence, bytes));
    }

    pub fn events(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.events)
    }
}

pub fn command(session: SessionId, sequence: u64, bytes: &'static [u8]) -> Request {
    Request::Command { session, sequence, first_outstanding: 1, command: Bytes::from_static(bytes) }
}

pub fn config<S>(id: u64, voters: u64, machine: S) -> NodeConfig<S> {
    let voters = Configuration::of_voters((1..=voters).map(NodeId)).expect("voters");
    let mut raft = Config {
        forward_proposals: true,
        initialize: true,
        ..Config::new(ClusterId(1), NodeId(id), voters)
    };
    raft.limits.log_cache_bytes_max = u64::MAX;
    raft.snapshots.trailing_entries = 0;
    // The files are in memory, and some tests copy them at each step.
    raft.log.segment_bytes = 4 << 20;
    NodeConfig { raft, machine }
}
