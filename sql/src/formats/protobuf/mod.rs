//! The `PROTOBUF_NOSR` format: proto3 messages without a schema registry. The schema is derived from the
//! columns as in Confluent's converter (`ProtobufData`).
//!
//! ```text
//! columns, fields of a STRUCT    numbered from 1 in their order
//! ARRAY<T>                       repeated T
//! MAP<STRING, T>                 repeated message { string key = 1; T value = 2; }
//! INTEGER, BIGINT, DOUBLE ..     int32, int64, double, bool, string, bytes
//! DECIMAL                        confluent.type.Decimal
//! DATE, TIME, TIMESTAMP          google.type.Date, google.type.TimeOfDay, google.protobuf.Timestamp
//! ```
//!
//! An unwrapped column is serialized as its own message type, or in a wrapper such as
//! `google.protobuf.Int32Value`.
//!
//! `wire` implements the wire format, `scalar` the scalar types, `node` fields and `message` messages.
//! `declaration` generates the `.proto` schema.

mod declaration;
mod message;
mod node;
mod scalar;
mod wire;

use super::{Features, Format, FormatError, RowFormat};
use crate::formats::SchemaError;
use crate::schema::{Column, SqlType, StructField};
use crate::value::Value;
use message::Message;
use node::Nulls;
use wire::Part;

pub(super) const FORMAT: Format = Format {
    name: "PROTOBUF_NOSR",
    description: "a proto3 message with one field per column, numbered in column order",
    features: Features {
        for_keys: true,
        for_values: true,
        multiple_key_columns: true,
        wraps_single: true,
        unwraps_single: true,
    },
    properties: &["nullableRepresentation"],
    check,
    make: |columns, options| {
        columns.iter().try_for_each(|column| check(&column.kind))?;
        let nulls = match options.properties.get("nullableRepresentation").map(String::as_str) {
            Some("optional") => Nulls::Optional,
            Some("wrapper") => Nulls::Wrapper,
            _ => Nulls::Default,
        };
        let message = match columns {
            [Column { kind: SqlType::Array(_) | SqlType::Map(..), .. }] if options.is_unwrapped => {
                return Err(SchemaError::ProtobufUnwrapped);
            }
            [only] if options.is_unwrapped => Message::new(&only.kind, nulls),
            _ => {
                let field = |Column { name, kind, .. }: &Column| StructField {
                    name: name.clone(),
                    kind: kind.clone(),
                };
                Message::new(&SqlType::Struct(columns.iter().map(field).collect()), nulls)
            }
        };
        Ok(Box::new(ProtobufRows { message, is_unwrapped: options.is_unwrapped }))
    },
};

/// Returns the `.proto` schema and the codec for rows with these columns.
///
/// # Errors
/// Returns [`SchemaError`] if Protobuf cannot represent a column's type.
pub(crate) fn messages(columns: &[Column]) -> Result<(String, Box<dyn RowFormat>), SchemaError> {
    let rows = (FORMAT.make)(columns, &super::FormatOptions::default())?;
    Ok((declaration::declaration(columns), rows))
}

fn check(kind: &SqlType) -> Result<(), SchemaError> {
    match kind {
        SqlType::Map(key, _) if **key != SqlType::String => Err(SchemaError::ProtobufMapKey),
        SqlType::Map(_, inside) | SqlType::Array(inside) => match &**inside {
            // Protobuf has no repeated field of repeated fields.
            SqlType::Map(..) | SqlType::Array(_) => Err(SchemaError::ProtobufNesting { kind: kind.clone() }),
            inside => check(inside),
        },
        SqlType::Struct(fields) => fields.iter().try_for_each(|field| check(&field.kind)),
        _ => Ok(()),
    }
}

struct ProtobufRows {
    message: Message,
    is_unwrapped: bool,
}

impl RowFormat for ProtobufRows {
    fn read(&self, bytes: Option<&[u8]>) -> Result<Option<Vec<Value>>, FormatError> {
        let Some(bytes) = bytes else { return Ok(None) };
        let parts = [Part::Bytes(bytes)];
        let values = if self.is_unwrapped {
            vec![self.message.read(&parts)?]
        } else {
            self.message.read_fields(&parts)?
        };
        Ok(Some(values))
    }

    fn write(&self, values: &[Value], output: &mut Vec<u8>) -> Result<bool, FormatError> {
        match values {
            [Value::Null] if self.is_unwrapped => return Ok(false),
            [only] if self.is_unwrapped => self.message.write(only, output)?,
            _ => self.message.write_fields(values, output)?,
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests;
