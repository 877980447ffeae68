//! Tells a new query from one that has lost its offsets or an internal topic.
//!
//! Streams restores lost offsets from their backup topic. A query has none if it has not run since an earlier release.

use std::collections::BTreeSet;
use std::time::Duration;

use tidemill_client::{AdminError, BlockingAdmin, ErrorCode};
use tidemill_environment::{Clock, SystemClock};
use tidemill_streams::{OFFSET_BACKUP_KEY, StreamsConfig, offset_backup_topic};

use super::topic_offsets::{ends, has_members, internal_topics, missing_topics};
use crate::engine::StartedQuery;

/// The lowest `offsets.retention.minutes`. No offset of a younger query has expired.
const MIN_OFFSET_RETENTION: Duration = Duration::from_secs(60);

/// What a query lacks to continue where it stopped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum HistoryLoss {
    /// It has written nothing, but starts at the end of a stream long after it was created.
    StartOffsets,
    /// It has state or output, but no offsets.
    Offsets,
    InternalTopic(String),
}

impl HistoryLoss {
    pub(super) fn cause(&self) -> String {
        const EXPIRY: &str = "they expire after the broker's offsets.retention.minutes";
        match self {
            Self::StartOffsets => {
                format!(
                    "the result may lack earlier records, because the query had no committed offsets; {EXPIRY}"
                )
            }
            Self::Offsets => format!(
                "the result may lack records or include some twice, because the query had no committed offsets; {EXPIRY}"
            ),
            Self::InternalTopic(topic) => {
                format!("the query has lost state, because its topic {topic} was deleted")
            }
        }
    }
}

/// What the cluster knows about a query that is about to start.
pub(super) struct QueryHistory<'a> {
    admin: &'a BlockingAdmin,
    application_id: &'a str,
    started: &'a StartedQuery,
    has_group_offsets: bool,
    /// Whether a task has committed one of the group's offsets. Other offsets have no metadata.
    has_task_offsets: bool,
    /// Whether the backup has records; `None` if there is no backup.
    has_backup_records: Option<bool>,
}

impl<'a> QueryHistory<'a> {
    pub(super) fn read(
        admin: &'a BlockingAdmin,
        streams: &'a StreamsConfig,
        started: &'a StartedQuery,
    ) -> Result<Self, AdminError> {
        let application_id = &streams.application_id;
        let offsets = admin.list_group_offsets(application_id, None)?;
        let setting = streams.client_properties.get(OFFSET_BACKUP_KEY);
        let has_backup_records = match setting {
            Some(value) if value.trim().eq_ignore_ascii_case("true") => {
                has_records(admin, &offset_backup_topic(application_id))?
            }
            _ => None,
        };
        Ok(Self {
            admin,
            application_id,
            started,
            has_group_offsets: !offsets.is_empty(),
            has_task_offsets: offsets.values().any(|offset| !offset.metadata.is_empty()),
            has_backup_records,
        })
    }

    /// Returns whether the group or the backup has offsets.
    pub(super) fn has_offsets(&self) -> bool {
        self.has_group_offsets || self.has_backup_records == Some(true)
    }

    /// Returns what the query has lost. It needs the `internal` topics, and starts at the end of the `skipped` ones.
    pub(super) fn find_loss(
        &self,
        internal: &BTreeSet<String>,
        skipped: &[&str],
    ) -> Result<Option<HistoryLoss>, AdminError> {
        if self.has_offsets() {
            // The topology of an earlier release may have had fewer topics.
            let had_topics = self.has_backup_records == Some(true)
                || (self.has_task_offsets && !self.is_of_earlier_release());
            let missing = if had_topics { missing_topics(self.admin, internal)? } else { BTreeSet::new() };
            return Ok(missing.into_iter().next().map(HistoryLoss::InternalTopic));
        }
        // A server that already runs the query may not have reached its first commit.
        if has_members(self.admin, self.application_id)? {
            return Ok(None);
        }
        // An empty backup shows that the query has never committed, unless servers of an earlier release had its tasks.
        let may_have_committed =
            self.has_backup_records.is_none() || (self.is_old() && self.is_of_earlier_release());
        if may_have_committed && self.has_written()? {
            return Ok(Some(HistoryLoss::Offsets));
        }
        Ok((self.is_old() && any_has_records(self.admin, skipped)?).then_some(HistoryLoss::StartOffsets))
    }

    fn is_of_earlier_release(&self) -> bool {
        self.started.origin.topic_ids.is_empty()
    }

    /// Returns whether offsets of the query can have expired. A headless server does not know when it was created.
    fn is_old(&self) -> bool {
        let created_ms = self.started.origin.time_ms;
        let age_ms = u64::try_from(SystemClock::new().now().wall_ms - created_ms).unwrap_or(0);
        created_ms > 0 && Duration::from_millis(age_ms) >= MIN_OFFSET_RETENTION
    }

    /// Returns whether the query has input, and state or output. The sink of a new query may have other writers.
    fn has_written(&self) -> Result<bool, AdminError> {
        let query = &self.started.query;
        let mut written = internal_topics(self.admin, self.application_id)?;
        if self.is_old() && !self.started.only_materializes {
            written.push(query.sink.topic.name.clone());
        }
        let written: Vec<&str> = written.iter().map(|topic| &**topic).collect();
        Ok(any_has_records(self.admin, &written)? && any_has_records(self.admin, &query.plan.topics())?)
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
