//! The traffic between members: one task and one connection for each peer, with two bounded lanes.
//!
//! Not here: how a connection begins ([`super::connecting`]).

pub(super) mod roster;

mod addresses;

pub(super) mod peer;

mod connection;

pub(super) mod diagnosis;

pub(super) mod handshake;
