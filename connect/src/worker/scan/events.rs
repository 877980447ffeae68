//! Interprets the records that a source has written for a captured table, with or without their schemas.

use std::sync::Arc;

use tidemill_connect_api::{Datum, SchemaKind, TableTopic, Value};

/// Returns a field of a struct or map, with its schema if there is one.
pub(in crate::worker) fn field(datum: &Datum, name: &str) -> Option<Datum> {
    let schema = datum.schema.as_ref().and_then(|schema| match &schema.kind {
        SchemaKind::Map(_, value) => Some(Arc::clone(value)),
        _ => Some(Arc::clone(&schema.fields()[schema.position(name)?].schema)),
    });
    Some(Datum { schema, value: datum.field(name)?.clone() })
}

/// Returns the `op` of a change event, or `None` for a row that a transform has unwrapped.
pub(in crate::worker) fn operation(value: &Datum) -> Option<&str> {
    let is_envelope = matches!(value.field("source"), Some(Value::Struct(_) | Value::Map(_)));
    value.field("op")?.as_text().filter(|_| is_envelope)
}

/// Returns whether a value is a row, or an event that writes one.
pub(in crate::worker) fn has_row(value: &Datum) -> bool {
    !value.value.is_null() && !matches!(operation(value), Some("d" | "t"))
}

/// Returns whether a value in `topic` belongs to a table, or `None` if it does not name its table.
pub(in crate::worker) fn is_of_table(value: &Datum, table: &TableTopic, topic: &str) -> Option<bool> {
    if operation(value).is_none() {
        let origin = value.schema.as_ref()?.name.as_deref()?.strip_suffix(".Value")?;
        return is_name_of(origin, &table.name, topic);
    }
    let source = field(value, "source")?;
    let is_equal =
        |(name, expected): &(String, String)| source.field(name).and_then(Value::as_text) == Some(expected);
    Some(table.origin.iter().all(is_equal))
}

/// Returns whether the schema of a key in `topic` names a table.
pub(in crate::worker) fn is_key_of_table(key: &Datum, table: &TableTopic, topic: &str) -> bool {
    let origin = key.schema.as_ref().and_then(|schema| schema.name.as_deref()?.strip_suffix(".Key"));
    origin.is_some_and(|origin| is_name_of(origin, &table.name, topic) == Some(true))
}

/// Returns whether the name of a row's schema is that of a table, whose topic is `own` before transforms.
///
/// The name may have been adjusted for Avro, or replaced by a transform. It therefore counts as that of another table
/// only in a routed topic, and only if it has other letters than both topics.
fn is_name_of(name: &str, own: &str, topic: &str) -> Option<bool> {
    if name == own || name == own.replace('-', "_") {
        return Some(true);
    }
    let letters = |name: &str| name.chars().filter(char::is_ascii_alphanumeric).collect::<String>();
    let is_other = topic != own && letters(name) != letters(own) && letters(name) != letters(topic);
    is_other.then_some(false)
}

/// Turns the last change event of a row into its delete event.
pub(in crate::worker) fn into_delete(mut event: Datum, now_ms: i64) -> Datum {
    let row = event.field("after").cloned().unwrap_or(Value::Null);
    set(&mut event, "before", row);
    set(&mut event, "after", Value::Null);
    set(&mut event, "transaction", Value::Null);
    set(&mut event, "op", Value::from("d"));
    for (name, units_per_ms) in [("ts_ms", 1), ("ts_us", 1_000), ("ts_ns", 1_000_000)] {
        set(&mut event, name, Value::Int64(now_ms * units_per_ms));
    }
    if let Some(mut source) = field(&event, "source") {
        set(&mut source, "snapshot", Value::from("false"));
        set(&mut event, "source", source.value);
    }
    event
}

/// Replaces a field, if it exists.
fn set(datum: &mut Datum, name: &str, value: Value) {
    let position = datum.schema.as_ref().and_then(|schema| schema.position(name));
    let place = match &mut datum.value {
        Value::Struct(values) => position.and_then(|position| values.get_mut(position)),
        Value::Map(entries) => {
            entries.iter_mut().find(|(key, _)| key.as_text() == Some(name)).map(|(_, value)| value)
        }
        _ => None,
    };
    if let Some(place) = place {
        *place = value;
    }
}

#[cfg(test)]
mod tests {
    use super::is_name_of;

    #[test]
    fn a_schema_name_is_attributed_only_if_it_is_unambiguous() {
        assert_eq!(is_name_of("my_db.public.t", "my-db.public.t", "all"), Some(true));
        assert_eq!(is_name_of("db.public.u", "db.public.t", "all"), Some(false));
        assert_eq!(is_name_of("db.public.a_b", "db.public.ab", "all"), None);
        assert_eq!(is_name_of("all", "db.public.t", "all"), None);
        assert_eq!(is_name_of("com.example", "db.public.t", "db.public.t"), None);
    }
}
