//! Converts the fields of change events to SQL values, by the record's schema if it has one.

use std::borrow::Cow;
use std::sync::{Arc, LazyLock};

use base64::Engine as _;
use serde::Deserialize;
use serde_json::Value as Json;
use serde_json::value::RawValue;
use tidemill_connect_api::{LogicalType, Moment, Placeholder, TimeUnit, Value as ConnectValue, decimal_text};

use super::schema::ConnectSchema;
use super::{JsonText, Object, is_null, object};
use crate::formats::FormatError;
use crate::formats::scalar::{BASE64, decimal, from_bigint, from_text};
use crate::schema::{Column, Needed, SqlType};
use crate::value::{Decimal, Rounding, Value};

const DAY_MS: i64 = 86_400_000;
/// Upper bound on the JSON length of the unavailable-value placeholder in any encoding.
const MAX_PLACEHOLDER_BYTES: usize = 1_400;

/// Marks an unchanged TOASTed value that the change event omits. It is recognised by pointer identity,
/// whatever the column's type.
static UNAVAILABLE: LazyLock<Arc<str>> = LazyLock::new(|| Placeholder::DEFAULT.into());

pub(super) static PLACEHOLDER: LazyLock<Placeholder> = LazyLock::new(Placeholder::default);

/// Returns the marker for an unchanged TOASTed column.
pub fn unavailable() -> Value {
    Value::String(Arc::clone(&UNAVAILABLE))
}

/// Returns whether `value` is the marker for an unchanged TOASTed column.
pub fn is_unavailable(value: &Value) -> bool {
    matches!(value, Value::String(text) if Arc::ptr_eq(text, &UNAVAILABLE))
}

/// Reads a key. Its fields must match the declared key columns exactly.
pub(super) fn key(
    columns: &[Column],
    fields: &Object<'_>,
    schema: Option<&ConnectSchema>,
) -> Result<Vec<Value>, FormatError> {
    let known = || Vec::from_iter(fields.keys().map(|name| &*name.0)).join(", ");
    let read = |Column { name, kind, .. }: &Column| {
        let (found, json) = find(fields, name)
            .ok_or_else(|| FormatError::MissingKeyField { name: name.to_string(), known: known() })?;
        let schema = schema.and_then(|schema| schema.field(found));
        if loses_precision(json, schema, kind) {
            return Err(FormatError::KeyPrecision { name: name.to_string(), kind: kind.clone() });
        }
        column_value(json, schema, name, kind)
    };
    let key = columns.iter().map(read).collect::<Result<Vec<_>, _>>()?;
    if fields.len() > columns.len() {
        return Err(FormatError::UndeclaredKeyField { known: known() });
    }
    Ok(key)
}

/// Returns whether the SQL type would round the value of a key column.
pub(super) fn loses_precision(json: &RawValue, schema: Option<&ConnectSchema>, kind: &SqlType) -> bool {
    has_more_digits(kind, || value(json, schema, &SqlType::String).ok())
}

/// Returns whether the text of a value has more fractional digits than the SQL type keeps.
pub(super) fn has_more_digits(kind: &SqlType, as_text: impl FnOnce() -> Option<Value>) -> bool {
    let kept = match kind {
        SqlType::Timestamp | SqlType::Time => 3,
        SqlType::Decimal { scale, .. } => *scale as usize,
        _ => return false,
    };
    let Some(Value::String(text)) = as_text() else { return false };
    let fraction = text.split_once('.').map_or("", |(_, fraction)| fraction);
    fraction.bytes().take_while(u8::is_ascii_digit).skip(kept).any(|digit| digit != b'0')
}

/// Reads the row after a change; `None` for a delete. An event without an envelope is the row itself.
pub(super) fn change(
    columns: &[Column],
    needed: &Needed,
    event: &Object<'_>,
    schema: Option<&ConnectSchema>,
) -> Result<Option<Vec<Value>>, FormatError> {
    let has = |name: &str| event.contains_key(name);
    let is_envelope =
        schema.map_or_else(|| has("op") && has("before") && has("after"), ConnectSchema::is_envelope);
    let text = |name: &str| event.get(name).map(|json| json.get().trim_matches('"'));
    if !is_envelope {
        let is_deleted = text("__deleted") == Some("true");
        return if is_deleted { Ok(None) } else { row(columns, needed, event, schema).map(Some) };
    }
    match (text("op"), event.get("after").and_then(|after| object(after))) {
        (Some("d"), _) => Ok(None),
        (Some("t"), _) => Err(FormatError::Truncate),
        (_, Some(after)) => {
            row(columns, needed, &after, schema.and_then(|schema| schema.field("after"))).map(Some)
        }
        (_, None) => Err(FormatError::MissingRow),
    }
}

pub(super) fn row(
    columns: &[Column],
    needed: &Needed,
    fields: &Object<'_>,
    schema: Option<&ConnectSchema>,
) -> Result<Vec<Value>, FormatError> {
    let read = |column: &Column| match needed.of(&column.name).and_then(|_| find(fields, &column.name)) {
        Some((found, json)) => column_of_row(json, schema.and_then(|schema| schema.field(found)), column),
        None => Ok(Value::Null),
    };
    columns.iter().map(read).collect()
}

pub(super) fn column_of_row(
    json: &RawValue,
    schema: Option<&ConnectSchema>,
    column: &Column,
) -> Result<Value, FormatError> {
    if is_placeholder(json) {
        Ok(unavailable())
    } else {
        column_value(json, schema, &column.name, &column.kind)
    }
}

/// Finds a column's field by exact name, or else by upper-casing the field names.
pub(super) fn find<'a>(fields: &'a Object<'a>, name: &str) -> Option<(&'a str, &'a RawValue)> {
    let found = fields.get_key_value(name).or_else(|| fields.get_key_value(&*name.to_ascii_lowercase()));
    found
        .or_else(|| fields.iter().find(|(field, _)| field.0.to_uppercase() == name))
        .map(|(name, json)| (&*name.0, *json))
}

fn field(
    fields: &Object<'_>,
    schema: Option<&ConnectSchema>,
    name: &str,
    kind: &SqlType,
) -> Result<Value, FormatError> {
    let Some((found, json)) = find(fields, name) else { return Ok(Value::Null) };
    column_value(json, schema.and_then(|schema| schema.field(found)), name, kind)
}

fn column_value(
    json: &RawValue,
    schema: Option<&ConnectSchema>,
    name: &str,
    kind: &SqlType,
) -> Result<Value, FormatError> {
    value(json, schema, kind)
        .map_err(|reason| FormatError::Column { name: name.to_string(), reason: Box::new(reason) })
}

fn is_placeholder(json: &RawValue) -> bool {
    fn converted(json: &Json) -> ConnectValue {
        match json {
            Json::Null => ConnectValue::Null,
            Json::Bool(value) => ConnectValue::Boolean(*value),
            Json::Number(number) => ConnectValue::Float64(number.as_f64().unwrap_or_default()),
            Json::String(text) => text.as_str().into(),
            Json::Array(elements) => ConnectValue::Array(elements.iter().map(converted).collect()),
            Json::Object(fields) => ConnectValue::Struct(fields.values().map(converted).collect()),
        }
    }
    let may_be = (Placeholder::DEFAULT.len()..=MAX_PLACEHOLDER_BYTES).contains(&json.get().len());
    may_be && parsed::<Json>(json).is_some_and(|json| PLACEHOLDER.matches(&converted(&json)))
}

fn parsed<'a, T: Deserialize<'a>>(json: &'a RawValue) -> Option<T> {
    serde_json::from_str(json.get()).ok()
}

/// Converts a JSON value to a SQL type.
pub(super) fn value(
    json: &RawValue,
    schema: Option<&ConnectSchema>,
    kind: &SqlType,
) -> Result<Value, FormatError> {
    if is_null(json) {
        return Ok(Value::Null);
    }
    let items = schema.and_then(|schema| schema.items.as_deref());
    let converted = match kind {
        SqlType::Array(kind) => {
            let elements = serde_json::from_str::<Vec<&RawValue>>(json.get()).ok();
            let read = |elements: Vec<_>| elements.into_iter().map(|json| value(json, items, kind)).collect();
            elements.map(read).map(|values: Result<_, _>| values.map(Value::array))
        }
        SqlType::Map(_, kind) => object(json).map(|entries| {
            let entry = |(key, json): (JsonText<'_>, _)| Ok((Value::text(key.0), value(json, items, kind)?));
            entries.into_iter().map(entry).collect::<Result<_, FormatError>>().map(Value::map)
        }),
        SqlType::Struct(declared) => object(json).map(|fields| {
            let values =
                declared.iter().map(|declared| field(&fields, schema, &declared.name, &declared.kind));
            values.collect::<Result<_, _>>().map(Value::structure)
        }),
        _ => scalar(json, schema, kind),
    };
    converted.unwrap_or_else(|| {
        let found = schema.map_or("JSON", |schema| &schema.kind);
        Err(FormatError::TypeMismatch { found: found.to_owned(), kind: kind.clone() })
    })
}

/// Converts a scalar; `None` if the value does not have the type.
fn scalar(
    json: &RawValue,
    schema: Option<&ConnectSchema>,
    kind: &SqlType,
) -> Option<Result<Value, FormatError>> {
    let logical = schema.and_then(ConnectSchema::logical);
    let string = json.get().starts_with('"').then(|| parsed::<JsonText<'_>>(json)).flatten();
    let string = string.map(|string| string.0);
    if let Some(value) =
        string.as_deref().zip(schema).and_then(|(text, schema)| exact_decimal(text, schema, kind))
    {
        return Some(Ok(value));
    }
    let number = json.get().parse::<i64>().ok();
    let digits = decimal_digits(json, string.as_deref(), schema);
    let is_text = string.is_some();
    let text = digits.map(Cow::Owned).or(string).unwrap_or(Cow::Borrowed(json.get()));
    Some(match (kind, number) {
        (SqlType::Boolean, _) => Ok(Value::Boolean(parsed(json)?)),
        (SqlType::Integer | SqlType::Bigint, Some(number)) => from_bigint(kind, number),
        (SqlType::String, Some(number)) => {
            Ok(Value::text(logical.and_then(|logical| logical.iso_text(number)).map_or(text, Cow::Owned)))
        }
        (SqlType::Date | SqlType::Time | SqlType::Timestamp, Some(number)) => {
            let logical = logical.map_or_else(|| assumed_type(number, kind), Ok);
            logical.map(|logical| temporal(number, logical, kind)).transpose()?
        }
        (SqlType::Decimal { precision, scale }, _) if is_text && schema.is_none() => {
            schemaless_decimal(&text, *scale).and_then(|text| decimal(&text, *precision, *scale))
        }
        (SqlType::Decimal { precision, scale }, _) => rounded(&text, *precision, *scale),
        _ => from_text(kind, &text),
    })
}

/// Converts a binary decimal of up to 64 bits that fits its column and has its scale, without formatting its digits.
fn exact_decimal(encoded: &str, schema: &ConnectSchema, kind: &SqlType) -> Option<Value> {
    let &SqlType::Decimal { precision, scale } = kind else { return None };
    if schema.logical() != Some(LogicalType::Decimal) || u32::try_from(schema.scale()) != Ok(scale) {
        return None;
    }
    let mut bytes = [0; size_of::<i64>()];
    let length = BASE64.decode_slice(encoded, &mut bytes).ok()?;
    let (first, rest) = bytes[..length].split_first()?;
    let unscaled =
        rest.iter().fold(i128::from(first.cast_signed()), |high, low| high << 8 | i128::from(*low));
    Decimal::new(unscaled, scale).fit(precision, scale, Rounding::HalfUp).ok().map(Value::Decimal)
}

/// Rounds a decimal to the column's scale, as an assignment in Postgres does.
pub(in crate::formats) fn rounded(text: &str, precision: u32, scale: u32) -> Result<Value, FormatError> {
    // Only the first digit after the scale decides, and the whole text may have more digits than a value can hold.
    let end = text.find('.').filter(|_| !text.contains(['e', 'E'])).map(|point| point + scale as usize + 2);
    let number = end.and_then(|end| text.get(..end)).unwrap_or(text).parse::<Decimal>().ok();
    let fitted = number.and_then(|number| number.fit(precision, scale, Rounding::HalfUp).ok());
    fitted.map(Value::Decimal).ok_or_else(|| FormatError::DecimalTooWide {
        text: text.to_owned(),
        precision,
        scale,
    })
}

/// Returns the digits of a value that its schema or its shape shows to be a decimal in binary form.
fn decimal_digits(json: &RawValue, string: Option<&str>, schema: Option<&ConnectSchema>) -> Option<String> {
    let (encoded, scale) = match schema.map(ConnectSchema::logical) {
        Some(Some(LogicalType::Decimal)) => (string?.to_owned(), schema?.scale()),
        Some(Some(LogicalType::VariableDecimal)) | None => {
            let fields = object(json).filter(|fields| fields.len() == 2)?;
            (parsed(fields.get("value")?)?, parsed(fields.get("scale")?)?)
        }
        _ => return None,
    };
    Some(decimal_text(&BASE64.decode(encoded).ok()?, scale))
}

/// Without a schema, a string is either base64 at the declared scale or plain digits
/// (`decimal.handling.mode=string`).
fn schemaless_decimal(text: &str, scale: u32) -> Result<String, FormatError> {
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit());
    match BASE64.decode(text).ok().filter(|_| text.len().is_multiple_of(4)) {
        Some(_) if is_number && scale == 0 => Err(ambiguous(text, "a number or base64")),
        Some(bytes) => Ok(decimal_text(&bytes, i32::try_from(scale).unwrap_or(0))),
        None => Ok(text.to_owned()),
    }
}

/// Infers the time unit from a number's magnitude when there is no schema. Fails in the ambiguous range.
pub(super) fn assumed_type(number: i64, kind: &SqlType) -> Result<LogicalType, FormatError> {
    /// The year 2286 in milliseconds, or April 1970 in microseconds.
    const MAX_MILLIS: u64 = 10_000_000_000_000;
    /// Beyond the year 9999 in milliseconds, or 1978 in microseconds.
    const MIN_MICROS: u64 = 253_402_300_800_000;
    match (kind, number.unsigned_abs()) {
        (SqlType::Date, _) => Ok(LogicalType::Date),
        (SqlType::Time, _) if number == 0 || number > DAY_MS => Ok(LogicalType::Time(TimeUnit::Micros)),
        (SqlType::Timestamp, ..MAX_MILLIS) => Ok(LogicalType::Timestamp(TimeUnit::Millis)),
        (SqlType::Timestamp, MIN_MICROS..) => Ok(LogicalType::Timestamp(TimeUnit::Micros)),
        _ => Err(ambiguous(&number.to_string(), "milliseconds or microseconds")),
    }
}

fn ambiguous(text: &str, readings: &'static str) -> FormatError {
    FormatError::Ambiguous { text: text.to_owned(), readings }
}

pub(in crate::formats) fn temporal(number: i64, logical: LogicalType, kind: &SqlType) -> Option<Value> {
    match (kind, logical) {
        (SqlType::Time, LogicalType::Time(unit)) => {
            Some(Value::Time((unit.nanos(number) / 1_000_000).try_into().ok()?))
        }
        (SqlType::Date, _) => logical.moment(number).map(Moment::days).map(Value::Date),
        (SqlType::Timestamp, _) => logical.moment(number).map(Moment::millis).map(Value::Timestamp),
        _ => None,
    }
}
