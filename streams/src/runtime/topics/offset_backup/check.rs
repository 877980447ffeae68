//! Compares the backup of an application's offsets with its internal topics, before the application starts.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::ControlFlow;
use std::sync::Arc;

use tidemill_client::{BlockingAdmin, ConsumerConfig, IsolationLevel, OffsetSpec};

use super::saved::SavedOffsets;
use super::{OFFSET_BACKUP_KEY, offset_backup_topic, topic_ids};
use crate::runtime::config::StreamsConfig;
use crate::runtime::errors::kinds::ThreadError;
use crate::runtime::topics::reading::read_to_end;

/// Why the state of an application does not fit the backup of its offsets.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum BackupMismatch {
    /// An internal topic has had records, and is now missing, shorter, or another topic of the same name.
    LostTopic(String),
    /// The group lacks offsets, and this changelog has changes that are newer than the backup.
    NewerChangelog(String),
}

impl fmt::Display for BackupMismatch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LostTopic(topic) => {
                write!(formatter, "state is lost, because topic {topic} is missing or was created again")
            }
            Self::NewerChangelog(topic) => write!(
                formatter,
                "the result may include some records more than once, because the committed offsets are gone, and their backup is \
                 older than topic {topic}"
            ),
        }
    }
}

/// Returns why an application would compute a wrong result if it started now. Its backup must have records.
///
/// `internal_topics` are [those of its topology](crate::Topology::internal_topics).
///
/// # Errors
/// [`ThreadError`] if a topic or the offsets of the group cannot be read.
pub fn check_offset_backup(
    admin: &BlockingAdmin,
    config: &StreamsConfig,
    internal_topics: &BTreeSet<String>,
) -> Result<Option<BackupMismatch>, ThreadError> {
    let check = BackupCheck { admin, config };
    let group = check.topics_with_offsets()?;
    if group.is_empty() && !internal_topics.iter().any(|topic| is_changelog(topic)) {
        tracing::warn!(
            application = config.application_id,
            "the committed offsets are gone, and the application continues from their backup. It has no state to check \
             the backup against: it repeats the output of any later run without {OFFSET_BACKUP_KEY}. If there was such \
             a run, such as of an earlier release, remove the duplicates from its output"
        );
    }
    if internal_topics.is_empty() {
        return Ok(None);
    }
    let mut changelogs = Vec::new();
    let mut unread_topics = Vec::new();
    for topic in internal_topics {
        if check.is_empty(topic)? {
            continue;
        }
        if is_changelog(topic) {
            changelogs.push(topic.as_str());
        } else if !group.contains(topic.as_str()) {
            unread_topics.push(topic.as_str());
        }
    }
    let may_restore = !changelogs.is_empty() && (group.is_empty() || !unread_topics.is_empty());

    // A restore sees only committed records. An aborted one also proves that a topic has had records, so a start without a
    // restore need not wait for the transaction of a crashed instance.
    let isolation = if may_restore { IsolationLevel::ReadCommitted } else { IsolationLevel::ReadUncommitted };
    let backup = offset_backup_topic(&config.application_id).into();
    let saved = SavedOffsets::read(admin, &check.reader(isolation)?, &backup)?;
    if let Some(topic) = check.find_lost_topic(internal_topics, &saved)? {
        return Ok(Some(BackupMismatch::LostTopic(topic)));
    }

    // Resetting the offsets of an expired group gives only the source topics new ones.
    unread_topics.retain(|topic| !saved.progress_in(topic).is_empty());
    let restores = |group: &BTreeSet<Arc<str>>| {
        group.is_empty() || unread_topics.iter().any(|topic| !group.contains(*topic))
    };
    if !may_restore || !restores(&group) {
        return Ok(None);
    }
    let Some(changelog) = check.find_newer_changelog(&changelogs, &saved)? else { return Ok(None) };
    // An instance that has started in the meantime has committed its offsets before it changed any state.
    Ok(restores(&check.topics_with_offsets()?).then_some(BackupMismatch::NewerChangelog(changelog)))
}

fn is_changelog(internal_topic: &str) -> bool {
    internal_topic.ends_with("-changelog")
}

/// The requests of one check.
struct BackupCheck<'a> {
    admin: &'a BlockingAdmin,
    config: &'a StreamsConfig,
}

impl BackupCheck<'_> {
    fn topics_with_offsets(&self) -> Result<BTreeSet<Arc<str>>, ThreadError> {
        let offsets = self.admin.list_group_offsets(&self.config.application_id, None);
        Ok(offsets.map_err(ThreadError::Changelog)?.into_keys().map(|partition| partition.topic).collect())
    }

    /// Returns whether a topic is missing, or has never had a record.
    fn is_empty(&self, topic: &str) -> Result<bool, ThreadError> {
        Ok(self.admin.has_had_records(topic).map_err(ThreadError::Changelog)? != Some(true))
    }

    /// Returns a topic that lacks records which `saved` has counted. The ends are read after the backup, so a running
    /// instance cannot move the backup past them.
    fn find_lost_topic(
        &self,
        topics: &BTreeSet<String>,
        saved: &SavedOffsets,
    ) -> Result<Option<String>, ThreadError> {
        let ids = topic_ids(self.admin, topics.iter().map(String::as_str)).map_err(ThreadError::Changelog)?;
        for topic in topics {
            let mut progress = saved.progress_in(topic);
            if progress.is_empty() {
                continue;
            }
            // After a reported loss, an idle partition keeps its record of the earlier topic.
            let id = ids.get(topic.as_str());
            progress.retain(|(_, saved)| saved.topic_id.is_none() || saved.topic_id.as_ref() == id);
            if progress.is_empty() || self.is_empty(topic)? {
                return Ok(Some(topic.clone()));
            }
            let ends =
                self.admin.topic_offsets(&[topic], OffsetSpec::Latest).map_err(ThreadError::Changelog)?;
            if progress
                .iter()
                .any(|(partition, saved)| ends.get(partition).is_none_or(|end| *end < saved.offset))
            {
                return Ok(Some(topic.clone()));
            }
        }
        Ok(None)
    }

    fn reader(&self, isolation_level: IsolationLevel) -> Result<ConsumerConfig, ThreadError> {
        let reader = self.config.restore_consumer().map_err(|error| comparison_error(&error))?;
        Ok(ConsumerConfig { isolation_level, ..reader })
    }

    /// Returns a changelog with a committed record after its saved end. Markers and aborted records may always follow.
    fn find_newer_changelog(
        &self,
        changelogs: &[&str],
        saved: &SavedOffsets,
    ) -> Result<Option<String>, ThreadError> {
        let reader = self.reader(IsolationLevel::ReadCommitted)?;
        let ends =
            self.admin.topic_offsets(changelogs, OffsetSpec::Latest).map_err(ThreadError::Changelog)?;
        for partition in ends.keys() {
            let saved_end = saved.get(partition)?.map_or(0, |saved| saved.offset);
            let mut is_newer = false;
            let read = read_to_end(self.admin, &reader, partition, saved_end, |_| {
                is_newer = true;
                ControlFlow::Break(())
            });
            read.map_err(|error| comparison_error(&error))?;
            if is_newer {
                return Ok(Some(partition.topic.to_string()));
            }
        }
        Ok(None)
    }
}

fn comparison_error(reason: &dyn fmt::Display) -> ThreadError {
    ThreadError::Consumer {
        action: "compare the state with the backup of the offsets",
        reason: reason.to_string(),
    }
}
