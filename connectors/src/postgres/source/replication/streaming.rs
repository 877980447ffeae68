//! How the task follows changes: until a snapshot is due, with the rows between them that signals ask for.

use pgwire_replication::ReplicationEvent;
use tidemill_connect_api::{ConnectorError, SourceBatch};
use tidemill_environment::Clock;

use super::changes::ChangeError;
use super::pgoutput::Relation;
use crate::postgres::connection::{execute, failure};
use crate::postgres::source::position::SnapshotPosition;
use crate::postgres::source::snapshot::reader::Snapshot;
use crate::postgres::source::snapshot::signals::Signal;
use crate::postgres::source::task::{PATIENCE, Phase, Running};

impl Running {
    /// Reads whole transactions, or a part of one that is too large.
    pub(crate) async fn read_changes(&mut self) -> Result<SourceBatch, ConnectorError> {
        let is_at_snapshot = self.follow_changes().await?;
        let Some(lsn) = self.changes.position() else {
            let is_too_large = self.changes.records.count() >= self.options.max_queue;
            let records = if is_too_large { self.changes.take().0 } else { Vec::new() };
            return Ok(SourceBatch { records, offsets: Vec::new() });
        };
        self.beat().await?;
        let (records, signals) = self.changes.take();
        let now = self.clock.now().monotonic;
        let has_moved = lsn > self.told.0 && now.saturating_sub(self.told.1) >= self.options.status_interval;
        self.is_place_due |= !records.is_empty() || !signals.is_empty() || is_at_snapshot || has_moved;
        let at_once = self.obey(signals).await?;
        if !at_once.is_empty() {
            let whole = self.snapshot.as_ref().is_some_and(|due| due.tables.is_none());
            let due = SnapshotPosition { tables: (!whole).then_some(at_once), ..SnapshotPosition::default() };
            self.snapshot = Some(due.clone());
            self.end_changes().await;
            self.phase = Phase::catch_up(&self.options, due, lsn);
        } else if is_at_snapshot && let Some(next) = self.end_changes().await {
            self.begin_rows(next);
        }
        // The rows of a chunk have one place to go on from, behind all of them.
        let is_told = self.is_place_due && !self.changes.is_window_begun();
        if is_told {
            (self.told, self.is_place_due) = ((lsn, now), false);
        }
        self.events += records.len();
        self.gauges.set("TotalNumberOfEventsSeen", self.events as f64);
        self.gauges.set("NumberOfCommittedTransactions", self.changes.transactions as f64);
        Ok(SourceBatch { records, offsets: if is_told { vec![self.offset(lsn)] } else { Vec::new() } })
    }

    /// Takes events until there are enough records, or none for a while. Says whether the moment of the snapshot is reached.
    async fn follow_changes(&mut self) -> Result<bool, ConnectorError> {
        /// After so many events, the clock is looked at.
        const LOOK: usize = 1024;
        let deadline = self.clock.now().monotonic + PATIENCE;
        let patience = tokio::time::sleep(PATIENCE);
        tokio::pin!(patience);
        for taken in 1_usize.. {
            let (has_place, known) = (!self.changes.has_window(), self.changes.known_transactions());
            self.incremental.advance(has_place, known, &mut self.catalog).await?;
            let (count, is_whole) = (self.changes.records.count(), self.changes.position().is_some());
            let is_enough = count >= self.options.max_queue || is_whole && count >= self.options.max_batch;
            if is_enough || taken.is_multiple_of(LOOK) && self.clock.now().monotonic > deadline {
                break;
            }
            let Phase::Changes { stream, next } = &mut self.phase else { return Ok(false) };
            let (is_reading, held, options) = (self.incremental.is_reading(), &mut self.held, &self.options);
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
                }), if !is_reading || held.is_none() => event?,
                () = std::future::ready(()), if is_whole && count > 0 => break,
                () = &mut patience => break,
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
            self.take_event(event).await?;
        }
        if self.changes.records.count() > 0 {
            self.gauges.set("MilliSecondsBehindSource", self.changes.age_ms() as f64);
        }
        Ok(false)
    }

    async fn take_event(&mut self, event: ReplicationEvent) -> Result<(), ConnectorError> {
        let is_idle = matches!(event, ReplicationEvent::KeepAlive { .. });
        let failed = |error: ChangeError| ConnectorError::failed("make a record of a change", error);
        if let Some(relation) = self.changes.outdated(&event) {
            self.define(relation).await?;
        }
        if let Some(request) = self.changes.reselection(&event) {
            self.catalog.wait_until_visible(self.changes.transaction()).await?;
            self.changes.reselected =
                self.options.reselection.run(&mut self.catalog.connection, &request).await?;
        }
        if let Some(relation) = self.changes.event(event).map_err(failed)? {
            self.define(relation).await?;
        }
        if is_idle && self.changes.records.count() == 0 {
            self.gauges.set("MilliSecondsBehindSource", 0.0);
        }
        Ok(())
    }

    /// Works out what becomes of the rows of a table from now on.
    async fn define(&mut self, relation: Relation) -> Result<(), ConnectorError> {
        let id = relation.id;
        self.catalog.wait_until_visible(self.changes.transaction()).await?;
        self.changes.define(id, self.catalog.table_of_relation(relation, &self.options).await?);
        Ok(())
    }

    /// Does what signals ask for. Returns the tables whose rows are to be read at one moment, while changes wait.
    async fn obey(&mut self, signals: Vec<Signal>) -> Result<Vec<String>, ConnectorError> {
        let mut at_once = Vec::new();
        for signal in signals {
            at_once.extend(self.incremental.obey(signal, &mut self.catalog).await?);
            if !self.incremental.has_chunk() {
                self.changes.drop_window();
            }
        }
        self.gauges.set("SnapshotPaused", if self.incremental.position().is_paused { 1.0 } else { 0.0 });
        Ok(at_once)
    }

    /// Ends the stream of changes. Returns the snapshot whose rows follow. Those of a chunk are older: they are read anew.
    async fn end_changes(&mut self) -> Option<Snapshot> {
        self.incremental.give_up_chunk();
        self.changes.drop_window();
        self.held = None;
        let Phase::Changes { stream, next } = std::mem::replace(&mut self.phase, Phase::Rest) else {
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
