//! The `Serializer`: shows a value to a [`Sink`] as items of CBOR, and notes what the first format
//! may not bring back.
//!
//! Not here: the sinks, which are in `cbor` and `hash`.

use std::cell::Cell;

use serde::ser::{self, Serialize, Serializer};

use super::cbor::{self, ARRAY, BYTES, MAP, NEGATIVE, POSITIVE, SIMPLE, TAG, TEXT};
use super::depth::{Depth, Level, with_enough_stack};
use super::sorting::{self, MapOrder, rust_name};
use super::{Error, Format};

/// The ways to write a value.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Style {
    First,
    Second,
    /// The second format without [`cbor::SOME`]. A common `deserialize_with` adds the `Some`
    /// itself, and fails at a written one.
    SecondBare,
}

impl From<Format> for Style {
    fn from(format: Format) -> Self {
        if format == Format::First { Self::First } else { Self::Second }
    }
}

/// The worst that can happen to a value because it is in the first format.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Doubt {
    None,
    MayFail,
    MayChange,
}

/// The findings of a walk. They do not depend on the order of entries.
pub(super) struct Seen {
    pub(super) doubt: Doubt,
    /// The number of details that the first format does not write: signalling NaNs, and `Some`
    /// around `None` or a unit.
    pub(super) fragile: u64,
}

/// True if equal containers show their entries in the same order.
#[derive(Clone, Copy)]
pub(super) enum Order {
    Fixed,
    Any,
    /// As `Any`, and a writer [sorts](super::sorting) them.
    Sorted,
}

/// A receiver of items.
pub(super) trait Sink {
    /// The sink's data for an open container.
    type Open;

    /// Forgets earlier items, and begins a value.
    fn restart(&mut self, style: Style);
    fn head(&mut self, major: u8, number: u64);
    fn string(&mut self, major: u8, bytes: &[u8]);
    fn float(&mut self, number: f64);
    fn signalling(&mut self, nan: f32);
    fn open(&mut self, major: u8, len: Option<usize>, order: Order) -> Self::Open;
    /// Follows each element, and each key with its value.
    fn end_entry(&mut self, open: &mut Self::Open);
    /// Takes back an [`Order::Sorted`].
    fn keep_order(_open: &mut Self::Open) {}
    fn close(&mut self, open: Self::Open);
}

/// Shows a whole value to a sink.
pub(super) fn walk<T: Serialize, S: Sink>(
    value: &T,
    style: Style,
    sink: &mut S,
) -> Result<Seen, String> {
    with_enough_stack(|depth| {
        sink.restart(style);
        let doubt = Cell::new(if depth.is_deep() { Doubt::MayFail } else { Doubt::None });
        let owner = rust_name::<T>();
        let mut walker = Walker {
            sink,
            depth,
            style,
            doubt,
            owner,
            fragile: 0,
            somes: 0,
            unsigned: POSITIVE,
            wrote_string: false,
        };
        value.serialize(&mut walker)?;
        Ok(Seen { doubt: walker.doubt.get(), fragile: walker.fragile })
    })
}

struct Walker<'a, S> {
    sink: &'a mut S,
    depth: &'a mut Depth,
    style: Style,
    doubt: Cell<Doubt>,
    /// The type of the value that began last.
    owner: &'static str,
    fragile: u64,
    /// The number of `Some` directly around the next item.
    somes: u64,
    /// The major type of the next unsigned number, which may be the number of a tag.
    unsigned: u8,
    wrote_string: bool,
}

type Done = Result<(), Error>;

impl<'a, S: Sink> Walker<'a, S> {
    fn doubt(&self, doubt: Doubt) {
        self.doubt.set(self.doubt.get().max(doubt));
    }

    fn head(&mut self, major: u8, number: u64) -> Done {
        self.sink.head(major, number);
        Ok(())
    }

    fn string(&mut self, major: u8, bytes: &[u8]) -> Done {
        if bytes.len() > cbor::OLDEST_LENT_BYTES_MAX {
            self.doubt(Doubt::MayFail);
        }
        self.wrote_string = true;
        self.sink.string(major, bytes);
        Ok(())
    }

    fn wide(&mut self, major: u8, tag: u64, number: u128) -> Done {
        // Serde cannot read these types inside tagged and flattened ones, however small the number
        // is.
        self.doubt(Doubt::MayFail);
        if let Ok(number) = u64::try_from(number) {
            return self.head(major, number);
        }
        self.sink.head(TAG, tag);
        self.string(BYTES, &number.to_be_bytes()[number.leading_zeros() as usize / 8..])
    }

    /// Writes `None` or a unit.
    fn nothing(&mut self, simple: u64) -> Done {
        for _ in 0..self.somes {
            self.note_fragile();
            if self.style == Style::Second {
                self.sink.head(SIMPLE, cbor::SOME);
            }
        }
        self.head(SIMPLE, simple)
    }

    fn note_fragile(&mut self) {
        self.fragile += 1;
        self.doubt(Doubt::MayChange);
    }

    fn enter(&mut self) -> Done {
        self.somes = 0;
        self.depth.enter(Level::Container)
    }

    fn enter_variant(&mut self, variant: &str) -> Done {
        self.enter()?;
        self.sink.head(MAP, 1);
        self.serialize_str(variant)
    }

    fn open(
        &mut self,
        major: u8,
        len: Option<usize>,
        order: Order,
    ) -> Result<Entries<'_, 'a, S>, Error> {
        self.enter()?;
        Ok(Entries {
            open: Some(self.sink.open(major, len, order)),
            walker: self,
            in_variant: false,
            indefinite: len.is_none(),
            order: None,
        })
    }
}

macro_rules! widen {
    ($wide:ident: $($method:ident($narrow:ty)),*) => {$(
        fn $method(self, number: $narrow) -> Done {
            self.$wide(number.into())
        }
    )*};
}

impl<'w, 'a, S: Sink> Serializer for &'w mut Walker<'a, S> {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Entries<'w, 'a, S>;
    type SerializeTuple = Entries<'w, 'a, S>;
    type SerializeTupleStruct = Entries<'w, 'a, S>;
    type SerializeTupleVariant = Entries<'w, 'a, S>;
    type SerializeMap = Entries<'w, 'a, S>;
    type SerializeStruct = Entries<'w, 'a, S>;
    type SerializeStructVariant = Entries<'w, 'a, S>;

    widen!(serialize_u64: serialize_u8(u8), serialize_u16(u16), serialize_u32(u32));
    widen!(serialize_i64: serialize_i8(i8), serialize_i16(i16), serialize_i32(i32));

    fn is_human_readable(&self) -> bool {
        self.doubt(Doubt::MayChange);
        self.style != Style::First
    }

    fn serialize_bool(self, value: bool) -> Done {
        self.head(SIMPLE, if value { cbor::TRUE } else { cbor::FALSE })
    }

    fn serialize_u64(self, number: u64) -> Done {
        let major = std::mem::replace(&mut self.unsigned, POSITIVE);
        self.head(major, number)
    }

    fn serialize_i64(self, number: i64) -> Done {
        let bits = number.cast_unsigned();
        if number < 0 { self.head(NEGATIVE, !bits) } else { self.head(POSITIVE, bits) }
    }

    fn serialize_u128(self, number: u128) -> Done {
        self.wide(POSITIVE, cbor::BIG_POSITIVE, number)
    }

    fn serialize_i128(self, number: i128) -> Done {
        let bits = number.cast_unsigned();
        if number < 0 {
            self.wide(NEGATIVE, cbor::BIG_NEGATIVE, !bits)
        } else {
            self.serialize_u128(bits)
        }
    }

    fn serialize_f32(self, number: f32) -> Done {
        if cbor::is_signalling(number) {
            self.note_fragile();
            if self.style != Style::First {
                self.sink.signalling(number);
                return Ok(());
            }
        }
        self.serialize_f64(number.into())
    }

    fn serialize_f64(self, number: f64) -> Done {
        self.sink.float(number);
        Ok(())
    }

    fn serialize_char(self, letter: char) -> Done {
        self.serialize_str(letter.encode_utf8(&mut [0; 4]))
    }

    fn serialize_str(self, text: &str) -> Done {
        self.string(TEXT, text.as_bytes())
    }

    fn serialize_bytes(self, bytes: &[u8]) -> Done {
        self.string(BYTES, bytes)
    }

    fn serialize_none(self) -> Done {
        self.nothing(cbor::NULL)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Done {
        self.somes += 1;
        let done = self.serialize_newtype_struct("", value);
        self.somes = 0;
        done
    }

    fn serialize_unit(self) -> Done {
        // Inside tagged and flattened types, serde takes a null for `None`, from which it makes no
        // unit.
        self.doubt(Doubt::MayChange);
        self.nothing(if self.style == Style::First { cbor::NULL } else { cbor::UNDEFINED })
    }

    fn serialize_unit_struct(self, _: &str) -> Done {
        self.serialize_unit()
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &str, value: &T) -> Done {
        self.depth.enter(Level::Wrapper)?;
        self.owner = rust_name::<T>();
        let done = value.serialize(&mut *self);
        self.depth.leave(Level::Wrapper);
        done
    }

    fn serialize_unit_variant(self, _: &str, _: u32, variant: &str) -> Done {
        // The reader counts a level for every variant.
        self.enter()?;
        self.depth.leave(Level::Container);
        self.serialize_str(variant)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: &str,
        _: u32,
        variant: &str,
        value: &T,
    ) -> Done {
        if (name, variant) == (cbor::TAG_ENUM, cbor::UNTAGGED) {
            self.depth.enter(Level::Container)?;
        } else {
            self.enter_variant(variant)?;
        }
        self.owner = rust_name::<T>();
        let done = value.serialize(&mut *self);
        self.depth.leave(Level::Container);
        done
    }

    fn serialize_seq(self, len: Option<usize>) -> Result<Self::SerializeSeq, Error> {
        self.open(ARRAY, len, Order::Any)
    }

    fn serialize_tuple(self, len: usize) -> Result<Self::SerializeSeq, Error> {
        self.open(ARRAY, Some(len), Order::Fixed)
    }

    fn serialize_tuple_struct(self, _: &str, len: usize) -> Result<Self::SerializeSeq, Error> {
        self.serialize_tuple(len)
    }

    fn serialize_tuple_variant(
        self,
        name: &str,
        _: u32,
        variant: &str,
        len: usize,
    ) -> Result<Self::SerializeSeq, Error> {
        if (name, variant) == (cbor::TAG_ENUM, cbor::TAGGED) {
            self.enter()?;
            self.unsigned = TAG;
            return Ok(Entries {
                walker: self,
                open: None,
                in_variant: false,
                indefinite: false,
                order: None,
            });
        }
        self.enter_variant(variant)?;
        Ok(Entries { in_variant: true, ..self.serialize_tuple(len)? })
    }

    fn serialize_map(self, len: Option<usize>) -> Result<Self::SerializeMap, Error> {
        let order = sorting::of_entries(self.owner, len);
        Ok(Entries {
            order,
            ..self.open(MAP, len, if order.is_some() { Order::Sorted } else { Order::Any })?
        })
    }

    fn collect_seq<I: IntoIterator<Item: Serialize>>(self, items: I) -> Done {
        let mut items = items.into_iter();
        let mut entries = self.open(ARRAY, exact(items.size_hint()), sorting::of::<I>())?;
        items.try_for_each(|item| ser::SerializeSeq::serialize_element(&mut entries, &item))?;
        ser::SerializeSeq::end(entries)
    }

    fn collect_map<K: Serialize, V: Serialize, I: IntoIterator<Item = (K, V)>>(
        self,
        items: I,
    ) -> Done {
        let mut items = items.into_iter();
        let mut entries = self.open(MAP, exact(items.size_hint()), sorting::of::<I>())?;
        items.try_for_each(|(key, value)| {
            ser::SerializeMap::serialize_entry(&mut entries, &key, &value)
        })?;
        ser::SerializeMap::end(entries)
    }

    fn serialize_struct(self, _: &str, len: usize) -> Result<Self::SerializeMap, Error> {
        self.open(MAP, Some(len), Order::Any)
    }

    fn serialize_struct_variant(
        self,
        _: &str,
        _: u32,
        variant: &str,
        len: usize,
    ) -> Result<Self::SerializeMap, Error> {
        self.enter_variant(variant)?;
        Ok(Entries { in_variant: true, ..self.serialize_struct("", len)? })
    }
}

/// The length of an iterator, as serde's own `collect_seq` and `collect_map` find it.
#[inline]
fn exact((least, most): (usize, Option<usize>)) -> Option<usize> {
    most.filter(|most| *most == least)
}

/// The inside of a container.
struct Entries<'w, 'a, S: Sink> {
    walker: &'w mut Walker<'a, S>,
    /// `None` in a tag, which is a container only for serde.
    open: Option<S::Open>,
    in_variant: bool,
    indefinite: bool,
    /// Set in a map whose keys decide whether it is sorted.
    order: Option<MapOrder>,
}

/// Implements one of serde's traits for containers. They differ in the method that ends an entry.
macro_rules! entries {
    ($name:ident, $method:ident($($field:ident)?) $(, $more:item)?) => {
        impl<S: Sink> ser::$name for Entries<'_, '_, S> {
            type Ok = ();
            type Error = Error;

            $($more)?

            fn $method<T: Serialize + ?Sized>(
                &mut self, $($field: &'static str,)? value: &T
            ) -> Done {
                $(self.walker.sink.string(TEXT, $field.as_bytes());)?
                self.walker.owner = rust_name::<T>();
                value.serialize(&mut *self.walker)?;
                if let Some(open) = &mut self.open {
                    self.walker.sink.end_entry(open);
                }
                Ok(())
            }

            fn end(self) -> Done {
                if let Some(mut open) = self.open {
                    if self.order.is_some_and(|order| !order.may_be_hashed()) {
                        S::keep_order(&mut open);
                    }
                    self.walker.sink.close(open);
                }
                self.walker.depth.leave(Level::Container);
                if self.in_variant {
                    self.walker.depth.leave(Level::Container);
                }
                Ok(())
            }
        }
    };
}

entries!(SerializeSeq, serialize_element());
entries!(SerializeTuple, serialize_element());
entries!(SerializeTupleStruct, serialize_field());
entries!(SerializeTupleVariant, serialize_field());
entries!(SerializeStruct, serialize_field(field));
entries!(SerializeStructVariant, serialize_field(field));
entries!(
    SerializeMap,
    serialize_value(),
    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Done {
        (self.walker.wrote_string, self.walker.owner) = (false, rust_name::<T>());
        if let Some(order) = &mut self.order {
            order.note_key(self.walker.owner);
        }
        key.serialize(&mut *self.walker)?;
        // A struct with a flattened map has no length. Its keys are read as field names, which the
        // first format limits to strings.
        if self.indefinite && !self.walker.wrote_string {
            self.walker.doubt(Doubt::MayFail);
        }
        Ok(())
    }
);
