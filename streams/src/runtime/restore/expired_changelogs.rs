//! Reports a restore from a changelog that may have lost records of its store.
//!
//! A store keeps windows and versions by stream time, but a broker removes their records by its clock. Stream time falls
//! behind the clock during a stop, and while an application reads old events.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use tidemill_client::{AdminError, BlockingAdmin, ConfigResource, OffsetSpec, TopicPartition};
use tidemill_config::warn;

use super::changelogs::LogRange;
use crate::runtime::task::partition_time;
use crate::runtime::thread::shared_context::SharedTaskContext;
use crate::runtime::topics::internal::unlimited_retention_command;
use crate::runtime::topics::purge::CHANGELOG_PURGE_KEY;
use crate::state::StoreKind;
use crate::task_id::TaskId;

/// A changelog partition that may lack records which its store still needs.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ExpiredChangelog {
    /// The partition from which the store is restored.
    pub partition: TopicPartition,
    /// How to keep the broker from removing more such records.
    pub prevention: String,
}

impl fmt::Display for ExpiredChangelog {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "the result may be wrong, because state is restored from topic {}, whose records expire by the clock and \
             not by stream time",
            self.partition.topic
        )
    }
}

/// The restore of one store, before it begins.
pub(super) struct PlannedRestore<'a> {
    pub(super) task: TaskId,
    pub(super) store: usize,
    pub(super) changelog: &'a TopicPartition,
    pub(super) range: LogRange,
    /// The offset that the local state has reached; -1 without local state.
    pub(super) position: i64,
}

/// Checks the restores of one thread.
pub(crate) struct ExpiryCheck {
    pub(crate) context: Arc<SharedTaskContext>,
    pub(crate) admin: BlockingAdmin,
    pub(crate) is_exactly_once: bool,
}

impl ExpiryCheck {
    /// Tells the guard, or else the log, if a restore may lack records.
    ///
    /// # Errors
    /// [`AdminError`] if the cluster does not respond.
    pub(super) fn check(&self, restore: &PlannedRestore<'_>) -> Result<(), AdminError> {
        let topic = &restore.changelog.topic;
        let prevention = match self.context.topology.stores()[restore.store].kind {
            StoreKind::Versioned { history_ms } if self.may_lack_versions(restore, history_ms)? => {
                "raise its min.compaction.lag.ms by the longest delay of the events".to_owned()
            }
            kind => match kind.retention_ms() {
                Some(retention_ms) if self.may_lack_windows(restore, retention_ms)? => {
                    self.prevention_for_windows(restore.store, topic)
                }
                _ => return Ok(()),
            },
        };
        let expired = ExpiredChangelog { partition: restore.changelog.clone(), prevention };
        match self.context.guard.as_ref().and_then(|guard| guard.on_expired_changelog.as_ref()) {
            Some(report) => report(&expired),
            None => warn(&format_args!(
                "application {id}, task {}: {expired}. To compute the state again, stop the application and run: tidemill \
                 streams reset {id} --input-topic TOPIC --execute. To keep the records of that topic, {}",
                restore.task,
                expired.prevention,
                id = self.context.application_id
            )),
        }
        Ok(())
    }

    fn prevention_for_windows(&self, store: usize, topic: &str) -> String {
        let command = unlimited_retention_command(topic);
        if self.context.purged_stores.contains_key(&store) {
            return format!("run: {command}");
        }
        format!("set {CHANGELOG_PURGE_KEY}=true and run: {command}")
    }

    fn may_lack_versions(&self, restore: &PlannedRestore<'_>, history_ms: i64) -> Result<bool, AdminError> {
        if !self.is_behind(restore.position, restore.range.end_offset) {
            return Ok(false);
        }
        let [lag_ms] = self.limits(restore.changelog, ["min.compaction.lag.ms"])?;
        let compacted_before_ms = self.context.clock.now().wall_ms.saturating_sub(lag_ms.unwrap_or_default());
        Ok(!self.has_reached(restore, compacted_before_ms.saturating_add(history_ms))?)
    }

    /// The deleted records are not needed if stream time is a retention past the latest of them.
    fn may_lack_windows(&self, restore: &PlannedRestore<'_>, retention_ms: i64) -> Result<bool, AdminError> {
        if !self.is_behind(restore.position, restore.range.start_offset) {
            return Ok(false);
        }
        // A purge never deletes the last record.
        let Some(oldest_ms) = self.first_timestamp(restore.changelog, 0)? else { return Ok(true) };
        let deleted_before_ms = match self.limits(restore.changelog, ["retention.ms", "retention.bytes"])? {
            [None, None] => return Ok(false),
            // The oldest record was within the retention when it was written, after the deleted ones.
            [Some(max_age_ms), None] => {
                let expired_before_ms = self.context.clock.now().wall_ms.saturating_sub(max_age_ms);
                expired_before_ms.min(oldest_ms.saturating_add(retention_ms))
            }
            // A limit on the size gives no time, so this assumes that the records are in order.
            [_, Some(_)] => oldest_ms,
        };
        Ok(!self.has_reached(restore, deleted_before_ms.saturating_add(retention_ms))?)
    }

    /// Returns whether local state at `position` lacks a record before `offset`. A marker follows each transaction.
    pub(super) fn is_behind(&self, position: i64, offset: i64) -> bool {
        let markers = i64::from(self.is_exactly_once && position > 0);
        position.max(0) + markers < offset
    }

    /// Returns the values of topic settings; `None` stands for no limit.
    fn limits<const N: usize>(
        &self,
        changelog: &TopicPartition,
        keys: [&str; N],
    ) -> Result<[Option<i64>; N], AdminError> {
        let described = self.admin.describe_configs(&[ConfigResource::topic(&*changelog.topic)])?;
        let config = described.into_iter().next().map(|(_, config)| config).transpose()?;
        let value = |key| config.as_ref()?.value(key)?.parse::<i64>().ok();
        Ok(keys.map(|key| value(key).filter(|limit| *limit >= 0)))
    }

    /// Returns whether the stream time of the store is at least `time_ms`.
    ///
    /// The changelog alone cannot tell, because its transaction markers have the time of the broker. Neither can the
    /// task's offsets, because a filter may keep its latest records from the store.
    fn has_reached(&self, restore: &PlannedRestore<'_>, time_ms: i64) -> Result<bool, AdminError> {
        if self.first_timestamp(restore.changelog, time_ms)?.is_none() {
            return Ok(false);
        }
        let mut committed = self.admin.list_group_offsets(&self.context.application_id, None)?;
        committed.retain(|partition, _| {
            let reader = self.context.sources.reader_of(partition).ok().flatten();
            reader.is_some_and(|reader| reader.task == restore.task)
        });
        let times = committed.values().map(|next| partition_time::decode(&next.metadata));
        Ok(times.filter(|task_ms| *task_ms >= 0).max().is_none_or(|task_ms| task_ms >= time_ms))
    }

    /// Returns the timestamp of the first record that is not older than `min_ms`.
    fn first_timestamp(&self, changelog: &TopicPartition, min_ms: i64) -> Result<Option<i64>, AdminError> {
        let wanted = BTreeMap::from([(changelog.clone(), OffsetSpec::AtOrAfter(min_ms.max(0)))]);
        let found =
            self.admin.list_offsets(&wanted)?.into_iter().next().map(|(_, found)| found).transpose()?;
        Ok(found.flatten().map(|record| record.timestamp))
    }
}
