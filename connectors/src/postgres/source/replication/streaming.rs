//! The task's streaming phase: receives changes until a snapshot is due, and handles signals, incremental
//! snapshot chunks and heartbeats.

use std::time::Duration;

use pgwire_replication::ReplicationEvent;
use tidemill_connect_api::{ConnectorError, SourceBatch};
use tidemill_environment::Clock;

use super::changes::CatalogLookup;
use super::changes::ChangeError;
use super::pgoutput::Relation;
use crate::postgres::connection::{execute, failure, locked_action};
use crate::postgres::source::definitions::TableHistory;
use crate::postgres::source::drift::Incident;
use crate::postgres::source::position::SnapshotPosition;
use crate::postgres::source::snapshot::reader::Snapshot;
use crate::postgres::source::snapshot::signals::Signal;
use crate::postgres::source::task::{POLL_TIMEOUT, SourcePhase, StartedSource};

/// The poll timeout while a check or a repair waits for its next step.
const BUSY_POLL_TIMEOUT: Duration = Duration::from_millis(50);

impl StartedSource {
    /// Returns complete transactions, or part of one that exceeds `max.queue.size`.
    pub(crate) async fn read_changes(&mut self) -> Result<SourceBatch, ConnectorError> {
        let is_at_snapshot = self.follow_changes().await?;
        let Some(lsn) = self.changes.position() else {
            self.note_incidents();
            // The marks for a TRUNCATE must follow exactly the records before it.
            let is_too_large =
                self.changes.records.count() >= self.options.max_queue || self.drift.wants_marks();
            let records = if is_too_large { self.changes.take().0 } else { Vec::new() };
            return Ok(SourceBatch { records, offsets: Vec::new() });
        };
        self.beat().await?;
        self.reach_boundary(lsn, self.clock.now().wall_ms).await?;
        let repaired_tables = self.follow_drift(lsn).await?;
        let (records, signals) = self.changes.take();
        let now = self.clock.now().monotonic;
        let has_moved =
            lsn > self.emitted_lsn && now.saturating_sub(self.emitted_at) >= self.options.status_interval;
        self.is_offset_due |= !records.is_empty() || !signals.is_empty() || is_at_snapshot || has_moved;
        self.is_offset_due |= self.drift.has_changed() || self.drift.is_sweeping();
        let mut blocking_tables = self.handle_signals(signals).await?;
        blocking_tables.extend(repaired_tables);
        if !blocking_tables.is_empty() {
            let whole = self.snapshot.as_ref().is_some_and(|due| due.tables.is_none());
            blocking_tables.extend(self.snapshot.take().and_then(|due| due.tables).into_iter().flatten());
            let due = SnapshotPosition {
                tables: (!whole).then_some(blocking_tables),
                ..SnapshotPosition::default()
            };
            self.snapshot = Some(due.clone());
            self.end_changes().await;
            self.phase = SourcePhase::catch_up(&self.options, due, lsn);
        } else if is_at_snapshot && let Some(next) = self.end_changes().await {
            self.begin_rows(next);
        }
        // A chunk has a single resume point, after all its rows, so no offset is emitted in the middle of
        // one.
        let emits_offset = self.is_offset_due && !self.changes.is_window_begun();
        if emits_offset {
            self.emitted_lsn = lsn;
            self.emitted_at = now;
            self.is_offset_due = false;
        }
        self.events += records.len();
        self.gauges.set("TotalNumberOfEventsSeen", self.events as f64);
        self.gauges.set("NumberOfCommittedTransactions", self.changes.transactions as f64);
        Ok(SourceBatch { records, offsets: if emits_offset { self.offsets(lsn) } else { Vec::new() } })
    }

    /// Processes events until there are enough records or the poll times out. Returns whether the LSN of the
    /// pending snapshot was reached.
    async fn follow_changes(&mut self) -> Result<bool, ConnectorError> {
        /// Number of events between checks of the deadline.
        const DEADLINE_CHECK_EVENTS: usize = 1024;
        let poll_timeout =
            if self.drift.is_busy() || self.checker.is_busy() { BUSY_POLL_TIMEOUT } else { POLL_TIMEOUT };
        let deadline = self.clock.now().monotonic + poll_timeout;
        let timeout = tokio::time::sleep(poll_timeout);
        tokio::pin!(timeout);
        for taken in 1_usize.. {
            let is_emitted = !self.changes.has_window();
            let known = self.changes.known_transactions();
            self.incremental.advance(is_emitted, known, &mut self.catalog).await?;
            let count = self.changes.records.count();
            let is_whole = self.changes.position().is_some();
            let is_enough = count >= self.options.max_queue || is_whole && count >= self.options.max_batch;
            if is_enough
                || taken.is_multiple_of(DEADLINE_CHECK_EVENTS) && self.clock.now().monotonic > deadline
            {
                break;
            }
            let SourcePhase::Changes { stream, next } = &mut self.phase else { return Ok(false) };
            let awaits_chunk = self.held.as_ref().is_some_and(|event| self.incremental.holds(event));
            let is_reading = self.incremental.is_reading();
            let held = &mut self.held;
            let options = &self.options;
            let event = tokio::select! {
                biased;
                chunk = self.incremental.arrival(), if is_reading => {
                    chunk?.into_iter().for_each(|chunk| self.changes.open_window(chunk));
                    continue;
                }
                event = tokio::task::unconstrained(async {
                    match held.take() {
                        Some(event) => Ok(event),
                        None => stream.next(options).await,
                    }
                }), if !awaits_chunk => event?,
                () = std::future::ready(()), if is_whole && count > 0 => break,
                () = &mut timeout => break,
            };
            if self.incremental.holds(&event) {
                self.held = Some(event);
                continue;
            }
            if let Some(snapshot) = next
                && self.changes.is_beyond(snapshot.lsn, &event)
            {
                self.changes.skip_to(snapshot.lsn);
                return Ok(true);
            }
            if count == 0 {
                // The wait for the first event may have been long, and `ts_ms` must not precede the commit.
                self.changes.records.now_ms = self.clock.now().wall_ms;
            }
            if !self.take_or_hold_event(event).await? {
                break;
            }
            if matches!(self.changes.incidents.last(), Some(Incident::Truncated { .. })) {
                break;
            }
        }
        if self.changes.records.count() > 0 {
            self.gauges.set("MilliSecondsBehindSource", self.changes.age_ms() as f64);
        }
        Ok(false)
    }

    /// Returns whether an event is processed. One that needs a locked table is held for the next poll, so that the status
    /// can name the table meanwhile.
    async fn take_or_hold_event(&mut self, event: ReplicationEvent) -> Result<bool, ConnectorError> {
        self.locked_action = None;
        let Err(error) = self.take_event(event.clone()).await else { return Ok(true) };
        let Some(action) = locked_action(&error) else { return Err(error) };
        self.locked_action = Some(action.to_owned());
        self.changes.forget_new_labels();
        self.held = Some(event);
        Ok(false)
    }

    async fn take_event(&mut self, mut event: ReplicationEvent) -> Result<(), ConnectorError> {
        let is_idle = matches!(event, ReplicationEvent::KeepAlive { .. });
        let failed = |error: ChangeError| ConnectorError::failed("convert a change to a record", error);
        if let Some(generated) = self.changes.generated_columns(&event)
            && let ReplicationEvent::XLogData { data, .. } = &mut event
        {
            self.catalog.wait_until_visible(self.changes.transaction()).await?;
            *data = generated.complete(&mut self.catalog.connection, data.clone()).await?;
        }
        if let Some(relation) = self.changes.outdated(&event) {
            self.define(relation, false).await?;
        }
        if let Some(request) = self.changes.reselection(&event) {
            self.catalog.wait_until_visible(self.changes.transaction()).await?;
            self.changes.reselected =
                self.options.reselection.run(&mut self.catalog.connection, &request).await?;
            self.boundaries.note_reselection(self.options.topics.of(&request.table));
        }
        match self.changes.event(event.clone()).map_err(failed)? {
            None => {}
            Some(CatalogLookup::Type(name)) => self.catalog.note_type(name),
            Some(CatalogLookup::Table(relation)) => self.define(relation, false).await?,
            Some(CatalogLookup::NullableTable(relation)) => {
                let table = format!("{}.{}", relation.schema, relation.table);
                self.define(relation, true).await?;
                if self.changes.event(event).map_err(failed)?.is_some() {
                    return Err(ConnectorError::failed(
                        format!("convert a change of {table}"),
                        "a key column is NULL",
                    ));
                }
            }
        }
        if is_idle && self.changes.records.count() == 0 {
            self.gauges.set("MilliSecondsBehindSource", 0.0);
        }
        Ok(())
    }

    /// Loads the schemas and converters for subsequent changes of a table.
    async fn define(&mut self, relation: Relation, is_nullable: bool) -> Result<(), ConnectorError> {
        let transaction = self.changes.transaction();
        self.catalog.wait_until_visible(transaction).await?;
        let history = TableHistory { key: self.drift.key_of(relation.id), is_nullable, transaction };
        let streamed = self.catalog.table_of_relation(relation.clone(), history, &self.options).await?;
        self.changes.define(relation, streamed);
        Ok(())
    }

    /// Executes signals. Returns the tables that need a blocking snapshot.
    async fn handle_signals(&mut self, signals: Vec<Signal>) -> Result<Vec<String>, ConnectorError> {
        let mut blocking_tables = Vec::new();
        for signal in signals {
            blocking_tables.extend(self.incremental.handle_signal(signal, &mut self.catalog).await?);
            if !self.incremental.has_chunk() {
                self.changes.drop_window();
            }
        }
        self.gauges.set("SnapshotPaused", if self.incremental.position().is_paused { 1.0 } else { 0.0 });
        Ok(blocking_tables)
    }

    /// Closes the change stream and returns the pending snapshot. A pending incremental chunk is older than
    /// that snapshot, so it is discarded and read again later.
    async fn end_changes(&mut self) -> Option<Snapshot> {
        self.incremental.discard_chunk();
        self.changes.drop_window();
        self.held = None;
        let SourcePhase::Changes { stream, next } = std::mem::replace(&mut self.phase, SourcePhase::Rest)
        else {
            return None;
        };
        stream.close().await;
        next
    }

    /// Sends a heartbeat if one is due.
    async fn beat(&mut self) -> Result<(), ConnectorError> {
        let Some(interval) = self.options.records.heartbeat_interval else { return Ok(()) };
        let now = self.clock.now().monotonic;
        if now.saturating_sub(self.heartbeat) >= interval {
            self.heartbeat = now;
            self.changes.records.heartbeat();
            let query = &self.options.records.heartbeat_query;
            if !query.is_empty() {
                let done = execute(&mut self.catalog.connection, query.clone()).await;
                done.map_err(|error| failure("run heartbeat.action.query", error))?;
            }
        }
        Ok(())
    }
}
