//! Mishaps: the fate that a fault gives to a single message.

use serde::{Deserialize, Serialize};

use crate::scenario::{Capability, Nanos, Range};

/// The fate of a single message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Mishap {
    /// It never arrives.
    Lost,
    /// It arrives after this time, and later messages overtake it.
    Late(Range<Nanos>),
    /// It arrives as usual, and once more after this time.
    Twice(Range<Nanos>),
}

impl Mishap {
    pub(super) const fn asks_for(self) -> Capability {
        match self {
            Self::Lost => Capability::Loss,
            Self::Late(_) => Capability::Reordering,
            Self::Twice(_) => Capability::Duplication,
        }
    }
}
