//! Splits untrusted bytes into items of CBOR. Nothing here is generic, so it is compiled once.
//!
//! Not here: nesting, and which item a type accepts (`read`).

use std::borrow::Cow;

use half::f16;
use serde::de::{Error as _, Unexpected};

use super::{Error, Format, cbor};

/// The beginning of an item. Without a length, the item ends with a break.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Head {
    Positive(u64),
    /// The complement of the number.
    Negative(u64),
    Bytes(Option<usize>),
    Text(Option<usize>),
    Array(Option<usize>),
    Map(Option<usize>),
    Tag(u64),
    Simple(u64),
    Single(f32),
    Float(f64),
}

impl Head {
    #[cold]
    pub(super) fn is_not(self, expected: &str) -> Error {
        let found = match self {
            Self::Positive(number) => Unexpected::Unsigned(number),
            Self::Negative(_) => Unexpected::Other("negative integer"),
            Self::Bytes(_) => Unexpected::Other("bytes"),
            Self::Text(_) => Unexpected::Other("string"),
            Self::Array(_) => Unexpected::Seq,
            Self::Map(_) => Unexpected::Map,
            Self::Simple(value @ (cbor::FALSE | cbor::TRUE)) => {
                Unexpected::Bool(value == cbor::TRUE)
            }
            Self::Simple(cbor::NULL) => Unexpected::Other("null"),
            Self::Simple(cbor::UNDEFINED) => Unexpected::Unit,
            Self::Simple(cbor::SOME) => Unexpected::Option,
            Self::Simple(_) | Self::Tag(_) => Unexpected::Other("extension of CBOR"),
            Self::Single(_) | Self::Float(_) => Unexpected::Other("float"),
        };
        Error::invalid_type(found, &expected)
    }
}

#[cold]
pub(super) fn malformed() -> Error {
    Error::custom("it is not one value in CBOR")
}

#[cold]
pub(super) fn too_large() -> Error {
    Error::custom("integer too large")
}

/// The bytes that are still unread. A copy looks ahead.
#[derive(Clone, Copy)]
pub(super) struct Input<'de>(pub(super) &'de [u8]);

impl<'de> Input<'de> {
    #[inline]
    pub(super) fn bytes(&mut self, len: usize) -> Result<&'de [u8], Error> {
        self.0.split_off(..len).ok_or_else(malformed)
    }

    #[inline]
    pub(super) fn text(&mut self, len: usize) -> Result<&'de str, Error> {
        str::from_utf8(self.bytes(len)?).map_err(|_| malformed())
    }

    #[inline]
    fn array<const N: usize>(&mut self) -> Result<[u8; N], Error> {
        self.bytes(N)?.try_into().map_err(|_| malformed())
    }

    /// Reads a break, if one is next.
    pub(super) fn ends(&mut self) -> bool {
        self.0.strip_prefix(&[cbor::BREAK]).map(|rest| self.0 = rest).is_some()
    }

    /// Reads the marker of a format, if one is next.
    pub(super) fn marker(&mut self) -> Option<Format> {
        let (format, rest) = match self.0 {
            [cbor::FIRST, rest @ ..] => (Format::First, rest),
            [cbor::SECOND, rest @ ..] => (Format::Second, rest),
            _ => return None,
        };
        self.0 = rest;
        Some(format)
    }

    pub(super) fn peek(mut self) -> Result<Head, Error> {
        self.head()
    }

    pub(super) fn head(&mut self) -> Result<Head, Error> {
        let [first] = self.array()?;
        let number = match (first, first & 31) {
            (_, small @ 0..24) => Some(small.into()),
            (cbor::FLOAT_16, _) => {
                return Ok(Head::Float(f16::from_be_bytes(self.array()?).into()));
            }
            (cbor::FLOAT_32, _) => return Ok(Head::Single(f32::from_be_bytes(self.array()?))),
            (cbor::FLOAT_64, _) => return Ok(Head::Float(f64::from_be_bytes(self.array()?))),
            (_, 24) => Some(u8::from_be_bytes(self.array()?).into()),
            (_, 25) => Some(u16::from_be_bytes(self.array()?).into()),
            (_, 26) => Some(u32::from_be_bytes(self.array()?).into()),
            (_, 27) => Some(u64::from_be_bytes(self.array()?)),
            (_, cbor::INDEFINITE) => None,
            _ => return Err(malformed()),
        };

        let len = number.map(|len| usize::try_from(len).unwrap_or(usize::MAX));
        Ok(match (first & !31, number) {
            (cbor::BYTES, _) => Head::Bytes(len),
            (cbor::TEXT, _) => Head::Text(len),
            (cbor::ARRAY, _) => Head::Array(len),
            (cbor::MAP, _) => Head::Map(len),
            (cbor::POSITIVE, Some(number)) => Head::Positive(number),
            (cbor::NEGATIVE, Some(number)) => Head::Negative(number),
            (cbor::TAG, Some(number)) => Head::Tag(number),
            (_, Some(number)) => Head::Simple(number),
            (_, None) => return Err(malformed()),
        })
    }

    /// The next head that is no tag.
    #[inline]
    pub(super) fn untagged(&mut self) -> Result<Head, Error> {
        while self.0.first().is_some_and(|first| first & !31 == cbor::TAG) {
            self.head()?;
        }
        self.head()
    }

    /// The content of the bytes or text that begin with this head. Without a length, it comes in
    /// chunks.
    pub(super) fn content(&mut self, head: Head) -> Result<Cow<'de, [u8]>, Error> {
        if let Head::Bytes(Some(len)) | Head::Text(Some(len)) = head {
            return self.bytes(len).map(Cow::Borrowed);
        }
        let (mut content, mut open) = (Vec::new(), 1_usize);
        while open > 0 {
            if self.ends() {
                open -= 1;
                continue;
            }
            match (head, self.head()?) {
                (Head::Bytes(_), Head::Bytes(Some(len))) => content.extend(self.bytes(len)?),
                (Head::Text(_), Head::Text(Some(len))) => {
                    content.extend(self.text(len)?.as_bytes())
                }
                (_, chunk) if chunk == head => open += 1,
                _ => return Err(malformed()),
            }
        }
        Ok(content.into())
    }

    pub(super) fn string(&mut self) -> Result<String, Error> {
        match self.untagged()? {
            Head::Text(Some(len)) => self.text(len).map(str::to_owned),
            head @ Head::Text(None) => {
                String::from_utf8(self.content(head)?.into_owned()).map_err(|_| malformed())
            }
            head => Err(head.is_not("string")),
        }
    }

    /// A shortcut for the elements of a `Vec<u8>`, which are the most frequent items.
    #[inline]
    pub(super) fn small_unsigned(&mut self) -> Option<u8> {
        let ([number @ 0..24, rest @ ..] | [24, number, rest @ ..]) = self.0 else { return None };
        self.0 = rest;
        Some(*number)
    }

    pub(super) fn unsigned(&mut self) -> Result<u128, Error> {
        let (negative, bits) = self.integer()?;
        if negative { Err(Error::custom("unexpected negative integer")) } else { Ok(bits) }
    }

    pub(super) fn signed(&mut self) -> Result<i128, Error> {
        let (negative, bits) = self.integer()?;
        i128::try_from(bits)
            .map(|number| if negative { !number } else { number })
            .map_err(|_| too_large())
    }

    /// Returns whether an integer is negative, and the integer or its complement.
    #[inline]
    fn integer(&mut self) -> Result<(bool, u128), Error> {
        loop {
            match self.head()? {
                Head::Positive(bits) => return Ok((false, bits.into())),
                Head::Negative(bits) => return Ok((true, bits.into())),
                Head::Tag(tag @ (cbor::BIG_POSITIVE | cbor::BIG_NEGATIVE)) => {
                    return Ok((tag == cbor::BIG_NEGATIVE, self.big()?));
                }
                Head::Tag(_) => {}
                head => return Err(head.is_not("integer")),
            }
        }
    }

    fn big(&mut self) -> Result<u128, Error> {
        let head @ Head::Bytes(_) = self.head()? else { return Err(malformed()) };
        let append = |bits: u128, byte: &u8| Some(bits.checked_mul(256)? | u128::from(*byte));
        self.content(head)?.iter().try_fold(0, append).ok_or_else(too_large)
    }
}
