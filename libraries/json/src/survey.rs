//! A serializer that writes nothing, and finds the parts of a value that JSON may not keep.

use std::fmt::Display;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use serde::ser::{self, Error as _, Serialize, Serializer};
use serde_json::Error;

/// The findings in one value.
#[derive(Default)]
pub(crate) struct Survey {
    /// The sum of the hashes of all struct names, field names and map keys. A sum ignores the order of a `HashMap`.
    pub(crate) names_hash: u64,
    pub(crate) nulls_in_some: usize,
    is_in_key: bool,
}

/// The JSON form of a value.
#[derive(PartialEq)]
pub(crate) enum Form {
    Null,
    Other,
}

type Visited = Result<Form, Error>;

impl Survey {
    /// Fails on a number that is not finite.
    pub(crate) fn of(value: &impl Serialize) -> Result<Self, Error> {
        let mut survey = Self::default();
        value.serialize(&mut survey)?;
        Ok(survey)
    }

    fn visit_child<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        value.serialize(self).map(drop)
    }

    fn note_name(&mut self, name: &str) {
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(name);
        self.names_hash = self.names_hash.wrapping_add(hash);
    }
}

impl Serializer for &mut Survey {
    type Ok = Form;
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    fn serialize_f32(self, number: f32) -> Visited {
        self.serialize_f64(number.into())
    }

    fn serialize_f64(self, number: f64) -> Visited {
        match number.is_finite() {
            true => Ok(Form::Other),
            false => Err(Error::custom(format_args!("JSON has no number {number}; use None instead"))),
        }
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Visited {
        let form = value.serialize(&mut *self)?;
        self.nulls_in_some += usize::from(form == Form::Null);
        Ok(form)
    }

    fn serialize_none(self) -> Visited {
        Ok(Form::Null)
    }

    fn serialize_unit(self) -> Visited {
        Ok(Form::Null)
    }

    fn serialize_unit_struct(self, _: &'static str) -> Visited {
        Ok(Form::Null)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &'static str, value: &T) -> Visited {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        _: u32,
        _: &'static str,
        value: &T,
    ) -> Visited {
        self.visit_child(value).map(|()| Form::Other)
    }

    fn serialize_unit_variant(self, _: &'static str, _: u32, _: &'static str) -> Visited {
        Ok(Form::Other)
    }

    fn collect_str<T: Display + ?Sized>(self, _: &T) -> Visited {
        Ok(Form::Other)
    }

    fn serialize_bool(self, _: bool) -> Visited {
        Ok(Form::Other)
    }

    fn serialize_i8(self, _: i8) -> Visited {
        Ok(Form::Other)
    }

    fn serialize_i16(self, _: i16) -> Visited {
        Ok(Form::Other)
    }

    fn serialize_i32(self, _: i32) -> Visited {
        Ok(Form::Other)
    }

    fn serialize_i64(self, _: i64) -> Visited {
        Ok(Form::Other)
    }

    fn serialize_i128(self, _: i128) -> Visited {
        Ok(Form::Other)
    }

    fn serialize_u8(self, _: u8) -> Visited {
        Ok(Form::Other)
    }

    fn serialize_u16(self, _: u16) -> Visited {
        Ok(Form::Other)
    }

    fn serialize_u32(self, _: u32) -> Visited {
        Ok(Form::Other)
    }

    fn serialize_u64(self, _: u64) -> Visited {
        Ok(Form::Other)
    }

    fn serialize_u128(self, _: u128) -> Visited {
        Ok(Form::Other)
    }

    fn serialize_char(self, _: char) -> Visited {
        Ok(Form::Other)
    }

    fn serialize_str(self, text: &str) -> Visited {
        if self.is_in_key {
            self.note_name(text);
        }
        Ok(Form::Other)
    }

    fn serialize_bytes(self, _: &[u8]) -> Visited {
        Ok(Form::Other)
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_tuple(self, _: usize) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_tuple_struct(self, _: &'static str, _: usize) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_tuple_variant(
        self,
        _: &'static str,
        _: u32,
        _: &'static str,
        _: usize,
    ) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_struct(self, name: &'static str, _: usize) -> Result<Self, Error> {
        self.note_name(name);
        Ok(self)
    }

    fn serialize_struct_variant(
        self,
        _: &'static str,
        _: u32,
        _: &'static str,
        _: usize,
    ) -> Result<Self, Error> {
        Ok(self)
    }
}

impl ser::SerializeMap for &mut Survey {
    type Ok = Form;
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), Error> {
        self.is_in_key = true;
        self.visit_child(key)?;
        self.is_in_key = false;
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        self.visit_child(value)
    }

    fn end(self) -> Visited {
        Ok(Form::Other)
    }
}

/// Implements serde's trait for one kind of container, whose methods take either values or named fields.
macro_rules! container {
    ($name:ident: $($value_method:ident),* $(; $field_method:ident)?) => {
        impl ser::$name for &mut Survey {
            type Ok = Form;
            type Error = Error;

            $(fn $value_method<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
                self.visit_child(value)
            })*

            $(fn $field_method<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) -> Result<(), Error> {
                self.note_name(name);
                self.visit_child(value).map_err(|error| Error::custom(format_args!("field {name}: {error}")))
            })?

            fn end(self) -> Visited {
                Ok(Form::Other)
            }
        }
    };
}

container!(SerializeSeq: serialize_element);
container!(SerializeTuple: serialize_element);
container!(SerializeTupleStruct: serialize_field);
container!(SerializeTupleVariant: serialize_field);
container!(SerializeStruct: ; serialize_field);
container!(SerializeStructVariant: ; serialize_field);
