//! The side of the types. It is compiled once for each of them, so it is thin, and names only the
//! visits that a shape can have.

use std::fmt;

use serde::de::{self, DeserializeSeed, Error as _, Unexpected, Visitor};

use super::{Ask, Names, Outcome, Parsed, Reader, Shape, Take};

/// A visitor before its visit, and its value afterwards.
struct Visit<V, T> {
    visitor: Option<V>,
    visit: fn(V, Parsed<'_>) -> Outcome<T>,
    value: Option<T>,
}

impl<V: de::Expected, T> Take for Visit<V, T> {
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(visitor) = &self.visitor { visitor.fmt(f) } else { Ok(()) }
    }

    fn take(&mut self, found: Parsed<'_>) -> Outcome {
        if let Some(visitor) = self.visitor.take() {
            self.value = Some((self.visit)(visitor, found)?);
        }
        Ok(())
    }
}

impl Reader<'_> {
    fn visit<V: de::Expected, T>(
        self,
        shape: Shape,
        visitor: V,
        visit: fn(V, Parsed<'_>) -> Outcome<T>,
    ) -> Outcome<T> {
        let mut visit = Visit { visitor: Some(visitor), visit, value: None };
        self.0(Ask::Visit(shape, &mut visit))?;
        present(visit.value)
    }

    fn read<'de, S: DeserializeSeed<'de>>(
        &mut self,
        ask: fn(super::Seed<'_>) -> Ask<'_>,
        seed: S,
    ) -> Outcome<Option<S::Value>> {
        let (mut seed, mut value) = (Some(seed), None);
        self.0(ask(&mut |reader| {
            if let Some(seed) = seed.take() {
                value = Some(seed.deserialize(reader)?);
            }
            Ok(())
        }))?;
        Ok(value)
    }
}

fn next(seed: super::Seed<'_>) -> Ask<'_> {
    Ask::Next(seed)
}

fn inner(seed: super::Seed<'_>) -> Ask<'_> {
    Ask::Inner(seed)
}

fn present<T>(value: Option<T>) -> Outcome<T> {
    if let Some(value) = value { Ok(value) } else { Err(ron::Error::Eof) }
}

/// Defines methods that ask for a shape, and pass the listed findings on to the visitor.
macro_rules! shapes {
    (
        $(
            $method:ident($($name:ident: $type:ty),*) $shape:expr =>
                $($found:ident $visit:ident $(($value:ident))?),+;
        )*
    ) => {$(
        fn $method<V: Visitor<'de>>(self, $($name: $type,)* visitor: V) -> Outcome<V::Value> {
            self.visit($shape, visitor, |visitor, found| match found {
                $(Parsed::$found $(($value))? => visitor.$visit($($value)?),)+
                _ => Err(
                    ron::Error::invalid_type(Unexpected::Other("another kind of value"), &visitor)
                ),
            })
        }
    )*};
}

impl<'de> de::Deserializer<'de> for Reader<'_> {
    type Error = ron::Error;

    shapes! {
        deserialize_any() Shape::Any => Bool visit_bool(it),
        Unsigned visit_u64(it),
        Signed visit_i64(it),
        Str visit_str(it),
            Unit visit_unit, None visit_none, Some visit_some(it), Seq visit_seq(it),
            Map visit_map(it);
        deserialize_bool() Shape::Bool => Bool visit_bool(it);
        deserialize_u8() Shape::U8 => Unsigned visit_u64(it);
        deserialize_u16() Shape::U16 => Unsigned visit_u64(it);
        deserialize_u32() Shape::U32 => Unsigned visit_u64(it);
        deserialize_u64() Shape::U64 => Unsigned visit_u64(it);
        deserialize_i32() Shape::I32 => Unsigned visit_u64(it), Signed visit_i64(it);
        deserialize_i64() Shape::I64 => Unsigned visit_u64(it), Signed visit_i64(it);
        deserialize_str() Shape::Str => Str visit_str(it);
        deserialize_string() Shape::Str => Str visit_str(it);
        deserialize_identifier() Shape::Identifier => Str visit_str(it);
        deserialize_option() Shape::Option => None visit_none, Some visit_some(it);
        deserialize_seq() Shape::Seq => Seq visit_seq(it);
        deserialize_map() Shape::Map => Map visit_map(it);
        deserialize_newtype_struct(name: &'static str) Shape::Newtype(name) =>
            Newtype visit_newtype_struct(it);
        deserialize_tuple(len: usize) Shape::Tuple(len) => Seq visit_seq(it);
        deserialize_tuple_struct(name: &'static str, len: usize) Shape::TupleStruct(name, len) =>
            Seq visit_seq(it);
        deserialize_struct(name: &'static str, fields: Names) Shape::Struct(name, fields) =>
            Map visit_map(it);
        deserialize_enum(name: &'static str, variants: Names) Shape::Enum(name, variants) =>
            Enum visit_enum(it);
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Outcome<V::Value> {
        self.0(Ask::Skip)?;
        visitor.visit_unit()
    }

    serde::forward_to_deserialize_any! { i8 i16 f32 f64 char bytes byte_buf unit unit_struct }
}

impl<'de> de::SeqAccess<'de> for Reader<'_> {
    type Error = ron::Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Outcome<Option<S::Value>> {
        self.read(next, seed)
    }
}

impl<'de> de::MapAccess<'de> for Reader<'_> {
    type Error = ron::Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Outcome<Option<S::Value>> {
        self.read(next, seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Outcome<S::Value> {
        present(self.read(inner, seed)?)
    }
}

impl<'de> de::EnumAccess<'de> for Reader<'_> {
    type Error = ron::Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(mut self, seed: S) -> Outcome<(S::Value, Self)> {
        Ok((present(self.read(next, seed)?)?, self))
    }
}

impl<'de> de::VariantAccess<'de> for Reader<'_> {
    type Error = ron::Error;

    fn unit_variant(self) -> Outcome {
        self.0(Ask::Skip)
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(mut self, seed: S) -> Outcome<S::Value> {
        present(self.read(inner, seed)?)
    }

    shapes! {
        tuple_variant(len: usize) Shape::Tuple(len) => Seq visit_seq(it);
        struct_variant(fields: Names) Shape::Struct("", fields) => Map visit_map(it);
    }
}
