//! The choice of a format, and the rows of `docs/types.md` about types.

use core::net::{Ipv6Addr, SocketAddrV6};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use super::*;

/// The format that a state gets, and the state after a restart.
fn restored<T: Serialize + DeserializeOwned>(value: &T) -> (Format, T) {
    let bytes = encode_checked(value, Vec::new()).unwrap();
    (Format::of(&bytes), decode(&bytes).unwrap())
}

fn everywhere<T: Serialize + DeserializeOwned + PartialEq + Debug + Clone>(
    value: &T,
) -> [Format; 5] {
    [
        arrives(value),
        arrives(&Adjacent::One(value.clone())),
        arrives(&Tagged::Full { value: value.clone() }),
        arrives(&Either::<bool, _>::Right(value.clone())),
        arrives(&Flat { id: 1, rest: Some(Field { value: value.clone() }) }),
    ]
}

#[test]
fn only_values_that_need_it_get_the_second_format() {
    assert_eq!(everywhere(&Some(Some(1_u8))), [First; 5]);
    assert_eq!(everywhere(&Some(None::<u8>)), [Second; 5]);
    assert_eq!(everywhere(&Some(serde_json::Value::Null)), [Second; 5]);
    assert_eq!(everywhere(&HOME), [First, First, Second, Second, Second]);
    assert_eq!(everywhere(&Unit), [First, First, Second, Second, Second]);
    assert_eq!(arrives(&Flat { id: 1, rest: BTreeMap::from([(-1, 2), (0, 3)]) }), Second);
    assert_eq!(arrives(&SocketAddrV6::new(Ipv6Addr::LOCALHOST, 1, 0, 3)), Second);
    assert_eq!(
        arrives(&(ciborium::tag::Captured(Some(9), 1), ciborium::tag::Captured(None, 1))),
        First
    );
}

#[test]
fn the_bytes_of_the_second_format_never_change() {
    let value = (Some(Some(None::<u8>)), Some(()), Some(1), HOME, f32::from_bits(0x7f80_0001));
    assert_eq!(
        encode(&value, Vec::new()).unwrap(),
        b"\xfc\x85\xe0\xe0\xf6\xe0\xf7\x01\x69127.0.0.1\xfa\x7f\x80\x00\x01"
    );
}

#[test]
fn long_text_arrives_in_a_type_that_borrows_it() {
    struct Borrow;
    impl serde::de::Visitor<'_> for Borrow {
        type Value = String;
        fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("text")
        }
        fn visit_str<E>(self, text: &str) -> Result<String, E> {
            Ok(text.to_owned())
        }
    }

    fn borrow<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
        from.deserialize_str(Borrow)
    }
    values! { struct Url(#[serde(deserialize_with = "borrow")] String); }

    let long = Url("x".repeat(4097));
    assert_eq!(
        [arrives(&Url("x".repeat(4096))), arrives(&long.0), arrives(&long)],
        [First, First, Second]
    );
    assert_eq!(decode(&old_bytes(&long)), Ok(long));
}

#[test]
fn a_field_that_adds_its_own_some_arrives_or_is_refused() {
    fn some<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Option<u8>>, D::Error> {
        Deserialize::deserialize(from).map(Some)
    }
    values! { struct Patch(#[serde(deserialize_with = "some")] Option<Option<u8>>); }
    assert_eq!(arrives(&Patch(Some(None))), First);
    assert_eq!(arrives(&Tagged::Full { value: (Patch(Some(None)), HOME) }), Second);
    assert!(encode(&(Patch(Some(None)), Some(())), Vec::new()).is_err());
}

#[test]
fn a_type_may_change_on_reading() {
    static READS: AtomicU64 = AtomicU64::new(0);
    fn count() -> u64 {
        READS.fetch_add(1, Relaxed)
    }
    values! {
        struct Cached { #[serde(skip_deserializing)] cache: Option<()> }
        struct Counted { #[serde(skip_deserializing, default = "count")] read: u64 }
    }

    let (cached, counted) = (|| Cached { cache: Some(()) }, || Counted { read: 99 });
    encode(&counted(), Vec::new()).unwrap();
    assert_eq!(READS.load(Relaxed), 0, "an ordinary command is not decoded");
    encode_checked(&counted(), Vec::new()).unwrap();
    assert_eq!(READS.load(Relaxed), 1, "an ordinary state is decoded once");
    assert_eq!(restored(&cached()), (First, Cached { cache: None }));
    assert_eq!(restored(&(cached(), Some(()))).0, Second);
    assert_eq!(restored(&(cached(), Flat { id: 1, rest: Some(Field { value: HOME }) })).0, Second);
    assert_eq!(restored(&(counted(), HOME)).0, First);
    assert_eq!(restored(&(counted(), Some(()))).0, Second);
}

#[test]
fn a_newer_type_reads_older_values() {
    values! {
        struct Old { a: u8, b: i8, c: f32, d: u8, e: Result<u8, u8>, removed: Option<()> }
        enum Grown { Added, Ok(u8) }
        struct New {
            #[serde(default)] added: u8,
            b: i128,
            a: Option<u8>,
            c: f64,
            #[serde(alias = "d")] id: Newtype<u64>,
            e: Grown
        }
    }

    for format in [First, Second] {
        let bytes = encode_as(
            format,
            &Old { a: 1, b: -2, c: 0.5, d: 3, e: Ok(4), removed: Some(()) },
            Vec::new(),
        )
        .unwrap();
        assert_eq!(
            decode(&bytes),
            Ok(New { added: 0, b: -2, a: Some(1), c: 0.5, id: Newtype(3), e: Grown::Ok(4) })
        );
    }
}

#[test]
fn the_second_format_never_takes_leftovers_for_the_next_value() {
    assert!(decode::<((u8,), u8)>(b"\xfc\x82\x82\x01\x02").is_err());
    assert!(decode::<Result<u8, u8>>(b"\xfc\x62Ok\x01").is_err());
}

#[test]
fn a_false_length_is_no_size_hint() {
    struct Trusting;
    impl<'de> serde::de::Visitor<'de> for Trusting {
        type Value = usize;
        fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("a sequence")
        }
        fn visit_seq<A: serde::de::SeqAccess<'de>>(self, entries: A) -> Result<usize, A::Error> {
            Ok(entries.size_hint().unwrap())
        }
    }
    fn hint<'de, D: Deserializer<'de>>(from: D) -> Result<usize, D::Error> {
        from.deserialize_seq(Trusting)
    }
    values! { struct Hint(#[serde(deserialize_with = "hint")] usize); }
    assert_eq!(decode(b"\x82\x99\xff\xff\x99\xff\xff"), Ok((Hint(5), Hint(0))));
}

#[test]
fn serde_itself_loses_these() {
    values! { struct Skipped { #[serde(skip)] value: u8 } }
    assert_eq!(restored(&Skipped { value: 1 }).1.value, 0);
    assert_eq!(restored(&Either::<u64, u8>::Right(1)).1, Either::Left(1));
    assert_eq!(restored(&Either::<String, _>::Right(HOME)).1, Either::Left(HOME.to_string()));
    assert_eq!(
        restored(&Flat { id: 1, rest: None::<Field<Option<u8>>> }).1.rest,
        Some(Field { value: None })
    );
    assert_eq!(restored(&Flat { id: 1, rest: Some(Field { value: 1_u128 }) }).1.rest, None);
    assert_eq!(restored(&SocketAddrV6::new(Ipv6Addr::LOCALHOST, 1, 2, 0)).1.flowinfo(), 0);
}

#[test]
fn serde_itself_cannot_read_these() {
    values! {
        struct Sparse { #[serde(skip_serializing_if = "Vec::is_empty")] list: Vec<u8> }
        #[serde(tag = "type")]
        enum Bare { Number(u8) }
    }

    let refusals = [
        (encode(&Tagged::Full { value: 1_u128 }, Vec::new()), "u128 is not supported"),
        (encode(&Either::<bool, i128>::Right(1), Vec::new()), "did not match any variant"),
        (
            encode(&Flat { id: 1, rest: Field { value: 1_i128 } }, Vec::new()),
            "i128 is not supported",
        ),
        (
            encode(&Flat { id: 1, rest: BTreeMap::from([((1, 2), 3)]) }, Vec::new()),
            "invalid type: sequence",
        ),
        (encode(&Bare::Number(1), Vec::new()), "cannot serialize tagged newtype variant"),
        (
            encode_checked(
                &Flat { id: 1, rest: BTreeMap::from([("id".to_owned(), 3)]) },
                Vec::new(),
            ),
            "duplicate field `id`",
        ),
        (encode_checked(&Sparse { list: Vec::new() }, Vec::new()), "missing field `list`"),
    ];

    for (result, expected) in refusals {
        assert!(
            result.as_ref().is_err_and(|why| why.contains(expected)),
            "{result:?}, expected {expected}"
        );
    }
}
