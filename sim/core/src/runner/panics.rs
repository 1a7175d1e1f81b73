//! Keeps the message of a panic for the code that catches it.
//!
//! Panics of the system under test are verdicts, so the hook does not print them. The code that
//! catches a panic takes its message and its place in the source, on the same thread. A second
//! panic before that ends the process. The hook prints both then, because nothing else would report
//! them.

use std::io::{self, Write as _};
use std::panic;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread::ThreadId;

/// A panic that was caught.
#[doc(hidden)]
pub struct Panic {
    pub message: String,
    /// The file and the line. A panic that the simulator raises for a user's code has none.
    pub place: Option<String>,
}

/// Panics that were not taken yet, one per thread.
static LAST: Mutex<Vec<(ThreadId, Panic)>> = Mutex::new(Vec::new());

/// The number of panics on all threads. It is cheaper to read than [`LAST`].
static COUNT: AtomicU64 = AtomicU64::new(0);

#[expect(clippy::disallowed_methods, reason = "tells whose panic it was; nothing in a run sees it")]
fn this_thread() -> ThreadId {
    std::thread::current().id()
}

/// Installs the hook, for the whole process.
pub fn keep_quiet() {
    panic::set_hook(Box::new(|info| {
        let payload = info.payload();
        let text = payload
            .downcast_ref::<String>()
            .map(String::as_str)
            .or_else(|| payload.downcast_ref::<&str>().copied());
        let place =
            info.location().map(|place| format!("{}:{}", portable(place.file()), place.line()));
        let at = place.as_ref().map(|place| format!(" at {place}")).unwrap_or_default();
        let text = format!("{}{at}", text.unwrap_or("a panic without a message"));
        let text = String::from_iter(text.split_inclusive(' ').map(portable));
        let place = named_place(&text).map(str::to_owned).or(place);
        let (mut last, me) = (LAST.lock().unwrap_or_else(PoisonError::into_inner), this_thread());
        if let Some((_, Panic { message: first, .. })) =
            last.iter().find(|(thread, _)| *thread == me)
        {
            let _ =
                writeln!(io::stderr(), "panicked: {first}; and while that was cleared up: {text}");
        }
        last.retain(|(thread, _)| *thread != me);
        last.push((me, Panic { message: text, place }));
        COUNT.fetch_add(1, Ordering::Relaxed);
    }));
}

/// Does some work, and then passes on any panic that the work has caught. The driver catches those
/// of a state machine, for example.
#[doc(hidden)]
pub fn without_catching(work: impl FnOnce()) {
    let before = COUNT.load(Ordering::Relaxed);
    work();
    let is_mine = || {
        LAST.lock()
            .unwrap_or_else(PoisonError::into_inner)
            .iter()
            .any(|(thread, _)| *thread == this_thread())
    };
    if COUNT.load(Ordering::Relaxed) != before && is_mine() {
        Panic::take().raise();
    }
}

/// The first place in a source that a message names. A library of assertions raises all its panics
/// at one place of its own, and names the place of the broken assertion.
fn named_place(message: &str) -> Option<&str> {
    let is_place =
        |word: &&str| word.rsplit_once(".rs:").is_some_and(|(_, line)| line.parse::<u32>().is_ok());
    message.split_whitespace().find(is_place)
}

/// The path of a source in a downloaded crate begins with that crate, so that a failure reads the
/// same on every machine.
fn portable(file: &str) -> &str {
    file.split_once("/registry/src/")
        .and_then(|(_, rest)| rest.split_once('/'))
        .map_or(file, |(_, rest)| rest)
}

/// Unwinds with this message as it stands, without the place of the call.
#[doc(hidden)]
pub fn raise(message: String) -> ! {
    Panic { message, place: None }.raise()
}

/// Takes the message of the last panic on this thread.
#[must_use]
pub fn take() -> String {
    Panic::take().message
}

impl Panic {
    /// Takes the last panic on this thread.
    pub fn take() -> Self {
        let (mut last, me) = (LAST.lock().unwrap_or_else(PoisonError::into_inner), this_thread());
        let mine = last.iter().position(|(thread, _)| *thread == me);
        mine.map_or_else(
            || Self { message: "a panic without a message".to_owned(), place: None },
            |at| last.swap_remove(at).1,
        )
    }

    /// Unwinds with this message and this place.
    pub fn raise(self) -> ! {
        let payload = Box::new(self.message.clone());
        LAST.lock().unwrap_or_else(PoisonError::into_inner).push((this_thread(), self));
        COUNT.fetch_add(1, Ordering::Relaxed);
        panic::resume_unwind(payload)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_has_the_first_place_that_its_message_names() {
        assert_eq!(
            named_place("invalid state at raft/state.rs:184 \n at checks/valid.rs:96"),
            Some("raft/state.rs:184")
        );
        assert_eq!(named_place("cannot read main.rs: gone"), None);
    }
}
