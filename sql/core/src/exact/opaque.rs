//! The output of the captured types whose change events do not have Postgres's text.

use std::collections::BTreeMap;

use super::TimeZone;
use super::timestamp::{parse_timestamp, timestamp_text};
use crate::schema::{ExactType, SqlType, StructField};

pub const CITEXT: &str = "citext";
/// Its value is a JSON object.
pub const HSTORE: &str = "hstore";
/// Its value is a decimal number.
pub const MONEY: &str = "money";
/// Any composite type.
pub const COMPOSITE: &str = "composite";

pub fn name_of(kind: &SqlType) -> Option<&str> {
    if let SqlType::Exact(ExactType::Opaque(name)) = kind { Some(name) } else { None }
}

/// Returns whether a type is or contains a captured composite type.
pub fn has_composite(kind: &SqlType) -> bool {
    match kind {
        SqlType::Array(element) => has_composite(element),
        SqlType::Struct(fields) => fields.iter().any(|field| has_composite(&field.kind)),
        _ => name_of(kind) == Some(COMPOSITE),
    }
}

/// Returns whether a struct is the connector's form of a `point`.
pub fn is_point(fields: &[StructField]) -> bool {
    fields.iter().map(|field| &*field.name).eq(["X", "Y", "WKB", "SRID"])
}

/// Returns the output of a value of the type `name`.
pub(super) fn output(name: &str, value: &str, zone: &TimeZone) -> String {
    let converted = match (name, value) {
        (HSTORE, _) => hstore_text(value),
        (MONEY, _) => Some(money_text(value)),
        ("bit" | "varbit", "true") => Some("1".to_owned()),
        ("bit" | "varbit", "false") => Some("0".to_owned()),
        ("tstzrange" | "tstzmultirange", _) => Some(in_zone(value, zone)),
        _ => None,
    };
    converted.unwrap_or_else(|| value.to_owned())
}

/// Returns the members of an `hstore` in its order: by the length of the key, and then by the key.
pub fn hstore_members(json: &str) -> Option<Vec<(String, Option<String>)>> {
    let mut members = Vec::from_iter(serde_json::from_str::<BTreeMap<String, Option<String>>>(json).ok()?);
    members.sort_by_key(|(key, _)| key.len());
    Some(members)
}

fn hstore_text(json: &str) -> Option<String> {
    let quoted = |text: &str| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
    let pairs = hstore_members(json)?.into_iter().map(|(key, value)| {
        format!("{}=>{}", quoted(&key), value.as_deref().map_or("NULL".to_owned(), quoted))
    });
    Some(pairs.collect::<Vec<_>>().join(", "))
}

/// Formats an amount as the locale `C` does.
fn money_text(amount: &str) -> String {
    let digits = amount.trim_start_matches('-');
    let whole_count = digits.find('.').unwrap_or(digits.len());
    let mut text = String::from(if amount.starts_with('-') { "-$" } else { "$" });
    for (index, digit) in digits.char_indices() {
        if (1..whole_count).contains(&index) && (whole_count - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Rewrites the bounds of a range, which are the quoted parts, in a time zone.
fn in_zone(range: &str, zone: &TimeZone) -> String {
    let parts = range.split('"').enumerate().map(|(index, part)| match parse_timestamp(part, Some(zone)) {
        Ok(micros) if index % 2 == 1 => timestamp_text(micros, Some(zone), false),
        _ => part.to_owned(),
    });
    parts.collect::<Vec<_>>().join("\"")
}
