//! Watches restores for missing changelog records, and reports those that the store needs.

use std::collections::HashMap;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use tidemill_client::{BlockingAdmin, ConfigResource, ConsumedBatch, OffsetSpec, TopicPartition};
use tidemill_config::warn;

use super::changelog_gaps::{Gap, TopicLimits};
use crate::runtime::task::state::TaskState;
use crate::runtime::thread::fetched::records_of;
use crate::runtime::thread::shared_context::SharedTaskContext;
use crate::runtime::topics::internal::unlimited_retention_command;
use crate::runtime::topics::lost_offsets::reset_advice;
use crate::runtime::topics::purge::CHANGELOG_PURGE_KEY;
use crate::state::{StateError, StoreKind};

/// A changelog partition that may lack records which its store still needs.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ExpiredChangelog {
    /// The partition from which the store was restored.
    pub partition: TopicPartition,
    /// A sentence that says how to keep the broker from removing more such records.
    pub prevention: String,
    /// Whether the rows of the store expire. Any other store needs the last record of every key.
    has_times: bool,
}

impl fmt::Display for ExpiredChangelog {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let topic = &self.partition.topic;
        if self.has_times {
            write!(
                formatter,
                "the result may be wrong, because state was restored from topic {topic}, which has lost records by the \
                 clock and not by stream time"
            )
        } else {
            write!(
                formatter,
                "the result may be wrong, now or after its next restore, because topic {topic} has lost the first records \
                 of its state"
            )
        }
    }
}

/// The progress of one restore through its changelog.
struct WatchedChangelog {
    store: usize,
    /// The offset after the last record that the store has.
    next_offset: i64,
    /// The offset up to which the changelog is read before a gap is judged.
    end_offset: i64,
    /// The time before which compaction can have reached the records. Only a versioned store needs it.
    compacted_before_ms: i64,
    /// The [`next_ms`](Gap::next_ms) of the gaps that have not been judged. The task directory has a copy, because
    /// a restore that continues after an interruption does not meet the gap again.
    after_gap_ms: Option<i64>,
}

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

    /// Reports the changelog of a store without times if it begins after offset 0. Compaction does not move that
    /// `start_offset`, so the records were deleted. Local state may still have them, but no other instance can.
    pub(super) fn check_start(&self, store: usize, changelog: &TopicPartition, start_offset: i64) {
        let spec = &self.context.topology.stores()[store];
        let may_delete =
            spec.changelog_configs.get("cleanup.policy").is_some_and(|policy| policy.contains("delete"));
        if start_offset > 0 && spec.kind.row_format().is_none() && spec.source.is_none() && !may_delete {
            let prevention =
                "To keep later changelog records, leave the topic's cleanup.policy at compact".to_owned();
            self.report(&ExpiredChangelog { partition: changelog.clone(), prevention, has_times: false });
        }
    }

    /// Begins to watch a store that has the `unread` offsets left, if its rows have times.
    pub(super) fn begin(
        &mut self,
        state: &TaskState,
        store: usize,
        changelog: &TopicPartition,
        unread: Range<i64>,
    ) -> Result<(), StateError> {
        let spec = &self.context.topology.stores()[store];
        if spec.kind.row_format().is_none() {
            return Ok(());
        }
        if unread.start <= 0 {
            state.directory().remove_gap(store)?;
        }
        let after_gap_ms = state.directory().saved_gap(store)?;
        let compacted_before_ms = match spec.kind {
            StoreKind::Versioned { .. } => {
                self.limits_of(&changelog.topic).compacted_before_ms(self.context.clock.now().wall_ms)
            }
            _ => i64::MIN,
        };
        let watched = WatchedChangelog {
            store,
            next_offset: unread.start,
            end_offset: unread.end,
            compacted_before_ms,
            after_gap_ms,
        };
        self.watched.insert(changelog.clone(), watched);
        Ok(())
    }

    /// Notes the gaps up to the end of the `batches` of one poll, before they are written to `state`.
    pub(super) fn note_batches(
        &mut self,
        state: &TaskState,
        changelog: &TopicPartition,
        batches: &[&ConsumedBatch],
    ) -> Result<(), StateError> {
        let Some(mut watched) = self.watched.remove(changelog) else { return Ok(()) };
        let mut after_gap_ms = self.find_deleted(&mut watched, changelog, batches).max(watched.after_gap_ms);
        if let StoreKind::Versioned { .. } = self.context.topology.stores()[watched.store].kind {
            after_gap_ms = self.find_successor(&watched, batches, after_gap_ms);
        }
        if let Some(next_ms) = after_gap_ms.filter(|_| after_gap_ms > watched.after_gap_ms) {
            state.directory().save_gap(watched.store, next_ms)?;
            watched.after_gap_ms = Some(next_ms);
        }
        self.watched.insert(changelog.clone(), watched);
        Ok(())
    }

    /// Raises `after_gap_ms` to the latest time of a version in `batches` that can have replaced a missing one.
    ///
    /// Compaction has reached the records at a gap, and can have reached the later ones that are older than its lag.
    fn find_successor(
        &self,
        watched: &WatchedChangelog,
        batches: &[&ConsumedBatch],
        mut after_gap_ms: Option<i64>,
    ) -> Option<i64> {
        let source = self.context.topology.stores()[watched.store].source.as_ref();
        for batch in batches {
            if after_gap_ms.is_none() && !batch.is_compacted() {
                continue;
            }
            // The restore has already failed for a corrupt batch.
            for record in records_of(batch).unwrap_or_default() {
                if batch.is_compacted() || record.timestamp < watched.compacted_before_ms {
                    // A timestamp extractor can give the version another time.
                    let row = source.and_then(|source| (source.read)(&record, record.timestamp).ok()?);
                    after_gap_ms = after_gap_ms.max(Some(row.map_or(record.timestamp, |row| row.timestamp)));
                }
            }
        }
        after_gap_ms
    }

    /// Advances a store past `batches`, and returns their first timestamp if records before them were deleted.
    /// A consumer skips deleted records only between polls. Compaction also leaves gaps, but takes no row from a window store.
    fn find_deleted(
        &self,
        watched: &mut WatchedChangelog,
        changelog: &TopicPartition,
        batches: &[&ConsumedBatch],
    ) -> Option<i64> {
        let first = batches.iter().flat_map(|batch| batch.records()).flatten().next()?;
        let last = batches.last()?;
        let position = std::mem::replace(&mut watched.next_offset, last.next_offset());
        if !self.is_behind(position, first.offset) || !self.is_deleted(changelog, position) {
            return None;
        }
        watched.end_offset = watched.end_offset.max(last.high_watermark());
        Some(first.timestamp)
    }

    /// Judges the gap in a changelog of a standby, once its `state` has the records before `position` and has caught up.
    pub(super) fn check_standby(
        &mut self,
        state: &TaskState,
        changelog: &TopicPartition,
        position: i64,
    ) -> Result<(), StateError> {
        let Some(watched) = self.watched.get(changelog) else { return Ok(()) };
        if watched.after_gap_ms.is_none() || self.is_behind(position, watched.end_offset) {
            return Ok(());
        }
        let store = watched.store;
        let next_ms = self.watched.get_mut(changelog).and_then(|watched| watched.after_gap_ms.take());
        self.judge(state, store, changelog, next_ms);
        state.directory().remove_gap(store)
    }

    /// Ends the watch of a changelog from which the `state` of an active task is restored, and judges its gap.
    pub(super) fn finish(&mut self, state: &TaskState, changelog: &TopicPartition) -> Result<(), StateError> {
        let Some(watched) = self.watched.remove(changelog) else { return Ok(()) };
        if self.is_behind(watched.next_offset, watched.end_offset)
            && self.is_deleted(changelog, watched.next_offset)
        {
            self.judge(state, watched.store, changelog, None);
        } else if watched.after_gap_ms.is_some() {
            self.judge(state, watched.store, changelog, watched.after_gap_ms);
        }
        state.directory().remove_gap(watched.store)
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
        let remedy = match (kind, kind.retention_ms()) {
            (StoreKind::Versioned { history_ms }, _) if gap.may_hold_versions(history_ms) => {
                "set the topic's min.compaction.lag.ms to the history retention plus the longest delay of the events".to_owned()
            }
            (_, Some(retention_ms)) if gap.may_hold_windows(retention_ms, self.limits_of(topic)) => {
                let is_purged = self.context.purged_stores.contains_key(&store);
                let setting =
                    if is_purged { String::new() } else { format!("set {CHANGELOG_PURGE_KEY}=true and ") };
                format!("{setting}run: {}", unlimited_retention_command(topic))
            }
            _ => return,
        };
        let prevention = format!("To keep later changelog records, {remedy}");
        self.report(&ExpiredChangelog { partition: changelog.clone(), prevention, has_times: true });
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
