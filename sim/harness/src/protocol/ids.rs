//! The ids by which the nodes of a protocol know each other. Scenarios and traces know them by
//! their numbers, from 1.

use crate::entropy::v1::mix;

/// The ids that a protocol accepts for its nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Ids {
    /// The id of a node is its number.
    Numbers,
    /// Each seed draws ids above 0, in any order and with gaps. The last digit of an id is the
    /// node's number.
    Positive,
    /// The same, but one node may have the id 0.
    Any,
}

impl Ids {
    /// The id of each node, in the order of their numbers.
    pub(super) fn draw(self, seed: u64, nodes: u64) -> Vec<u64> {
        let below = |what, bound| mix(seed, what, 1, 0, 0) % bound;
        let tens = match below(0, 8) {
            _ if self == Self::Numbers => 1,
            0 | 1 => 1,
            2 => u64::MAX / 10,
            _ => 100,
        };
        let is_zero = |node| self == Self::Any && node == below(u64::MAX, 4 * nodes);
        (1..=nodes)
            .map(|node| if is_zero(node) { 0 } else { below(node, tens) * 10 + node })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_end_in_their_numbers_and_come_in_any_order() {
        let all = |ids: Ids| (0..100).map(move |seed| ids.draw(seed, 3));
        assert!(all(Ids::Numbers).all(|ids| ids == [1, 2, 3]));
        assert!(all(Ids::Positive).all(|ids| ids.iter().map(|id| id % 10).eq(1..=3)));
        assert!(all(Ids::Positive).any(|ids| !ids.is_sorted() && ids[0] > u64::MAX / 2));
        assert_eq!(
            all(Ids::Any).map(|ids| ids.iter().filter(|id| **id == 0).count()).max(),
            Some(1)
        );
    }
}
