//! The handle as a system under test.

#[doc(hidden)]
pub mod host;

/// The outputs of a process besides packets and disk operations.
type Own = ();
