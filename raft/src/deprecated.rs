//! Released names that nothing here uses any more. Each says what to use instead.
//!
//! They are found where they always were. Not here: items that lost their use and not their name;
//! those say so themselves.

/// The former name of [`crate::hash_encoding`].
#[deprecated(note = "renamed to `hash_encoding`, and `Wire` to `HashEncode`")]
pub mod wire {
    pub use crate::hash_encoding::{
        HashEncode as Wire, Sink, tagged, tagged_pair, tagged_pair_with, tagged_pairs,
    };
}

/// The former name of `core::validation`, which has no public items.
#[deprecated(note = "renamed to `validation`")]
pub mod doubt {}

/// The former name of `core::stickiness`, which has no public items.
#[deprecated(note = "renamed to `stickiness`")]
pub mod loyalty {}

/// The former name of a dry run.
#[deprecated(note = "renamed to `DryRun`")]
pub type Rehearsal = crate::store::recovery::DryRun;

/// The former name of a mutant.
#[cfg(feature = "mutants")]
#[deprecated(note = "renamed to `Mutant`")]
pub type Bug = crate::mutants::Mutant;
