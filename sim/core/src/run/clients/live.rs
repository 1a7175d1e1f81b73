//! Judges the clients' history while it grows, so that a violation is found soon after it happens.
//!
//! The run asks for a verdict when no operation is in flight, because the answer then costs next to
//! nothing. If the history seems illegal, the whole history is judged again, for the evidence. If
//! the checker cannot decide, the history is judged at the end.
//!
//! Not here: the search for a linearization ([`squall_checkers::linearizability`]).

use squall_checkers::history::Outcome;
use squall_checkers::linearizability::{Limits, SoFar, Stream};
use squall_checkers::model::Model;

/// The maximum number of configurations that one event may cost. A history that needs more is
/// judged at the end, when later events are known.
const CONFIGURATIONS_MAX: u64 = 200;

/// The maximum number of operations in flight. With more, each event may cost as much, and there
/// are hardly any quiet moments. The history is then judged at the end.
const IN_FLIGHT_MAX: usize = 32;

/// The checker that judges a run in progress.
#[derive(Clone)]
pub struct Live<M: Model> {
    /// `None` once the checker has given up.
    stream: Option<Stream<M>>,
    /// Set if an operation has ended since the last verdict.
    news: bool,
}

impl<M: Model + Clone> Live<M> {
    /// A checker with an empty history. Its search is at most as long as the one at the end.
    pub(crate) fn new(model: M, search_max: u64) -> Self {
        let limits =
            Limits { configurations: search_max.min(CONFIGURATIONS_MAX), ..Limits::default() };
        Self { stream: Some(Stream::new(model, limits)), news: false }
    }

    /// Records the start of an operation. No two operations of a run share an id.
    pub(crate) fn invoke(&mut self, id: u64, input: M::Input) {
        if let Some(stream) = &mut self.stream {
            stream.invoke(id, input).expect("each operation has an id of its own");
            if stream.in_flight() > IN_FLIGHT_MAX {
                self.give_up();
            }
        }
    }

    /// Records the end of an operation.
    pub(crate) fn end(&mut self, id: u64, outcome: Outcome<M::Output>) {
        if let Some(stream) = &mut self.stream {
            stream.end(id, outcome).expect("it was invoked, and ends once");
            self.news = true;
        }
    }

    /// The verdict, if it is known: `Some(true)` if the history so far is linearizable.
    pub(crate) fn verdict(&mut self) -> Option<bool> {
        self.news = false;
        match self.stream.as_ref()?.verdict() {
            SoFar::Ok => Some(true),
            SoFar::Illegal { .. } => Some(false),
            SoFar::Unknown { .. } => {
                self.give_up();
                None
            }
        }
    }

    /// True if an operation has ended since the last verdict.
    pub(crate) fn has_news(&self) -> bool {
        self.news
    }

    /// Gives up for the rest of the run.
    pub(crate) fn give_up(&mut self) {
        *self = Self { stream: None, news: false };
    }
}
