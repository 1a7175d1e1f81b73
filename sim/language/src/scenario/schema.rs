//! The format of a scenario file: one struct per section.
//!
//! The guide `sim/docs/scenarios.md` and its two sequels document the same fields with examples. A
//! test compares them.
//! Not here: rules for values ([`super::validate`]), and drawing values for a seed
//! ([`crate::plan`]).

use serde::{Deserialize, Serialize};

use super::choices::Choices;
pub use super::engine::{Engine, Limits};
use super::fault::{What, When};
use super::marks::Mark;
use super::nanos::Nanos;
use super::property::Property;
use super::range::{Range, given};
use crate::plan::Client;
use crate::plan::short::{read_clients, write_clients};

/// A cluster, its clients and its faults.
///
/// ```
/// # use squall_language as squall_sim;
/// use squall_sim::scenario::Scenario;
///
/// let scenario = Scenario::parse(
///     "calm.ron", r#"Scenario(nodes: 3, safety: "5s", clients: [Kv(count: 4)])"#
/// ).unwrap();
/// assert_eq!(scenario.nodes.high, 3);
/// let error =
///     Scenario::parse("calm.ron", r#"Scenario(nodes: 3, safety: "5", clients: [])"#).unwrap_err();
/// assert!(
///     error.to_string()
///         .starts_with("calm.ron:1:28: found `\"5\"`, expected a duration with a unit")
/// );
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// The number of nodes.
    pub nodes: Range<u64>,
    /// The length of the safety phase, in which faults happen.
    pub safety: Nanos,
    /// The time limit for the recovery after everything was healed, in longest election timeouts.
    #[serde(default = "settle_default")]
    pub settle_election_timeouts: u64,
    /// Timings, elections and limits of the engine.
    #[serde(default)]
    pub engine: Engine,
    /// Groups of clients.
    pub clients: Vec<Kv>,
    /// The conditions of all links: latency, loss, duplicates and reordering.
    #[serde(default)]
    pub network: Network,
    /// The conditions of all disks: latencies.
    #[serde(default)]
    pub disk: Disk,
    /// Clocks with an offset or a wrong rate.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub clocks: Vec<Clock>,
    /// The faults of the safety phase.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<Fault>,
    /// True if seeds prefer extreme values and leave out whole kinds of faults.
    #[serde(default)]
    pub swarm: bool,
    /// The marks that a campaign must reach at least once.
    #[serde(default)]
    pub sometimes: Vec<Mark>,
    /// The marks that no run may reach.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub never: Vec<Mark>,
    /// The expected end of the runs.
    #[serde(default)]
    pub expect: Expect,
}

impl Scenario {
    /// The clients, if the file spells out their operations.
    #[doc(hidden)]
    pub fn script(&self) -> Option<&[Client]> {
        self.clients.iter().find_map(|group| {
            if let Load::Script(clients) = &group.load { Some(&**clients) } else { None }
        })
    }
}

const fn settle_default() -> u64 {
    40
}

/// A group of clients of the key-value store. RON accepts its name in front: `Kv(count: 4)`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Kv {
    /// The number of clients.
    pub count: Range<u64>,
    /// The number of keys that they share. Keys are numbered, and all groups share them.
    pub keys: Range<u64>,
    /// The request rate of each client.
    pub load: Load,
    /// The shares of the operations, as weights.
    pub mix: Mix,
    /// The size of a written value.
    pub value_bytes: Range<u64>,
    /// Writes per million whose value is empty. A state machine must tell it from an absent one.
    pub empty_ppm: Range<u32>,
    /// Writes per million that are too long for `command_bytes_max`. They must be refused without
    /// an effect.
    pub overlong_ppm: Range<u32>,
    /// The time after which a client without an answer tries again.
    pub timeout: Range<Nanos>,
    /// The number of retries with the same id. After them the client gives up, and the outcome is
    /// unknown.
    pub retries: u64,
    /// Answered requests per million that are sent once more, later.
    pub late_duplicates_ppm: Range<u32>,
    /// The delay of these duplicates.
    pub late_duplicate_delay: Range<Nanos>,
}

impl Default for Kv {
    fn default() -> Self {
        Self {
            count: Range::fixed(4),
            keys: Range::fixed(2),
            load: Load::default(),
            mix: Mix::default(),
            value_bytes: Range { low: 8, high: 16 },
            empty_ppm: Range::fixed(0),
            overlong_ppm: Range::fixed(0),
            timeout: Range::fixed(Nanos::ms(400)),
            retries: 20,
            late_duplicates_ppm: Range::fixed(0),
            late_duplicate_delay: Range { low: Nanos::ms(100), high: Nanos::ms(2_000) },
        }
    }
}

/// The request rate of a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub enum Load {
    /// The next request follows the outcome of the last one (closed loop).
    Closed {
        /// The time between the two.
        think: Range<Nanos>,
    },
    /// Requests follow each other at a fixed rate, regardless of their outcomes.
    Rate {
        /// The requests per second of each client.
        per_second: Range<u64>,
    },
    /// Several requests of a session are in flight at a time. Each one follows the outcome of an
    /// earlier one.
    Window {
        /// The maximum number of requests at a time.
        size: Range<u64>,
        /// The time between an outcome and the next request.
        think: Range<Nanos>,
    },
    /// Exactly these clients and operations, as a record has them. The group must be the only one,
    /// and have no other field.
    Script(
        #[serde(serialize_with = "write_clients", deserialize_with = "read_clients")] Vec<Client>,
    ),
}

impl Default for Load {
    fn default() -> Self {
        Self::Closed { think: Range { low: Nanos::ms(2), high: Nanos::ms(20) } }
    }
}

/// The shares of the operations, as weights.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Mix {
    /// Linearizable reads.
    #[serde(default)]
    pub get: u64,
    /// Writes.
    #[serde(default)]
    pub put: u64,
    /// Writes that append to the present value.
    #[serde(default)]
    pub append: u64,
    /// Compare and set.
    #[serde(default)]
    pub cas: u64,
    /// Removals.
    #[serde(default)]
    pub delete: u64,
}

impl Default for Mix {
    fn default() -> Self {
        Self { get: 4, put: 3, append: 1, cas: 1, delete: 1 }
    }
}

impl Mix {
    /// The sum of the weights; saturates.
    #[must_use]
    pub fn total(&self) -> u64 {
        [self.put, self.append, self.cas, self.delete]
            .into_iter()
            .fold(self.get, u64::saturating_add)
    }
}

/// The conditions of all links. Each message draws its own fate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Network {
    /// The latency of a message.
    pub latency: Range<Nanos>,
    /// Lost messages per million.
    pub loss_ppm: Range<u32>,
    /// Duplicated messages per million.
    pub duplicate_ppm: Range<u32>,
    /// Messages per million that are held back, so that later ones overtake them.
    pub reorder_ppm: Range<u32>,
    /// The extra delay of these messages and of duplicates.
    pub reorder_delay: Range<Nanos>,
}

impl Default for Network {
    fn default() -> Self {
        Self {
            latency: Range { low: Nanos::ms(1), high: Nanos::ms(10) },
            loss_ppm: Range::fixed(0),
            duplicate_ppm: Range::fixed(0),
            reorder_ppm: Range::fixed(0),
            reorder_delay: Range { low: Nanos::ms(10), high: Nanos::ms(400) },
        }
    }
}

/// The conditions of all disks. Each operation draws its own latency.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Disk {
    /// The duration of a write into the page cache.
    pub write: Range<Nanos>,
    /// The duration of a sync.
    pub fsync: Range<Nanos>,
    /// Slow operations per million; they take the time `slow` instead.
    pub slow_ppm: Range<u32>,
    /// The duration of a slow operation.
    pub slow: Range<Nanos>,
    /// All `OneOf(..)` choices of the file. They are stored here because existing code constructs
    /// the other structs with all their fields.
    #[serde(skip)]
    pub choices: Choices,
}

impl Default for Disk {
    fn default() -> Self {
        Self {
            write: Range { low: Nanos::us(5), high: Nanos::us(50) },
            fsync: Range { low: Nanos::us(300), high: Nanos::ms(2) },
            slow_ppm: Range::fixed(0),
            slow: Range { low: Nanos::ms(10), high: Nanos::ms(100) },
            choices: Choices::default(),
        }
    }
}

/// The owner of a clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Whose {
    /// The node with this number, counted from 1.
    Node(u64),
    /// Every node without an entry of its own. Each of them draws its own values.
    All,
}

/// A clock that has an offset or a wrong rate from the start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Clock {
    /// The owner of the clock.
    pub who: Whose,
    /// The time by which it is ahead at the start.
    #[serde(default)]
    pub offset: Range<Nanos>,
    /// The rate; 1,000,000 is true time.
    #[serde(default = "true_rate")]
    pub rate_ppm: Range<u32>,
}

const fn true_rate() -> Range<u32> {
    Range::fixed(1_000_000)
}

/// A fault: its trigger, its duration and its effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fault {
    /// The trigger that begins it.
    pub when: When,
    /// The time after which it begins again, until the phase ends.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
    pub every: Option<Range<Nanos>>,
    /// Its end, as a time of the safety phase.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
    pub until: Option<Nanos>,
    /// Its duration.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
    pub lasts: Option<Range<Nanos>>,
    /// True if it remains after the safety phase. `false` is not serialized, because a fault's
    /// draws depend on its text.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub permanent: bool,
    /// Its probability in millionths, drawn for each occurrence. If absent, it always happens.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "given")]
    pub chance_ppm: Option<u32>,
    /// True if it may cause damage that no cluster survives. `false` is not serialized, as for
    /// `permanent`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub outside_atlas: bool,
    /// Its effect.
    pub what: What,
}

/// The expected end of a scenario's runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub enum Expect {
    /// No property is violated, and the cluster recovers in time after all temporary faults were
    /// healed.
    #[default]
    Pass,
    /// This property is violated.
    Violates(Property),
    /// The healed cluster does not recover in time.
    Stalls,
    /// Like `Pass`, but also without a healthy quorum. All healthy nodes then take its place.
    Progresses,
    /// There is no healthy quorum.
    Unavailable,
    /// Any of these ends.
    AnyOf(Vec<Self>),
    /// Like `Pass`, and a healthy quorum never leaves all writes without an answer for longer than
    /// this.
    ServesWithin(Nanos),
}

impl Expect {
    /// Returns whether it is `Pass`, with or without a bound on outages.
    pub(crate) const fn is_pass(&self) -> bool {
        matches!(self, Self::Pass | Self::ServesWithin(_))
    }

    /// The expected ends: this one, or those of a list.
    #[must_use]
    pub fn ends(&self) -> &[Self] {
        if let Self::AnyOf(ends) = self { ends } else { std::slice::from_ref(self) }
    }
}
