//! Arenas: the interface between a run and the place in which its nodes live.
//!
//! [`World`](crate::world::World) is the first arena and the default: state machines in a
//! discrete-event loop. A run drives an arena step by step and injects faults between the steps.
//! Every event goes to the observer that the call passes in, and into the trace hash.
//!
//! Not here: what a run does in it ([`crate::run`]).

pub mod kind;
mod world;

use std::collections::BTreeMap;
use std::ops::AddAssign;

use squall_checkers::violation::{Need, Violation};
use squall_raft::process::Process;
use squall_raft::types::{LocalTime, NodeId};

pub use self::kind::{ArenaKind, NotBuilt};
use crate::disk::mount::Note;
use crate::disk::{Disk, DiskFault, DiskWeather, FaultOutcome};
use crate::entropy::Entropy;
use crate::network::{LinkFaults, LinkWeather, Trap};
use crate::scenario::Capability;
#[cfg(madsim)]
pub use crate::systems::engine::madsim;
use crate::world::{
    ClientId, Counters, NodeLook, Nodes, Observer, RequestHandle, Settings, Status, Step,
};

/// The network traffic of an arena with real connections, summed over all nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Connections that were established.
    pub connections: u64,
    /// Frames that were sent.
    pub frames: u64,
    /// Bytes that were sent.
    pub bytes: u64,
    /// Connections that replaced an earlier one: a lost one, or the discarded one after both sides
    /// had dialled at once.
    pub reconnects: u64,
}

impl AddAssign for Traffic {
    fn add_assign(&mut self, other: Self) {
        self.connections += other.connections;
        self.frames += other.frames;
        self.bytes += other.bytes;
        self.reconnects += other.reconnects;
    }
}

/// The parts of a run that are observed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Watch {
    /// Online checkers and marks.
    pub checks: bool,
    /// The promised files of disks, too.
    pub disks: bool,
    /// Events for triggers.
    pub triggers: bool,
    /// The log index at which each command is applied.
    pub commands: bool,
}

/// Limits of the driver ([`squall_raft::server::limits::Limits`]) that a plan draws.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DriverLimits {
    /// Messages that wait for one peer, in each lane.
    pub peer_messages_max: usize,
    /// Requests that are handed to the node together.
    pub batch_requests_max: usize,
    /// Nodes that run an older release's network format until they restart; the first ones do.
    pub older_nodes: usize,
    /// The [kinds of messages](squall_raft::server::codec::KINDS) of that release.
    pub older_kinds: u64,
    /// These nodes run it again at each start whose number is a multiple of this one; 0 for never.
    pub older_again: u64,
    /// True if the other limits are low as well, and streams take only parts of some writes.
    pub is_tight: bool,
}

impl DriverLimits {
    /// Returns whether the node at a position runs the older release's network format in a boot.
    pub(crate) const fn is_older(&self, position: usize, boot: u64) -> bool {
        position < self.older_nodes
            && (boot == 1 || self.older_again > 0 && boot.is_multiple_of(self.older_again))
    }
}

/// A place in which processes run and faults occur.
///
/// Every change to a node or a link takes effect at once, at the virtual time of the last step, and
/// is an event of the trace. It returns `false` if it changed nothing, for example because the node
/// is already dead. [`Self::inexpressible`] counts the requests that the arena cannot carry out.
pub trait Arena<P: Process>: Sized {
    /// The information that its observers receive. It decides which checkers can run.
    const PROVIDES: &'static [Need];

    /// True if clients may use the driver's client of the whole cluster
    /// ([`Self::request_of_cluster`]).
    const HAS_CLUSTER_CLIENT: bool = false;

    /// The capabilities that it lacks. A fault that needs only these is counted and not tried.
    /// Marks that depend on them are not judged.
    const CANNOT: &'static [Capability];

    /// Creates an arena in which all nodes are down; [`Self::start`] starts them.
    fn new(entropy: Entropy, nodes: Vec<(NodeId, P::Config)>, settings: Settings) -> Self;

    /// Carries out the next event.
    fn step(&mut self, observer: &mut impl Observer<P>) -> Step<P::Reply>;

    /// Announces before the first step what will be observed. Triggers need short steps, and data
    /// that is not observed need not be kept. The events of the run do not depend on it.
    fn watched(&mut self, _watch: Watch) {}

    /// Sets limits of the driver before the first start. An arena without the driver does nothing.
    fn limit_driver(&mut self, _limits: DriverLimits) {}

    /// Sets how the payload of a message is measured. Links with a limited rate need it.
    fn measure(&mut self, _payload_bytes: fn(&P::Message) -> u64) {}

    /// Takes the first violation that the arena itself found, in the parts of the system that only
    /// it runs.
    fn violation(&mut self) -> Option<Box<Violation>> {
        None
    }

    /// Notes that the run ends with an idle cluster and no fault in force.
    /// [`Self::final_violation`] may then demand more.
    fn came_to_rest(&mut self) {}

    /// Like [`Self::violation`], at the end of a run and after a final audit. Nothing runs
    /// afterwards.
    fn final_violation(&mut self) -> Option<Box<Violation>> {
        None
    }

    /// Virtual nanoseconds since the start.
    fn now(&self) -> u64;

    /// The number of events in the hash.
    fn events(&self) -> u64;

    /// The hash over all events so far.
    fn hash(&self) -> u64;

    /// The hash after every [`BLOCK_EVENTS`](crate::world::BLOCK_EVENTS) events.
    fn blocks(&self) -> Vec<u64>;

    /// Counts of events so far.
    fn counters(&self) -> Counters;

    /// The network traffic so far; zero in an arena without real connections.
    fn traffic(&self) -> Traffic;

    /// Counts of requests that the arena could not carry out, by name ([`Capability::name`] where
    /// there is one).
    fn inexpressible(&self) -> BTreeMap<&'static str, u64>;

    /// The nodes, in the order in which [`Self::new`] received them.
    fn node_ids(&self) -> impl Iterator<Item = NodeId>;

    /// Calls `look` with a node's process; `None` if the node is down.
    fn with_process<R>(&self, node: NodeId, look: impl FnOnce(&P) -> R) -> Option<R>;

    /// A copy of a process from the moment when it last persisted a state outside of its disk, if
    /// that was since the last call. Only an arena whose processes lend their state to other tasks
    /// needs it, because [`Self::with_process`] may not see that state.
    #[doc(hidden)]
    fn take_persisted(&self, _node: NodeId) -> Option<P> {
        None
    }

    /// The state of a node's process; `None` if there is no such node.
    fn status(&self, node: NodeId) -> Option<Status> {
        Some(self.with_process(node, |_| Status::Up).unwrap_or(Status::Down))
    }

    /// The time on a node's clock. `None` if the arena does not report it.
    fn local_now(&self, _node: NodeId) -> Option<LocalTime> {
        None
    }

    /// Changes a node's configuration from its next start on.
    fn reconfigure(
        &mut self,
        node: NodeId,
        change: impl FnOnce(&mut P::Config),
        observer: &mut impl Observer<P>,
    ) -> bool;

    /// Starts a node's process with the present content of its disk.
    fn start(&mut self, node: NodeId, observer: &mut impl Observer<P>) -> bool;

    /// Kills a process. The page cache survives.
    fn kill(&mut self, node: NodeId, observer: &mut impl Observer<P>) -> bool;

    /// Cuts a node's power: a drawn part of the unsynced changes is lost.
    fn power_loss(&mut self, node: NodeId, observer: &mut impl Observer<P>) -> bool;

    /// Pauses a process. Its clock and its disk continue.
    fn pause(&mut self, node: NodeId, observer: &mut impl Observer<P>) -> bool;

    /// Resumes a paused process.
    fn resume(&mut self, node: NodeId, observer: &mut impl Observer<P>) -> bool;

    /// Adds a cut to a directed link, or removes one. Cuts add up.
    fn set_cut(
        &mut self,
        from: NodeId,
        to: NodeId,
        cut: bool,
        observer: &mut impl Observer<P>,
    ) -> bool;

    /// Resets the connections between two nodes: messages in flight between them, in both
    /// directions, are lost.
    fn reset(&mut self, one: NodeId, other: NodeId, observer: &mut impl Observer<P>) -> bool;

    /// Changes the weather of a directed link for messages sent from now on.
    fn set_link_weather(
        &mut self,
        from: NodeId,
        to: NodeId,
        weather: LinkWeather,
        observer: &mut impl Observer<P>,
    ) -> bool;

    /// Replaces the faults of a directed link that its weather cannot express, for messages sent
    /// from now on. False if nothing changes, or if the arena has no such faults.
    fn set_link_faults(
        &mut self,
        _from: NodeId,
        _to: NodeId,
        _faults: LinkFaults,
        _observer: &mut impl Observer<P>,
    ) -> bool {
        false
    }

    /// Lets a fate wait on a directed link for its message. An arena without single messages does
    /// nothing.
    fn add_trap(&mut self, _from: NodeId, _to: NodeId, _trap: Trap) {}

    /// Sends a message for a node without its process. An arena without single messages does
    /// nothing.
    #[doc(hidden)]
    fn send_for(
        &mut self,
        _from: NodeId,
        _to: NodeId,
        _message: P::Message,
        _observer: &mut impl Observer<P>,
    ) {
    }

    /// Makes all later draws from other entropy. An arena that cannot branch does nothing.
    fn reseed(&mut self, _entropy: Entropy) {}

    /// Changes the weather of all links of a client.
    fn set_client_weather(
        &mut self,
        client: ClientId,
        weather: LinkWeather,
        observer: &mut impl Observer<P>,
    ) -> bool;

    /// Shortens delays that reach beyond a time. Connections that would still carry messages after
    /// it are reset. A disk operation that would end after it is rescheduled as if it began now. An
    /// arena without such delays does nothing.
    fn cut_short(&mut self, _until_ns: u64, _observer: &mut impl Observer<P>) {}

    /// Changes the speed of a disk from its next operation on.
    fn set_disk_weather(
        &mut self,
        node: NodeId,
        weather: DiskWeather,
        observer: &mut impl Observer<P>,
    ) -> bool;

    /// Injects a disk fault under an id, by which [`Self::relieve`] can clear it. A fault that is
    /// not `allowed` is only reported as suppressed. `None` if there is no such node.
    fn inflict(
        &mut self,
        node: NodeId,
        id: u32,
        fault: DiskFault,
        allowed: bool,
        observer: &mut impl Observer<P>,
    ) -> Option<FaultOutcome>;

    /// Clears the disk fault with this id.
    fn relieve(&mut self, node: NodeId, id: u32, observer: &mut impl Observer<P>) -> bool;

    /// Gives a node that is down the files of another disk. False if that is not possible. This is
    /// no event of the trace, so [`DiskFault::Slip`] follows it.
    fn put_folder(&mut self, _node: NodeId, _folder: Disk) -> bool {
        false
    }

    /// Passes a note to the disk of a program. This is no event of the trace.
    #[doc(hidden)]
    fn tell_disk(&mut self, _node: NodeId, _note: Note) {}

    /// Calls `look` with a node's disk; `None` if there is no such node.
    fn with_disk<R>(&self, node: NodeId, look: impl FnOnce(&Disk) -> R) -> Option<R>;

    /// Requests [`Step::AtDiskOp`] once, before the `nth` disk operation of a node's current boot
    /// completes. False if that is not possible.
    fn break_before_disk_op(&mut self, _node: NodeId, _nth: Option<u64>) -> bool {
        false
    }

    /// Decides whether a crash before the next completion still executes that disk operation. False
    /// if that is not possible.
    fn decide_crash(&mut self, _node: NodeId, _executed: bool) -> bool {
        false
    }

    /// Changes the rate of a clock. The rate survives restarts.
    fn set_clock_rate(
        &mut self,
        node: NodeId,
        rate_ppm: u32,
        observer: &mut impl Observer<P>,
    ) -> bool;

    /// Moves a running node's clock forward.
    fn shift_clock(&mut self, node: NodeId, by_ns: u64, observer: &mut impl Observer<P>) -> bool;

    /// Sets an offset that is added to the first clock time at each later start.
    fn set_clock_offset(
        &mut self,
        node: NodeId,
        offset_ns: u64,
        observer: &mut impl Observer<P>,
    ) -> bool;

    /// Sends a client's request to a node. Answers come back as [`Step::Reply`]: none, one, or
    /// several.
    fn request(
        &mut self,
        client: ClientId,
        handle: RequestHandle,
        to: NodeId,
        request: P::Request,
        observer: &mut impl Observer<P>,
    ) -> bool;

    /// Passes a client's request to the driver's client of the whole cluster, which asks one node
    /// after the other. One [`Step::Reply`] brings the outcome: an answer, a refusal if the request
    /// had no effect, or that its effect is unknown. An arena without the driver does nothing.
    fn request_of_cluster(
        &mut self,
        _client: ClientId,
        _handle: RequestHandle,
        _request: P::Request,
        _patience_ns: u64,
        _observer: &mut impl Observer<P>,
    ) -> bool {
        false
    }

    /// Requests [`Step::External`] at a time, or at once if that time has passed.
    fn wake_at(&mut self, at_ns: u64, token: u64, observer: &mut impl Observer<P>);
}

impl<P: Process, A: Arena<P>> Nodes<P> for A {
    fn each_node(&self, look: &mut dyn FnMut(NodeLook<'_, P>)) {
        for node in self.node_ids() {
            let (status, local) = (self.status(node).unwrap_or(Status::Down), self.local_now(node));
            let seen = self.with_process(node, |process| {
                look(NodeLook::new(node, status, local, Some(process)))
            });
            if seen.is_none() {
                look(NodeLook::new(node, status, local, None));
            }
        }
    }
}
