//! The distributed log: a local log as the state machine of each member.
//!
//! Read next: the modules in the order of their declaration.

mod error;

mod command;

mod generations;

mod room;

mod patches;

mod records;

mod machine;

mod opening;

mod restart;

mod maintenance;

mod client;

mod consumer;

pub use self::client::{DistributedLog, Server};
pub use self::command::{Answer, BATCH_BYTES_MAX, Command, RECORD_BYTES_MAX, Usage};
pub use self::consumer::{Consumer, Position};
pub use self::error::Error;
pub use self::machine::CommitLog;
pub use self::opening::Checkpoint;
