//! Tracks the topics that a task uses, and creates a source's topics if it has topic creation rules.

use std::collections::HashSet;
use std::sync::Arc;

use tidemill_client::Admin;

use super::task_error::TaskError;
use super::task_job::TaskJob;
use super::task_thread::Calls;
use super::topic_rules::TopicRules;
use crate::missing_topic;

/// The topic tracker of one task.
pub(super) struct Topics {
    job: TaskJob,
    creation: Option<(TopicRules, Admin)>,
    /// Topics that are known to exist.
    existing: HashSet<Arc<str>>,
}

impl Topics {
    /// Creates the tracker for a sink task, which creates no topics.
    pub(super) fn of_sink(job: &TaskJob) -> Self {
        Self { job: job.clone(), creation: None, existing: HashSet::new() }
    }

    /// Creates the tracker for a source task.
    pub(super) fn of_source(job: &TaskJob) -> Result<Self, TaskError> {
        let worker = &job.shared.config;
        let rules =
            TopicRules::new(&job.connector_config).map_err(|problems| TaskError::Config { problems })?;
        let creation = rules.filter(|_| worker.creates_topics).map(|rules| {
            let admin = worker.admin(&job.connector_config).and_then(Admin::connect);
            Ok::<_, TaskError>((rules, admin.map_err(TaskError::Client)?))
        });
        Ok(Self { creation: creation.transpose()?, ..Self::of_sink(job) })
    }

    /// Creates the topic if needed and records it as active. Called before writing to a topic or after
    /// reading from it.
    pub(super) fn see(&mut self, topic: &Arc<str>, calls: &Calls) -> Result<(), TaskError> {
        let TaskJob { id, shared, .. } = &self.job;
        if let Some((rules, admin)) = &self.creation
            && !self.existing.contains(topic)
        {
            if let Some(new) = rules.new_topic(topic) {
                let failed = |source| TaskError::Topic { topic: topic.to_string(), source: Box::new(source) };
                calls.wait(missing_topic::create(admin, new)).map_err(failed)?;
            }
            self.existing.insert(Arc::clone(topic));
        }
        if shared.config.tracks_topics && !shared.statuses.has_topic(&id.connector, topic) {
            let now_ms = shared.clock.now().wall_ms;
            calls.wait(shared.statuses.add_topic(id, topic, now_ms));
        }
        Ok(())
    }
}
