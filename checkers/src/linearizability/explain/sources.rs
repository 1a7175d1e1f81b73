//! The possible sources of an answer.
//!
//! Sources are found by the effects of operations, not by their names, so this works for every
//! model. An operation is a source if the answer is possible after it and was not before. If no
//! single operation suffices (a list of three elements has three appends), the sources are a
//! minimal set with which the answer can be ordered.
//!
//! Not here: the operations that contradict the answer (`core`).

use super::super::AnyHistory;
use super::super::limits::Limits;
use super::super::object::Bare;
use super::minimal::Search;
use super::possible::{Part, Prefix};
use super::{Answer, Source, relation};
use crate::sort;

/// The operations that make an answer possible by themselves.
pub(super) enum Alone {
    /// None is needed: the answer is possible before any other operation.
    Nothing,
    /// Each of these operations suffices.
    Any(Vec<Bare>),
}

/// Finds the operations that make an answer possible by themselves, among all operations of its
/// key.
pub(super) fn alone(history: &dyn AnyHistory, of_key: &[u32], answered: u64) -> Alone {
    let places = || of_key.iter().map(|place| *place as usize);
    let place =
        places().find(|place| history.bare(*place).id == answered).expect("it is about this key");
    if history.is_possible_after(None, place) {
        return Alone::Nothing;
    }
    let would_do =
        |source: &usize| *source != place && history.is_possible_after(Some(*source), place);
    Alone::Any(places().filter(would_do).map(|source| history.bare(source)).collect())
}

/// Finds the sources of the answer to the operation at `place`.
pub(super) fn answer(
    prefix: &Prefix<'_>,
    alone: Alone,
    place: usize,
    limits: Limits<'_>,
) -> Answer {
    let operation = prefix.operation(place);
    let mut answer = Answer {
        operation: operation.id,
        fits_initially: false,
        sources: vec![],
        is_complete: true,
    };
    let mut sources = match alone {
        Alone::Nothing => return Answer { fits_initially: true, ..answer },
        Alone::Any(sources) => sources,
    };
    if sources.is_empty() {
        let (needed, is_complete) = together(prefix, place, limits);
        sources = needed.iter().map(|place| prefix.operation(*place)).collect();
        answer.is_complete = is_complete;
    }
    sort::by(&mut sources, |one, other| {
        (one.invoked_at, one.id).cmp(&(other.invoked_at, other.id))
    });
    answer.sources = sources
        .iter()
        .map(|source| Source { operation: source.id, relation: relation(source, &operation) })
        .collect();
    answer
}

/// Finds a minimal set with which the answer can be ordered, by positions. Also returns whether
/// that is certain.
fn together(prefix: &Prefix<'_>, place: usize, limits: Limits<'_>) -> (Vec<usize>, bool) {
    let suffices = |set: &[usize], limits: Limits<'_>, spent: &mut u64| {
        let mut parts = vec![Part::Absent; prefix.len()];
        set.iter().for_each(|place| parts[*place] = Part::Optional);
        parts[place] = Part::Certain;
        prefix.is_possible(&parts, limits, spent)
    };
    let mut candidates: Vec<usize> = (0..prefix.len()).filter(|other| *other != place).collect();
    sort::by_number(&mut candidates, |place| prefix.operation(*place).invoked_at);
    candidates.reverse();
    match suffices(&candidates, limits, &mut 0) {
        Some(true) => {}
        is_impossible => return (Vec::new(), is_impossible.is_some()),
    }

    let mut search = Search::new(suffices, limits);
    let mut needed = Vec::new();
    search.minimize(&mut needed, candidates);
    (needed, !search.hit_limit)
}
