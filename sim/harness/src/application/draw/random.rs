//! A type's `Deserialize` says what it needs next: a variant, a number, a list. The deserializer
//! here answers with random data.
//!
//! A field whose type refuses them gets one of its [samples](super::samples).

use serde::Deserialize;
use serde::de::value::StrDeserializer;
use serde::de::{self, DeserializeSeed, Error as _, Visitor};

use super::Draw;
use super::samples::{Reader, varied};
use crate::application::value::{COMMAND, Value};

const DEPTH_MAX: usize = 48;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0}")]
    Refused(String),
    #[error("serde cannot describe `{0}`: {1}")]
    NoSample(&'static str, String),
    #[error("it nests without an end")]
    Endless,
    /// The type around a name needs the sample.
    #[error("it does not tell the names of its fields")]
    Unnamed,
}

impl de::Error for Error {
    fn custom<T: std::fmt::Display>(why: T) -> Self {
        Self::Refused(why.to_string())
    }
}

/// Draws a value, with this variant if it is an enum.
pub(super) fn value<'de, T: Deserialize<'de>>(
    draw: &mut Draw,
    variant: Option<&str>,
) -> Result<T, Error> {
    Random { draw, depth: 0, variant, variants: &mut &[][..] }.or_sample()
}

/// The variants of an ordinary enum; empty for other types.
pub fn variants<'de, T: Deserialize<'de>>(draw: &mut Draw) -> &'static [&'static str] {
    let mut variants = &[][..];
    drop(T::deserialize(Random { draw, depth: 0, variant: None, variants: &mut variants }));
    variants
}

/// The tags of a tagged enum, or else the one operation of a type that is no ordinary enum.
pub fn tags<'de, T: Deserialize<'de>>(draw: &mut Draw) -> Vec<String> {
    let mut tags = Vec::new();
    if (0..8).all(|_| {
        T::deserialize(Random { draw, depth: 0, variant: None, variants: &mut &[][..] }).is_err()
    }) {
        let (name, reader) = described::<T>();
        let found = draw.samples.of(name, reader);
        for tag in
            found.samples.iter().chain(&found.refused).map(|sample| sample.operation().to_owned())
        {
            if !tags.contains(&tag) {
                tags.push(tag);
            }
        }
    }
    if tags.is_empty() { vec![COMMAND.to_owned()] } else { tags }
}

#[expect(clippy::disallowed_methods, reason = "the name decides nothing")]
fn described<'de, T: Deserialize<'de>>() -> (&'static str, Reader) {
    (std::any::type_name::<T>(), |value| T::deserialize(value).map(drop))
}

struct Random<'a> {
    draw: &'a mut Draw,
    depth: usize,
    /// The variant that the outermost enum must have.
    variant: Option<&'a str>,
    /// Receives the variants of the outermost enum.
    variants: &'a mut &'static [&'static str],
}

impl Random<'_> {
    fn inner(&mut self) -> Result<Random<'_>, Error> {
        if self.depth >= DEPTH_MAX {
            return Err(Error::Endless);
        }
        Ok(Random {
            draw: self.draw,
            depth: self.depth + 1,
            variant: None,
            variants: self.variants,
        })
    }

    fn length(&mut self) -> usize {
        self.draw.length(self.depth)
    }

    fn or_sample<'de, T: Deserialize<'de>>(&mut self) -> Result<T, Error> {
        match T::deserialize(Random { draw: self.draw, variants: self.variants, ..*self }) {
            Err(Error::Refused(why)) => {
                T::deserialize(&self.sample(described::<T>(), why)?).map_err(Error::custom)
            }
            Err(Error::Unnamed) => Err(Error::custom(Error::Unnamed)),
            drawn => drawn,
        }
    }

    fn sample(
        &mut self,
        (name, reader): (&'static str, Reader),
        why: String,
    ) -> Result<Value, Error> {
        let all = self.draw.samples.of(name, reader);
        let fits = |sample: &&Value| {
            self.variant.is_none_or(|variant| variant == COMMAND || variant == sample.operation())
        };
        match &Vec::from_iter(all.samples.iter().filter(fits))[..] {
            [] => Err(Error::NoSample(name, why)),
            fitting => Ok(varied(self.draw.pick(fitting).clone(), reader, self.draw)),
        }
    }
}

/// Implements methods of a deserializer that do the same.
macro_rules! alike {
    ($($method:ident)*: |$random:ident, $visitor:ident| $body:expr) => {$(
        fn $method<V: Visitor<'de>>(self, $visitor: V) -> Result<V::Value, Error> {
            let $random = &mut { self };
            $body
        }
    )*};
}

macro_rules! numbers {
    ($($method:ident)*) => {$(
        alike!($method: |random, visitor| {
            let number = random.draw.number(&stringify!($method)["deserialize_".len()..]);
            number.deserialize_any(visitor).map_err(Error::custom)
        });
    )*};
}

impl<'de> de::Deserializer<'de> for Random<'_> {
    type Error = Error;

    alike!(
        deserialize_any: |_random, _visitor| Err(Error::custom("it does not say what it needs"))
    );
    alike!(deserialize_identifier: |_random, _visitor| Err(Error::Unnamed));
    alike!(deserialize_unit deserialize_ignored_any: |_random, visitor| visitor.visit_unit());
    alike!(deserialize_bool: |random, visitor| visitor.visit_bool(random.draw.below(2) == 0));
    numbers!(
        deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128
        deserialize_f32
    );
    numbers!(
        deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_i128
        deserialize_f64
    );
    alike!(
        deserialize_char: |random, visitor| visitor.visit_char(
            random.draw.text().chars().next().unwrap_or_default()
        )
    );
    alike!(
        deserialize_str deserialize_string: |random, visitor| visitor.visit_str(&random.draw.text())
    );
    alike!(
        deserialize_bytes deserialize_byte_buf: |random, visitor| visitor.visit_bytes(
            random.draw.text().as_bytes()
        )
    );
    alike!(
        deserialize_seq: |random, visitor| visitor.visit_seq(
            Items(random.length(), random.inner()?)
        )
    );
    alike!(
        deserialize_map: |random, visitor| visitor.visit_map(
            Items(random.length(), random.inner()?)
        )
    );
    alike!(deserialize_option:
    |random,
    visitor| if random.length() == 0 { visitor.visit_none() } else {
        visitor.visit_some(random.inner()?)
    });

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _: &str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        mut self,
        _: &str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self.inner()?)
    }

    fn deserialize_tuple<V: Visitor<'de>>(
        self,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_seq(Items(length, self))
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &str,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_seq(Items(length, self))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &str,
        fields: &[&str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_seq(Items(fields.len(), self))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        if self.depth == 0 {
            *self.variants = variants;
        }
        if variants.is_empty() {
            return Err(Error::custom("an enum has no variants"));
        }
        let variant = self.variant.unwrap_or_else(|| self.draw.pick(variants));
        visitor.visit_enum(Variant(variant, self))
    }

    /// Addresses and the like then ask for numbers, and not for a text with a syntax.
    fn is_human_readable(&self) -> bool {
        false
    }
}

/// This many more items of a list, a map or a struct.
struct Items<'a>(usize, Random<'a>);

impl<'de> de::SeqAccess<'de> for Items<'_> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, Error> {
        let Some(left) = self.0.checked_sub(1) else { return Ok(None) };
        self.0 = left;
        seed.deserialize(self.1.inner()?).map(Some)
    }

    fn next_element<T: Deserialize<'de>>(&mut self) -> Result<Option<T>, Error> {
        let Some(left) = self.0.checked_sub(1) else { return Ok(None) };
        self.0 = left;
        self.1.inner()?.or_sample().map(Some)
    }
}

impl<'de> de::MapAccess<'de> for Items<'_> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, Error> {
        de::SeqAccess::next_element_seed(self, seed)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        seed.deserialize(self.1.inner()?)
    }

    fn next_key<K: Deserialize<'de>>(&mut self) -> Result<Option<K>, Error> {
        de::SeqAccess::next_element(self)
    }
}

struct Variant<'a>(&'a str, Random<'a>);

impl<'de, 'a> de::EnumAccess<'de> for Variant<'a> {
    type Error = Error;
    type Variant = Random<'a>;

    fn variant_seed<V: DeserializeSeed<'de>>(
        self,
        seed: V,
    ) -> Result<(V::Value, Random<'a>), Error> {
        Ok((seed.deserialize(StrDeserializer::new(self.0))?, self.1))
    }
}

impl<'de> de::VariantAccess<'de> for Random<'_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(mut self, seed: T) -> Result<T::Value, Error> {
        seed.deserialize(self.inner()?)
    }

    fn newtype_variant<T: Deserialize<'de>>(mut self) -> Result<T, Error> {
        self.inner()?.or_sample()
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(Items(length, self))
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &[&str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_seq(Items(fields.len(), self))
    }
}
