//! Decides whether a greeting comes from the member that it names. Pure functions.
//!
//! Not here: whether the two nodes belong to the same cluster at all ([`super::bootstrap`]).

use super::record::Known;
use crate::greeting::{Greeting, History, Objection, Position};
use crate::types::{Incarnation, LogIndex, NodeId};

/// A drive without protection against power losses may lose this many acknowledged batches. Its
/// member catches up.
const BATCHES_MAY_BE_LOST: u64 = 1;

/// The place of a node in this node's log.
#[derive(Clone, Copy, Debug)]
pub(super) struct Standing {
    /// The peer's incarnation, if it is a member.
    pub present: Option<Incarnation>,
    /// The peer's incarnation according to the committed entries.
    pub committed: Incarnation,
    /// The peer's incarnation according to the last committed entry that it is known to have on its
    /// disk.
    pub stored: Incarnation,
}

/// The consequence of a greeting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The sender's messages count.
    Counts,
    /// The sender may lead, and be heard as a leader. Its votes and acknowledgements do not count,
    /// because this node's log knows the member with another folder.
    MayLead,
    /// The sender is not the member.
    Refused(Objection),
}

#[cfg(feature = "mutants")]
impl Verdict {
    /// The verdict of a node with a mutant.
    pub const fn overlooked_by(self, bug: Option<crate::mutants::Mutant>) -> Self {
        use crate::mutants::Mutant;
        match (bug, self) {
            (Some(Mutant::EmptiedFolderAccepted), Self::Refused(Objection::OtherFolder))
            | (Some(Mutant::OlderCopyAccepted), Self::Refused(Objection::OlderCopy)) => {
                Self::Counts
            }
            _ => self,
        }
    }
}

/// `StartsComparedByNumber`: the memory of a member, if any start with the same number passes for
/// the remembered one.
#[cfg(feature = "mutants")]
pub(super) fn mistaken(
    bug: Option<crate::mutants::Mutant>,
    known: &Known,
    history: &History,
) -> Option<Known> {
    let start = *history.starts.iter().find(|start| start.number == known.start.number)?;
    (bug == Some(crate::mutants::Mutant::StartsComparedByNumber))
        .then_some(Known { start, ..*known })
}

/// Judges the greeting of a node that claims an incarnation. Returns what must be remembered of it,
/// too.
pub(super) fn judge(
    (node, claimed): (NodeId, Incarnation),
    greeting: &Greeting,
    known: Option<&Known>,
    standing: Standing,
) -> (Verdict, Option<Known>) {
    let Greeting { history, position, .. } = greeting;
    let (folder, start) = (history.folder, history.present());
    let new = |since| Known {
        node,
        incarnation: claimed,
        since,
        folder,
        start,
        position: *position,
        is_renewed: false,
    };

    let Some(known) = known else {
        // A new member learns its incarnation from its first entries.
        let is_settled = |present| claimed >= present || position.committed.index > LogIndex(0);
        return (
            Verdict::Counts,
            standing.present.is_some_and(is_settled).then(|| new(Incarnation(0))),
        );
    };

    if known.is_renewed && known.folder == folder {
        let is_final = standing.committed > known.incarnation || standing.present.is_none();
        return (
            if is_final { Verdict::Refused(Objection::Renewed) } else { Verdict::MayLead },
            None,
        );
    }

    if continues(history, claimed, known, standing) && !known.is_renewed {
        let present = standing.present.unwrap_or(known.incarnation);
        let incarnation =
            if claimed == present { claimed.max(known.incarnation) } else { known.incarnation };
        // The greetings of one start may overtake each other.
        let batches = if start == known.start {
            position.batches.max(known.position.batches)
        } else {
            position.batches
        };
        let position =
            Position { batches, committed: position.committed.max(known.position.committed) };
        let verdict = if present < known.since { Verdict::MayLead } else { Verdict::Counts };
        return (verdict, Some(Known { incarnation, position, ..new(known.since) }));
    }

    // Nothing counts that a node says who is not a member, so it may have any folder.
    let Some(present) = standing.present else { return (Verdict::Counts, None) };
    if known.incarnation >= present.max(claimed) {
        return (
            Verdict::Refused(if known.folder == folder {
                Objection::OlderCopy
            } else {
                Objection::OtherFolder
            }),
            None,
        );
    }

    // A later incarnation has a new folder. It is remembered when both logs name that incarnation.
    let verdict = if claimed > present { Verdict::MayLead } else { Verdict::Counts };
    (verdict, (claimed == present).then(|| new(claimed)))
}

/// Returns whether a folder has had all that is remembered of a member.
fn continues(history: &History, claimed: Incarnation, known: &Known, standing: Standing) -> bool {
    let has_batches =
        |batches: u64| batches.saturating_add(BATCHES_MAY_BE_LOST) >= known.position.batches;
    if history.folder != known.folder {
        // A member that was added again claims its new incarnation before that entry is durable, so
        // a crash may take the claim back.
        let lowest = known.incarnation.min(standing.stored).max(known.since);
        return claimed >= lowest && history.adopted_at.is_some_and(has_batches);
    }

    let mut later = history.starts.iter().skip_while(|start| start.number < known.start.number);
    match later.next() {
        Some(start) if start.number == known.start.number => {
            *start == known.start && later.next().is_none_or(|next| has_batches(next.batches))
        }
        // The folder has forgotten the start that is remembered here.
        Some(next) => has_batches(next.batches),
        None => false,
    }
}
