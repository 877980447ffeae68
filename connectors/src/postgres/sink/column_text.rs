//! Encodes Connect values in Postgres's text input format, which serves both `COPY` and array parameters.

use std::collections::BTreeMap;
use std::fmt;
use std::io::Write as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use tidemill_connect_api::{
    LogicalType, Moment, Schema, SchemaKind, TimeUnit, Value, decimal_scale, decimal_text,
};

use super::json_text::write_json;
use super::row_text::escape;
use super::temporal_text::{write_moment, write_number};

/// The category of a column's type, which determines how values are encoded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ColumnKind {
    Number,
    Bits,
    /// `varbit(n)`, whose values are not padded to the maximum length.
    BoundedBits,
    Date,
    Time,
    Timestamp,
    Hstore,
    Bytes,
    Json,
    Array(Box<ColumnKind>),
    /// Any type that accepts the value's default text form.
    Other,
}

impl ColumnKind {
    /// Returns the kind of a type by its name in `pg_type`.
    pub(super) fn of(name: &str) -> Self {
        match name {
            "int2" | "int4" | "int8" | "float4" | "float8" | "numeric" | "oid" | "money" => Self::Number,
            "bit" | "varbit" => Self::Bits,
            "bounded varbit" => Self::BoundedBits,
            "date" => Self::Date,
            "time" | "timetz" => Self::Time,
            "timestamp" | "timestamptz" => Self::Timestamp,
            "hstore" => Self::Hstore,
            "bytea" => Self::Bytes,
            "json" | "jsonb" => Self::Json,
            _ => Self::Other,
        }
    }
}

/// Why a value cannot be encoded for its column.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum EncodeError {
    #[error("the value of an hstore column must be a map, or a JSON object of strings")]
    NoPairs,
    #[error("the string is not valid base64, which JSON values for bytea columns must be")]
    NoBase64,
    #[error(
        "the string contains a NUL character, which Postgres cannot store: send it as bytes, or exclude the \
         field with the transform ReplaceField"
    )]
    Nul,
}

/// Encodes a value for a column. For null, writes nothing and returns false.
pub(super) fn write_value(
    text: &mut Vec<u8>,
    value: &Value,
    schema: Option<&Schema>,
    kind: &ColumnKind,
) -> Result<bool, EncodeError> {
    let logical = schema.and_then(LogicalType::of);
    match (value, kind) {
        (Value::Null, _) => return Ok(false),
        (Value::Boolean(value), ColumnKind::Number | ColumnKind::Bits | ColumnKind::BoundedBits) => {
            text.push(b'0' + u8::from(*value));
        }
        (Value::Boolean(value), _) => write_plain(text, value),
        (Value::Float32(value), _) => write_plain(text, value),
        (Value::Float64(value), _) => write_plain(text, value),
        (Value::String(base64), ColumnKind::Bytes) if schema.is_none() => {
            write_bytes(text, &STANDARD.decode(base64.as_bytes()).map_err(|_| EncodeError::NoBase64)?);
        }
        (Value::String(letters), _) => write_string(text, letters, kind)?,
        (Value::Bytes(bytes), _) => match (logical, schema) {
            (Some(LogicalType::Decimal), Some(schema)) => {
                text.extend_from_slice(decimal_text(bytes, decimal_scale(schema)).as_bytes());
            }
            (Some(LogicalType::Bits), Some(schema)) => write_bits(text, bytes, schema, kind),
            _ if *kind == ColumnKind::Json => write_json(text, value, schema),
            _ => write_bytes(text, bytes),
        },
        (Value::Array(elements), ColumnKind::Array(kind)) => write_array(text, elements, schema, kind)?,
        (Value::Map(_), ColumnKind::Hstore) => {
            let mut json = Vec::new();
            write_json(&mut json, value, schema);
            write_pairs(text, &json)?;
        }
        (Value::Struct(_) | Value::Map(_), kind) if *kind != ColumnKind::Json => {
            match schema.zip(logical).and_then(|(schema, logical)| struct_text(logical, value, schema)) {
                Some(known) => text.extend_from_slice(known.as_bytes()),
                None => write_json(text, value, schema),
            }
        }
        (Value::Struct(_) | Value::Map(_) | Value::Array(_), _) | (_, ColumnKind::Json) => {
            write_json(text, value, schema)
        }
        (Value::Int8(_) | Value::Int16(_) | Value::Int32(_) | Value::Int64(_), kind) => {
            let number = value.as_integer().unwrap_or_default();
            // Without a logical type, a number has the unit that Kafka Connect and ksqlDB use for the column's type.
            let logical = match kind {
                ColumnKind::Number => None,
                ColumnKind::Date => logical.or(schema.is_none().then_some(LogicalType::Date)),
                ColumnKind::Time => logical.or(Some(LogicalType::Time(TimeUnit::Millis))),
                ColumnKind::Timestamp => logical
                    .or(is_plausible_millis(number).then_some(LogicalType::Timestamp(TimeUnit::Millis))),
                _ => logical,
            };
            if !logical.is_some_and(|logical| write_number(text, logical, number)) {
                write_plain(text, number);
            }
        }
    }
    Ok(true)
}

/// Returns whether a number, as epoch milliseconds, is between 1973 and 2286. Any other could be in seconds
/// or microseconds, and is left for Postgres to reject.
fn is_plausible_millis(number: i64) -> bool {
    (100_000_000_000..10_000_000_000_000).contains(&number)
}

fn write_string(text: &mut Vec<u8>, string: &str, kind: &ColumnKind) -> Result<(), EncodeError> {
    if string.as_bytes().contains(&0) {
        return Err(EncodeError::Nul);
    }
    // Postgres reads ISO 8601, except for years with a sign and the year 0.
    let is_distant = matches!(kind, ColumnKind::Date | ColumnKind::Timestamp)
        && (string.starts_with(['+', '-']) || string.starts_with("0000"));
    match (kind, is_distant.then(|| Moment::parse(string)).flatten(), string) {
        (_, Some(moment), _) => write_moment(text, moment, *kind == ColumnKind::Timestamp),
        (ColumnKind::Hstore, ..) if string.starts_with('{') => write_pairs(text, string.as_bytes())?,
        (ColumnKind::Number, _, "POSITIVE_INFINITY") => text.extend_from_slice(b"Infinity"),
        (ColumnKind::Number, _, "NEGATIVE_INFINITY") => text.extend_from_slice(b"-Infinity"),
        _ => text.extend_from_slice(string.as_bytes()),
    }
    Ok(())
}

/// Writes a JSON object as an `hstore`.
fn write_pairs(text: &mut Vec<u8>, json: &[u8]) -> Result<(), EncodeError> {
    let pairs: BTreeMap<String, Option<String>> =
        serde_json::from_slice(json).map_err(|_| EncodeError::NoPairs)?;
    let quoted = |string: &String| format!("\"{}\"", string.replace('\\', "\\\\").replace('"', "\\\""));
    let pair = |(key, value): (_, &Option<String>)| {
        format!("{}=>{}", quoted(key), value.as_ref().map_or_else(|| "NULL".to_owned(), quoted))
    };
    write_string(text, &pairs.iter().map(pair).collect::<Vec<_>>().join(","), &ColumnKind::Other)
}

/// Writes a value whose `Display` output is valid Postgres input.
pub(super) fn write_plain(text: &mut Vec<u8>, value: impl fmt::Display) {
    write!(text, "{value}").expect("writing to a Vec cannot fail");
}

fn write_bytes(text: &mut Vec<u8>, bytes: &[u8]) {
    text.extend_from_slice(b"\\x");
    let start = text.len();
    text.resize(start + 2 * bytes.len(), 0);
    hex::encode_to_slice(bytes, &mut text[start..]).expect("the slice has two digits per byte");
}

/// Debezium sends bits little-endian and omits leading zeros. They are restored if the type has a fixed
/// length.
fn write_bits(text: &mut Vec<u8>, bytes: &[u8], schema: &Schema, kind: &ColumnKind) {
    /// The maximum length of a bit string in Postgres.
    const MAX_BITS: usize = 83_886_080;
    let bits = bytes.iter().rev().flat_map(|byte| (0..8).rev().map(move |bit| b'0' + ((byte >> bit) & 1)));
    let bits: Vec<u8> = bits.skip_while(|bit| *bit == b'0').collect();
    let length = schema.parameters.get("length").and_then(|length| length.parse().ok());
    let length: Option<usize> =
        length.filter(|length| *length <= MAX_BITS && *kind != ColumnKind::BoundedBits);
    text.extend(std::iter::repeat_n(b'0', length.unwrap_or(1).saturating_sub(bits.len())));
    text.extend(bits);
}

fn write_array(
    text: &mut Vec<u8>,
    elements: &[Value],
    schema: Option<&Schema>,
    kind: &ColumnKind,
) -> Result<(), EncodeError> {
    let schema = match schema.map(|schema| &schema.kind) {
        Some(SchemaKind::Array(element)) => Some(&**element),
        _ => None,
    };
    text.push(b'{');
    for (index, element) in elements.iter().enumerate() {
        if index > 0 {
            text.push(b',');
        }
        match element {
            Value::Null => text.extend_from_slice(b"NULL"),
            Value::Array(elements) if *kind != ColumnKind::Json => {
                write_array(text, elements, schema, kind)?;
            }
            _ => {
                text.push(b'"');
                let start = text.len();
                write_value(text, element, schema, kind)?;
                escape(text, start, |byte| matches!(byte, b'"' | b'\\').then_some(byte));
                text.push(b'"');
            }
        }
    }
    text.push(b'}');
    Ok(())
}

/// Encodes the logical types that represent a single value as a struct.
fn struct_text(logical: LogicalType, value: &Value, schema: &Schema) -> Option<String> {
    let Value::Struct(values) = value else { return None };
    let field = |name| values.get(schema.position(name)?);
    match logical {
        LogicalType::SparseVector => {
            let Value::Map(entries) = field("vector")? else { return None };
            let entry = |(index, value): &(Value, Value)| match value {
                Value::Float64(value) => Some(format!("{}:{value}", index.as_integer()?)),
                _ => None,
            };
            let entries: Vec<String> = entries.iter().map(entry).collect::<Option<_>>()?;
            Some(format!("{{{}}}/{}", entries.join(","), field("dimensions")?.as_integer()?))
        }
        LogicalType::VariableDecimal => match (field("value")?, field("scale")?) {
            (Value::Bytes(digits), scale) => Some(decimal_text(digits, scale.as_integer()?.try_into().ok()?)),
            _ => None,
        },
        LogicalType::Point => match (field("x")?, field("y")?) {
            (Value::Float64(x), Value::Float64(y)) => Some(format!("({x},{y})")),
            _ => None,
        },
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use tidemill_connect_api::TIMESTAMP;

    use super::*;

    fn written(value: &Value, schema: Option<&Schema>, kind: &ColumnKind) -> Result<String, EncodeError> {
        let mut text = Vec::new();
        write_value(&mut text, value, schema, kind)?;
        Ok(String::from_utf8(text).unwrap())
    }

    #[test]
    fn encoding_depends_on_the_column_type() {
        let text =
            |value: Value, schema: Option<Schema>, kind| written(&value, schema.as_ref(), &kind).unwrap();
        let time = || Some(Schema::new(SchemaKind::Int64).named(TIMESTAMP));
        assert_eq!(text(Value::Int64(1), time(), ColumnKind::Other), "1970-01-01 00:00:00.001Z");
        assert_eq!(text(Value::Int64(1), time(), ColumnKind::Number), "1");
        assert_eq!(text(Value::Boolean(true), None, ColumnKind::Bits), "1");
        assert_eq!(text(Value::from("YWI="), None, ColumnKind::Bytes), "\\x6162");
        let list =
            || Value::Array(vec![Value::from("a\"\\"), Value::Null, Value::Array(vec![Value::Int32(1)])]);
        assert_eq!(
            text(list(), None, ColumnKind::Array(ColumnKind::Other.into())),
            r#"{"a\"\\",NULL,{"1"}}"#
        );
        assert_eq!(text(list(), None, ColumnKind::Json), r#"["a\"\\",null,[1]]"#);
    }

    #[test]
    fn bit_strings_start_with_the_most_significant_bit() {
        let schema = Schema::new(SchemaKind::Bytes).named("io.debezium.data.Bits").parameter("length", 10);
        let value = Value::Bytes(Bytes::from_static(&[0b101, 0b10]));
        assert_eq!(written(&value, Some(&schema), &ColumnKind::Bits).unwrap(), "1000000101");
    }

    #[test]
    fn strings_with_nul_are_rejected() {
        let value = Value::from("a\0b");
        assert_eq!(written(&value, None, &ColumnKind::Other), Err(EncodeError::Nul));
        let list = Value::Array(vec![value]);
        assert_eq!(written(&list, None, &ColumnKind::Array(ColumnKind::Other.into())), Err(EncodeError::Nul));
    }
}
