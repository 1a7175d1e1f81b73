//! Runs an unchanged executable on the simulated clock, network and disk, by answering its system
//! calls.
//!
//! ```text
//! World  <->  Machine  <->  Kernel  <->  Guest  <->  real child processes
//!          segments, disk     calls      ptrace
//! ```
//!
//! One thread of a machine runs at a time, from one call to the next. Only its memory is real. This
//! crate is an inner part of `squall-sim`. Not here: command lines and verdicts. Read next:
//! `machine`, `kernel`, `tracer`.

#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
#![expect(
    clippy::cast_possible_truncation,
    reason = "Linux also reads only the low half of a register for an `int`"
)]
#![expect(
    clippy::disallowed_macros,
    reason = "for the core of a thread; clippy takes it only here, and tidy checks all files"
)]
#![expect(non_upper_case_globals, reason = "libc's names of calls")]

mod command;
mod image;
mod kernel;
mod machine;
mod maelstrom;
mod report;
mod text;
mod tracer;

pub use self::command::{Command, Exit, HOME, address_of, interpreter_in, name_of, request_in};
pub use self::image::Image;
pub use self::kernel::{Remains, Segment};
pub use self::machine::{Config, Machine, too_much_data};
pub use self::maelstrom::Workload;
pub use self::report::{Ending, Report, Request};
