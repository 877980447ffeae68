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
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tidemill_client::{
    AdminError, BlockingAdmin, BlockingConsumer, Consumer, ConsumerConfig, IsolationLevel, OffsetAndMetadata,
    OffsetSpec, ProducerRecord, Properties, TopicPartition,
};

use super::internal::{InternalTopic, TopicPlan};
use crate::runtime::errors::kinds::ThreadError;

/// The configuration key that enables the backup.
pub const OFFSET_BACKUP_KEY: &str = "tidemill.offsets.backup";

const VERSION: u8 = 1;
/// The active segment is not compacted, and a restore reads all of it.
const SEGMENT_BYTES: &str = "4194304";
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

/// Returns the plan of an application's backup topic.
pub(crate) fn planned_topic(application_id: &str) -> InternalTopic {
    InternalTopic {
        name: offset_backup_topic(application_id),
        partitions: 1,
        configs: vec![("cleanup.policy", "compact".to_owned()), ("segment.bytes", SEGMENT_BYTES.to_owned())],
        overrides: Properties::new(),
    }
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
    /// The assigned partitions whose offsets the thread has not committed yet.
    new_partitions: BTreeSet<TopicPartition>,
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
            topic_ids: HashMap::new(),
        }
    }

    pub(crate) fn assign(&mut self, partitions: &[TopicPartition]) {
        self.new_partitions.extend(partitions.iter().cloned());
    }

    pub(crate) fn revoke(&mut self, partition: &TopicPartition) {
        self.new_partitions.remove(partition);
    }

    /// Notes that the [`start_offsets`](Self::start_offsets) are committed.
    pub(crate) fn note_started(&mut self) {
        self.new_partitions.clear();
    }

    /// Returns the offsets to commit before the newly assigned partitions are read: those of the group, or else those
    /// of the backup. The consumer is moved to the latter.
    ///
    /// # Errors
    /// [`ThreadError`] if the offsets of the group or of the backup cannot be read.
    pub(crate) fn start_offsets(&mut self, consumer: &BlockingConsumer) -> Result<Offsets, ThreadError> {
        if self.new_partitions.is_empty() {
            return Ok(Offsets::new());
        }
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
                Err(error) if error.code() != Some(tidemill_client::ErrorCode::UnknownTopicOrPartition) => {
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
        let end_offset =
            total_end_offset(&self.admin, [self.partition.clone()]).map_err(ThreadError::Changelog)?;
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
        if end_offset == 0 {
            return Ok(values);
        }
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

/// Returns the sum of the end offsets of `partitions`, which is 0 if they have never had a record.
fn total_end_offset(
    admin: &BlockingAdmin,
    partitions: impl IntoIterator<Item = TopicPartition>,
) -> Result<i64, AdminError> {
    let wanted = partitions.into_iter().map(|partition| (partition, OffsetSpec::Latest)).collect();
    admin.list_offsets(&wanted)?.into_iter().map(|(_, end)| Ok(end?.map_or(0, |end| end.offset))).sum()
}

/// Returns the warning for an application that has processed records, and has offsets neither in its group nor in a backup.
///
/// # Errors
/// [`AdminError`] if the cluster does not respond.
pub(crate) fn lost_offsets_warning(
    admin: &BlockingAdmin,
    application_id: &str,
    plan: &TopicPlan,
    has_backup: bool,
) -> Result<Option<String>, AdminError> {
    if plan.internal.is_empty() || !admin.list_group_offsets(application_id, None)?.is_empty() {
        return Ok(None);
    }
    let backup = TopicPartition::new(offset_backup_topic(application_id), 0);
    if has_backup && total_end_offset(admin, [backup])? > 0 {
        return Ok(None);
    }
    let internal = plan.internal.iter().flat_map(|topic| {
        (0..topic.partitions).map(|partition| TopicPartition::new(topic.name.as_str(), partition))
    });
    Ok((total_end_offset(admin, internal)? > 0).then(|| {
        format!(
            "application {application_id} has state, but its consumer group has no offsets, so it may process records twice \
             or skip them. Offsets expire after the broker's offsets.retention.minutes; {OFFSET_BACKUP_KEY}=true keeps them. \
             To compute the state again, stop the application and run: tidemill streams reset {application_id} \
             --input-topic TOPIC --execute"
        )
    }))
}

#[cfg(test)]
mod tests {
    use tidemill_testkit::TestBroker;

    use super::*;

    #[test]
    fn state_without_any_offsets_gets_a_warning() {
        let broker = TestBroker::start();
        let changelog = InternalTopic { name: "app-counts-changelog".to_owned(), ..planned_topic("app") };
        broker.create_topic(&changelog.name, 1);
        broker.create_topic(&offset_backup_topic("app"), 1);
        let plan = TopicPlan {
            source_partitions: BTreeMap::new(),
            readers: BTreeMap::new(),
            internal: vec![changelog],
        };
        let warning = |has_backup| lost_offsets_warning(&broker.admin(), "app", &plan, has_backup).unwrap();
        assert_eq!(warning(false), None, "the application is new");

        broker.produce_all([ProducerRecord::new("app-counts-changelog").key("k").value("1")]);
        assert!(warning(true).unwrap().contains("tidemill streams reset app"));
        broker.produce_all([ProducerRecord::new(offset_backup_topic("app")).key("k").value("1")]);
        assert_eq!(warning(true), None);
        assert!(warning(false).is_some(), "a backup that is not used may be outdated");

        let offsets = [(TopicPartition::new("app-counts-changelog", 0), OffsetAndMetadata::new(1))].into();
        broker.admin().alter_group_offsets("app", &offsets).unwrap();
        assert_eq!(warning(false), None);
    }
}
