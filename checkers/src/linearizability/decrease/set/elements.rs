//! Sets that no operation reads as a whole: each element is independent.
//!
//! An element that is added once is absent, then present, and absent again after its removal. It
//! must be present from the first return to the last invocation of the operations that saw it. For
//! operations that did not see it, a short presence is best. So the add takes effect as late as
//! possible, and the removal as early as possible. There is an order exactly if all other
//! operations fit around them.
//! Not here: reads of the whole set (`growing`).

use super::super::super::partition::Partition;
use super::{LATER, SetCall, SetCalls, Window};
use crate::mutants::mutant;

/// The operations on each element.
pub(super) struct ByElement(Vec<Vec<u32>>);

/// The position of an operation among others on the same element in the same gap.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Before,
    Add,
    Present,
    Remove,
    After,
}

/// The gap, the phase and the operation.
type ElementStep = (u32, Phase, u32);

impl ByElement {
    pub(super) fn new(calls: &SetCalls) -> Self {
        let mut by_element = vec![Vec::new(); calls.elements];
        for (operation, call) in (0..).zip(&calls.calls) {
            match *call {
                SetCall::Add(element)
                | SetCall::Remove(element)
                | SetCall::TakeOut(element)
                | SetCall::Present(element)
                | SetCall::Absent(element) => by_element[element as usize].push(operation),
                SetCall::All(_) => {}
            }
        }
        Self(by_element)
    }

    /// Returns an order of the operations in the first `end` events; `None` if there is none.
    pub(super) fn order(
        &self,
        calls: &SetCalls,
        partition: &Partition,
        end: u32,
    ) -> Option<Vec<u32>> {
        let mut steps: Vec<ElementStep> = Vec::with_capacity(calls.calls.len());
        let mut here = Vec::new();
        for operations in &self.0 {
            here.clear();
            let windows = operations
                .iter()
                .map(|place| (*place, Window::new(&partition.ops[*place as usize], end)));
            here.extend(
                windows.filter_map(|(place, window)| {
                    Some((calls.calls[place as usize], window?, place))
                }),
            );
            Stay::new(&here)?.arrange(&here, &mut steps)?;
        }
        steps.sort_unstable();
        Some(steps.into_iter().map(|(.., operation)| operation).collect())
    }
}

/// The time in which an element is present.
#[derive(Debug, Clone, Copy)]
struct Stay {
    begins: u32,
    ends: u32,
    /// The operation that removes it, if one does.
    remove: Option<u32>,
}

/// An element that is never present.
const NEVER_THERE: Stay = Stay { begins: LATER, ends: LATER, remove: None };

impl Stay {
    /// `None` if the element cannot have been present when it was seen.
    fn new(operations: &[(SetCall, Window, u32)]) -> Option<Self> {
        let (mut add, mut taken_out) = (None, None);
        let (mut first_return, mut last_invocation, mut was_seen) = (LATER, 0, false);
        for (call, window, operation) in operations {
            match call {
                SetCall::Add(_) => add = Some(*window),
                SetCall::Present(_) if window.is_certain() => {
                    first_return = first_return.min(window.to);
                    last_invocation = last_invocation.max(window.from);
                    was_seen = true;
                }
                SetCall::TakeOut(_)
                    if window.is_certain() && taken_out.is_some() && !mutant!(TakenOutTwice) =>
                {
                    return None;
                }
                SetCall::TakeOut(_) if window.is_certain() => {
                    taken_out = Some((*window, *operation))
                }
                _ => {}
            }
        }

        if !(was_seen || taken_out.is_some() || add.is_some_and(Window::is_certain)) {
            return Some(NEVER_THERE);
        }
        let add = add?;
        let latest_begin = first_return.min(add.to);
        let earliest_end = last_invocation.max(add.from);
        let candidates = operations.iter().filter(|(call, window, _)| {
            matches!(call, SetCall::Remove(_) | SetCall::TakeOut(_)) && earliest_end <= window.to
        });
        let remove = taken_out.or_else(|| {
            candidates
                .map(|(_, window, place)| (*window, *place))
                .min_by_key(|(window, _)| window.from)
        });
        let ends = remove.map_or(LATER, |(window, _)| earliest_end.max(window.from));
        if latest_begin < add.from && !mutant!(SeenBeforeItsAdd) {
            return None;
        }

        // If no operation requires it to stay, it comes and goes at one moment.
        Some(Self {
            begins: latest_begin.min(ends),
            ends,
            remove: remove.map(|(_, operation)| operation),
        })
    }

    /// Places the operations around it; `None` if one has no place.
    fn arrange(
        &self,
        operations: &[(SetCall, Window, u32)],
        steps: &mut Vec<ElementStep>,
    ) -> Option<()> {
        let is_there = self.begins != LATER;
        for (call, window, operation) in operations {
            let (gap, phase) = match call {
                SetCall::Add(_) if is_there => (self.begins, Phase::Add),
                SetCall::Remove(_) | SetCall::TakeOut(_) if self.remove == Some(*operation) => {
                    (self.ends, Phase::Remove)
                }
                _ if !window.is_certain() => continue,
                SetCall::Present(_) => (window.from.max(self.begins), Phase::Present),
                _ if window.from <= self.begins => (window.from, Phase::Before),
                _ => (window.from.max(self.ends), Phase::After),
            };
            if window.to < gap {
                return None;
            }
            steps.push((gap, phase, *operation));
        }
        Some(())
    }
}
