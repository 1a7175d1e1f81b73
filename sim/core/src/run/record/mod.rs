//! Records of a run: its events as text ([`text`]), their causes ([`causes`]), the state of its
//! nodes ([`state_at`]), and its random decisions ([`tape`]).
//!
//! Not here: records of failures, with their plans (`squall_sim::seeds`).

#[doc(hidden)]
pub mod causes;
#[doc(hidden)]
pub mod course;
#[doc(hidden)]
pub mod logs;
#[doc(hidden)]
pub mod state_at;
pub mod tape;
pub mod text;
#[doc(hidden)]
pub mod trace;
