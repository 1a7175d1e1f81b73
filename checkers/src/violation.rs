//! The result of every check: the property that was violated, one sentence, and the events that led
//! there.
//!
//! Not here: the checks themselves.
//! Read next: [`crate::raft`], [`crate::liveness`].

use crate::sort;
use std::fmt;

/// The result of a check: nothing, or a violation.
pub type Verdict = Result<(), Box<Violation>>;

macro_rules! properties {
    ($(
        $variant:ident = $name:literal: $promise:literal, needs [$($need:ident),*];
    )*) => {
        /// The properties that can be violated. The names are stable, because recorded seeds and
        /// scenario files use them.
        ///
        /// ```
        /// use squall_checkers::violation::Property;
        ///
        /// assert_eq!(Property::LogMatching.name(), "log-matching");
        /// assert_eq!(Property::from_name("log-matching"), Some(Property::LogMatching));
        /// assert_eq!(Property::from_name("Log Matching"), None);
        /// ```
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Property {
            $(#[doc = $promise] $variant,)*
        }

        impl Property {
            /// Every property, in the order of their declaration.
            pub const ALL: [Self; [$($name),*].len()] = [$(Self::$variant,)*];

            /// The stable name.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$variant => $name,)* }
            }

            /// The promise of the property, in one sentence.
            #[must_use]
            pub const fn promise(self) -> &'static str {
                match self { $(Self::$variant => $promise,)* }
            }

            /// The observations that its judge needs. Empty if it has no judge, because a violation
            /// shows without one.
            #[must_use]
            pub const fn needs(self) -> &'static [Need] {
                match self { $(Self::$variant => &[$(Need::$need),*],)* }
            }
        }
    };
}

properties! {
    // (paper, section 5.2)
    ElectionSafety = "election-safety":
        "At most one leader is elected in a term.",
        needs [NodeOrder];
    // (5.3)
    LeaderAppendOnly = "leader-append-only":
        "A leader never removes or overwrites entries of its own log.",
        needs [NodeOrder];
    // (5.3)
    LogMatching = "log-matching":
        "Logs that agree in an entry's index and term agree up to it.",
        needs [NodeOrder];
    // (5.4) The first commit of an entry fixes it.
    LeaderCompleteness = "leader-completeness":
        "A committed entry is in the log of every later leader.",
        needs [NodeOrder, GlobalOrder];
    // (5.4.3)
    StateMachineSafety = "state-machine-safety":
        "No two nodes apply different entries at one index.",
        needs [NodeOrder, GlobalOrder];
    // A message left before its content was durable: on this disk, or on a quorum of disks.
    AcknowledgedDurable = "acknowledged-durable":
        "What was acknowledged is on the disks that promised it.",
        needs [NodeOrder, GlobalOrder, GhostDisks];
    Monotone = "monotone":
        "A node's term, commit index and applied index never go back.",
        needs [NodeOrder];
    // A disk that still holds everything that it has promised is no reason to give up.
    Recoverability = "recoverability":
        "A node gives up only if its disk gave it a reason, and says what it has lost.",
        needs [NodeOrder, GhostDisks];
    ExactlyOnce = "exactly-once":
        "A command of a session takes effect at most once. A session ends only if it is unused, or \
         the table is full. Sessions end in the order of their last use.",
        needs [NodeOrder];
    Transport = "transport":
        "Streams deliver each message at most once, unchanged and in the order of its lane. \
         Connections last while nothing disturbs them.",
        needs [Streams];
    Bounded = "bounded":
        "What waits or is kept in memory keeps to its limit, and is counted right. A node leaves \
         no work undone that it could do now.",
        needs [NodeOrder];
    Linearizability = "linearizability":
        "Clients see one order of all operations that respects real time.",
        needs [ClientHistory];
    Liveness = "liveness":
        "A healed cluster makes progress.",
        needs [NodeOrder, ClientHistory];
    Expect = "expect":
        "A run ends as its scenario expects.",
        needs [];
    Panic = "panic":
        "The system under test does not panic.",
        needs [];
    Nondeterminism = "nondeterminism":
        "Two runs of one seed are the same.",
        needs [];
    Stuck = "stuck":
        "A run advances, and keeps to its budget of events.",
        needs [];
    GaveUp = "gave-up":
        "Each judge knows its verdict before it reaches its limit.",
        needs [];
}

impl Property {
    /// Returns the property with this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|property| property.name() == name)
    }

    /// Returns the properties that have a judge: those that can be judged with the provided
    /// observations, and those that cannot.
    #[must_use]
    pub fn judged_by(provided: &[Need]) -> (Vec<Self>, Vec<Self>) {
        let judged = Self::ALL.into_iter().filter(|property| !property.needs().is_empty());
        judged.partition(|property| property.needs().iter().all(|need| provided.contains(need)))
    }
}

impl fmt::Display for Property {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A kind of observation that a judge needs. Not every environment can provide all of them.
///
/// ```
/// use squall_checkers::violation::{Need, Property};
///
/// assert_eq!(Property::Linearizability.needs(), [Need::ClientHistory]);
/// assert!(Property::Panic.needs().is_empty(), "no judge is asked about it");
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Need {
    /// One order of the events on all nodes, in which a cause comes before its effect.
    GlobalOrder,
    /// The promises of each disk, each at the moment at which it is made.
    GhostDisks,
    /// The events on each node, in order. There is no order across nodes.
    NodeOrder,
    /// The operations of each client, with their answers and times.
    ClientHistory,
    /// The messages that were handed to a stream, those that came out at its other end, and those
    /// that waited for it.
    Streams,
}

impl Need {
    /// Every need.
    pub const ALL: [Self; 5] =
        [Self::GlobalOrder, Self::GhostDisks, Self::NodeOrder, Self::ClientHistory, Self::Streams];
}

/// An event that led to a violation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Evidence {
    /// The number of the observation.
    pub event: u64,
    /// The time of the observation.
    pub at_ns: u64,
    /// The node on which it happened.
    pub node: u64,
    /// A description of the event.
    pub what: String,
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "event {} at {} ns: {}", self.event, self.at_ns, self.what)
    }
}

/// A property that does not hold, with the evidence.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{property}: {message}")]
pub struct Violation {
    /// The violated property.
    pub property: Property,
    /// One sentence that names nodes, terms, indexes and both values.
    pub message: String,
    /// The events that led there, oldest first; the last is the one that was judged.
    pub evidence: Vec<Evidence>,
}

impl Violation {
    /// A violation without events.
    #[must_use]
    pub fn new(property: Property, message: String) -> Box<Self> {
        Box::new(Self { property, message, evidence: Vec::new() })
    }

    /// Adds events, and keeps all of them in the order in which they happened.
    #[must_use]
    pub fn because(mut self: Box<Self>, evidence: impl IntoIterator<Item = Evidence>) -> Box<Self> {
        self.evidence.extend(evidence);
        self.in_order()
    }

    fn in_order(mut self: Box<Self>) -> Box<Self> {
        sort::by_number(&mut self.evidence, |evidence| evidence.event);
        self.evidence.dedup();
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_not_provided_leaves_out_whoever_needs_it() {
        let (ran, not_run) = Property::judged_by(&Need::ALL);
        assert_eq!((ran.len(), not_run), (13, Vec::new()));
        for need in Need::ALL {
            let provided: Vec<Need> =
                Need::ALL.into_iter().filter(|other| *other != need).collect();
            let (ran, not_run) = Property::judged_by(&provided);
            assert!(
                !not_run.is_empty()
                    && not_run.iter().all(|property| property.needs().contains(&need)),
                "{need:?}"
            );
            assert!(ran.iter().all(|property| !property.needs().contains(&need)), "{need:?}");
            assert_eq!(ran.len() + not_run.len(), 13);
        }
        assert_eq!(Property::judged_by(&[Need::ClientHistory]).0, [Property::Linearizability]);
        assert!(Property::judged_by(&[]).0.is_empty());
    }

    #[test]
    fn every_name_leads_back_to_its_property_and_is_kebab_case() {
        for property in Property::ALL {
            assert_eq!(Property::from_name(property.name()), Some(property));
            assert!(
                property.name().bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-'),
                "{property}"
            );
        }
    }
}
