//! Brings a broker's metadata up to date before it returns an error that clients do not retry.
//!
//! A leader or coordinator that is cut off does not know that it was replaced. It cannot commit writes, but its outdated log
//! would reject valid sequence numbers, producer epochs and fetch offsets. Producers would fail, and consumers would reset.

use std::sync::atomic::{AtomicU64, Ordering};

use super::node::Cluster;
use crate::broker_state::BrokerState;
use crate::partition::leader::Leader;
use crate::peer::messages::ControllerRequest;

/// Lets concurrent callers share one request to the controller.
#[derive(Debug, Default)]
pub(crate) struct ReadBarrier {
    started_rounds: AtomicU64,
    /// The last round that succeeded. Locked during a round.
    passed_round: tokio::sync::Mutex<u64>,
}

impl ReadBarrier {
    async fn pass(&self, broker: &BrokerState, cluster: &Cluster) -> bool {
        let too_early = self.started_rounds.load(Ordering::Acquire);
        let mut passed_round = self.passed_round.lock().await;
        if *passed_round <= too_early {
            let round = self.started_rounds.fetch_add(1, Ordering::AcqRel) + 1;
            let read_index =
                cluster.client.call(ControllerRequest::ReadIndex, cluster.config.election_timeout);
            let Ok(end_offset) = read_index.await else { return false };
            broker.metadata.reaches(end_offset).await;
            *passed_round = round;
        }
        true
    }
}

/// Waits until this broker has applied all metadata that was committed before the call. Returns false without a quorum.
pub(crate) async fn catch_up(broker: &BrokerState) -> bool {
    let Some(cluster) = &broker.cluster else { return true };
    let passed = Box::pin(cluster.read_barrier.pass(broker, cluster));
    tokio::time::timeout(cluster.config.election_timeout * 2, passed).await.unwrap_or(false)
}

/// Returns whether `leader` had not been replaced at the time of the call.
pub(crate) async fn confirm(broker: &BrokerState, leader: &Leader) -> bool {
    catch_up(broker).await && leader.is_current()
}
