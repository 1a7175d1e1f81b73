//! Sets from which nothing is removed, with reads of the whole set.
//!
//! The only requirements are that one operation comes before another one: an add comes before
//! operations that saw the element, and after operations that did not. These requirements never
//! form a cycle. So each operation takes effect as soon as it was invoked and all operations before
//! it took effect. There is an order exactly if none of them returned by then.
//! Not here: the order in which reads saw elements (`chain`).

use super::super::super::partition::Partition;
use super::chain::{Chain, UNSEEN};
use super::{LATER, SetCall, SetCalls, Window};
use crate::mutants::mutant;

/// The requirements of the operations on an element.
#[derive(Debug, Clone, Copy)]
struct Element {
    /// Its add, if it was invoked.
    add: Option<(Window, u32)>,
    /// True if an operation saw it by itself.
    is_present: bool,
    /// The last invocation of an operation that did not see it.
    absent_from: u32,
    /// The gap in which it is added.
    added: u32,
}

/// Gap, rank, kind and operation. The order of steps that differ only in the operation does not
/// matter.
type GrowingStep = (u32, u32, Kind, u32);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Absent,
    Add,
    All,
    Present,
}

/// Returns an order of the operations in the first `end` events; `None` if there is none.
pub(super) fn order(
    calls: &SetCalls,
    chain: &Chain,
    partition: &Partition,
    end: u32,
) -> Option<Vec<u32>> {
    if chain.breaks_after <= end {
        return None;
    }
    let mut steps: Vec<GrowingStep> = Vec::with_capacity(calls.calls.len());
    let mut elements = vec![
        Element { add: None, is_present: false, absent_from: 0, added: LATER };
        calls.elements
    ];

    for ((operation, op), call) in (0..).zip(&partition.ops).zip(&calls.calls) {
        let Some(window) = Window::new(op, end) else { continue };
        match *call {
            SetCall::Add(element) => elements[element as usize].add = Some((window, operation)),
            SetCall::Present(element) if window.is_certain() => {
                elements[element as usize].is_present = true
            }
            SetCall::Absent(element) if window.is_certain() => {
                let element = &mut elements[element as usize];
                element.absent_from = element.absent_from.max(window.from);
                steps.push((window.from, 0, Kind::Absent, operation));
            }
            _ => {}
        }
    }

    add_and_read(&mut elements, chain, partition, end, &mut steps)?;
    for ((operation, op), call) in (0..).zip(&partition.ops).zip(&calls.calls) {
        let (SetCall::Present(element), Some(window)) = (*call, Window::new(op, end)) else {
            continue;
        };
        if window.is_certain() {
            let gap = window.from.max(elements[element as usize].added);
            steps.push((within(window, gap)?, UNSEEN, Kind::Present, operation));
        }
    }
    steps.sort_unstable();
    Some(steps.into_iter().map(|(.., operation)| operation).collect())
}

/// Follows the chain: the elements that a read saw are added before it, all others after it.
fn add_and_read(
    elements: &mut [Element],
    chain: &Chain,
    partition: &Partition,
    end: u32,
    steps: &mut Vec<GrowingStep>,
) -> Option<()> {
    let seen = |(_, read): &&(u32, u32)| partition.ops[*read as usize].returned < end;
    let last_rank = chain.reads.iter().filter(seen).map(|(rank, _)| *rank).next_back();
    let mut reads = chain.reads.iter().filter(seen).peekable();
    let [mut last_add, mut last_read] = [0; 2];
    let mut read_up_to =
        |rank: u32, last_add: u32, last_read: &mut u32, steps: &mut Vec<GrowingStep>| {
            while let Some((rank, read)) = reads.next_if(|(of_read, _)| *of_read < rank) {
                let window = Window::new(&partition.ops[*read as usize], end)?;
                let gap = within(window, window.from.max(last_add))?;
                *last_read = gap.max(*last_read);
                steps.push((gap, *rank, Kind::All, *read));
            }
            Some(())
        };

    for (rank, element) in &chain.elements {
        read_up_to(*rank, last_add, &mut last_read, steps)?;
        let element = &mut elements[*element as usize];
        let is_read = last_rank.is_some_and(|last| *rank <= last);
        let is_needed = is_read
            || element.is_present
            || element.add.is_some_and(|(window, _)| window.is_certain());
        if !is_needed {
            continue;
        }

        let (window, operation) = element.add?;
        element.added = within(
            window,
            window
                .from
                .max(if mutant!(AbsenceIsForgotten) { 0 } else { element.absent_from })
                .max(last_read),
        )?;
        last_add = last_add.max(element.added);
        steps.push((element.added, *rank, Kind::Add, operation));
    }
    read_up_to(UNSEEN, last_add, &mut last_read, steps)
}

/// Returns the gap, if it is not too late.
fn within(window: Window, gap: u32) -> Option<u32> {
    (gap <= window.to).then_some(gap)
}
