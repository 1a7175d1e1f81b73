//! Scenarios: descriptions of a cluster, its clients and its faults, written by people in RON.
//!
//! A scenario allows ranges of values. A seed draws a [`Plan`](crate::Plan) from it, which has
//! fixed values. The guide for writers is `sim/docs/scenarios.md`.

#[doc(hidden)]
pub mod load;

#[doc(inline)]
pub use load::{bundled, load};
#[doc(hidden)]
pub use squall_language::scenario::*;
#[doc(inline)]
pub use squall_language::scenario::{
    Choices, Clock, Cut, Defect, Disk, DiskFailure, Engine, Event, Expect, Family, Fault, Invalid,
    Join, Kv, Limits, Load, Mark, MessageKind, Mishap, Mix, Nanos, Network, OpKind, Path, Property,
    Quiet, Range, ScenarioError, Source, Target, What, When, Whose,
};

/// The limits of the engine, which scenarios and plans share.
pub mod engine {
    #[doc(inline)]
    pub use squall_language::scenario::engine::LimitsOf;
    #[doc(hidden)]
    pub use squall_language::scenario::engine::*;
}

/// The types of which there are ranges.
pub mod range {
    #[doc(inline)]
    pub use squall_language::scenario::range::Bound;
    #[doc(hidden)]
    pub use squall_language::scenario::range::*;
}
