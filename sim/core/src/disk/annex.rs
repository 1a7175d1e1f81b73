//! The data of a machine outside of its folder: a user's stores, the files of a state machine, and
//! the file `peers`.
//!
//! They belong to the disk, so they are copied, moved and wiped with it. A process changes them
//! directly, because the calls of a store block. Not here: the time and the faults of those calls
//! (`squall_handles::host`).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use bytes::Bytes;
use squall_raft::types::LogId;

use super::Volume;

/// The content of an [`Annex`]. All but the volume is durable.
#[derive(Clone, Debug, Default)]
pub struct Stored {
    /// The state of the log store.
    pub state: Option<Bytes>,
    /// Its records, by their indexes.
    pub records: BTreeMap<u64, Bytes>,
    /// The published snapshots, the newest first.
    pub snapshots: Vec<(LogId, Bytes)>,
    /// The file `peers`.
    pub peers: String,
    /// The files of a state machine. Its next start draws which unsynced changes are left.
    pub volume: OwnVolume,
}

/// A volume whose clone is a copy.
#[derive(Debug, Default)]
pub struct OwnVolume(pub Volume);

impl Clone for OwnVolume {
    fn clone(&self) -> Self {
        Self(self.0.after_kill())
    }
}

/// A disk's further data. A clone is a copy. Most disks have none, and allocate nothing.
#[derive(Debug, Default)]
pub struct Annex(OnceLock<Mounted>);

impl Annex {
    /// The files of a state machine.
    pub fn volume(&self) -> Volume {
        self.mount().with(|stored| stored.volume.0.clone())
    }

    /// Gives access to the data.
    pub fn mount(&self) -> Mounted {
        self.0.get_or_init(Mounted::default).clone()
    }
}

impl Clone for Annex {
    fn clone(&self) -> Self {
        Self(self.0.get().map_or_else(OnceLock::new, |data| {
            Mounted(Arc::new(data.with(|stored| stored.clone()).into())).into()
        }))
    }
}

/// The access to an [`Annex`]. Clones share the data.
#[derive(Clone, Debug, Default)]
pub struct Mounted(Arc<Mutex<Stored>>);

impl Mounted {
    /// Lends the data.
    pub fn with<T>(&self, act: impl FnOnce(&mut Stored) -> T) -> T {
        act(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
