//! A plan: everything that a scenario and a seed decide before a run.
//!
//! A run follows its plan, and a recorded seed contains it. A plan can be edited: removing a fault
//! or an operation leaves all others unchanged, because each owner drew from its own stream.
//! Not here: the fates of messages and disk operations (drawn during the run), and targets
//! (resolved when a fault begins). Read next: [`draw`], then `text`.

pub mod draw;
mod export;
#[doc(hidden)]
pub mod short;
#[doc(hidden)]
pub mod text;
pub mod validate;
mod value;
mod workload;
#[doc(hidden)]
pub mod written;

use serde::{Deserialize, Serialize};
use squall_raft::hash_encoding::Sink as _;

pub use self::value::Value;
use crate::entropy::v1::Fold;
pub use crate::scenario::engine::{DrawnEngine as Engine, DrawnLimits as Limits};
use crate::scenario::{Event, Expect, Mark, Nanos, Range, Target, What, Whose, given};

/// All decisions that a seed makes before a run begins.
///
/// ```
/// # use squall_language as squall_sim;
/// use squall_sim::plan::Plan;
/// use squall_sim::scenario::Scenario;
///
/// let scenario = Scenario::parse(
///     "calm.ron", r#"Scenario(nodes: (3, 5), safety: "5s", clients: [Kv(count: 4)])"#
/// ).unwrap();
/// let plan = Plan::draw("calm", &scenario, 7);
/// assert_eq!(plan, Plan::draw("calm", &scenario, 7));
/// assert_eq!(plan, Plan::from_ron("plan.ron", &plan.to_ron()).unwrap());
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    /// The name of the scenario.
    pub scenario: String,
    /// The seed of this plan and of all draws during the run.
    pub seed: u64,
    /// The number of nodes. They are numbered from 1.
    pub nodes: u64,
    /// Length of the phase in which faults happen.
    pub safety: Nanos,
    /// The time limit for the recovery after everything was healed, in multiples of the longest
    /// election timeout.
    pub settle_election_timeouts: u64,
    /// Timings and limits of the engine.
    pub engine: Engine,
    /// Each node's priority in elections; empty if all have the highest.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub priorities: Vec<u64>,
    /// The conditions of all links.
    pub network: Network,
    /// The conditions of all disks.
    pub disk: Disk,
    /// Clocks with an offset or a wrong rate, by node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub clocks: Vec<Clock>,
    /// The faults of the run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<Fault>,
    /// The clients and their operations.
    pub clients: Vec<Client>,
    /// The marks that a campaign must reach at least once.
    #[serde(default)]
    pub sometimes: Vec<Mark>,
    /// The marks that the run may not reach.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub never: Vec<Mark>,
    /// The expected end of the run.
    #[serde(default)]
    pub expect: Expect,
}

/// The conditions of all links; each message draws from the ranges.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Network {
    /// The latency of a message.
    pub latency: Range<Nanos>,
    /// Lost messages per million.
    pub loss_ppm: u32,
    /// Duplicated messages per million.
    pub duplicate_ppm: u32,
    /// Messages per million that are held back, so that later ones overtake them.
    pub reorder_ppm: u32,
    /// The extra delay of these messages and of duplicates.
    pub reorder_delay: Range<Nanos>,
}

/// The conditions of all disks; each operation draws from the ranges.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Disk {
    /// The duration of a write into the page cache.
    pub write: Range<Nanos>,
    /// The duration of a sync.
    pub fsync: Range<Nanos>,
    /// Slow operations per million; they take the time `slow` instead. Older plans lack this field
    /// and had no slow operations.
    #[serde(default, skip_serializing_if = "is_none")]
    pub slow_ppm: u32,
    /// The duration of a slow operation.
    #[serde(default = "slow", skip_serializing_if = "is_usual")]
    pub slow: Range<Nanos>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde calls it so")]
const fn is_none(ppm: &u32) -> bool {
    *ppm == 0
}

/// The default for recorded plans without this field. It never changes, even if scenarios get
/// another default.
const fn slow() -> Range<Nanos> {
    Range { low: Nanos::ms(10), high: Nanos::ms(100) }
}

fn is_usual(span: &Range<Nanos>) -> bool {
    *span == slow()
}

/// A clock that has an offset or a wrong rate from the start.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Clock {
    /// The node that has the clock. A plan has one entry per node and never `All`.
    pub who: Whose,
    /// The time by which it is ahead at the start.
    pub offset: Nanos,
    /// Its rate; 1,000,000 is true time.
    pub rate_ppm: u32,
}

impl Clock {
    /// The node that has the clock. `None` only in a plan that was not validated.
    #[must_use]
    pub const fn node(&self) -> Option<u64> {
        match self.who {
            Whose::Node(node) => Some(node),
            Whose::All => None,
        }
    }
}

/// One occurrence of a fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fault {
    /// The name of this occurrence. The draws at its beginning depend on the name and not on the
    /// place in the list.
    pub id: String,
    /// When it begins.
    pub when: When,
    /// When it ends.
    #[serde(default)]
    pub ends: Ends,
    /// True if the fault may cause damage that no cluster survives.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub outside_atlas: bool,
    /// The effect. Its ranges are already drawn, except those from which each message, sync or turn
    /// of a flapping link draws.
    pub what: What,
}

impl Fault {
    /// The number of the stream that resolves its targets.
    #[must_use]
    pub fn key(&self) -> u64 {
        let mut fold = Fold::new();
        fold.bytes(self.id.as_bytes());
        fold.value()
    }
}

/// When a planned fault begins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum When {
    /// At this time of the safety phase.
    At(Nanos),
    /// At the `nth` occurrence of an event.
    On {
        /// The counted event.
        event: Event,
        /// The nodes at which it counts, by their role at that moment.
        who: Target,
        /// The number of the occurrence, counted over all these nodes.
        nth: u64,
        /// Counting starts at this time of the safety phase.
        #[serde(default)]
        after: Nanos,
        /// The delay between the event and the fault.
        #[serde(default)]
        plus: Nanos,
    },
    /// Right before the `nth` disk operation of a boot completes.
    DiskOp {
        /// The nodes that own the disk, by their role at that moment.
        who: Target,
        /// The number of the operation, counted from 1 at each boot.
        nth: u64,
        /// Operations before this time of the safety phase do not count.
        #[serde(default)]
        after: Nanos,
        /// True if the operation is still executed when the fault ends the process; drawn if
        /// absent.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
        executed: Option<bool>,
    },
}

/// When a planned fault ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Ends {
    /// With the safety phase.
    #[default]
    WithPhase,
    /// This long after its beginning, but no later than the phase.
    After(Nanos),
    /// At this time of the safety phase. A fault that would begin later never begins.
    At(Nanos),
    /// Never. The fault stays when everything else is healed, except inside the healthy quorum,
    /// which is healed completely.
    Never,
}

/// A client and all its operations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Client {
    /// Its number, which also selects its random stream.
    pub id: u64,
    /// The moment from which each think time counts.
    pub pace: Pace,
    /// The time that it waits for an answer before it tries again.
    pub timeout: Nanos,
    /// The number of retries with the same id. After them the client gives up, and the outcome is
    /// unknown.
    pub retries: u64,
    /// The operations in order. The client stops early if the phase ends.
    pub operations: Vec<Operation>,
}

/// The moment from which a think time counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Pace {
    /// The outcome of the previous operation (closed loop).
    AfterOutcome,
    /// The due time of the previous operation (a fixed rate). An operation that is due during
    /// another one follows it at once.
    AfterDue,
    /// The outcome of an earlier operation. Up to this many operations are in flight at a time, all
    /// in one session.
    Window(u64),
}

/// One operation of a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Operation {
    /// The think time before the request.
    pub think: Nanos,
    /// The key. Keys are numbered from 1.
    pub key: u64,
    /// The operation on the store.
    pub op: Op,
    /// If present, the request is sent again this long after its answer.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
    pub late_duplicate: Option<Nanos>,
}

/// An operation on the store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Op {
    /// A linearizable read.
    Get,
    /// A write.
    Put(Value),
    /// A write that appends to the present value.
    Append(Value),
    /// A write if the present value is the expected one.
    Cas {
        /// The expected value.
        expected: Expected,
        /// The new value.
        new: Value,
    },
    /// A removal.
    Delete,
}

/// The expected value of a compare-and-set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Expected {
    /// The value that this client last read or wrote at the key; no value if it did neither.
    LastSeen,
    /// No value.
    Absent,
    /// This value.
    Value(Value),
}
