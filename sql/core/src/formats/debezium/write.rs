//! Writes rows as change events with a schema, so that a sink connector with default converters can create its target.

use serde_json::json;
use tidemill_connect_api::{Moment, TimeUnit};

use super::ColumnTypes;
use super::schema::of_fields;
use crate::schema::Column;

/// Returns the JSON prefix that precedes the row in a key or value. Every row is an upsert; a deleted row is
/// a tombstone.
pub(super) fn head(columns: &[Column], types: &ColumnTypes, is_key: bool) -> String {
    let mut row = of_fields(columns.iter().map(|column| (&*column.name, &column.kind)));
    for (position, column) in columns.iter().enumerate() {
        if let Some(logical) = types.get(&column.name) {
            let field = &mut row["fields"][position];
            field["type"] = "string".into();
            field["name"] = logical.name().into();
            field["version"] = 1.into();
        }
    }
    if is_key {
        row["name"] = "tidemill.Key".into();
        return format!(r#"{{"schema":{row},"payload":"#);
    }
    row["name"] = "tidemill.Value".into();
    row["field"] = "after".into();
    let text = |field: &str| json!({ "type": "string", "optional": false, "field": field });
    let source =
        json!({ "type": "struct", "optional": false, "field": "source", "fields": [text("connector")] });
    let schema = json!({ "type": "struct", "optional": false, "name": "tidemill.Envelope", "fields": [row, source, text("op")] });
    format!(r#"{{"schema":{schema},"payload":{{"op":"c","source":{{"connector":"tidemill"}},"after":"#)
}

/// Returns a timestamp as Debezium writes a `timestamptz`.
pub(in crate::formats) fn zoned_text(millis: i64) -> String {
    let text = Moment::of_timestamp(millis, TimeUnit::Millis).iso_text(true);
    if text.ends_with(|last: char| last.is_ascii_digit()) { text + "Z" } else { text }
}
