//! Records that can be no documents, and what the configuration wants to become of them.

use std::sync::Arc;

use tidemill_connect_api::{ConnectorError, ErrantRecords, Origin};

use super::config::OnBadRecord;

/// See the module.
#[derive(Clone)]
pub(super) struct Refusals {
    errant: Arc<dyn ErrantRecords>,
}

impl Refusals {
    pub(super) fn new(errant: Arc<dyn ErrantRecords>) -> Self {
        Self { errant }
    }

    /// Reports a record: the dead letter queue gets it, if there is one. An error ends the task.
    pub(super) async fn report(
        &self,
        policy: OnBadRecord,
        origin: &Origin,
        reason: String,
    ) -> Result<(), ConnectorError> {
        if policy == OnBadRecord::Warn {
            tracing::warn!(%origin, "a record is skipped: {reason}");
        }
        let action = format!("write the record of {origin} (errors.tolerance=all skips such records)");
        let reported = self.errant.report(origin.clone(), ConnectorError::failed(action, reason)).await;
        match reported {
            // Errors are not tolerated in general, but this one is.
            Err(ConnectorError::Failed { .. }) if policy != OnBadRecord::Report => Ok(()),
            reported => reported,
        }
    }
}
