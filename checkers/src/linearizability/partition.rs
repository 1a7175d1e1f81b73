//! The intervals in which the operations on one object were pending, in the order of events.
//!
//! Not here: the operations themselves (`object`), the search for an order (`search`, `depth`,
//! `unique`, `decrease`).
//! Read next: `search`.

use crate::mutants::mutant;
use crate::sort;

/// Stands for the return of an operation that never returned.
pub(super) const NEVER: u32 = u32::MAX;

/// An operation that may have had an effect or saw one.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Op {
    /// The position of its invocation among the events.
    pub invoked: u32,
    /// The position of its return among the events. [`NEVER`]: its outcome is unknown, so it may
    /// take effect at any time, or never.
    pub returned: u32,
    /// See [`crate::model::Model::is_read_only`].
    pub read_only: bool,
}

/// An event, with the operation's position in [`Partition::ops`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Event {
    Invoke(u32),
    Return(u32),
}

/// The relevant operations on one object.
#[derive(Debug)]
pub(crate) struct Partition {
    pub ops: Vec<Op>,
    /// By time. Of simultaneous events invocations come first, which makes the operations
    /// concurrent.
    pub events: Vec<Event>,
}

impl Partition {
    /// The operations that returned, in the order of their returns.
    pub(super) fn returned(&self) -> impl Iterator<Item = u32> {
        self.events.iter().filter_map(|event| match event {
            Event::Return(index) => Some(*index),
            Event::Invoke(_) => None,
        })
    }

    /// Visits each operation with the rank of its return, counted from 1. Those without a return
    /// come last, with `u64::MAX`.
    pub(super) fn by_return(&self, visit: &mut dyn FnMut(u32, u64)) {
        self.returned().zip(1..).for_each(|(operation, rank)| visit(operation, rank));
        (0..)
            .zip(&self.ops)
            .filter(|(_, op)| op.returned == NEVER)
            .for_each(|(operation, _)| visit(operation, u64::MAX));
    }

    /// Finds the first return after which there is no order: its position among the events, and its
    /// operation. The whole history must have no order. `has_order` tests a prefix of the events,
    /// given its length.
    pub(super) fn first_death(&self, has_order: impl Fn(u32) -> bool) -> Option<(u32, u32)> {
        let returns = (0..).zip(&self.events).filter_map(|(at, event)| match event {
            Event::Return(operation) => Some((at, *operation)),
            Event::Invoke(_) => None,
        });
        let returns: Vec<(u32, u32)> = returns.collect();
        returns.get(returns.partition_point(|(at, _)| has_order(at + 1))).copied()
    }

    /// Returns the maximum number of operations that are pending at the same time.
    pub(super) fn pending_max(&self) -> usize {
        let (mut pending, mut most) = (0_usize, 0);
        for event in &self.events {
            match event {
                Event::Invoke(_) => pending += 1,
                Event::Return(_) => pending -= 1,
            }
            most = pending.max(most);
        }
        most
    }
}

/// The times of operations, before they are put in order.
#[derive(Debug)]
pub(super) struct Spans {
    ops: Vec<Op>,
    invokes: Vec<(u64, u32)>,
    returns: Vec<(u64, u32)>,
}

impl Spans {
    pub(super) fn with_capacity(count: usize) -> Self {
        Self {
            ops: Vec::with_capacity(count),
            invokes: Vec::with_capacity(count),
            returns: Vec::with_capacity(count),
        }
    }

    /// Adds an operation; `returned_at` is `None` if it has no answer.
    pub(super) fn add(&mut self, invoked_at: u64, returned_at: Option<u64>, read_only: bool) {
        let place = position(self.ops.len());
        self.invokes.push((invoked_at, place));
        if let Some(returned_at) = returned_at {
            let soon = invoked_at.max(returned_at.saturating_sub(1));
            self.returns.push((if mutant!(ReturnsComeFirst) { soon } else { returned_at }, place));
        }
        self.ops.push(Op { invoked: 0, returned: NEVER, read_only });
    }

    /// Merges invocations and returns. Each list is mostly in order already.
    pub(super) fn partition(self) -> Partition {
        let Self { mut ops, mut invokes, mut returns } = self;
        sort::numbered(&mut invokes);
        sort::numbered(&mut returns);
        let mut events = Vec::with_capacity(invokes.len() + returns.len());
        let mut invokes = invokes.into_iter().peekable();
        for (time, index) in returns {
            while let Some((_, invoked)) = invokes.next_if(|(invoked_at, _)| *invoked_at <= time) {
                ops[invoked as usize].invoked = position(events.len());
                events.push(Event::Invoke(invoked));
            }
            ops[index as usize].returned = position(events.len());
            events.push(Event::Return(index));
        }

        for (_, invoked) in invokes {
            ops[invoked as usize].invoked = position(events.len());
            events.push(Event::Invoke(invoked));
        }
        Partition { ops, events }
    }
}

/// Converts a position to the type in which operations and events are numbered.
pub(super) fn position(place: usize) -> u32 {
    u32::try_from(place).expect("an object has fewer than 2^31 operations")
}
