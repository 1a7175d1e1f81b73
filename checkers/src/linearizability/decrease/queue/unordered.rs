//! Queues that keep no order: each value is independent.
//!
//! A value only has to leave after it came. A dequeue that found nothing requires more: as few
//! values as possible were in the queue. So dequeues of unknown outcome take the values that no
//! other dequeue took. The first one takes the value that was certainly there first. With any other
//! choice, the queue holds a value at all times at which it does with this one.
//! Not here: queues that are first in, first out (`peel`).

use super::LATER;
use super::lives::{Life, NONE};
use crate::mutants::mutant;
use crate::sort;

/// Assigns dequeues of unknown outcome to values, and returns all values; `None` if a value left
/// before it came.
pub(super) fn settle(lives: &mut [Life], unknown: &[(u32, u32)]) -> Option<Vec<u32>> {
    let comes_late = |life: &Life| life.taken.to < life.taken.from;
    if lives.iter().any(comes_late) && !mutant!(LeavesBeforeItCame) {
        return None;
    }
    let mut staying: Vec<&mut Life> =
        lives.iter_mut().filter(|life| life.dequeue == NONE).collect();
    sort::by_number(&mut staying, |life| {
        u64::from(if mutant!(NewestLeavesFirst) { LATER - life.put.to } else { life.put.to })
    });
    for (life, (from, operation)) in staying.into_iter().zip(unknown) {
        (life.dequeue, life.taken.from) = (*operation, life.put.from.max(*from));
    }
    Some((0..).zip(lives).map(|(value, _)| value).collect())
}
