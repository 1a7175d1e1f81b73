//! The outgoing side of a connection: name resolution, dialling and backoff.
//!
//! Not here: incoming connections ([`super::listener`]), later traffic ([`super::peers`],
//! [`super::requests`]), and the byte streams ([`super::network`]).

pub mod dialling;

pub mod names;

pub mod backoff;

pub(super) mod cluster_pin;
