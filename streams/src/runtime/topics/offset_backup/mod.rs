//! Keeps a copy of an application's committed offsets in a compacted topic, because a broker removes the offsets of a
//! group that has been empty for `offsets.retention.minutes`. State and output outlive them.
//!
//! Only the owner of a partition writes its record: when it is assigned, and with each commit. The same commit saves
//! the ids and the ends of the task's changelogs, by which `check` recognizes an outdated backup and a lost changelog.

mod check;
mod saved;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::slice;
use std::sync::Arc;

use tidemill_client::{
    AdminError, BlockingAdmin, BlockingConsumer, ConsumerConfig, Delivery, ErrorCode, IsolationLevel,
    OffsetAndMetadata, OffsetSpec, ProducerRecord, Properties, TopicPartition,
};
use tidemill_config::{Settings, warn};
use tidemill_recovery::{Recoverable, Recovery};

pub use self::check::{BackupMismatch, check_offset_backup};
use self::saved::{SavedOffset, SavedOffsets};
use super::internal::{self, InternalTopic, SMALL_SEGMENT_BYTES};
use crate::runtime::config::StreamsConfig;
use crate::runtime::errors::kinds::{StartError, ThreadError};

/// The configuration key that enables the backup.
pub const OFFSET_BACKUP_KEY: &str = "tidemill.offsets.backup";

/// Input offsets to commit.
pub(crate) type Offsets = BTreeMap<TopicPartition, OffsetAndMetadata>;

/// The id of each topic, by name. A cluster may have none.
pub(crate) type TopicIds = HashMap<Arc<str>, String>;

/// Returns the topic in which an application with [`OFFSET_BACKUP_KEY`] keeps its offsets.
///
/// The name has the form of a changelog, so that a reset of the application deletes the topic.
#[must_use]
pub fn offset_backup_topic(application_id: &str) -> String {
    format!("{application_id}-tidemill-offsets-changelog")
}

fn planned_topic(application_id: &str) -> InternalTopic {
    InternalTopic {
        name: offset_backup_topic(application_id),
        partitions: 1,
        // The active segment is not compacted, and a restore reads all of it.
        configs: vec![("segment.bytes", SMALL_SEGMENT_BYTES.to_owned())],
        overrides: Properties::from([("cleanup.policy".to_owned(), "compact".to_owned())]),
        is_purged: false,
    }
}

/// Creates or checks the backup topic, and returns whether the application has a backup.
///
/// # Errors
/// [`StartError`] if an existing topic does not fit, or the cluster does not respond.
pub(crate) fn prepare(
    admin: &BlockingAdmin,
    config: &StreamsConfig,
    settings: &Settings<'_>,
) -> Result<bool, StartError> {
    if !settings.boolean(OFFSET_BACKUP_KEY) {
        return Ok(false);
    }
    let topic = planned_topic(&config.application_id);
    let refusal = match internal::ensure(admin, slice::from_ref(&topic), config.replication_factor, settings)
    {
        // An application that has run without a backup may lack the permission to create or check one.
        Err(error @ StartError::Admin { .. })
            if !matches!(error.recovery(), Recovery::Retry | Recovery::Refresh) =>
        {
            error
        }
        ensured => return ensured.map(|_| true),
    };
    let described = admin.describe_topics(&[&topic.name]).map_err(StartError::admin("describe topics"))?;
    let exists = described.iter().all(|(_, topic)| topic.is_ok());
    if !exists {
        warn(&format_args!(
            "application {} runs without a backup of its offsets: {refusal}",
            config.application_id
        ));
    }
    Ok(exists)
}

/// Returns the ids of those of `topics` that exist.
///
/// # Errors
/// [`AdminError`] if a topic cannot be described.
pub(crate) fn topic_ids<'a>(
    admin: &BlockingAdmin,
    topics: impl IntoIterator<Item = &'a str>,
) -> Result<TopicIds, AdminError> {
    let topics = Vec::from_iter(topics);
    let mut ids = TopicIds::new();
    if topics.is_empty() {
        return Ok(ids);
    }
    for (name, described) in admin.describe_topics(&topics)? {
        match described {
            Ok(topic) if !topic.id.is_zero() => drop(ids.insert(name.into(), topic.id.to_string())),
            Err(error) if error.code() != Some(ErrorCode::UnknownTopicOrPartition) => return Err(error),
            _ => {}
        }
    }
    Ok(ids)
}

/// The backup records of one commit.
pub(crate) struct CommitBackup {
    topic: Arc<str>,
    internal_ids: Arc<TopicIds>,
    /// The records of the input offsets, and of the changelogs of tasks that start.
    pub(crate) records: Vec<ProducerRecord>,
    /// The last record that the commit writes to each changelog partition.
    last_changes: Vec<(TopicPartition, Delivery)>,
}

impl CommitBackup {
    pub(crate) fn add_changelog_end(&mut self, changelog: &TopicPartition, end_offset: i64) {
        self.records.push(self.changelog_record(changelog, end_offset));
    }

    fn changelog_record(&self, changelog: &TopicPartition, end_offset: i64) -> ProducerRecord {
        let topic_id = self.internal_ids.get(&changelog.topic).cloned();
        SavedOffset::of_changelog(end_offset, topic_id).record(&self.topic, changelog)
    }

    pub(crate) fn add_last_change(&mut self, changelog: TopicPartition, delivery: Delivery) {
        self.last_changes.push((changelog, delivery));
    }

    /// Waits until the last changes are acknowledged, and returns the records that save the ends of their changelogs.
    /// A change that has failed gets none, and fails the commit.
    pub(crate) fn wait_for_changelog_records(mut self) -> Vec<ProducerRecord> {
        let mut records = Vec::new();
        for (changelog, delivery) in std::mem::take(&mut self.last_changes) {
            if let Ok(written) = delivery.wait() {
                records.push(self.changelog_record(&changelog, written.offset + 1));
            }
        }
        records
    }
}

/// The backup as one stream thread uses it.
pub(crate) struct OffsetBackup {
    topic: Arc<str>,
    admin: BlockingAdmin,
    reader: ConsumerConfig,
    /// The assigned partitions whose offsets have not been looked up.
    new_partitions: BTreeSet<TopicPartition>,
    /// The offsets that were looked up, and that the thread has not committed yet.
    start_offsets: Offsets,
    /// The id of each source topic when it was last assigned.
    topic_ids: TopicIds,
    /// The ids from the start of the application, so that the next start finds an internal topic that was recreated meanwhile.
    internal_ids: Arc<TopicIds>,
}

impl OffsetBackup {
    /// Creates a backup that is read with the connection settings of `reader`.
    pub(crate) fn new(
        application_id: &str,
        admin: BlockingAdmin,
        reader: ConsumerConfig,
        internal_ids: Arc<TopicIds>,
    ) -> Self {
        Self {
            topic: offset_backup_topic(application_id).into(),
            admin,
            reader: ConsumerConfig { isolation_level: IsolationLevel::ReadCommitted, ..reader },
            new_partitions: BTreeSet::new(),
            start_offsets: Offsets::new(),
            topic_ids: TopicIds::new(),
            internal_ids,
        }
    }

    pub(crate) fn assign(&mut self, partitions: &[TopicPartition]) {
        self.new_partitions.extend(partitions.iter().cloned());
    }

    pub(crate) fn revoke(&mut self, partition: &TopicPartition) {
        self.new_partitions.remove(partition);
        self.start_offsets.remove(partition);
    }

    /// Notes that the [`start_offsets`](Self::start_offsets) are committed.
    pub(crate) fn note_started(&mut self) {
        self.start_offsets.clear();
    }

    /// Returns the offsets to commit before the newly assigned partitions are read: those of the group, or else those
    /// of the backup. The consumer is moved to the latter.
    ///
    /// # Errors
    /// [`ThreadError`] if the offsets of the group or of the backup cannot be read.
    pub(crate) fn start_offsets(&mut self, consumer: &BlockingConsumer) -> Result<Offsets, ThreadError> {
        if !self.new_partitions.is_empty() {
            let offsets = self.look_up_offsets(consumer)?;
            self.start_offsets.extend(offsets);
            self.new_partitions.clear();
        }
        Ok(self.start_offsets.clone())
    }

    fn look_up_offsets(&mut self, consumer: &BlockingConsumer) -> Result<Offsets, ThreadError> {
        let mut missing: Vec<TopicPartition> = self.new_partitions.iter().cloned().collect();
        self.look_up_topic_ids().map_err(ThreadError::Changelog)?;
        let mut offsets = consumer.committed(&missing).map_err(ThreadError::of_offsets)?;
        missing.retain(|partition| !offsets.contains_key(partition));
        for (partition, saved) in self.read(&missing)? {
            // The offsets of a deleted topic were deleted with it.
            if saved.topic_id.is_some() && saved.topic_id.as_ref() != self.topic_ids.get(&partition.topic) {
                continue;
            }
            tracing::info!(%partition, offset = saved.offset, "the group has no offset; continuing at that of the backup");
            consumer.seek(&partition, saved.offset).map_err(ThreadError::of_offsets)?;
            let restored =
                OffsetAndMetadata { metadata: saved.metadata, ..OffsetAndMetadata::new(saved.offset) };
            offsets.insert(partition, restored);
        }
        Ok(offsets)
    }

    /// Returns the backup of a commit of `offsets`.
    pub(crate) fn of_commit(&self, offsets: &Offsets, consumer: &BlockingConsumer) -> CommitBackup {
        let mut records = Vec::new();
        for (partition, next) in offsets {
            let topic_id = self.internal_ids.get(&partition.topic).cloned();
            // The consumer knows a topic that was recreated since the assignment.
            let topic_id = topic_id.or_else(|| consumer.topic_id(&partition.topic));
            let topic_id = topic_id.or_else(|| self.topic_ids.get(&partition.topic).cloned());
            records.push(SavedOffset::of_source(next, topic_id).record(&self.topic, partition));
        }
        let internal_ids = Arc::clone(&self.internal_ids);
        CommitBackup { topic: Arc::clone(&self.topic), internal_ids, records, last_changes: Vec::new() }
    }

    /// Returns the end offsets of `partitions`.
    ///
    /// # Errors
    /// [`ThreadError::Changelog`] if one of them cannot be looked up.
    pub(crate) fn end_offsets(
        &self,
        partitions: impl IntoIterator<Item = TopicPartition>,
    ) -> Result<BTreeMap<TopicPartition, i64>, ThreadError> {
        self.admin.partition_offsets(partitions, OffsetSpec::Latest).map_err(ThreadError::Changelog)
    }

    fn look_up_topic_ids(&mut self) -> Result<(), AdminError> {
        let topics: BTreeSet<&str> = self.new_partitions.iter().map(|partition| &*partition.topic).collect();
        let ids = topic_ids(&self.admin, topics.iter().copied())?;
        self.topic_ids.retain(|topic, _| !topics.contains(&**topic));
        self.topic_ids.extend(ids);
        Ok(())
    }

    /// Returns the last saved offset of each of `partitions` that has one.
    fn read(&self, partitions: &[TopicPartition]) -> Result<Vec<(TopicPartition, SavedOffset)>, ThreadError> {
        // An empty partition needs no offset.
        if self.end_offsets(partitions.iter().cloned())?.values().all(|end| *end == 0) {
            return Ok(Vec::new());
        }
        let saved = SavedOffsets::read(&self.admin, &self.reader, &self.topic)?;
        let mut offsets = Vec::new();
        for partition in partitions {
            offsets.extend(saved.get(partition)?.map(|saved| (partition.clone(), saved)));
        }
        Ok(offsets)
    }
}
