//! A user's state machine on the engine.
//!
//! Only `typed`, `actors`, `commands`, `draw` and `value` are compiled for the user's types.
//! Everything else sees trait objects, so an edit of the state machine does not compile the
//! simulator again.

mod bare;
pub(super) mod commands;
mod comparison;
mod database;
mod deployed;
mod draw;
mod nodes;
pub(super) mod operations;
mod replica;
pub(super) mod reuse;
pub(super) mod review;
mod solo;
mod system;
mod trial;
mod typed;
pub(super) mod value;

use std::sync::{Mutex, MutexGuard, PoisonError};

pub use self::deployed::{Actors, Context, Held, Owed};
pub use self::draw::Draw;
pub use self::system::{Version, system};
pub use self::typed::{Code, Rules, Testable};
pub use self::value::Value;
pub use crate::handle::host::Sim;

/// A panic of the user's code ends a run, but the destructors of its tasks still need the locks.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
