//! A user's state machine on the engine.
//!
//! Only `typed` and `draw` are compiled for the user's types. Everything else sees trait objects, so an edit of the state machine
//! does not compile the simulator again.

mod database;
mod draw;
pub(super) mod operations;
mod replica;
mod system;
mod typed;

pub use self::draw::Draw;
pub use self::system::system;
pub use self::typed::{Code, Rules, Testable};
