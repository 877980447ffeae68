//! The records whose result depends on an order between partitions, for sinks that do not follow their source.
//!
//! These rules concern topics with several partitions. `mirror` has those for the preset's own tables.

use tidemill_connect_api::{OrderWarning, Record, TargetKind};

use super::options::SinkOptions;
use crate::change_event::{DatumView, TruncateOrder};

/// Returns whether a truncate event must be skipped. A sink with its own key writes the rows of a table that has gained
/// one over the earlier rows, and the other partitions may already have done so.
pub(super) fn skips_truncate(event: &Record, options: &SinkOptions) -> bool {
    TruncateOrder::of(event) == TruncateOrder::KeyGained
        && !options.follows_source()
        && options.kind() != TargetKind::Stream
}

/// Returns the most certain warning about some records of a topic.
pub(super) fn warning(topic: &str, records: &[Record], options: &SinkOptions) -> Option<OrderWarning> {
    if options.follows_source() {
        return None;
    }
    let risks = records.iter().filter_map(|record| OrderingRisk::of(record, options));
    Some(match risks.max()? {
        OrderingRisk::KeylessChange => OrderWarning::WithOtherPartitions(keyless_message(topic, options)),
        OrderingRisk::GainedKey => OrderWarning::Now(keyless_message(topic, options)),
        OrderingRisk::KeyedTruncate => OrderWarning::Now(truncate_message(topic, options)),
    })
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum OrderingRisk {
    /// No key has placed the event, so another partition can have a change of the same row.
    KeylessChange,
    /// The rows of the table have moved out of partition 0.
    GainedKey,
    KeyedTruncate,
}

impl OrderingRisk {
    fn of(record: &Record, options: &SinkOptions) -> Option<Self> {
        if !record.key.value.is_null() {
            return None;
        }
        if DatumView::of(&record.value).envelope()?.operation != "t" {
            return (options.kind() != TargetKind::Stream).then_some(Self::KeylessChange);
        }
        let risk = match TruncateOrder::of(record) {
            TruncateOrder::Keyless => Some(Self::KeylessChange),
            TruncateOrder::KeyGained => Some(Self::GainedKey),
            // The preset skips or rejects such an event.
            TruncateOrder::DeletesFollow | TruncateOrder::Unknown if options.is_preset => None,
            TruncateOrder::DeletesFollow | TruncateOrder::Unknown => Some(Self::KeyedTruncate),
        };
        risk.filter(|_| options.truncates)
    }
}

fn keyless_message(topic: &str, options: &SinkOptions) -> String {
    format!(
        "topic {topic} has several partitions, and its table has had no key, so an older change may have overwritten or \
         deleted a current row. If the table still has no key, use a topic with one partition, or \
         tidemill.PostgresSource. {}",
        remedy(options)
    )
}

fn truncate_message(topic: &str, options: &SinkOptions) -> String {
    format!(
        "topic {topic} has several partitions, so a truncate event may have deleted later rows or missed earlier ones. \
         Use a topic with one partition, or for a table with a key, set skipped.operations=t and \
         tidemill.drift.action=repair on the source. {}",
        remedy(options)
    )
}

/// A second read of the same records has no order either, so the source must write the topic again.
fn remedy(options: &SinkOptions) -> &'static str {
    match options.kind() {
        TargetKind::Table => {
            "Delete the topic, and run tidemill connector verify NAME --repair for the source and this sink"
        }
        _ => {
            "Delete this topic's rows from the target table, delete the topic, and run tidemill connector verify NAME \
             --repair for the source"
        }
    }
}
