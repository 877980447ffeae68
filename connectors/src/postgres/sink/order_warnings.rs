//! Reports records that a sink applies although their result depends on an order between partitions.

use std::collections::BTreeSet;
use std::sync::Arc;

use tidemill_connect_api::Record;

use super::options::Options;
use crate::change_event::{TruncateOrder, View, is_truncate};

#[derive(Default)]
pub(super) struct OrderWarnings {
    /// The topics that have had a record with a key.
    keyed_topics: BTreeSet<Arc<str>>,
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
        if self.keyed_topics.contains(topic) && records.iter().any(is_of_keyless_table) {
            self.messages.insert(format!(
                "topic {topic} has several partitions, and its table has gained or lost its key, so an older change may \
                 have overwritten or deleted a current row. Delete the topic, and repair its source with tidemill \
                 connector verify NAME --repair"
            ));
        }
        if records.iter().any(|record| !record.key.value.is_null()) {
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
