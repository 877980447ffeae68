//! The records that a sink task has not received: missing topics are reported, and the newest rows previewed.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_client::retention::LogInspector;
use tidemill_client::retention::TopicLog;
use tidemill_connect_api::{Record, TargetKind};

use super::checkpoint::SinkCheckpoints;
use super::delivery::SinkDelivery;
use super::input::subscription;
use super::rules;
use super::targets::TargetIds;
use crate::transforms::names;
use crate::worker::conversion::RecordConversion;
use crate::worker::scan::TopicScan;
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;

/// A preview is only a hint, so it gives up after this many unusable records at the end of a partition.
const MAX_SKIPPED: usize = 64;

/// A sink and its source are often created together, so a topic may be missing for this long without a warning.
const GRACE_MS: i64 = 20_000;

/// Returns a warning for each listed topic that does not exist, and for a pattern that matches no topic. Only the
/// first task reports them. `logs` has the task's own topics.
pub(super) fn missing_topics(
    job: &TaskJob,
    inspector: &LogInspector,
    started_ms: i64,
    delivery: &SinkDelivery,
    logs: &BTreeMap<String, TopicLog>,
) -> Result<Vec<String>, TaskError> {
    let config = &job.connector_config;
    let is_overdue = job.shared.clock.now().wall_ms - started_ms > GRACE_MS;
    let was_read = |topic: &str| SinkCheckpoints::new(job).topic(topic).is_some();
    let mut listed = names(config, "topics");
    listed.retain(|topic| !logs.contains_key(topic) && (is_overdue || was_read(topic)));
    let pattern = config
        .get("topics.regex")
        .filter(|pattern| is_overdue && logs.is_empty() && !pattern.trim().is_empty());
    if job.id.number != 0 || (listed.is_empty() && pattern.is_none()) {
        return Ok(Vec::new());
    }
    let existing = delivery.calls.ask_cluster(super::subscribed_topics(job, inspector))?;
    let message = |topic: &String| {
        if was_read(topic) { rules::deleted_message(topic) } else { rules::unknown_topic_message(topic) }
    };
    let mut warnings: Vec<String> =
        listed.iter().filter(|topic| !existing.contains(topic)).map(message).collect();
    warnings.extend(
        pattern.filter(|_| existing.is_empty()).map(|pattern| rules::unmatched_pattern_message(pattern)),
    );
    Ok(warnings)
}

/// Returns a warning for each deleted topic of `topics.regex` whose rows are still in a keyed target. Only the first
/// task reports them. `logs` has the task's own topics.
pub(super) fn deleted_matches(
    job: &TaskJob,
    inspector: &LogInspector,
    delivery: &mut SinkDelivery,
    logs: &BTreeMap<String, TopicLog>,
) -> Result<Vec<String>, TaskError> {
    if job.id.number != 0 || !names(&job.connector_config, "topics").is_empty() {
        return Ok(Vec::new());
    }
    let checkpoints = SinkCheckpoints::new(job);
    let is_subscribed = subscription(&job.connector_config);
    let mut written = checkpoints.targets_by_topic();
    written.retain(|topic, _| {
        !logs.contains_key(topic) && is_subscribed(topic) && delivery.kind(topic) == TargetKind::Table
    });
    written.retain(|topic, _| checkpoints.topic(topic).is_some_and(|stored| !stored.is_overwritten));
    if written.is_empty() {
        return Ok(Vec::new());
    }
    for existing in delivery.calls.ask_cluster(super::subscribed_topics(job, inspector))? {
        written.remove(&existing);
    }
    let targets = TargetIds::look_up(delivery, written.values().map(|target| target.name.clone()).collect())?;
    let mut warnings = Vec::new();
    for (topic, target) in &written {
        if targets.contains(target) && targets.is_empty(delivery, &target.name)? != Some(true) {
            warnings.push(rules::deleted_match_message(job, topic, &target.name));
        }
    }
    Ok(warnings)
}

/// Shows the sink the newest row of a topic again, if it needs that for some records.
pub(super) fn renew_preview(
    job: &TaskJob,
    inspector: &LogInspector,
    delivery: &mut SinkDelivery,
    topic: &str,
    records: &[Record],
) -> Result<(), TaskError> {
    if !delivery.task.target().is_some_and(|target| target.needs_new_preview(topic, records)) {
        return Ok(());
    }
    let logs = delivery
        .calls
        .ask_cluster(async { inspector.describe(&[topic]).await.map_err(TaskError::Topics) })?;
    let since_ms = records.iter().filter_map(|record| record.timestamp).min();
    preview_topics(job, delivery, &logs.values().collect::<Vec<_>>(), since_ms)
}

/// Shows the sink the newest row of each topic. A row from before `since_ms` may be missed.
pub(super) fn preview_topics(
    job: &TaskJob,
    delivery: &mut SinkDelivery,
    logs: &[&TopicLog],
    since_ms: Option<i64>,
) -> Result<(), TaskError> {
    let calls = Arc::clone(&delivery.calls);
    let Some(target) = delivery.task.target().filter(|target| target.wants_previews()) else {
        return Ok(());
    };
    if logs.is_empty() {
        return Ok(());
    }
    let scan = TopicScan::new(job, move || calls.is_stopped())?;
    let mut conversion = RecordConversion::new(job)?;
    for log in logs {
        match scan.newest_row(log, &mut conversion, Some(MAX_SKIPPED), since_ms) {
            // The topic was deleted meanwhile.
            Ok(None) | Err(TaskError::Incomparable(_)) => {}
            Ok(Some(newest)) => target.preview(&newest),
            Err(error) => return Err(error),
        }
    }
    Ok(())
}
