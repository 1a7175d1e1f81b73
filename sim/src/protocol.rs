//! Puts a protocol of your own under the storm.
//!
//! A [`Protocol`] is one node of a replicated key-value store. It takes requests, messages and timeouts, and acts through an [`Io`].
//! The storm draws faults and operations from a scenario file. It demands that the answers are linearizable, and that a healed
//! cluster answers again.
//!
//! ```no_run
//! use squall_sim::protocol::{Io, Protocol, Request, Store};
//!
//! /// Node 1 keeps everything in its memory, so it loses writes when it is killed.
//! #[derive(Debug, Default)]
//! struct Forgetful(Store);
//!
//! impl Protocol for Forgetful {
//!     type Message = ();
//!     type Record = ();
//!
//!     fn start(_: Vec<()>, io: &mut Io<'_, Self>) -> Self {
//!         if io.me() == 1 {
//!             io.leads(1);
//!         }
//!         Self::default()
//!     }
//!
//!     fn request(&mut self, request: Request, io: &mut Io<'_, Self>) {
//!         match io.me() {
//!             1 => io.answer(request.id, self.0.apply(&request.operation)),
//!             _ => io.redirect(request.id, Some(1)),
//!         }
//!     }
//! }
//!
//! fn main() -> std::process::ExitCode {
//!     squall_sim::protocol::main::<Forgetful>("forgetful", &["leader-crash"])
//! }
//! ```

use std::panic::Location;
use std::process::ExitCode;

use squall_core::systems::protocol::guarded;
#[doc(inline)]
pub use squall_core::systems::protocol::{
    Answer, Capability, Id, Ids, Io, Operation, Order, Protocol, Replica, Reports, Request, RoleKind, Store, system, tasks,
};

/// Runs the tests of a protocol, or the command behind the argument `squall`. It must be the `main` of a target with
/// `harness = false`.
///
/// Each file in the folder `scenarios/` is a test, and so are the `bundled` scenarios and the records in `seeds/`. Records know
/// the protocol by its `name`.
#[must_use]
#[track_caller]
pub fn main<P: Protocol>(name: &str, bundled: &[&str]) -> ExitCode {
    let bundled = bundled.iter().map(|name| (*name).to_owned()).collect();
    crate::harness::main(name, guarded(system::<P>(name)), Some(bundled), Location::caller())
}
