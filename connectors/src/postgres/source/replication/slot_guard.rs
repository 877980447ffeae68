//! Watches the slot while the task runs: the server keeps its log for it, until the disk is full.

use std::time::Duration;

use tidemill_connect_api::{ConnectorError, Gauges};

use super::missed_changes::MissedChanges;
use crate::postgres::source::catalog::Catalog;
use crate::postgres::source::config::options::Options;
use crate::postgres::source::start_plan::Slot;

/// How long the server may take to answer. One that never does is gone, even if nobody has told the connection.
const PATIENCE: Duration = Duration::from_secs(60);
const MEBIBYTE: u64 = 1024 * 1024;

/// What the task does with its slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Use {
    /// It reads changes.
    Reads,
    /// It will read changes later.
    Needs,
    /// It has no use for it any more.
    None,
}

/// See the module.
#[derive(Default)]
pub(crate) struct SlotGuard {
    looked: Duration,
    is_warned: bool,
}

impl SlotGuard {
    /// Says whether it is time to look, and that it is done.
    pub(crate) fn is_due(&mut self, now: Duration, options: &Options) -> bool {
        let is_due = now.saturating_sub(self.looked) >= options.status_interval;
        if is_due {
            self.looked = now;
        }
        is_due
    }

    /// Looks at the slot.
    pub(crate) async fn look(
        &mut self,
        catalog: &mut Catalog,
        options: &Options,
        use_of_slot: Use,
        gauges: &dyn Gauges,
    ) -> Result<(), ConnectorError> {
        let slot = tokio::time::timeout(PATIENCE, catalog.slot(&options.slot)).await;
        let slot =
            slot.map_err(|error| ConnectorError::retriable("ask the server for the slot", error))??;
        gauges.set("ReplicationSlotKeptBytes", slot.as_ref().map_or(0.0, |slot| slot.kept_bytes as f64));
        let behind = slot.as_ref().map_or(0, |slot| slot.end_lsn.saturating_sub(slot.confirmed_lsn));
        gauges.set("BytesBehindSource", behind as f64);
        if use_of_slot != Use::None {
            super::publication::check_not_skipping(&mut catalog.connection, options).await?;
        }
        self.judge(slot.as_ref(), use_of_slot, options)
    }

    fn judge(
        &mut self,
        slot: Option<&Slot>,
        use_of_slot: Use,
        options: &Options,
    ) -> Result<(), ConnectorError> {
        let name = &options.slot;
        let Some(slot) = slot else {
            return if use_of_slot == Use::None {
                Ok(())
            } else {
                Err(MissedChanges::NoSlot.into_error(options))
            };
        };
        if slot.is_lost && use_of_slot != Use::None {
            return Err(MissedChanges::Removed.into_error(options));
        }
        if use_of_slot == Use::Reads && !slot.is_active {
            let reason = "the server has ended the session that sends changes";
            return Err(ConnectorError::retriable(format!("read from the replication slot {name}"), reason));
        }
        let max = options.slot_lag.max_bytes.unwrap_or(u64::MAX);
        let is_over = slot.kept_bytes > max;
        if is_over && (options.slot_lag.ends_task || !self.is_warned) {
            let reason = format!(
                "the server keeps {} MiB of its log for the replication slot {name}, more than slot.lag.max.bytes={max}",
                slot.kept_bytes / MEBIBYTE
            );
            let remedy = format!(
                "Look for transactions that are open for long and for what slows the connector down. To give the slot up before \
                 the disk is full, stop the connector and run SELECT pg_drop_replication_slot('{name}')"
            );
            if options.slot_lag.ends_task {
                let action = format!("go on within slot.lag.max.bytes (slot.lag.action=fail). {remedy}");
                return Err(ConnectorError::failed(action, reason));
            }
            tracing::warn!("{reason}. {remedy}");
        }
        self.is_warned = is_over;
        Ok(())
    }
}
