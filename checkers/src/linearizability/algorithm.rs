//! Judges one object: runs the algorithms in turn and returns their result.
//!
//! Not here: the algorithms.
//! Read next: `unique`, `decrease`, `search`, `depth`.

use super::limits::{Halt, Limit, Limits, Meter, PENDING_MAX};
use super::object::Object;
use super::search::Stop;
use super::steps::Cut;
use super::{decrease, depth, search, unique};

/// A way to find an order of the operations on one object. Each is exact.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[doc(hidden)]
pub enum Algorithm {
    /// Blocks and zones, in polynomial time. It requires that each written value is unique. It may
    /// decline even then, if a compare-and-set failed.
    UniqueValues,
    /// Takes out the values of queues, or the elements of sets, one by one, in polynomial time. It
    /// requires that nothing is put in twice. The module `decrease` lists the other histories that
    /// it declines.
    DecreaseAndConquer,
    /// Keeps all configurations that the events allow, from event to event.
    ConfigurationSets,
    /// Follows one order after the other, and remembers the configurations that it tried.
    DepthFirst,
}

/// The result for one object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum SearchResult {
    /// An order, as positions of operations.
    Order(Vec<u32>),
    /// There is no order. The events up to the return of this operation are the shortest prefix
    /// without one.
    Dead(u32),
    /// A limit was hit.
    Limit(Limit),
}

/// Runs the polynomial algorithms first. If they decline, the searches compete.
pub(super) fn judge(object: &dyn Object, limits: Limits<'_>) -> SearchResult {
    let polynomial = [Algorithm::UniqueValues, Algorithm::DecreaseAndConquer];
    let found = polynomial.into_iter().find_map(|algorithm| judge_by(algorithm, object, limits));
    found.unwrap_or_else(|| {
        let found = search(object, limits, None);
        found.expect("configuration sets judge every history")
    })
}

/// Runs one algorithm; `None` if it declines.
pub(super) fn judge_by(
    algorithm: Algorithm,
    object: &dyn Object,
    limits: Limits<'_>,
) -> Option<SearchResult> {
    let judge = match algorithm {
        Algorithm::UniqueValues => unique::judge,
        Algorithm::DecreaseAndConquer => decrease::judge,
        Algorithm::ConfigurationSets | Algorithm::DepthFirst => {
            return search(object, limits, Some(algorithm));
        }
    };
    if let Err(limit) = Meter::new(limits).look(0) {
        return Some(SearchResult::Limit(limit));
    }
    Some(proven(object, judge(object)?.map_err(Stop::Dead)))
}

/// Chooses the width of the sets by the number of pending operations. Most histories fit into one
/// word.
fn search(
    object: &dyn Object,
    limits: Limits<'_>,
    only: Option<Algorithm>,
) -> Option<SearchResult> {
    let pending = object.partition().pending_max();
    let found = match pending {
        0..=64 => compete::<1>(object, limits, only),
        65..=128 => compete::<2>(object, limits, only),
        129..=512 => compete::<8>(object, limits, only),
        513..=PENDING_MAX => compete::<{ PENDING_MAX / 64 }>(object, limits, only),
        _ => Err(Stop::Halt(Halt::Limit(Limit::Pending(pending)))),
    };
    Some(proven(object, found))
}

/// The number of configurations per operation that each search may explore in its first turn.
const FIRST_TURN_EACH: u64 = 1;

/// The factor by which each turn is longer than the one before.
const LONGER: u64 = 4;

/// Runs both searches in turns that grow, until one of them finishes.
///
/// Configuration sets are better if there is no order. Depth first finds an order early if there
/// are many. With turns, the cost is at most a few times that of the better search.
fn compete<const W: usize>(
    object: &dyn Object,
    limits: Limits<'_>,
    only: Option<Algorithm>,
) -> Result<Vec<u32>, Stop> {
    let (partition, numbers) = (object.partition(), object.numbers());
    let mut meter = Meter::new(limits);
    if only == Some(Algorithm::DepthFirst) {
        let start = Cut { at: 0, now: 1, machine: object.machine() };
        return depth::Depth::<W>::new(partition, &numbers, &start).run(&mut meter);
    }

    let mut sets = search::Sets::<W>::new(object, &numbers);
    if only.is_some() {
        return sets.run(&mut meter);
    }

    let mut turn = FIRST_TURN_EACH * partition.ops.len() as u64;
    let mut depth: Option<(usize, depth::Depth<'_, W>)> = None;
    loop {
        meter.pause_at = meter.spent().saturating_add(turn);
        match sets.run(&mut meter) {
            Err(Stop::Halt(Halt::Pause)) => {}
            found => return found,
        }
        // The part before the cut of the sets need not be searched again.
        depth.take_if(|(from, _)| *from < sets.cut.at);
        let begin = || (sets.cut.at, depth::Depth::new(partition, &numbers, &sets.cut));
        let (_, depth) = depth.get_or_insert_with(begin);
        meter.pause_at = meter.spent().saturating_add(turn);
        match depth.run(&mut meter) {
            Err(Stop::Halt(Halt::Pause)) => {}
            found => return found.map(|order| [&sets.order[..], &order].concat()),
        }
        turn = turn.saturating_mul(LONGER);
    }
}

/// Replays an order before it is accepted.
fn proven(object: &dyn Object, found: Result<Vec<u32>, Stop>) -> SearchResult {
    match found {
        Err(Stop::Halt(Halt::Limit(limit))) => SearchResult::Limit(limit),
        Err(Stop::Halt(Halt::Pause)) => unreachable!("the last search is not paused"),
        Err(Stop::Dead(operation)) => SearchResult::Dead(operation),
        Ok(order) => {
            assert!(object.is_explained_by(&order), "an algorithm returned an order that is none");
            SearchResult::Order(order)
        }
    }
}
