//! A node tells the truth about itself and its disk. It reports damage only if some disk has spoilt
//! data, and it speaks under its present incarnation.
//!
//! Not here: the claims in its messages about logs and votes ([`super::claims`]).

use squall_checkers::violation::{Property, Violation};
use squall_raft::message::{Body, Message};
use squall_raft::observation::Observation;

use super::{At, Check, Fact, Known, broken};
use crate::fault_model::checks::changed_member;

/// This check keeps nothing.
#[derive(Clone, Debug)]
pub struct Reports;

impl Check<Fact<'_>, Known<'_>> for Reports {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(
        &mut self,
        at @ At { node, .. }: At,
        fact: Fact<'_>,
        known: &Known<'_>,
    ) -> Option<Box<Violation>> {
        match fact {
            Fact::Sent { message, .. } | Fact::Greets(message) => sent(node, message, known),
            Fact::Observed(observation) => observed(at, observation, known),
            // A leader steps down first, which answers its clients.
            Fact::Halts
                if known.sight.disks.went_wrong(node)
                    && known.sight.cluster.leaders().any(|leader| leader == node) =>
            {
                broken(
                    Property::Liveness,
                    node,
                    "halts after a disk error, and has not given up its leadership",
                )
            }
            _ => None,
        }
    }
}

#[inline]
fn sent(node: u64, message: &Message, known: &Known<'_>) -> Option<Box<Violation>> {
    // A node has lost all promises of its earlier incarnations.
    let (said, present) = (message.envelope.from.incarnation, known.nodes.incarnation(node));
    if said < present {
        let what = format!(
            "speaks as its incarnation {said}, and began incarnation {present} with an empty disk"
        );
        return broken(Property::AcknowledgedDurable, node, &what);
    }
    if matches!(message.body, Body::SnapshotAck { damaged: true, .. }) {
        unexplained(node, "damage", known)
    } else {
        None
    }
}

#[inline]
fn observed(
    At { ns, node, .. }: At,
    observation: &Observation,
    known: &Known<'_>,
) -> Option<Box<Violation>> {
    let disks = &known.sight.disks;
    let was_changed = |member| known.nodes.has_regrouped && changed_member(known.sight, member);
    match *observation {
        // Without a stamp, one flipped bit makes the last frame look torn.
        Observation::Recovered { .. } if known.nodes.shadow(node)?.lacks_stamp() => {
            broken(Property::AcknowledgedDurable, node, "relies on a last frame that lacks a stamp")
        }
        Observation::RotFound { id } => disks.found_rot(node, ns, id.index.0).judge().err(),
        Observation::StateLost { .. } => disks.gave_up(node, ns, "its state is lost").judge().err(),
        Observation::Repaired { .. } => unexplained(node, "a repair", known),
        // The earlier process of a renewed member may have answered for its empty folder.
        Observation::FollowerLostEntries { follower, .. } => {
            unexplained(node, &format!("that node {follower} has lost entries"), known)
                .filter(|_| !was_changed(follower.0))
        }
        Observation::EntriesLost { .. } => {
            unexplained(node, "lost entries", known).filter(|_| !was_changed(node))
        }
        Observation::ReplicasDiffer { .. } => {
            broken(Property::StateMachineSafety, node, "reports a replica that differs")
        }
        _ => None,
    }
}

/// Judges a report that only spoilt data explains.
#[cold]
fn unexplained(node: u64, what: &str, known: &Known<'_>) -> Option<Box<Violation>> {
    if known.sight.disks.may_have_spoilt_data() {
        return None;
    }
    broken(
        Property::Recoverability,
        node,
        &format!("reports {what}, and no disk has spoilt any data"),
    )
}
