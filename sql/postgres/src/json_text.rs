//! Reads parts of JSON text without changing them, and writes SQL values as JSON.
//!
//! A part of a `json` value keeps its spelling, and a part of a stored `jsonb` value is in the stored form. So both types
//! share these functions.

use std::fmt;

use serde::Deserializer as _;
use serde::de::{MapAccess, Visitor};
use serde_json::value::RawValue;
use tidemill_sql_core::exact::timestamp::{micros_of, timestamp_text};
use tidemill_sql_core::exact::{TimeZone, ValueError, jsonb, opaque, to_text};
use tidemill_sql_core::formats::debezium::{field_name, unquoted_name};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use crate::call::text_of;
use crate::coercion::{Category, category, widened};
use crate::signature::Outcome;

struct MembersVisitor;

impl<'a> Visitor<'a> for MembersVisitor {
    type Value = Vec<(String, &'a str)>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let entries = std::iter::from_fn(|| map.next_entry::<String, &RawValue>().transpose());
        entries.map(|entry| entry.map(|(name, json)| (name, json.get()))).collect()
    }
}

/// Returns `None` unless the text is an object.
pub(crate) fn members(json: &str) -> Option<Vec<(String, &str)>> {
    serde_json::Deserializer::from_str(json).deserialize_map(MembersVisitor).ok()
}

/// Returns `None` unless the text is an array.
pub(crate) fn elements(json: &str) -> Option<Vec<&str>> {
    serde_json::from_str::<Vec<&RawValue>>(json)
        .ok()
        .map(|elements| elements.into_iter().map(RawValue::get).collect())
}

pub(crate) fn member<'a>(json: &'a str, name: &str) -> Option<&'a str> {
    members(json)?.into_iter().rfind(|(known, _)| known == name).map(|(_, json)| json)
}

/// Returns the position of an element. A negative index counts from the end.
pub(crate) fn position(index: i64, length: usize) -> Option<usize> {
    let position = if index < 0 {
        length.checked_sub(index.unsigned_abs().try_into().ok()?)?
    } else {
        index.try_into().ok()?
    };
    (position < length).then_some(position)
}

pub(crate) fn element(json: &str, index: i64) -> Option<&str> {
    let elements = elements(json)?;
    Some(elements[position(index, elements.len())?])
}

/// Follows a path of keys and indexes.
pub(crate) fn at_path<'a>(json: &'a str, path: &[Value]) -> Option<&'a str> {
    path.iter().try_fold(json.trim_ascii(), |json, step| match step {
        Value::String(step) if json.starts_with('[') => element(json, step.trim_ascii_start().parse().ok()?),
        Value::String(step) => member(json, step),
        _ => None,
    })
}

/// Returns a string without its quotes, `null` as NULL, and other values as their text.
pub(crate) fn as_text(json: &str) -> Value {
    match serde_json::from_str::<Option<String>>(json) {
        Ok(text) => text.map_or(Value::Null, Value::text),
        Err(_) => Value::text(json),
    }
}

pub(crate) fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

/// Converts JSON text to a value of the type `json` or `jsonb`.
pub(crate) fn json_value(json: String, kind: &SqlType) -> Outcome {
    if *kind == SqlType::JSONB { jsonb::to_value(&jsonb::parse(&json)?) } else { Ok(Value::text(json)) }
}

/// Returns the JSON of a value, as `to_json` does.
pub(crate) fn to_json(value: &Value, kind: &SqlType, zone: &TimeZone) -> Outcome<String> {
    let output = || to_text(value, kind, zone).unwrap_or_default();
    let joined = |parts: &mut dyn Iterator<Item = Outcome<String>>| {
        parts.collect::<Outcome<Vec<_>>>().map(|parts| parts.join(","))
    };
    Ok(match (value, widened(kind)) {
        (Value::Null, _) => "null".to_owned(),
        (Value::Boolean(value), _) => value.to_string(),
        (_, SqlType::JSON | SqlType::JSONB) => text_of(value).to_owned(),
        (_, SqlType::EXACT_TIMESTAMP) => quoted(&timestamp_text(micros_of(value)?, None, true)),
        (_, SqlType::TIMESTAMPTZ) => quoted(&timestamp_text(micros_of(value)?, Some(zone), true)),
        (Value::Array(elements), SqlType::Array(element)) => {
            format!("[{}]", joined(&mut elements.iter().map(|value| to_json(value, &element, zone)))?)
        }
        (Value::String(json), _) if opaque::name_of(kind) == Some(opaque::HSTORE) => {
            let members = opaque::hstore_members(json)
                .unwrap_or_default()
                .into_iter()
                .map(|(key, value)| format!("{}: {}", quoted(&key), serde_json::Value::from(value)));
            format!("{{{}}}", members.collect::<Vec<_>>().join(", "))
        }
        (Value::Struct(values), SqlType::Struct(fields)) if !opaque::is_point(&fields) => {
            let members = values.iter().zip(&fields);
            let mut members = members.map(|(value, field)| {
                let name = unquoted_name(&field.name).map_or_else(|| field_name(&field.name), str::to_owned);
                Ok(format!("{}:{}", quoted(&name), to_json(value, &field.kind, zone)?))
            });
            format!("{{{}}}", joined(&mut members)?)
        }
        (Value::Map(entries), SqlType::Map(key_kind, kind)) => {
            let mut members = entries.iter().map(|(key, value)| {
                Ok(format!("{}:{}", to_key(key, &key_kind, zone)?, to_json(value, &kind, zone)?))
            });
            format!("{{{}}}", joined(&mut members)?)
        }
        _ if category(kind) == Category::Number && output().ends_with(|last: char| last.is_ascii_digit()) => {
            output()
        }
        _ => quoted(&output()),
    })
}

/// Returns the quoted key of an object.
pub(crate) fn to_key(value: &Value, kind: &SqlType, zone: &TimeZone) -> Outcome<String> {
    if value.is_null()
        || matches!(
            kind,
            &SqlType::JSON | &SqlType::JSONB | SqlType::Array(_) | SqlType::Struct(_) | SqlType::Map(..)
        )
    {
        return Err(ValueError::undefined("the key of an object must be a scalar that is not null"));
    }
    let json = to_json(value, kind, zone)?;
    Ok(if json.starts_with('"') { json } else { quoted(&json) })
}
