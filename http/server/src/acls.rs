//! A copy of the Kafka cluster's ACLs, refreshed when a request needs it.

use std::sync::Arc;
use std::time::Duration;

use tidemill_access::{AclFilter, AclSet};
use tidemill_client::{Admin, AdminError, ErrorCode};
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use crate::authentication::Rejection;

/// The age at which a request refreshes the copy.
const MAX_AGE: Duration = Duration::from_secs(1);
/// How long the copy stays in use while it cannot be refreshed.
const MAX_STALE_AGE: Duration = Duration::from_secs(300);
/// How long a request waits for a refresh, and how long requests do not try again after a failure.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(3);

/// The ACLs of a cluster.
pub(crate) struct ClusterAcls {
    admin: Admin,
    /// Locked during a refresh.
    snapshot: Mutex<Snapshot>,
}

struct Snapshot {
    /// `None` if the cluster has no authorizer.
    acls: Option<Arc<AclSet>>,
    loaded: Instant,
    next_refresh: Instant,
}

impl ClusterAcls {
    /// Loads the ACLs for the first time.
    pub(crate) async fn load(admin: Admin) -> Result<Self, AdminError> {
        let copy = Snapshot::load(&admin).await?;
        if copy.acls.is_none() {
            tidemill_config::warn(
                &"the Kafka cluster has no authorizer, so every authenticated caller may do everything",
            );
        }
        Ok(Self { admin, snapshot: Mutex::new(copy) })
    }

    /// Returns the ACLs, or `None` if the cluster has no authorizer.
    pub(crate) async fn current(&self) -> Result<Option<Arc<AclSet>>, Rejection> {
        let mut copy = self.snapshot.lock().await;
        if Instant::now() >= copy.next_refresh {
            let loaded = timeout(REFRESH_TIMEOUT, Snapshot::load(&self.admin))
                .await
                .map_err(|error| error.to_string());
            match loaded.and_then(|loaded| loaded.map_err(|error| error.to_string())) {
                Ok(fresh) => *copy = fresh,
                Err(error) => {
                    tracing::warn!(error, "cannot refresh the ACLs");
                    copy.next_refresh = Instant::now() + REFRESH_TIMEOUT;
                }
            }
        }
        if copy.loaded.elapsed() > MAX_STALE_AGE {
            return Err(Rejection::Unavailable("cannot read the ACLs from the Kafka cluster".to_owned()));
        }
        Ok(copy.acls.clone())
    }
}

impl Snapshot {
    async fn load(admin: &Admin) -> Result<Self, AdminError> {
        let acls = match admin.describe_acls(&AclFilter::default()).await {
            Ok(acls) => Some(Arc::new(acls.into_iter().collect())),
            Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => None,
            Err(error) => return Err(error),
        };
        let loaded = Instant::now();
        Ok(Self { acls, loaded, next_refresh: loaded + MAX_AGE })
    }
}
