//! Serialization formats for record keys and values: `debezium`, `delimited`, `json`, `kafka`, `none`,
//! `protobuf`, and the `registered` ones.
//!
//! `info` names a format and its properties, and `creation` looks it up and runs the common checks. `scalar` parses scalar
//! values for the text formats, `json_writer` writes all JSON, `connect` converts values for the binary formats,
//! `exact_rows` adapts every format to Postgres's types, and `error` defines the errors.

mod connect;
mod creation;
pub mod debezium;
mod delimited;
mod error;
mod exact_rows;
mod info;
mod json;
mod json_writer;
mod kafka;
mod none;
mod protobuf;
pub mod registered;
mod scalar;
mod warnings;

use std::collections::BTreeMap;

use tidemill_registry_client::RegistryClient;

use crate::schema::{Column, Needed, SqlType, StructField};
use crate::value::Value;

#[cfg(test)]
use creation::create;
pub use creation::{find, rows};
pub use error::{FormatError, SchemaError};
pub use info::{FormatInfo, Wrapping};
pub use json_writer::{JsonWriter, response_json};
pub use protobuf::messages;

/// All formats that statements can name.
pub const ALL: [&Format; 10] = [
    &registered::AVRO,
    &registered::DEBEZIUM_AVRO,
    &debezium::FORMAT,
    &delimited::FORMAT,
    &json::FORMAT,
    &registered::JSON_SR,
    &kafka::FORMAT,
    &none::FORMAT,
    &registered::PROTOBUF,
    &protobuf::FORMAT,
];

/// A format's capabilities, used to validate statements.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Features {
    pub for_keys: bool,
    pub for_values: bool,
    /// Whether a key may have several columns.
    pub multiple_key_columns: bool,
    /// Whether a single column may be wrapped in an object; `unwraps_single` allows the bare value.
    pub wraps_single: bool,
    pub unwraps_single: bool,
}

/// Format options from a statement's `WITH` clause.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FormatOptions {
    /// Keyed by ksqlDB's internal names: `delimiter` (for `KEY_DELIMITER` and `VALUE_DELIMITER`),
    /// `fullSchemaName` and `nullableRepresentation`.
    pub properties: BTreeMap<String, String>,
    /// Whether a single column is serialized without an enclosing object.
    pub is_unwrapped: bool,
    pub registry: Option<RegistryClient>,
    /// The declared columns, if `exact_rows` has replaced their types. Change events describe these.
    pub exact_columns: Option<Vec<Column>>,
}

impl FormatOptions {
    fn of(info: &FormatInfo, wrapping: Option<Wrapping>) -> Self {
        let is_unwrapped = wrapping == Some(Wrapping::Unwrapped);
        Self {
            properties: info.properties.clone(),
            is_unwrapped,
            registry: info.registry.clone(),
            exact_columns: None,
        }
    }
}

/// Returns the type of a whole key or value: that of its unwrapped column, or a struct of its columns.
fn row_type(columns: &[Column], options: &FormatOptions) -> SqlType {
    match columns {
        [only] if options.is_unwrapped => only.kind.clone(),
        _ => SqlType::Struct(
            columns
                .iter()
                .map(|column| StructField { name: column.name.clone(), kind: column.kind.clone() })
                .collect(),
        ),
    }
}

/// Creates the codec for these columns, or rejects them.
type MakeRowFormat = fn(&[Column], &FormatOptions) -> Result<Box<dyn RowFormat>, SchemaError>;

/// A serialization format.
pub struct Format {
    /// The name used in statements, such as `JSON`.
    pub name: &'static str,
    /// The description in the SQL reference.
    pub description: &'static str,
    pub features: Features,
    /// Names of the supported properties.
    pub properties: &'static [&'static str],
    /// Rejects types that the format cannot serialize.
    pub check: fn(&SqlType) -> Result<(), SchemaError>,
    /// Creates the codec for a list of columns.
    pub make: MakeRowFormat,
}

/// How the byte order of a serialized column relates to the order of its values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ByteOrder {
    /// The same order.
    OfValues,
    /// The same order, except that negative numbers sort last.
    NegativesLast,
}

/// Serializes and deserializes the columns of a key or a value.
pub trait RowFormat: Send + Sync {
    /// Deserializes one value per column. `None` is a null key or tombstone, which differs from a row of
    /// NULLs.
    ///
    /// # Errors
    /// Returns [`FormatError`] if the bytes are malformed or do not match the columns.
    fn read(&self, bytes: Option<&[u8]>) -> Result<Option<Vec<Value>>, FormatError>;

    /// Deserializes into the leading slots of `places`, which must be NULL. Returns false for a null key or
    /// tombstone.
    ///
    /// # Errors
    /// As [`read`](Self::read).
    fn read_into(&self, bytes: Option<&[u8]>, places: &mut [Value]) -> Result<bool, FormatError> {
        let Some(values) = self.read(bytes)? else { return Ok(false) };
        places.iter_mut().zip(values).for_each(|(place, value)| *place = value);
        Ok(true)
    }

    /// Hints that only these columns are needed. The codec may return NULL for the others.
    fn need_only(&mut self, _needed: &Needed) {}

    /// Returns whether a record is accepted or rejected regardless of [`need_only`](Self::need_only).
    fn validates_unneeded_columns(&self) -> bool {
        true
    }

    /// Appends the serialized values. Returns false if the key or value is to be null.
    ///
    /// # Errors
    /// Returns [`FormatError`] if a value cannot be serialized.
    fn write(&self, values: &[Value], output: &mut Vec<u8>) -> Result<bool, FormatError>;

    /// Visits each reason why the rows that were read may lack values, or those that were written differ from their source.
    fn for_each_warning(&self, _visit: &mut dyn FnMut(&str)) {}

    /// Returns whether the bytes start with the id of a registered schema.
    fn has_schema_id(&self) -> bool {
        false
    }

    /// Returns the sort order of the serialized bytes, or `None` if it is unrelated to the values.
    fn byte_order(&self) -> Option<ByteOrder> {
        None
    }
}
