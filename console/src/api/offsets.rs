//! Lists the offsets of partitions. An offline or forbidden partition is left out, so that it cannot fail a whole page.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_client::{Admin, OffsetSpec, TopicMetadata, TopicPartition};

use crate::error::ApiResult;

pub(crate) type Offsets = BTreeMap<TopicPartition, i64>;

/// Returns the partitions that have a leader.
pub(crate) fn online<'a>(topics: impl IntoIterator<Item = &'a TopicMetadata>) -> Vec<TopicPartition> {
    let of_topic = |topic: &'a TopicMetadata| {
        let led = topic.partitions.iter().filter(|partition| partition.leader.is_some());
        led.map(|partition| TopicPartition::new(Arc::clone(&topic.name), partition.partition))
    };
    topics.into_iter().flat_map(of_topic).collect()
}

pub(crate) async fn list(
    admin: &Admin,
    partitions: &[TopicPartition],
    spec: OffsetSpec,
) -> ApiResult<Offsets> {
    if partitions.is_empty() {
        return Ok(Offsets::new());
    }
    let found =
        admin.list_offsets(&partitions.iter().map(|partition| (partition.clone(), spec)).collect()).await?;
    Ok(found.into_iter().filter_map(|(partition, found)| Some((partition, found.ok()??.offset))).collect())
}

/// Returns the log start offsets and the high watermarks.
pub(crate) async fn bounds(admin: &Admin, partitions: &[TopicPartition]) -> ApiResult<(Offsets, Offsets)> {
    Ok((
        list(admin, partitions, OffsetSpec::Earliest).await?,
        list(admin, partitions, OffsetSpec::Latest).await?,
    ))
}
