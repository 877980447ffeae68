//! Connects the tracker to the stream, the snapshots and the worker.

use std::collections::HashSet;
use std::time::Duration;

use tidemill_connect_api::{ConnectorError, RepairEvent, RepairStep, SourceBoundary, TableSource};
use tidemill_environment::Clock;

use super::incidents::Incident;
use super::state::{Drift, RepairMethod, RepairStage, TableState};
use super::tracker::FIRST_SNAPSHOT;
use crate::postgres::source::catalog::PublishedTable;
use crate::postgres::source::config::selection::TableName;
use crate::postgres::source::events::source_block::ChangeOrigin;
use crate::postgres::source::events::table::TableDefinition;
use crate::postgres::source::task::{SourcePhase, StartedSource};

/// The pause before a repair whose snapshot has failed starts again.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

impl TableSource for StartedSource {
    fn is_table_topic(&self, topic: &str) -> bool {
        self.options.is_table_topic(topic)
    }

    fn captured_topics(&self) -> Option<HashSet<&str>> {
        let topics = || self.drift.tables.values().map(|table| table.topic.as_str()).collect();
        self.drift.shared.server.is_some().then(topics)
    }

    fn has_keyless_events(&self) -> bool {
        self.options.records.emits("t")
    }

    fn repairs_damage(&self) -> bool {
        self.options.repairs_drift && self.options.snapshot.mode.has_changes
    }

    fn repair_steps(&self) -> Vec<RepairStep> {
        // A snapshot that is pending now is older than the marks would be.
        let is_streaming = matches!(self.phase, SourcePhase::Changes { .. }) && self.snapshot.is_none();
        let is_caught_up = self.changes.position().is_some_and(|lsn| lsn >= self.drift.resumed_lsn);
        self.drift.steps(is_streaming && is_caught_up && self.clock.now().monotonic >= self.checker.retry_at)
    }

    fn notify(&mut self, event: RepairEvent) {
        match event {
            RepairEvent::Enabled => {
                self.drift.is_enabled = self.options.snapshot.mode.has_changes;
                self.changes.records.deletes_truncated_keys =
                    self.options.repairs_drift && self.options.records.emits("d");
            }
            RepairEvent::Marked { topic, marks, is_empty } => {
                self.discard_chunk_of(&topic);
                self.drift.marked(&topic, marks, is_empty);
            }
            RepairEvent::Swept { topic, marks, must_repeat } => self.drift.swept(&topic, &marks, must_repeat),
            RepairEvent::Requested { id, topics } => self.drift.request(id, &topics),
            RepairEvent::OffsetsWanted => self.is_offset_due = true,
            RepairEvent::Damaged { topic, cause } if self.options.repairs_drift => {
                let is_idle = |table: &&TableState| {
                    table.topic == topic && table.drift.is_none() && table.fingerprint.is_some()
                };
                if let Some(table) = self.drift.tables.values().find(is_idle).map(|table| table.name.clone())
                {
                    self.drift.note(&table, &format!("{}: {cause}", Drift::DAMAGED_TOPIC), RepairMethod::Own);
                }
            }
            _ => {}
        }
    }

    fn wants_commit(&mut self) -> bool {
        std::mem::take(&mut self.drift.wants_commit)
    }

    fn has_boundaries(&self) -> bool {
        true
    }

    fn boundary(&self) -> Option<SourceBoundary> {
        self.current_boundary()
    }
}

impl StartedSource {
    /// Has the pending chunk of a topic's table read again. A sweep keeps the keys that are written after its marks, so no
    /// row that was read before them may follow them.
    fn discard_chunk_of(&mut self, topic: &str) {
        if self.incremental.current_table().is_some_and(|table| self.options.topics.of(table) == topic) {
            self.incremental.discard_chunk();
            self.changes.drop_window();
        }
    }

    /// Passes on what the changes so far have revealed.
    pub(crate) fn note_incidents(&mut self) {
        let incidents = std::mem::take(&mut self.changes.incidents);
        for incident in incidents.into_iter().filter(|_| self.drift.is_enabled).collect::<Vec<_>>() {
            if matches!(incident, Incident::Defined { .. }) {
                self.checker.hurry();
            }
            self.drift.note_incident(incident, self.changes.records.commit_lsn);
        }
        for (table, message) in self.options.losses.take() {
            self.drift.note_loss(table, message);
        }
    }

    /// Advances the checks and the repairs, between two transactions. Returns the patterns of the tables that need a
    /// blocking snapshot.
    pub(crate) async fn follow_drift(&mut self, lsn: u64) -> Result<Vec<String>, ConnectorError> {
        self.note_incidents();
        if !self.drift.is_enabled {
            return Ok(Vec::new());
        }
        let now = self.clock.now().monotonic;
        if !self.drift.awaited_checks.is_empty() {
            self.checker.hurry();
        }
        if let Some(observation) = self.checker.poll(&self.drift, lsn, now).await {
            self.drift.apply(observation);
        }
        for (name, outcome) in std::mem::take(&mut self.incremental.ended_repairs) {
            let copying = self.drift.stages().find(|(table, _)| table.name.to_string() == name);
            let Some((table, RepairStage::Copying(marks))) = copying else { continue };
            let next = match &outcome {
                Ok(()) => RepairStage::Sweeping { marks: marks.clone(), has_rows: true },
                Err(_) => RepairStage::Marking(RepairMethod::Own),
            };
            let table = table.name.clone();
            self.drift.advance(&table, Some(next));
            if let Err(error) = outcome {
                self.checker.retry_at = now + RETRY_PAUSE;
                self.drift
                    .note_loss(table, format!("its repair cannot read it, and is tried again: {error}"));
            }
        }
        self.send_marked_tables(lsn).await
    }

    /// Starts to send the rows of the tables whose topics are marked.
    async fn send_marked_tables(&mut self, lsn: u64) -> Result<Vec<String>, ConnectorError> {
        let marked = |(table, stage): (&TableState, &RepairStage)| match stage {
            RepairStage::Marked(marks) => Some((table.clone(), marks.clone())),
            _ => None,
        };
        let mut blocking_tables = Vec::new();
        for (table, marks) in self.drift.stages().filter_map(marked).collect::<Vec<_>>() {
            let name = table.name.clone();
            let next = match table.fingerprint.as_ref().and_then(|known| u32::try_from(known.id).ok()) {
                None if table.is_gone => {
                    self.clear_dropped_table(&name, lsn).await?;
                    RepairStage::Sweeping { marks, has_rows: false }
                }
                // The check that finds the table starts the repair again.
                None => RepairStage::Reported,
                Some(id) => {
                    let published = PublishedTable { name: name.clone(), id, is_partitioned: false };
                    if self.drift.has_gained_key(&table) {
                        self.clear_keyless_rows(&published, lsn).await?;
                    }
                    if self.catalog.chunk_key(&published).await?.is_empty()
                        || self.catalog.is_standby().await?
                    {
                        blocking_tables.push(regex::escape(&name.to_string()));
                        RepairStage::Snapshot(marks)
                    } else {
                        if self.incremental.repair(name.to_string()) {
                            self.changes.drop_window();
                        }
                        RepairStage::Copying(marks)
                    }
                }
            };
            tracing::info!(table = %name, cause = table.drift.map(|drift| drift.cause), "repairing a table");
            self.drift.advance(&name, Some(next));
        }
        Ok(blocking_tables)
    }

    /// Emits the truncate event for a keyless table that no longer exists.
    async fn clear_dropped_table(&mut self, name: &TableName, lsn: u64) -> Result<(), ConnectorError> {
        let definition = TableDefinition { name: name.clone(), columns: Vec::new(), key: Vec::new() };
        let table = self.catalog.define(definition, &self.options).await?;
        let origin = self.repair_origin(lsn);
        self.changes.records.clear_dropped(&table, &origin);
        Ok(())
    }

    /// Emits a truncate event for a table that has gained a key. If the table is empty, no row with a key tells the
    /// consumers that the rows without one are gone.
    async fn clear_keyless_rows(
        &mut self,
        published: &PublishedTable,
        lsn: u64,
    ) -> Result<(), ConnectorError> {
        let (table, _) = self.catalog.current_table(published, &self.options, true).await?;
        let origin = self.repair_origin(lsn);
        self.changes.records.clear_keyless_rows(&table, &origin);
        if let Some(state) = self.drift.tables.get_mut(&published.name) {
            state.has_keyless_rows = false;
        }
        Ok(())
    }

    fn repair_origin(&self, lsn: u64) -> ChangeOrigin {
        ChangeOrigin {
            snapshot: "true",
            timestamp_us: self.changes.records.now_ms * 1000,
            lsn,
            ..ChangeOrigin::default()
        }
    }

    /// Returns a message for each table that differs from its topic, or that will.
    pub(crate) fn drift_warnings(&self) -> Vec<String> {
        let command = format!("tidemill connector verify {} --repair", self.name);
        let mut warnings = Vec::new();
        for table in self.drift.tables.values().filter(|_| self.drift.is_enabled) {
            let TableState { name, topic, .. } = table;
            warnings.extend(table.drift.as_ref().and_then(|drift| {
                let cause = &drift.cause;
                match drift.stage {
                    _ if cause == FIRST_SNAPSHOT && table.is_repairing() => None,
                    RepairStage::Reported if table.fingerprint.is_none() && !table.is_gone => {
                        Some(format!("table {name} differs from topic {topic}, because {cause}. Undo that change, or list the table in \
                             table.exclude.list and delete its topic"))
                    }
                    RepairStage::Reported => Some(format!("table {name} differs from topic {topic}, because {cause}. Run: {command}")),
                    _ => Some(format!("table {name}: repairing topic {topic}, because {cause}")),
                }
            }));
            warnings
                .extend(table.loss.as_ref().map(|loss| format!("table {name}: {loss}. Then run: {command}")));
        }
        let risks = self.drift.risks.iter().filter(|_| self.drift.is_enabled);
        warnings.extend(risks.map(|(table, risk)| format!("table {table}: {risk}")));
        warnings.extend(
            self.checker
                .error
                .as_ref()
                .map(|error| format!("cannot check the tables for changes without events: {error}")),
        );
        warnings
    }
}
