//! The rules for a node that starts with a damaged entry which is not committed yet:
//!
//! * It does not acknowledge the entry. Its leader would commit it with one copy too few.
//! * It does not say that it lacks the entry. It may have acknowledged it before, and a candidate would remove it.
//!
//! Either does harm only if more disks fail. Not here: whether a node reports its damage (`run::phases`).

use std::collections::BTreeMap;

use squall_checkers::violation::{Property, Violation};
use squall_raft::message::{Body, Message, Promise};
use squall_raft::observation::Observation;
use squall_raft::types::LogId;

use super::broken;

/// The entries whose payloads each node has lacked since its start, in order.
#[derive(Clone, Debug, Default)]
pub(in crate::run) struct Damage(BTreeMap<u64, Vec<LogId>>);

impl Damage {
    /// Notes the damaged entries of a node that has started.
    pub fn started(&mut self, node: u64, lost: Vec<LogId>) {
        self.0.extend((!lost.is_empty()).then_some((node, lost)));
    }

    /// Forgets entries that are repaired or gone.
    pub fn observed(&mut self, node: u64, observation: &Observation) {
        let Some(lost) = self.0.get_mut(&node) else { return };
        match *observation {
            Observation::Mended { id } => lost.retain(|lost| *lost != id),
            Observation::Truncated { last, .. } => lost.retain(|lost| lost.index <= last),
            Observation::Recovered { .. } | Observation::LogReplaced { .. } | Observation::Repaired { .. } => lost.clear(),
            _ => {}
        }
    }

    /// Judges a message that leaves a node. `committed` is the highest commit index of any node.
    #[inline]
    pub fn sent(&self, node: u64, message: &Message, committed: u64) -> Option<Box<Violation>> {
        let mut lost = self.0.get(&node)?.iter().filter(|id| id.index.0 > committed);
        let (says, id) = match (&message.body, message.body.promise()) {
            (Body::Entries { first, lacks: true, .. }, _) => ("says that it lacks", lost.find(|id| *id == first)?),
            (_, Promise::Log(matched)) => ("acknowledges", lost.find(|id| id.index <= matched)?),
            _ => return None,
        };
        broken(Property::AcknowledgedDurable, node, &format!("{says} entry {id}, which is damaged in its log"))
    }
}
