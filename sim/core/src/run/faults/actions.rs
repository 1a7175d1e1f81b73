//! The outputs of faults: actions on the arena, and alarms that call the faults back.
//!
//! Plain values only. Not here: the decisions ([`crate::run::faults`]), and carrying them out
//! (`run::phases::safety`).

use crate::disk::DiskFault;
use crate::network::{LinkFaults, Trap};
use crate::plan::Network;
use crate::scenario::{Nanos, Range};

/// An action on the arena.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// End the process; the page cache survives.
    Kill(u64),
    /// Cut the power.
    PowerLoss(u64),
    /// Start the process again.
    Start(u64),
    /// Stop the process for a while.
    Pause(u64),
    /// Let a paused process continue.
    Resume(u64),
    /// Add one cut to a directed link. Cuts are counted.
    Cut {
        /// The sender.
        from: u64,
        /// The receiver.
        to: u64,
    },
    /// Remove one cut from a directed link.
    Mend {
        /// The sender.
        from: u64,
        /// The receiver.
        to: u64,
    },
    /// Reset the connections between two nodes.
    Reset {
        /// One end.
        one: u64,
        /// The other.
        other: u64,
    },
    /// Set the conditions of a directed link.
    LinkWeather {
        /// The sender.
        from: u64,
        /// The receiver.
        to: u64,
        /// The new conditions.
        weather: Network,
    },
    /// Set the faults of a directed link that its conditions cannot express.
    LinkFaults {
        /// The sender.
        from: u64,
        /// The receiver.
        to: u64,
        /// The new faults.
        faults: LinkFaults,
    },
    /// Let a fate wait on a directed link for its message.
    Trap {
        /// The sender.
        from: u64,
        /// The receiver.
        to: u64,
        /// The message and its fate.
        trap: Trap,
    },
    /// Set the duration of syncs on a disk, or stall the disk.
    Disk {
        /// The node that owns the disk.
        node: u64,
        /// The duration of a sync.
        fsync: Range<Nanos>,
        /// Set if no operation completes.
        stalled: bool,
    },
    /// Set the rate of a clock.
    ClockRate {
        /// The node that owns the clock.
        node: u64,
        /// The rate; 1,000,000 is true time.
        rate_ppm: u32,
    },
    /// Move a clock forward.
    ClockJump {
        /// The node that owns the clock.
        node: u64,
        /// The length of the jump.
        by_ns: u64,
    },
    /// Tell a node to campaign.
    #[deprecated(note = "faults output `Action::Order`")]
    Campaign(u64),
    /// Ask the leader to transfer leadership to a node.
    #[deprecated(note = "faults output `Action::Order`")]
    HandOver(u64),
    /// Ask the leader to change the place of some nodes.
    #[deprecated(note = "faults output `Action::Order`")]
    Members {
        /// The nodes.
        nodes: Vec<u64>,
        /// The key for the draw of their new places.
        key: u64,
    },
    /// Ask the leader to give nodes a certain place.
    #[deprecated(note = "faults output `Action::Order`")]
    Change {
        /// It gets a vote.
        voter: Option<u64>,
        /// It gets only the log.
        learner: Option<u64>,
        /// It is no longer a member.
        without: Option<u64>,
    },
    /// Tell a node to take a snapshot.
    #[deprecated(note = "faults output `Action::Order`")]
    Snapshot(u64),
    /// Give a node whose disk was wiped a new incarnation, before it starts again.
    Renew(u64),
    /// Inject a fault into a disk, if the atlas allows it.
    Inflict {
        /// The node that owns the disk.
        node: u64,
        /// The fault's place in the plan.
        fault: u32,
        /// The disk fault.
        what: DiskFault,
        /// Set if the atlas is not asked.
        outside_atlas: bool,
    },
    /// Flip bits of a disk in a place that is looked up in the log that is there, if the atlas
    /// allows it.
    Rot {
        /// The node that owns the disk.
        node: u64,
        /// The fault's place in the plan.
        fault: u32,
        /// The key for the draws of this fault.
        key: u64,
        /// The number of bits.
        bits: u64,
        /// The place.
        place: RotPlace,
        /// Set if the atlas is not asked.
        outside_atlas: bool,
    },
    /// End an injected fault.
    Relieve {
        /// The node that owns the disk.
        node: u64,
        /// The fault's place in the plan.
        fault: u32,
    },
    /// Decide the fate of the disk operation that is about to complete, in case the node crashes
    /// now.
    DecideCrash {
        /// The node that owns the disk.
        node: u64,
        /// Set if the operation was carried out before the crash.
        executed: bool,
    },
    /// Let the next start of a node meet an operator error, if the atlas allows it then.
    Slip {
        /// The node.
        node: u64,
        /// The fault's place in the plan.
        fault: u32,
        /// The operator error.
        slip: Slip,
    },
    /// Give an operator's request.
    Order {
        /// The fault's place in the plan.
        fault: u32,
        /// The node that gets it; each node that leads if there is none.
        to: Option<u64>,
        /// The admin request.
        order: Order,
    },
    /// Begin or end a step in the life of a deployment.
    Life {
        /// The fault's place in the plan.
        fault: u32,
        /// The machines that it hits.
        nodes: Vec<u64>,
        /// False at the end of a fault that lasts.
        begins: bool,
    },
}

/// A place in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RotPlace {
    /// A segment, counted from the newest one, which is 1.
    Segment(u64),
    /// The payload of the entry with this index.
    Entry(u64),
}

/// A change to the folder or the settings of a node that is down.
#[doc(alias = "OperatorError")]
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Slip {
    /// The last batch of the log is lost.
    LostTail,
    /// The folder is replaced by a copy of this age.
    Backup(Nanos),
    /// The folder is emptied, and the settings let a log begin there.
    EmptyFolder,
    /// A clone of this age replaces the machine.
    Clone(Nanos),
    /// The original replaces its clone.
    Original,
    /// The settings name these voters as the first members.
    FirstMembers(Vec<u64>),
}

/// An operator's request.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Order {
    /// Campaign.
    Campaign,
    /// Take a snapshot.
    Snapshot,
    /// Transfer leadership to this node, or to any other one if it gets the admin request itself.
    HandOver(u64),
    /// Change the place of some nodes.
    Members {
        /// The nodes.
        nodes: Vec<u64>,
        /// The key for the draw of their new places.
        key: u64,
    },
    /// Give nodes a certain place.
    Change {
        /// They get a vote.
        voters: Vec<u64>,
        /// They get only the log.
        learners: Vec<u64>,
        /// They are no longer members.
        without: Vec<u64>,
    },
}

/// A request for a call at a later time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Alarm {
    /// The virtual time of the call.
    pub at_ns: u64,
    /// The reason for the call.
    pub what: AlarmKind,
}

/// The reason for an alarm. The number is the fault's place in the plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AlarmKind {
    /// The fault begins.
    Begin(u32),
    /// The fault ends.
    End(u32),
    /// A flapping cut begins or ends.
    Flap(u32),
}

/// The result of a call.
#[derive(Clone, Debug, Default)]
pub struct Outputs {
    /// Actions to carry out now, in this order.
    pub actions: Vec<Action>,
    /// Alarms to set.
    pub alarms: Vec<Alarm>,
    /// Faults that took effect, by their place in the plan, with the nodes that they hit.
    pub began: Vec<(u32, Vec<u64>)>,
}
