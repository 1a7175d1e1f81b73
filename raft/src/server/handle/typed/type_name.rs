//! The name of a type as serde knows it. Unlike the compiler's name, it stays the same when the
//! type moves to another module, and its author can keep it after a renaming.
//!
//! Serde reads a struct with a flattened field as a map without a name, and released folders know
//! it as [`UNNAMED`]. The same struct may also meet a cluster from before it had that field. So it
//! has a *former name*, too, and uses the one that its cluster has.

use std::fmt;

use serde::de::{self, DeserializeOwned, Deserializer, Visitor};

/// The name of a type that tells serde none, such as a map or a transparent wrapper.
pub(in crate::server::handle) const UNNAMED: &str = "Machine";

pub(in crate::server::handle) fn name_of<T: DeserializeOwned>() -> &'static str {
    T::deserialize(Asking(None)).err().map_or(UNNAMED, |Name(name)| name)
}

/// The name that a struct with a flattened field had without it. Serde shows it only in its errors,
/// and ignores `rename` there.
pub(in crate::server::handle) fn former_name_of<T: DeserializeOwned>() -> Option<String> {
    let mut expected = String::new();
    T::deserialize(Asking(Some(&mut expected))).err()?;
    expected.strip_prefix("struct ").map(str::to_owned)
}

/// A format that fails at once, with the name of the type as its error. It can note how a map
/// describes itself.
struct Asking<'a>(Option<&'a mut String>);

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
        $(fn $method<V: Visitor<'de>>(
            self, name: &'static str, $(_: $argument,)* _: V
        ) -> Result<V::Value, Name> {
            Err(Name(name))
        })*
    };
}

impl<'de> Deserializer<'de> for Asking<'_> {
    type Error = Name;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Name> {
        Err(Name(UNNAMED))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Name> {
        if let Some(expected) = self.0 {
            *expected = (&visitor as &dyn de::Expected).to_string();
        }
        Err(Name(UNNAMED))
    }

    named! {
        deserialize_unit_struct() deserialize_newtype_struct() deserialize_tuple_struct(usize)
        deserialize_struct(&'static [&'static str]) deserialize_enum(&'static [&'static str])
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option
        unit seq tuple identifier
        ignored_any
    }
}
