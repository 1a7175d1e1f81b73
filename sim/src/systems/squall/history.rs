//! The clients' history in the order of the log.
//!
//! Not here: the search for an order ([`crate::run::finish`]).

use squall_checkers::history::History;
use squall_raft::node::Node;

use super::log_order::{LogJudge, Placed, respects_real_time};
use super::subject::Subject;
use crate::arena::Arena;
use crate::run::Run;
use crate::run::clients::Source;
use crate::system::WrongAnswer;

impl<S: Subject, A: Arena<Node<S::Machine>>> Run<S, A> {
    /// Judges the history by the order of the log, which makes a search needless.
    pub(super) fn judge_in_log_order(&self, judge: &dyn LogJudge<S::Model>) -> Option<WrongAnswer> {
        let log = Vec::from_iter(in_log_order(self).into_iter().map(|(_, placed)| placed));
        let (at, violation) = respects_real_time(&self.system.model(), &log).and_then(|()| judge.judge(&log)).err()?;
        Some((violation, Some(log[at].operation.returned_at)))
    }

    /// The history as text. Its witness is the order of the operations in the log.
    pub(super) fn written_history(&self) -> Option<String> {
        let mut witness = vec![None; self.history.len()];
        for (place, (position, _)) in (0..).zip(in_log_order(self)) {
            witness[position] = Some(place);
        }
        self.system.write_history(&History::new(self.history.iter().cloned().collect()).ok()?, &witness)
    }
}

/// The operations that have a place in the log, in its order, each behind its position in the history. Reads of a state follow the
/// write that made it, in the order in which they began.
fn in_log_order<S: Subject, A: Arena<Node<S::Machine>>>(run: &Run<S, A>) -> Vec<(usize, Placed<'_, S::Model>)> {
    let mut places = Vec::new();
    let sources = run.sources.iter().flat_map(|sources| sources.iter());
    for (position, (source, operation)) in sources.zip(run.history.iter()).enumerate() {
        let place = match *source {
            Source::Command { session, sequence } => {
                run.judge.applied_at.get(&(session.0, sequence)).map(|index| (*index, false))
            }
            Source::Applied(index) => Some((index.0, false)),
            Source::Answered(index) => Some((index.0, true)),
            Source::Nowhere => None,
        };
        places.extend(place.map(|(index, is_read)| (position, Placed { index, is_read, operation })));
    }
    places.sort_by_key(|(_, placed)| (placed.index, placed.is_read, placed.operation.invoked_at));
    places
}
