//! Other places than a real folder for a node's log, vote and snapshots.

mod mem_disk;

pub use self::mem_disk::MemDisk;
