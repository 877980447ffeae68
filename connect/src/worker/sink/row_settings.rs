//! The settings of a sink that decide which rows its targets get. Rows that it has written under other settings are
//! outdated.

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use sha2::{Digest, Sha256};
use tidemill_client::TopicPartition;
use tidemill_client::retention::TopicLog;
use tidemill_connect_api::TargetKind;

use super::checkpoint::{CleanupMode, TopicCheckpoint};
use super::delivery::SinkDelivery;
use super::positions::SinkPositions;
use super::rewind::Rewind;
use super::rules::LossAction;
use crate::transforms::Routing;
use crate::worker::offsets;
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;

/// The worker's own keys, each with those below it.
const WORKER_KEYS: [&str; 2] = ["transforms", "predicates"];

impl SinkPositions {
    /// Returns the digest of the current settings.
    pub(super) fn row_settings(&self, delivery: &mut SinkDelivery) -> Option<String> {
        Some(digest(&self.job, delivery.task.target()?.row_keys()))
    }

    /// Returns a rewind if the sink has written the target under other settings or from another topic, and can
    /// write it again. If it cannot, the target is reported.
    pub(super) fn follow_settings(
        &mut self,
        delivery: &mut SinkDelivery,
        log: &TopicLog,
        checkpoint: &mut TopicCheckpoint,
    ) -> Result<Option<Rewind>, TaskError> {
        let has_changed =
            checkpoint.row_settings.is_some() && checkpoint.row_settings != self.row_settings(delivery);
        let rewind = if has_changed && self.has_consumed(delivery, log, checkpoint)? {
            Rewind::Reconfigured
        } else if checkpoint.is_overwritten {
            Rewind::Overwritten
        } else {
            return Ok(None);
        };
        let is_routed = self.routing == Routing::ByRecord;
        if self.action == LossAction::Repair && !is_routed && !self.has_lost_rows(delivery, log)? {
            return Ok(Some(rewind));
        }
        if is_routed || delivery.kind(&log.name) == TargetKind::Rows {
            // No cleanup could end a stored report.
            self.outdated_topics.insert(log.name.clone());
        } else {
            checkpoint.stale_rows = Some(rewind.cause().to_owned());
            checkpoint.may_have_foreign_rows = true;
            // A cleanup would end the report, although it only looks for extra rows.
            checkpoint.cleanup.take_if(|mode| *mode != CleanupMode::Requested);
        }
        Ok(None)
    }

    /// Returns whether the sink has written or dropped a record of a topic in its current epoch.
    fn has_consumed(
        &self,
        delivery: &SinkDelivery,
        log: &TopicLog,
        topic: &TopicCheckpoint,
    ) -> Result<bool, TaskError> {
        if self.partition_checkpoints(log, topic).iter().any(|partition| partition.delivered_end > 0) {
            return Ok(true);
        }
        // The group's offsets include filtered records, and those since the last checkpoint.
        Ok(!self.committed_partitions(delivery, log)?.is_empty())
    }

    /// Returns the partitions of a topic for which the sink's group has an offset above 0.
    pub(super) fn committed_partitions(
        &self,
        delivery: &SinkDelivery,
        log: &TopicLog,
    ) -> Result<Vec<i32>, TaskError> {
        let group = offsets::group(&self.job.id.connector, &self.job.connector_config);
        let partitions: Vec<TopicPartition> =
            log.offsets.keys().map(|partition| TopicPartition::new(log.name.as_str(), *partition)).collect();
        let committed = delivery.calls.ask_cluster(async {
            self.inspector
                .admin()
                .list_group_offsets(&group, Some(&partitions))
                .await
                .map_err(TaskError::Topics)
        })?;
        let advanced = committed.iter().filter(|(_, committed)| committed.offset > 0);
        Ok(advanced.map(|(partition, _)| partition.partition).collect())
    }
}

/// Returns a digest of these settings, whose values may be secret. `own_keys` are those of the connector.
fn digest(job: &TaskJob, own_keys: &[&str]) -> String {
    let mut settings = Vec::new();
    for (key, value) in &job.connector_config {
        let group = key.split('.').next().unwrap_or_default();
        if !value.trim().is_empty() && (WORKER_KEYS.contains(&group) || own_keys.contains(&key.as_str())) {
            settings.push(format!("{key}={}", value.trim()));
        }
    }
    settings.sort();
    STANDARD_NO_PAD.encode(&Sha256::digest(settings.join("\n"))[..9])
}
