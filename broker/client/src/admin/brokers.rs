//! Admin calls that describe the cluster and the log directories of its brokers.

use std::sync::Arc;

use tidemill_protocol::messages::describe_log_dirs::{DescribeLogDirsRequest, DescribeLogDirsResult};

use super::handle::{call_error, metadata_request};
use super::{Admin, AdminError, ItemResults};
use crate::TopicPartition;
use crate::cluster::{BrokerMetadata, Metadata};
use crate::network::within;

/// The id, controller and brokers of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterDescription {
    /// `cluster.id`.
    pub cluster_id: String,
    /// Id of the broker that accepts administrative requests; -1 if unknown.
    pub controller_id: i32,
    /// The live brokers.
    pub brokers: Vec<BrokerMetadata>,
}

/// A log directory of a broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogDirDescription {
    /// Path on the broker.
    pub path: String,
    /// Size of the volume in bytes; -1 if the broker does not report it.
    pub total_bytes: i64,
    /// Usable bytes on the volume; -1 if the broker does not report it.
    pub usable_bytes: i64,
    /// The replicas stored in the directory.
    pub replicas: Vec<ReplicaSize>,
}

/// A partition replica in a log directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaSize {
    /// The partition.
    pub partition: TopicPartition,
    /// Total size of the log segments, in bytes.
    pub size_bytes: i64,
    /// Lag of the replica's log end offset, in offsets.
    pub offset_lag: i64,
}

impl Admin {
    /// Describes the cluster.
    ///
    /// # Errors
    /// [`AdminError`] if the call failed.
    pub async fn describe_cluster(&self) -> Result<ClusterDescription, AdminError> {
        // Brokers before Kafka 2.8 lack DescribeCluster.
        let answer = within(self.request_any("describe cluster", |_| metadata_request(&[]))).await?;
        let view = Metadata::from_response(answer);
        Ok(ClusterDescription {
            cluster_id: view.cluster_id.unwrap_or_default(),
            controller_id: view.controller_id,
            brokers: view.brokers.into_values().collect(),
        })
    }

    /// Describes the log directories of the given brokers.
    ///
    /// # Errors
    /// [`AdminError`] if a broker did not respond. Each directory has its own result.
    pub async fn describe_log_dirs(
        &self,
        brokers: &[i32],
    ) -> Result<ItemResults<i32, LogDirDescription>, AdminError> {
        within(async {
            let mut results = Vec::new();
            for node in brokers {
                let subject = format!("log directories of broker {node}");
                self.ensure_node_known(*node).await;
                let request = DescribeLogDirsRequest { topics: None };
                let answer = self.cluster.call_node(*node, |_| request).await;
                let answer = answer.map_err(|error| call_error(&subject, error))?;
                AdminError::check(&subject, answer.error_code, None)?;
                results.extend(answer.results.into_iter().map(|dir| (*node, log_dir(dir))));
            }
            Ok(results)
        })
        .await
    }
}

fn log_dir(dir: DescribeLogDirsResult) -> Result<LogDirDescription, AdminError> {
    AdminError::check(&format!("log directory {}", dir.log_dir), dir.error_code, None)?;
    let mut replicas = Vec::new();
    for topic in dir.topics {
        let name: Arc<str> = Arc::from(topic.name);
        replicas.extend(topic.partitions.into_iter().map(|partition| ReplicaSize {
            partition: TopicPartition::new(Arc::clone(&name), partition.partition_index),
            size_bytes: partition.partition_size,
            offset_lag: partition.offset_lag,
        }));
    }
    Ok(LogDirDescription {
        path: dir.log_dir,
        total_bytes: dir.total_bytes,
        usable_bytes: dir.usable_bytes,
        replicas,
    })
}
