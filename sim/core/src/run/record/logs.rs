//! The `tracing` lines of a user's code, each with its node and its virtual time.
//!
//! They travel beside the events, so one more line changes no trace hash.

use std::cell::RefCell;
use std::fmt::{self, Write as _};
use std::sync::{Arc, Mutex};

use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Dispatch, Event, Metadata, Subscriber, dispatcher};

use super::text::Seconds;
pub use crate::world::origin::Origin;

type Lines = Arc<Mutex<Vec<(Origin, String)>>>;

thread_local! {
    /// `None` unless an observer shows the lines.
    static KEPT: RefCell<Option<Lines>> = const { RefCell::new(None) };
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} n{}", Seconds(self.at_ns), self.node)
    }
}

/// Does some work, during which [`take`] returns the lines. If it `passes_on`, the program's
/// subscriber sees them, too.
pub fn keeping<T>(passes_on: bool, work: impl FnOnce() -> T) -> T {
    let outer = if passes_on { dispatcher::get_default(Dispatch::clone) } else { Dispatch::none() };
    KEPT.set(Some(Lines::default()));
    let result = dispatcher::with_default(&Dispatch::new(Keeper(outer)), work);
    KEPT.set(None);
    result
}

/// Lets work for another thread keep its lines where this thread does.
pub(crate) fn inherited(work: Box<dyn FnOnce() + Send>) -> Box<dyn FnOnce() + Send> {
    let Some(lines) = KEPT.with_borrow(Clone::clone) else { return work };
    let keeper = dispatcher::get_default(Dispatch::clone);
    Box::new(move || {
        KEPT.set(Some(lines));
        dispatcher::with_default(&keeper, work);
    })
}

/// Returns whether this thread is [keeping] lines.
#[must_use]
pub fn are_kept() -> bool {
    KEPT.with_borrow(Option::is_some)
}

/// The lines since the last call.
pub(crate) fn take() -> Vec<(Origin, String)> {
    KEPT.with_borrow(|kept| Some(std::mem::take(&mut *kept.as_ref()?.lock().ok()?)))
        .unwrap_or_default()
}

/// The origin of a line that is kept. The engine's lines would repeat its events.
fn kept(about: &Metadata<'_>) -> Option<Origin> {
    Origin::present()
        .filter(|_| !matches!(about.target().split("::").next(), Some("squall" | "squall_raft")))
}

/// A subscriber in front of another one. It ignores spans.
struct Keeper(Dispatch);

impl Subscriber for Keeper {
    fn register_callsite(&self, _: &'static Metadata<'static>) -> Interest {
        Interest::sometimes()
    }

    fn enabled(&self, about: &Metadata<'_>) -> bool {
        about.is_event() && (kept(about).is_some() || self.0.enabled(about))
    }

    fn event(&self, event: &Event<'_>) {
        let about = event.metadata();
        if let Some(origin) = kept(about) {
            let mut line = format!("n{} logs {} {}:", origin.node, about.level(), about.target());
            event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
                let _ = if field.name() == "message" {
                    write!(line, " {value:?}")
                } else {
                    write!(line, " {field}={value:?}")
                };
            });
            KEPT.with_borrow(|kept| {
                kept.iter()
                    .flat_map(|kept| kept.lock())
                    .for_each(|mut all| all.push((origin, line.replace('\n', " "))))
            });
        }

        if self.0.enabled(about) {
            self.0.event(event);
        }
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}
