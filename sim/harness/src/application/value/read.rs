//! The `Deserializer` that gives a [`Value`] its type, and the hints that a type gives by refusing
//! one.

use std::cell::RefCell;
use std::fmt::Display;

use serde::de::value::StrDeserializer;
use serde::de::{self, DeserializeSeed, Deserializer, Error as _, Expected, Unexpected, Visitor};

use super::text::meant;
use super::{Form, Value};

/// The text for a [`Value::Reference`], which no type accepts.
pub const REFERENCE: &str = "a reference to an answer";

/// The change that a type asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Hint {
    /// A [`Value::Hole`] should be this, in the words of the type.
    Type(String),
    Variants(&'static [&'static str]),
    Field(&'static str),
    /// A tuple has only this many items.
    Longer(usize),
    /// A value has the right type, but breaks a rule.
    Invalid,
}

thread_local! {
    /// An untagged enum drops the errors of its variants, so hints cannot travel in errors.
    static HINTS: RefCell<Option<Vec<Hint>>> = const { RefCell::new(None) };
}

/// Returns the hints of a reading that fails. It has several if an untagged enum has tried its
/// variants.
pub fn hints(read: &dyn Fn() -> Result<(), Refusal>) -> Result<(), Vec<Hint>> {
    HINTS.set(Some(Vec::new()));
    let (result, all) = (read(), HINTS.take().unwrap_or_default());
    result.map_err(|Refusal(why, hint)| if is_untagged(&why) { all } else { Vec::from_iter(hint) })
}

fn is_untagged(why: &str) -> bool {
    why.starts_with("data did not match any variant")
}

/// The reason why a value does not have a type.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Refusal(String, Option<Hint>);

impl Refusal {
    fn new(why: String, hint: Option<Hint>) -> Self {
        HINTS
            .with_borrow_mut(|hints| hints.iter_mut().for_each(|hints| hints.extend(hint.clone())));
        Self(why, hint)
    }
}

impl de::Error for Refusal {
    fn custom<T: Display>(why: T) -> Self {
        let why = why.to_string();
        let hint = (!is_untagged(&why)).then_some(Hint::Invalid);
        Self::new(why, hint)
    }

    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        let hint = (found == Unexpected::NewtypeStruct).then(|| Hint::Type(expected.to_string()));
        Self::new(format!("found {found}, expected {expected}"), hint)
    }

    fn invalid_length(length: usize, expected: &dyn Expected) -> Self {
        Self::new(format!("found {length} items, expected {expected}"), Some(Hint::Longer(length)))
    }

    fn unknown_variant(found: &str, variants: &'static [&'static str]) -> Self {
        Self::new(
            format!("found `{found}`, expected one of {}", variants.join(", ")),
            Some(Hint::Variants(variants)),
        )
    }

    fn unknown_field(found: &str, fields: &'static [&'static str]) -> Self {
        Self(format!("found the field `{found}`, expected one of {}", fields.join(", ")), None)
    }

    fn missing_field(field: &'static str) -> Self {
        Self::new(format!("found no field `{field}`"), Some(Hint::Field(field)))
    }

    fn duplicate_field(field: &'static str) -> Self {
        Self(format!("found the field `{field}` twice"), None)
    }
}

/// A number in the narrowest form that all visitors take.
enum Number {
    Unsigned(u64),
    Signed(i64),
    WideUnsigned(u128),
    WideSigned(i128),
    Float(f64),
}

fn number(digits: &str) -> Result<Number, Refusal> {
    (digits.parse().map(Number::Unsigned))
        .or_else(|_| digits.parse().map(Number::Signed))
        .or_else(|_| digits.parse().map(Number::WideUnsigned))
        .or_else(|_| digits.parse().map(Number::WideSigned))
        .or_else(|_| digits.parse().map(Number::Float))
        .map_err(|_| Refusal(format!("found `{digits}`, expected a number"), None))
}

impl Value {
    fn inside(&self, wrapper: &str) -> Option<&Self> {
        matches!(self, Self::Group(name, Form::Wrapper, _) if name == wrapper)
            .then(|| &self.items()[0])
    }

    /// The content of a variant.
    fn content(&self) -> Self {
        match self {
            Self::Group(_, Form::Wrapper, items) => items[0].clone(),
            Self::Group(_, form, items) => Self::group(*form, items.clone()),
            _ => Self::UNIT,
        }
    }
}

impl<'de> Deserializer<'de> for &Value {
    type Error = Refusal;

    serde::forward_to_deserialize_any! {
        bool u8 u16 u32 u64 u128 i8 i16 i32 i64 i128 f32 f64 char str string bytes byte_buf unit
        unit_struct seq map identifier
        ignored_any
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Refusal> {
        match self {
            Value::Word(word) => match &**word {
                "true" | "false" => visitor.visit_bool(word == "true"),
                "None" => visitor.visit_none(),
                _ => visitor.visit_str(meant(word)),
            },
            Value::Number(digits, _) => match number(digits)? {
                Number::Unsigned(number) => visitor.visit_u64(number),
                Number::Signed(number) => visitor.visit_i64(number),
                Number::WideUnsigned(number) => visitor.visit_u128(number),
                Number::WideSigned(number) => visitor.visit_i128(number),
                Number::Float(number) => visitor.visit_f64(number),
            },
            Value::Text(text) => visitor.visit_str(text),
            Value::Bytes(bytes) => visitor.visit_bytes(bytes),
            Value::Group(name, form, items) => match (&**name, form) {
                ("", Form::Wrapper) => items[0].deserialize_any(visitor),
                ("", Form::Tuple) if items.is_empty() => visitor.visit_unit(),
                ("", Form::Tuple | Form::List) => Items::visit(items, visitor),
                ("", Form::Struct | Form::Map) => visitor.visit_map(&mut Items(items)),
                ("Some", Form::Wrapper) => visitor.visit_some(&items[0]),
                _ => visitor.visit_map(&mut Items(&[Value::Word(name.clone()), self.content()])),
            },
            Value::Reference(_) => {
                Err(Refusal::invalid_type(Unexpected::Other(REFERENCE), &visitor))
            }
            Value::Hole => Newtypes(5).deserialize_any(visitor),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Refusal> {
        if self.name() == Some("None") {
            visitor.visit_none()
        } else {
            visitor.visit_some(self.inside("Some").unwrap_or(self))
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &str,
        visitor: V,
    ) -> Result<V::Value, Refusal> {
        visitor.visit_newtype_struct(self.inside("").or(self.inside(name)).unwrap_or(self))
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, Refusal> {
        match self {
            Value::Group(_, Form::Wrapper | Form::Tuple, items) => Items::visit(items, visitor),
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &str,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, Refusal> {
        self.deserialize_tuple(length, visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &str,
        _: &[&str],
        visitor: V,
    ) -> Result<V::Value, Refusal> {
        match self {
            Value::Group(_, form, items) if *form == Form::Struct || items.is_empty() => {
                visitor.visit_map(&mut Items(items))
            }
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &str,
        _: &[&str],
        visitor: V,
    ) -> Result<V::Value, Refusal> {
        match (self.name(), self) {
            (Some(name), _) => visitor.visit_enum(Variant(meant(name), self.content())),
            (_, Value::Text(name)) => visitor.visit_enum(Variant(name, Value::UNIT)),
            (_, Value::Hole) => {
                Err(Refusal::invalid_type(Unexpected::NewtypeStruct, &"string or map"))
            }
            _ => self.deserialize_any(visitor),
        }
    }
}

/// A hole looks like this many newtypes. Serde's buffer for tagged types keeps them, and no other
/// visitor takes them.
struct Newtypes(u8);

impl<'de> Deserializer<'de> for Newtypes {
    type Error = Refusal;

    serde::forward_to_deserialize_any! {
        bool u8 u16 u32 u64 u128 i8 i16 i32 i64 i128 f32 f64 char str string bytes byte_buf unit
        unit_struct seq map identifier
        ignored_any option newtype_struct tuple tuple_struct struct enum
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Refusal> {
        if self.0 == 0 {
            visitor.visit_unit()
        } else {
            visitor.visit_newtype_struct(Self(self.0 - 1))
        }
    }
}

/// The unread items of a group.
struct Items<'a>(&'a [Value]);

impl Items<'_> {
    fn visit<'de, V: Visitor<'de>>(items: &[Value], visitor: V) -> Result<V::Value, Refusal> {
        let mut rest = Items(items);
        let value = visitor.visit_seq(&mut rest)?;
        rest.end().map(|()| value)
    }

    fn end(&self) -> Result<(), Refusal> {
        self.0.first().map_or(Ok(()), |item| {
            Err(Refusal(format!("found `{item}`, expected no further item"), None))
        })
    }
}

impl<'de> de::SeqAccess<'de> for Items<'_> {
    type Error = Refusal;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, Refusal> {
        self.0.split_off_first().map(|item| seed.deserialize(item)).transpose()
    }
}

impl<'de> de::MapAccess<'de> for Items<'_> {
    type Error = Refusal;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, Refusal> {
        de::SeqAccess::next_element_seed(self, seed)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Refusal> {
        seed.deserialize(self.0.split_off_first().expect("each key has a value"))
    }
}

/// The name and the content of a variant.
struct Variant<'a>(&'a str, Value);

impl<'de> de::EnumAccess<'de> for Variant<'_> {
    type Error = Refusal;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), Refusal> {
        Ok((seed.deserialize(StrDeserializer::new(self.0))?, self))
    }
}

impl<'de> de::VariantAccess<'de> for Variant<'_> {
    type Error = Refusal;

    fn unit_variant(self) -> Result<(), Refusal> {
        de::Deserialize::deserialize(&self.1)
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Refusal> {
        seed.deserialize(&self.1)
    }

    fn tuple_variant<V: Visitor<'de>>(
        self,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, Refusal> {
        self.1.deserialize_tuple(length, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, _: &[&str], visitor: V) -> Result<V::Value, Refusal> {
        self.1.deserialize_struct("", &[], visitor)
    }
}
