//! Tells a new query from one that has lost its offsets or an internal topic.
//!
//! Streams restores lost offsets from their backup topic. A query has none if it has not run since an earlier release.

use std::collections::BTreeSet;

use tidemill_client::{AdminError, BlockingAdmin};
use tidemill_environment::{Clock, SystemClock};
use tidemill_sql_ksql::engine::{QueryError, STORE};
use tidemill_streams::{
    BackupMismatch, OFFSET_BACKUP_KEY, StreamsConfig, check_offset_backup, offset_backup_topic,
};

use super::running_query::QueryHost;
use super::topic_offsets::{TopicIds, internal_topics, is_hidden_backup, topic_ids};
use crate::session::StartedQuery;

/// The lowest `offsets.retention.minutes`. No offset of a younger query has expired.
const MIN_OFFSET_RETENTION_MS: i64 = 60_000;

/// The committed offsets or the internal topic that a query lacks to continue where it stopped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum HistoryLoss {
    /// It has written nothing, but starts at the end of a stream long after it was created.
    StartOffsets,
    /// It has state or output, but no offsets.
    Offsets,
    InternalTopic(String),
    /// It has output, but this changelog of its result is empty. Other writers of the sink would explain that too.
    EmptyResult(String),
    /// Its state does not fit the backup of its offsets.
    Backup(BackupMismatch),
}

impl HistoryLoss {
    /// Returns whether the result is known to be wrong if the query continues.
    pub(super) fn is_certain(&self) -> bool {
        !matches!(self, Self::StartOffsets | Self::EmptyResult(_))
    }

    pub(super) fn cause(&self) -> String {
        const EXPIRY: &str = "they expire after the broker's offsets.retention.minutes";
        match self {
            Self::StartOffsets => {
                format!(
                    "the result may lack earlier records, because the query had no committed offsets; {EXPIRY}"
                )
            }
            Self::Offsets => format!(
                "the result may lack records or include some more than once, because the query had no committed offsets; {EXPIRY}"
            ),
            Self::InternalTopic(topic) => {
                format!("the query has lost state, because its topic {topic} is missing or was created again")
            }
            Self::EmptyResult(topic) => {
                format!(
                    "the query may have lost state, because its result has rows and its topic {topic} has none"
                )
            }
            Self::Backup(mismatch) => mismatch.to_string(),
        }
    }
}

/// The committed offsets and the internal topics of a query that is about to start.
pub(super) struct QueryHistory<'a> {
    admin: &'a BlockingAdmin,
    streams: &'a StreamsConfig,
    started: &'a StartedQuery,
    /// Whether the query is old enough for its offsets to have expired.
    is_old: bool,
    is_headless: bool,
    has_group_offsets: bool,
    /// Whether a task has committed one of the group's offsets. Other offsets have no metadata.
    has_task_offsets: bool,
    /// Whether the backup has records; `None` if there is no backup.
    has_backup_records: Option<bool>,
}

impl<'a> QueryHistory<'a> {
    pub(super) fn read(
        host: &QueryHost<'a>,
        streams: &'a StreamsConfig,
        started: &'a StartedQuery,
    ) -> Result<Self, AdminError> {
        let admin = host.admin;
        let application_id = &streams.application_id;
        let offsets = admin.list_group_offsets(application_id, None)?;
        let setting = streams.client_properties.get(OFFSET_BACKUP_KEY);
        let has_backup_records = match setting {
            Some(value) if value.trim().eq_ignore_ascii_case("true") => {
                let backup = offset_backup_topic(application_id);
                match admin.has_had_records(&backup) {
                    Err(error) if is_hidden_backup(&backup, &error) => None,
                    found => found?,
                }
            }
            _ => None,
        };
        // A headless server does not know when a query was created.
        let is_old = !host.config.is_headless()
            && SystemClock::new().now().wall_ms - started.origin.time_ms >= MIN_OFFSET_RETENTION_MS;
        Ok(Self {
            admin,
            streams,
            started,
            is_old,
            is_headless: host.config.is_headless(),
            has_group_offsets: !offsets.is_empty(),
            has_task_offsets: offsets.values().any(|offset| !offset.metadata.is_empty()),
            has_backup_records,
        })
    }

    /// Returns whether the group or the backup has offsets.
    pub(super) fn has_offsets(&self) -> bool {
        self.has_group_offsets || self.has_backup_records == Some(true)
    }

    /// Returns what a query with offsets has lost. It needs the `internal` topics, and this server has last run it with
    /// the `known` ones.
    pub(super) fn find_lost_state(
        &self,
        internal: &BTreeSet<String>,
        known: &TopicIds,
    ) -> Result<Option<HistoryLoss>, QueryError> {
        if let Some(topic) = self.find_lost_topic(internal, known)? {
            return Ok(Some(HistoryLoss::InternalTopic(topic)));
        }
        if self.has_backup_records != Some(true) {
            return Ok(self.find_empty_result(internal)?);
        }
        Ok(match check_offset_backup(self.admin, self.streams, internal)? {
            Some(BackupMismatch::LostTopic(topic)) => Some(HistoryLoss::InternalTopic(topic)),
            Some(BackupMismatch::NewerChangelog(_)) if self.may_read_again() => None,
            mismatch => mismatch.map(HistoryLoss::Backup),
        })
    }

    fn find_lost_topic(
        &self,
        needed: &BTreeSet<String>,
        known: &TopicIds,
    ) -> Result<Option<String>, AdminError> {
        let has_backup = self.has_backup_records == Some(true);
        // Every release gives a query the same internal topics, and creates them before a task commits.
        let has_run = has_backup || self.has_task_offsets;
        let result_topic = self.result_topic();
        let is_view = self.started.query.sink.is_view();
        // A replaced query may need a new changelog, so `check_offset_backup` decides whether one has existed. An edited
        // file is not checked as a replacement is, and its new changelog would lack the earlier records.
        let is_left_to_backup =
            |topic: &String| has_backup && !self.is_headless && topic.ends_with("-changelog");
        let has_existed =
            |topic: &String| (has_run && !is_left_to_backup(topic)) || (is_view && *topic == result_topic);
        let current = topic_ids(self.admin, needed)?;
        let is_lost = |topic: &&String| match known.get(*topic) {
            Some(id) => current.get(*topic) != Some(id),
            None => has_existed(topic) && !current.contains_key(*topic),
        };
        Ok(needed.iter().find(is_lost).cloned())
    }

    /// Without a backup, only the output of a query shows that its changelog had records before it was created again.
    fn find_empty_result(&self, internal: &BTreeSet<String>) -> Result<Option<HistoryLoss>, AdminError> {
        let result_topic = self.result_topic();
        let is_empty = self.has_task_offsets
            && internal.contains(&result_topic)
            && !self.admin.any_has_had_records([&result_topic])?
            && self.admin.any_has_had_records([&self.started.query.sink.topic.name])?;
        Ok(is_empty.then_some(HistoryLoss::EmptyResult(result_topic)))
    }

    /// Returns the name of the changelog in which a table or a view stores its result.
    fn result_topic(&self) -> String {
        format!("{}-{STORE}-changelog", self.streams.application_id)
    }

    /// Returns what a query without offsets has lost. Its `sources` are the topics that were not recreated, and it starts at
    /// the end of the `skipped` ones.
    pub(super) fn find_lost_offsets(
        &self,
        sources: &[&str],
        skipped: &[&str],
    ) -> Result<Option<HistoryLoss>, AdminError> {
        // A server that already runs the query may not have reached its first commit.
        if self.admin.has_members(&self.streams.application_id)? {
            return Ok(None);
        }
        // An empty backup shows that the query has never committed, unless servers of an earlier release had its tasks.
        let may_have_committed =
            self.has_backup_records.is_none() || (self.is_old && self.is_of_earlier_release());
        if may_have_committed && self.has_written()? && self.admin.any_has_had_records(sources)? {
            return Ok(Some(HistoryLoss::Offsets));
        }
        Ok((self.is_old && self.admin.any_has_had_records(skipped)?).then_some(HistoryLoss::StartOffsets))
    }

    /// Returns whether the query only stores the last record of each key, as a source table with a key does.
    fn may_read_again(&self) -> bool {
        self.started.only_materializes && !self.started.query.sink.is_keyless()
    }

    fn is_of_earlier_release(&self) -> bool {
        self.started.origin.topic_ids.is_empty()
    }

    /// Returns whether the query has state or output.
    ///
    /// A young query may have crashed before its first commit, or share its sink, so only its changelogs count.
    fn has_written(&self) -> Result<bool, AdminError> {
        let mut written = internal_topics(self.admin, &self.streams.application_id)?;
        written.retain(|topic| self.is_old || topic.ends_with("-changelog"));
        if self.is_old && !self.started.only_materializes {
            written.push(self.started.query.sink.topic.name.clone());
        }
        self.admin.any_has_had_records(written)
    }
}
