//! Incremental snapshots, which are requested by signals and read in chunks while streaming continues. This
//! module schedules their tables and chunks.
//!
//! ```text
//! advance -> a chunk is read while streaming continues -> arrival -> its rows are merged into the stream -> advance
//! ```
//!
//! Only updates, deletes and truncates of the table being read wait for the chunk. A table that cannot be
//! read is skipped with a logged error, and streaming continues.

use std::error::Error;
use std::sync::Arc;

use pgwire_replication::ReplicationEvent;
use tidemill_connect_api::ConnectorError;
use tokio::task::JoinHandle;

use super::chunks::{Chunk, ChunkReader, ChunkRequest};
use super::signals::{Signal, SnapshotCondition};
use crate::postgres::source::catalog::{PublishedTable, SourceCatalog};
use crate::postgres::source::config::options::SourceOptions;
use crate::postgres::source::config::selection::{TableName, patterns};
use crate::postgres::source::position::{IncrementalPosition, KeyRange, RequestedTable};
use crate::postgres::source::replication::pgoutput::changes_rows;

/// The state of incremental snapshots.
pub(crate) struct IncrementalSnapshots {
    options: Arc<SourceOptions>,
    position: IncrementalPosition,
    /// The current table, once it has been looked up.
    table: Option<PublishedTable>,
    chunk: ChunkState,
    /// The connection, kept here between chunks.
    reader: Option<ChunkReader>,
    /// Rows read from the current table.
    rows: usize,
    /// The tables whose repair has read all rows, or has failed to.
    pub(crate) ended_repairs: Vec<(String, Result<(), String>)>,
}

/// The state of the current chunk.
enum ChunkState {
    None,
    Reading(JoinHandle<Result<(ChunkReader, Chunk), ConnectorError>>),
    /// Its rows are waiting to be emitted. Holds the remaining key range, or `None` after the table's last
    /// chunk.
    Read(Option<KeyRange>),
}

impl IncrementalSnapshots {
    /// Resumes from a position.
    pub(crate) fn new(options: &Arc<SourceOptions>, position: IncrementalPosition) -> Self {
        let options = Arc::clone(options);
        Self {
            options,
            position,
            table: None,
            chunk: ChunkState::None,
            reader: None,
            rows: 0,
            ended_repairs: Vec::new(),
        }
    }

    /// Returns the progress, counting only chunks that were completely emitted.
    pub(crate) fn position(&self) -> &IncrementalPosition {
        &self.position
    }

    /// Returns the table whose chunks are being read.
    pub(crate) fn current_table(&self) -> Option<&TableName> {
        self.table.as_ref().map(|table| &table.name)
    }

    /// Returns whether a chunk is being read.
    pub(crate) fn is_reading(&self) -> bool {
        matches!(self.chunk, ChunkState::Reading(_))
    }

    /// Returns whether a chunk is being read or is waiting to be emitted.
    pub(crate) fn has_chunk(&self) -> bool {
        !matches!(self.chunk, ChunkState::None)
    }

    /// Returns whether a change must wait for the chunk that is being read.
    pub(crate) fn holds(&self, event: &ReplicationEvent) -> bool {
        let (true, Some(table), ReplicationEvent::XLogData { data, .. }) =
            (self.is_reading(), &self.table, event)
        else {
            return false;
        };
        changes_rows(data, table.id)
    }

    /// Starts reading the next chunk if one is due. `is_emitted` indicates that the previous chunk was
    /// completely emitted. The new chunk will see the `known` transactions.
    pub(crate) async fn advance(
        &mut self,
        is_emitted: bool,
        known: impl Iterator<Item = u32>,
        catalog: &mut SourceCatalog,
    ) -> Result<(), ConnectorError> {
        if let ChunkState::Read(next) = &mut self.chunk
            && is_emitted
        {
            match next.take() {
                Some(next) => self.position.keys = Some(next),
                None => self.end_table(Ok(())),
            }
            self.chunk = ChunkState::None;
        }
        let (ChunkState::None, false) = (&self.chunk, self.position.is_paused) else { return Ok(()) };
        let Some(asked) = self.position.tables.front().cloned() else { return Ok(()) };
        if self.table.is_none() {
            let tables = catalog.published_tables(&self.options).await?;
            self.table = tables.into_iter().find(|table| table.name.to_string() == asked.name);
        }
        let Some(table) = self.table.clone() else {
            tracing::error!(
                table = asked.name,
                "skipping the incremental snapshot of a table that is no longer published"
            );
            self.end_table(Err("it is not published".to_owned()));
            return Ok(());
        };
        let keys = self.position.keys.clone();
        let request = ChunkRequest { table, asked, keys, known: known.collect() };
        let options = Arc::clone(&self.options);
        let reader = self.reader.take();
        self.chunk = ChunkState::Reading(tokio::spawn(async move {
            let mut reader = match reader {
                Some(reader) => reader,
                None => ChunkReader::connect(&options).await?,
            };
            let chunk = reader.read(&request).await?;
            Ok((reader, chunk))
        }));
        Ok(())
    }

    /// Waits for the chunk that is being read, or forever if there is none. Returns `None` if its table
    /// cannot be read. Cancellation safe.
    pub(crate) async fn arrival(&mut self) -> Result<Option<Chunk>, ConnectorError> {
        let ChunkState::Reading(reading) = &mut self.chunk else { return std::future::pending().await };
        let read = reading.await;
        self.chunk = ChunkState::None;
        match read.map_err(|error| ConnectorError::failed("read an incremental snapshot chunk", error))? {
            Ok((reader, mut chunk)) => {
                self.reader = Some(reader);
                self.rows += chunk.window.count();
                self.chunk = ChunkState::Read(chunk.next.take());
                Ok(Some(chunk))
            }
            Err(error @ ConnectorError::Retriable { .. }) => Err(error),
            Err(error) => {
                let table = self.position.tables.front().map(|table| table.name.as_str());
                tracing::error!(
                    table,
                    error = &error as &dyn Error,
                    "abandoning the incremental snapshot of a table"
                );
                self.end_table(Err(error.source().map_or_else(|| error.to_string(), ToString::to_string)));
                Ok(None)
            }
        }
    }

    /// Discards the current chunk, which will be read again.
    pub(crate) fn discard_chunk(&mut self) {
        if let ChunkState::Reading(reading) = &self.chunk {
            reading.abort();
        }
        self.chunk = ChunkState::None;
    }

    /// Queues a table for a repair. An earlier repair of it is given up. Returns whether the current chunk is void.
    pub(crate) fn repair(&mut self, table: String) -> bool {
        let is_current = self.retain(|queued| !queued.is_repair || queued.name != table);
        self.ended_repairs.retain(|(ended, _)| *ended != table);
        self.position.tables.push_back(RequestedTable { name: table, condition: None, is_repair: true });
        is_current
    }

    /// Keeps some of the queued tables. Returns whether the current one was removed.
    fn retain(&mut self, is_wanted: impl Fn(&RequestedTable) -> bool) -> bool {
        let is_removed = self.position.tables.front().is_some_and(|table| !is_wanted(table));
        self.position.tables.retain(is_wanted);
        self.position.is_paused &= !self.position.tables.is_empty();
        if is_removed {
            self.discard_chunk();
            self.position.keys = None;
            self.table = None;
            self.rows = 0;
        }
        is_removed
    }

    fn end_table(&mut self, outcome: Result<(), String>) {
        if let Some(table) = self.position.tables.pop_front() {
            let remaining = self.position.tables.len();
            tracing::info!(
                table = table.name,
                rows = self.rows,
                remaining,
                "incremental snapshot of a table ended"
            );
            if table.is_repair {
                self.ended_repairs.push((table.name, outcome));
            }
        }
        self.position.keys = None;
        self.table = None;
        self.rows = 0;
        if self.position.tables.is_empty() {
            // A pause does not carry over to the next snapshot.
            self.reader = None;
            self.position.is_paused = false;
        }
    }

    /// Executes a signal. Returns the patterns of tables that need a blocking snapshot instead.
    pub(crate) async fn handle_signal(
        &mut self,
        signal: Signal,
        catalog: &mut SourceCatalog,
    ) -> Result<Vec<String>, ConnectorError> {
        tracing::info!(%signal, "received signal");
        match signal {
            Signal::Execute { tables, is_blocking: true, .. } => return Ok(tables),
            Signal::Execute { tables, conditions, .. } => {
                return self.add(&tables, &conditions, catalog).await;
            }
            Signal::Stop(tables) => self.remove(&tables),
            // Only a snapshot in progress can be paused.
            Signal::Pause => self.position.is_paused = !self.position.tables.is_empty(),
            Signal::Resume => self.position.is_paused = false,
        }
        Ok(Vec::new())
    }

    async fn add(
        &mut self,
        wanted: &[String],
        conditions: &[SnapshotCondition],
        catalog: &mut SourceCatalog,
    ) -> Result<Vec<String>, ConnectorError> {
        let mut blocking_tables = Vec::new();
        let is_standby = catalog.is_standby().await?;
        let mut tables = catalog.published_tables(&self.options).await?;
        tables.retain(|table| wanted.iter().any(|pattern| matches(pattern, &table.name.to_string())));
        if tables.is_empty() {
            tracing::warn!(patterns = wanted.join(","), "the signal matches no published table");
        }
        for table in tables {
            let name = table.name.to_string();
            // Chunks need a primary key for their order, and a standby cannot write watermarks.
            if is_standby || catalog.chunk_key(&table).await?.is_empty() {
                tracing::warn!(
                    table = name,
                    "using a blocking snapshot: the table has no primary key, or the server is a standby"
                );
                blocking_tables.push(regex::escape(&name));
                continue;
            }
            let condition = conditions.iter().find(|condition| matches(&condition.table, &name));
            let asked = RequestedTable {
                condition: condition.map(|condition| condition.sql.clone()),
                name,
                is_repair: false,
            };
            if !self.position.tables.contains(&asked) {
                self.position.tables.push_back(asked);
            }
        }
        Ok(blocking_tables)
    }

    fn remove(&mut self, unwanted: &[String]) {
        self.retain(|table| {
            table.is_repair
                || !unwanted.is_empty() && !unwanted.iter().any(|pattern| matches(pattern, &table.name))
        });
    }
}

/// An invalid pattern matches nothing, because a signal must not fail the task.
fn matches(pattern: &str, name: &str) -> bool {
    patterns("data-collections", &[pattern]).is_ok_and(|patterns| patterns.is_match(name))
}
