//! Keeps a node's committed image current. A broker fetches the records from the active controller, even if it is a voter.

use std::sync::Arc;
use std::time::Duration;

use super::controller_client::{ControllerError, RETRY_BACKOFF};
use super::node::Cluster;
use crate::catalog::image::{ApplyError, MetadataImage};
use crate::controller::service::{Controller, METADATA_WAIT};
use crate::peer::messages::{ControllerRequest, MetadataUpdate, Rejection};

/// The time limit of the first fetch, which transfers the whole image.
const FIRST_FETCH_TIMEOUT: Duration = Duration::from_secs(5);

/// Fetches the metadata until the quorum turns out to be behind this broker.
pub(crate) async fn fetch(cluster: &Cluster, broker: i32) {
    loop {
        let image = Arc::clone(&cluster.committed.borrow());
        let offset = image.end_offset();
        let timeout = if offset == 0 {
            FIRST_FETCH_TIMEOUT
        } else {
            METADATA_WAIT + cluster.config.election_timeout * 2
        };
        match cluster.control.call(ControllerRequest::FetchMetadata { broker, offset }, timeout).await {
            Ok(MetadataUpdate::Records(records)) if records.is_empty() => {}
            Ok(update) => match apply(&image, update) {
                Ok(image) => drop(cluster.committed.send_replace(Arc::new(image))),
                Err(error) => {
                    tracing::error!(%error, offset, "the controller's records conflict with this broker's metadata");
                    tokio::time::sleep(METADATA_WAIT).await;
                }
            },
            Err(ControllerError::Rejected(Rejection::QuorumBehind)) => return,
            // The heartbeats report a missing controller.
            Err(_) => tokio::time::sleep(RETRY_BACKOFF).await,
        }
    }
}

fn apply(image: &MetadataImage, update: MetadataUpdate) -> Result<MetadataImage, ApplyError> {
    match update {
        MetadataUpdate::Records(records) => {
            records.iter().try_fold(image.clone(), |image, changes| image.applying(changes))
        }
        MetadataUpdate::Snapshot { changes, end_offset } => MetadataImage::from_changes(&changes, end_offset),
    }
}

/// Passes on the images of the local voter, on a node that is only a controller.
pub(crate) async fn follow_voter(cluster: &Cluster, controller: &Controller) {
    // The voter's snapshot may have credentials that its log has replaced.
    while !controller.has_caught_up() {
        tokio::time::sleep(RETRY_BACKOFF).await;
    }
    let mut images = controller.quorum.metadata().subscribe();
    loop {
        cluster.committed.send_replace(Arc::clone(&images.borrow_and_update()));
        if images.changed().await.is_err() {
            return;
        }
    }
}
