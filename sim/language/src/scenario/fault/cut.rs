//! Cuts: the links that no message passes.

use serde::{Deserialize, Serialize};

use super::Target;
use crate::scenario::capability::Capability;
use crate::scenario::range::Range;

/// The links that are cut.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Cut {
    /// All links of the target, in both directions.
    Isolate(Target),
    /// The links between two sides: the target with drawn companions, and the rest.
    Split {
        /// The target on the first side.
        with: Target,
        /// The number of nodes on the first side, including the target.
        size: Range<u64>,
    },
    /// The links between different groups. A node in no group keeps all its links, so it is a
    /// bridge.
    Groups(Vec<Vec<u64>>),
    /// Messages in one direction only.
    OneWay {
        /// The senders.
        from: Target,
        /// The receivers.
        to: Target,
    },
}

impl Cut {
    /// Its name as a kind of fault.
    #[must_use]
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Isolate(_) => "isolate",
            Self::Split { .. } => "split",
            Self::Groups(_) => "groups",
            Self::OneWay { .. } => "one_way",
        }
    }

    pub(super) const fn asks_for(&self) -> Capability {
        match self {
            Self::OneWay { .. } => Capability::OneWayCut,
            Self::Isolate(_) | Self::Split { .. } | Self::Groups(_) => Capability::Cut,
        }
    }
}
