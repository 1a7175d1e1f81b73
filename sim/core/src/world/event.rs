//! The events of a world, typed and borrowed, and the trait for their observers.
//!
//! The trace hash covers every event (`encode`). Everything that happens must therefore be an
//! event.
//!
//! Not here: text for people. Read next: [`super::World`].

use squall_raft::process::{Boot, DiskError, DiskOp, DiskReply, OpId, Process, RequestId};
use squall_raft::types::{LocalTime, NodeId};

use super::look::Nodes;
use super::settings::{ClientId, RequestHandle};
use crate::disk::{Crash, Disk, DiskAnomaly, DiskFault, DiskWeather, FaultOutcome, PowerLoss};
use crate::network::{Fate, LinkWeather};

/// Receives the events of a world. It cannot change the run: the hash is the same with any
/// observer.
///
/// The unit type ignores all events.
pub trait Observer<P: Process> {
    /// Receives an event, its virtual time and its number (counted from 1 over the whole run).
    fn event(&mut self, at_ns: u64, number: u64, event: WorldEvent<'_, P>);

    /// Receives a look at all nodes, with the virtual time and the number of the last event. A
    /// [`Run`](crate::run::Run) calls this at its start and after each step.
    fn stepped(&mut self, _at_ns: u64, _number: u64, _nodes: &dyn Nodes<P>) {}

    /// Returns whether [`Self::event`] does anything. A [`Run`](crate::run::Run) may leave the
    /// calls out if not.
    fn wants_events(&self) -> bool {
        true
    }
}

impl<P: Process> Observer<P> for () {
    #[inline]
    fn event(&mut self, _at_ns: u64, _number: u64, _event: WorldEvent<'_, P>) {}

    fn wants_events(&self) -> bool {
        false
    }
}

/// The reason why a message, a request or a reply was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DropReason {
    /// The link was cut at the time of arrival.
    Cut,
    /// The receiver was not running.
    Down,
    /// There is no such node.
    NoSuchNode,
    /// The connection was reset during the transfer.
    Reset,
}

/// An event in a world.
pub enum WorldEvent<'a, P: Process> {
    /// A node sent a message.
    Sent {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// The message.
        message: &'a P::Message,
        /// The fate that was drawn for it.
        fate: Fate,
        /// The time of arrival, if it arrives.
        due_ns: u64,
    },
    /// A process receives a message.
    Delivered {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// The message.
        message: &'a P::Message,
        /// The number of the `Sent` event.
        sent: u64,
        /// True for the second copy of a duplicated message.
        copy: bool,
    },
    /// A message was dropped.
    Dropped {
        /// The sender.
        from: NodeId,
        /// The intended receiver.
        to: NodeId,
        /// The message.
        message: &'a P::Message,
        /// The number of the `Sent` event.
        sent: u64,
        /// The reason.
        why: DropReason,
    },
    /// An input arrived at a node and waits there, because the node is paused or older inputs wait.
    Held {
        /// The node.
        node: NodeId,
        /// The number of waiting inputs.
        waiting: u64,
    },
    /// A process issued a disk operation.
    DiskStarted {
        /// The node.
        node: NodeId,
        /// The process's id for the operation.
        op: OpId,
        /// The operation.
        what: &'a DiskOp,
    },
    /// A disk operation took effect. The process learns of it at once, unless its inputs wait.
    DiskDone {
        /// The node.
        node: NodeId,
        /// The process's id for the operation.
        op: OpId,
        /// The operation. The bytes of a write may be missing, because they moved to the disk;
        /// [`Self::DiskStarted`] has them.
        what: &'a DiskOp,
        /// The result.
        result: &'a Result<DiskReply, DiskError>,
        /// The disk. A sync may have changed its promised files.
        disk: &'a Disk,
    },
    /// A fault affected the disk operation that completes next.
    DiskTouched {
        /// The node.
        node: NodeId,
        /// The process's id for the operation.
        op: OpId,
        /// The anomaly.
        touch: DiskAnomaly,
    },
    /// A disk fault was injected or suppressed.
    DiskFaulted {
        /// The node.
        node: NodeId,
        /// The fault's number.
        id: u32,
        /// The fault.
        fault: DiskFault,
        /// The outcome.
        dealt: FaultOutcome,
        /// The disk as it is now.
        disk: &'a Disk,
    },
    /// A disk fault was cleared.
    DiskRelieved {
        /// The node.
        node: NodeId,
        /// The fault's number.
        id: u32,
    },
    /// A client sent a request.
    Requested {
        /// The client.
        client: ClientId,
        /// The client's handle for the request.
        handle: RequestHandle,
        /// The node that the client asks.
        to: NodeId,
        /// The request.
        request: &'a P::Request,
        /// The fate that was drawn for it.
        fate: Fate,
        /// The time of arrival, if it arrives.
        due_ns: u64,
    },
    /// A process receives a request.
    RequestDelivered {
        /// The client.
        client: ClientId,
        /// The client's handle for the request.
        handle: RequestHandle,
        /// The node that receives the request.
        to: NodeId,
        /// The request.
        request: &'a P::Request,
        /// The id under which the process answers the request.
        id: RequestId,
        /// The number of the `Requested` event.
        sent: u64,
        /// True for the second copy of a duplicated request.
        copy: bool,
    },
    /// A request was dropped.
    RequestDropped {
        /// The client.
        client: ClientId,
        /// The client's handle for the request.
        handle: RequestHandle,
        /// The intended receiver.
        to: NodeId,
        /// The number of the `Requested` event.
        sent: u64,
        /// The reason.
        why: DropReason,
    },
    /// A process answered a request.
    Replied {
        /// The client.
        client: ClientId,
        /// The client's handle for the request.
        handle: RequestHandle,
        /// The node that answers.
        from: NodeId,
        /// The answer.
        reply: &'a P::Reply,
        /// The fate that was drawn for it.
        fate: Fate,
        /// The time of arrival, if it arrives.
        due_ns: u64,
    },
    /// A process answered a request that it never received or has already answered.
    RepliedToNobody {
        /// The node that answers.
        from: NodeId,
        /// The request id in the answer.
        id: RequestId,
        /// The answer.
        reply: &'a P::Reply,
    },
    /// A client receives an answer.
    ReplyDelivered {
        /// The client.
        client: ClientId,
        /// The client's handle for the request.
        handle: RequestHandle,
        /// The node that answered.
        from: NodeId,
        /// The answer.
        reply: &'a P::Reply,
        /// The number of the `Replied` event.
        sent: u64,
        /// True for the second copy of a duplicated answer.
        copy: bool,
    },
    /// An answer was dropped on arrival, because the link was cut.
    ReplyDropped {
        /// The client.
        client: ClientId,
        /// The client's handle for the request.
        handle: RequestHandle,
        /// The node that answered.
        from: NodeId,
        /// The number of the `Replied` event.
        sent: u64,
    },
    /// A process reported an observation about itself.
    Observed {
        /// The node.
        node: NodeId,
        /// The observation.
        observation: &'a P::Observation,
    },
    /// A process was woken at its deadline.
    TimerFired {
        /// The node.
        node: NodeId,
        /// The time on its clock.
        local: LocalTime,
    },
    /// A process starts.
    Booted {
        /// The node.
        node: NodeId,
        /// The number, start time and entropy of the boot.
        boot: Boot,
    },
    /// A process was killed. The page cache survives.
    Killed {
        /// The node.
        node: NodeId,
        /// The fate of its disk operations in flight. Executed ones may have changed the promised
        /// files.
        crash: Crash,
        /// The disk as it is now.
        disk: &'a Disk,
    },
    /// A node lost its power.
    PowerLost {
        /// The node.
        node: NodeId,
        /// The fate of the disk operations in flight.
        crash: Crash,
        /// The fate of all unsynced changes.
        loss: &'a PowerLoss,
        /// The disk as it is now.
        disk: &'a Disk,
    },
    /// A process halted itself.
    Halted {
        /// The node.
        node: NodeId,
        /// Its reason.
        reason: &'static str,
        /// The fate of its disk operations in flight. Executed ones may have changed the promised
        /// files.
        crash: Crash,
        /// The disk as it is now.
        disk: &'a Disk,
    },
    /// A process was paused.
    Paused {
        /// The node.
        node: NodeId,
    },
    /// A paused process resumed.
    Resumed {
        /// The node.
        node: NodeId,
        /// The number of inputs that waited for it.
        waiting: u64,
    },
    /// A cut was added to a directed link, or removed from it.
    CutChanged {
        /// The sending end.
        from: NodeId,
        /// The receiving end.
        to: NodeId,
        /// The number of cuts that are now active on the link.
        cuts: u32,
    },
    /// A cut was added to both links between a client and a node, or removed from them.
    ClientCutChanged {
        /// The client.
        client: ClientId,
        /// The node.
        node: NodeId,
        /// The number of cuts that are now active on these links.
        cuts: u32,
    },
    /// The connections between two nodes were reset. Messages in flight between them are lost.
    ConnectionReset {
        /// One end.
        one: NodeId,
        /// The other.
        other: NodeId,
        /// The number of messages and copies in flight. In the arena `madsim` it is the number of
        /// closed connection ends.
        in_flight: u64,
    },
    /// The conditions of a directed link changed, or its [faults](crate::network::LinkFaults).
    /// Later events show their effects.
    LinkWeatherSet {
        /// The sending end.
        from: NodeId,
        /// The receiving end.
        to: NodeId,
        /// The new weather.
        weather: LinkWeather,
    },
    /// The conditions of all links of a client changed.
    ClientWeatherSet {
        /// The client.
        client: ClientId,
        /// The new weather.
        weather: LinkWeather,
    },
    /// A disk's weather changed.
    DiskWeatherSet {
        /// The node.
        node: NodeId,
        /// The new weather.
        weather: DiskWeather,
    },
    /// A node has another configuration from its next start on. Its later events show the effect.
    Reconfigured {
        /// The node.
        node: NodeId,
    },
    /// The rate of a clock changed.
    ClockRateSet {
        /// The node.
        node: NodeId,
        /// Local nanoseconds per million world nanoseconds.
        rate_ppm: u32,
    },
    /// A clock jumped forward.
    ClockShifted {
        /// The node.
        node: NodeId,
        /// The length of the jump.
        by_ns: u64,
    },
    /// The offset of a clock changed. It applies from the next boot on.
    ClockOffsetSet {
        /// The node.
        node: NodeId,
        /// The offset that is added to the clock's start time at each boot.
        offset_ns: u64,
    },
    /// The caller requested a wake-up.
    WakeSet {
        /// The time of the wake-up.
        at_ns: u64,
        /// The caller's token.
        token: u64,
    },
    /// The caller was woken.
    Woken {
        /// The caller's token.
        token: u64,
    },
}

// Derived impls would require `P: Copy`, although an event holds no `P`.
impl<P: Process> Copy for WorldEvent<'_, P> {}

impl<P: Process> Clone for WorldEvent<'_, P> {
    fn clone(&self) -> Self {
        *self
    }
}
