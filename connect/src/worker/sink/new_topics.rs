//! The topics from which a sink task has had no record: missing ones are reported, and unread ones previewed.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_client::retention::LogInspector;
use tidemill_client::retention::TopicLog;

use super::checkpoint::SinkCheckpoints;
use super::delivery::Delivery;
use super::rules;
use crate::transforms::names;
use crate::worker::conversion::Conversion;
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
    delivery: &Delivery,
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

/// Shows the sink the newest row of each topic that it is about to read for the first time.
pub(super) fn preview_topics(
    job: &TaskJob,
    delivery: &mut Delivery,
    unread: &[&TopicLog],
) -> Result<(), TaskError> {
    let calls = Arc::clone(&delivery.calls);
    let Some(target) = delivery.task.target().filter(|target| target.wants_previews()) else {
        return Ok(());
    };
    if unread.is_empty() {
        return Ok(());
    }
    let scan = TopicScan::new(job, move || calls.is_stopped())?;
    let mut conversion = Conversion::new(job)?;
    for log in unread {
        match scan.newest_row(log, &mut conversion, Some(MAX_SKIPPED)) {
            // The topic was deleted meanwhile.
            Ok(None) | Err(TaskError::Incomparable(_)) => {}
            Ok(Some(newest)) => target.preview(&newest),
            Err(error) => return Err(error),
        }
    }
    Ok(())
}
