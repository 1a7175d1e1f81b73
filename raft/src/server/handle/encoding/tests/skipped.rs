//! A field counts as skipped only if its reader really ignores it.

use super::super::skipped::skipped_field;
use super::*;

values! {
    struct Sale { quantity: u8, note: Option<String> }
    struct Removed { quantity: u8 }
    struct Renamed {
        #[serde(alias = "quantity")] count: u8, #[serde(alias = "note")] text: Option<String>
    }
    struct Sparse {
        quantity: u8,
        #[serde(default, skip_serializing_if = "Option::is_none")] note: Option<String>
    }
    struct Unread { quantity: u8, #[serde(skip_deserializing)] note: Option<String> }
    struct Unwritten { quantity: u8, #[serde(skip_serializing)] note: Option<String> }
    struct Open { quantity: u8, #[serde(flatten)] rest: BTreeMap<String, Option<String>> }
}

/// The field that the type `R` skips in a value. It must be the same in both formats.
#[track_caller]
fn skipped<R: Serialize + DeserializeOwned>(value: &impl Serialize) -> Option<String> {
    let [first, second] = [First, Second].map(|format| {
        let bytes = encode_as(format, value, Vec::new()).unwrap();
        skipped_field(&bytes, &decode::<R>(&bytes).unwrap())
    });
    assert_eq!(first, second);
    first
}

/// As [`skipped`], for a sale. It must be the same inside each of the types that serde buffers.
#[track_caller]
fn skipped_of_sale<R: Serialize + DeserializeOwned>(note: Option<&str>) -> Option<String> {
    let sale = || Sale { quantity: 1, note: note.map(str::to_owned) };
    let plain = skipped::<R>(&sale());
    assert_eq!(skipped::<Vec<Option<R>>>(&[None, Some(sale()), Some(sale())]), plain);
    assert_eq!(skipped::<Tagged<R>>(&Tagged::Full { value: sale() }), plain);
    assert_eq!(skipped::<Flat<R>>(&Flat { id: 1, rest: sale() }), plain);
    assert_eq!(skipped::<Either<u8, R>>(&Either::<u8, _>::Right(sale())), plain);
    plain
}

#[test]
fn a_removed_field_is_named() {
    for note in [None, Some("a gift")] {
        assert_eq!(skipped_of_sale::<Removed>(note).as_deref(), Some("note"));
    }
}

#[test]
fn a_field_that_the_type_knows_is_not_skipped_however_it_writes_it() {
    for note in [None, Some("a gift"), Some("?")] {
        assert_eq!(skipped_of_sale::<Sale>(note), None);
        assert_eq!(skipped_of_sale::<Renamed>(note), None);
        assert_eq!(skipped_of_sale::<Sparse>(note), None);
        assert_eq!(skipped_of_sale::<Unread>(note), None);
        assert_eq!(skipped_of_sale::<Unwritten>(note), None);
        assert_eq!(skipped_of_sale::<Open>(note), None);
    }
}

#[test]
fn a_namesake_at_another_depth_hides_no_skipped_field() {
    let value =
        Flat { id: 1, rest: Field { value: Flat { id: 2, rest: Removed { quantity: 3 } } } };
    assert_eq!(skipped::<Flat<Field<Removed>>>(&value).as_deref(), Some("id"));
}

#[test]
fn a_skipped_field_is_found_in_a_deep_value() {
    values! {
        struct Long { next: Option<Box<Long>>, note: u8 }
        struct Short { next: Option<Box<Short>> }
    }
    let chain = (0..200).fold(None, |next, note| Some(Box::new(Long { next, note })));
    assert_eq!(skipped::<Option<Short>>(&chain).as_deref(), Some("note"));
}
