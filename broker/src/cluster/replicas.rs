//! Makes a node follow the committed metadata, and then publishes it to the handlers.
//!
//! Logs are opened, deleted or given a role only from an image that contains the broker's current registration. An older
//! image may lack topics that the directory already has.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::credentials;
use super::health::Problem;
use super::node::{Cluster, Startup};
use crate::broker_state::BrokerState;
use crate::catalog::image::MetadataImage;
use crate::catalog::recovery;
use crate::coordinators;
use crate::environment::blocking;
use crate::error_chain::chain;
use crate::partition::directories::PartitionOpenMode;
use crate::partition::strays;

/// The interval between attempts to open a replica, for example on a full disk.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The progress of the replicas.
#[derive(Default)]
struct AppliedReplicas {
    image: Arc<MetadataImage>,
    /// Whether some replica of `image` could not be opened.
    is_incomplete: bool,
}

/// Runs for the life of the node, or until its directory cannot be bound to the quorum at startup.
pub(crate) async fn run(broker: &BrokerState, cluster: &Cluster) {
    let mut committed = cluster.committed.subscribe();
    let mut epochs = cluster.epoch.subscribe();
    let mut applied = AppliedReplicas::default();
    loop {
        let image = Arc::clone(&committed.borrow_and_update());
        let registered = image.brokers().get(&broker.node_id).map(|own| own.epoch);
        let epoch = epochs.borrow_and_update().filter(|epoch| Some(*epoch) == registered);
        let is_recorded = epoch.is_none_or(|epoch| record_epoch(cluster, epoch));
        let epoch = epoch.filter(|_| is_recorded);
        if image.quorum_id().is_some() {
            let followed = blocking(|| applied.follow(broker, cluster, &image, epoch));
            if let Err(message) = followed {
                cluster.startup.send_replace(Startup::Failed(message));
                return;
            }
            let is_ready = cluster.broker.is_none()
                || epoch.is_some_and(|epoch| image.is_active_in(broker.node_id, epoch));
            let before = broker.metadata.image();
            coordinators::follow(broker, &image);
            broker.forget_deleted_topics(&before, &image).await;
            broker.metadata.publish(Arc::clone(&image));
            blocking(|| broker.reload_listeners_if_altered(&before, &image));
            if before.security().credentials != image.security().credentials
                || image.alters_broker(&before, broker.node_id)
            {
                blocking(|| credentials::report_rejected_login(cluster, &image));
            }
            cluster.applied_epoch.send_if_modified(|applied| std::mem::replace(applied, epoch) != epoch);
            if is_ready {
                cluster
                    .startup
                    .send_if_modified(|startup| std::mem::replace(startup, Startup::Ready) != Startup::Ready);
            }
        }
        tokio::select! {
            _ = committed.changed() => {}
            _ = epochs.changed() => {}
            () = cluster.reopen_replicas.notified() => {}
            () = tokio::time::sleep(RETRY_INTERVAL), if applied.is_incomplete || !is_recorded => {}
        }
    }
}

/// Stores the broker epoch before the broker can become active in it, and returns whether that succeeded.
fn record_epoch(cluster: &Cluster, epoch: i64) -> bool {
    let Some(role) = cluster.broker.as_ref().filter(|role| role.last_seen.get().broker_epoch != Some(epoch))
    else {
        return true;
    };
    let stored = blocking(|| {
        role.last_seen.update(|seen| {
            seen.broker_epoch = Some(epoch);
            seen.has_outrun_quorum = false;
        })
    });
    if let Err(error) = &stored {
        cluster.health.report(Problem::Replicas, chain(error));
    }
    stored.is_ok()
}

impl AppliedReplicas {
    /// Returns an error only at startup.
    fn follow(
        &mut self,
        broker: &BrokerState,
        cluster: &Cluster,
        image: &Arc<MetadataImage>,
        epoch: Option<i64>,
    ) -> Result<(), String> {
        let Some(role) = &cluster.broker else { return bind_to_quorum(broker, image) };
        let partitions = &broker.partitions;
        if epoch.is_none() {
            partitions.all().iter().for_each(|partition| partition.make_idle());
            return Ok(());
        }
        let is_first = !cluster.has_opened_logs();
        let seen_offset =
            if is_first { role.last_seen.get().metadata_offset } else { self.image.end_offset() };
        let is_recovered =
            seen_offset > 0 && recovery::generation(seen_offset) != recovery::generation(image.end_offset());
        if is_first {
            bind_to_quorum(broker, image)?;
            strays::clean_up_replicas(
                &**partitions.storage(),
                broker.data_dir_path(),
                image,
                broker.node_id,
                seen_offset,
            );
        }
        partitions.follow(&self.image, image);
        let none = MetadataImage::default();
        let is_new_epoch = *cluster.applied_epoch.borrow() != epoch;
        if is_new_epoch {
            partitions.follow(&none, image);
        }
        let clean = is_first && broker.data_dir.was_clean();
        let no_checkpoint = Default::default();
        let high_watermarks = if is_first { &role.high_watermarks } else { &no_checkpoint };
        let has_repairs = partitions.begin_repairs();
        let known = if self.is_incomplete || has_repairs { &none } else { &self.image };
        let opened = partitions.open_assigned(
            known,
            image,
            PartitionOpenMode::Replica { clean, high_watermarks, is_recovered },
        );
        *self = Self { image: Arc::clone(image), is_incomplete: opened.is_err() };
        match opened {
            Ok(()) => cluster.health.clear(Problem::Replicas),
            Err(error) => cluster.health.report(Problem::Replicas, chain(&error)),
        }
        // After a restart, the earlier offset shows again that the assignments come from a recovery.
        if !partitions.has_lost_log() {
            cluster.applied_offset.send_replace(image.end_offset());
        }
        cluster.has_opened_logs.store(true, Ordering::Release);
        Ok(())
    }
}

fn bind_to_quorum(broker: &BrokerState, image: &MetadataImage) -> Result<(), String> {
    image.quorum_id().map_or(Ok(()), |id| broker.data_dir.bind_to_quorum(id)).map_err(|error| chain(&error))
}
