//! The `Deserializer` of both formats.
//!
//! In the first format it makes the same calls to a visitor as ciborium 0.2.2, quirks included,
//! because old bytes must keep their meaning. With [`Limits::Oldest`] it also refuses the same
//! bytes, so it predicts what an old member would read.

use serde::de::value::{SeqDeserializer, StrDeserializer, U64Deserializer};
use serde::de::{self, DeserializeOwned, DeserializeSeed, Deserializer, Error as _, Visitor};

use super::cbor::{self, OLDEST_LENT_BYTES_MAX, OLDEST_LEVELS_MAX};
use super::depth::{Depth, Level, with_enough_stack};
use super::input::{Head, Input, malformed, too_large};
use super::{Error, Format};

/// The limits that apply to a value.
#[derive(Clone, Copy)]
pub(super) enum Limits {
    Own,
    /// The limits of the oldest release that knows the value's format.
    Oldest,
    /// Our own, for a [stored](super::stored) value. Its fields may have markers. Bytes may follow
    /// it, as ciborium allowed.
    Stored,
    /// Our own, with the guesses of a [rescue](super::rescue).
    Guessing(&'static [Guess]),
}

/// Returns the text of the first item and the rest, if that item looks like a certain type.
pub(super) type Guess = fn(&[u8]) -> Option<(String, &[u8])>;

/// Decodes exactly one value, and passes it to `then` on a stack that is large enough to drop it.
pub(super) fn read<T: DeserializeOwned, R>(
    bytes: &[u8],
    limits: Limits,
    then: impl Fn(T) -> R,
) -> Result<R, String> {
    read_noting_skips(bytes, limits, |value, _| then(value))
}

/// The reader's knowledge of fields that a type has skipped.
#[derive(Clone, Copy)]
pub(super) struct Skips<'de> {
    /// The first one that a struct has skipped. Serde hides those of tagged and flattened types.
    pub first: Option<&'de [u8]>,
    /// False if the type has asked for each item by its kind. Then it knew all fields.
    pub is_possible: bool,
}

/// Like [`read`], and also passes what was skipped.
pub(super) fn read_noting_skips<T: DeserializeOwned, R>(
    bytes: &[u8],
    limits: Limits,
    then: impl Fn(T, Skips<'_>) -> R,
) -> Result<R, String> {
    let second = Format::of(bytes) == Format::Second;
    let (input, limited) =
        (Input(&bytes[usize::from(second)..]), matches!(limits, Limits::Oldest) && !second);
    let guesses = if let Limits::Guessing(guesses) = limits { guesses } else { &[] };
    let is_stored = matches!(limits, Limits::Stored);
    with_enough_stack(|depth| {
        let mut reader = Reader {
            second,
            limited,
            is_stored,
            guesses,
            hints_left: bytes.len(),
            ..Reader::new(input, depth)
        };
        let value = T::deserialize(&mut reader)?;
        if reader.input.0.is_empty() || is_stored {
            Ok(then(value, reader.skips))
        } else {
            Err(malformed())
        }
    })
}

/// Decodes a shallow value of the first format at the beginning of some bytes.
pub(super) fn read_first<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    T::deserialize(&mut Reader::new(Input(bytes), &mut Depth::default())).ok()
}

struct Reader<'de> {
    input: Input<'de>,
    depth: &'de mut Depth,
    second: bool,
    /// True if the limits of ciborium apply.
    limited: bool,
    is_stored: bool,
    guesses: &'static [Guess],
    /// Types allocate by size hints. Each entry takes a byte, so all honest hints together are at
    /// most the length of the input.
    hints_left: usize,
    /// The name that was read last.
    name: Option<&'de [u8]>,
    skips: Skips<'de>,
}

impl<'de> Reader<'de> {
    #[inline]
    const fn new(input: Input<'de>, depth: &'de mut Depth) -> Self {
        Self {
            input,
            depth,
            second: false,
            limited: false,
            is_stored: false,
            guesses: &[],
            hints_left: 0,
            name: None,
            skips: Skips { first: None, is_possible: false },
        }
    }

    #[inline]
    fn enter(&mut self) -> Result<(), Error> {
        if self.limited && self.depth.containers() >= OLDEST_LEVELS_MAX {
            return Err(beyond_oldest(OLDEST_LEVELS_MAX, "levels"));
        }
        self.depth.enter(Level::Container)
    }

    /// Switches to the format of a field that has its own. Returns the earlier value of `second`.
    #[inline]
    fn begin_field(&mut self) -> bool {
        let outer = self.second;
        if self.is_stored
            && let Some(format) = self.input.marker()
        {
            self.second = format == Format::Second;
        }
        outer
    }

    /// Checks the length of text or bytes that a type wants to borrow.
    #[inline]
    fn lent(&self, len: usize) -> Result<usize, Error> {
        if self.limited && len > OLDEST_LENT_BYTES_MAX {
            Err(beyond_oldest(OLDEST_LENT_BYTES_MAX, "bytes"))
        } else {
            Ok(len)
        }
    }

    fn lend_text<V: Visitor<'de>>(&mut self, len: usize, visitor: V) -> Result<V::Value, Error> {
        let text = self.input.text(self.lent(len)?)?;
        if self.second { visitor.visit_borrowed_str(text) } else { visitor.visit_str(text) }
    }

    fn lend_bytes<V: Visitor<'de>>(&mut self, len: usize, visitor: V) -> Result<V::Value, Error> {
        let bytes = self.input.bytes(self.lent(len)?)?;
        if self.second { visitor.visit_borrowed_bytes(bytes) } else { visitor.visit_bytes(bytes) }
    }

    #[inline]
    fn open(&mut self, len: Option<usize>) -> Result<Entries<'_, 'de>, Error> {
        self.enter()?;
        let hint = len.unwrap_or(0).min(self.hints_left);
        self.hints_left -= hint;
        Ok(Entries { reader: self, left: len, hint })
    }

    fn array<V: Visitor<'de>>(
        &mut self,
        len: Option<usize>,
        visitor: V,
    ) -> Result<V::Value, Error> {
        let mut entries = self.open(len)?;
        let value = visitor.visit_seq(&mut entries);
        entries.close(value.is_ok())?;
        value
    }

    fn variant<V: Visitor<'de>>(&mut self, form: Form, visitor: V) -> Result<V::Value, Error> {
        self.enter()?;
        let value = visitor.visit_enum(Variant { reader: self, form });
        self.depth.leave(Level::Container);
        value
    }

    /// Shows a visitor the next item, whatever it is.
    fn any<V: Visitor<'de>>(&mut self, visitor: V) -> Result<V::Value, Error> {
        if let Some((text, rest)) = self.guesses.iter().find_map(|guess| guess(self.input.0)) {
            self.input = Input(rest);
            return visitor.visit_string(text);
        }

        let mut ahead = self.input;
        match ahead.head()? {
            Head::Positive(_) => self.deserialize_u64(visitor),
            Head::Negative(bits) if i64::try_from(bits).is_ok() => self.deserialize_i64(visitor),
            Head::Negative(_) => self.deserialize_i128(visitor),
            Head::Bytes(Some(len)) if self.second || len <= OLDEST_LENT_BYTES_MAX => {
                self.deserialize_bytes(visitor)
            }
            Head::Bytes(_) => self.deserialize_byte_buf(visitor),
            Head::Text(Some(len)) if self.second || len <= OLDEST_LENT_BYTES_MAX => {
                self.deserialize_str(visitor)
            }
            Head::Text(_) => self.deserialize_string(visitor),
            Head::Array(len) => {
                self.input = ahead;
                self.array(len, visitor)
            }
            Head::Map(_) => self.deserialize_map(visitor),
            Head::Tag(tag) => match (tag, ahead.peek()?) {
                (cbor::BIG_POSITIVE, Head::Bytes(Some(..=16))) => self.deserialize_u128(visitor),
                (cbor::BIG_NEGATIVE, Head::Bytes(Some(..=16))) => self.deserialize_i128(visitor),
                _ => self.deserialize_enum(cbor::TAG_ENUM, &[], visitor),
            },
            Head::Single(_) | Head::Float(_) => self.deserialize_f64(visitor),
            Head::Simple(cbor::FALSE | cbor::TRUE) => self.deserialize_bool(visitor),
            Head::Simple(cbor::UNDEFINED) if self.second => self.deserialize_unit(visitor),
            Head::Simple(cbor::NULL) if !self.guesses.is_empty() => self.deserialize_unit(visitor),
            Head::Simple(cbor::SOME) if self.second => self.deserialize_option(visitor),
            Head::Simple(cbor::NULL | cbor::UNDEFINED) => self.deserialize_option(visitor),
            Head::Simple(_) => Err(malformed()),
        }
    }

    /// Reads up to the name of a variant.
    fn form(&mut self, name: &str) -> Result<Form, Error> {
        loop {
            let before = self.input;
            let form = match (self.input.head()?, name == cbor::TAG_ENUM) {
                (Head::Tag(tag), true) => return Ok(Form::Tag(Some(tag))),
                (_, true) => Form::Tag(None),
                (Head::Tag(_), _) => continue,
                (Head::Map(Some(1)), _) => return Ok(Form::WithContent),
                (Head::Text(_), _) => Form::Name,
                (head, _) => return Err(head.is_not("enum")),
            };
            self.input = before;
            return Ok(form);
        }
    }

    /// Reads up to the content of an option, and returns whether it has any.
    fn is_some(&mut self) -> Result<bool, Error> {
        let before = self.input;
        match self.input.head()? {
            Head::Simple(cbor::NULL | cbor::UNDEFINED) => return Ok(false),
            Head::Simple(cbor::SOME) if self.second => {}
            _ => self.input = before,
        }
        Ok(true)
    }

    fn unit(&mut self) -> Result<(), Error> {
        loop {
            match self.input.untagged()? {
                Head::Simple(cbor::NULL | cbor::UNDEFINED) => return Ok(()),
                Head::Simple(cbor::SOME) if self.second => {}
                head => return Err(head.is_not("unit")),
            }
        }
    }
}

#[cold]
fn beyond_oldest(limit: usize, unit: &str) -> Error {
    Error::custom(format!(
        "found more than {limit} {unit} in the first format, expected the second; upgrade the \
         sender"
    ))
}

macro_rules! forward {
    ($target:ident: $($method:ident($($unused:ty),*)),*) => {$(
        fn $method<V: Visitor<'de>>(self, $(_: $unused,)* visitor: V) -> Result<V::Value, Error> {
            self.$target(visitor)
        }
    )*};
}

impl<'de> Deserializer<'de> for &mut Reader<'de> {
    type Error = Error;

    forward!(deserialize_u64: deserialize_u8(), deserialize_u16(), deserialize_u32());
    forward!(deserialize_i64: deserialize_i8(), deserialize_i16(), deserialize_i32());
    forward!(deserialize_f64: deserialize_f32());
    forward!(deserialize_unit: deserialize_unit_struct(&str));
    forward!(deserialize_seq: deserialize_tuple(usize), deserialize_tuple_struct(&str, usize));
    forward!(deserialize_map: deserialize_struct(&str, &[&str]));

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.skips.first = self.skips.first.or(self.name);
        self.deserialize_any(visitor)
    }

    fn is_human_readable(&self) -> bool {
        self.second
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.skips.is_possible = true;
        self.any(visitor)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.input.untagged()? {
            Head::Simple(value @ (cbor::FALSE | cbor::TRUE)) => {
                visitor.visit_bool(value == cbor::TRUE)
            }
            head => Err(head.is_not("bool")),
        }
    }

    #[inline]
    fn deserialize_u64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_u64(match self.input.small_unsigned() {
            Some(number) => number.into(),
            None => self.input.unsigned()?.try_into().map_err(|_| too_large())?,
        })
    }

    fn deserialize_i64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_i64(self.input.signed()?.try_into().map_err(|_| too_large())?)
    }

    fn deserialize_u128<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_u128(self.input.unsigned()?)
    }

    fn deserialize_i128<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_i128(self.input.signed()?)
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.input.untagged()? {
            Head::Single(nan) if self.second && cbor::is_signalling(nan) => visitor.visit_f32(nan),
            Head::Single(number) => visitor.visit_f64(number.into()),
            Head::Float(number) => visitor.visit_f64(number),
            head => Err(head.is_not("float")),
        }
    }

    fn deserialize_char<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.input.untagged()? {
            head @ Head::Text(Some(len @ ..=4)) => {
                visitor.visit_char(self.input.text(len)?.parse().map_err(|_| head.is_not("char"))?)
            }
            head => Err(head.is_not("char")),
        }
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.input.untagged()? {
            Head::Text(Some(len)) => self.lend_text(len, visitor),
            head => Err(head.is_not("str")),
        }
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_string(self.input.string()?)
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.input.untagged()? {
            Head::Bytes(Some(len)) => self.lend_bytes(len, visitor),
            Head::Array(len) => self.array(len, visitor),
            head => Err(head.is_not("bytes")),
        }
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.input.untagged()? {
            head @ Head::Bytes(_) => visitor.visit_byte_buf(self.input.content(head)?.into_owned()),
            Head::Array(len) => self.array(len, visitor),
            head => Err(head.is_not("byte buffer")),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if !self.is_some()? {
            return visitor.visit_none();
        }
        self.depth.enter(Level::Wrapper)?;
        let value = visitor.visit_some(&mut *self);
        self.depth.leave(Level::Wrapper);
        value
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.unit()?;
        visitor.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.depth.enter(Level::Wrapper)?;
        let value = visitor.visit_newtype_struct(&mut *self);
        self.depth.leave(Level::Wrapper);
        value
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.input.untagged()? {
            Head::Array(len) => self.array(len, visitor),
            head @ Head::Bytes(_) => {
                visitor.visit_seq(SeqDeserializer::new(self.input.content(head)?.iter().copied()))
            }
            head => Err(head.is_not("array")),
        }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let mut entries = match self.input.untagged()? {
            Head::Map(len) => self.open(len)?,
            head => return Err(head.is_not("map")),
        };
        let value = visitor.visit_map(&mut entries);
        entries.close(value.is_ok())?;
        value
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &str,
        _: &[&str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let form = self.form(name)?;
        self.variant(form, visitor)
    }

    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match (self.input.untagged()?, self.second) {
            (Head::Text(Some(len)), _) => {
                self.name = self.input.0.get(..len);
                self.lend_text(len, visitor)
            }
            (Head::Bytes(Some(len)), _) => self.lend_bytes(len, visitor),
            // The keys of a flattened map.
            (Head::Positive(number), true) => visitor.visit_u64(number),
            (Head::Negative(bits), true) => {
                visitor.visit_i64(!i64::try_from(bits).map_err(|_| too_large())?)
            }
            (Head::Simple(value @ (cbor::FALSE | cbor::TRUE)), true) => {
                visitor.visit_bool(value == cbor::TRUE)
            }
            (Head::Simple(cbor::NULL | cbor::UNDEFINED), true) => visitor.visit_unit(),
            (Head::Single(number), true) => visitor.visit_f32(number),
            (Head::Float(number), true) => visitor.visit_f64(number),
            (head, _) => Err(head.is_not("str or bytes")),
        }
    }
}

/// The inside of an array or a map.
struct Entries<'r, 'de> {
    reader: &'r mut Reader<'de>,
    left: Option<usize>,
    hint: usize,
}

impl Entries<'_, '_> {
    #[inline]
    fn advance(&mut self) -> bool {
        if self.left.is_none() && self.reader.input.ends() {
            self.left = Some(0);
        }
        let more = self.left != Some(0);
        self.left = self.left.map(|left| left.saturating_sub(1));
        more
    }

    /// The second format refuses entries that the type left unread. The first one takes them for
    /// the next values.
    #[inline]
    fn close(mut self, accepted: bool) -> Result<(), Error> {
        self.reader.depth.leave(Level::Container);
        if accepted && self.reader.second && self.advance() {
            return Err(Error::custom("found more entries than the type reads"));
        }
        Ok(())
    }
}

impl<'de> de::SeqAccess<'de> for Entries<'_, 'de> {
    type Error = Error;

    #[inline]
    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        if self.advance() { seed.deserialize(&mut *self.reader).map(Some) } else { Ok(None) }
    }

    fn size_hint(&self) -> Option<usize> {
        self.left.map(|left| left.min(self.hint))
    }
}

impl<'de> de::MapAccess<'de> for Entries<'_, 'de> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        de::SeqAccess::next_element_seed(self, seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        let outer = self.reader.begin_field();
        let value = seed.deserialize(&mut *self.reader);
        self.reader.second = outer;
        value
    }

    fn size_hint(&self) -> Option<usize> {
        de::SeqAccess::size_hint(self)
    }
}

/// How a variant is written.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Name,
    WithContent,
    /// A value of [`cbor::TAG_ENUM`].
    Tag(Option<u64>),
}

struct Variant<'r, 'de> {
    reader: &'r mut Reader<'de>,
    form: Form,
}

impl<'r, 'de> Variant<'r, 'de> {
    #[inline]
    fn content(self) -> Result<&'r mut Reader<'de>, Error> {
        if self.reader.second && self.form == Form::Name {
            return Err(Error::invalid_type(
                de::Unexpected::UnitVariant,
                &"a variant with content",
            ));
        }
        Ok(self.reader)
    }
}

impl<'de> de::EnumAccess<'de> for Variant<'_, 'de> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Error> {
        let name = match self.form {
            Form::Tag(tag) => seed.deserialize(StrDeserializer::new(if tag.is_some() {
                cbor::TAGGED
            } else {
                cbor::UNTAGGED
            })),
            _ => seed.deserialize(&mut *self.reader),
        };
        Ok((name?, self))
    }
}

impl<'de> de::VariantAccess<'de> for Variant<'_, 'de> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        if self.reader.second && self.form != Form::Name { self.reader.unit() } else { Ok(()) }
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(self.content()?)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, Error> {
        match self.form {
            Form::Tag(tag) => visitor.visit_seq(Tagged(tag, Some(self.reader))),
            _ => self.content()?.any(visitor),
        }
    }

    fn struct_variant<V: Visitor<'de>>(self, _: &[&str], visitor: V) -> Result<V::Value, Error> {
        self.content()?.any(visitor)
    }
}

/// A tag's number and its value, as a pair.
struct Tagged<'r, 'de>(Option<u64>, Option<&'r mut Reader<'de>>);

impl<'de> de::SeqAccess<'de> for Tagged<'_, 'de> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        match self.0.take() {
            Some(tag) => seed.deserialize(U64Deserializer::new(tag)).map(Some),
            None => self.1.take().map(|reader| seed.deserialize(reader)).transpose(),
        }
    }
}
