//! Ctrl-C, which ends any command within a second, even in the middle of its work.
//!
//! Commands with a summary do their work through [`until`]. It starts a thread for the work, and
//! abandons the thread on Ctrl-C, so that the command can print its summary. Any other command ends
//! at once. So does every command on the second Ctrl-C.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use super::INTERRUPTED;
use crate::campaign::panics;

/// The interval at which [`until`] asks whether the results are enough.
const TICK: Duration = Duration::from_millis(100);

/// The longest wait for standard error, which may be blocked.
const TIMEOUT: Duration = Duration::from_millis(300);

type Tell = Box<dyn FnOnce() + Send>;

/// Tells [`until`] about Ctrl-C. `None` if no work is in flight.
static SUMS_UP: Mutex<Option<Tell>> = Mutex::new(None);

/// Handles Ctrl-C from now on.
pub(super) fn install() -> Result<(), ctrlc::Error> {
    ctrlc::set_handler(|| match replace(None) {
        Some(tell) => tell(),
        None => leave(),
    })
}

fn replace(next: Option<Tell>) -> Option<Tell> {
    std::mem::replace(&mut *SUMS_UP.lock().unwrap_or_else(PoisonError::into_inner), next)
}

fn leave() -> ! {
    let (said, heard) = sync_channel(1);
    spawn(move || {
        eprintln!("interrupted");
        let _ = said.send(());
    });
    let _ = heard.recv_timeout(TIMEOUT);
    std::process::exit(i32::from(INTERRUPTED))
}

/// The reason why [`until`] returned.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Ended<T> {
    /// The work is done, with this result.
    Done(T),
    /// Ctrl-C was pressed.
    Interrupted,
    /// The results so far are enough.
    Enough,
}

enum News<T> {
    Done(Result<T, String>),
    Interrupted,
}

/// Does some work on a thread of its own. Returns when the work is done, on Ctrl-C, or when
/// `is_enough` returns true.
///
/// # Panics
/// If the work panics.
pub(super) fn until<T: Send + 'static>(
    mut is_enough: impl FnMut() -> bool,
    work: impl FnOnce() -> T + Send + 'static,
) -> Ended<T> {
    let (tell, news) = sync_channel(2);
    let interrupted = tell.clone();
    replace(Some(Box::new(move || drop(interrupted.send(News::Interrupted)))));
    spawn(move || {
        let result = catch_unwind(AssertUnwindSafe(work)).map_err(|_| panics::take());
        // This fails if `until` has returned already. Then the result is not needed.
        let _ = tell.send(News::Done(result));
    });

    let ended = loop {
        match news.recv_timeout(TICK) {
            Ok(News::Done(Ok(result))) => break Ended::Done(result),
            // Panics again on this thread, which reports the message.
            Ok(News::Done(Err(said))) => panic!("{said}"),
            Ok(News::Interrupted) | Err(RecvTimeoutError::Disconnected) => {
                break Ended::Interrupted;
            }
            Err(RecvTimeoutError::Timeout) if is_enough() => break Ended::Enough,
            Err(RecvTimeoutError::Timeout) => {}
        }
    };
    replace(None);
    ended
}

#[expect(clippy::disallowed_methods, reason = "a thread beside runs, never inside of one")]
fn spawn(work: impl FnOnce() + Send + 'static) {
    drop(std::thread::spawn(work));
}
