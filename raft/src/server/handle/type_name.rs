//! The name of a type as serde knows it. Unlike the compiler's name, it stays the same when the type moves to another module, and
//! its author can keep it after a renaming.

use std::fmt;

use serde::de::{self, DeserializeOwned, Deserializer, Visitor};

/// The name of a type that tells serde none, such as a map or a transparent wrapper.
const UNNAMED: &str = "Machine";

pub(super) fn name_of<T: DeserializeOwned>() -> &'static str {
    T::deserialize(Asking).err().map_or(UNNAMED, |Name(name)| name)
}

/// A format that fails at once, with the name of the type as its error.
struct Asking;

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Name(&'static str);

impl de::Error for Name {
    fn custom<T: fmt::Display>(_: T) -> Self {
        Self(UNNAMED)
    }
}

/// Methods whose first argument is the name.
macro_rules! named {
    ($($method:ident($($argument:ty),*))*) => {
        $(fn $method<V: Visitor<'de>>(self, name: &'static str, $(_: $argument,)* _: V) -> Result<V::Value, Name> {
            Err(Name(name))
        })*
    };
}

impl<'de> Deserializer<'de> for Asking {
    type Error = Name;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Name> {
        Err(Name(UNNAMED))
    }

    named! {
        deserialize_unit_struct() deserialize_newtype_struct() deserialize_tuple_struct(usize)
        deserialize_struct(&'static [&'static str]) deserialize_enum(&'static [&'static str])
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option unit seq tuple map identifier
        ignored_any
    }
}
