//! The fields of greetings and of identity files as bytes.
//!
//! A number takes seven bits of each byte, the lowest first; the highest bit says that another byte
//! follows. An optional value and a list begin with their count. Members are the length and the
//! bytes of [`crate::store::configuration`].

use bytes::{Buf as _, Bytes};

use crate::membership::Configuration;
use crate::store::configuration::{decode_configuration, encode_configuration};
use crate::types::{BootNumber, Incarnation, LogId};

/// Appends fields.
#[derive(Debug, Default)]
pub(crate) struct Writer(Vec<u8>);

impl Writer {
    pub fn number(&mut self, mut number: u64) -> &mut Self {
        while number >= 0x80 {
            self.0.push(number.to_le_bytes()[0] | 0x80);
            number >>= 7;
        }
        self.0.push(number.to_le_bytes()[0]);
        self
    }

    pub fn id(&mut self, id: LogId) -> &mut Self {
        self.number(id.term.0).number(id.index.0)
    }

    pub fn members(&mut self, members: &Configuration) -> &mut Self {
        let mut bytes = Vec::new();
        encode_configuration(members, &mut bytes);
        self.number(bytes.len() as u64).0.extend(bytes);
        self
    }

    #[cfg(feature = "driver")]
    pub fn text(&mut self, text: &str) {
        self.number(text.len() as u64).0.extend(text.as_bytes());
    }

    pub fn optional<T>(&mut self, value: Option<T>, write: impl FnOnce(&mut Self, T)) {
        self.number(value.is_some().into());
        if let Some(value) = value {
            write(self, value);
        }
    }

    pub fn list<T>(&mut self, values: &[T], mut write: impl FnMut(&mut Self, &T)) {
        self.number(values.len() as u64);
        values.iter().for_each(|value| write(self, value));
    }

    pub fn into_bytes(self) -> Vec<u8> {
        self.0
    }
}

/// Takes fields from the front. Each method returns `None` if the bytes do not hold such a field.
#[derive(Debug)]
pub(crate) struct Reader(Bytes);

impl Reader {
    pub const fn of(bytes: Bytes) -> Self {
        Self(bytes)
    }

    #[cfg(feature = "driver")]
    pub const fn is_at_end(&self) -> bool {
        self.0.is_empty()
    }

    pub fn number(&mut self) -> Option<u64> {
        let mut number = 0;
        for shift in (0..64).step_by(7) {
            let byte = self.0.try_get_u8().ok()?;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(number);
            }
        }
        None
    }

    pub fn tag(&mut self) -> Option<BootNumber> {
        self.number()?.try_into().ok().map(BootNumber)
    }

    pub fn incarnation(&mut self) -> Option<Incarnation> {
        self.number()?.try_into().ok().map(Incarnation)
    }

    pub fn id(&mut self) -> Option<LogId> {
        Some(LogId::new(self.number()?, self.number()?))
    }

    pub fn members(&mut self) -> Option<Configuration> {
        let len = usize::try_from(self.number()?).ok().filter(|len| *len <= self.0.len())?;
        decode_configuration(&self.0.split_to(len), 0).ok()
    }

    #[cfg(feature = "driver")]
    pub fn text(&mut self) -> Option<String> {
        let len = usize::try_from(self.number()?).ok().filter(|len| *len <= self.0.len())?;
        String::from_utf8(self.0.split_to(len).into()).ok()
    }

    pub fn optional<T>(&mut self, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<Option<T>> {
        match self.number()? {
            0 => Some(None),
            1 => read(self).map(Some),
            _ => None,
        }
    }

    /// Reads a list. Each value takes at least a byte, so a wrong count fails at the end of the
    /// input.
    pub fn list<T>(&mut self, mut read: impl FnMut(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        (0..self.number()?).map(|_| read(self)).collect()
    }
}
