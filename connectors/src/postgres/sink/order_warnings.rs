//! Reports records that a sink applies although their result depends on an order between partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemill_connect_api::Record;

use super::options::Options;
use crate::change_event::{TruncateOrder, View, is_truncate};

#[derive(Default)]
pub(super) struct OrderWarnings {
    /// The topics that have had a record with a key.
    keyed_topics: BTreeSet<Arc<str>>,
    /// The timestamp of each topic's last change event without a key.
    keyless_ms: BTreeMap<Arc<str>, i64>,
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
        let last_keyless = records.iter().rfind(|record| is_of_keyless_table(record));
        let first_keyed = records.iter().find(|record| !record.key.value.is_null());
        let follows_keyed = last_keyless.is_some() && self.keyed_topics.contains(topic);
        let is_late_keyed = first_keyed
            .zip(self.keyless_ms.get(topic))
            .is_some_and(|(keyed, keyless_ms)| keyed.timestamp < Some(*keyless_ms));
        if follows_keyed || is_late_keyed {
            self.messages.insert(format!(
                "topic {topic} has several partitions, and its table has gained or lost its key, so an older change may \
                 have overwritten or deleted a current row. Delete the topic, and repair its source with tidemill \
                 connector verify NAME --repair"
            ));
        }
        if let Some(timestamp) = last_keyless.and_then(|record| record.timestamp) {
            self.keyless_ms.insert(Arc::clone(topic), timestamp);
        }
        if first_keyed.is_some() {
            self.keyed_topics.insert(Arc::clone(topic));
        }
    }
}

/// Returns whether a record is a change event of a table that had no key at the time.
fn is_of_keyless_table(record: &Record) -> bool {
    record.key.value.is_null()
        && View::of(&record.value).envelope().is_some_and(|event| {
            event.operation != "t" || TruncateOrder::of(record) == TruncateOrder::Keyless
        })
}
