//! The `Serializer` that makes a [`Value`].

use serde::de::value::Error;
use serde::ser::{self, Serialize, SerializeMap as _, SerializeSeq as _};
use squall_raft::server::handle::{MapOrder, is_hashed, rust_name};

use super::{Form, Value, spelled};

impl Value {
    /// The tree of a value. A part that refuses to be serialized becomes the text of its error.
    pub fn of<T: Serialize + ?Sized>(value: &T) -> Self {
        value.serialize(Writer(rust_name::<T>())).unwrap_or_else(|why| Self::Text(why.to_string()))
    }
}

/// It has the name of the value's type.
struct Writer(&'static str);

type Written = Result<Value, Error>;

macro_rules! numbers {
    ($($method:ident($type:ident))*) => {$(
        fn $method(self, number: $type) -> Written {
            Ok(Value::Number(format!("{number:?}"), stringify!($type)))
        }
    )*};
}

impl ser::Serializer for Writer {
    type Ok = Value;
    type Error = Error;
    type SerializeSeq = Open;
    type SerializeTuple = Open;
    type SerializeTupleStruct = Open;
    type SerializeTupleVariant = Open;
    type SerializeMap = Open;
    type SerializeStruct = Open;
    type SerializeStructVariant = Open;

    numbers!(
        serialize_u8(u8) serialize_u16(u16) serialize_u32(u32) serialize_u64(u64)
        serialize_u128(u128) serialize_f32(f32)
    );
    numbers!(
        serialize_i8(i8) serialize_i16(i16) serialize_i32(i32) serialize_i64(i64)
        serialize_i128(i128) serialize_f64(f64)
    );

    fn serialize_bool(self, value: bool) -> Written {
        Ok(Value::Word(value.to_string()))
    }

    fn serialize_char(self, letter: char) -> Written {
        Ok(Value::Text(letter.to_string()))
    }

    fn serialize_str(self, text: &str) -> Written {
        Ok(Value::Text(text.to_owned()))
    }

    fn serialize_bytes(self, bytes: &[u8]) -> Written {
        Ok(Value::Bytes(bytes.to_vec()))
    }

    fn serialize_none(self) -> Written {
        Ok(Value::Word("None".to_owned()))
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Written {
        Ok(Value::Group("Some".to_owned(), Form::Wrapper, vec![Value::of(value)]))
    }

    fn serialize_unit(self) -> Written {
        Ok(Value::UNIT)
    }

    fn serialize_unit_struct(self, _: &str) -> Written {
        Ok(Value::UNIT)
    }

    fn serialize_unit_variant(self, _: &str, _: u32, variant: &str) -> Written {
        Ok(Value::Word(spelled(variant)))
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &str, value: &T) -> Written {
        Ok(Value::group(Form::Wrapper, vec![Value::of(value)]))
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &str,
        _: u32,
        variant: &str,
        value: &T,
    ) -> Written {
        Ok(Value::Group(spelled(variant), Form::Wrapper, vec![Value::of(value)]))
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Open, Error> {
        Ok(Open::new(Form::List))
    }

    fn serialize_tuple(self, _: usize) -> Result<Open, Error> {
        Ok(Open::new(Form::Tuple))
    }

    fn serialize_tuple_struct(self, _: &str, _: usize) -> Result<Open, Error> {
        Ok(Open::new(Form::Tuple))
    }

    fn serialize_tuple_variant(
        self,
        _: &str,
        _: u32,
        variant: &str,
        _: usize,
    ) -> Result<Open, Error> {
        Ok(Open { name: spelled(variant), ..Open::new(Form::Tuple) })
    }

    fn serialize_map(self, len: Option<usize>) -> Result<Open, Error> {
        Ok(Open { order: Some(MapOrder::new(self.0, len)), ..Open::new(Form::Map) })
    }

    fn serialize_struct(self, _: &str, _: usize) -> Result<Open, Error> {
        Ok(Open::new(Form::Struct))
    }

    fn serialize_struct_variant(
        self,
        _: &str,
        _: u32,
        variant: &str,
        _: usize,
    ) -> Result<Open, Error> {
        Ok(Open { name: spelled(variant), ..Open::new(Form::Struct) })
    }

    fn collect_seq<I: IntoIterator<Item: Serialize>>(self, items: I) -> Written {
        let mut open = Open { sorts: is_hashed::<I>(), ..Open::new(Form::List) };
        items.into_iter().try_for_each(|item| open.serialize_element(&item))?;
        Ok(open.close())
    }

    fn collect_map<K: Serialize, V: Serialize, I: IntoIterator<Item = (K, V)>>(
        self,
        items: I,
    ) -> Written {
        let mut open = Open { sorts: is_hashed::<I>(), ..Open::new(Form::Map) };
        items.into_iter().try_for_each(|(key, value)| open.serialize_entry(&key, &value))?;
        Ok(open.close())
    }
}

/// A group that is being written.
struct Open {
    name: String,
    form: Form,
    items: Vec<Value>,
    /// The number of items at the front that are a struct's fields in a map. They keep their order.
    fields: usize,
    sorts: bool,
    /// Set in a map whose keys decide whether it is sorted.
    order: Option<MapOrder>,
}

impl Open {
    const fn new(form: Form) -> Self {
        Self { name: String::new(), form, items: Vec::new(), fields: 0, sorts: false, order: None }
    }

    fn push(&mut self, item: Value, is_name: bool) {
        self.items.push(match item {
            Value::Text(name) if is_name && !name.contains('`') => Value::Word(spelled(&name)),
            item => item,
        });
    }

    fn close(mut self) -> Value {
        if self.sorts || self.order.is_some_and(MapOrder::may_be_hashed) {
            let rest = self.items.split_off(self.fields);
            let mut entries = Vec::from_iter(rest.chunks(self.form.width()));
            let digits = |entry: &[Value]| {
                if let Value::Number(digits, _) = &entry[0] { digits.len() } else { 0 }
            };
            entries.sort_unstable_by_key(|entry| (digits(entry), *entry));
            self.items.extend(entries.concat());
        }
        Value::Group(self.name, if self.fields > 0 { Form::Struct } else { self.form }, self.items)
    }
}

/// Serde writes tags and the names of flattened fields as `str`. No owned value has that type.
fn is_name<T: ?Sized>() -> bool {
    rust_name::<T>() == "str"
}

/// Implements one of serde's traits for groups.
macro_rules! group {
    ($name:ident, $method:ident($($field:ident)?) $(, $more:item)?) => {
        impl ser::$name for Open {
            type Ok = Value;
            type Error = Error;

            $($more)?

            fn $method<T: Serialize + ?Sized>(
                &mut self, $($field: &'static str,)? value: &T
            ) -> Result<(), Error> {
                $(self.items.push(Value::Word(spelled($field)));)?
                self.push(Value::of(value), is_name::<T>());
                Ok(())
            }

            fn end(self) -> Written {
                Ok(self.close())
            }
        }
    };
}

group!(SerializeSeq, serialize_element());
group!(SerializeTuple, serialize_element());
group!(SerializeTupleStruct, serialize_field());
group!(SerializeTupleVariant, serialize_field());
group!(SerializeStruct, serialize_field(field));
group!(SerializeStructVariant, serialize_field(field));
group!(
    SerializeMap,
    serialize_value(),
    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), Error> {
        if let Some(order) = &mut self.order {
            order.note_key(rust_name::<T>());
        }
        if is_name::<T>() && self.fields == self.items.len() {
            self.fields += 2;
        }
        self.push(Value::of(key), is_name::<T>());
        Ok(())
    }
);
