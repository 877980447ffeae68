//! DescribeLogDirs: partition sizes and free space of the data directory (KIP-113, KIP-827).

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use tidemill_access::AclOperation;
use tidemill_protocol::messages::describe_log_dirs::{
    DescribeLogDirsPartition, DescribeLogDirsRequest, DescribeLogDirsResponse, DescribeLogDirsResult,
    DescribeLogDirsTopic,
};

use super::RequestContext;
use crate::broker_state::BrokerState;
use crate::disk::space::DiskSpace;

pub(super) const VERSIONS: RangeInclusive<i16> = 1..=5;

pub(super) async fn handle(
    broker: &BrokerState,
    context: &RequestContext,
    request: DescribeLogDirsRequest,
) -> DescribeLogDirsResponse {
    if let Err(error) = context.authorize_cluster(AclOperation::Describe) {
        return DescribeLogDirsResponse { error_code: error.code(), ..DescribeLogDirsResponse::default() };
    }
    let wanted: Option<BTreeMap<String, Vec<i32>>> = request
        .topics
        .map(|topics| topics.into_iter().map(|topic| (topic.topic, topic.partitions)).collect());
    let mut topics: BTreeMap<String, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
    for partition in broker.partitions.all() {
        let name = partition.topic().to_string();
        let partition_index = partition.id().index;
        let asked = wanted
            .as_ref()
            .is_none_or(|wanted| wanted.get(&name).is_some_and(|indexes| indexes.contains(&partition_index)));
        if asked {
            let size_bytes = partition.with_log(tidemill_log::PartitionLog::size_bytes);
            topics.entry(name).or_default().push(DescribeLogDirsPartition {
                partition_index,
                partition_size: i64::try_from(size_bytes).unwrap_or(i64::MAX),
                ..DescribeLogDirsPartition::default()
            });
        }
    }
    let topics = topics
        .into_iter()
        .map(|(name, mut partitions)| {
            partitions.sort_by_key(|partition| partition.partition_index);
            DescribeLogDirsTopic { name, partitions }
        })
        .collect();
    let (total_bytes, usable_bytes) = DiskSpace::of(broker.data_dir_path())
        .map_or((-1, -1), |space| (space.total_bytes, space.usable_bytes));
    let results = vec![DescribeLogDirsResult {
        log_dir: broker.data_dir_path().display().to_string(),
        topics,
        total_bytes,
        usable_bytes,
        ..DescribeLogDirsResult::default()
    }];
    DescribeLogDirsResponse { results, ..DescribeLogDirsResponse::default() }
}
