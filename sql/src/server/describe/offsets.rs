//! Consumer group offsets for `DESCRIBE .. EXTENDED`, and consumer counts for `SHOW TOPICS EXTENDED`.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use tidemill_client::{AdminError, BlockingAdmin, TopicPartition};

use crate::responses::{GroupOffsets, PartitionOffsets, TopicOffsets};
use crate::server::persistent::topic_offsets::existing_ranges;

/// Returns a group's committed offsets together with the start and end offsets of their partitions.
pub(super) fn summary(admin: &BlockingAdmin, group: &str) -> Result<GroupOffsets, AdminError> {
    let committed = admin.list_group_offsets(group, None)?;
    let topics: BTreeSet<&str> = committed.keys().map(|partition| &*partition.topic).collect();
    let topics: Vec<&str> = topics.into_iter().collect();
    if topics.is_empty() {
        return Ok(GroupOffsets { group_id: group.to_owned(), topic_summaries: Vec::new() });
    }
    let ranges = existing_ranges(admin, &topics)?;
    let partition = |(partition, range): (&TopicPartition, &Range<i64>)| PartitionOffsets {
        partition: partition.partition,
        log_start_offset: Some(range.start),
        log_end_offset: range.end,
        consumer_offset: committed.get(partition).map_or(0, |committed| committed.offset),
    };
    let topic = |topic: &&str| {
        let own = ranges.iter().filter(|(partition, _)| &*partition.topic == *topic);
        TopicOffsets { kafka_topic: (*topic).to_owned(), offsets: own.map(&partition).collect() }
    };
    Ok(GroupOffsets { group_id: group.to_owned(), topic_summaries: topics.iter().map(topic).collect() })
}

/// The consumers of a topic.
#[derive(Debug, Default)]
pub(crate) struct TopicConsumers {
    /// The number of assigned partitions, summed over all groups.
    pub(super) consumers: usize,
    pub(super) groups: BTreeSet<String>,
}

/// Returns the consumers of each topic.
pub(crate) fn readers(admin: &BlockingAdmin) -> Result<BTreeMap<Arc<str>, TopicConsumers>, AdminError> {
    let groups = admin.list_groups()?;
    let groups: Vec<&str> = groups.iter().map(|group| &*group.group_id).collect();
    let mut readers: BTreeMap<Arc<str>, TopicConsumers> = BTreeMap::new();
    if groups.is_empty() {
        return Ok(readers);
    }
    // Skips groups that have been deleted since they were listed.
    let groups = admin.describe_groups(&groups)?.into_iter().filter_map(|(_, group)| group.ok());
    for group in groups {
        for partition in group.members.iter().flat_map(|member| &member.assignment) {
            let reader = readers.entry(Arc::clone(&partition.topic)).or_default();
            reader.consumers += 1;
            reader.groups.insert(group.group_id.clone());
        }
    }
    Ok(readers)
}
