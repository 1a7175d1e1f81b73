//! Bootstrap: a node with an empty folder finds its cluster, or begins a new one.
//!
//! `discovery` asks the addresses of the node's list, and `responder` answers the same question
//! meanwhile. `decision` has the rules by which at most one node begins a cluster.
//! `split_detection` notices if there are two nevertheless.
//!
//! Not here: joining the cluster that was found (`start/join.rs`).

pub(super) mod decision;
pub(super) mod discovery;
pub(super) mod responder;
pub(super) mod split_detection;
