//! The story of a failure: the few events that have led to it.
//!
//! It begins at the events that the check has named, and follows their causes. Of the other events
//! it takes only those that can have had an influence on them. Faults and rare events weigh most,
//! and each repetition weighs less. A user's system has further rules (`of_user`).
//! Read next: [`chronicle`], which has all events.

pub mod chronicle;
mod losses;
mod of_user;
mod values;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use squall_checkers::violation::Property;
use squall_raft::observation::RoleKind;

use self::chronicle::{Chronicle, Entry, Kind};
pub use self::values::excerpt;
use crate::run::text::Seconds;
use crate::system::Gist;

const LENGTH_MIN: usize = 10;
const LENGTH_MAX: usize = 30;

/// The weight of an event that the check has named, and the least weight of one that is worth a
/// line.
const NAMED: u32 = 120;
const WORTH: u32 = 25;

/// The weight of a lost write, and of a late message with an effect.
const MISHAP: u32 = 96;

impl Chronicle {
    /// The place of the entry at which the run has failed.
    pub fn violation(&self) -> Option<usize> {
        let last =
            self.probe.evidence.last().and_then(|last| {
                self.entries.iter().rposition(|entry| entry.number == Some(*last))
            });
        last.filter(|at| self.entries[*at].at_ns == self.probe.failed_at_ns)
            .or(self.entries.len().checked_sub(1))
    }

    /// The places of the story's entries, in ascending order.
    pub fn story(&self) -> Vec<usize> {
        let Some(end) = self.violation() else { return Vec::new() };
        let failure = self.probe.failure.as_ref();
        let message = failure.map_or("", |failure| &failure.message);
        let numbers = Vec::from_iter(
            message
                .split(|c: char| !c.is_alphanumeric())
                .filter_map(|word| word.parse::<u64>().ok()),
        );
        // A stall comes from what has not happened, and a check without evidence may have compared
        // any nodes.
        let all_count = self.probe.evidence.is_empty()
            || failure.is_some_and(|it| it.property == Property::Liveness);
        let (mut weights, mut passed_on) = (vec![0; end + 1], vec![0; end + 1]);
        let (effects, mut has_changed_node) = (self.first_effects(), vec![false; end + 1]);
        let of_application =
            [Property::StateMachineSafety, Property::Linearizability, Property::Panic];
        let blames_application =
            !effects.is_empty() && failure.is_some_and(|it| of_application.contains(&it.property));
        let is_of_protocol = self.is_of_user && !self.has_programs && effects.is_empty();
        // By node: its last entry that has an influence on a named event.
        let (mut reach, mut repeats) = (BTreeMap::new(), BTreeMap::new());
        for (at, entry) in self.entries[..=end].iter().enumerate().rev() {
            let is_named = at == end
                || entry.number.is_some_and(|number| self.probe.evidence.contains(&number));
            let is_effect = effects.contains(&at);
            let is_outside =
                is_effect || matches!(entry.kind, Kind::Fault | Kind::Operation | Kind::Stopped);
            if !(is_named || all_count || is_outside || reach.get(&entry.node) >= Some(&at)) {
                continue;
            }
            for at in entry.cause.into_iter().chain(is_named.then_some(at)) {
                reach
                    .entry(self.entries[at].node)
                    .and_modify(|last: &mut usize| *last = at.max(*last))
                    .or_insert(at);
            }
            // A late message matters if it has changed its receiver.
            let does_harm = entry.is_mishap && (entry.kind == Kind::Disk || has_changed_node[at]);
            let mut own = if does_harm { MISHAP } else { weight(entry, is_effect, &numbers) };
            if own > 0 {
                // All mishaps of a node count as repetitions, because a slow link makes each
                // message late.
                let letters =
                    entry.text.chars().filter(|letter| letter.is_ascii_alphabetic() && !does_harm);
                let shape = String::from_iter(letters.take(if is_outside { 5 } else { 12 }));
                let seen: &mut u32 = repeats.entry((entry.node, shape)).or_default();
                own = own.saturating_sub(*seen * if is_outside { 6 } else { 14 });
                *seen += 1;
                // The simulator cannot tell which messages of a protocol are routine. The latest
                // ones fill the story.
                if is_of_protocol && matches!(entry.kind, Kind::Received { .. }) {
                    own = own.max(WORTH);
                }
            }
            let chained = if is_named { NAMED } else { passed_on[at] };
            // The arrival of a message says all that its sending does, and so does the end of a
            // disk operation.
            let is_implied = !is_named && matches!(entry.kind, Kind::Sent { .. } | Kind::Disk);
            weights[at] = if is_implied { own } else { own.max(chained) } + u32::from(at == end);
            if blames_application && !is_named && is_of_engine(entry, is_effect) {
                weights[at] = 0;
            }
            if let Some(cause) = entry.cause {
                has_changed_node[cause] |= matches!(
                    entry.kind,
                    Kind::Observed(_) | Kind::Disk | Kind::Client | Kind::Stopped
                );
                let step = if entry.kind == Kind::DiskDone { 30 } else { 10 };
                passed_on[cause] =
                    passed_on[cause].max(chained.saturating_sub(step)).max(own.saturating_sub(28));
            }
        }
        if self.is_of_user && failure.is_some_and(|it| it.property != Property::Liveness) {
            self.weigh_for_user(message, &mut weights);
        }

        let mut places = Vec::from_iter(0..=end);
        places.sort_by_key(|at| Reverse((weights[*at], *at)));
        places.truncate(
            places
                .partition_point(|at| weights[*at] >= WORTH)
                .clamp(if blames_application { 1 } else { LENGTH_MIN }, LENGTH_MAX),
        );
        places.sort_unstable();
        places
    }

    /// The places at which a user's commands take effect. Other members repeat them later.
    fn first_effects(&self) -> BTreeSet<usize> {
        let mut seen = BTreeSet::new();
        let mut is_first = |entry: &Entry| {
            matches!(
                entry.kind, Kind::Observed(Gist::Applied(index)) if seen.insert(index)
            )
        };
        self.entries
            .iter()
            .enumerate()
            .filter_map(|(at, entry)| is_first(entry).then_some(at))
            .collect()
    }

    /// The story as text. A line names its nearest cause in the story, unless that is the line
    /// before.
    pub fn story_lines(&self) -> Vec<String> {
        let story = self.story();
        let line = |(n, at): (usize, &usize)| {
            let Entry { at_ns, number, text, cause, .. } = &self.entries[*at];
            let cause = std::iter::successors(*cause, |at| self.entries[*at].cause)
                .take(6)
                .find(|at| story.contains(at));
            let cause = cause
                .filter(|at| story[..n].last() != Some(at))
                .and_then(|at| self.entries[at].number);
            let [number, cause] =
                [number.map(|it| format!("#{it}")), cause.map(|it| format!(" (because of #{it})"))]
                    .map(Option::unwrap_or_default);
            format!("{} {number:<6} {text}{cause}", Seconds(*at_ns))
        };
        story.iter().enumerate().map(line).collect()
    }
}

/// Returns whether an event is a step of the engine that a user's state machine cannot notice.
const fn is_of_engine(entry: &Entry, is_first_effect: bool) -> bool {
    match entry.kind {
        Kind::Observed(Gist::Applied(_)) => !is_first_effect,
        Kind::Observed(gist) => !matches!(
            gist,
            Gist::Printed
                | Gist::Role(RoleKind::Leader, 2..)
                | Gist::Replaced(..)
                | Gist::Recovered(1.., _)
        ),
        kind => !matches!(kind, Kind::Fault | Kind::Operation | Kind::Stopped),
    }
}

/// The weight of an entry by itself. `numbers` are those in the message of the failure.
fn weight(entry: &Entry, is_first_effect: bool, numbers: &[u64]) -> u32 {
    match entry.kind {
        Kind::Fault => 92,
        Kind::Observed(Gist::Role(RoleKind::Leader, _)) => 88,
        Kind::Stopped | Kind::Observed(Gist::Truncated(_) | Gist::Replaced(..)) => 80,
        Kind::Observed(Gist::Recovered(1.., _)) | Kind::Operation => 76,
        Kind::Observed(Gist::Applied(index)) if is_first_effect => {
            if numbers.contains(&index) {
                110
            } else {
                76
            }
        }
        Kind::Started if entry.at_ns > 0 => 50,
        Kind::Received { is_copy: true } => 70,
        Kind::Sent { fate, .. } if fate.lost || fate.reordered => 64,
        Kind::Observed(Gist::Appended(_, index) | Gist::Committed(index))
            if numbers.contains(&index) =>
        {
            62
        }
        Kind::Observed(Gist::Rare | Gist::Printed | Gist::Purged(_)) => 60,
        Kind::Observed(Gist::Role(..)) => 48,
        Kind::Observed(Gist::Term(_) | Gist::Appended(..) | Gist::Committed(_)) => 36,
        Kind::Dropped | Kind::Received { .. } => 28,
        _ => 0,
    }
}
