//! Properties over serde's whole data model and its usual attributes, and over damaged bytes.

use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::{option, test_runner::Config};

use super::*;

values! {
    struct Pair(Model, u8);

    #[serde(transparent)]
    struct Transparent { inner: Model }

    #[serde(rename_all = "camelCase", deny_unknown_fields)]
    struct Attributes {
        #[serde(default, skip_serializing_if = "Option::is_none")]
        left_out: Option<Option<Model>>,
        #[serde(rename = "new", alias = "old")]
        renamed: u8,
        #[serde(skip)]
        skipped: u8,
    }

    enum Model {
        Empty,
        Scalars(bool, char, String),
        Unsigned(u8, u16, u32, u64),
        Signed { a: i8, b: i16, c: i32, d: i64 },
        Floats(f32, f64),
        Bytes(std::ffi::CString),
        Units((), Unit),
        Options(Option<Option<Newtype<Option<()>>>>, Option<Unit>),
        Json(Option<serde_json::Value>),
        Address(IpAddr, SocketAddr),
        Sequence(Vec<Option<Model>>),
        Map(BTreeMap<(i8, Option<Option<bool>>), Model>),
        Pair(Box<Pair>),
        Transparent(Box<Transparent>),
        Attributes(Box<Attributes>),
        Tagged(Box<Tagged<Model>>),
        Adjacent(Box<Adjacent<Model>>),
        Untagged(Box<Either<Field<Model>, u8>>),
        Flat(Box<Flat<Field<Model>>>),
    }
}

/// Numbers of each length.
fn bits() -> impl Strategy<Value = u64> {
    (any::<u64>(), 0..64).prop_map(|(bits, shift)| bits >> shift)
}

fn model() -> impl Strategy<Value = Model> {
    let leaf = prop_oneof![
        Just(Model::Empty),
        any::<(bool, char, String)>().prop_map(|(a, b, c)| Model::Scalars(a, b, c)),
        (any::<(u8, u16, u32)>(), bits()).prop_map(|((a, b, c), d)| Model::Unsigned(a, b, c, d)),
        any::<(i8, i16, i32, i64)>().prop_map(|(a, b, c, d)| Model::Signed { a, b, c, d }),
        any::<(f32, f64)>().prop_map(|(a, b)| Model::Floats(a, b)),
        any::<std::ffi::CString>().prop_map(Model::Bytes),
        Just(Model::Units((), Unit)),
        (option::of(option::of(any::<Option<()>>().prop_map(Newtype))), option::of(Just(Unit)))
            .prop_map(|(a, b)| Model::Options(a, b)),
        option::of(any::<Option<Vec<Option<i8>>>>().prop_map(Into::into)).prop_map(Model::Json),
        any::<(IpAddr, u16)>().prop_map(|(ip, port)| Model::Address(ip, (ip, port).into())),
    ];

    leaf.prop_recursive(4, 24, 2, |inner| {
        let wrapped = (inner.clone(), 0..9).prop_map(|(value, kind)| match kind {
            0 => Model::Pair(Pair(value, 1).into()),
            1 => Model::Transparent(Transparent { inner: value }.into()),
            2 => Model::Tagged(Tagged::Full { value }.into()),
            3 => Model::Tagged(Tagged::Empty.into()),
            4 => Model::Adjacent(Adjacent::One(value).into()),
            5 => Model::Adjacent(Adjacent::Two(value, 1).into()),
            6 => Model::Adjacent(Adjacent::Empty.into()),
            7 => Model::Untagged(Either::Left(Field { value }).into()),
            _ => Model::Flat(Flat { id: 1, rest: Field { value } }.into()),
        });
        prop_oneof![
            5 => wrapped,
            1 => vec(option::of(inner.clone()), 0..3).prop_map(Model::Sequence),
            1 => btree_map(any::<(i8, Option<Option<bool>>)>(), inner.clone(), 0..3)
                .prop_map(Model::Map),
            1 => option::of(option::of(inner)).prop_map(
                |left_out| Model::Attributes(Attributes { left_out, renamed: 1, skipped: 0 }.into())
            ),
        ]
    })
}

/// Mostly bytes that begin short items, so that a few of them often form a value.
fn byte() -> impl Strategy<Value = u8> {
    let low = prop_oneof![6 => 0..4_u8, 1 => 20..28_u8, 1 => Just(31)];
    prop_oneof![
        6 => (0..8_u8, low).prop_map(|(major, low)| major << 5 | low),
        1 => Just(0xff),
        1 => any::<u8>()
    ]
}

/// The values are compared as text, because a NaN equals nothing.
fn means_the_same<T: DeserializeOwned + Debug>(bytes: &[u8]) {
    let new = decode::<T>(bytes).ok().filter(|_| Format::of(bytes) == First);
    assert_eq!(format!("{new:?}"), format!("{:?}", old_value::<T>(bytes)), "{bytes:02x?}");
}

proptest! {
    #![proptest_config(Config { failure_persistence: None, ..squall_effort::cases(256) })]

    #[test]
    fn every_value_arrives(value in model()) {
        arrives(&value);
        let second = encode_as(Second, &value, Vec::new()).unwrap();
        prop_assert_eq!(encoded_len(Second, &value), Ok(second.len()));
        prop_assert_eq!(decode(&second), Ok(value));
    }

    #[test]
    fn wide_numbers_arrive(unsigned: u128, signed: i128, shift in 0..128) {
        let numbers = (unsigned >> shift, signed >> shift, u128::MAX, i128::MIN);
        prop_assert_eq!((arrives(&numbers), arrives(&(numbers, Some(())))), (First, Second));
    }

    #[test]
    fn floats_keep_their_bits(
        single: u32, double: u64, nan: bool, shift in 0..64, unit: Option<()>
    ) {
        let (single, double) = (
            single | (u32::from(nan) * (0xff << 23)),
            double << shift | (u64::from(nan) * (0x7ff << 52))
        );
        let value = Tagged::Full { value: (f32::from_bits(single), f64::from_bits(double), unit) };
        prop_assert_eq!(encode_as(First, &value, Vec::new()), Ok(old_bytes(&value)));
        let copy: Tagged<(f32, f64, Option<()>)> =
            decode(&encode(&value, Vec::new()).unwrap()).unwrap();
        assert!(
            matches!(
                copy,
                Tagged::Full { value: (a, b, _) } if (a.to_bits(), b.to_bits()) == (single, double)
            )
        );
    }

    #[test]
    fn damaged_values_mean_what_they_meant(
        value in model(), edits in vec((any::<Index>(), byte(), 0..2_usize), 8)
    ) {
        for ((at, byte, replaced), format) in edits.into_iter().zip(
            [First, Second].into_iter().cycle()
        ) {
            let mut bytes = encode_as(format, &value, Vec::new()).unwrap();
            let at = at.index(bytes.len());
            bytes.splice(at..at + replaced, [byte]);
            means_the_same::<Model>(&bytes);
            means_the_same::<ciborium::Value>(&bytes);
        }
    }

    #[test]
    fn arbitrary_bytes_mean_what_they_meant(bytes in vec(byte(), 8)) {
        for bytes in (0..=8).map(|len| &bytes[..len]) {
            means_the_same::<ciborium::Value>(bytes);
            means_the_same::<serde::de::IgnoredAny>(bytes);
            means_the_same::<Vec<u8>>(bytes);
            means_the_same::<(Option<i128>, char)>(bytes);
            means_the_same::<String>(bytes);
            means_the_same::<std::ffi::CString>(bytes);
            if let Some(value) = old_value::<ciborium::Value>(bytes) {
                prop_assert_eq!(encode_as(First, &value, Vec::new()), Ok(old_bytes(&value)));
            }
        }
    }
}
