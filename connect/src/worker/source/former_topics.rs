//! Reports the topics of tables that a source no longer captures. They keep their last rows, and so do their readers.

use std::collections::HashSet;

use parking_lot::Mutex;

use super::topic_watch::{TableCheckpoint, TopicWatch};
use crate::worker::task_error::TaskError;

/// The state of that report.
#[derive(Default)]
pub(super) struct FormerTopics {
    /// The topics that the task captures, before transforms; `None` until it knows all of them.
    pub(super) captured: Mutex<Option<HashSet<String>>>,
    /// The result of the last check.
    pub(super) warnings: Mutex<Vec<String>>,
}

impl TopicWatch {
    /// Stores which topics are no longer captured, and updates the warnings. The caller holds `changes`.
    ///
    /// A new table can have records before the task lists it, so a topic is reported only at its second check.
    pub(super) async fn check_former_topics(&self) -> Result<(), TaskError> {
        let Some(captured) = self.former.captured.lock().clone() else { return Ok(()) };
        let connector = &self.job.id.connector;
        let offsets = &self.job.shared.offsets;
        let mut former = Vec::new();
        // The names of the other checkpoints contain a colon.
        for name in offsets.checkpoint_names(connector).into_iter().filter(|name| !name.contains(':')) {
            let mut checkpoint = self.checkpoint(&name);
            let is_released = !captured.contains(&name);
            if checkpoint.is_released != is_released {
                checkpoint.is_released = is_released;
                offsets.put(vec![offsets.checkpoint_entry(connector, &name, &checkpoint)]).await?;
                if let Some(watched) = self.topics.lock().get_mut(&name) {
                    watched.checkpoint = checkpoint;
                }
            } else if is_released
                && !checkpoint.is_dropped
                && self.other_writers(&name, &checkpoint).is_empty()
            {
                former.push((name, checkpoint));
            }
        }
        let topics: Vec<&str> = former.iter().map(|(_, checkpoint)| checkpoint.topic.as_str()).collect();
        let logs = self.inspector.describe(&topics).await.map_err(TaskError::Topics)?;
        let mut warnings = Vec::new();
        for (name, TableCheckpoint { topic, topic_id, .. }) in &former {
            if let Some(log) = logs.get(topic)
                && !log.is_recreated(topic_id.as_deref())
                && log.offsets.values().any(|range| range.end > 0)
            {
                let remedy = if self.is_shared(name, topic) {
                    let command = self.job.repair_command();
                    format!("delete the topic and then restore the rows of its other tables with: {command}")
                } else {
                    "delete the topic once nothing needs it".to_owned()
                };
                warnings.push(format!(
                    "{name} is no longer captured, so topic {topic} and its views and targets keep the last rows of \
                     that table. Select the table again if it was excluded, or {remedy}"
                ));
            }
        }
        *self.former.warnings.lock() = warnings;
        Ok(())
    }

    /// Stores whether a repair has emptied a topic because its table no longer exists.
    pub(super) async fn note_dropped(&self, name: &str, is_dropped: bool) -> Result<(), TaskError> {
        let _changes = self.changes.lock().await;
        let checkpoint = self.checkpoint(name);
        if checkpoint.is_dropped == is_dropped || checkpoint.topic.is_empty() {
            return Ok(());
        }
        self.store(name, &TableCheckpoint { is_dropped, ..checkpoint }).await?;
        // The topic is about to leave the watch, after which its checkpoint is read from the offset topic.
        Ok(self.job.shared.offsets.catch_up().await?)
    }
}
