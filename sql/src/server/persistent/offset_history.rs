//! Tells a new query from one whose consumer group has lost its offsets.
//!
//! Streams restores lost offsets from their backup topic. A query has none if it has not run since an earlier release.

use std::time::Duration;

use tidemill_client::{AdminError, BlockingAdmin, ErrorCode};
use tidemill_environment::{Clock, SystemClock};
use tidemill_streams::{OFFSET_BACKUP_KEY, StreamsConfig, offset_backup_topic};

use super::topic_offsets::{ends, has_members, internal_topics};
use crate::engine::StartedQuery;

/// The lowest `offsets.retention.minutes`. No offset of a younger query has expired.
const MIN_OFFSET_RETENTION: Duration = Duration::from_secs(60);

/// What is known about the offsets of a query that is about to start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OffsetHistory {
    /// The group or the backup has offsets.
    Committed,
    /// The backup exists and is empty.
    Uncommitted,
    /// There is no backup: the query is new, or has lost its offsets.
    Unknown,
}

impl OffsetHistory {
    pub(super) fn of(admin: &BlockingAdmin, streams: &StreamsConfig) -> Result<Self, AdminError> {
        let application_id = &streams.application_id;
        if !admin.list_group_offsets(application_id, None)?.is_empty() {
            return Ok(Self::Committed);
        }
        let setting = streams.client_properties.get(OFFSET_BACKUP_KEY);
        if !setting.is_some_and(|value| value.trim().eq_ignore_ascii_case("true")) {
            return Ok(Self::Unknown);
        }
        Ok(match has_records(admin, &offset_backup_topic(application_id))? {
            Some(true) => Self::Committed,
            Some(false) => Self::Uncommitted,
            None => Self::Unknown,
        })
    }

    /// Returns whether a query may skip or repeat records. It starts at the end of the `skipped` topics.
    pub(super) fn may_have_lost_position(
        self,
        admin: &BlockingAdmin,
        application_id: &str,
        started: &StartedQuery,
        skipped: &[&str],
    ) -> Result<bool, AdminError> {
        // A server that already runs the query may not have reached its first commit.
        if self == Self::Committed || has_members(admin, application_id)? {
            return Ok(false);
        }
        // A headless server does not know when a query was created.
        let created_ms = started.origin.time_ms;
        let age =
            Duration::from_millis(u64::try_from(SystemClock::new().now().wall_ms - created_ms).unwrap_or(0));
        let is_old = created_ms > 0 && age >= MIN_OFFSET_RETENTION;
        if is_old && any_has_records(admin, skipped)? {
            return Ok(true);
        }
        // During an upgrade, the servers of the earlier release may have had all tasks of its queries.
        let is_of_earlier_release = is_old && started.origin.topic_ids.is_empty();
        if self == Self::Uncommitted && !is_of_earlier_release {
            return Ok(false);
        }
        let mut written = internal_topics(admin, application_id)?;
        if is_old && !started.only_materializes {
            written.push(started.query.sink.topic.name.clone());
        }
        let written: Vec<&str> = written.iter().map(|topic| &**topic).collect();
        Ok(any_has_records(admin, &written)? && any_has_records(admin, &started.query.plan.topics())?)
    }
}

fn any_has_records(admin: &BlockingAdmin, topics: &[&str]) -> Result<bool, AdminError> {
    for topic in topics {
        if has_records(admin, topic)? == Some(true) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns whether a topic has ever had a record; `None` if it does not exist, or the server may not see it.
fn has_records(admin: &BlockingAdmin, topic: &str) -> Result<Option<bool>, AdminError> {
    match ends(admin, &[topic]) {
        Ok(ends) => Ok(Some(ends.values().any(|end| *end > 0))),
        Err(error) => match error.code() {
            Some(ErrorCode::UnknownTopicOrPartition | ErrorCode::TopicAuthorizationFailed) => Ok(None),
            _ => Err(error),
        },
    }
}
