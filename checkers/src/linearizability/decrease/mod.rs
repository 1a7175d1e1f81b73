//! Collections in which nothing is put in twice: an order in polynomial time.
//!
//! A dequeue then names the enqueue that it follows. The algorithm looks for a value that may go
//! before all others, and removes it from the history with all its operations. If it can remove all
//! values, there is an order. If values are left but none may go first, there is none (Lee and
//! Mathur, Efficient decrease-and-conquer linearizability monitoring, 2025). The elements of a set
//! are independent, so each is removed by itself, as long as no operation reads the whole set. The
//! same holds for the values of a queue that keeps no order.
//!
//! | object | condition | declined |
//! | --- | --- | --- |
//! | queue, ordered or not | no value was enqueued twice | some histories with dequeues of unknown outcome |
//! | set | no element was added twice, except by adds that changed nothing | reads of the whole set together with removals |
//!
//! The history of a queue is declined if it died while a dequeue was in flight, and a dequeue of
//! unknown outcome may have taken the same value.
//!
//! Prefixes of the history are judged in the same way, so bisection finds the return at which the
//! history died.
//!
//! Not here: histories in which something is put in twice. The searches handle them.
//! Read next: `queue`, `set`.

mod numbers;
mod queue;
mod set;

use super::object::Object;
use super::partition::Op;

/// Returns an order of the operations, or the operation at whose return the history died. `None` if
/// the algorithm declines.
pub(super) fn judge(object: &dyn Object) -> Option<Result<Vec<u32>, u32>> {
    queue::judge(object).or_else(|| set::judge(object))
}

/// Stands for the last gap of an operation that had not returned, and for the first gap of an
/// operation that does not exist.
const LATER: u32 = u32::MAX;

/// The time in which an operation may take effect: from the first to the last of these gaps between
/// events. A gap has the number of the event before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Window {
    from: u32,
    to: u32,
}

impl Window {
    /// The window after the first `end` events; `None` if the operation was not invoked by then.
    fn new(op: &Op, end: u32) -> Option<Self> {
        let to = if op.returned < end { op.returned - 1 } else { LATER };
        (op.invoked < end).then_some(Self { from: op.invoked, to })
    }

    /// Returns whether the operation returned. Others may have taken effect, but need not have.
    fn is_certain(self) -> bool {
        self.to != LATER
    }
}
