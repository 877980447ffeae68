//! Places the group and transaction coordinators: the leader of each partition of their topics runs its shard.

use std::sync::Arc;

use tidemill_protocol::ErrorCode;

use crate::broker_state::BrokerState;
use crate::catalog::image::{MIN_ISR, MetadataImage};
use crate::catalog::topics::{NewTopic, TopicError};
use crate::cluster::read_barrier;
use crate::coordinator_shard::partition_shard_log::PartitionShardLog;
use crate::coordinator_shard::partitioning::partition_of;
use crate::coordinator_shard::shard::Shard;
use crate::coordinator_shard::shards::Shards;
use crate::error_chain::chain;
use crate::group::api::find_coordinator::CoordinatorKind;
use crate::group::offsets_topic;
use crate::partition::partition::PartitionId;
use crate::transaction::records;

/// Loads and unloads shards to match the roles of the replicas. Call inside the network runtime.
pub(crate) fn follow(broker: &BrokerState, image: &MetadataImage) {
    assign(broker, image, offsets_topic::TOPIC, broker.groups.shards());
    assign(broker, image, records::TOPIC, broker.transactions.shards());
    broker.transactions.note_assignment();
}

fn assign<S: Shard>(broker: &BrokerState, image: &MetadataImage, topic: &str, shards: &Shards<S>) {
    let topic = image.topic(topic);
    let count = topic.map_or(0, |topic| topic.partition_count());
    let led = (0..count).filter_map(|index| {
        let leader = broker.leader(PartitionId { topic_id: topic?.id, index }).ok()?;
        Some((
            index,
            (leader.leader_epoch(), PartitionShardLog::new(leader, Arc::clone(&broker.group_commit))),
        ))
    });
    shards.assign(count, led.collect(), broker.random.lock().as_mut());
}

/// Creates a coordinator's topic unless it exists.
pub(crate) async fn ensure_topic(broker: &BrokerState, kind: CoordinatorKind) -> Result<(), ErrorCode> {
    if shard_count(broker, kind) > 0 {
        return Ok(());
    }
    let topic = definition(broker, kind);
    let error = match broker.create_topic(&topic, false).await {
        // A concurrent request may have created it.
        Ok(Ok(()) | Err(TopicError::Exists { .. })) => return Ok(()),
        Ok(Err(error)) => error.to_string(),
        Err(error) => chain(&error),
    };
    tracing::error!(topic = topic.name, error, "cannot create internal topic");
    Err(ErrorCode::CoordinatorNotAvailable)
}

/// Waits for a coordinator's topic that another broker has just created, and whose clients it has sent here.
pub(crate) async fn await_topic(broker: &BrokerState, kind: CoordinatorKind) {
    if shard_count(broker, kind) == 0 {
        read_barrier::catch_up(broker).await;
    }
}

fn definition(broker: &BrokerState, kind: CoordinatorKind) -> NewTopic {
    match kind {
        CoordinatorKind::Group => offsets_topic::topic(&broker.config.groups),
        CoordinatorKind::Transaction => {
            let mut topic = records::topic(&broker.config.transactions);
            let min_isr =
                broker.config.fixed.get("transaction.state.log.min.isr").filter(|_| broker.cluster.is_some());
            topic.overrides.extend(min_isr.map(|value| (MIN_ISR.to_owned(), value.clone())));
            topic
        }
    }
}

fn shard_count(broker: &BrokerState, kind: CoordinatorKind) -> i32 {
    match kind {
        CoordinatorKind::Group => broker.groups.shards().count(),
        CoordinatorKind::Transaction => broker.transactions.shards().count(),
    }
}

/// Returns the id of the broker that coordinates a group or a transactional id.
pub(crate) fn find(broker: &BrokerState, kind: CoordinatorKind, key: &str) -> Result<i32, ErrorCode> {
    let topic = if kind == CoordinatorKind::Group { offsets_topic::TOPIC } else { records::TOPIC };
    let image = broker.metadata.image();
    let index = partition_of(key, shard_count(broker, kind));
    image
        .topic(topic)
        .and_then(|topic| topic.partition(index)?.leader)
        .ok_or(ErrorCode::CoordinatorNotAvailable)
}
