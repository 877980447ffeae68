//! Keeps one fetcher running for each broker that leads a partition which this broker follows.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio::sync::watch;
use tokio::task::JoinSet;

use super::fetcher::{self, FetcherAssignment, FollowedPartition};
use crate::broker_state::BrokerState;
use crate::catalog::image::MetadataImage;
use crate::partition::partition::{PartitionId, Role};

/// Runs for the life of the broker.
pub(crate) async fn run(broker: Arc<BrokerState>) {
    let Some(cluster) = &broker.cluster else { return };
    let mut withdrawn = cluster.withdrawn.subscribe();
    let mut images = broker.metadata.subscribe();
    let mut fetchers: BTreeMap<i32, watch::Sender<FetcherAssignment>> = BTreeMap::new();
    let mut tasks = JoinSet::new();
    loop {
        let image = Arc::clone(&images.borrow_and_update());
        let wanted = work_by_leader(&broker, &image, &withdrawn.borrow_and_update());
        // A fetcher ends when its sender is dropped.
        fetchers.retain(|leader, fetcher| wanted.contains_key(leader) && !fetcher.is_closed());
        for (leader, work) in wanted {
            if let Some(running) = fetchers.get(&leader) {
                if *running.borrow() != work {
                    running.send_replace(work);
                }
            } else {
                let (sender, receiver) = watch::channel(work);
                tasks.spawn(fetcher::run(Arc::clone(&broker), leader, receiver));
                fetchers.insert(leader, sender);
            }
        }
        tokio::select! {
            _ = images.changed() => {}
            _ = withdrawn.changed() => {}
            Some(ended) = tasks.join_next() => {
                if let Err(error) = ended {
                    tracing::error!(%error, "a fetcher panicked; restarting it");
                    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
                }
            }
        }
    }
}

fn work_by_leader(
    broker: &BrokerState,
    image: &MetadataImage,
    withdrawn: &BTreeSet<PartitionId>,
) -> BTreeMap<i32, FetcherAssignment> {
    let mut work = BTreeMap::new();
    let Some(own) = image.brokers().get(&broker.node_id) else { return work };
    for partition in broker.partitions.all() {
        // An incomplete replica may not be withdrawn yet, and one fetch could bring it into the ISR.
        if withdrawn.contains(&partition.id()) || partition.lost_offsets() > 0 {
            continue;
        }
        let Role::Follower { epoch } = partition.role() else { continue };
        let id = partition.id();
        let leader = image
            .partition(id.topic_id, id.index)
            .filter(|state| state.leader_epoch == epoch)
            .and_then(|state| state.leader);
        if let Some((leader, known)) = leader.and_then(|leader| image.brokers().get_key_value(&leader)) {
            let address = known.registration.inter_broker.clone();
            let work = work.entry(*leader).or_insert(FetcherAssignment {
                address,
                broker_epoch: own.epoch,
                partitions: Vec::new(),
            });
            work.partitions.push(FollowedPartition { partition, epoch });
        }
    }
    work
}
