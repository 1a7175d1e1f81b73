//! The side of the formats. It is compiled once for each of them, and their errors pass through it
//! unchanged.

use std::fmt;

use serde::de::{
    self, DeserializeSeed, Deserializer, IgnoredAny, Unexpected, VariantAccess as _, Visitor,
};

use super::{Ask, Parsed, Reader, Seed, Shape, Take};

/// Lets a seed read from a deserializer.
pub(super) fn lend<'de, D: Deserializer<'de>>(
    deserializer: D,
    seed: Seed<'_>,
) -> Result<(), D::Error> {
    let mut deserializer = Some(deserializer);
    serve(seed, &mut |ask| match (deserializer.take(), ask) {
        (Some(from), Ask::Visit(shape, take)) => visit(from, shape, AnyVisitor(take)),
        (Some(from), Ask::Skip) => from.deserialize_ignored_any(IgnoredAny).map(drop),
        _ => unreachable!("a deserializer is asked for one value"),
    })
}

fn visit<'de, D: Deserializer<'de>>(
    from: D,
    shape: Shape,
    visitor: AnyVisitor<'_>,
) -> Result<(), D::Error> {
    match shape {
        Shape::Any => from.deserialize_any(visitor),
        Shape::Bool => from.deserialize_bool(visitor),
        Shape::U8 => from.deserialize_u8(visitor),
        Shape::U16 => from.deserialize_u16(visitor),
        Shape::U32 => from.deserialize_u32(visitor),
        Shape::U64 => from.deserialize_u64(visitor),
        Shape::I32 => from.deserialize_i32(visitor),
        Shape::I64 => from.deserialize_i64(visitor),
        Shape::Str => from.deserialize_str(visitor),
        Shape::Identifier => from.deserialize_identifier(visitor),
        Shape::Option => from.deserialize_option(visitor),
        Shape::Seq => from.deserialize_seq(visitor),
        Shape::Map => from.deserialize_map(visitor),
        Shape::Newtype(name) => from.deserialize_newtype_struct(name, visitor),
        Shape::Tuple(len) => from.deserialize_tuple(len, visitor),
        Shape::TupleStruct(name, len) => from.deserialize_tuple_struct(name, len, visitor),
        Shape::Struct(name, fields) => from.deserialize_struct(name, fields, visitor),
        Shape::Enum(name, variants) => from.deserialize_enum(name, variants, visitor),
    }
}

/// Answers the calls of a seed. The format's error has an unknown type, so it waits here while a
/// stand-in ends the seed.
fn serve<E: de::Error>(
    seed: Seed<'_>,
    answer: &mut dyn FnMut(Ask<'_>) -> Result<(), E>,
) -> Result<(), E> {
    let mut failure = None;
    let outcome = seed(Reader(&mut |ask| {
        failure = answer(ask).err();
        if failure.is_some() { Err(ron::Error::Eof) } else { Ok(()) }
    }));
    outcome.map_err(|error| {
        failure.filter(|_| error == ron::Error::Eof).unwrap_or_else(|| of_format(error))
    })
}

/// A type's error as an error of the format.
fn of_format<E: de::Error>(error: ron::Error) -> E {
    match error {
        ron::Error::InvalidValueForType { expected, found } => {
            E::invalid_value(Unexpected::Other(&found), &&*expected)
        }
        ron::Error::ExpectedDifferentLength { expected, found } => {
            E::invalid_length(found, &&*expected)
        }
        ron::Error::NoSuchEnumVariant { expected, found, .. } => {
            E::unknown_variant(&found, expected)
        }
        ron::Error::NoSuchStructField { expected, found, .. } => E::unknown_field(&found, expected),
        ron::Error::MissingStructField { field, .. } => E::missing_field(field),
        ron::Error::DuplicateStructField { field, .. } => E::duplicate_field(field),
        other => E::custom(other),
    }
}

struct AnySeed<'a>(Seed<'a>);

impl<'de> DeserializeSeed<'de> for AnySeed<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        lend(deserializer, self.0)
    }
}

struct AnyVisitor<'a>(&'a mut dyn Take);

/// Defines the visits of values without parts.
macro_rules! plain {
    ($($method:ident($($value:ident: $type:ty)?) $found:ident,)*) => {$(
        fn $method<E: de::Error>(self $(, $value: $type)?) -> Result<(), E> {
            self.0.take(Parsed::$found $(($value))?).map_err(of_format)
        }
    )*};
}

impl<'de> Visitor<'de> for AnyVisitor<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.expecting(f)
    }

    plain! {
        visit_bool(value: bool) Bool,
        visit_u64(value: u64) Unsigned,
        visit_i64(value: i64) Signed,
        visit_str(value: &str) Str,
        visit_unit() Unit,
        visit_none() None,
    }

    fn visit_some<D: Deserializer<'de>>(self, inner: D) -> Result<(), D::Error> {
        lend(inner, &mut |reader| self.0.take(Parsed::Some(reader)))
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, inner: D) -> Result<(), D::Error> {
        lend(inner, &mut |reader| self.0.take(Parsed::Newtype(reader)))
    }

    fn visit_seq<A: de::SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        serve(&mut |reader| self.0.take(Parsed::Seq(reader)), &mut |ask| match ask {
            Ask::Next(seed) => list.next_element_seed(AnySeed(seed)).map(drop),
            _ => unreachable!("a list is asked for elements"),
        })
    }

    fn visit_map<A: de::MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        serve(&mut |reader| self.0.take(Parsed::Map(reader)), &mut |ask| match ask {
            Ask::Next(seed) => map.next_key_seed(AnySeed(seed)).map(drop),
            Ask::Inner(seed) => map.next_value_seed(AnySeed(seed)),
            _ => unreachable!("a map is asked for keys and values"),
        })
    }

    fn visit_enum<A: de::EnumAccess<'de>>(self, name: A) -> Result<(), A::Error> {
        let (mut name, mut rest) = (Some(name), None::<A::Variant>);
        serve(&mut |reader| self.0.take(Parsed::Enum(reader)), &mut |ask| match (
            name.take(),
            rest.take(),
            ask,
        ) {
            (Some(name), _, Ask::Next(seed)) => {
                name.variant_seed(AnySeed(seed)).map(|((), variant)| rest = Some(variant))
            }
            (_, Some(rest), Ask::Skip) => rest.unit_variant(),
            (_, Some(rest), Ask::Inner(seed)) => rest.newtype_variant_seed(AnySeed(seed)),
            (_, Some(rest), Ask::Visit(Shape::Tuple(len), take)) => {
                rest.tuple_variant(len, AnyVisitor(take))
            }
            (_, Some(rest), Ask::Visit(Shape::Struct(_, fields), take)) => {
                rest.struct_variant(fields, AnyVisitor(take))
            }
            _ => unreachable!("an enum is asked for its name, and then for its fields"),
        })
    }
}
