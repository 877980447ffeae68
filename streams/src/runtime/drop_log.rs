//! Counts dropped records and warns about them, at most once per task and reason every ten seconds.

use std::fmt::{self, Display};
use std::mem::{Discriminant, discriminant};
use std::sync::Arc;

use super::metrics::TaskMetrics;

const WARNING_INTERVAL_MS: i64 = 10_000;

/// Why a record was dropped.
#[derive(Debug, Clone)]
pub(crate) enum DropReason {
    /// The source's key serde has no null.
    SourceWithoutKey,
    /// The source's value serde has no null.
    SourceWithoutValue,
    NegativeTimestamp,
    NullKey,
    NullValue,
    NullForeignKey,
    /// Its window had closed; times are in milliseconds.
    Late {
        timestamp: i64,
        close_ms: i64,
    },
    /// A versioned table already has a later version.
    OutOfOrder,
    /// It is older than the history retention of a versioned table.
    BeyondHistory,
    NoBranch,
    Undecodable(String),
    Unprocessable(String),
    Unsendable(String),
}

/// A record that a task has dropped; see [`Topology::on_dropped_record`](crate::Topology::on_dropped_record).
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct DroppedRecord {
    /// The topic that the task read it from, if known.
    pub topic: Option<Arc<str>>,
    /// Its partition.
    pub partition: i32,
    /// Its offset, if known.
    pub offset: Option<i64>,
    /// Whether its window had closed.
    pub is_late: bool,
    /// The reason, as it is logged.
    pub reason: String,
}

pub(crate) type DropListener = Arc<dyn Fn(&DroppedRecord) + Send + Sync>;

/// The drops of one task or producer.
#[derive(Default)]
pub(crate) struct DropLog {
    /// The topic of the records that are being processed.
    pub(super) topic: Option<Arc<str>>,
    pub(super) partition: Option<i32>,
    /// The wall-clock time in milliseconds.
    pub(super) wall_ms: i64,
    recent: Vec<RecentWarning>,
    listener: Option<DropListener>,
}

struct RecentWarning {
    reason: Discriminant<DropReason>,
    at_ms: i64,
    suppressed: u64,
}

impl Display for DropReason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::SourceWithoutKey => {
                "the key is null; read keyless records with Consumed::keyless, or wrap the key serde in nullable"
            }
            Self::SourceWithoutValue => "the value is null; wrap the value serde in nullable to receive tombstones",
            Self::NegativeTimestamp => "the timestamp extractor returned a negative timestamp",
            Self::NullKey => "the key is null, and this operator needs a key",
            Self::NullValue => "the value is null, and this operator needs a value",
            Self::NullForeignKey => "the foreign key is null",
            Self::OutOfOrder => "a versioned table already has a later version of the key",
            Self::BeyondHistory => "it is older than the history retention of the versioned table",
            Self::NoBranch => "it matches no branch, and the split has no default branch",
            Self::Late { timestamp, close_ms } => {
                return write!(formatter, "it is late: its timestamp is {timestamp}, and windows have closed up to {close_ms}");
            }
            Self::Undecodable(error) => return write!(formatter, "it cannot be deserialised: {error}"),
            Self::Unprocessable(error) => return write!(formatter, "processing failed: {error}"),
            Self::Unsendable(error) => return write!(formatter, "it cannot be produced: {error}"),
        })
    }
}

impl DropLog {
    /// Creates the log of a task that reads `partition`.
    pub(super) fn new(partition: i32, listener: Option<DropListener>) -> Self {
        Self { partition: Some(partition), listener, ..Self::default() }
    }

    /// Counts the dropped record that came from `offset` of the current topic, and warns about it.
    pub(crate) fn add(&mut self, metrics: &mut TaskMetrics, reason: DropReason, offset: i64) {
        metrics.dropped_records += 1;
        let is_late = matches!(reason, DropReason::Late { .. });
        metrics.late_records += u64::from(is_late);
        if let (Some(listener), Some(partition)) = (&self.listener, self.partition) {
            let (topic, offset) = (self.topic.clone(), (offset >= 0).then_some(offset));
            listener(&DroppedRecord { topic, partition, offset, is_late, reason: reason.to_string() });
        }
        self.warn(reason, offset);
    }

    /// Warns about a dropped record, unless the same reason was logged recently. A negative `offset` is unknown.
    pub(super) fn warn(&mut self, reason: DropReason, offset: i64) {
        if let Some(message) = self.message(reason, offset) {
            tidemill_environment::warn(&message);
        }
    }

    fn message(&mut self, reason: DropReason, offset: i64) -> Option<String> {
        let kind = discriminant(&reason);
        let mut suppressed = 0;
        match self.recent.iter_mut().find(|recent| recent.reason == kind) {
            Some(recent)
                if (recent.at_ms..recent.at_ms.saturating_add(WARNING_INTERVAL_MS))
                    .contains(&self.wall_ms) =>
            {
                recent.suppressed += 1;
                return None;
            }
            Some(recent) => {
                (recent.at_ms, suppressed) = (self.wall_ms, std::mem::take(&mut recent.suppressed))
            }
            None => self.recent.push(RecentWarning { reason: kind, at_ms: self.wall_ms, suppressed: 0 }),
        }
        let place = [
            self.topic.as_ref().map(|topic| format!("topic={topic}")),
            self.partition.map(|partition| format!("partition={partition}")),
            (offset >= 0).then(|| format!("offset={offset}")),
            (suppressed > 0).then(|| format!("and {suppressed} more since the last warning")),
        ];
        Some(format!(
            "dropped a record ({}): {reason}",
            Vec::from_iter(place.into_iter().flatten()).join(" ")
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_reason_is_logged_once_per_interval_with_the_number_of_suppressed_warnings() {
        let mut log = DropLog { topic: Some("in".into()), ..DropLog::new(2, None) };
        let first = log.message(DropReason::NullForeignKey, 7).unwrap();
        assert_eq!(first, "dropped a record (topic=in partition=2 offset=7): the foreign key is null");
        assert_eq!(log.message(DropReason::NullForeignKey, 8), None);
        assert!(log.message(DropReason::NoBranch, 9).is_some());
        log.wall_ms += WARNING_INTERVAL_MS;
        assert!(log.message(DropReason::NullForeignKey, 10).unwrap().contains("offset=10 and 1 more since"));
    }
}
