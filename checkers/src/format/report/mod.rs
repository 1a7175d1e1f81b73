//! The parts of a report on a judged run that grow with the history, as JSON. They serve
//! `squall check` and its page.
//!
//! They are here because this crate is optimised, and the program is not. Nothing is generic, for
//! the same reason.
//! Not here: the texts for people, and the page's markup.

mod illegal;
mod orders;
mod page;

pub use illegal::{IllegalJson, StartJson};
pub use orders::orders;
pub use page::{Judged, page_data};

use super::UntypedRun;
use crate::history::Outcome;
use crate::linearizability::Explanation;
use crate::sort;
use serde::{Serialize, Serializer};

/// JSON that is written already. A serializer only copies it.
pub type Json = Box<serde_json::value::RawValue>;

/// Returns the number of operations with this outcome.
pub fn count(run: &dyn UntypedRun, outcome: &Outcome<()>) -> usize {
    (0..run.lines().len()).filter(|place| run.operation(*place).outcome == *outcome).count()
}

/// The id and the position of each operation, by id.
struct Places(Vec<(u64, u32)>);

impl Places {
    fn new(run: &dyn UntypedRun) -> Self {
        let mut places: Vec<_> =
            (0..run.lines().len()).map(|place| run.operation(place).id).zip(0..).collect();
        sort::numbered(&mut places);
        Self(places)
    }

    fn get(&self, id: u64) -> Option<usize> {
        // Most files number their operations without gaps.
        let guess = usize::try_from(id.checked_sub(self.0.first()?.0)?).ok();
        let guess = guess.filter(|at| self.0.get(*at).is_some_and(|(other, _)| *other == id));
        let at = guess.or_else(|| self.0.binary_search_by_key(&id, |(id, _)| *id).ok())?;
        Some(self.0[at].1 as usize)
    }

    /// Returns the positions of these operations, in the same order.
    fn of(&self, ids: &[u64]) -> Vec<usize> {
        ids.iter().filter_map(|id| self.get(*id)).collect()
    }

    /// Returns the positions of the operations in these lists, each once and by id.
    fn distinct(&self, lists: &[&[u64]]) -> Vec<usize> {
        let mut is_named = vec![false; self.0.len()];
        for ids in lists {
            self.of(ids).into_iter().for_each(|place| is_named[place] = true);
        }
        self.0.iter().map(|(_, place)| *place as usize).filter(|place| is_named[*place]).collect()
    }
}

/// Returns the ids of all sources of answers.
fn sources(why: &Explanation<usize>) -> Vec<u64> {
    why.answers.iter().flat_map(|answer| &answer.sources).map(|source| source.operation).collect()
}

/// Writes pairs as an object.
fn as_object<S: Serializer>(
    pairs: &[(impl Serialize, impl Serialize)],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_map(pairs.iter().map(|(key, value)| (key, value)))
}
