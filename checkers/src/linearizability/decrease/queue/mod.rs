//! Queues: the operations by value, and the verdict.
//!
//! Dequeues of unknown outcome may have taken values that no other dequeue took. It is unknown
//! which one took which value, but that does not matter: the next such value is assigned to the
//! dequeue that was invoked first (`peel`, `unordered`).
//!
//! Not here: whether there is an order (`lives`, `peel`, `unordered`, `order`).
//! Read next: `lives`.

mod lives;
mod order;
mod peel;
mod unordered;

use super::super::object::{Leaves, Object};
use super::super::partition::Partition;
use super::numbers::Numbers;
use super::{LATER, Window};
use crate::model::Queueing;
use crate::mutants::mutant;
use lives::Lives;

/// An operation, with the number of its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum QueueCall {
    Enqueue(u32),
    Dequeue(u32),
    Empty,
    Unknown,
}

struct QueueCalls {
    /// By operation.
    calls: Vec<QueueCall>,
    values: usize,
    has_unknown: bool,
}

impl QueueCalls {
    /// `None` if a value was enqueued twice, or if there is any other operation.
    fn new(queueings: Option<Vec<Queueing<'_>>>) -> Option<Self> {
        let queueings = queueings?;
        let mut numbers = Numbers::default();
        let mut is_enqueued = Vec::new();
        let mut calls = Vec::with_capacity(queueings.len());
        for queueing in queueings {
            let call = match queueing {
                Queueing::Enqueue(value) => QueueCall::Enqueue(numbers.number(value)),
                Queueing::Dequeue(value) => QueueCall::Dequeue(numbers.number(value)),
                Queueing::Empty => QueueCall::Empty,
                Queueing::DequeueUnknown => QueueCall::Unknown,
            };
            is_enqueued.resize(numbers.len(), false);
            if let QueueCall::Enqueue(value) = call
                && std::mem::replace(&mut is_enqueued[value as usize], true)
                && !mutant!(EnqueuedTwiceIsOnce)
            {
                return None;
            }
            calls.push(call);
        }
        let has_unknown = calls.contains(&QueueCall::Unknown);
        Some(Self { calls, values: numbers.len(), has_unknown })
    }
}

/// The dequeues that may have taken a value whose own dequeue had not returned by the end of a
/// prefix.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum InFlight {
    /// Only its own dequeue, if any.
    AsAnswered,
    /// Also dequeues of unknown outcome, as if there were one for each such value.
    ByAny,
}

pub(super) fn judge(object: &dyn Object) -> Option<Result<Vec<u32>, u32>> {
    let by = |leaves| {
        Some((QueueCalls::new(object.all(|operation| object.queueing(operation, leaves)))?, leaves))
    };
    let (calls, leaves) = by(Leaves::Oldest).or_else(|| by(Leaves::Any))?;
    decide(&calls, leaves, object.partition())
}

fn decide(
    calls: &QueueCalls,
    leaves: Leaves,
    partition: &Partition,
) -> Option<Result<Vec<u32>, u32>> {
    let end = u32::try_from(partition.events.len()).ok()?;
    let order = |end, in_flight| Lives::new(calls, partition, end, in_flight)?.order(leaves);
    if let Some(order) = order(end, InFlight::AsAnswered) {
        return Some(Ok(order));
    }
    let (_, operation) = partition.first_death(|end| order(end, InFlight::AsAnswered).is_some())?;
    // The prefix before this return has an order. Check that this one has none, even if a dequeue
    // in flight took nothing.
    let after = partition.ops[operation as usize].returned + 1;
    let is_dead = !calls.has_unknown || order(after, InFlight::ByAny).is_none();
    is_dead.then_some(Err(operation))
}
