//! Admin requests for the offsets and the internal topics of queries.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_client::{AdminError, BlockingAdmin, ErrorCode, OffsetAndMetadata, OffsetSpec, TopicPartition};
use tidemill_streams::offset_backup_topic;

use super::unread::Ranges;

/// Commits the current end offsets of the topics for a group that has no offsets yet.
pub(crate) fn skip_to_end(admin: &BlockingAdmin, group: &str, topics: &[&str]) -> Result<(), AdminError> {
    // Another server may have just done so.
    if !admin.list_group_offsets(group, None)?.is_empty() {
        return Ok(());
    }
    let ends = ends(admin, topics)?.into_iter();
    let ends: BTreeMap<_, _> =
        ends.map(|(partition, end)| (partition, OffsetAndMetadata::new(end))).collect();
    for (_, altered) in admin.alter_group_offsets(group, &ends)? {
        altered?;
    }
    Ok(())
}

/// The id of each topic, by name.
pub(super) type TopicIds = BTreeMap<String, String>;

/// Returns the ids of those of `topics` that exist.
pub(super) fn topic_ids<'a>(
    admin: &BlockingAdmin,
    topics: impl IntoIterator<Item = &'a String>,
) -> Result<TopicIds, AdminError> {
    let topics: Vec<&str> = topics.into_iter().map(String::as_str).collect();
    let mut ids = TopicIds::new();
    if topics.is_empty() {
        return Ok(ids);
    }
    for (name, described) in admin.describe_topics(&topics)? {
        match described {
            Ok(topic) => drop(ids.insert(name, topic.id.to_string())),
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
            Err(error) if is_hidden_backup(&name, &error) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(ids)
}

/// Returns whether `topic` is a backup of offsets that the server may not see. Its query runs without one.
pub(super) fn is_hidden_backup(topic: &str, error: &AdminError) -> bool {
    error.code() == Some(ErrorCode::TopicAuthorizationFailed) && topic.ends_with(&offset_backup_topic(""))
}

/// Returns the end offsets of all partitions of these topics.
pub(crate) fn ends(
    admin: &BlockingAdmin,
    topics: &[&str],
) -> Result<BTreeMap<TopicPartition, i64>, AdminError> {
    admin.topic_offsets(topics, OffsetSpec::Latest)
}

/// Like [`ranges`], but omits a topic that is deleted meanwhile, as the
/// internal topics of a replaced query can be at any time.
pub(crate) fn existing_ranges(admin: &BlockingAdmin, topics: &[&str]) -> Result<Ranges, AdminError> {
    match ranges(admin, topics) {
        Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
        outcome => return outcome,
    }
    let mut found = Ranges::new();
    if topics.len() > 1 {
        for topic in topics {
            found.extend(existing_ranges(admin, &[topic])?);
        }
    }
    Ok(found)
}

/// Returns the offsets that each partition of these topics holds.
pub(crate) fn ranges(admin: &BlockingAdmin, topics: &[&str]) -> Result<Ranges, AdminError> {
    let starts = admin.topic_offsets(topics, OffsetSpec::Earliest)?;
    let mut ranges = Ranges::new();
    for (partition, end) in ends(admin, topics)? {
        let start = starts.get(&partition).copied().unwrap_or(0);
        ranges.insert(partition, start..end);
    }
    Ok(ranges)
}

/// Returns the internal topics of an application.
pub(crate) fn internal_topics(
    admin: &BlockingAdmin,
    application_id: &str,
) -> Result<Vec<Arc<str>>, AdminError> {
    let prefix = format!("{application_id}-");
    let is_own = |name: &str| {
        name.starts_with(&prefix)
            && ["-changelog", "-repartition", "-topic"].iter().any(|end| name.ends_with(end))
    };
    let topics = admin.list_topics()?.into_iter().map(|topic| topic.name);
    Ok(topics.filter(|name| is_own(name)).collect())
}
