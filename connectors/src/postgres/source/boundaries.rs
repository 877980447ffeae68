//! Tells the worker when the records so far are a committed state of the database.
//!
//! That is so between two transactions, except:
//!
//! * while a snapshot is pending or being read;
//! * after a restart, until the stream has passed the WAL position of the start, because the topics may already have later
//!   changes than those that are sent again;
//! * for a table that is being repaired;
//! * for a table with a reselected value, until the stream has passed the time at which that value was read.

use std::collections::BTreeMap;

use sqlx::{PgConnection, Row};
use tidemill_connect_api::{ConnectorError, SourceBoundary};

use super::task::{SourcePhase, StartedSource};
use crate::postgres::connection::failure;

/// The query for the LSN up to which the server can stream changes.
pub(super) const CURRENT_LSN: &str = "SELECT (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() \
     ELSE pg_current_wal_flush_lsn() END - '0/0'::pg_lsn)::int8";

#[derive(Default)]
pub(super) struct Boundaries {
    /// The stream may repeat the changes before this LSN.
    pub(super) repeated_until: u64,
    /// The topics with reselected values, each with an LSN after the last read; `None` until it is looked up.
    reselected: BTreeMap<String, Option<u64>>,
    /// The number of transactions at the last poll.
    transactions: usize,
    /// The time at which the streamed state was last known to be current, in epoch milliseconds.
    time_ms: i64,
}

pub(super) async fn current_lsn(connection: &mut PgConnection) -> Result<u64, ConnectorError> {
    let row = sqlx::raw_sql(CURRENT_LSN).fetch_one(connection).await;
    let lsn = row.and_then(|row| row.try_get::<i64, _>(0));
    lsn.map(i64::cast_unsigned).map_err(|error| failure("read the current WAL position", error))
}

impl Boundaries {
    pub(super) fn note_reselection(&mut self, topic: String) {
        self.reselected.insert(topic, None);
    }

    /// Notes the time at which the state of a snapshot was current.
    pub(super) fn note_snapshot(&mut self, time_ms: i64) {
        self.time_ms = time_ms;
    }
}

impl StartedSource {
    /// Notes that a poll has ended between two transactions, at `lsn`.
    pub(super) async fn reach_boundary(&mut self, lsn: u64, now_ms: i64) -> Result<(), ConnectorError> {
        let boundaries = &mut self.boundaries;
        let is_idle = std::mem::replace(&mut boundaries.transactions, self.changes.transactions)
            == self.changes.transactions;
        boundaries.time_ms = if is_idle { now_ms } else { self.changes.last_commit_ms() };
        if boundaries.reselected.values().any(Option::is_none) {
            let read_before = current_lsn(&mut self.catalog.connection).await?;
            boundaries.reselected.values_mut().for_each(|until| *until = until.or(Some(read_before)));
        }
        boundaries.reselected.retain(|_, until| *until > Some(lsn));
        Ok(())
    }

    pub(super) fn current_boundary(&self) -> Option<SourceBoundary> {
        let lsn = self.changes.position().filter(|lsn| *lsn >= self.boundaries.repeated_until)?;
        let is_streaming = matches!(self.phase, SourcePhase::Changes { .. } | SourcePhase::Rest);
        if !is_streaming || self.snapshot.is_some() || self.changes.records.count() > 0 {
            return None;
        }
        let mut boundary = SourceBoundary::new(lsn, self.boundaries.time_ms);
        boundary.unsettled_topics.extend(self.drift.repaired_topics());
        boundary.unsettled_topics.extend(self.boundaries.reselected.keys().cloned());
        Some(boundary)
    }
}
