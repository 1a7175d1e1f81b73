//! A user's state machine on the engine.
//!
//! Only `typed`, `commands`, `draw` and `value` are compiled for the user's types. Everything else sees trait objects, so an edit of the state machine
//! does not compile the simulator again.

pub(super) mod commands;
mod database;
mod draw;
pub(super) mod operations;
mod replica;
pub(super) mod reuse;
pub(super) mod review;
mod solo;
mod system;
mod typed;
pub(super) mod value;

pub use self::draw::Draw;
pub use self::system::system;
pub use self::typed::{Code, Rules, Testable};
pub use self::value::Value;
