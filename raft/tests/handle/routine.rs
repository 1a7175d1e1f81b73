//! Routine work keeps the quorum.
