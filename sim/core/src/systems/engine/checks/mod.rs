//! The promises of our engine, as a list of checks. A new check is a type with a [`Check`] of its
//! own, and a line in [`Checks`].
//!
//! Not here: the rules of any Raft ([`crate::systems::raft`]), and the translation of events into
//! facts ([`super::judge`]).

mod changes;
mod claims;
mod commands;
mod compaction;
mod damage;
mod elections;
mod obligations;
mod operators;
mod pipelines;
mod quorums;
mod reads;
mod releases;
mod reports;
mod requested_changes;
mod sessions;
mod snapshot_transfers;
mod stability;
mod starts;
mod tails;

use squall_checkers::raft::RaftChecker;
use squall_checkers::violation::{Property, Violation};
use squall_raft::membership::Configuration;
use squall_raft::message::Message;
use squall_raft::node::request::{Reply, Request};
use squall_raft::observation::Observation;
use squall_raft::process::DiskOp;
use squall_raft::store::snapshot::SnapshotHeader;
use squall_raft::types::{LogId, SessionId};

pub use self::changes::Changes;
use super::judge::Nodes;
use crate::plan::Plan;
use crate::run::sight::{Sight, position};
use crate::system::{At, Check, checks};
use crate::world::{ClientId, RequestHandle};

/// A client, and its handle for a request.
pub(super) type Asker = (ClientId, RequestHandle);

/// The name under which operators ask.
const OPERATORS: Asker = (ClientId(0), RequestHandle(0));

/// A fact about a node. The checks see the cluster as it was before the fact.
#[derive(Clone, Copy)]
pub enum Fact<'a> {
    /// The node sends a message that is no greeting.
    Sent { to: u64, message: &'a Message },
    /// The node sends a greeting.
    Greets(&'a Message),
    /// A message arrives, which it may or may not take.
    Arrived,
    /// The node runs in the term `term`, and takes a message.
    Took { from: u64, term: u64, message: &'a Message },
    /// The node takes a request.
    Asked { by: Asker, request: &'a Request },
    /// The node answers a request.
    Replied { to: Asker, reply: &'a Reply },
    /// The node answers a request with this number, which is not open.
    RepliedToNobody(u64),
    /// The node reports something that is no append and no application of an entry.
    Observed(&'a Observation),
    /// The node appends an entry.
    Appended,
    /// The node is the first node that applies an index. A command that takes effect has its
    /// session and its number.
    AppliedFirst { index: u64, command: Option<(SessionId, u64)> },
    /// The node acts by these members, as a look at it has shown.
    Members(&'a Configuration),
    /// The node has this entry, which names members.
    NamesMembers(LogId),
    /// The node has saved a snapshot.
    Saved(&'a SnapshotHeader),
    /// The node begins a disk operation.
    DiskBegan(&'a DiskOp),
    /// The node's disk ends an operation.
    DiskEnded { what: &'a DiskOp, is_ok: bool },
    /// The node's disk does something other than it was told.
    DiskTouched,
    /// The node's process starts.
    Booted,
    /// The node takes part again, after an earlier process.
    Restarted,
    /// The node has started without the payloads of these entries.
    Lacks { lost: &'a [LogId], doubts_members: bool },
    /// The node's process is about to end itself.
    Halts,
    /// The node's process has ended.
    Ended,
    /// The node's process continues after a pause.
    Resumed,
    /// The node was paused, or its clock has jumped or stood still.
    LostTrack,
    /// The node gets another folder: an earlier one of its own, or an empty one for a new
    /// incarnation.
    OtherFolder { is_earlier: bool },
}

/// The knowledge that the checks share.
pub struct Known<'a> {
    pub sight: &'a Sight,
    pub raft: &'a RaftChecker,
    pub nodes: &'a Nodes,
    pub counts: &'a Counts,
}

checks! {
    /// The checks whose counts others read. They come first.
    Counts judge Fact<'_>, knowing () {
        changes: Changes,
        pipelines: pipelines::Pipelines,
        quorums: quorums::Quorums,
    }
}

checks! {
    /// All other checks.
    Checks judge Fact<'_>, knowing Known<'_> {
        claims: claims::Claims,
        stability: stability::Stability,
        elections: elections::Elections,
        reads: reads::Reads,
        compaction: compaction::Compaction,
        damage: damage::Damage,
        tails: tails::Tails,
        releases: releases::Releases,
        orders: requested_changes::RequestedChanges,
        sessions: sessions::Sessions,
        commands: commands::Commands,
        operators: operators::Operators,
        shipments: snapshot_transfers::SnapshotTransfers,
        starts: starts::Starts,
        reports: reports::Reports,
        obligations: obligations::Obligations,
    }
}

/// The counts and the checks at the beginning of a run.
pub(super) fn of(plan: &Plan) -> (Counts, Checks) {
    let counts = Counts {
        changes: Changes::new(plan.nodes),
        pipelines: pipelines::Pipelines::new(plan),
        quorums: quorums::Quorums::new(plan),
    };
    let checks = Checks {
        claims: Default::default(),
        stability: stability::Stability::new(plan),
        elections: elections::Elections::new(plan),
        reads: Default::default(),
        compaction: compaction::Compaction::new(plan),
        damage: Default::default(),
        tails: Default::default(),
        releases: Default::default(),
        orders: Default::default(),
        sessions: Default::default(),
        commands: Default::default(),
        operators: operators::Operators::new(plan),
        shipments: Default::default(),
        starts: Default::default(),
        reports: reports::Reports,
        obligations: obligations::Obligations::new(plan),
    };
    (counts, checks)
}

/// A violation by a node.
#[cold]
fn broken(property: Property, node: u64, what: &str) -> Option<Box<Violation>> {
    Some(Violation::new(property, format!("node {node} {what}")))
}
