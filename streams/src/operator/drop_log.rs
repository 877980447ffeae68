//! Counts dropped records and warns about them, at most once per task and reason every ten seconds.

use std::mem::{Discriminant, discriminant};
use std::sync::Arc;

use super::task_metrics::TaskMetrics;
use crate::drop_reason::DropReason;

const WARNING_INTERVAL_MS: i64 = 10_000;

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
    pub(crate) topic: Option<Arc<str>>,
    pub(crate) partition: Option<i32>,
    /// The wall-clock time in milliseconds.
    pub(crate) wall_ms: i64,
    recent: Vec<RecentWarning>,
    listener: Option<DropListener>,
}

struct RecentWarning {
    reason: Discriminant<DropReason>,
    at_ms: i64,
    suppressed: u64,
}

impl DropLog {
    /// Creates the log of a task that reads `partition`.
    pub(crate) fn new(partition: i32, listener: Option<DropListener>) -> Self {
        Self { partition: Some(partition), listener, ..Self::default() }
    }

    /// Counts the dropped record that came from `offset` of the current topic, and warns about it.
    pub(crate) fn add(&mut self, metrics: &mut TaskMetrics, reason: DropReason, offset: i64) {
        metrics.dropped_records += 1;
        let is_late = matches!(reason, DropReason::Late { .. });
        metrics.late_records += u64::from(is_late);
        if let (Some(listener), Some(partition)) = (&self.listener, self.partition) {
            let topic = self.topic.clone();
            let offset = (offset >= 0).then_some(offset);
            listener(&DroppedRecord { topic, partition, offset, is_late, reason: reason.to_string() });
        }
        self.warn(reason, offset);
    }

    /// Warns about a dropped record, unless the same reason was logged recently. A negative `offset` is unknown.
    pub(crate) fn warn(&mut self, reason: DropReason, offset: i64) {
        if let Some(message) = self.message(reason, offset) {
            tidemill_config::warn(&message);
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
                recent.at_ms = self.wall_ms;
                suppressed = std::mem::take(&mut recent.suppressed);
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
