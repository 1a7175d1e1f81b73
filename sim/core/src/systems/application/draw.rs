//! Draws values of any serde type from a seed.
//!
//! A type's `Deserialize` says what it needs next: a variant, a number, a list. The deserializer here answers with random data.
//! Values come from small sets, so that operations meet at the same keys.

use serde::de::value::{Error, StrDeserializer};
use serde::de::{self, DeserializeOwned, DeserializeSeed, Error as _, Visitor};

use crate::entropy::Stream;

/// The tries for a type that refuses some values, such as a number that must not be zero.
const TRIES: usize = 100;

/// From this depth on, lists are empty and options are `None`, so that recursive types end.
const DEPTH_FULL: usize = 6;
const DEPTH_MAX: usize = 48;

const TEXTS: [&str; 4] = ["a", "b", "c", "d"];

/// The randomness for one client's operations.
#[derive(Debug)]
pub struct Draw {
    stream: Stream,
    unique: u64,
}

impl Draw {
    pub(super) const fn new(stream: Stream, client: u64) -> Self {
        // A client has fewer operations than this, and people can read the number.
        Self { stream, unique: client.saturating_mul(1_000_000_000) }
    }

    /// A number from `low` to `high`, both included.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        self.stream.between(low.min(high), high.max(low))
    }

    /// One of some values.
    ///
    /// # Panics
    /// If there are none.
    pub fn pick<T: Clone>(&mut self, values: &[T]) -> T {
        assert!(!values.is_empty(), "found no values to pick from, expected at least one");
        values[self.below(values.len())].clone()
    }

    /// A number that no other call in this run returns.
    pub const fn unique(&mut self) -> u64 {
        self.unique += 1;
        self.unique
    }

    /// Any value of a type. Most numbers are below 4, and all are at most 100. Texts are `a` to `d`, and lists have up to 3 items.
    ///
    /// # Panics
    /// If the type accepts none of these, or does not say what it needs, as an untagged enum.
    pub fn any<T: DeserializeOwned>(&mut self) -> T {
        self.variant(None).unwrap_or_else(|why| panic!("`Draw::any` cannot draw a value: {why}"))
    }

    /// As [`Self::any`], with a given variant of an enum.
    pub(super) fn variant<T: DeserializeOwned>(&mut self, variant: Option<&str>) -> Result<T, Error> {
        let mut draw = || T::deserialize(Random { draw: self, depth: 0, variant, variants: &mut &[][..] });
        let first = draw();
        (1..TRIES).fold(first, |drawn, _| drawn.or_else(|_| draw()))
    }

    /// The variants of an enum; empty for other types.
    pub(super) fn variants<T: DeserializeOwned>(&mut self) -> &'static [&'static str] {
        let mut variants = &[][..];
        drop(T::deserialize(Random { draw: self, depth: 0, variant: None, variants: &mut variants }));
        variants
    }

    pub(super) fn below(&mut self, count: usize) -> usize {
        usize::try_from(self.stream.below(count as u64)).unwrap_or_default()
    }

    fn number(&mut self) -> u64 {
        let high = if self.below(8) == 0 { 100 } else { 3 };
        self.between(0, high)
    }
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
            return Err(Error::custom("it nests without an end"));
        }
        Ok(Random { draw: self.draw, depth: self.depth + 1, variant: None, variants: self.variants })
    }

    fn length(&mut self, most: usize) -> usize {
        if self.depth < DEPTH_FULL { self.draw.below(most + 1) } else { 0 }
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

impl<'de> de::Deserializer<'de> for Random<'_> {
    type Error = Error;

    alike!(deserialize_any deserialize_identifier: |_random, _visitor| Err(Error::custom("its type does not say what it needs")));
    alike!(deserialize_unit deserialize_ignored_any: |_random, visitor| visitor.visit_unit());
    alike!(deserialize_bool: |random, visitor| visitor.visit_bool(random.draw.below(2) == 0));
    alike!(deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128 deserialize_f32 deserialize_f64:
        |random, visitor| visitor.visit_u64(random.draw.number()));
    alike!(deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_i128:
        |random, visitor| visitor.visit_i64(random.draw.number().cast_signed() * random.draw.pick(&[1, 1, 1, -1])));
    alike!(deserialize_char deserialize_str deserialize_string: |random, visitor| visitor.visit_str(random.draw.pick(&TEXTS)));
    alike!(deserialize_bytes deserialize_byte_buf: |random, visitor| visitor.visit_bytes(random.draw.pick(&TEXTS).as_bytes()));
    alike!(deserialize_seq: |random, visitor| visitor.visit_seq(Items(random.length(3), random.inner()?)));
    alike!(deserialize_map: |random, visitor| visitor.visit_map(Items(random.length(3), random.inner()?)));
    alike!(deserialize_option:
        |random, visitor| if random.length(3) == 0 { visitor.visit_none() } else { visitor.visit_some(random.inner()?) });

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(mut self, _: &str, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self.inner()?)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(Items(length, self))
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(self, _: &str, length: usize, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(Items(length, self))
    }

    fn deserialize_struct<V: Visitor<'de>>(self, _: &str, fields: &[&str], visitor: V) -> Result<V::Value, Error> {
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

/// So many more items of a list, a map or a struct.
struct Items<'a>(usize, Random<'a>);

impl<'de> de::SeqAccess<'de> for Items<'_> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Error> {
        let Some(left) = self.0.checked_sub(1) else { return Ok(None) };
        self.0 = left;
        seed.deserialize(self.1.inner()?).map(Some)
    }
}

impl<'de> de::MapAccess<'de> for Items<'_> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Error> {
        de::SeqAccess::next_element_seed(self, seed)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        seed.deserialize(self.1.inner()?)
    }
}

struct Variant<'a>(&'a str, Random<'a>);

impl<'de, 'a> de::EnumAccess<'de> for Variant<'a> {
    type Error = Error;
    type Variant = Random<'a>;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Random<'a>), Error> {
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

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(Items(length, self))
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: &[&str], visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(Items(fields.len(), self))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};
    use std::num::NonZeroU8;
    use std::time::Duration;

    use serde::Deserialize;

    use super::*;
    use crate::entropy::{Entropy, Owner};

    #[derive(Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
    enum Wide {
        Nothing,
        Numbers(NonZeroU8, i128, bool, char),
        Named { map: BTreeMap<String, Option<Duration>>, address: core::net::Ipv4Addr },
        Many(Vec<Wide>),
        Two(Box<Wide>, Box<Wide>),
    }

    fn draw(seed: u64) -> Draw {
        Draw::new(Entropy::new(seed).stream(Owner::Client, 1), 1)
    }

    #[test]
    fn each_variant_is_found_and_drawn_and_the_seed_decides() {
        assert_eq!(draw(1).variants::<Wide>(), ["Nothing", "Numbers", "Named", "Many", "Two"]);
        assert!(draw(1).variants::<(Wide, u8)>().is_empty(), "only the outermost type counts");
        for variant in draw(1).variants::<Wide>() {
            let drawn = |seed| draw(seed).variant::<Wide>(Some(variant)).expect("a value");
            assert!(format!("{:?}", drawn(1)).starts_with(variant));
            assert_eq!(drawn(1), drawn(1));
            assert_eq!(BTreeSet::from_iter((0..50).map(drawn)).len() > 10, *variant != "Nothing", "{variant}");
        }
    }

    #[test]
    fn a_type_that_does_not_say_what_it_needs_is_an_error() {
        let error = draw(1).variant::<serde_json::Value>(None).expect_err("it takes anything");
        assert_eq!(error.to_string(), "its type does not say what it needs");
    }
}
