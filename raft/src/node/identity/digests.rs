//! Compares the state machines of the members now and then.
//!
//! A greeting names the last entry that its sender has applied, and the digest of the state there.
//! A receiver that has not got so far keeps the sample until it applies that entry. One of two
//! members is always behind or level, so neither needs a list of past digests, and an entry costs
//! one comparison of indexes.

use crate::observation::Observation;
use crate::types::{LogIndex, NodeId};

/// The samples of other members, and the differences that were found.
#[derive(Clone, Debug, Default)]
pub(in crate::node) struct Digests {
    /// The last entry that this node has applied in this boot, and its digest.
    last: Option<(LogIndex, u64)>,
    /// The digests to compare: at most one for each member, the highest index first.
    samples: Vec<(LogIndex, u64, NodeId)>,
    /// Each member whose state differs, and the first entry at which that was seen.
    differing: Vec<(NodeId, LogIndex)>,
    /// True if the driver compares the states. The node then tells no digests, and raises no alarm.
    is_off: bool,
}

impl Digests {
    pub fn new(is_off: bool) -> Self {
        Self { is_off, ..Self::default() }
    }

    pub(super) const fn last(&self) -> Option<(LogIndex, u64)> {
        if self.is_off { None } else { self.last }
    }

    /// The members whose states differ from this one.
    pub fn differing(&self) -> &[(NodeId, LogIndex)] {
        &self.differing
    }

    /// Notes an applied entry.
    #[inline]
    pub fn applied(&mut self, index: LogIndex, digest: u64, mut report: impl FnMut(Observation)) {
        self.last = Some((index, digest));
        // A snapshot may have skipped the entry of a sample.
        while let Some((at, theirs, member)) = self.samples.pop_if(|(at, ..)| *at <= index) {
            if at == index && theirs != digest {
                self.note_difference(member, index, &mut report);
            }
        }
    }

    /// Takes the sample of another member.
    pub(super) fn offer(
        &mut self,
        member: NodeId,
        (index, theirs): (LogIndex, u64),
        report: impl FnMut(Observation),
    ) {
        match self.last {
            Some((last, ours)) if last == index && ours != theirs => {
                self.note_difference(member, index, report)
            }
            Some((last, _)) if last >= index => {}
            // A member that is always far behind would never reach the newest sample.
            _ if self.samples.iter().any(|(.., from)| *from == member) => {}
            _ => self.samples.insert(
                self.samples.partition_point(|(at, ..)| *at > index),
                (index, theirs, member),
            ),
        }
    }

    /// Raises the alarm, once for each member.
    #[cold]
    pub(super) fn note_difference(
        &mut self,
        member: NodeId,
        index: LogIndex,
        mut report: impl FnMut(Observation),
    ) {
        if !self.is_off && self.differing.iter().all(|(known, _)| *known != member) {
            self.differing.push((member, index));
            report(Observation::ReplicasDiffer { member, index });
        }
    }

    /// Forgets a member that has started again. It may have been repaired.
    pub(super) fn forget(&mut self, member: NodeId) {
        self.differing.retain(|(known, _)| *known != member);
        self.samples.retain(|(.., from)| *from != member);
    }
}
