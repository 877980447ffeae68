//! The offsets and the lag of the groups that this broker coordinates, under the names of kafka_exporter.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use tidemill_http::metrics::{Labels, Registry, gauge};
use tidemill_protocol::messages::offset_fetch::OffsetFetchRequestGroup;

use super::logs::labels;
use crate::broker_state::BrokerState;
use crate::group::api::coordinator::Coordinator as _;
use crate::group::coordinator::GroupRequest;
use crate::group::turn::Reply;
use crate::partition::partition::{PartitionId, Role};
use crate::peer::messages::{PartitionKey, PeerRequest};

struct GroupOffset {
    labels: Labels,
    partition: PartitionKey,
    leader: Option<i32>,
    offset: i64,
}

/// Returns the high watermarks of the partitions that this broker leads.
pub(crate) fn high_watermarks(
    broker: &BrokerState,
    partitions: Vec<PartitionKey>,
) -> Vec<(PartitionKey, i64)> {
    let of_partition = |key: PartitionKey| {
        let partition = broker.partitions.get(PartitionId { topic_id: key.topic.0, index: key.index })?;
        matches!(partition.role(), Role::Leader { .. }).then(|| (key, partition.high_watermark()))
    };
    partitions.into_iter().filter_map(of_partition).collect()
}

/// Asks each leader once. The partitions of a leader that does not respond are missing.
async fn ask_leaders(broker: &BrokerState, committed: &[GroupOffset]) -> BTreeMap<PartitionKey, i64> {
    let mut by_leader = BTreeMap::<i32, BTreeSet<PartitionKey>>::new();
    for one in committed {
        one.leader.map(|leader| by_leader.entry(leader).or_default().insert(one.partition));
    }
    let ask = async |(leader, partitions): (i32, BTreeSet<PartitionKey>)| match Vec::from_iter(partitions) {
        partitions if leader == broker.node_id => high_watermarks(broker, partitions),
        partitions => {
            broker.call_broker(leader, &PeerRequest::HighWatermarks(partitions)).await.unwrap_or_default()
        }
    };
    join_all(by_leader.into_iter().map(ask)).await.into_iter().flatten().collect()
}

async fn committed_by(broker: &BrokerState, group_id: &str) -> Vec<GroupOffset> {
    let group = OffsetFetchRequestGroup {
        group_id: group_id.to_owned(),
        topics: None,
        ..OffsetFetchRequestGroup::default()
    };
    let fetched =
        broker.groups.ask(group_id, GroupRequest::FetchOffsets { group, require_stable: false }).await;
    let (Ok(Reply::OffsetFetch(fetched)), image) = (fetched, broker.metadata.image()) else {
        return Vec::new();
    };
    let offsets =
        fetched.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (&topic.name, one)));
    let known = offsets.filter(|(_, one)| one.committed_offset >= 0).filter_map(|(name, one)| {
        let topic = image.topic(name)?;
        let index = one.partition_index;
        Some(GroupOffset {
            labels: [vec![("consumergroup", group_id.to_owned())], labels(name, index)].concat(),
            partition: PartitionId { topic_id: topic.id, index }.into(),
            leader: topic.partition(index)?.leader,
            offset: one.committed_offset,
        })
    });
    known.collect()
}

pub(crate) async fn collect(broker: &BrokerState, registry: &mut Registry) {
    let mut members = Vec::new();
    let mut committed = Vec::new();
    for listed in broker.groups.ask_all(GroupRequest::List { states: Vec::new(), types: Vec::new() }).await {
        // A shard that is loading reports its groups at a later scrape.
        let Ok(Reply::List(groups)) = listed else { continue };
        for group_id in groups.into_iter().map(|group| group.group_id) {
            committed.extend(committed_by(broker, &group_id).await);
            if let Ok(Reply::Describe(group)) =
                broker.groups.ask(&group_id, GroupRequest::Describe { group_id: group_id.clone() }).await
            {
                members.push((vec![("consumergroup", group_id)], group.members.len() as f64));
            }
        }
    }
    let ends = ask_leaders(broker, &committed).await;
    let lag = |one: &GroupOffset| {
        Some((one.labels.clone(), (ends.get(&one.partition)? - one.offset).max(0) as f64))
    };
    gauge(
        registry,
        "kafka_consumergroup_lag",
        "Offsets up to the high watermark that a group has yet to commit",
        committed.iter().filter_map(lag),
    );
    gauge(
        registry,
        "kafka_consumergroup_current_offset",
        "Committed offset",
        committed.into_iter().map(|one| (one.labels, one.offset as f64)),
    );
    gauge(registry, "kafka_consumergroup_members", "Members of a group", members);
}
