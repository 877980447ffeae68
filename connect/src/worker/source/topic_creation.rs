//! Creates the topics of a source: by its `topic.creation.*` rules, and with a retention that keeps a captured table.

use std::collections::BTreeMap;

use tidemill_client::retention::TableCleanup;
use tidemill_client::{Admin, AdminError, AlterOperation, ConfigAlteration, ConfigResource, NewTopic};

use super::topic_rules::TopicRules;
use crate::transforms::keys_with_prefix;
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;

/// Creates topics for one task.
pub(super) struct TopicCreator {
    admin: Admin,
    rules: Option<TopicRules>,
    /// The plugin's defaults for topic keys.
    defaults: BTreeMap<String, String>,
}

impl TopicCreator {
    /// Returns `None` if the broker creates the task's topics when it first writes to them.
    pub(super) fn new(job: &TaskJob, captures_tables: bool) -> Result<Option<Self>, TaskError> {
        let worker = &job.shared.config;
        let rules =
            TopicRules::new(&job.connector_config).map_err(|problems| TaskError::Config { problems })?;
        if !worker.creates_topics || (rules.is_none() && !captures_tables) {
            return Ok(None);
        }
        let admin = match rules {
            Some(_) => {
                worker.admin(&job.connector_config).and_then(Admin::connect).map_err(TaskError::Client)?
            }
            // This replaces the creation by the broker, which needs the producer's permission.
            None => job.topic_admin()?,
        };
        let defaults = keys_with_prefix(&job.defaults(), "topic.creation.default.");
        Ok(Some(Self { admin, rules, defaults }))
    }

    /// Creates a topic unless it exists. `cleanup` is given for the topic of a table.
    pub(super) async fn create(&self, topic: &str, cleanup: Option<TableCleanup>) -> Result<(), TaskError> {
        let new = match &self.rules {
            Some(rules) => rules.new_topic(topic),
            None => Some(NewTopic::new(topic, -1)),
        };
        let Some(new) = new else { return Ok(()) };
        let mut defaults = self.defaults.clone();
        defaults.retain(|key, _| !new.configs.contains_key(key));
        defaults.extend(cleanup.into_iter().flat_map(|cleanup| cleanup.defaults(&new.configs)));
        let created = crate::missing_topic::create_with_defaults(&self.admin, new, &defaults).await;
        created.map_err(|source| TaskError::Topic { topic: topic.to_owned(), source: Box::new(source) })
    }
}

/// Makes a compacted topic accept records without a key, and keep all records instead.
pub(super) async fn stop_compaction(admin: &Admin, topic: &str) -> Result<(), AdminError> {
    let set = |(key, value): &(&str, &str)| ConfigAlteration {
        name: (*key).to_owned(),
        operation: AlterOperation::Set,
        value: Some((*value).to_owned()),
    };
    let alterations = TableCleanup::KeepAll.configs().iter().map(set).collect();
    let results = admin.incremental_alter_configs(&[(ConfigResource::topic(topic), alterations)]).await?;
    results.into_iter().try_for_each(|(_, result)| result)
}
