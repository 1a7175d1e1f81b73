//! The parts of a [`Plan`]: everything that a scenario and a seed decide before a run.
//!
//! A plan can be edited. Removing a fault or an operation leaves all others unchanged.

#[doc(hidden)]
pub use squall_language::plan::*;
#[doc(inline)]
pub use squall_language::plan::{
    Client, Clock, Disk, Ends, Engine, Expected, Fault, Limits, Network, Op, Operation, Pace,
    Value, When,
};
