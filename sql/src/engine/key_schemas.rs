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
    /// The bytes of the first key that identify its schema.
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

/// Returns whether a key starts with a schema or its id.
pub(crate) fn has_embedded_schema(key: &[u8]) -> bool {
    !schema_part(key).is_empty()
}

impl KeySchemas {
    /// Returns the check of a table whose keys can change their schema.
    pub(super) fn of(source: &Source, problems: &Problems) -> Option<Self> {
        if !source.may_change_key_schema() {
            return None;
        }
        let topic = problems.partitioned_topic(&source.topic.name);
        let schemas = Self { is_partitioned: topic.is_some(), ..Self::default() };
        topic.iter().flat_map(|topic| &topic.first_keys).for_each(|key| schemas.observe(key));
        Some(schemas)
    }

    pub(super) fn observe(&self, key: &[u8]) {
        if !key.starts_with(self.first.get_or_init(|| schema_part(key).to_vec())) {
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
