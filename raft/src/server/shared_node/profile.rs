//! The state that a handle and its backups share with their server.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};

use tokio::sync::Semaphore;

use super::exports::Exports;
use super::gate::Gate;
use super::space::Space;
use crate::scale::Scale;

/// The bound of the queue of reads for backups. Each backup has one read in flight.
const BACKUP_READS_MAX: usize = 64;

/// The address and the origin of a copy of this member that has called.
type CopyCall = (String, Option<u64>);

/// The facts that a [handle](crate::server::handle) adds to the settings of its server.
#[derive(Clone, Debug, Default)]
pub(in crate::server) struct Profile {
    pub name: Option<String>,
    pub machine: Option<String>,
    /// The address at which the others reach this member. Its handshakes carry it.
    pub address: Option<String>,
    /// See [`Status::origin`].
    pub origin: Option<u64>,
    /// See [`Status::start`].
    pub start: Option<u64>,
    /// A digest of the list of `join`. Its handshakes carry it.
    pub list: Option<u64>,
    /// The server fills it in. Its handshakes carry it to clients.
    pub scale: Scale,
    /// See [`Builder::voters`](crate::Builder::voters).
    pub voters: Option<usize>,
    pub exports: Arc<Mutex<Exports>>,
    pub copy: Arc<Mutex<Option<CopyCall>>>,
    pub gate: Option<Arc<dyn Gate>>,
    pub space: Option<Arc<dyn Space>>,
    /// True if there was no room for the last entries or the last snapshot of a leader.
    pub lacks_room: Arc<AtomicBool>,
    /// True while the state machine of a restored cluster has not learned of that.
    pub awaits_epoch: Arc<AtomicBool>,
    /// True if queries of clients run in the background, as commands do.
    pub has_slow_queries: bool,
    /// See [`Node::snapshot_in_proportion`](crate::node::Node::snapshot_in_proportion).
    pub snapshots_in_proportion: bool,
    /// The maximum number of bytes of the entries that trail a snapshot's file.
    pub trailing_bytes: Option<u64>,
}

/// The queue of reads for backups. They take turns, so that a backup on a fast link starves no
/// other one.
pub(in crate::server) struct BackupReads {
    pub places: Arc<Semaphore>,
    pub turn: Semaphore,
}

impl Default for BackupReads {
    fn default() -> Self {
        Self { places: Arc::new(Semaphore::new(BACKUP_READS_MAX)), turn: Semaphore::new(1) }
    }
}

impl Profile {
    /// Returns whether the state machine is a `Machine`. Only those have their states compared.
    pub(in crate::server) fn is_typed(&self) -> bool {
        self.gate.as_ref().is_some_and(|gate| gate.compares_states())
    }
}
