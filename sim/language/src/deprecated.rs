//! Released names that nothing here uses any more. Each says what to use instead.

use crate::scenario::{Target, What};

/// The former name of what an arena can do or not.
#[deprecated(note = "renamed to `Capability`")]
pub type Means = crate::scenario::Capability;

/// The former name of [`crate::scenario::capability`].
#[deprecated(note = "renamed to `capability`, and `Means` to `Capability`")]
pub mod means {
    pub use crate::scenario::Capability as Means;
}

impl What {
    /// The node whose disk fails, if this is a fault of a disk.
    #[must_use]
    #[deprecated(note = "`family` tells what happens to disks")]
    pub const fn disk_of(&self) -> Option<&Target> {
        match self {
            Self::DiskErrors { who, .. }
            | Self::FullDisk { who, .. }
            | Self::LyingFsync(who)
            | Self::BitRot { who, .. }
            | Self::RotAt { who, .. }
            | Self::Misdirect { who, .. }
            | Self::WipeDisk(who)
            | Self::Renew(who)
            | Self::ReorderDisk(who) => Some(who),
            _ => None,
        }
    }
}
