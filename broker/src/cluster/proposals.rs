//! Changes the metadata of a cluster. The broker computes a change from its own image, as a standalone broker does, and the
//! controller commits it if no conflicting change has come first. Otherwise the broker catches up and computes it again.

use std::time::Duration;

use tokio::time::{Instant, timeout_at};

use super::node::Cluster;
use crate::broker_state::BrokerState;
use crate::catalog::change::Change;
use crate::catalog::image::MetadataImage;
use crate::catalog::metadata::CommitError;
use crate::peer::messages::{ControllerRequest, Verdict};

/// The time limit of a change, without the time that this broker's disk takes. It covers the election of a new controller.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(8);

/// Commits the changes of `decide`, and returns its result once this broker's image has them.
///
/// The controller also confirms an empty list, so a result such as "unknown topic" never comes from an outdated image.
pub(crate) async fn propose<T>(
    broker: &BrokerState,
    cluster: &Cluster,
    mut decide: impl FnMut(&MetadataImage) -> (Vec<Change>, T),
) -> Result<T, CommitError> {
    let mut deadline = Instant::now() + TIMEOUT;
    let timed_out = |_| CommitError::Unconfirmed { reason: format!("no response within {TIMEOUT:?}") };
    let turn = timeout_at(deadline, cluster.proposing.lock()).await.map_err(timed_out)?;
    loop {
        let image = broker.metadata.image();
        let (changes, result) = crate::environment::blocking(|| decide(&image));
        let id = broker.random.lock().next_u64();
        let request =
            ControllerRequest::Propose { broker: broker.node_id, id, base: image.end_offset(), changes };
        let verdict =
            cluster.client.call_within(request, deadline.saturating_duration_since(Instant::now())).await;
        let Verdict { is_accepted, end_offset } =
            verdict.map_err(|error| CommitError::Unconfirmed { reason: error.to_string() })?;
        let mut committed = cluster.committed.subscribe();
        let fetched = async { drop(committed.wait_for(|image| image.end_offset() >= end_offset).await) };
        timeout_at(deadline, fetched).await.map_err(timed_out)?;
        if is_accepted {
            drop(turn);
            broker.metadata.reaches(end_offset).await;
            return Ok(result);
        }
        let applying_since = Instant::now();
        broker.metadata.reaches(end_offset).await;
        deadline += applying_since.elapsed();
    }
}
