//! Tells a new query from one that has lost its offsets or an internal topic.
//!
//! Streams restores lost offsets from their backup topic. A query has none if it has not run since an earlier release.

use std::collections::BTreeSet;

use tidemill_client::{AdminError, BlockingAdmin};
use tidemill_environment::{Clock, SystemClock};
use tidemill_streams::{OFFSET_BACKUP_KEY, StreamsConfig, offset_backup_topic};

use super::running_query::Host;
use super::topic_offsets::{TopicIds, ends, has_members, internal_topics, is_absent, topic_ids};
use crate::engine::{STORE, StartedQuery};

/// The lowest `offsets.retention.minutes`. No offset of a younger query has expired.
const MIN_OFFSET_RETENTION_MS: i64 = 60_000;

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
                format!("the query has lost state, because its topic {topic} is missing or was created again")
            }
        }
    }
}

/// What the cluster knows about a query that is about to start.
pub(super) struct QueryHistory<'a> {
    admin: &'a BlockingAdmin,
    application_id: &'a str,
    started: &'a StartedQuery,
    /// Whether the query is old enough for its offsets to have expired.
    is_old: bool,
    has_group_offsets: bool,
    /// Whether a task has committed one of the group's offsets. Other offsets have no metadata.
    has_task_offsets: bool,
    /// Whether the backup has records; `None` if there is no backup.
    has_backup_records: Option<bool>,
}

impl<'a> QueryHistory<'a> {
    pub(super) fn read(
        host: &Host<'a>,
        streams: &'a StreamsConfig,
        started: &'a StartedQuery,
    ) -> Result<Self, AdminError> {
        let admin = host.admin;
        let application_id = &streams.application_id;
        let offsets = admin.list_group_offsets(application_id, None)?;
        let setting = streams.client_properties.get(OFFSET_BACKUP_KEY);
        let has_backup_records = match setting {
            Some(value) if value.trim().eq_ignore_ascii_case("true") => {
                has_records(admin, &offset_backup_topic(application_id))?
            }
            _ => None,
        };
        // A headless server does not know when a query was created.
        let is_old = host.config.queries_file.is_none()
            && SystemClock::new().now().wall_ms - started.origin.time_ms >= MIN_OFFSET_RETENTION_MS;
        Ok(Self {
            admin,
            application_id,
            started,
            is_old,
            has_group_offsets: !offsets.is_empty(),
            has_task_offsets: offsets.values().any(|offset| !offset.metadata.is_empty()),
            has_backup_records,
        })
    }

    /// Returns whether the group or the backup has offsets.
    pub(super) fn has_offsets(&self) -> bool {
        self.has_group_offsets || self.has_backup_records == Some(true)
    }

    /// Returns one of the `needed` internal topics that a query with offsets has lost. This server has last run it with the
    /// `known` ones.
    pub(super) fn find_lost_topic(
        &self,
        needed: &BTreeSet<String>,
        known: &TopicIds,
    ) -> Result<Option<HistoryLoss>, AdminError> {
        let has_run_on_this_release =
            self.has_backup_records == Some(true) || (self.has_task_offsets && !self.is_of_earlier_release());
        // The topology of an earlier release may have had fewer topics, but a view has always stored its result.
        let result_topic = format!("{}-{STORE}-changelog", self.application_id);
        let is_view = self.started.query.sink.is_view();
        let has_existed = |topic: &String| has_run_on_this_release || (is_view && *topic == result_topic);
        let current = topic_ids(self.admin, needed)?;
        let is_lost = |topic: &&String| match known.get(*topic) {
            Some(id) => current.get(*topic) != Some(id),
            None => has_existed(topic) && !current.contains_key(*topic),
        };
        Ok(needed.iter().find(is_lost).cloned().map(HistoryLoss::InternalTopic))
    }

    /// Returns what a query without offsets has lost. Its `sources` are the topics that were not recreated, and it starts at
    /// the end of the `skipped` ones.
    pub(super) fn find_lost_offsets(
        &self,
        sources: &[&str],
        skipped: &[&str],
    ) -> Result<Option<HistoryLoss>, AdminError> {
        // A server that already runs the query may not have reached its first commit.
        if has_members(self.admin, self.application_id)? {
            return Ok(None);
        }
        // An empty backup shows that the query has never committed, unless servers of an earlier release had its tasks.
        let may_have_committed =
            self.has_backup_records.is_none() || (self.is_old && self.is_of_earlier_release());
        if may_have_committed && self.has_written()? && any_has_records(self.admin, sources)? {
            return Ok(Some(HistoryLoss::Offsets));
        }
        Ok((self.is_old && any_has_records(self.admin, skipped)?).then_some(HistoryLoss::StartOffsets))
    }

    fn is_of_earlier_release(&self) -> bool {
        self.started.origin.topic_ids.is_empty()
    }

    /// Returns whether the query has state or output.
    ///
    /// A young query may have crashed before its first commit, or share its sink, so only its changelogs count.
    fn has_written(&self) -> Result<bool, AdminError> {
        let mut written = internal_topics(self.admin, self.application_id)?;
        written.retain(|topic| self.is_old || topic.ends_with("-changelog"));
        if self.is_old && !self.started.only_materializes {
            written.push(self.started.query.sink.topic.name.clone());
        }
        let written: Vec<&str> = written.iter().map(|topic| &**topic).collect();
        any_has_records(self.admin, &written)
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
        Err(error) if is_absent(&error) => Ok(None),
        Err(error) => Err(error),
    }
}
