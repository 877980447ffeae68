//! `COLUMN_TYPES='details JSON, id UUID'`: the types that a sink connector gives to columns whose SQL type does not imply them.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_connect_api::LogicalType;

use crate::formats::SchemaError;
use crate::schema::SqlType;

pub type ColumnTypes = BTreeMap<Arc<str>, LogicalType>;

const TYPES: [(&str, LogicalType, SqlType); 3] = [
    ("JSON", LogicalType::Json, SqlType::String),
    ("UUID", LogicalType::Uuid, SqlType::String),
    ("TIMESTAMPTZ", LogicalType::ZonedTimestamp, SqlType::Timestamp),
];

/// Returns whether a column of this SQL type can have the logical type.
pub fn fits(logical: LogicalType, kind: &SqlType) -> bool {
    TYPES.iter().any(|(_, known, base)| *known == logical && base == kind)
}

/// Formats the `COLUMN_TYPES` list. Names that it cannot represent are omitted, so their columns get no
/// logical type.
pub fn write_column_types(types: &ColumnTypes) -> String {
    let entries = types.iter().filter(|(name, _)| !name.contains([',', '`', '\'', '$'])).filter_map(
        |(name, logical)| {
            TYPES.iter().find(|(_, known, _)| known == logical).map(|(word, ..)| format!("`{name}` {word}"))
        },
    );
    entries.collect::<Vec<_>>().join(", ")
}

/// Parses the `COLUMN_TYPES` list.
///
/// # Errors
/// Returns an error that names the malformed entry.
pub fn read_column_types(text: &str) -> Result<ColumnTypes, SchemaError> {
    let entry = |entry: &str| {
        let (name, word) = entry.rsplit_once(' ')?;
        let (_, logical, _) = TYPES.into_iter().find(|(known, ..)| known.eq_ignore_ascii_case(word))?;
        let name = name.trim();
        let quoted = name.strip_prefix('`').and_then(|name| name.strip_suffix('`'));
        Some((quoted.map_or_else(|| name.to_uppercase(), str::to_owned).into(), logical))
    };
    let entries = text.split(',').map(str::trim).filter(|entry| !entry.is_empty());
    entries.map(|text| entry(text).ok_or_else(|| SchemaError::ColumnType { text: text.to_owned() })).collect()
}
