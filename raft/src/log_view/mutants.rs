//! Faulty operations on a log in memory, for mutants.

use super::LogView;
use crate::entry::{Entry, Payload};

impl LogView {
    /// `TruncationNotLogged`: replaces one entry. The entries after it stay, whatever their terms
    /// are.
    pub(crate) fn overwrite(&mut self, entry: Entry) {
        let following = self.position(entry.id.index).map_or(0, |position| position + 1);
        let stay: Vec<_> = self
            .slots
            .iter()
            .cloned()
            .zip(self.payloads.iter().map(Option::<&Payload>::cloned))
            .skip(following)
            .collect();
        self.truncate(entry.id.index.prev());
        self.take(entry);
        for (slot, payload) in stay {
            self.last.term = slot.term;
            let id = crate::types::LogId { term: slot.term, index: self.last.index.next() };
            self.take(Entry { id, payload: payload.unwrap_or(Payload::Noop) });
        }
    }
}
