//! Values that wait for an answer, under ids that only count upwards.
//!
//! Answers mostly come in the order of their requests. A queue then needs neither the search nor
//! the allocations of a tree.

use std::collections::VecDeque;

/// A map whose keys are inserted in ascending order.
pub(super) struct Outstanding<T> {
    /// A value that was removed out of order leaves a gap. At most half of the places are gaps.
    places: VecDeque<(u64, Option<T>)>,
    len: usize,
}

impl<T> Default for Outstanding<T> {
    fn default() -> Self {
        Self { places: VecDeque::new(), len: 0 }
    }
}

impl<T> Outstanding<T> {
    pub const fn len(&self) -> usize {
        self.len
    }

    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn push(&mut self, id: u64, value: T) {
        debug_assert!(self.places.back().is_none_or(|(last, _)| *last < id), "ids ascend");
        self.places.push_back((id, Some(value)));
        self.len += 1;
    }

    pub fn remove(&mut self, id: u64) -> Option<T> {
        let position = if self.places.front()?.0 == id {
            0
        } else {
            self.places.binary_search_by_key(&id, |(id, _)| *id).ok()?
        };
        let value = self.places[position].1.take()?;
        self.len -= 1;

        while self.places.pop_front_if(|(_, value)| value.is_none()).is_some() {}
        // One request that is never answered must not keep the places of all later ones.
        if self.places.len() > 2 * self.len {
            self.retain(|_| true);
        }
        Some(value)
    }

    pub fn retain(&mut self, keeps: impl Fn(&T) -> bool) {
        self.places.retain(|(_, value)| value.as_ref().is_some_and(&keeps));
        self.len = self.places.len();
    }

    pub fn into_values(self) -> impl Iterator<Item = T> {
        self.places.into_iter().filter_map(|(_, value)| value)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(squall_effort::cases(256))]

        /// Each step inserts its number, or removes an id that may be missing.
        #[test]
        fn it_is_a_map_with_few_gaps(
            steps in prop::collection::vec(prop::option::weighted(0.7, 0..8_u64), 0..200)
        ) {
            let (mut queue, mut map) = (Outstanding::default(), BTreeMap::new());
            for (number, step) in (8..).zip(steps) {
                if let Some(age) = step {
                    prop_assert_eq!(queue.remove(number - age), map.remove(&(number - age)));
                } else {
                    queue.push(number, !number);
                    map.insert(number, !number);
                }
                prop_assert_eq!(queue.len(), map.len());
                prop_assert!(queue.places.len() <= 2 * map.len());
            }
            prop_assert!(queue.into_values().eq(map.into_values()));
        }
    }
}
