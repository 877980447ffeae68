//! Writes and reads whole payloads.

use std::cell::Cell;
use std::collections::HashMap;

use apache_avro::types::Value;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::reader::{DecimalForm, Decoder};
use super::writer::Encoder;
use crate::InvalidData;
use crate::avro::{AvroSchema, Reader, write_bytes};

impl AvroSchema {
    /// Appends the payload of a Rust value.
    ///
    /// # Errors
    /// [`InvalidData`] names the field that the schema cannot hold exactly, or that `T` would read as another value.
    pub fn serialize<T: Serialize + DeserializeOwned>(
        &self,
        value: &T,
        output: &mut Vec<u8>,
    ) -> Result<(), InvalidData> {
        let written = apache_avro::to_value(value).map_err(InvalidData::new)?;
        let encode = |is_lenient| {
            let mut encoded = Vec::new();
            Encoder { schema: self, output: &mut encoded, is_lenient }.write(self.root(), &written)?;
            let read =
                Reader::new(&encoded).skip(self, self.root()).and_then(|()| self.decode::<T>(&encoded));
            let read =
                read.map_err(|error| InvalidData::new(format!("the value cannot be read back: {error}")))?;
            let read = apache_avro::to_value(read).map_err(InvalidData::new)?;
            if is_lenient && read != written {
                return Err(changed());
            }
            require_same_shape(&written, &read).map(|()| encoded)
        };
        let encoded = encode(false).or_else(|error| encode(true).map_err(|_| error))?;
        output.extend(if self.is_raw_bytes() { Reader::new(&encoded).bytes()? } else { &encoded });
        Ok(())
    }

    /// Reads a Rust value from a payload that was written with `writer`.
    ///
    /// # Errors
    /// [`InvalidData`] if the payload is malformed, or this schema or `T` has no form for its value.
    pub fn deserialize<T: DeserializeOwned>(&self, writer: &Self, payload: &[u8]) -> Result<T, InvalidData> {
        if writer.is_raw_bytes() {
            let mut with_length = Vec::new();
            write_bytes(payload, &mut with_length);
            return self.decode(&self.resolve_payload(writer, &with_length)?);
        }
        self.decode(&self.resolve_payload(writer, payload)?)
    }

    /// A type that takes any value, such as `serde_json::Value` or a struct with `flatten`, does not say which form of bytes
    /// and decimals it expects, so several are tried. Byte buffers and strings accept each other's form, but only a buffer
    /// accepts both bytes and a list.
    fn decode<T: DeserializeOwned>(&self, encoded: &[u8]) -> Result<T, InvalidData> {
        let has_decimals = Cell::new(false);
        let attempt = |decimal_form, bytes_as_lists| {
            let input = Reader::new(encoded);
            let mut decoder =
                Decoder { schema: self, input, bytes_as_lists, decimal_form, has_used_decimal_form: false };
            let value = T::deserialize(decoder.value(self.root())?);
            has_decimals.set(decoder.has_used_decimal_form);
            value
        };
        if let Ok(value) = attempt(DecimalForm::Bytes, false)
            && (!has_decimals.get() || attempt(DecimalForm::List, false).is_ok())
        {
            return Ok(value);
        }
        attempt(DecimalForm::Text, false).or_else(|error| {
            attempt(DecimalForm::Text, true)
                .or_else(|_| attempt(DecimalForm::Float, false))
                .map_err(|_| error)
        })
    }
}

fn changed() -> InvalidData {
    InvalidData::new(
        "the value would be read back as another one, such as another variant of its enum or Option",
    )
}

/// The encoder keeps every scalar. A value can still change if the reader chooses another variant, or fills in a default.
fn require_same_shape(written: &Value, read: &Value) -> Result<(), InvalidData> {
    match (written, read) {
        (Value::Record(written), Value::Record(read)) => {
            if !written.iter().map(|(name, _)| name).eq(read.iter().map(|(name, _)| name)) {
                let [written, read] =
                    [written, read].map(|fields| Vec::from_iter(fields.iter().map(|(name, _)| name)));
                return Err(InvalidData::new(format!(
                    "the fields {written:?} would be read back as {read:?}; in an untagged enum, put the variant with more \
                     fields first"
                )));
            }
            written.iter().zip(read).try_for_each(|((name, written), (_, read))| {
                require_same_shape(written, read).map_err(|error| error.in_field(name))
            })
        }
        (Value::Map(written), Value::Map(read)) => require_same_entries(written, read),
        (Value::Array(written), Value::Array(read)) => {
            let compared =
                written.iter().zip(read).try_for_each(|(written, read)| require_same_shape(written, read));
            // A set may come back in another order.
            let is_kept = |written| read.iter().any(|read| require_same_shape(written, read).is_ok());
            compared.or_else(|error| if written.iter().all(is_kept) { Ok(()) } else { Err(error) })
        }
        (Value::Union(branch, written), Value::Union(other, read)) if branch == other => {
            require_same_shape(written, read)
        }
        (Value::Fixed(..), Value::Fixed(..)) if written != read => Err(changed()),
        _ if written != read && (must_be_equal(written) || must_be_equal(read)) => Err(changed()),
        _ => Ok(()),
    }
}

/// A map that is written as a record gains the defaults of the fields that it omits.
fn require_same_entries(
    written: &HashMap<String, Value>,
    read: &HashMap<String, Value>,
) -> Result<(), InvalidData> {
    written.iter().try_for_each(|(key, written)| {
        read.get(key)
            .map_or(Ok(()), |read| require_same_shape(written, read))
            .map_err(|error| error.in_field(key))
    })
}

/// Numbers and strings may come back in another notation, such as a decimal with more zeros.
fn must_be_equal(value: &Value) -> bool {
    matches!(value, Value::Record(_) | Value::Union(..) | Value::Enum(..) | Value::Bytes(_))
}
