//! The differences that a fingerprint sees, and those that it does not.

use std::collections::BTreeSet;

use super::*;

fn of(value: impl Serialize) -> u64 {
    fingerprint(&value).unwrap()
}

/// A map that shows its entries in the given order.
struct Map<const N: usize>([(u8, u8); N]);

impl<const N: usize> Serialize for Map<N> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_map(self.0)
    }
}

#[test]
fn fingerprints_never_change() {
    let scalars = (
        true,
        -1,
        u128::MAX,
        0.1,
        f32::NAN,
        'é',
        "more than eight bytes",
        c"bytes",
        Some(()),
        Some(None::<u8>),
        HOME,
    );

    let containers =
        (vec![1, 2], Map([(1, 2)]), Field { value: Ok::<u8, u8>(1) }, Adjacent::Two(1, 2));
    assert_eq!(
        [of(scalars), of(containers)],
        [10_604_634_767_083_745_467, 8_756_242_456_569_507_695]
    );
}

#[test]
fn these_differences_go_unseen() {
    values! { struct Skipped { value: u8, #[serde(skip)] skipped: u8 } }
    assert_eq!(of(Map([(1, 2), (3, 4)])), of(Map([(3, 4), (1, 2)])));
    assert_eq!(of(b"ab".to_vec()), of(b"ba".to_vec()));
    assert_eq!(of(f64::NAN), of(f32::from_bits(0xff80_0001)));
    assert_eq!(of(Skipped { value: 1, skipped: 2 }), of(Field { value: 1 }));
    assert_eq!(of(Either::<u8, u64>::Left(1)), of(Either::<u8, u64>::Right(1)));
    assert_eq!(of(1_u8), of(Some(Newtype(1_i128))));
}

#[test]
fn similar_values_differ() {
    let mut all = vec![
        of(()),
        of(None::<u8>),
        of(Some(())),
        of(Some(None::<u8>)),
        of(0),
        of(0.0),
        of(-0.0),
        of(""),
        of("\0"),
    ];

    all.extend([
        of("ab"),
        of("ba"),
        of(c"ab"),
        of(c"ba"),
        of(Ok::<u8, u8>(1)),
        of(Err::<u8, u8>(1)),
    ]);

    all.extend((0..20).map(|copies| of(vec![99; copies])));
    for [a, b, c, d] in
        (0..10_000_u16).map(|number| [1, 10, 100, 1000].map(|unit| (number / unit % 10) as u8))
    {
        all.push(of([a, b, c, d]));
        all.extend((a < c).then(|| of(Map([(a, b), (c, d)]))));
        all.extend([a, b, c, d].is_sorted().then(|| of(vec![a, b, c, d])));
        all.extend(
            (a <= b && c <= d && (a, b) <= (c, d)).then(|| of(vec![vec![a, b], vec![c, d]])),
        );
    }
    assert_eq!(all.iter().collect::<BTreeSet<_>>().len(), all.len());
}
