//! A leader sends no needless parts of snapshots. Such parts break no other rule, but they cost a
//! real cluster its bandwidth.
//!
//! * A follower that has acknowledged all entries of a snapshot gets it only if it has reported
//!   damage.
//! * A part is sent again only if the follower asks for it, or has answered several heartbeats in
//!   its place.
//!
//! Not here: appends ([`super::pipelines`]).

use std::collections::BTreeMap;

use squall_checkers::violation::{Property, Violation};
use squall_raft::message::{Body, Envelope, Message, SnapshotPart};
use squall_raft::types::Term;

use super::{At, Check, Fact, Known, broken};

/// The fewest answered heartbeats after which a part may count as lost.
const HEARTBEATS_MIN: u32 = 2;

/// A leader's knowledge of one follower.
#[derive(Clone, Copy, Debug, Default)]
struct SnapshotTransfer {
    has_damage: bool,
    /// The term and the session of the last part, and its offset, if no answer has come since.
    sent: Option<((Term, u32), u64)>,
    /// Answers to heartbeats since that part.
    heartbeats: u32,
}

/// Snapshot transfers by leader and follower.
#[derive(Clone, Debug, Default)]
pub struct SnapshotTransfers(BTreeMap<(u64, u64), SnapshotTransfer>);

impl Check<Fact<'_>, Known<'_>> for SnapshotTransfers {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(
        &mut self,
        At { node, .. }: At,
        fact: Fact<'_>,
        known: &Known<'_>,
    ) -> Option<Box<Violation>> {
        match fact {
            Fact::Took { from, message, .. } => self.took(node, from, message),
            Fact::Sent { to, message: Message { envelope, body: Body::Snapshot { part } } } => {
                // A leader's records begin anew when the members change, and when a follower has
                // lost entries.
                let (pipelines, term) = (&known.counts.pipelines, envelope.term.0);
                if !pipelines.has_lost(node, to, term) {
                    let (_, matched) = pipelines.acknowledged(node, to, term);
                    return self
                        .sent(envelope, part, matched)
                        .filter(|_| !known.nodes.may_forget(known.sight, node, to, matched));
                }
            }
            _ => {}
        }
        None
    }
}

impl SnapshotTransfers {
    /// Notes a message that a node takes.
    #[inline]
    fn took(&mut self, node: u64, from: u64, message: &Message) {
        if let Body::SnapshotAck { damaged, .. } = message.body {
            let transfer = self.0.entry((node, from)).or_default();
            (transfer.has_damage, transfer.sent) = (transfer.has_damage || damaged, None);
        } else if let Body::HeartbeatAck { .. } = message.body
            && let Some(transfer) = self.0.get_mut(&(node, from))
        {
            transfer.heartbeats += 1;
        }
    }

    /// Judges a part for a follower that has acknowledged the index `matched`.
    #[cold]
    fn sent(
        &mut self,
        envelope: &Envelope,
        part: &SnapshotPart,
        matched: u64,
    ) -> Option<Box<Violation>> {
        let (node, to, session) =
            (envelope.from.node.0, envelope.to.node.0, (envelope.term, envelope.session));
        let transfer = self.0.entry((node, to)).or_default();
        let is_again = transfer
            .sent
            .replace((session, part.offset))
            .is_some_and(|(of, at)| of == session && at >= part.offset);
        let what = if std::mem::take(&mut transfer.heartbeats) < HEARTBEATS_MIN && is_again {
            "again, without a sign of its loss"
        } else if matched >= part.last.index.0 && !transfer.has_damage {
            "though it has all those entries"
        } else {
            return None;
        };

        broken(
            Property::Bounded,
            node,
            &format!("sends node {to} a part of the snapshot up to {} {what}", part.last),
        )
    }
}
