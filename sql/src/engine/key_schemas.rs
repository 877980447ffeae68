//! Warns when the schema of a table's keys changes. The schema is part of a key's bytes, so a producer then sends
//! an existing key to another partition, where it becomes a second row.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use tidemill_registry_client::wire;

use super::problems::{Problems, RecordPlace};
use crate::catalog::Source;

/// Compares the keys of one source, in all of its tasks, with the first key.
#[derive(Default)]
pub(super) struct KeySchemas {
    /// The [`shape`] of the first key.
    first: OnceLock<Vec<u8>>,
    has_changed: AtomicBool,
    /// Whether the topic is known to have several partitions.
    is_partitioned: bool,
}

/// Returns the schema id, or the schema of a `JsonConverter` envelope.
fn schema_part(key: &[u8]) -> &[u8] {
    const PAYLOAD: &[u8] = b"\"payload\":";
    let end = if key.starts_with(b"{\"schema\"") {
        key.windows(PAYLOAD.len()).position(|part| part == PAYLOAD)
    } else {
        wire::split(key).ok().map(|_| wire::HEADER_BYTES)
    };
    &key[..end.unwrap_or(0)]
}

/// Returns the bytes that all keys of one schema share: that schema, or else the layout of a JSON object.
fn shape(key: &[u8]) -> Vec<u8> {
    match schema_part(key) {
        [] if key.starts_with(b"{") => without_values(key),
        schema => schema.to_vec(),
    }
}

/// Returns the field names of a JSON object in their order, with its punctuation and white space.
fn without_values(object: &[u8]) -> Vec<u8> {
    let mut layout = Vec::with_capacity(object.len());
    let mut depth = 0;
    let mut is_in_string = false;
    let mut is_escaped = false;
    let mut is_in_value = false;
    for &byte in object {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => is_in_string = !is_in_string,
            _ if is_in_string => {}
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth -= 1,
            b':' | b',' if depth == 1 => is_in_value = byte == b':',
            _ => {}
        }
        if !is_in_value || depth == 0 || (depth == 1 && !is_in_string && byte.is_ascii_whitespace()) {
            layout.push(byte);
        }
    }
    layout
}

/// Returns whether a key starts with a schema or its id.
pub(crate) fn has_embedded_schema(key: &[u8]) -> bool {
    !schema_part(key).is_empty()
}

impl KeySchemas {
    /// Returns the check of a table whose keys can change their schema.
    pub(super) fn of(source: &Source, problems: &Problems) -> Option<Self> {
        if !source.may_change_key_schema() || problems.has_one_partition(&source.topic.name) {
            return None;
        }
        let topic = problems.partitioned_topic(&source.topic.name);
        let schemas = Self { is_partitioned: topic.is_some(), ..Self::default() };
        topic.iter().flat_map(|topic| &topic.first_keys).for_each(|key| schemas.observe(key));
        Some(schemas)
    }

    pub(super) fn observe(&self, key: &[u8]) {
        let first = self.first.get_or_init(|| shape(key));
        let has_same_schema = !first.is_empty() && key.starts_with(first);
        if !has_same_schema && shape(key) != *first {
            self.has_changed.store(true, Ordering::Relaxed);
        }
    }

    /// Warns after a change, if the topic has several partitions.
    pub(super) fn check(&self, partition: i32, place: impl FnOnce() -> RecordPlace, problems: &Problems) {
        if (self.is_partitioned || partition > 0) && self.has_changed.load(Ordering::Relaxed) {
            let place = place();
            let warning = format!(
                "the keys of topic {} have more than one schema, so one key can be in two partitions and the table \
                 can have duplicate or deleted rows. Write all rows to a new topic, and create the table on that",
                place.topic
            );
            problems.warn(place, &warning);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn has_changed(keys: [&str; 2]) -> bool {
        let schemas = KeySchemas::default();
        keys.iter().for_each(|key| schemas.observe(key.as_bytes()));
        schemas.has_changed.into_inner()
    }

    #[test]
    fn json_keys_change_with_their_envelope_or_their_layout() {
        let plain = r#"{"a":1,"b":"x"}"#;
        let wrapped = r#"{"schema":{},"payload":{"a":1,"b":"x"}}"#;
        for other in [wrapped, r#"{"b":"x","a":1}"#, r#"{"a": 1,"b": "x"}"#, r#"{"a":1,"B":"x"}"#, "1"] {
            assert!(has_changed([plain, other]), "{other}");
            assert!(has_changed([other, plain]), "{other}");
        }
        assert!(!has_changed([plain, r#"{"a":{"c": [1, 2]},"b":"y\", \\"}"#]));
        assert!(!has_changed([wrapped, &wrapped.replace('1', "2")]));
        assert!(!has_changed(["1", "22"]));
    }
}
