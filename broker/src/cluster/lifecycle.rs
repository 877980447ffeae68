//! A broker's session with the controller: registration, heartbeats and controlled shutdown (KIP-631).

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::controller_client::{ControllerError, RETRY_BACKOFF};
use super::health::Problem;
use super::node::Cluster;
use crate::broker_state::BrokerState;
use crate::partition::partition::Role;
use crate::peer::messages::{ControllerRequest, Heartbeat, LogEnd, PartitionKey, Register, Rejection};

/// The time that clients get to learn the new leaders from this broker before its connections close.
const HAND_OVER_TIME: Duration = Duration::from_millis(100);

/// Keeps the broker registered, until it is unregistered.
pub(crate) async fn run(broker: &BrokerState, cluster: &Cluster, mut register: Register) {
    // Only the quorum that this node founds has its topics. Any other would have it delete their logs.
    while cluster.standalone.is_some() && !cluster.controller.get().is_some_and(|own| own.quorum.has_log()) {
        tokio::time::sleep(RETRY_BACKOFF).await;
    }
    loop {
        let epoch = loop {
            match cluster
                .control
                .call(ControllerRequest::Register(register.clone()), cluster.config.session_timeout)
                .await
            {
                Ok(epoch) => break epoch,
                Err(error) => cluster.health.report_if_lasting(Problem::Registration, error.to_string()),
            }
            tokio::time::sleep(RETRY_BACKOFF * 2).await;
        };
        tracing::info!(epoch, "registered with the controller");
        cluster.epoch.send_replace(Some(epoch));
        let ended = send_heartbeats(broker, cluster, epoch).await;
        cluster.epoch.send_replace(None);
        if matches!(ended, Rejection::NotRegistered) {
            let message = "this broker was decommissioned; stop it, or restart it to join the cluster again";
            return cluster.health.report(Problem::Registration, message.to_owned());
        }
        register = Register {
            clean_epoch: None,
            lost: Vec::new(),
            quorum_id: broker.data_dir.quorum_id(),
            ..register
        };
    }
}

/// Returns the rejection that ends the registration.
async fn send_heartbeats(broker: &BrokerState, cluster: &Cluster, epoch: i64) -> Rejection {
    let mut applied = cluster.applied_epoch.subscribe();
    loop {
        let heartbeat = ControllerRequest::Heartbeat(heartbeat(broker, cluster, epoch));
        let pause = match cluster.control.call::<i64>(heartbeat, cluster.config.session_timeout / 3).await {
            Ok(_) => {
                cluster.health.clear(Problem::Registration);
                cluster.config.heartbeat_interval
            }
            Err(ControllerError::Rejected(ended @ (Rejection::StaleEpoch | Rejection::NotRegistered))) => {
                return ended;
            }
            Err(error) => {
                cluster.health.report_if_lasting(Problem::Registration, error.to_string());
                RETRY_BACKOFF
            }
        };
        // A broker that has become ready says so at once.
        drop(tokio::time::timeout(pause, applied.changed()).await);
    }
}

fn heartbeat(broker: &BrokerState, cluster: &Cluster, epoch: i64) -> Heartbeat {
    let is_ready = *cluster.applied_epoch.borrow() == Some(epoch);
    let is_shutting_down = cluster.is_shutting_down.load(Ordering::Acquire);
    let log_ends = if is_ready { offline_log_ends(broker) } else { Vec::new() };
    Heartbeat { broker: broker.node_id, epoch, is_ready, is_shutting_down, log_ends }
}

/// Returns the log ends of the replicas whose partition has no leader. They cannot change before the next leader epoch.
fn offline_log_ends(broker: &BrokerState) -> Vec<(PartitionKey, LogEnd)> {
    let image = broker.metadata.image();
    let idle = broker.partitions.all().into_iter().filter(|partition| partition.role() == Role::Idle);
    idle.filter_map(|partition| {
        let id = partition.id();
        let offline_epoch =
            image.partition(id.topic_id, id.index).filter(|state| state.leader.is_none())?.leader_epoch;
        let end = partition.with_log(|log| LogEnd {
            offline_epoch,
            last_epoch: log.latest_epoch(),
            end_offset: log.end_offset(),
        });
        Some((id.into(), end))
    })
    .collect()
}

/// Hands this node's partitions and its leadership of the quorum to other nodes. Gives up after a session timeout, when the
/// controller fences the broker anyway.
pub(crate) async fn shut_down(broker: &BrokerState, cluster: &Cluster) {
    let epoch = *cluster.epoch.borrow();
    if let Some(epoch) = epoch.filter(|_| cluster.config.has_controlled_shutdown) {
        cluster.is_shutting_down.store(true, Ordering::Release);
        let (request, limit) =
            (ControllerRequest::Heartbeat(heartbeat(broker, cluster, epoch)), cluster.config.session_timeout);
        match cluster.client.call_within(request, limit).await {
            Ok(end_offset) => {
                drop(tokio::time::timeout(limit, broker.metadata.reaches(end_offset)).await);
                tokio::time::sleep(HAND_OVER_TIME).await;
            }
            Err(error) => tracing::warn!("stopping without a controlled shutdown: {error}"),
        }
    }
    if let Some(controller) = cluster.controller.get() {
        controller.quorum.hand_over().await;
    }
}
