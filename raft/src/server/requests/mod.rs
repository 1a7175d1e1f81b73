//! The way of a request through a server, up to the node and back.
//!
//! `connection` reads it from a client and checks the client's rights. `intake` accepts it, also from this process. `status` answers
//! those that need no log, and `gate` refuses commands that a member could not read. The others are `waiting` until the node is
//! free. `fence` then refuses those that need a leadership which is over. `answers` carries the results back that are `due`.
//! `newcomers` refuses to add a program that is too old, and `exports` serves backups during an upgrade.
//!
//! Not here: the node's own checks (`node/intake.rs`), and the state machine's work ([`super::shared_node`]).

pub(super) mod connection;

mod intake;

pub(super) mod status;

pub(super) mod gate;

pub(super) mod waiting;

mod newcomers;

mod exports;

pub(super) mod fence;

pub(super) mod answers;

pub(super) mod due;

pub(super) mod progress;

pub(super) mod space;
