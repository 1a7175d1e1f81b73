//! A log of records: on one machine, replicated by Raft, or copied from other servers.

mod local;

pub use local::{Damage, DamageKind, Log, LogError, LogOptions, Reader, Record};
