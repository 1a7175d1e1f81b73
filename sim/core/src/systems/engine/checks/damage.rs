//! The rules for a node that starts with a damaged entry which is not committed yet:
//!
//! * It does not acknowledge the entry. Its leader would commit it with one copy too few.
//! * It does not say that it lacks the entry. It may have acknowledged it before, and a candidate
//!   would remove it.
//!
//! If a damaged entry names members, committed or not, the node knows that it may act by the wrong
//! ones.
//!
//! Each does harm only if more disks fail. Not here: whether a node reports its damage
//! (`systems::engine::starts`).

use std::collections::{BTreeMap, BTreeSet};

use squall_checkers::violation::{Property, Violation};
use squall_raft::message::{Body, Message, Promise};
use squall_raft::observation::Observation;
use squall_raft::types::LogId;

use super::{At, Check, Fact, Known, broken};

/// The damaged entries of all nodes.
#[derive(Clone, Debug, Default)]
pub struct Damage {
    /// The entries whose payloads each node has lacked since its start, in order.
    lost: BTreeMap<u64, Vec<LogId>>,
    /// Entries that name members.
    members: BTreeSet<LogId>,
}

impl Check<Fact<'_>, Known<'_>> for Damage {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(
        &mut self,
        At { node, .. }: At,
        fact: Fact<'_>,
        known: &Known<'_>,
    ) -> Option<Box<Violation>> {
        match fact {
            Fact::Sent { message, .. } => {
                return self.sent(node, message, known.raft.last_committed());
            }
            Fact::Observed(observation) => self.observed(node, observation),
            Fact::NamesMembers(id) => _ = self.members.insert(id),
            Fact::Lacks { lost, doubts_members } => {
                return self.started(node, lost.to_vec(), doubts_members);
            }
            _ => {}
        }
        None
    }
}

impl Damage {
    /// Judges a node that has started with these damaged entries.
    fn started(
        &mut self,
        node: u64,
        lost: Vec<LogId>,
        doubts_members: bool,
    ) -> Option<Box<Violation>> {
        let overlooked =
            lost.iter().copied().find(|id| !doubts_members && self.members.contains(id));
        self.lost.extend((!lost.is_empty()).then_some((node, lost)));
        broken(
            Property::ElectionSafety,
            node,
            &format!("is sure of its members, and entry {} with them is damaged", overlooked?),
        )
    }

    /// Forgets entries that are repaired or gone.
    fn observed(&mut self, node: u64, observation: &Observation) {
        let Some(lost) = self.lost.get_mut(&node) else { return };
        match *observation {
            Observation::Mended { id } => lost.retain(|lost| *lost != id),
            Observation::Truncated { last, .. } => lost.retain(|lost| lost.index <= last),
            Observation::Recovered { .. }
            | Observation::LogReplaced { .. }
            | Observation::Repaired { .. } => lost.clear(),
            _ => {}
        }
    }

    /// Judges a message that leaves a node. `committed` is the highest commit index of any node.
    #[inline]
    fn sent(&self, node: u64, message: &Message, committed: u64) -> Option<Box<Violation>> {
        let mut lost = self.lost.get(&node)?.iter().filter(|id| id.index.0 > committed);
        let (says, id) = match (&message.body, message.body.promise()) {
            (Body::Entries { first, lacks: true, .. }, _) => {
                ("says that it lacks", lost.find(|id| *id == first)?)
            }
            (_, Promise::Log(matched)) => ("acknowledges", lost.find(|id| id.index <= matched)?),
            _ => return None,
        };
        broken(
            Property::AcknowledgedDurable,
            node,
            &format!("{says} entry {id}, which is damaged in its log"),
        )
    }
}
