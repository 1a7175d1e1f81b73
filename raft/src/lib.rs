//! A Raft engine whose every decision is a deterministic state machine.
//!
//! Inputs, local time and randomness are arguments. Messages, disk operations and answers are returned values. The state
//! machines use no async, thread, clock, socket or file, so the same code serves in production and runs in simulation. A thin
//! driver carries out the returned values (`server`, a feature).
//!
//! Not here: simulated worlds (`squall-sim`) and checkers of histories (`squall-checkers`).
//! Read next, in this order: the modules as they are declared below.

pub mod types;

pub mod entry;

pub mod hash_encoding;

mod deprecated;
#[expect(deprecated, reason = "it stays for those who use it")]
pub use deprecated::wire;

pub mod digest;

mod checksum;

pub mod shared;

pub mod process;

pub mod membership;

pub mod config;

pub mod limit;

pub mod message;

pub mod greeting;

pub mod observation;

pub mod log_view;

pub mod store;

pub mod core;

pub mod applier;

pub mod node;

pub mod compat;

#[cfg(all(feature = "server", unix))]
pub mod server;

#[cfg(all(feature = "server", not(unix)))]
compile_error!(
    "the feature `server` of squall-raft needs Unix, because its log relies on how Unix syncs, renames and locks files; \
     on Windows, build in WSL or a container, or use the engine without this feature"
);

#[cfg(feature = "mutants")]
pub mod mutants;

pub use applier::StateMachine;
pub use config::Config;
pub use membership::Configuration;
pub use node::{Node, NodeConfig};
#[cfg(all(feature = "server", unix))]
pub use server::{Server, ServerConfig, cluster::ClusterClient, files::Folder, native::Native, tap::Tracing};
pub use types::{ClusterId, NodeId};
