//! System columns: the timestamp, partition and offset of a record, and the bounds of its window.

use std::sync::Arc;

use crate::schema::{Column, Namespace, Schema, SqlType};

pub const ROWTIME: &str = "ROWTIME";
pub const ROWPARTITION: &str = "ROWPARTITION";
pub const ROWOFFSET: &str = "ROWOFFSET";
pub const WINDOW_START: &str = "WINDOWSTART";
pub const WINDOW_END: &str = "WINDOWEND";

/// The name, type and description of a column.
type SystemColumn = (&'static str, SqlType, &'static str);

/// The pseudo columns, in row order.
pub const PSEUDO_COLUMNS: [SystemColumn; 3] = [
    (
        ROWTIME,
        SqlType::Bigint,
        "the event time, in milliseconds since the Unix epoch; `WHERE` can also compare it with a string such as `'2026-01-31T12:00:00'`",
    ),
    (ROWPARTITION, SqlType::Integer, "the partition of the source record"),
    (ROWOFFSET, SqlType::Bigint, "the offset of the source record"),
];
/// The columns that only windowed rows have.
pub const WINDOW_BOUNDS: [SystemColumn; 2] = [
    (
        WINDOW_START,
        SqlType::Bigint,
        "the start of the window, in the same form as `ROWTIME`; windowed rows only",
    ),
    (WINDOW_END, SqlType::Bigint, "the end of the window, in the same form as `ROWTIME`; windowed rows only"),
];

/// Returns whether a name is `ROWTIME`, `ROWPARTITION` or `ROWOFFSET`.
pub fn is_pseudo(name: &str) -> bool {
    PSEUDO_COLUMNS.iter().any(|(known, ..)| *known == name)
}

/// Returns whether a name is `WINDOWSTART` or `WINDOWEND`.
pub fn is_window_bound(name: &str) -> bool {
    name == WINDOW_START || name == WINDOW_END
}

/// Returns whether a name is reserved for a system column.
pub fn is_system(name: &str) -> bool {
    is_pseudo(name) || is_window_bound(name)
}

/// Returns the schema that queries see. The value columns are followed by the pseudo columns, the key columns
/// and the window bounds.
pub fn extended(schema: &Schema, is_windowed: bool) -> Schema {
    let as_value = |column: &Column| Column { namespace: Namespace::Value, ..column.clone() };
    let own = schema.value_then_headers().filter(|column| !is_system(&column.name)).map(as_value);
    let system = |(name, kind, _): &SystemColumn| Column::value(*name, kind.clone());
    let pseudo = PSEUDO_COLUMNS.iter().map(system);
    let window = WINDOW_BOUNDS.iter().filter(|_| is_windowed).map(system);
    let value = own.chain(pseudo).chain(schema.key().map(as_value)).chain(window);
    Schema::new(schema.key().cloned().chain(value).collect())
}

/// Returns the expansion of `*`: the key columns, the window bounds, then the value columns.
pub fn starred(schema: &Schema) -> Vec<Arc<str>> {
    let is_key = |name: &Arc<str>| schema.key().any(|key| key.name == *name);
    let names: Vec<Arc<str>> = schema.value().map(|column| Arc::clone(&column.name)).collect();
    let keys = schema.key().map(|key| Arc::clone(&key.name)).filter(|key| names.contains(key));
    let bounds = names.iter().filter(|name| is_window_bound(name)).cloned();
    let values = names.iter().filter(|name| !is_system(name) && !is_key(name)).cloned();
    keys.chain(bounds).chain(values).collect()
}
