//! Finds the field in which two replicas differ.
//!
//! The engine's digest covers only answers, and does not say where they differ.

use std::collections::BTreeMap;

use squall_raft::Applying;

use super::value::difference;

/// A member's answer to a command, and its state afterwards, as texts.
pub(super) struct Sample {
    pub node: u64,
    pub is_old: bool,
    pub answer: String,
    pub state: Option<String>,
}

/// The first sample of each entry and each version in one cluster.
#[derive(Default)]
pub(super) struct Comparison(BTreeMap<u64, Vec<Sample>>);

/// Returns whether each run compares the states at an entry. Early states are small, and shrunk
/// runs have no others.
pub(super) const fn is_sampled(at: &Applying) -> bool {
    at.index.0 <= 24 || at.index.0.is_power_of_two() || at.index.0.is_multiple_of(256)
}

impl Comparison {
    /// Returns the difference from an earlier sample, in words.
    pub fn add(
        &mut self,
        at: &Applying,
        command: &dyn Fn() -> String,
        new: Sample,
    ) -> Option<String> {
        let known = self.0.entry(at.index.0).or_default();
        let found = known.iter().find_map(|old| {
            let states = old
                .state
                .as_ref()
                .zip(new.state.as_ref())
                .filter(|(one, other)| old.is_old == new.is_old && one != other);
            let (what, (one, other)) = states
                .map_or(("answers to", (&old.answer, &new.answer)), |states| {
                    ("states after", states)
                });
            let how = (one != other).then(|| difference(one, other))??;
            let hint = match old.is_old == new.is_old {
                true => {
                    "replicas differ if a snapshot loses a part of the state, as with \
                     `#[serde(skip)]`"
                }
                false => {
                    "they run different versions, and a command must keep the effect that it had \
                     in `Applying::version`"
                }
            };
            Some(format!(
                "n{} and n{} differ in their {what} `{}` at entry {}: {how}; {hint}",
                old.node,
                new.node,
                command(),
                at.index
            ))
        });

        if known.iter().all(|old| old.is_old != new.is_old) {
            known.push(new);
        }
        found
    }
}
