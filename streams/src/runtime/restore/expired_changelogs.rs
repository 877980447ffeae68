//! Watches the restores of window and versioned stores for missing records, and reports those that the store needs.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemill_client::{BlockingAdmin, ConfigResource, ConsumedBatch, OffsetSpec, TopicPartition};
use tidemill_config::warn;

use super::changelog_gaps::{Gap, TopicLimits};
use crate::runtime::task::state::TaskState;
use crate::runtime::thread::shared_context::SharedTaskContext;
use crate::runtime::topics::internal::{ADDITIONAL_RETENTION_MS, unlimited_retention_command};
use crate::runtime::topics::lost_offsets::reset_advice;
use crate::runtime::topics::purge::CHANGELOG_PURGE_KEY;
use crate::state::StoreKind;

/// A changelog partition that may lack records which its store still needs.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ExpiredChangelog {
    /// The partition from which the store was restored.
    pub partition: TopicPartition,
    /// A sentence that says how to keep the broker from removing more such records.
    pub prevention: String,
}

impl fmt::Display for ExpiredChangelog {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "the result may be wrong, because state was restored from topic {}, which has lost records by the clock and \
             not by stream time",
            self.partition.topic
        )
    }
}

/// The progress of one restore through its changelog.
struct WatchedChangelog {
    store: usize,
    /// The offset after the last record that the store has.
    next_offset: i64,
    /// The offset up to which the changelog is read before a gap is judged.
    end_offset: i64,
}

/// The timestamp of the record after the latest gap of each changelog, until that gap is judged. Another thread may
/// finish the restore.
pub(crate) type UnjudgedGaps = Mutex<HashMap<TopicPartition, i64>>;

/// Watches the restores of one thread.
pub(crate) struct ExpiryWatch {
    context: Arc<SharedTaskContext>,
    admin: BlockingAdmin,
    is_exactly_once: bool,
    watched: HashMap<TopicPartition, WatchedChangelog>,
}

impl ExpiryWatch {
    pub(crate) fn new(context: Arc<SharedTaskContext>, admin: BlockingAdmin, is_exactly_once: bool) -> Self {
        Self { context, admin, is_exactly_once, watched: HashMap::new() }
    }

    /// Returns whether a store at `position` lacks a record before `offset`. A marker follows each transaction.
    pub(super) fn is_behind(&self, position: i64, offset: i64) -> bool {
        let markers = i64::from(self.is_exactly_once && position > 0);
        position.max(0) + markers < offset
    }

    /// Begins to watch a store whose local state is at `position`, if its rows have times and its changelog is internal.
    pub(super) fn begin(&mut self, store: usize, changelog: &TopicPartition, position: i64, end_offset: i64) {
        let spec = &self.context.topology.stores()[store];
        if spec.kind.row_format().is_none() || spec.source.is_some() {
            return;
        }
        if position <= 0 {
            self.context.unjudged_gaps.lock().remove(changelog);
        }
        self.watched.insert(changelog.clone(), WatchedChangelog { store, next_offset: position, end_offset });
    }

    /// Notes the gaps before and between the `batches` of one poll.
    pub(super) fn note_batches(&mut self, changelog: &TopicPartition, batches: &[&ConsumedBatch]) {
        let Some(mut watched) = self.watched.remove(changelog) else { return };
        let mut records = batches.iter().flat_map(|batch| batch.records()).flatten();
        if let StoreKind::Versioned { history_ms } = self.context.topology.stores()[watched.store].kind {
            // Within the default compaction lag, a gap is that of an aborted transaction.
            let lag_ms = history_ms.saturating_add(ADDITIONAL_RETENTION_MS);
            let compacted_before_ms = self.context.clock.now().wall_ms.saturating_sub(lag_ms);
            for record in records {
                if self.is_behind(watched.next_offset, record.offset)
                    && record.timestamp < compacted_before_ms
                {
                    self.note_gap(changelog, record.timestamp);
                }
                watched.next_offset = record.offset + 1;
            }
        } else if let (Some(first), Some(last)) = (records.next(), batches.last()) {
            // Compaction also leaves gaps, but takes no row from a window store.
            if self.is_behind(watched.next_offset, first.offset)
                && self.is_deleted(changelog, watched.next_offset)
            {
                self.note_gap(changelog, first.timestamp);
                watched.end_offset = watched.end_offset.max(last.high_watermark());
            }
            watched.next_offset = last.next_offset();
        }
        self.watched.insert(changelog.clone(), watched);
    }

    fn note_gap(&self, changelog: &TopicPartition, next_ms: i64) {
        let mut gaps = self.context.unjudged_gaps.lock();
        let latest_ms = gaps.entry(changelog.clone()).or_insert(next_ms);
        *latest_ms = next_ms.max(*latest_ms);
    }

    fn take_gap(&self, changelog: &TopicPartition) -> Option<i64> {
        self.context.unjudged_gaps.lock().remove(changelog)
    }

    /// Judges the gap in a changelog of a standby, once its `state` has the records before `position` and has caught up.
    pub(super) fn check_standby(&self, state: &TaskState, changelog: &TopicPartition, position: i64) {
        if let Some(watched) = self.watched.get(changelog)
            && !self.is_behind(position, watched.end_offset)
            && let Some(next_ms) = self.take_gap(changelog)
        {
            self.judge(state, watched.store, changelog, Some(next_ms));
        }
    }

    /// Ends the watch of a changelog from which the `state` of an active task is restored, and judges its gap.
    pub(super) fn finish(&mut self, state: &TaskState, changelog: &TopicPartition) {
        let Some(watched) = self.watched.remove(changelog) else { return };
        let next_ms = self.take_gap(changelog);
        if self.is_behind(watched.next_offset, watched.end_offset)
            && self.is_deleted(changelog, watched.next_offset)
        {
            self.judge(state, watched.store, changelog, None);
        } else if next_ms.is_some() {
            self.judge(state, watched.store, changelog, next_ms);
        }
    }

    /// Returns whether the record at `position` is before the start of the log, or that start is unknown.
    fn is_deleted(&self, changelog: &TopicPartition, position: i64) -> bool {
        let starts = self.admin.partition_offsets([changelog.clone()], OffsetSpec::Earliest);
        starts.map_or(true, |starts| starts.values().any(|start| self.is_behind(position, *start)))
    }

    fn limits_of(&self, topic: &str) -> TopicLimits {
        let described = self.admin.describe_configs(&[ConfigResource::topic(topic)]);
        match described.and_then(|configs| configs.into_iter().next().map(|(_, config)| config).transpose()) {
            Ok(config) => config.as_ref().map(TopicLimits::of).unwrap_or_default(),
            Err(error) => {
                tracing::warn!(topic, %error, "cannot read the retention of a changelog");
                TopicLimits::default()
            }
        }
    }

    fn judge(&self, state: &TaskState, store: usize, changelog: &TopicPartition, next_ms: Option<i64>) {
        let times = state.times_of(store);
        let stream_time_ms = times.stream_time_ms.max(times.last_row_ms);
        let gap = Gap { next_ms, stream_time_ms, now_ms: self.context.clock.now().wall_ms };
        let topic = &*changelog.topic;
        let kind = self.context.topology.stores()[store].kind;
        let prevention = match (kind, kind.retention_ms()) {
            (StoreKind::Versioned { history_ms }, _) if gap.may_hold_versions(history_ms) => {
                "To keep later changelog records, raise the topic's min.compaction.lag.ms by the longest delay of the events".to_owned()
            }
            (_, Some(retention_ms)) if gap.may_hold_windows(retention_ms, self.limits_of(topic)) => {
                let is_purged = self.context.purged_stores.contains_key(&store);
                let setting = if is_purged { String::new() } else { format!("set {CHANGELOG_PURGE_KEY}=true and ") };
                format!("To keep later changelog records, {setting}run: {}", unlimited_retention_command(topic))
            }
            _ => return,
        };
        self.report(&ExpiredChangelog { partition: changelog.clone(), prevention });
    }

    fn report(&self, expired: &ExpiredChangelog) {
        let application_id = &self.context.application_id;
        match self.context.guard.as_ref().and_then(|guard| guard.on_expired_changelog.as_ref()) {
            Some(listener) => listener(expired),
            None => warn(&format_args!(
                "application {application_id}, partition {}: {expired}. {}. {}",
                expired.partition.partition,
                expired.prevention,
                reset_advice(application_id)
            )),
        }
    }
}
