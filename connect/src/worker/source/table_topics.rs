//! Prepares the topic of a captured table before a record is written to it.

use std::collections::HashMap;
use std::sync::Arc;

use tidemill_client::ProducerRecord;
use tidemill_connect_api::TableSource;

use super::topic_creation::stop_compaction;
use super::topic_watch::{TableCheckpoint, TopicWatch};
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;
use crate::worker::task_thread::Calls;

/// The topics of a task's tables.
pub(super) struct TableTopics {
    pub(super) watch: Arc<TopicWatch>,
    /// The tables that have had a record in this run, by their topic before transforms.
    prepared: HashMap<Arc<str>, PreparedTopic>,
}

struct PreparedTopic {
    topic: Arc<str>,
    accepts_keyless_records: bool,
}

impl TableTopics {
    /// Starts to watch the topics that the task has written to before.
    pub(super) fn start(job: &TaskJob, source: &dyn TableSource, calls: &Calls) -> Result<Self, TaskError> {
        let watch = Arc::new(TopicWatch::new(job, |topic| source.is_table_topic(topic))?);
        calls.spawn(Arc::clone(&watch).run());
        Ok(Self { watch, prepared: HashMap::new() })
    }

    /// Prepares the topic for a record that the task gave the topic `name`. Returns false if that is not the topic
    /// of a table.
    pub(super) fn prepare(
        &mut self,
        source: &dyn TableSource,
        name: &Arc<str>,
        record: &ProducerRecord,
        calls: &Calls,
    ) -> Result<bool, TaskError> {
        let is_prepared = |prepared: &PreparedTopic| {
            prepared.topic == record.topic && (record.key.is_some() || prepared.accepts_keyless_records)
        };
        if self.prepared.get(name).is_some_and(is_prepared) {
            return Ok(true);
        }
        if !source.is_table_topic(name) {
            return Ok(false);
        }
        let is_keyless = record.key.is_none();
        let may_be_keyless = is_keyless || source.has_keyless_events();
        calls.ask_cluster(self.adopt(name, &record.topic, may_be_keyless))?;
        if is_keyless {
            calls.ask_cluster(self.accept_keyless_records(name))?;
        }
        let prepared =
            PreparedTopic { topic: Arc::clone(&record.topic), accepts_keyless_records: is_keyless };
        self.prepared.insert(Arc::clone(name), prepared);
        Ok(true)
    }

    /// Creates or checks `topic` as the topic of a table.
    async fn adopt(&self, name: &str, topic: &str, has_keyless_records: bool) -> Result<(), TaskError> {
        let _changes = self.watch.changes.lock().await;
        let known = self.watch.checkpoint(name);
        let checkpoint = if known.topic == topic {
            TableCheckpoint { has_keyless_records, ..known }
        } else {
            let loss =
                (!known.topic.is_empty()).then(|| format!("its earlier records went to {}", known.topic));
            TableCheckpoint {
                topic: topic.to_owned(),
                has_keyless_records,
                loss,
                ..TableCheckpoint::default()
            }
        };
        self.watch.topics.lock().entry(name.to_owned()).or_default().checkpoint = checkpoint;
        self.watch.check(&[name.to_owned()]).await
    }

    /// Ends the compaction of a topic, which would make the broker reject a record without a key.
    async fn accept_keyless_records(&self, name: &str) -> Result<(), TaskError> {
        let log = self.watch.topics.lock().get(name).and_then(|watched| watched.log.clone());
        let Some(log) = log.filter(|log| log.is_compacted()) else { return Ok(()) };
        tracing::warn!(
            topic = log.name,
            "the topic receives a record without a key, so it is no longer compacted"
        );
        let stopped = stop_compaction(self.watch.inspector.admin(), &log.name).await;
        stopped.map_err(|source| TaskError::Compacted { topic: log.name, source: Box::new(source) })
    }
}
