//! Targets: the nodes that a fault hits.
//!
//! Not here: their resolution when a fault begins (`run::faults::targets`).

use serde::{Deserialize, Serialize};

/// The nodes that a fault hits. It is resolved when the fault begins. If several nodes match, one
/// of them is drawn.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Target {
    /// The node with this number, counted from 1.
    Node(u64),
    /// The leader of the highest term.
    Leader,
    /// A node that campaigns or asks for pre-votes.
    Candidate,
    /// A follower.
    Follower,
    /// Any node that is up.
    Any,
    /// All nodes.
    All,
    /// All nodes except the other end; only where a fault has two ends, `from` and `to`.
    Others,
    /// The node at which the trigger fired; only with the triggers `On` and `DiskOp`.
    Met,
    /// A node that the inner target does not match.
    Not(Box<Target>),
    /// A node that the inner target matches. From now on it has this name.
    As(String, Box<Target>),
    /// The node that got this name last.
    Same(String),
    /// One node after the other, in the order of their numbers: each occurrence of the fault hits
    /// the next one.
    InTurn,
    /// One node for each of these targets, and no node twice. A scenario file may have the list
    /// alone: `[Node(4), Node(5)]`.
    Each(Vec<Target>),
    /// A node that is up, and without which the healthy nodes still form a quorum; only with the
    /// triggers `At` and `Between`.
    Spare,
    /// A node that the inner target matches, with this kind of message or this mark; only for the
    /// events `Sent`, `Received` and `Mark`.
    With(String, Box<Target>),
}

impl Target {
    /// Calls `replace` with each target of a list, or else with this one.
    #[doc(hidden)]
    pub fn replace_items(&mut self, replace: &mut impl FnMut(&mut Self)) {
        match self {
            Self::Each(items) => items.iter_mut().for_each(replace),
            Self::Not(inner) if matches!(**inner, Self::Each(_)) => inner.replace_items(replace),
            _ => replace(self),
        }
    }

    /// True if [`Self::Spare`] is a part of it.
    pub(crate) fn has_spare(&self) -> bool {
        match self {
            Self::Not(inner) | Self::As(_, inner) => inner.has_spare(),
            Self::Each(items) => items.iter().any(Self::has_spare),
            _ => *self == Self::Spare,
        }
    }

    /// True if it stands for several nodes at once.
    #[doc(hidden)]
    pub const fn is_several(&self) -> bool {
        matches!(self, Self::All | Self::Each(_))
    }
}
