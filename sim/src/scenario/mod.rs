//! Scenarios: descriptions of a cluster, its clients and its faults, written by people in RON.
//!
//! A scenario allows ranges of values. A seed draws a [`Plan`](crate::Plan) from it, which has fixed values. The guide for writers
//! is `sim/docs/scenarios.md`.

pub mod load;

pub use load::{bundled, load};
pub use squall_language::scenario::*;
