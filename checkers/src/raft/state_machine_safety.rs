//! State machine safety at the state machine (paper, §5.4.3): after the same index, all nodes have
//! the same state. Several bugs show only here: the logs agree, but the states that result from
//! them do not.
//!
//! Not here: whether nodes commit the same entries ([`super::committed`]).

use super::mirror::Sighting;
use super::observation::Observation;
use super::shared::ByIndex;
use crate::violation::{Property, Verdict, Violation};

#[derive(Clone, Copy, Debug)]
struct AppliedState {
    digest: u64,
    by: Sighting,
}

/// The state after each index, as the first node that applied it reported it.
#[derive(Clone, Debug, Default)]
pub(super) struct States {
    by_index: ByIndex<AppliedState>,
}

impl States {
    #[inline]
    pub(super) fn record(&mut self, index: u64, digest: u64, by: Sighting) -> Verdict {
        match self.by_index.get(index) {
            Some(first) if first.digest == digest => Ok(()),
            Some(first) => Err(differs(index, *first, AppliedState { digest, by })),
            None => {
                self.by_index.set(index, AppliedState { digest, by });
                Ok(())
            }
        }
    }
}

#[cold]
fn differs(index: u64, first: AppliedState, second: AppliedState) -> Box<Violation> {
    let message = format!(
        "nodes {} and {} are in different states after applying index {index}: digest {:016x} and \
         {:016x}",
        first.by.node, second.by.node, first.digest, second.digest
    );
    let applied = Observation::Apply { node: first.by.node, index, digest: first.digest };
    Violation::new(Property::StateMachineSafety, message).because([first.by.says(applied)])
}
