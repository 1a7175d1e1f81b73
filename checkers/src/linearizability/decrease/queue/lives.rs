//! The life of each value in a queue: the times at which it can have been enqueued, and dequeued.
//!
//! A value that was never dequeued counts as dequeued after all events, like all others that
//! remain. So every life has both ends. An enqueue or dequeue that had not returned counts only if
//! the other end requires it.
//! Not here: the order of lives (`peel`).

use super::super::super::partition::Partition;
use super::{InFlight, LATER, QueueCall, QueueCalls, Window};
use crate::mutants::mutant;

/// Stands for a missing operation.
pub(super) const NONE: u32 = u32::MAX;

/// A value that was in the queue.
#[derive(Debug, Clone, Copy)]
pub(super) struct Life {
    pub enqueue: u32,
    pub put: Window,
    /// [`NONE`] if the value was not dequeued.
    pub dequeue: u32,
    pub taken: Window,
}

const NOTHING: Life = {
    let never = Window { from: LATER, to: LATER };
    Life { enqueue: NONE, put: never, dequeue: NONE, taken: never }
};

/// The lives and dequeues in the first events.
pub(super) struct Lives {
    pub lives: Vec<Life>,
    /// Dequeues that found nothing.
    pub empty: Vec<(Window, u32)>,
    /// Dequeues of unknown outcome, by the gap in which they were invoked.
    pub unknown: Vec<(u32, u32)>,
}

impl Lives {
    /// `None` if a value was dequeued twice, or never enqueued.
    pub(super) fn new(
        calls: &QueueCalls,
        partition: &Partition,
        end: u32,
        in_flight: InFlight,
    ) -> Option<Self> {
        let mut lives = vec![NOTHING; calls.values];
        let (mut empty, mut unknown) = (Vec::new(), Vec::new());
        for ((operation, op), call) in (0..).zip(&partition.ops).zip(&calls.calls) {
            let Some(window) = Window::new(op, end) else { continue };
            match *call {
                QueueCall::Enqueue(value) => {
                    let life = &mut lives[value as usize];
                    (life.enqueue, life.put) = (operation, window);
                }
                QueueCall::Dequeue(value) => lives[value as usize].leave(operation, window)?,
                QueueCall::Empty if window.is_certain() => empty.push((window, operation)),
                QueueCall::Empty => {}
                QueueCall::Unknown => unknown.push((window.from, operation)),
            }
        }

        unknown.sort_unstable();
        lives.retain(|life| {
            (life.put.is_certain() && !(mutant!(WhatStaysNeverCame) && life.dequeue == NONE))
                || life.taken.is_certain()
        });
        for life in &mut lives {
            let by_any =
                unknown.first().filter(|_| in_flight == InFlight::ByAny && life.is_in_flight());
            if let Some((from, _)) = by_any {
                life.taken.from = life.taken.from.min(*from);
            }
            life.narrow()?;
        }
        Some(Self { lives, empty, unknown })
    }
}

impl Life {
    /// Notes a dequeue; `None` if the value was certainly dequeued twice.
    fn leave(&mut self, operation: u32, window: Window) -> Option<()> {
        if window.is_certain() && self.taken.is_certain() && !mutant!(DequeuedTwiceIsOnce) {
            return None;
        }
        // Of two dequeues that had not returned, the one invoked first can do everything that the
        // other can.
        if window.is_certain() || (!self.taken.is_certain() && window.from < self.taken.from) {
            (self.dequeue, self.taken) = (operation, window);
        }
        Some(())
    }

    /// Returns whether a dequeue that had not returned may have taken it.
    fn is_in_flight(&self) -> bool {
        self.dequeue != NONE && !self.taken.is_certain()
    }

    /// Moves the dequeue after the enqueue; `None` if the value was never enqueued. If the dequeue
    /// had returned before that, the value waits for itself in `peel`, so there is no order. A
    /// value that left before another one came goes first.
    fn narrow(&mut self) -> Option<()> {
        self.taken.from = self.taken.from.max(self.put.from);
        (self.enqueue != NONE).then_some(())
    }
}
