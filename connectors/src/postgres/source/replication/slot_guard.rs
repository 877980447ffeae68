//! Monitors the replication slot while the task runs. A lagging slot retains WAL, which can fill the server's
//! disk.

use std::time::Duration;

use tidemill_connect_api::{ConnectorError, Gauges};

use super::missed_changes::MissedChanges;
use crate::postgres::source::catalog::SourceCatalog;
use crate::postgres::source::config::options::SourceOptions;
use crate::postgres::source::start_plan::SlotState;

/// Timeout of the slot query. It detects a dead server whose TCP connection was never closed.
const QUERY_TIMEOUT: Duration = Duration::from_secs(60);
const MEBIBYTE: u64 = 1024 * 1024;

/// How the task currently uses its slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SlotUsage {
    /// It is streaming.
    Reads,
    /// It will stream after the snapshot.
    Needs,
    /// It no longer needs the slot.
    None,
}

/// Rate-limits the checks and the lag warning.
#[derive(Default)]
pub(crate) struct SlotGuard {
    looked: Duration,
    is_warned: bool,
    /// Whether the last check found that the task's replication session had ended.
    was_terminated: bool,
}

impl SlotGuard {
    /// Returns whether a check is due, and if so restarts the interval.
    pub(crate) fn is_due(&mut self, now: Duration, options: &SourceOptions) -> bool {
        let is_due = now.saturating_sub(self.looked) >= options.status_interval;
        if is_due {
            self.looked = now;
        }
        is_due
    }

    /// Updates the slot's metrics, and fails if it is missing, invalidated or, with `slot.lag.action=fail`,
    /// lagging.
    pub(crate) async fn look(
        &mut self,
        catalog: &mut SourceCatalog,
        options: &SourceOptions,
        use_of_slot: SlotUsage,
        gauges: &dyn Gauges,
    ) -> Result<(), ConnectorError> {
        let slot = tokio::time::timeout(QUERY_TIMEOUT, catalog.slot(&options.slot)).await;
        let slot = slot.map_err(|error| ConnectorError::retriable("query the replication slot", error))??;
        gauges.set("ReplicationSlotKeptBytes", slot.as_ref().map_or(0.0, |slot| slot.kept_bytes as f64));
        let behind = slot.as_ref().map_or(0, |slot| slot.end_lsn.saturating_sub(slot.confirmed_lsn));
        gauges.set("BytesBehindSource", behind as f64);
        if use_of_slot != SlotUsage::None {
            super::publication::check_not_skipping(&mut catalog.connection, options).await?;
        }
        self.judge(slot.as_ref(), use_of_slot, options)
    }

    fn judge(
        &mut self,
        slot: Option<&SlotState>,
        use_of_slot: SlotUsage,
        options: &SourceOptions,
    ) -> Result<(), ConnectorError> {
        let name = &options.slot;
        let Some(slot) = slot else {
            return if use_of_slot == SlotUsage::None {
                Ok(())
            } else {
                Err(MissedChanges::NoSlot.into_error(options))
            };
        };
        if slot.is_lost && use_of_slot != SlotUsage::None {
            return Err(MissedChanges::Removed.into_error(options));
        }
        // If the server ended the session with an error, the stream has that cause, which may be fatal. So only the second
        // check in a row reports the end, after the task has read from the stream.
        let is_terminated = use_of_slot == SlotUsage::Reads && !slot.is_active;
        if std::mem::replace(&mut self.was_terminated, is_terminated) && is_terminated {
            let reason = "the server terminated the replication session";
            return Err(ConnectorError::retriable(format!("read from the replication slot {name}"), reason));
        }
        let max = options.slot_lag.max_bytes.unwrap_or(u64::MAX);
        let is_over = slot.kept_bytes > max;
        if is_over && (options.slot_lag.ends_task || !self.is_warned) {
            let reason = format!(
                "the replication slot {name} retains {} MiB of WAL, more than slot.lag.max.bytes={max}",
                slot.kept_bytes / MEBIBYTE
            );
            let remedy = format!(
                "Check for long-running transactions and for a slow connector. To release the WAL before \
                 the disk fills up, stop the connector and run SELECT pg_drop_replication_slot('{name}')"
            );
            if options.slot_lag.ends_task {
                let action = format!("stay within slot.lag.max.bytes (slot.lag.action=fail). {remedy}");
                return Err(ConnectorError::failed(action, reason));
            }
            tracing::warn!("{reason}. {remedy}");
        }
        self.is_warned = is_over;
        Ok(())
    }
}
