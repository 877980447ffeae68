//! Keeps a copy of an application's committed offsets in a compacted topic, because a broker removes the offsets of a
//! group that has been empty for `offsets.retention.minutes`. State and output outlive them.
//!
//! ```text
//! TOPIC-PARTITION   {"version":1,"topic_id":"hM3..","offset":42,"metadata":"AgAA.."}
//! ```
//!
//! Only the owner of a partition writes its record: when it is assigned, and with each commit.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::error::Error;
use std::slice;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tidemill_client::{
    AdminError, BlockingAdmin, BlockingConsumer, Consumer, ConsumerConfig, ErrorCode, IsolationLevel,
    OffsetAndMetadata, OffsetSpec, ProducerRecord, Properties, TopicPartition,
};
use tidemill_config::{Settings, warn};
use tidemill_recovery::{Recoverable, Recovery};

use super::internal::{self, InternalTopic, SMALL_SEGMENT_BYTES};
use crate::runtime::config::StreamsConfig;
use crate::runtime::errors::kinds::{StartError, ThreadError};

/// The configuration key that enables the backup.
pub const OFFSET_BACKUP_KEY: &str = "tidemill.offsets.backup";

const VERSION: u8 = 1;
const POLL: Duration = Duration::from_millis(100);
/// A read waits for the open transaction of a crashed instance to time out. It fails after this many polls without records.
const MAX_IDLE_POLLS: u32 = 600;

type Offsets = BTreeMap<TopicPartition, OffsetAndMetadata>;

/// Returns the topic in which an application with [`OFFSET_BACKUP_KEY`] keeps its offsets.
///
/// The name has the form of a changelog, so that a reset of the application deletes the topic.
#[must_use]
pub fn offset_backup_topic(application_id: &str) -> String {
    format!("{application_id}-tidemill-offsets-changelog")
}

pub(super) fn planned_topic(application_id: &str) -> InternalTopic {
    InternalTopic {
        name: offset_backup_topic(application_id),
        partitions: 1,
        // The active segment is not compacted, and a restore reads all of it.
        configs: vec![("segment.bytes", SMALL_SEGMENT_BYTES.to_owned())],
        overrides: Properties::from([("cleanup.policy".to_owned(), "compact".to_owned())]),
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
        ensured => return ensured.map(|()| true),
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

/// The value of a backup record.
#[derive(Serialize, Deserialize)]
struct SavedOffset {
    version: u8,
    /// `None` if the cluster has no topic ids.
    topic_id: Option<String>,
    offset: i64,
    metadata: String,
}

/// The backup as one stream thread uses it.
pub(crate) struct OffsetBackup {
    partition: TopicPartition,
    admin: BlockingAdmin,
    reader: ConsumerConfig,
    /// The assigned partitions whose offsets have not been looked up.
    new_partitions: BTreeSet<TopicPartition>,
    /// The offsets that were looked up, and that the thread has not committed yet.
    start_offsets: Offsets,
    /// The id of each source topic when it was last assigned.
    topic_ids: HashMap<Arc<str>, String>,
}

impl OffsetBackup {
    /// Creates a backup that is read with the connection settings of `reader`.
    pub(crate) fn new(application_id: &str, admin: BlockingAdmin, reader: ConsumerConfig) -> Self {
        Self {
            partition: TopicPartition::new(offset_backup_topic(application_id), 0),
            admin,
            reader: ConsumerConfig { isolation_level: IsolationLevel::ReadCommitted, ..reader },
            new_partitions: BTreeSet::new(),
            start_offsets: Offsets::new(),
            topic_ids: HashMap::new(),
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

    /// Returns the records that save `offsets`.
    pub(crate) fn records(&self, offsets: &Offsets, consumer: &BlockingConsumer) -> Vec<ProducerRecord> {
        let record = |(partition, next): (&TopicPartition, &OffsetAndMetadata)| {
            // The consumer knows a topic that was recreated since the assignment.
            let topic_id = consumer.topic_id(&partition.topic);
            let topic_id = topic_id.or_else(|| self.topic_ids.get(&partition.topic).cloned());
            let saved = SavedOffset {
                version: VERSION,
                topic_id,
                offset: next.offset,
                metadata: next.metadata.clone(),
            };
            let value = serde_json::to_vec(&saved).expect("numbers and strings can be serialized");
            ProducerRecord::new(Arc::clone(&self.partition.topic))
                .partition(0)
                .key(key(partition))
                .value(value)
        };
        offsets.iter().map(record).collect()
    }

    fn look_up_topic_ids(&mut self) -> Result<(), AdminError> {
        let topics: BTreeSet<&str> = self.new_partitions.iter().map(|partition| &*partition.topic).collect();
        for (name, described) in self.admin.describe_topics(&Vec::from_iter(topics))? {
            self.topic_ids.remove(name.as_str());
            match described {
                Ok(topic) if !topic.id.is_zero() => {
                    drop(self.topic_ids.insert(topic.name, topic.id.to_string()))
                }
                Err(error) if error.code() != Some(ErrorCode::UnknownTopicOrPartition) => {
                    return Err(error);
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Returns the last saved offset of each of `partitions` that has one.
    fn read(&self, partitions: &[TopicPartition]) -> Result<Vec<(TopicPartition, SavedOffset)>, ThreadError> {
        if partitions.is_empty() {
            return Ok(Vec::new());
        }
        let ends = end_offsets(&self.admin, partitions.iter().chain([&self.partition]).cloned());
        let mut ends = ends.map_err(ThreadError::Changelog)?;
        // An empty partition needs no offset.
        ends.retain(|_, end| *end > 0);
        let Some(end_offset) = ends.remove(&self.partition).filter(|_| !ends.is_empty()) else {
            return Ok(Vec::new());
        };
        let failed = |reason: String| ThreadError::Consumer {
            action: "read the backup of the offsets",
            reason: format!("topic {}: {reason}", self.partition.topic),
        };
        let values = self.last_values(end_offset).map_err(|error| failed(error.to_string()))?;
        let mut offsets = Vec::new();
        for partition in partitions {
            let Some(value) = values.get(key(partition).as_bytes()) else { continue };
            match serde_json::from_slice::<SavedOffset>(value) {
                Ok(saved) if saved.version == VERSION => offsets.push((partition.clone(), saved)),
                _ => {
                    return Err(failed(format!(
                        "record {} is not of version {VERSION}; start the release that wrote it, or set the offset with \
                         tidemill group reset-offsets",
                        key(partition)
                    )));
                }
            }
        }
        Ok(offsets)
    }

    /// Reads the topic up to `end_offset`, and returns the last committed value of each key.
    fn last_values(&self, end_offset: i64) -> Result<HashMap<Vec<u8>, Vec<u8>>, Box<dyn Error>> {
        let mut values = HashMap::new();
        let reader = Consumer::connect(self.reader.clone())?.blocking();
        reader.assign(vec![self.partition.clone()])?;
        let mut idle_polls = 0;
        while reader.position(&self.partition)? < end_offset {
            if idle_polls == MAX_IDLE_POLLS {
                return Err(
                    format!("no progress towards offset {end_offset}; a transaction may be open").into()
                );
            }
            let polled = reader.poll(POLL)?;
            idle_polls = if polled.is_empty() { idle_polls + 1 } else { 0 };
            for record in polled.batches().flat_map(|batch| batch.records()) {
                let record = record?;
                let key = record.key.unwrap_or_default().to_vec();
                match record.value {
                    Some(value) => values.insert(key, value.to_vec()),
                    None => values.remove(&key),
                };
            }
        }
        Ok(values)
    }
}

fn key(partition: &TopicPartition) -> String {
    format!("{}-{}", partition.topic, partition.partition)
}

/// Returns the end offsets of `partitions`; 0 for one that has never had a record.
pub(super) fn end_offsets(
    admin: &BlockingAdmin,
    partitions: impl IntoIterator<Item = TopicPartition>,
) -> Result<BTreeMap<TopicPartition, i64>, AdminError> {
    let wanted = partitions.into_iter().map(|partition| (partition, OffsetSpec::Latest)).collect();
    let ends = admin.list_offsets(&wanted)?.into_iter();
    ends.map(|(partition, end)| Ok((partition, end?.map_or(0, |end| end.offset)))).collect()
}
