//! Reads that wait for the state machine. One task takes them to its thread together, so no read
//! depends on another caller.
//!
//! Not here: how recent the state must be ([`crate::server::handle::reads`]).

use std::any::Any;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};

use tokio::sync::oneshot;

use crate::server::env::tasks::lock;
use crate::server::handle::driver::{Read, Value};

/// The result of a [`Read`], or the payload of its panic.
pub(in crate::server::handle) type Outcome = Result<Option<Value>, Box<dyn Any + Send>>;

/// Clones share the queue.
#[derive(Clone, Default)]
pub(in crate::server::handle) struct ReadQueue(Arc<Mutex<Queue>>);

#[derive(Default)]
struct Queue {
    last: u64,
    has_task: bool,
    reads: BTreeMap<u64, (Read, oneshot::Sender<Outcome>)>,
}

/// A place in the queue. Dropping it takes the read back, whose closure may hold a handle that
/// keeps the member running.
pub(in crate::server::handle) struct Ticket<'a> {
    queue: &'a ReadQueue,
    number: u64,
    pub outcome: oneshot::Receiver<Outcome>,
}

impl ReadQueue {
    /// Adds a read for which the present state is recent enough.
    pub fn push(&self, read: Read) -> Ticket<'_> {
        let (queue, (done, outcome)) = (&mut *lock(&self.0), oneshot::channel());
        queue.last += 1;
        queue.reads.insert(queue.last, (read, done));
        Ticket { queue: self, number: queue.last, outcome }
    }

    /// Returns true if no task serves the queue. The caller must then start one.
    pub fn needs_task(&self) -> bool {
        !std::mem::replace(&mut lock(&self.0).has_task, true)
    }

    /// Returns whether reads wait. If not, the task must end.
    pub fn keeps_task(&self) -> bool {
        let queue = &mut *lock(&self.0);
        queue.has_task = !queue.reads.is_empty();
        queue.has_task
    }

    /// Ends all reads without an outcome.
    pub fn clear(&self) {
        let reads = std::mem::take(&mut lock(&self.0).reads);
        drop(reads);
    }

    /// Combines all waiting reads into one. Reads that arrive afterwards may need a later state, so
    /// they wait for the next one.
    pub fn all(&self) -> Read {
        let (queue, last) = (self.clone(), lock(&self.0).last);
        Box::new(move |machine| {
            while let Some((read, done)) = queue.pop(last) {
                // The caller may have gone.
                drop(done.send(catch_unwind(AssertUnwindSafe(|| read(machine)))));
            }
            None
        })
    }

    fn pop(&self, last: u64) -> Option<(Read, oneshot::Sender<Outcome>)> {
        lock(&self.0)
            .reads
            .first_entry()
            .filter(|first| *first.key() <= last)
            .map(|first| first.remove())
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        // The closure is the user's, so it is dropped without the lock.
        let read = lock(&self.queue.0).reads.remove(&self.number);
        drop(read);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trip_runs_neither_later_reads_nor_those_that_were_given_up_and_survives_a_panic() {
        let (queue, fine) = (ReadQueue::default(), || -> Read { Box::new(|_| Some(Box::new(()))) });
        let held = Arc::new(());
        let copy = Arc::clone(&held);
        drop(queue.push(Box::new(move |_| Some(Box::new(copy)))));
        assert_eq!(Arc::strong_count(&held), 1);
        let (mut panics, mut second) =
            (queue.push(Box::new(|_| panic!("planted"))), queue.push(fine()));
        let (trip, mut later) = (queue.all(), queue.push(fine()));
        trip(&());
        assert!(matches!(panics.outcome.try_recv(), Ok(Err(_))));
        assert!(matches!(second.outcome.try_recv(), Ok(Ok(Some(_)))));
        assert!(later.outcome.try_recv().is_err());
    }
}
