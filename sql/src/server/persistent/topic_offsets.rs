//! Admin requests for the offsets and the internal topics of queries.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemill_client::{AdminError, BlockingAdmin, ErrorCode, OffsetAndMetadata, OffsetSpec, TopicPartition};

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

/// Returns the ids of those of `topics` that exist, and that the server may see.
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
            Err(error) if is_absent(&error) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(ids)
}

/// Returns whether an error says that a topic does not exist, or that the server may not see it.
pub(super) fn is_absent(error: &AdminError) -> bool {
    matches!(error.code(), Some(ErrorCode::UnknownTopicOrPartition | ErrorCode::TopicAuthorizationFailed))
}

/// Returns whether a consumer group exists and has members.
pub(super) fn has_members(admin: &BlockingAdmin, group: &str) -> Result<bool, AdminError> {
    match admin.describe_groups(&[group])?.pop() {
        Some((_, Err(error))) if error.code() != Some(ErrorCode::GroupIdNotFound) => Err(error),
        Some((_, Ok(described))) => Ok(!described.members.is_empty()),
        _ => Ok(false),
    }
}

/// Returns the end offsets of all partitions of these topics.
pub(crate) fn ends(
    admin: &BlockingAdmin,
    topics: &[&str],
) -> Result<BTreeMap<TopicPartition, i64>, AdminError> {
    offsets(admin, topics, OffsetSpec::Latest)
}

/// Lists the offsets of all partitions of these topics.
pub(crate) fn offsets(
    admin: &BlockingAdmin,
    topics: &[&str],
    spec: OffsetSpec,
) -> Result<BTreeMap<TopicPartition, i64>, AdminError> {
    // A query may read a topic twice.
    let topics: BTreeSet<&str> = topics.iter().copied().collect();
    let mut wanted = BTreeMap::new();
    for (name, topic) in admin.describe_topics(&topics.into_iter().collect::<Vec<_>>())? {
        let partitions = topic?.partitions;
        wanted.extend(
            partitions.iter().map(|found| (TopicPartition::new(name.as_str(), found.partition), spec)),
        );
    }
    let mut offsets = BTreeMap::new();
    for (partition, offset) in admin.list_offsets(&wanted)? {
        offsets.insert(partition, offset?.map_or(0, |offset| offset.offset));
    }
    Ok(offsets)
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
