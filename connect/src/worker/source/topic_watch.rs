//! Checks the topics of captured tables for as long as a task runs: their identity, their settings and their first
//! offsets.
//!
//! The watch runs in the background, because a task whose topic was deleted blocks until the topic exists again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tidemill_client::retention::{CompleteMarks, LogInspector, TableCleanup, TopicLog};
use tidemill_connect_api::{DeleteRecords, TableTopic};

use super::former_topics::FormerTopics;
use super::key_placement::StoredSchema;
use super::sweep::RepairMarks;
use super::topic_creation::TopicCreator;
use crate::storage::TargetState;
use crate::transforms::routed_topic;
use crate::worker::task_error::{TaskError, explain};
use crate::worker::task_job::SharedState;
use crate::worker::task_job::TaskJob;

/// The time between checks.
const INTERVAL: Duration = Duration::from_secs(5);
/// A mark of completeness is a group offset, which expires unless it is repeated.
const MARK_INTERVAL_MS: i64 = 600_000;

/// The stored state of a table's topic. Its name in the offset topic is the topic before transforms.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct TableCheckpoint {
    /// The topic after transforms.
    pub(super) topic: String,
    pub(super) topic_id: Option<String>,
    /// Whether the topic has received, or may receive, a record without a key.
    pub(super) has_keyless_records: bool,
    /// Why the topic differs from its table, as a clause.
    pub(super) loss: Option<String>,
    /// Counts the losses, so that a repair clears only those before its marks.
    pub(super) losses: u32,
    /// Whether the last repair has left stale keys that may belong to another table.
    pub(super) has_unknown_keys: bool,
    /// Whether the topic may have records that another connector has placed: it had some when this one first saw it, or
    /// it replaces a topic with moved keys.
    pub(super) is_adopted: bool,
    /// Whether a row has records in several partitions, whose order no reader knows.
    pub(super) has_moved_keys: bool,
    /// The marks of the last repair: every row has a record at or after them.
    pub(super) complete_from: BTreeMap<i32, i64>,
    /// See [`CompleteMarks::lost_deletes_ms`].
    pub(super) lost_deletes_ms: Option<i64>,
    /// Whether the source no longer captures the table.
    pub(super) is_released: bool,
    /// Whether the table no longer exists, and its keys have been deleted.
    pub(super) is_dropped: bool,
    /// The number of partitions over which keys are hashed.
    pub(super) partitions: Option<i32>,
    /// The schemas that keys have had, the earliest first, and the index of the one in use.
    pub(super) key_schemas: Vec<StoredSchema>,
    pub(super) key_schema: usize,
}

impl TableCheckpoint {
    pub(super) fn cleanup(&self) -> TableCleanup {
        if self.has_keyless_records { TableCleanup::KeepAll } else { TableCleanup::Compact }
    }

    pub(super) fn note_loss(&mut self, cause: String) {
        self.loss = Some(cause);
        self.losses += 1;
    }

    /// Notes that the records of the table go to `topic` from now on.
    pub(super) fn route_to(&mut self, topic: &str) {
        if self.topic.is_empty() {
            topic.clone_into(&mut self.topic);
        } else if self.topic != topic {
            *self = self.moved_to(topic, format!("its earlier records went to {}", self.topic));
        }
    }

    /// Returns the checkpoint for another topic, which has none of the table's rows.
    fn moved_to(&self, topic: &str, cause: String) -> Self {
        let mut moved = Self {
            topic: topic.to_owned(),
            has_keyless_records: self.has_keyless_records,
            losses: self.losses,
            // Records may be on their way to the new topic, so their keys must stay in place.
            key_schemas: self.key_schemas.clone(),
            key_schema: self.key_schema,
            // The same applies to the deletes of moved keys.
            is_adopted: self.has_moved_keys,
            ..Self::default()
        };
        moved.note_loss(cause);
        moved
    }
}

/// What the last check has found out about a topic.
#[derive(Debug, Clone, Default)]
pub(super) struct WatchedTopic {
    pub(super) checkpoint: TableCheckpoint,
    pub(super) log: Option<TopicLog>,
    /// Another running source that writes the same table to it.
    rival: Option<String>,
    /// When the topic was last marked as complete, in epoch milliseconds.
    marked_ms: i64,
}

impl WatchedTopic {
    /// Returns why the topic differs from its table.
    fn damage(&self) -> Option<&str> {
        let has_expired =
            self.log.as_ref().is_some_and(|log| log.starts_after(&self.checkpoint.complete_from));
        self.checkpoint.loss.as_deref().or(has_expired.then_some("its oldest records have expired"))
    }
}

/// The topics of one task's tables.
pub(super) struct TopicWatch {
    pub(super) job: TaskJob,
    pub(super) inspector: LogInspector,
    pub(super) creator: Option<TopicCreator>,
    /// By the topic before transforms.
    pub(super) topics: Mutex<BTreeMap<String, WatchedTopic>>,
    pub(super) former: FormerTopics,
    is_repair_automatic: bool,
    /// Serializes checks and changes, each of which reads a checkpoint, waits for the cluster and stores it.
    pub(super) changes: tokio::sync::Mutex<()>,
}

impl TopicWatch {
    /// Loads the checkpoints of the topics that are still captured.
    pub(super) fn new(
        job: &TaskJob,
        is_captured: impl Fn(&str) -> bool,
        is_repair_automatic: bool,
    ) -> Result<Self, TaskError> {
        let offsets = &job.shared.offsets;
        let mut topics = BTreeMap::new();
        for name in offsets.checkpoint_names(&job.id.connector).into_iter().filter(|name| is_captured(name)) {
            if let Some(mut checkpoint) = offsets.checkpoint::<TableCheckpoint>(&job.id.connector, &name) {
                checkpoint.route_to(&routed_topic(&job.connector_config, &name));
                topics.insert(name, WatchedTopic { checkpoint, ..WatchedTopic::default() });
            }
        }
        Ok(Self {
            job: job.clone(),
            inspector: job.inspector()?,
            creator: TopicCreator::new(job, true)?,
            topics: Mutex::new(topics),
            former: FormerTopics::default(),
            is_repair_automatic,
            changes: tokio::sync::Mutex::default(),
        })
    }

    /// Checks the topics until the task's runtime shuts down.
    pub(super) async fn run(self: Arc<Self>) {
        loop {
            let changes = self.changes.lock().await;
            let names: Vec<String> = self.topics.lock().keys().cloned().collect();
            let checked = self.check(&names).await;
            if let Err(error) = checked.and(self.check_former_topics().await) {
                tracing::debug!("cannot check the topics of a source: {}", explain(&error));
            }
            drop(changes);
            tokio::time::sleep(INTERVAL).await;
        }
    }

    pub(super) fn checkpoint(&self, name: &str) -> TableCheckpoint {
        let watched = self.topics.lock().get(name).map(|watched| watched.checkpoint.clone());
        watched
            .or_else(|| self.job.shared.offsets.checkpoint(&self.job.id.connector, name))
            .unwrap_or_default()
    }

    /// Checks some topics, and creates those that are missing. The caller holds `changes`.
    pub(super) async fn check(&self, names: &[String]) -> Result<(), TaskError> {
        let checkpoints: Vec<TableCheckpoint> = names.iter().map(|name| self.checkpoint(name)).collect();
        let topics: Vec<&str> = checkpoints.iter().map(|checkpoint| checkpoint.topic.as_str()).collect();
        let logs = self.inspector.describe(&topics).await.map_err(TaskError::Topics)?;
        for (name, mut checkpoint) in names.iter().zip(checkpoints) {
            let mut log = logs.get(&checkpoint.topic).cloned();
            if let (None, Some(creator)) = (&log, &self.creator) {
                creator.create(&checkpoint.topic, Some(checkpoint.cleanup())).await?;
                log = self.inspector.describe_one(&checkpoint.topic).await.map_err(TaskError::Topics)?;
            }
            if let Some(log) = &log {
                if log.is_recreated(checkpoint.topic_id.as_deref()) {
                    checkpoint = checkpoint.moved_to(&log.name, "it was deleted".to_owned());
                }
                checkpoint.topic_id.clone_from(&log.id);
                if checkpoint.partitions.is_none() {
                    checkpoint.partitions = i32::try_from(log.offsets.len()).ok();
                    checkpoint.is_adopted |= log.offsets.values().any(|offsets| !offsets.is_empty());
                }
            }
            self.store(name, &checkpoint).await?;
            self.topics.lock().entry(name.clone()).or_default().log = log;
            let rival = self.rival(name, &checkpoint);
            self.topics.lock().entry(name.clone()).or_default().rival = rival;
            self.mark_complete(name).await;
        }
        Ok(())
    }

    /// Returns another running source that captures the same table.
    fn rival(&self, name: &str, own: &TableCheckpoint) -> Option<String> {
        let configs = &self.job.shared.configs;
        let is_started = |connector: &String| {
            configs.get(connector).is_some_and(|other| other.target == TargetState::Started)
        };
        self.other_writers(name, own).into_iter().find(is_started)
    }

    /// Returns the other sources that have the same topic prefix, and capture a table of the same name.
    pub(super) fn other_writers(&self, name: &str, own: &TableCheckpoint) -> Vec<String> {
        let SharedState { configs, offsets, .. } = &*self.job.shared;
        let has_same_topic = |other: TableCheckpoint| {
            !other.is_released && other.topic == own.topic && other.topic_id == own.topic_id
        };
        let mut connectors = configs.names();
        connectors.retain(|connector| {
            *connector != self.job.id.connector
                && offsets.checkpoint(connector, name).is_some_and(has_same_topic)
        });
        connectors
    }

    /// Records that a repair has sent every row after `marks`.
    ///
    /// A sweep finds only the keys that the topic still has. If records have expired, readers may therefore keep rows
    /// that the repair should have deleted, and the marks tell them so.
    pub(super) async fn finish_repair(
        &self,
        table: &TableTopic,
        marks: &RepairMarks,
        has_unknown_keys: bool,
    ) -> Result<(), TaskError> {
        let name = table.name.as_str();
        let _changes = self.changes.lock().await;
        let mut checkpoint = self.checkpoint(name);
        if checkpoint.losses != marks.losses || (checkpoint.loss.is_none() && marks.is_at_start()) {
            return Ok(());
        }
        let has_deletes = table.has_keys && table.deletes != DeleteRecords::None;
        if has_deletes && (table.has_drifted || checkpoint.loss.is_some()) {
            let log = self.inspector.describe_one(&marks.topic).await.map_err(TaskError::Topics)?;
            if log.is_some_and(|log| log.starts_after(&checkpoint.complete_from)) {
                checkpoint.lost_deletes_ms = Some(self.job.shared.clock.now().wall_ms);
            }
        }
        checkpoint.topic.clone_from(&marks.topic);
        checkpoint.loss = None;
        checkpoint.has_unknown_keys = has_unknown_keys;
        checkpoint.complete_from.clone_from(&marks.offsets);
        self.store(name, &checkpoint).await?;
        self.topics.lock().entry(name.to_owned()).or_default().marked_ms = 0;
        self.check(&[name.to_owned()]).await
    }

    /// Records that the sweep for `marks` has found moved keys, unless their topic was deleted meanwhile.
    pub(super) async fn note_moved_keys(&self, name: &str, marks: &RepairMarks) -> Result<(), TaskError> {
        let _changes = self.changes.lock().await;
        let mut checkpoint = self.checkpoint(name);
        checkpoint.has_moved_keys |= checkpoint.topic_id == marks.topic_id;
        self.store(name, &checkpoint).await
    }

    /// Tells readers from where a topic has the rows of all of its tables.
    async fn mark_complete(&self, name: &str) {
        let now_ms = self.job.shared.clock.now().wall_ms;
        let Some((log, marks)) = self.due_mark(name, now_ms) else { return };
        if let Err(error) = self.inspector.mark_complete(&log, &marks).await {
            tracing::warn!(
                topic = log.name,
                "cannot tell readers that a topic is complete: {}",
                explain(&error)
            );
        }
    }

    fn due_mark(&self, name: &str, now_ms: i64) -> Option<(TopicLog, CompleteMarks)> {
        let mut topics = self.topics.lock();
        let watched = topics.get_mut(name)?;
        if watched.checkpoint.complete_from.is_empty() || now_ms - watched.marked_ms < MARK_INTERVAL_MS {
            return None;
        }
        watched.marked_ms = now_ms;
        let log = watched.log.clone()?;
        let sharing = topics.values().map(|other| &other.checkpoint).filter(|other| other.topic == log.name);
        let earliest = |partition: &i32| {
            let offsets =
                sharing.clone().map(|other| other.complete_from.get(partition).copied().unwrap_or(0));
            (*partition, offsets.min().unwrap_or(0))
        };
        let mut marks = CompleteMarks::default();
        marks.from = log.offsets.keys().map(earliest).collect();
        marks.lost_deletes_ms = sharing.filter_map(|other| other.lost_deletes_ms).max();
        Some((log, marks))
    }

    /// Returns whether another table writes to the same topic.
    pub(super) fn is_shared(&self, name: &str, topic: &str) -> bool {
        self.topics.lock().iter().any(|(other, watched)| other != name && watched.checkpoint.topic == topic)
    }

    /// Returns the topics that differ from their tables, with the causes.
    pub(super) fn damages(&self) -> Vec<(String, String)> {
        let topics = self.topics.lock();
        topics
            .iter()
            .filter_map(|(name, watched)| Some((name.clone(), watched.damage()?.to_owned())))
            .collect()
    }

    /// Stores a checkpoint if it has changed. The caller holds `changes`.
    pub(super) async fn store(&self, name: &str, checkpoint: &TableCheckpoint) -> Result<(), TaskError> {
        let offsets = &self.job.shared.offsets;
        if offsets.checkpoint(&self.job.id.connector, name).as_ref() != Some(checkpoint) {
            offsets.write(vec![offsets.checkpoint_entry(&self.job.id.connector, name, checkpoint)]).await?;
        }
        self.topics.lock().entry(name.to_owned()).or_default().checkpoint.clone_from(checkpoint);
        Ok(())
    }

    /// Returns a message for each topic that lacks rows, will lose some, or is no longer followed.
    pub(super) fn warnings(&self) -> Vec<String> {
        let mut warnings = self.former.warnings.lock().clone();
        for (name, watched) in &*self.topics.lock() {
            let WatchedTopic { checkpoint, log, .. } = watched;
            let topic = &checkpoint.topic;
            let origin = if topic == name { String::new() } else { format!("{name}: ") };
            if log.as_ref().is_some_and(TopicLog::expires) {
                warnings.push(format!("{origin}{}", expiry_warning(topic, checkpoint.cleanup())));
            }
            if let Some(cause) = watched.damage() {
                let remedy = if self.is_repair_automatic {
                    "The connector repairs it".to_owned()
                } else {
                    format!("Run: {}", self.job.repair_command())
                };
                warnings
                    .push(format!("{origin}topic {topic} differs from its table, because {cause}. {remedy}"));
            }
            if checkpoint.has_unknown_keys {
                warnings.push(format!(
                    "{origin}topic {topic} may keep deleted rows, because it can hold several tables and its records do not \
                     name theirs. Apply ExtractNewRecordState in the sinks instead of the source, and run: {}",
                    self.job.repair_command()
                ));
            }
            if checkpoint.has_moved_keys {
                warnings.push(format!(
                    "{origin}keys have moved to other partitions of topic {topic}, because its earlier records were \
                     written with another key type, key order or partition count. Sinks and views may lose rows. \
                     Delete the topic, and run: {}",
                    self.job.repair_command()
                ));
            }
            if let Some(rival) = &watched.rival {
                warnings.push(format!(
                    "{origin}connector {rival} also writes to topic {topic}, so their rows overwrite each other. Give each source its own topic.prefix"
                ));
            }
            let used = checkpoint.partitions.and_then(|used| usize::try_from(used).ok());
            if let Some(used) = used.filter(|used| log.as_ref().is_some_and(|log| log.offsets.len() > *used))
            {
                warnings.push(format!(
                    "{origin}keys stay in the first {used} partitions of topic {topic}, because moving them would \
                     reorder the changes of a row. To use all partitions, create the topic again"
                ));
            }
        }
        warnings
    }
}

/// Returns the warning about a table's topic whose records expire.
pub(crate) fn expiry_warning(topic: &str, cleanup: TableCleanup) -> String {
    format!(
        "the records of topic {topic} expire, so a new view or sink will lack the rows that have not changed since. \
         Run: {}",
        cleanup.command(topic)
    )
}
