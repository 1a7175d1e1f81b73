//! A Raft engine: a replicated state machine with its log, snapshots and network.
//!
#![cfg_attr(all(feature = "driver", unix), doc = include_str!("front.md"))]
//!
//! # The engine below
//!
//! Every decision is a deterministic state machine. Inputs, local time and randomness are
//! arguments. Messages, disk operations and answers are returned values. The state machines use no
//! async, thread, clock, socket or file, so the same code serves in production and runs in
//! simulation. A thin driver carries out the returned values (`server`, a feature).
//!
//! Not here: simulated worlds (`squall-sim`) and checkers of histories (`squall-checkers`). These
//! pages leave the inner modules out. Their sources are best read in the order of their
//! declaration.

#![cfg_attr(docsrs, feature(doc_cfg))]
#![cfg_attr(
    all(feature = "mutants", feature = "driver"),
    expect(clippy::disallowed_macros, reason = "the mutant of a handle")
)]

#[macro_use]
mod mutant_switch;

pub mod types;

pub mod entry;

#[doc(hidden)]
pub mod hash_encoding;

mod deprecated;
#[expect(deprecated, reason = "it stays for those who use it")]
#[doc(hidden)]
pub use deprecated::wire;

#[doc(hidden)]
pub mod digest;

mod checksum;

#[doc(hidden)]
pub mod shared;

pub mod process;

pub mod membership;

pub mod config;

pub mod limit;

mod scale;

pub mod message;

#[doc(hidden)]
pub mod greeting;

pub mod observation;

pub mod status;

#[doc(hidden)]
pub mod log_view;

#[doc(hidden)]
pub mod store;

#[doc(hidden)]
pub mod core;

pub mod applier;

pub mod node;

pub mod compat;

#[cfg(all(feature = "driver", unix))]
pub mod server;

#[cfg(all(feature = "driver", not(unix)))]
compile_error!(
    "the feature `server` of squall-raft needs Unix, because its log relies on how Unix syncs, \
     renames and locks files; on Windows, build in WSL or a container, or use the engine without \
     this feature"
);

#[cfg(feature = "mutants")]
#[doc(hidden)]
pub mod mutants;

pub use applier::{Applying, Epoch, StateMachine};
pub use config::Config;
pub use membership::Configuration;
pub use node::{Node, NodeConfig};
#[cfg(all(feature = "driver", unix))]
#[doc(hidden)]
pub use server::handle::encoding::stored as value_encoding;
#[cfg(all(feature = "driver", unix))]
pub use server::{
    Server, ServerConfig, cluster::ClusterClient, files::Folder, native::Native, tap::Tracing,
};
#[cfg(all(feature = "driver", unix))]
#[doc(inline)]
pub use server::{
    cluster::{Failure, Snapshot, Who},
    handle::{
        BuildError, Builder, Consistency, Done, Event, Leadership, Machine, Overflow, Raft, Raw,
    },
};
pub use status::Status;
pub use types::{ClusterId, LogIndex, NodeId, Term};

/// The manual's programs must compile.
#[cfg(all(doctest, feature = "driver", unix))]
#[doc = include_str!("../README.md")]
struct Manual;
