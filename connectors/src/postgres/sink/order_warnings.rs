//! Reports records that a sink applies although their result depends on an order between partitions.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use tidemill_connect_api::{Record, Schema};

use super::options::Options;
use crate::change_event::{TruncateOrder, View, is_truncate};

#[derive(Default)]
pub(super) struct OrderWarnings {
    /// The schema of the last key of each topic.
    key_schemas: HashMap<Arc<str>, Arc<Schema>>,
    pub(super) messages: BTreeSet<String>,
}

impl OrderWarnings {
    /// Checks some records of a topic with several partitions.
    pub(super) fn check(&mut self, topic: &Arc<str>, records: &[Record], options: &Options) {
        let is_unordered_truncate = |record: &Record| {
            record.key.value.is_null()
                && is_truncate(record)
                && matches!(TruncateOrder::of(record), TruncateOrder::DeletesFollow | TruncateOrder::Unknown)
        };
        // The preset skips or rejects such an event.
        if options.truncates && !options.is_preset && records.iter().any(is_unordered_truncate) {
            self.messages.insert(format!(
                "topic {topic} has several partitions, so a truncate event may have deleted later rows or missed earlier \
                 ones. Set skipped.operations=t and tidemill.drift.action=repair on the source, so that it deletes the \
                 keys instead. Then run tidemill connector verify NAME --repair for the source and for this sink. A table \
                 without a key needs a topic with one partition, or tidemill.PostgresSource"
            ));
        }
        if options.follows_source() {
            return;
        }
        let has_keyless_after_keyed =
            self.key_schemas.contains_key(topic) && records.iter().any(is_of_keyless_table);
        let has_reordered_key = self.note_keys(topic, records);
        if has_keyless_after_keyed || has_reordered_key {
            self.messages.insert(format!(
                "topic {topic} has several partitions, and its key was added, dropped or reordered, so an older change \
                 may have overwritten or deleted a current row. Delete the topic, and repair its source with tidemill \
                 connector verify NAME --repair"
            ));
        }
    }

    /// Notes the schemas of some keys. Returns whether one has the fields of the previous one in another order, which
    /// moves its row to another partition.
    fn note_keys(&mut self, topic: &Arc<str>, records: &[Record]) -> bool {
        let mut previous = self.key_schemas.get(topic);
        let mut has_reordered_key = false;
        for schema in records
            .iter()
            .filter_map(|record| record.key.schema.as_ref().filter(|_| !record.key.value.is_null()))
        {
            has_reordered_key |= previous
                .is_some_and(|previous| !Arc::ptr_eq(previous, schema) && is_reordered(previous, schema));
            previous = Some(schema);
        }
        if let Some(last) = previous.cloned() {
            self.key_schemas.insert(Arc::clone(topic), last);
        }
        has_reordered_key
    }
}

/// Returns whether a record is a change event of a table that had no key at the time.
fn is_of_keyless_table(record: &Record) -> bool {
    record.key.value.is_null()
        && View::of(&record.value).envelope().is_some_and(|event| {
            event.operation != "t" || TruncateOrder::of(record) == TruncateOrder::Keyless
        })
}

fn is_reordered(old: &Schema, new: &Schema) -> bool {
    let positions = old.fields().iter().map(|field| new.position(&field.name));
    // The keys of two source tables in one topic have different names.
    old.name == new.name
        && old.fields().len() == new.fields().len()
        && positions.clone().all(|position| position.is_some())
        && !positions.is_sorted()
}
