//! The places where the nodes of a run can live.

#[doc(hidden)]
pub use squall_core::arena::*;
#[doc(inline)]
pub use squall_core::arena::{ArenaKind, NotBuilt, Traffic};
