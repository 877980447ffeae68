//! How the columns of a key or a value become the bytes of a record: a file for each format.
//!
//! `creation` checks what all formats have in common, `scalar` reads texts of values for those that have texts.

mod creation;
pub(crate) mod debezium;
mod delimited;
mod error;
mod json;
mod kafka;
mod none;
mod protobuf;
mod scalar;

use std::collections::BTreeMap;

use crate::schema::{Column, Needed, SqlType};
use crate::value::Value;

#[cfg(test)]
use creation::create;
pub(crate) use creation::{find, rows};
pub(crate) use error::{FormatError, SchemaError};
pub(crate) use protobuf::messages;

/// All formats, by which statements name them.
pub(crate) const ALL: [&Format; 6] =
    [&debezium::FORMAT, &delimited::FORMAT, &json::FORMAT, &kafka::FORMAT, &none::FORMAT, &protobuf::FORMAT];

/// What a format can do, which statements are checked against.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Features {
    pub(crate) for_keys: bool,
    pub(crate) for_values: bool,
    /// Keys of several columns.
    pub(crate) multiple_key_columns: bool,
    /// A single column may be in an object of its own, or stand alone.
    pub(crate) wraps_single: bool,
    pub(crate) unwraps_single: bool,
}

/// How a format is to be used.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct FormatOptions {
    /// By the names that ksqlDB has for them inside: `delimiter` for `KEY_DELIMITER` and `VALUE_DELIMITER`, `fullSchemaName`,
    /// `nullableRepresentation`.
    pub(crate) properties: BTreeMap<String, String>,
    /// Whether a single column stands alone, without an object around it.
    pub(crate) is_unwrapped: bool,
}

/// Makes what reads and writes rows of these columns, or says why it cannot.
type MakeRowFormat = fn(&[Column], &FormatOptions) -> Result<Box<dyn RowFormat>, SchemaError>;

/// A format.
pub(crate) struct Format {
    /// `JSON`
    pub(crate) name: &'static str,
    /// What it makes of columns.
    pub(crate) description: &'static str,
    pub(crate) features: Features,
    /// Names of the properties that it has.
    pub(crate) properties: &'static [&'static str],
    /// Says what is wrong with a type, if it cannot be written.
    pub(crate) check: fn(&SqlType) -> Result<(), SchemaError>,
    /// Makes what reads and writes rows of these columns.
    pub(crate) make: MakeRowFormat,
}

/// How the bytes of a single column are ordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ByteOrder {
    /// As its values.
    OfValues,
    /// As its values are, but negative numbers come last.
    NegativesLast,
}

/// Reads and writes the columns of a key or a value.
pub(crate) trait RowFormat: Send + Sync {
    /// Reads bytes, as many values as there are columns; nothing is a null, which is not a row of nulls.
    ///
    /// # Errors
    /// [`FormatError`] if they are nothing that fits.
    fn read(&self, bytes: Option<&[u8]>) -> Result<Option<Vec<Value>>, FormatError>;

    /// Reads bytes into the first places of a row, which are null; false if they are a null.
    ///
    /// # Errors
    /// As [`read`](Self::read).
    fn read_into(&self, bytes: Option<&[u8]>, places: &mut [Value]) -> Result<bool, FormatError> {
        let Some(values) = self.read(bytes)? else { return Ok(false) };
        places.iter_mut().zip(values).for_each(|(place, value)| *place = value);
        Ok(true)
    }

    /// Says that only these columns are needed: others may be null when they are read, if that takes less time. Whether they could be
    /// read is checked all the same.
    fn need_only(&mut self, _needed: &Needed) {}

    /// Appends the bytes of values; false if they are a null.
    ///
    /// # Errors
    /// [`FormatError`] if a value has no bytes.
    fn write(&self, values: &[Value], output: &mut Vec<u8>) -> Result<bool, FormatError>;

    /// Says how the bytes are ordered; nothing if that tells nothing of the values.
    fn byte_order(&self) -> Option<ByteOrder> {
        None
    }
}
