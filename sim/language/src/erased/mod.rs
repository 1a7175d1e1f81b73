//! Reads and writes the simulator's own types through trait objects.
//!
//! Without them, the reader of each struct is compiled five times, and ron's code once for each
//! type of field. That was a quarter of the program. The crate `erased-serde` only writes here,
//! because it turns ron's errors into text, and our messages need them.
//!
//! A `typed` side asks, and a `format` side answers. Floats, bytes, numbers of 128 bits and
//! borrowed text cannot be read. So a user's types do not pass through here.

mod format;
mod typed;

use std::fmt;

pub use erased_serde::Serialize;
use serde::de::{Deserialize, DeserializeOwned, Deserializer};

type Names = &'static [&'static str];

type Outcome<T = ()> = Result<T, ron::Error>;

/// A value that is read through trait objects.
pub struct Erased<T>(pub T);

impl<'de, T: DeserializeOwned> Deserialize<'de> for Erased<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut value = None;
        format::lend(deserializer, &mut |reader| {
            T::deserialize(reader).map(|read| value = Some(read))
        })?;
        Ok(Self(value.expect("a read without an error has a value")))
    }
}

/// Any deserializer, or its access to a list, a map or an enum.
struct Reader<'a>(&'a mut dyn FnMut(Ask<'_>) -> Outcome);

/// The code that reads one value.
type Seed<'a> = &'a mut dyn FnMut(Reader<'_>) -> Outcome;

/// A call of a [`Reader`].
enum Ask<'a> {
    /// A deserializer's value, or the fields of a variant.
    Visit(Shape, &'a mut dyn Take),
    /// The next element, the next key, or the name of a variant. At the end, the seed is not
    /// called.
    Next(Seed<'a>),
    /// The value behind a key, or within a variant.
    Inner(Seed<'a>),
    /// Skips a value, or ends a variant without fields.
    Skip,
}

/// The kind of value that a type expects.
enum Shape {
    Any,
    Bool,
    U8,
    U16,
    U32,
    U64,
    I32,
    I64,
    Str,
    Identifier,
    Option,
    Seq,
    Map,
    Newtype(&'static str),
    Tuple(usize),
    TupleStruct(&'static str, usize),
    Struct(&'static str, Names),
    Enum(&'static str, Names),
}

/// The value that a format has found.
enum Parsed<'a> {
    Bool(bool),
    Unsigned(u64),
    Signed(i64),
    Str(&'a str),
    Unit,
    None,
    Some(Reader<'a>),
    Newtype(Reader<'a>),
    Seq(Reader<'a>),
    Map(Reader<'a>),
    Enum(Reader<'a>),
}

/// Any visitor.
trait Take {
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result;
    fn take(&mut self, found: Parsed<'_>) -> Outcome;
}
