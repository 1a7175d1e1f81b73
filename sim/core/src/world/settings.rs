//! The initial settings of a world, and small types for clients, requests, steps and counters.
//!
//! Not here: changes while it runs (`control`).

use squall_raft::types::NodeId;

use crate::disk::DiskWeather;
use crate::network::LinkWeather;

/// The initial weather, and the number of clients.
///
/// ```
/// # use squall_core as squall_sim;
/// use squall_sim::disk::DiskWeather;
/// use squall_sim::network::LinkWeather;
/// use squall_sim::world::Settings;
///
/// let settings = Settings {
///     links: LinkWeather::calm(1_000_000, 10_000_000),
///     client_links: LinkWeather::calm(500_000, 2_000_000),
///     disks: DiskWeather::fixed(10_000, 50_000, 1_000_000),
///     clients: 4,
/// };
/// assert_eq!(settings.clients, 4);
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The conditions of every link between nodes.
    pub links: LinkWeather,
    /// The conditions of every link between a client and a node.
    pub client_links: LinkWeather,
    /// The conditions of every disk.
    pub disks: DiskWeather,
    /// The number of clients. They are numbered from 0.
    pub clients: u32,
}

/// The id of a client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClientId(pub u32);

/// A client's handle for its request. The world returns it unchanged and does not interpret it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestHandle(pub u64);

/// The result of one step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step<Reply> {
    /// No event is left.
    Idle,
    /// An event inside the world.
    Internal,
    /// A wake-up that [`World::wake_at`](super::World::wake_at) requested.
    External {
        /// The caller's token.
        token: u64,
    },
    /// A disk operation with a breakpoint is about to complete and has had no effect yet. See
    /// [`World::break_before_disk_op`](super::World::break_before_disk_op).
    AtDiskOp {
        /// The node that owns the disk.
        node: NodeId,
        /// The number of the operation in the current boot, counted from 1.
        nth: u64,
    },
    /// A client received an answer. It may not be the first answer to this request.
    Reply {
        /// The client that sent the request.
        client: ClientId,
        /// The client's handle for the request.
        handle: RequestHandle,
        /// The node that answered.
        from: NodeId,
        /// The answer.
        reply: Reply,
    },
}

/// The state of a node's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// There is no process: it was never started, was killed, halted or lost its power.
    Down,
    /// The process runs.
    Up,
    /// The process is paused. Its clock and its disk continue.
    Paused,
}

/// Counts of events since the start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Messages that nodes sent.
    pub messages: u64,
    /// Messages and copies that a process received.
    pub delivered: u64,
    /// Messages between nodes that were lost on the way.
    pub lost: u64,
    /// Messages between nodes that got a second copy.
    pub duplicated: u64,
    /// Messages between nodes that were reordered.
    pub reordered: u64,
    /// Messages between nodes that a cut dropped, when sent or on arrival.
    pub cut: u64,
    /// Messages and copies between nodes that were lost in a connection reset.
    pub reset: u64,
    /// Messages between nodes that had no running receiver.
    pub undeliverable: u64,
    /// Requests that clients sent.
    pub requests: u64,
    /// Replies that reached clients.
    pub replies: u64,
    /// Disk operations that completed.
    pub disk_ops: u64,
    /// Syncs among them that succeeded.
    pub syncs: u64,
    /// Timers that fired.
    pub timers: u64,
    /// Unsynced bytes that power losses destroyed.
    pub lost_bytes: u64,
}
