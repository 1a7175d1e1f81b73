//! The tests of the checkers from outside. They are one program, so that they share the code for
//! each model.

#[cfg(feature = "format")]
mod format;
mod linearizability;
mod raft;
