//! Creates and deletes the topics of a row.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use tidemill_client::{
    Admin, AdminConfig, BlockingAdmin, NewTopic, OffsetSpec, PartitionMetadata, TopicPartition,
};

use crate::clock;
use crate::peers::Peer;

/// The partitions of every topic in an application row.
pub(crate) const PARTITIONS: u32 = 4;
/// Time limit for the removal of a deleted topic's segments.
const DELETED: Duration = Duration::from_secs(30);

pub(crate) fn admin(peer: &Peer) -> anyhow::Result<BlockingAdmin> {
    Ok(Admin::connect(AdminConfig::new(&peer.address()))?.blocking())
}

pub(crate) fn create_topic(peer: &Peer, topic: &str, partitions: u32) -> anyhow::Result<()> {
    create(peer, NewTopic::new(topic, i32::try_from(partitions)?))
}

/// Creates a topic with custom configuration.
pub(crate) fn create(peer: &Peer, topic: NewTopic) -> anyhow::Result<()> {
    for (name, result) in admin(peer)?.create_topics(vec![topic])? {
        result.with_context(|| format!("cannot create topic {name}"))?;
    }
    Ok(())
}

/// Deletes a topic and waits until its segments are removed, freeing disk and page cache for the next run.
pub(crate) fn delete_topic(peer: &Peer, topic: &str) -> anyhow::Result<()> {
    delete_topic_from(std::slice::from_ref(peer), topic)
}

/// As [`delete_topic`], for the nodes of a cluster.
pub(crate) fn delete_topic_from(nodes: &[Peer], topic: &str) -> anyhow::Result<()> {
    for (name, result) in admin(nodes.first().context("a cluster has nodes")?)?.delete_topics(&[topic])? {
        result.with_context(|| format!("cannot delete topic {name}"))?;
    }
    for dir in nodes.iter().map(Peer::data_dir) {
        clock::until(DELETED, Duration::from_millis(10), || {
            let left = folders(&dir)?.into_iter().any(|name| name.starts_with(&format!("{topic}-")));
            Ok((!left).then_some(()))
        })
        .with_context(|| format!("segments of {topic} stay in {}", dir.display()))?;
    }
    Ok(())
}

/// Returns the sum of a topic's high watermarks.
pub(crate) fn record_count(admin: &BlockingAdmin, topic: &str) -> anyhow::Result<u64> {
    let latest = |one: PartitionMetadata| (TopicPartition::new(topic, one.partition), OffsetSpec::Latest);
    let (_, described) = admin.describe_topics(&[topic])?.pop().context("one description")?;
    let ends = admin.list_offsets(&described?.partitions.into_iter().map(latest).collect())?;
    ends.into_iter().map(|(_, end)| Ok(u64::try_from(end?.context("a partition has an end")?.offset)?)).sum()
}

fn folders(dir: &Path) -> anyhow::Result<BTreeSet<String>> {
    let entries = std::fs::read_dir(dir)?;
    Ok(entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok()).collect())
}
