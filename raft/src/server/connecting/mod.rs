//! The beginning of a connection: listening, dialling, the handshake, and the question who is at an address.
//!
//! Not here: its later traffic ([`super::peers`], [`super::requests`]), and the byte streams ([`super::network`]).

pub(super) mod listener;

pub(super) mod handshake;

pub mod dialling;

pub mod names;

pub mod backoff;

pub(super) mod places;

pub(super) mod probe;

pub(super) mod responder;

pub(super) mod bond;
