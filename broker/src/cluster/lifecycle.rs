//! A broker's session with the controller: registration, heartbeats and controlled shutdown (KIP-631).

use std::cmp::Reverse;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::controller_client::{ControllerError, RETRY_BACKOFF};
use super::health::Problem;
use super::metadata_feed;
use super::node::{BrokerRole, Cluster};
use crate::broker_state::BrokerState;
use crate::data_dir::random_id;
use crate::environment::blocking;
use crate::error_chain::chain;
use crate::partition::fault::FaultKind;
use crate::partition::partition::Role;
use crate::peer::messages::{ControllerRequest, Heartbeat, LogEnd, PartitionKey, Register, Rejection};

/// The time that clients get to learn the new leaders from this broker before its connections close.
const HAND_OVER_TIME: Duration = Duration::from_millis(100);
/// The shortest time between two writes of the metadata offset.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

/// Runs the broker's session and its metadata feed for the life of the node.
pub(crate) async fn run(broker: &BrokerState, cluster: &Cluster, role: &BrokerRole) {
    // Each ends only if the quorum has lost metadata that this broker has seen.
    tokio::select! {
        () = stay_registered(broker, cluster, role) => {}
        () = metadata_feed::fetch(cluster, broker.node_id) => {}
    }
    cluster.epoch.send_replace(None);
    cluster.health.clear(Problem::Registration);
    cluster.health.report(Problem::QuorumBehind, Rejection::QuorumBehind.to_string());
    if let Err(error) = blocking(|| role.last_seen.update(|seen| seen.has_outrun_quorum = true)) {
        tracing::error!(error = chain(&error), "cannot record that the quorum is behind");
    }
}

/// Stores the offset of the metadata that the replicas follow, soon after each change, for the life of the broker.
pub(crate) async fn record_progress(broker: &BrokerState, cluster: &Cluster, role: &BrokerRole) {
    let mut offsets = cluster.applied_offset.subscribe();
    while offsets.changed().await.is_ok() {
        broker.disk.run(|| store_progress(cluster, role)).await;
        tokio::time::sleep(PROGRESS_INTERVAL).await;
    }
}

/// Blocks on disk I/O.
pub(crate) fn store_progress(cluster: &Cluster, role: &BrokerRole) {
    let offset = *cluster.applied_offset.borrow();
    let stored = role.last_seen.update(|seen| seen.metadata_offset = seen.metadata_offset.max(offset));
    if let Err(error) = stored {
        tracing::debug!(error = chain(&error), "cannot record the metadata offset");
    }
}

async fn stay_registered(broker: &BrokerState, cluster: &Cluster, role: &BrokerRole) {
    // Only the quorum that this node founds has its topics. Any other would have it give up their logs.
    while cluster.standalone.is_some() && !cluster.controller.get().is_some_and(|own| own.quorum.has_log()) {
        tokio::time::sleep(RETRY_BACKOFF).await;
    }
    let mut request = role.register.clone();
    while let Some(epoch) = register(broker, cluster, &mut request).await {
        tracing::info!(epoch, "registered with the controller");
        cluster.epoch.send_replace(Some(epoch));
        let ended = send_heartbeats(broker, cluster, epoch).await;
        cluster.epoch.send_replace(None);
        if matches!(ended, Rejection::NotRegistered) {
            let message = "this broker was decommissioned; stop it, or restart it to join the cluster again";
            cluster.health.report(Problem::Registration, message.to_owned());
            return std::future::pending().await;
        }
        request = Register {
            clean_epoch: None,
            last_epoch: Some(epoch),
            metadata_offset: role.last_seen.get().required_offset(),
            lost: Vec::new(),
            quorum_id: broker.data_dir.quorum_id(),
            ..request
        };
    }
}

/// Returns the broker epoch, or `None` if the quorum is behind this broker.
async fn register(broker: &BrokerState, cluster: &Cluster, request: &mut Register) -> Option<i64> {
    loop {
        let call = ControllerRequest::Register(request.clone());
        let failure = match cluster.control.call(call, cluster.config.session_timeout).await {
            Ok(epoch) => return Some(epoch),
            Err(ControllerError::Rejected(Rejection::QuorumBehind)) => return None,
            Err(ControllerError::Rejected(outdated @ Rejection::OutdatedDirectory)) => {
                let id = random_id(broker.random.lock().as_mut()).to_string();
                match blocking(|| broker.data_dir.set_directory_id(&id)) {
                    Ok(()) => {
                        tracing::warn!(
                            "{outdated}; it counts as a lost disk until its replicas have caught up"
                        );
                        request.registration.directory_id = id;
                        continue;
                    }
                    Err(error) => format!("{outdated}: {}", chain(&error)),
                }
            }
            Err(error) => error.to_string(),
        };
        cluster.health.report_if_lasting(Problem::Registration, failure);
        tokio::time::sleep(RETRY_BACKOFF * 2).await;
    }
}

/// Returns the rejection that ends the registration.
async fn send_heartbeats(broker: &BrokerState, cluster: &Cluster, epoch: i64) -> Rejection {
    let mut applied = cluster.applied_epoch.subscribe();
    let mut has_warned = false;
    loop {
        if !has_warned && was_activated_by_old_controller(broker, epoch) {
            has_warned = true;
            tracing::warn!(
                "the active controller runs release 0.2; until all nodes are upgraded, a directory from a backup is not \
                 detected, and a partition whose data loss this broker has accepted stays offline"
            );
        }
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

fn was_activated_by_old_controller(broker: &BrokerState, epoch: i64) -> bool {
    let image = broker.metadata.image();
    image.is_active_in(broker.node_id, epoch)
        && image.brokers().get(&broker.node_id).is_some_and(|own| own.active_epoch.is_none())
}

fn heartbeat(broker: &BrokerState, cluster: &Cluster, epoch: i64) -> Heartbeat {
    let wants_fence = broker.disk.state().is_hanging;
    let is_ready = !wants_fence && *cluster.applied_epoch.borrow() == Some(epoch);
    let is_shutting_down = cluster.is_shutting_down.load(Ordering::Acquire);
    let mut log_ends = if is_ready { offline_log_ends(broker) } else { Vec::new() };
    let incomplete_log_ends = log_ends.extract_if(.., |(_, end)| end.lost_offsets != Some(0)).collect();
    let unopened = unopened_candidates(broker);
    Heartbeat {
        broker: broker.node_id,
        epoch,
        is_ready,
        is_shutting_down,
        wants_fence,
        log_ends,
        incomplete_log_ends,
        unopened,
    }
}

fn unopened_candidates(broker: &BrokerState) -> Vec<PartitionKey> {
    let image = broker.metadata.image();
    let mut replicas = broker.partitions.unopened();
    replicas.retain(|id| {
        image
            .partition(id.topic_id, id.index)
            .is_some_and(|state| state.leader.is_none() || state.elr.contains(&broker.node_id))
    });
    replicas.into_iter().map(PartitionKey::from).collect()
}

/// Returns the log ends of the replicas whose partition has no leader. They cannot change before the next leader epoch.
fn offline_log_ends(broker: &BrokerState) -> Vec<(PartitionKey, LogEnd)> {
    let image = broker.metadata.image();
    let idle = broker.partitions.all().into_iter().filter(|partition| partition.role() == Role::Idle);
    idle.filter_map(|partition| {
        let id = partition.id();
        let offline_epoch =
            image.partition(id.topic_id, id.index).filter(|state| state.leader.is_none())?.leader_epoch;
        let is_corrupt = Reverse(partition.fault().is_some_and(|fault| fault.kind == FaultKind::Corrupt));
        let end = partition.with_log(|log| LogEnd {
            offline_epoch,
            last_epoch: log.latest_epoch(),
            end_offset: log.end_offset(),
            is_corrupt,
            lost_offsets: Some(partition.lost_offsets()),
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
        let request = ControllerRequest::Heartbeat(heartbeat(broker, cluster, epoch));
        let limit = cluster.config.session_timeout;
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
