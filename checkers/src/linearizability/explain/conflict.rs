//! The minimal set of operations that cannot be ordered.
//!
//! A set is a *conflict* if its operations cannot be ordered, whichever of the others are left out
//! ([`super::Core`] says why). Every set that contains a conflict is a conflict. So a minimal one
//! can be found one operation at a time (`minimal`). Operations near the death are tried first.
//!
//! Not here: the test whether a set is a conflict (`possible`).

use super::minimal::Search;
use super::possible::{Part, Prefix};
use crate::linearizability::limits::Limits;
use crate::sort;

/// A core, by positions in the prefix.
pub(super) struct Conflict {
    pub places: Vec<usize>,
    pub is_minimal: bool,
}

/// Finds a core: minimal, unless a limit was hit.
pub(super) fn find(prefix: &Prefix<'_>, limits: Limits<'_>) -> Conflict {
    let mut candidates: Vec<usize> =
        prefix.answered().filter(|place| *place != prefix.culprit).collect();
    sort::by_number(&mut candidates, |place| prefix.operation(*place).returned_at);
    candidates.reverse();
    let is_conflict = |set: &[usize], limits: Limits<'_>, spent: &mut u64| {
        let mut parts = vec![Part::Optional; prefix.len()];
        set.iter().for_each(|place| parts[*place] = Part::Certain);
        prefix.is_possible(&parts, limits, spent).map(|is_possible| !is_possible)
    };
    let mut search = Search::new(is_conflict, limits);
    // Without the return of the culprit there is an order, so the culprit is part of every
    // conflict.
    let mut places = vec![prefix.culprit];
    search.minimize(&mut places, candidates);
    sort::by_number(&mut places, |place| *place as u64);
    Conflict { places, is_minimal: !search.hit_limit }
}
