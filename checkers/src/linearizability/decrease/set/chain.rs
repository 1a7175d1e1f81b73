//! Reads of a whole set that only grows, ordered by the elements that they saw.
//!
//! Of two reads, one must have seen all elements that the other one saw. So they form a chain, and
//! each element has a rank: that of the first read in the chain that saw it.
//! Not here: real time (`growing`).

use super::super::super::partition::{Event, Partition};
use super::{SetCall, SetCalls};
use crate::mutants::mutant;
use std::collections::BTreeMap;
use std::ops::Bound;

/// The rank of elements that no read saw.
pub(super) const UNSEEN: u32 = u32::MAX;

pub(super) struct Chain {
    /// The number of events up to the return of the first read that breaks the chain.
    pub breaks_after: u32,
    /// Elements by rank, ranks in ascending order.
    pub elements: Vec<(u32, u32)>,
    /// Reads that returned before that, as positions of operations, also by rank.
    pub reads: Vec<(u32, u32)>,
}

impl Chain {
    pub(super) fn new(calls: &SetCalls, partition: &Partition) -> Self {
        let mut breaks_after = u32::MAX;
        // By the number of elements seen: the elements, and the reads that saw them.
        let mut links: BTreeMap<usize, (&[u32], Vec<u32>)> = BTreeMap::new();
        for (at, event) in (1..).zip(&partition.events) {
            let Event::Return(operation) = *event else { continue };
            let SetCall::All(read) = calls.calls[operation as usize] else { continue };
            let seen = &calls.reads[read as usize][..];
            if !fits(&links, seen) {
                breaks_after = at;
                break;
            }
            links.entry(seen.len()).or_insert((seen, Vec::new())).1.push(operation);
        }

        let mut rank_of = vec![UNSEEN; calls.elements];
        let mut reads = Vec::new();
        for (rank, (seen, operations)) in (0..).zip(links.values()) {
            for element in *seen {
                rank_of[*element as usize] = rank.min(rank_of[*element as usize]);
            }
            reads.extend(operations.iter().map(|operation| (rank, *operation)));
        }

        let mut elements: Vec<(u32, u32)> =
            (0..).zip(rank_of).map(|(element, rank)| (rank, element)).collect();
        elements.sort_unstable();
        Self { breaks_after, elements, reads }
    }
}

/// Returns whether a read fits between those that saw less and those that saw more.
fn fits(links: &BTreeMap<usize, (&[u32], Vec<u32>)>, seen: &[u32]) -> bool {
    let less = links.range(..=seen.len()).next_back();
    let more = links.range((Bound::Excluded(seen.len()), Bound::Unbounded)).next();
    let more = more.filter(|_| !mutant!(ReadsThatSawMoreAreForgotten));
    less.is_none_or(|(_, (less, _))| is_within(less, seen))
        && more.is_none_or(|(_, (more, _))| is_within(seen, more))
}

/// Returns whether `many` contains all of `few`. Both are in ascending order.
fn is_within(few: &[u32], many: &[u32]) -> bool {
    let mut many = many.iter();
    few.iter().all(|element| many.any(|other| other == element))
}
