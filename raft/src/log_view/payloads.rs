//! The places of the payloads in memory, one for each entry of a log.
//!
//! Entries that arrive together stay in their batch, which the disk and the followers share too.
//! That saves a clone of each payload. The place of the last entry holds the batch, and the others
//! point to it. So the batch is freed when its last payload is evicted.
//!
//! Not here: which payloads are evicted (`cache`).

use crate::entry::{Entries, Payload};
use crate::shared::SharedVec;

#[derive(Clone, Debug, Default)]
pub(super) struct Payloads(SharedVec<Place>);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
enum Place {
    #[default]
    Absent,
    Own(Payload),
    /// The last entry of a batch.
    Last(Entries),
    /// An entry that lies this many places before the last one of its batch.
    Before(usize),
}

/// Equal payloads are equal in whichever batches they have come.
impl PartialEq for Payloads {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Eq for Payloads {}

impl Payloads {
    /// The payload at a position, if it is in memory.
    #[inline]
    pub fn get(&self, position: usize) -> Option<&Payload> {
        let (distance, last) = match self.0.get(position)? {
            Place::Own(payload) => return Some(payload),
            Place::Before(distance) => (*distance, self.0.get(position + distance)?),
            place => (0, place),
        };
        let Place::Last(batch) = last else { return None };
        batch.iter().nth_back(distance).map(|entry| &entry.payload)
    }

    pub fn iter(&self) -> impl Iterator<Item = Option<&Payload>> {
        (0..self.0.len()).map(|position| self.get(position))
    }

    #[inline]
    pub fn push(&mut self, payload: Payload) {
        self.0.push(Place::Own(payload));
    }

    /// Adds a place without a payload. Many such places take no memory.
    pub fn push_absent(&mut self) {
        self.0.push_default();
    }

    #[inline]
    pub fn push_batch(&mut self, batch: &Entries) {
        match &**batch {
            [] => {}
            [one] => self.0.push_with(|| Place::Own(one.payload.clone())),
            _ => {
                (1..batch.len())
                    .rev()
                    .for_each(|distance| self.0.push_with(|| Place::Before(distance)));
                self.0.push_with(|| Place::Last(Entries::clone(batch)));
            }
        }
    }

    /// Replaces or removes the payload at a position.
    pub fn set(&mut self, position: usize, payload: Option<Payload>) {
        if matches!(self.0.get(position), Some(Place::Last(_))) {
            self.leave_batch(position);
        }
        if let Some(place) = self.0.get_mut(position) {
            *place = payload.map_or(Place::Absent, Place::Own);
        }
    }

    /// Frees the memory of the places around a position if none of them has a payload.
    pub fn compact(&mut self, position: usize) {
        self.0.share_blank(position);
    }

    /// Removes all places from position `len` on.
    pub fn truncate(&mut self, len: usize) {
        let ends_a_batch = |position: &usize| matches!(self.0.get(*position), Some(Place::Last(_)));
        if let Some(last) = (len..self.0.len()).find(ends_a_batch) {
            self.leave_batch(last);
        }
        self.0.truncate(len);
    }

    /// The places from a position on.
    pub fn after(&self, gone: usize) -> Self {
        let mut rest = Self::default();
        for place in self.0.iter().skip(gone) {
            if matches!(place, Place::Absent) {
                rest.push_absent()
            } else {
                rest.0.push(place.clone())
            }
        }
        rest
    }

    /// Gives the places that point to the last one of a batch payloads of their own.
    fn leave_batch(&mut self, last: usize) {
        let Some(Place::Last(batch)) = self.0.get(last).cloned() else { return };
        for (position, entry) in (0..last).rev().zip(batch.iter().rev().skip(1)) {
            // `get_mut` copies a shared chunk.
            if matches!(self.0.get(position), Some(Place::Before(_)))
                && let Some(place) = self.0.get_mut(position)
            {
                *place = Place::Own(entry.payload.clone());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::entry::Entry;
    use crate::shared::CHUNK;
    use crate::types::LogId;

    fn payload(number: usize) -> Payload {
        Payload::Command(number.to_le_bytes().to_vec().into())
    }

    fn batch(numbers: std::ops::Range<usize>) -> Entries {
        numbers.map(|number| Entry { id: LogId::default(), payload: payload(number) }).collect()
    }

    proptest! {
        #![proptest_config(squall_effort::cases(256))]

        #[test]
        fn they_equal_a_plain_vector(
            steps in prop::collection::vec((0..7_u8, 0..200_usize), 1..40)
        ) {
            let (mut payloads, mut plain) = (Payloads::default(), Vec::new());
            for (step, (kind, number)) in steps.into_iter().enumerate() {
                let (new, at) = (step * 1_000, number % plain.len().max(1));
                match kind {
                    0 | 1 => {
                        let batch = batch(new..new + if kind == 0 { number } else { number % 4 });
                        payloads.push_batch(&batch);
                        plain.extend(batch.iter().map(|entry| Some(entry.payload.clone())));
                    }
                    2 => {
                        payloads.push_absent();
                        plain.push(None);
                    }
                    3 | 4 => if let Some(place) = plain.iter_mut().nth_back(at) {
                        *place = (kind == 3).then(|| payload(new));
                        payloads.set(payloads.0.len() - 1 - at, place.clone());
                    },
                    5 => {
                        plain.truncate(plain.len() - at);
                        payloads.truncate(plain.len());
                    }
                    _ => (payloads, plain) = (payloads.after(at), plain.split_off(at)),
                }
                prop_assert!(payloads.iter().eq(plain.iter().map(Option::as_ref)));
            }
        }
    }

    #[test]
    fn evicted_payloads_keep_neither_their_batch_nor_their_places() {
        let (mut payloads, batch) = (Payloads::default(), batch(0..4 * CHUNK));
        payloads.push_batch(&batch);
        for position in 0..batch.len() {
            assert_eq!(Entries::strong_count(&batch), 2);
            payloads.set(position, None);
            payloads.compact(position);
        }
        assert_eq!(Entries::strong_count(&batch), 1);
        assert!(
            std::ptr::eq(payloads.0.get(0).unwrap(), payloads.0.get(3 * CHUNK).unwrap()),
            "they share one chunk"
        );
    }
}
