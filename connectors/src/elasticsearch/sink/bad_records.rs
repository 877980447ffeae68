//! Applies the configured error policy to records that are invalid or that the server rejects.

use std::sync::Arc;

use tidemill_connect_api::{ConnectorError, ErrantRecords, Origin};

use super::config::OnBadRecord;

/// Wraps the task's errant record reporter.
#[derive(Clone)]
pub(super) struct BadRecordReporter {
    errant: Arc<dyn ErrantRecords>,
}

impl BadRecordReporter {
    pub(super) fn new(errant: Arc<dyn ErrantRecords>) -> Self {
        Self { errant }
    }

    /// Reports a record, which sends it to the dead letter queue if one is configured. An error fails the
    /// task.
    pub(super) async fn report(
        &self,
        policy: OnBadRecord,
        origin: &Origin,
        reason: String,
    ) -> Result<(), ConnectorError> {
        if policy == OnBadRecord::Warn {
            tracing::warn!(%origin, "skipping record: {reason}");
        }
        let action = format!("write the record of {origin} (errors.tolerance=all skips such records)");
        let reported = self.errant.report(origin.clone(), ConnectorError::failed(action, reason)).await;
        match reported {
            // `errors.tolerance` is `none`, but the sink's own policy skips this record.
            Err(ConnectorError::Failed { .. }) if policy != OnBadRecord::Report => Ok(()),
            reported => reported,
        }
    }
}
