//! Rejects a table without a key whose target is also that of another topic or application.
//!
//! The snapshot or repair of such a table empties its target, which would delete the rows of the others.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_client::retention::LogInspector;
use tidemill_connect_api::{ConnectorError, Record, TargetKind, TargetName};

use super::delivery::SinkDelivery;
use super::key_changes::is_keyless_event;
use super::rules::OTHER_WRITERS;
use crate::transforms::{Routing, routed_topic};
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;

#[derive(Default)]
pub(super) struct SharedTargets {
    /// The name that the transforms give to each topic.
    routed: BTreeMap<String, String>,
    /// For each topic with a shared target, one of the other topics.
    others: BTreeMap<String, String>,
}

impl SharedTargets {
    /// Finds the topics that share a target. The task's `assigned` topics must have been bound.
    pub(super) fn update(
        &mut self,
        job: &TaskJob,
        inspector: &LogInspector,
        delivery: &mut SinkDelivery,
        assigned: &[&str],
    ) -> Result<(), TaskError> {
        let mut topics_by_target: BTreeMap<String, Vec<String>> = BTreeMap::new();
        if Routing::of(&job.connector_config) == Routing::ByTopic {
            for topic in delivery.calls.ask_cluster(super::subscribed_topics(job, inspector))? {
                let route = || routed_topic(&job.connector_config, &topic);
                let name = self.routed.entry(topic.clone()).or_insert_with(route);
                topics_by_target.entry(name.clone()).or_default().push(topic);
            }
        } else if let Some(target) = delivery.task.target() {
            for topic in assigned {
                if let TargetName::One(name) = target.name(topic) {
                    topics_by_target.entry(name).or_default().push((*topic).to_owned());
                }
            }
        }
        self.others.clear();
        for topics in topics_by_target.values() {
            for topic in topics.iter().filter(|topic| delivery.kind(topic) == TargetKind::Table) {
                if let Some(other) = topics.iter().find(|other| *other != topic) {
                    self.others.insert(topic.clone(), other.clone());
                }
            }
        }
        Ok(())
    }

    /// Returns an error that stops a topic if its records must not reach their target.
    pub(super) fn check(&self, topic: &Arc<str>, records: &[Record]) -> Result<(), TaskError> {
        let Some(other) = self.others.get(&**topic) else { return Ok(()) };
        if !records.iter().any(is_keyless_event) {
            return Ok(());
        }
        let reason = format!(
            "topic {other} has the same target, whose rows a snapshot or a truncate event would delete: give the \
             topic its own table or index, or remove the other topic from the sink"
        );
        let error = ConnectorError::failed("apply a change event without a key", reason);
        Err(TaskError::Connector(error.of_topic(topic)))
    }
}

/// Returns an error that stops a topic if its records would delete the rows of the target's other writers.
pub(super) fn check_other_writers(
    delivery: &mut SinkDelivery,
    topic: &Arc<str>,
    records: &[Record],
) -> Result<(), TaskError> {
    let Some(target) = delivery.task.target() else { return Ok(()) };
    if !records.iter().any(|record| target.may_empty_target(record)) {
        return Ok(());
    }
    let reason = format!(
        "a snapshot or a truncate event would delete the rows of the target's other writers: remove the topic from \
         this sink, and copy it to a table or index of its own with a sink that does not set {OTHER_WRITERS}"
    );
    let error = ConnectorError::failed("apply a record without a key", reason);
    Err(TaskError::Connector(error.of_topic(topic)))
}
