//! Stable sorts that are compiled once.
//!
//! The standard library's sort is compiled again for each closure, and in generic code for each
//! model. These sort positions, and then move the items. Not here: hot sorts of plain numbers,
//! which use the standard library.

use std::cmp::Ordering;

/// Sorts items by a number.
pub(crate) fn by_number<T>(items: &mut [T], number: impl Fn(&T) -> u64) {
    Swaps::by_number(items.len(), &|at| number(&items[at])).apply(items);
}

/// Sorts items by a comparison.
pub(crate) fn by<T>(items: &mut [T], compare: impl Fn(&T, &T) -> Ordering) {
    Swaps::by(items.len(), &|one, other| compare(&items[one], &items[other])).apply(items);
}

/// Sorts numbers, each with a position. Most such lists are times of a history, in which no item
/// moves far.
pub(crate) fn numbered(items: &mut [(u64, u32)]) {
    /// The average number of moves per item above which a general sort is used.
    const MOVES: usize = 16;
    let mut moves = items.len();
    for end in 1..items.len() {
        let item = items[end];
        let mut at = end;
        while at > 0 && items[at - 1] > item {
            items[at] = items[at - 1];
            at -= 1;
        }
        items[at] = item;
        match (moves + MOVES).checked_sub(end - at) {
            Some(left) => moves = left,
            None => return items.sort(),
        }
    }
}

/// For each position in turn, the position whose item belongs there.
pub(crate) struct Swaps(Vec<usize>);

impl Swaps {
    /// The swaps that sort `count` items. `number` takes a position.
    pub(crate) fn by_number(count: usize, number: &dyn Fn(usize) -> u64) -> Self {
        let mut items: Vec<(u64, u32)> = (0..count).map(number).zip(0..).collect();
        numbered(&mut items);
        Self::new(items.iter().map(|(_, at)| *at as usize).collect())
    }

    /// The swaps that sort `count` items. `compare` takes two positions.
    pub(crate) fn by(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Self {
        let mut order: Vec<usize> = (0..count).collect();
        order.sort_by(|one, other| compare(*one, *other));
        Self::new(order)
    }

    /// `order` has the present position of each item.
    fn new(mut order: Vec<usize>) -> Self {
        for at in 0..order.len() {
            // An earlier swap has moved the item away.
            while order[at] < at {
                order[at] = order[order[at]];
            }
        }
        Self(order)
    }

    /// Sorts items in place, because a copy of millions might not fit into the memory.
    pub(crate) fn apply<T>(&self, items: &mut [T]) {
        for at in 0..items.len() {
            items.swap(at, self.0[at]);
        }
    }
}

#[cfg(test)]
mod tests {
    /// The lists include all permutations, and all patterns of ties.
    #[test]
    fn items_are_put_in_order_in_place() {
        for length in 0..6_u32 {
            for list in 0..length.pow(length) {
                let items: Vec<(u64, u32)> =
                    (0..length).map(|at| ((list / length.pow(at) % length).into(), at)).collect();
                let [mut sorted, mut by_number, mut compared] =
                    [items.clone(), items.clone(), items];
                sorted.sort();
                super::by_number(&mut by_number, |item| item.0);
                super::by(&mut compared, |one, other| one.0.cmp(&other.0));
                assert_eq!((&by_number, &compared), (&sorted, &sorted));
            }
        }
    }

    /// The inputs are sorted, nearly sorted, with ties, and unsorted enough for the general sort.
    #[test]
    fn sorts_whatever_comes() {
        let orders: [fn(u32) -> u32; 4] =
            [|at| at, |at| at ^ 5, |at| at / 3, |at| at.wrapping_mul(0x9e37_79b9)];
        for order in orders {
            let mut placed: Vec<(u64, u32)> = (0..1_000).map(|at| (order(at).into(), at)).collect();
            let mut sorted = placed.clone();
            sorted.sort();
            super::numbered(&mut placed);
            assert_eq!(placed, sorted);
        }
    }
}
