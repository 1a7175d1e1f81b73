//! Alternatives to a real folder for a node's log, vote and snapshots.
//!
#![doc = include_str!("../../../docs/stores.md")]

mod mem_disk;

mod mem_log;

mod snapshots;

mod mem_snapshots;

mod shared_snapshots;

mod snapshot_files;

mod given;

mod restored;

mod export;

mod check;

mod file_log;

pub(super) mod folder_snapshots;

pub use self::check::{ContractError, check_log_store, check_snapshot_store};
pub use self::export::export_stores;
pub use self::file_log::FileLog;
pub use self::folder_snapshots::FolderSnapshots;
#[doc(hidden)]
pub use self::given::GivenStores;
pub use self::mem_disk::MemDisk;
pub use self::mem_log::MemLog;
pub use self::mem_snapshots::{DiscardSnapshots, MemSnapshots};
pub(super) use self::restored::move_restored;
#[doc(hidden)]
pub use self::restored::{RestoredFolder, move_into_stores};
pub use self::shared_snapshots::SharedSnapshots;
pub use self::snapshots::{SnapshotSink, SnapshotStore, open_snapshot};
#[doc(inline)]
pub use crate::store::log_store::{LogBatch, LogOp, LogReply, LogStore};
#[doc(inline)]
pub use crate::store::snapshot::{SnapshotFault, SnapshotHeader};
