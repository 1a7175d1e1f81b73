//! Work on its own thread, which is abandoned if it never ends.
//!
//! An executor may keep state per thread, so only the first run of a fresh thread is the same every
//! time. A run may also wait for something that never comes, without events that could be counted.
//! The limit is wall time. It is so generous that a busy machine never reaches it, and only tells a
//! run that hangs from one that continues.
//!
//! Not here: the work itself ([`super::single`]).

use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::Duration;

use crate::run::record::logs;

/// The most wall time that a run may take.
pub(super) const LIMIT: Duration = Duration::from_secs(120);

/// A limit is waited for in this many parts. A process that was suspended, as by Ctrl-Z, then loses
/// only one of them.
const PARTS: u32 = 120;

/// The result of work on its own thread.
#[derive(Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Ended<T> {
    /// The work is done.
    Done(T),
    /// The thread ended without a result.
    Vanished,
    /// The limit has passed. The thread may still run.
    Left,
}

/// Does work on a fresh thread and waits for the result, but not longer than the limit.
pub(super) fn apart<T: Send + 'static>(
    limit: Duration,
    work: impl FnOnce() -> T + Send + 'static,
) -> Ended<T> {
    until(limit, || true, work)
}

/// As [`apart`], but it asks after each period whether the work hangs.
#[doc(hidden)]
pub fn until<T: Send + 'static>(
    period: Duration,
    mut hangs: impl FnMut() -> bool,
    work: impl FnOnce() -> T + Send + 'static,
) -> Ended<T> {
    let result = stream(1, move |done| drop(done.send(work())));
    loop {
        match receive(&result, period) {
            Ok(result) => return Ended::Done(result),
            Err(RecvTimeoutError::Disconnected) => return Ended::Vanished,
            Err(RecvTimeoutError::Timeout) if hangs() => return Ended::Left,
            Err(RecvTimeoutError::Timeout) => {}
        }
    }
}

/// Waits for a value until this process has been awake for the limit.
pub(super) fn receive<T>(from: &Receiver<T>, limit: Duration) -> Result<T, RecvTimeoutError> {
    let mut waits = (0..PARTS).map(|_| from.recv_timeout(limit / PARTS));
    waits
        .find(|result| !matches!(result, Err(RecvTimeoutError::Timeout)))
        .unwrap_or(Err(RecvTimeoutError::Timeout))
}

/// Starts work on a fresh thread. Returns the receiver of the values that the work sends.
pub(super) fn stream<T: Send + 'static>(
    backlog: usize,
    work: impl FnOnce(SyncSender<T>) + Send + 'static,
) -> Receiver<T> {
    let (sender, receiver) = sync_channel(backlog);
    spawn(Box::new(move || work(sender)));
    receiver
}

#[expect(
    clippy::disallowed_methods,
    reason = "one thread for one run; the run itself has no other"
)]
fn spawn(work: Box<dyn FnOnce() + Send>) {
    drop(std::thread::spawn(logs::inherited(work)));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_done_is_returned_and_what_never_ends_is_left() {
        assert_eq!(apart(LIMIT, || 7), Ended::Done(7));
        assert_eq!(
            apart(LIMIT, || std::panic::resume_unwind(Box::new("gone"))),
            Ended::<()>::Vanished
        );
        let (_never, forever) = sync_channel::<()>(0);
        assert_eq!(apart(Duration::from_millis(20), move || forever.recv().is_ok()), Ended::Left);
    }

    #[test]
    fn a_stream_ends_with_its_thread() {
        let numbers =
            stream(2, |sender| (0..100).for_each(|n| sender.send(n).expect("somebody listens")));
        assert_eq!(numbers.iter().sum::<u32>(), 4950);
    }
}
