//! Sets: the operations by element, and the verdict.
//!
//! Not here: whether there is an order, if no operation reads the whole set (`elements`), or if
//! nothing is removed (`chain`, `growing`). If both kinds occur, the algorithm declines.
//! Read next: `elements`, `chain`.

mod chain;
mod elements;
mod growing;

use super::super::object::Object;
use super::super::partition::{Partition, position};
use super::numbers::Numbers;
use super::{LATER, Window};
use crate::model::Membership;
use crate::mutants::mutant;

/// An operation, with the number of its element.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SetCall {
    /// The element is new.
    Add(u32),
    /// The element is gone, whether or not it was there.
    Remove(u32),
    /// The element was there, and is gone.
    TakeOut(u32),
    /// The element was there.
    Present(u32),
    /// The element was not there.
    Absent(u32),
    /// The set held exactly these elements: a position in [`SetCalls::reads`].
    All(u32),
}

struct SetCalls {
    /// By operation.
    calls: Vec<SetCall>,
    elements: usize,
    /// The elements that each read of the whole set saw, in ascending order.
    reads: Vec<Vec<u32>>,
}

impl SetCalls {
    /// `None` if more than one operation may have added an element.
    fn new(memberships: Vec<Membership<'_>>) -> Option<Self> {
        let mut numbers = Numbers::default();
        let mut is_added = Vec::new();
        let mut calls = Vec::with_capacity(memberships.len());
        let mut reads = Vec::new();
        for membership in memberships {
            let call = match membership {
                Membership::Add { element, changed: None | Some(true) } => {
                    SetCall::Add(numbers.number(element))
                }
                Membership::Remove { element, changed: None } => {
                    SetCall::Remove(numbers.number(element))
                }
                Membership::Remove { element, changed: Some(true) } => {
                    SetCall::TakeOut(numbers.number(element))
                }
                Membership::Add { element, changed: Some(false) }
                | Membership::Contains { element, answer: true } => {
                    SetCall::Present(numbers.number(element))
                }
                Membership::Remove { element, changed: Some(false) }
                | Membership::Contains { element, answer: false } => {
                    SetCall::Absent(numbers.number(element))
                }
                Membership::All(elements) => {
                    let mut seen: Vec<u32> =
                        elements.into_iter().map(|element| numbers.number(element)).collect();
                    seen.sort_unstable();
                    reads.push(seen);
                    SetCall::All(position(reads.len() - 1))
                }
            };

            is_added.resize(numbers.len(), false);
            if let SetCall::Add(element) = call
                && std::mem::replace(&mut is_added[element as usize], true)
            {
                return None;
            }
            calls.push(call);
        }
        Some(Self { calls, elements: numbers.len(), reads })
    }

    fn has_removals(&self) -> bool {
        self.calls.iter().any(|call| matches!(call, SetCall::Remove(_) | SetCall::TakeOut(_)))
    }
}

pub(super) fn judge(object: &dyn Object) -> Option<Result<Vec<u32>, u32>> {
    let partition = object.partition();
    let calls = SetCalls::new(object.all(|operation| object.membership(operation))?)?;
    if calls.reads.is_empty() {
        let by_element = elements::ByElement::new(&calls);
        return decide(partition, |end| by_element.order(&calls, partition, end));
    }
    if calls.has_removals() && !mutant!(RemovalsWithReads) {
        return None;
    }
    let chain = chain::Chain::new(&calls, partition);
    decide(partition, |end| growing::order(&calls, &chain, partition, end))
}

/// Returns the verdict. `order` returns an order for a prefix of the events, given its length.
fn decide(
    partition: &Partition,
    order: impl Fn(u32) -> Option<Vec<u32>>,
) -> Option<Result<Vec<u32>, u32>> {
    match order(u32::try_from(partition.events.len()).ok()?) {
        Some(order) => Some(Ok(order)),
        None => Some(Err(partition.first_death(|end| order(end).is_some())?.1)),
    }
}
