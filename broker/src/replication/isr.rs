//! Sends the ISR changes of this broker's partitions to the controller, and checkpoints the high watermarks.

use std::time::Duration;

use crate::broker_state::BrokerState;
use crate::cluster::controller_client::RETRY_BACKOFF;
use crate::cluster::node::Cluster;
use crate::error_chain::chain;
use crate::partition::high_watermarks::{self, HighWatermark};
use crate::partition::leadership::IsrProposal;
use crate::peer::messages::{ControllerRequest, PartitionKey};

/// The interval between checks for lagging followers.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Runs for the life of the broker.
pub(crate) async fn run(broker: &BrokerState, cluster: &Cluster) {
    loop {
        drop(tokio::time::timeout(CHECK_INTERVAL, cluster.isr_proposed.notified()).await);
        let proposals = collect(broker, cluster.config.max_lag);
        if proposals.is_empty() {
            continue;
        }
        // A proposal stays pending until the partition changes, so the next round repeats it after a failure.
        let request = ControllerRequest::AlterIsr { broker: broker.node_id, proposals };
        match cluster.client.call(request, cluster.config.election_timeout * 2).await {
            Ok(end_offset) => {
                drop(tokio::time::timeout(CHECK_INTERVAL, broker.metadata.reaches(end_offset)).await)
            }
            Err(_) => tokio::time::sleep(RETRY_BACKOFF).await,
        }
    }
}

fn collect(broker: &BrokerState, max_lag: Duration) -> Vec<(PartitionKey, IsrProposal)> {
    let now = broker.clock.now().monotonic;
    let partitions = broker.partitions.all().into_iter();
    let proposals = partitions.filter_map(|partition| {
        let proposal = partition.lead(now, |log, leadership| {
            leadership.remove_lagging(log.end_offset(), max_lag, now);
            leadership.proposal()
        })??;
        tracing::debug!(topic = %partition.topic(), partition = partition.id().index, isr = ?proposal.isr, "proposing an ISR");
        Some((partition.id().into(), proposal))
    });
    proposals.collect()
}

/// Checkpoints the high watermarks whenever they have changed, for the life of the broker.
pub(crate) async fn checkpoint_regularly(broker: &BrokerState, cluster: &Cluster) {
    let mut stored = Vec::new();
    loop {
        tokio::time::sleep(cluster.config.checkpoint_interval).await;
        if cluster.has_opened_logs() {
            broker.disk.run(|| checkpoint(broker, &mut stored)).await;
        }
    }
}

/// Stores the high watermarks unless they equal `stored`. Blocks on disk I/O.
pub(crate) fn checkpoint(broker: &BrokerState, stored: &mut Vec<HighWatermark>) {
    let current = broker.partitions.high_watermarks();
    if current != *stored {
        match high_watermarks::store(&**broker.partitions.storage(), broker.data_dir_path(), &current) {
            Ok(()) => *stored = current,
            Err(error) => tracing::warn!(error = chain(&error), "cannot checkpoint the high watermarks"),
        }
    }
}
