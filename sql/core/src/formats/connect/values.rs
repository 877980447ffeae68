//! Converts SQL values to Connect values.

use bytes::Bytes;
use tidemill_connect_api::{
    LogicalType, Schema, SchemaKind, Value as ConnectValue, decimal_from_unscaled, decimal_scale,
};

use crate::formats::FormatError;
use crate::formats::debezium::zoned_text;
use crate::value::{Rounding, Value};

/// Converts a value for `schema`. With `decimals_as_text`, a decimal keeps its own scale, as in a Protobuf message.
pub(in crate::formats) fn connect_value(
    value: &Value,
    schema: &Schema,
    decimals_as_text: bool,
) -> Result<ConnectValue, FormatError> {
    let inner = |value, schema| connect_value(value, schema, decimals_as_text);
    Ok(match (value, &schema.kind) {
        (Value::Null, _) => ConnectValue::Null,
        (Value::Boolean(value), _) => ConnectValue::Boolean(*value),
        (Value::Double(value), SchemaKind::Float32) => ConnectValue::Float32(*value as f32),
        (Value::Integer(value) | Value::Date(value), _) => ConnectValue::Int32(*value),
        (Value::Bigint(value), _) => ConnectValue::Int64(*value),
        (Value::Double(value), _) => ConnectValue::Float64(*value),
        (Value::String(text), _) => ConnectValue::String(text.clone()),
        (Value::Bytes(bytes), _) => ConnectValue::Bytes(Bytes::from_owner(bytes.clone())),
        (Value::Time(millis), _) => temporal((*millis).into(), schema)?,
        (Value::Timestamp(millis), _) => temporal(*millis, schema)?,
        (Value::Decimal(number), _) if decimals_as_text => number.to_string().into(),
        (Value::Decimal(number), _) => {
            let scaled = number.with_scale(decimal_scale(schema).unsigned_abs(), Rounding::HalfUp)?;
            ConnectValue::Bytes(decimal_from_unscaled(scaled.unscaled()))
        }
        (Value::Array(values), SchemaKind::Array(element)) => {
            ConnectValue::Array(values.iter().map(|value| inner(value, element)).collect::<Result<_, _>>()?)
        }
        (Value::Map(entries), SchemaKind::Map(of_keys, of_values)) => {
            let entries = entries
                .iter()
                .map(|(key, value)| Ok((map_key(inner(key, of_keys)?, of_keys), inner(value, of_values)?)));
            ConnectValue::Map(entries.collect::<Result<_, FormatError>>()?)
        }
        (Value::Struct(values), SchemaKind::Struct(_)) => connect_struct(values, schema, decimals_as_text)?,
        _ => return Err(FormatError::Data(format!("value {value:?} does not match its column's type"))),
    })
}

/// Converts the columns of a row or the fields of a struct.
pub(in crate::formats) fn connect_struct(
    values: &[Value],
    schema: &Schema,
    decimals_as_text: bool,
) -> Result<ConnectValue, FormatError> {
    let mut converted = Vec::with_capacity(values.len());
    for (value, field) in values.iter().zip(schema.fields()) {
        converted.push(connect_value(value, &field.schema, decimals_as_text)?);
    }
    Ok(ConnectValue::Struct(converted))
}

/// SQL's map keys are strings, also if the registered schema has numbers or booleans.
fn map_key(key: ConnectValue, schema: &Schema) -> ConnectValue {
    let parsed = key.as_text().and_then(|text| match schema.kind {
        SchemaKind::String => None,
        SchemaKind::Boolean => text.parse().ok().map(ConnectValue::Boolean),
        _ => text.parse().ok().map(ConnectValue::Int64),
    });
    parsed.unwrap_or(key)
}

fn temporal(millis: i64, schema: &Schema) -> Result<ConnectValue, FormatError> {
    match LogicalType::of(schema) {
        Some(LogicalType::ZonedTimestamp) => Ok(zoned_text(millis).into()),
        Some(LogicalType::Time(unit) | LogicalType::Timestamp(unit)) => {
            let count = i64::try_from(i128::from(millis) * 1_000_000 / unit.nanos(1));
            count.map(ConnectValue::Int64).map_err(|_| {
                FormatError::Data(format!("{millis} ms is out of range for the schema's time unit"))
            })
        }
        _ => Ok(ConnectValue::Int64(millis)),
    }
}
