//! The calls that programs make on `Raft` and `ClusterClient`, and the checks of their promises.
//!
//! A planned operation goes from its `caller` to a process. There `serving` lets `draw` choose a
//! row of `methods`, and `making` makes the call between two `reports`. `watching` follows a
//! member's streams, and `spy` its state machine. `checks` judges the reports.
//! Not here: the calls that change the members ([`crate::operator`]).

mod caller;
mod checks;
mod draw;
mod making;
mod methods;
mod reports;
mod serving;
mod spy;
mod watching;

pub use self::caller::{Caller, Spec, words};
pub use self::checks::{Checks, Entry, Ledger};
pub use self::draw::{Sampler, Scale, Swarm, Timeouts};
pub use self::making::fetch_backup;
pub use self::reports::{Call, Reply, Report, Return};
pub use self::serving::{Local, answer};
pub use self::spy::Spy;
pub use self::watching::in_background;

/// The id and the origin of a cluster.
pub type Cluster = (squall_raft::ClusterId, Option<u64>);

const MS: u64 = 1_000_000;
