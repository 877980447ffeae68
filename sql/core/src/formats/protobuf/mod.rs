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

use std::sync::Arc;

use tidemill_connect_api::Schema;
use tidemill_converters::{Decoder, Encoder, Options, export};
use tidemill_schemas::{ParsedSchema, SchemaType};

use super::connect::{Coercion, Rules, connect_schema, connect_value};
use super::{Features, Format, FormatError, FormatOptions, RowFormat, SchemaError, row_type};
use crate::schema::{Column, SqlType, StructField};
use crate::value::Value;

/// The format property that selects how NULL is distinguished from 0, false and the empty string.
pub(super) const NULLS: &str = "nullableRepresentation";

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
    properties: &[NULLS],
    check,
    make: |columns, options| {
        columns.iter().try_for_each(|column| check(&column.kind))?;
        let kind = match columns {
            [Column { kind: SqlType::Array(_) | SqlType::Map(..), .. }] if options.is_unwrapped => {
                return Err(SchemaError::ProtobufUnwrapped);
            }
            _ => numbered(&row_type(columns, options)),
        };
        let schema = Arc::new(connect_schema(&kind, None));
        let parsed = ParsedSchema::parse(
            SchemaType::Protobuf,
            &export(&schema, SchemaType::Protobuf, writing(options))?.schema,
            &[],
        )?;
        let decoder = Decoder::new(&parsed, None, super::registered::reading())?;
        Ok(Box::new(ProtobufRows {
            coercion: Coercion::new(decoder.schema(), &kind, Rules::Plain),
            encoder: Encoder::new(Arc::clone(&schema), &parsed, None, writing(options))?,
            is_unwrapped: options.is_unwrapped,
            schema,
            decoder,
        }))
    },
};

/// Returns the `.proto` schema and the codec for rows with these columns.
///
/// # Errors
/// Returns [`SchemaError`] if Protobuf cannot represent a column's type.
pub fn messages(columns: &[Column]) -> Result<(String, Box<dyn RowFormat>), SchemaError> {
    let options = FormatOptions::default();
    let rows = super::exact_rows::make(&FORMAT, columns, &options)?;
    let columns = &super::exact_rows::as_text(columns);
    Ok((
        export(&connect_schema(&row_type(columns, &options), None), SchemaType::Protobuf, writing(&options))?
            .schema,
        rows,
    ))
}

/// Returns the options with which SQL writes values.
pub(super) fn writing(format: &FormatOptions) -> Options {
    let mut options = Options::default();
    let nulls = format.properties.get(NULLS).map(String::as_str);
    options.optional_for_nullables = nulls == Some("optional");
    options.wrapper_for_nullables = nulls == Some("wrapper");
    options.ignores_defaults = true;
    options.numeric_decimals = true;
    options
}

/// Names the fields of structs by position. The bytes have no names, and a column's name need not be valid in Protobuf.
fn numbered(kind: &SqlType) -> SqlType {
    match kind {
        SqlType::Array(element) => SqlType::Array(Box::new(numbered(element))),
        SqlType::Map(key, value) => SqlType::Map(key.clone(), Box::new(numbered(value))),
        SqlType::Struct(fields) => {
            let field = |(number, field): (usize, &StructField)| StructField {
                name: format!("F{number}").into(),
                kind: numbered(&field.kind),
            };
            SqlType::Struct(fields.iter().enumerate().map(field).collect())
        }
        scalar => scalar.clone(),
    }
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
    schema: Arc<Schema>,
    encoder: Encoder,
    decoder: Decoder,
    coercion: Coercion,
    is_unwrapped: bool,
}

impl RowFormat for ProtobufRows {
    fn read(&self, bytes: Option<&[u8]>) -> Result<Option<Vec<Value>>, FormatError> {
        let Some(bytes) = bytes else { return Ok(None) };
        Ok(Some(match self.coercion.apply(self.decoder.decode(bytes)?)? {
            Value::Struct(values) if !self.is_unwrapped => values.to_vec(),
            value => vec![value],
        }))
    }

    fn write(&self, values: &[Value], output: &mut Vec<u8>) -> Result<bool, FormatError> {
        let value = match values {
            [Value::Null] if self.is_unwrapped => return Ok(false),
            [only] if self.is_unwrapped => only,
            _ => &Value::Struct(values.into()),
        };
        self.encoder.encode(&connect_value(value, &self.schema, true)?, output)?;
        Ok(true)
    }
}

#[cfg(test)]
mod tests;
