//! The controller's periodic work: fencing silent brokers, elections, rebalancing and snapshots.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::offline_election::UncleanElection;
use super::service::Controller;
use super::{decisions, offline_election, voters};
use crate::catalog::cluster::{Address, BrokerStatus};
use crate::catalog::image::{MetadataImage, TopicImage};
use crate::config::layers::BrokerLayers;
use crate::config::properties::Properties;
use crate::config::registry;
use crate::peer::messages::Rejection;

const TICK: Duration = Duration::from_millis(100);
/// The interval between the steps of `auto.partition.rebalance.enable`.
const SPREAD_INTERVAL: Duration = Duration::from_secs(1);

/// Runs for the life of the node. `fixed` is its static configuration.
pub(crate) async fn run(controller: Arc<Controller>, fixed: &Properties) {
    let mut leaders_checked_at = controller.now();
    let mut spread_at = controller.now();
    loop {
        let before = controller.now();
        tokio::time::sleep(TICK).await;
        let now = controller.now();
        // If this process was paused, the brokers' heartbeats are still in its sockets.
        if now - before > TICK * 3 {
            controller.sessions.lock().excuse(now - before, now);
        }
        controller.quorum.snapshot_if_due().await;
        // An error means that this controller is not active.
        if keep_partitions_online(&controller, fixed).await.is_err() {
            continue;
        }
        voters::finish_interrupted_change(&controller);
        if controller
            .config
            .leader_rebalance_interval
            .is_some_and(|interval| now - leaders_checked_at >= interval)
        {
            leaders_checked_at = now;
            drop(controller.write(|image| Ok(decisions::elect_preferred(image))).await);
        }
        if controller.config.rebalances_partitions && now - spread_at >= SPREAD_INTERVAL {
            spread_at = now;
            drop(controller.write(|image| Ok(decisions::spread_to_new_brokers(image))).await);
        }
    }
}

async fn keep_partitions_online(controller: &Controller, fixed: &Properties) -> Result<(), Rejection> {
    let image = controller.active_image()?;
    if image.quorum_id().is_none()
        && !controller.quorum.voters().values().any(|voter| voter.has_standalone_data)
    {
        controller.write(|image| Ok(decisions::form(image, Vec::new(), &controller.founding))).await?;
    }
    let active = image.brokers().iter().filter(|(id, _)| image.is_active(**id));
    let checks = active.map(|(id, broker)| fence_if_dead(controller, *id, &broker.registration.inter_broker));
    join_all(checks).await.into_iter().collect::<Result<(), _>>()?;
    let elected = controller.write(|image| {
        let log_ends = controller.sessions.lock().log_ends(image);
        Ok(offline_election::elect_longest_log(image, &log_ends, |change| {
            if allows_unclean(image, change.topic(), fixed) {
                UncleanElection::Enabled
            } else {
                UncleanElection::Forbidden
            }
        }))
    });
    elected.await.map(|image| note_obstacles(controller, &image))
}

/// Stores the obstacles to elections, and logs the new ones.
fn note_obstacles(controller: &Controller, image: &MetadataImage) {
    let log_ends = controller.sessions.lock().log_ends(image);
    let obstacles = offline_election::obstacles(image, &log_ends);
    let known = std::mem::replace(&mut controller.sessions.lock().obstacles, obstacles.clone());
    for (key, obstacle) in obstacles {
        if known.get(&key) != Some(&obstacle)
            && let Some(topic) = image.topic_by_id(key.topic.0)
        {
            tracing::warn!(topic = %topic.name, partition = key.index, "the partition stays offline: {obstacle}");
        }
    }
}

/// Fences a broker whose session has expired. If it has missed two heartbeats and its port refuses connections, its process
/// has ended, and there is no reason to wait. A broker that is merely slow still has its port.
async fn fence_if_dead(controller: &Controller, id: i32, address: &Address) -> Result<(), Rejection> {
    let silence = || controller.sessions.lock().silence(id, controller.now());
    let mut limit = controller.config.heartbeat_interval * 2;
    if silence() < limit {
        return Ok(());
    }
    let probe = tokio::time::timeout(TICK, controller.peers.network().connect(address)).await;
    if !matches!(probe, Ok(Err(error)) if error.kind() == std::io::ErrorKind::ConnectionRefused) {
        limit = controller.config.session_timeout;
    }
    let fenced = controller.write(|image| {
        if silence() < limit {
            return Ok(Vec::new());
        }
        tracing::warn!(broker = id, "fencing a broker that has sent no heartbeat for {limit:?}");
        controller.sessions.lock().end(id);
        Ok(decisions::set_status(image, id, BrokerStatus::Fenced, &[]))
    });
    fenced.await.map(drop)
}

fn allows_unclean(image: &MetadataImage, topic: &TopicImage, fixed: &Properties) -> bool {
    const KEY: &str = "unclean.leader.election.enable";
    let layers =
        BrokerLayers { dynamic_default: image.cluster_overrides(), ..BrokerLayers::of_static(fixed) };
    let inherited = || layers.topic_default(registry::topic_key(KEY)?).ok()?.1;
    topic
        .overrides
        .get(KEY)
        .cloned()
        .or_else(inherited)
        .is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}
