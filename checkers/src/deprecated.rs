//! Released names that nothing here uses any more. Each says what to use instead.
//!
//! They are found where they always were. Not here: items that lost their use and not their name;
//! those say so themselves.

/// The names of the first models.
#[cfg(feature = "format")]
#[deprecated(note = "`MODELS` has all")]
#[doc(hidden)]
pub const NAMES: [&str; 8] =
    ["register", "cas-register", "kv", "append-list", "set", "counter", "queue", "lock"];

// The compiler warns of deprecated traits, not of other names for them.
#[cfg(feature = "format")]
#[doc(hidden)]
pub use crate::format::ModelVisitor as Judge;

/// The former name of a mutant.
#[cfg(feature = "mutants")]
#[deprecated(note = "renamed to `Mutant`")]
#[doc(hidden)]
pub type Bug = crate::mutants::Mutant;
