//! Checks the topics of captured tables for as long as a task runs: their identity, their settings and their first
//! offsets.
//!
//! The watch runs in the background, because a task whose topic was deleted blocks until the topic exists again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tidemill_client::retention::{LogInspector, TableCleanup, TopicLog};

use super::topic_creation::TopicCreator;
use crate::worker::task_error::{TaskError, explain};
use crate::worker::task_job::TaskJob;

/// The time between checks.
const INTERVAL: Duration = Duration::from_secs(5);

/// The stored state of a table's topic. Its name in the offset topic is the topic before transforms.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct TableCheckpoint {
    /// The topic after transforms.
    pub(super) topic: String,
    pub(super) topic_id: Option<String>,
    /// Whether the topic has received, or may receive, a record without a key.
    pub(super) has_keyless_records: bool,
    /// Why the topic lacks rows.
    pub(super) loss: Option<String>,
}

impl TableCheckpoint {
    pub(super) fn cleanup(&self) -> TableCleanup {
        if self.has_keyless_records { TableCleanup::KeepAll } else { TableCleanup::Compact }
    }
}

/// What the last check has found out about a topic.
#[derive(Debug, Clone, Default)]
pub(super) struct WatchedTopic {
    pub(super) checkpoint: TableCheckpoint,
    pub(super) log: Option<TopicLog>,
    has_lost_rows: bool,
}

/// The topics of one task's tables.
pub(super) struct TopicWatch {
    job: TaskJob,
    pub(super) inspector: LogInspector,
    pub(super) creator: Option<TopicCreator>,
    /// By the topic before transforms.
    pub(super) topics: Mutex<BTreeMap<String, WatchedTopic>>,
    /// Serializes checks and changes, each of which reads a checkpoint, waits for the cluster and stores it.
    pub(super) changes: tokio::sync::Mutex<()>,
}

impl TopicWatch {
    /// Loads the checkpoints of the topics that are still captured.
    pub(super) fn new(job: &TaskJob, is_captured: impl Fn(&str) -> bool) -> Result<Self, TaskError> {
        let offsets = &job.shared.offsets;
        let mut topics = BTreeMap::new();
        for name in offsets.checkpoint_names(&job.id.connector).into_iter().filter(|name| is_captured(name)) {
            if let Some(checkpoint) = offsets.checkpoint(&job.id.connector, &name) {
                topics.insert(name, WatchedTopic { checkpoint, ..WatchedTopic::default() });
            }
        }
        Ok(Self {
            job: job.clone(),
            inspector: job.inspector()?,
            creator: TopicCreator::new(job, true)?,
            topics: Mutex::new(topics),
            changes: tokio::sync::Mutex::default(),
        })
    }

    /// Checks the topics until the task's runtime shuts down.
    pub(super) async fn run(self: Arc<Self>) {
        loop {
            let changes = self.changes.lock().await;
            let names: Vec<String> = self.topics.lock().keys().cloned().collect();
            if let Err(error) = self.check(&names).await {
                tracing::debug!("cannot check the topics of a source: {}", explain(&error));
            }
            drop(changes);
            tokio::time::sleep(INTERVAL).await;
        }
    }

    pub(super) fn checkpoint(&self, name: &str) -> TableCheckpoint {
        self.topics.lock().get(name).map(|watched| watched.checkpoint.clone()).unwrap_or_default()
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
            let mut has_lost_rows = false;
            if let Some(log) = &log {
                if log.is_recreated(checkpoint.topic_id.as_deref()) {
                    checkpoint.loss = Some("it was deleted".to_owned());
                }
                checkpoint.topic_id.clone_from(&log.id);
                has_lost_rows = self.inspector.has_lost_rows(log).await.map_err(TaskError::Topics)?;
            }
            self.store(name, &checkpoint).await?;
            self.topics.lock().insert(name.clone(), WatchedTopic { checkpoint, log, has_lost_rows });
        }
        Ok(())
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

    /// Returns a message for each topic that lacks rows or will lose some.
    pub(super) fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for (name, WatchedTopic { checkpoint, log, has_lost_rows }) in &*self.topics.lock() {
            let topic = &checkpoint.topic;
            let origin = if topic == name { String::new() } else { format!("{name}: ") };
            if log.as_ref().is_some_and(TopicLog::expires) {
                warnings.push(format!("{origin}{}", expiry_warning(topic, checkpoint.cleanup())));
            }
            if let Some(cause) =
                checkpoint.loss.as_deref().or(has_lost_rows.then_some("its oldest records have expired"))
            {
                warnings.push(format!(
                    "{origin}topic {topic} lacks rows of its table, because {cause}. Take a new snapshot of the table"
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
