//! Snapshots that signals ask for, whose rows are read between changes: which table is next, and what becomes of each chunk.
//!
//! ```text
//! advance -> a chunk is read, while changes go on -> arrival -> its rows wait for their place -> advance
//! ```
//!
//! Only changes of rows of the very table wait until the chunk is there. A table that cannot be read ends its part of the snapshot,
//! with an error in the log, and not the changes.

use std::error::Error;
use std::sync::Arc;

use pgwire_replication::ReplicationEvent;
use tidemill_connect_api::ConnectorError;
use tokio::task::JoinHandle;

use super::chunks::{Chunk, ChunkReader, ChunkRequest};
use super::signals::{Condition, Signal};
use crate::postgres::source::catalog::{Catalog, PublishedTable};
use crate::postgres::source::config::options::Options;
use crate::postgres::source::config::selection::patterns;
use crate::postgres::source::position::{AskedTable, IncrementalPosition, KeyRange};
use crate::postgres::source::replication::pgoutput::changes_rows;

/// See the module.
pub(crate) struct Incremental {
    options: Arc<Options>,
    position: IncrementalPosition,
    /// The current table as the catalog has it, once it was looked for.
    table: Option<PublishedTable>,
    chunk: State,
    /// Rests between chunks.
    reader: Option<ChunkReader>,
    /// Of the current table.
    rows: usize,
}

/// What becomes of a chunk.
enum State {
    None,
    Reading(JoinHandle<Result<(ChunkReader, Chunk), ConnectorError>>),
    /// Its rows wait for their place; behind them it goes on there, or with the next table.
    Read(Option<KeyRange>),
}

impl Incremental {
    /// Goes on from a position.
    pub(crate) fn new(options: &Arc<Options>, position: IncrementalPosition) -> Self {
        let options = Arc::clone(options);
        Self { options, position, table: None, chunk: State::None, reader: None, rows: 0 }
    }

    /// Returns how far it has come with the rows that have their place.
    pub(crate) fn position(&self) -> &IncrementalPosition {
        &self.position
    }

    /// Says whether a chunk is being read.
    pub(crate) fn is_reading(&self) -> bool {
        matches!(self.chunk, State::Reading(_))
    }

    /// Says whether a chunk is being read, or was and waits for its place.
    pub(crate) fn has_chunk(&self) -> bool {
        !matches!(self.chunk, State::None)
    }

    /// Says whether a change has to wait for the chunk that is read.
    pub(crate) fn holds(&self, event: &ReplicationEvent) -> bool {
        let (true, Some(table), ReplicationEvent::XLogData { data, .. }) =
            (self.is_reading(), &self.table, event)
        else {
            return false;
        };
        changes_rows(data, table.id)
    }

    /// Begins to read the next chunk if one is due. The last must have its place: `has_place` says whether it has. The new one sees
    /// the transactions that are known.
    pub(crate) async fn advance(
        &mut self,
        has_place: bool,
        known: impl Iterator<Item = u32>,
        catalog: &mut Catalog,
    ) -> Result<(), ConnectorError> {
        if let State::Read(next) = &mut self.chunk
            && has_place
        {
            match next.take() {
                Some(next) => self.position.keys = Some(next),
                None => self.end_table(),
            }
            self.chunk = State::None;
        }
        let (State::None, false) = (&self.chunk, self.position.is_paused) else { return Ok(()) };
        let Some(asked) = self.position.tables.front().cloned() else { return Ok(()) };
        if self.table.is_none() {
            let tables = catalog.published_tables(&self.options).await?;
            self.table = tables.into_iter().find(|table| table.name.to_string() == asked.name);
        }
        let Some(table) = self.table.clone() else {
            tracing::error!(table = asked.name, "the table sends no changes any more: its rows are not read");
            self.end_table();
            return Ok(());
        };
        let keys = self.position.keys.clone();
        let request = ChunkRequest { table, asked, keys, known: known.collect() };
        let (options, reader) = (Arc::clone(&self.options), self.reader.take());
        self.chunk = State::Reading(tokio::spawn(async move {
            let mut reader = match reader {
                Some(reader) => reader,
                None => ChunkReader::connect(&options).await?,
            };
            let chunk = reader.read(&request).await?;
            Ok((reader, chunk))
        }));
        Ok(())
    }

    /// Waits for the chunk that is read, for ever if there is none. Nothing comes if its table cannot be read. Nothing is lost if it
    /// is not waited for.
    pub(crate) async fn arrival(&mut self) -> Result<Option<Chunk>, ConnectorError> {
        let State::Reading(reading) = &mut self.chunk else { return std::future::pending().await };
        let read = reading.await;
        self.chunk = State::None;
        match read.map_err(|error| ConnectorError::failed("read rows between changes", error))? {
            Ok((reader, mut chunk)) => {
                self.reader = Some(reader);
                self.rows += chunk.window.count();
                self.chunk = State::Read(chunk.next.take());
                Ok(Some(chunk))
            }
            Err(error @ ConnectorError::Retriable { .. }) => Err(error),
            Err(error) => {
                let table = self.position.tables.front().map(|table| table.name.as_str());
                tracing::error!(table, error = &error as &dyn Error, "gives up the rows of a table");
                self.end_table();
                Ok(None)
            }
        }
    }

    /// Forgets the chunk that is under way: it is read anew.
    pub(crate) fn give_up_chunk(&mut self) {
        self.chunk = State::None;
    }

    fn end_table(&mut self) {
        if let Some(table) = self.position.tables.pop_front() {
            let remaining = self.position.tables.len();
            tracing::info!(
                table = table.name,
                rows = self.rows,
                remaining,
                "has ended a table between changes"
            );
        }
        (self.position.keys, self.table, self.rows) = (None, None, 0);
        if self.position.tables.is_empty() {
            // What is asked for next does not pause.
            (self.reader, self.position.is_paused) = (None, false);
        }
    }

    /// Does what a signal asks for. Returns the tables, as patterns, that are to be read at one moment instead.
    pub(crate) async fn obey(
        &mut self,
        signal: Signal,
        catalog: &mut Catalog,
    ) -> Result<Vec<String>, ConnectorError> {
        tracing::info!(?signal, "obeys a signal");
        match signal {
            Signal::Execute { tables, is_blocking: true, .. } => return Ok(tables),
            Signal::Execute { tables, conditions, .. } => {
                return self.add(&tables, &conditions, catalog).await;
            }
            Signal::Stop(tables) => self.remove(&tables),
            // Only what goes on can pause.
            Signal::Pause => self.position.is_paused = !self.position.tables.is_empty(),
            Signal::Resume => self.position.is_paused = false,
        }
        Ok(Vec::new())
    }

    async fn add(
        &mut self,
        wanted: &[String],
        conditions: &[Condition],
        catalog: &mut Catalog,
    ) -> Result<Vec<String>, ConnectorError> {
        let mut at_once = Vec::new();
        let is_standby = catalog.is_standby().await?;
        let mut tables = catalog.published_tables(&self.options).await?;
        tables.retain(|table| wanted.iter().any(|pattern| matches(pattern, &table.name.to_string())));
        if tables.is_empty() {
            tracing::warn!(?wanted, "no table that sends changes is meant by a signal");
        }
        for table in tables {
            let name = table.name.to_string();
            // Without a key there is no order to go by; a standby writes no marks.
            if is_standby || catalog.primary_key(&table).await?.is_empty() {
                tracing::warn!(table = name, "changes wait while the rows of this table are read");
                at_once.push(regex::escape(&name));
                continue;
            }
            let condition = conditions.iter().find(|condition| matches(&condition.table, &name));
            let asked = AskedTable { condition: condition.map(|condition| condition.sql.clone()), name };
            if !self.position.tables.contains(&asked) {
                self.position.tables.push_back(asked);
            }
        }
        Ok(at_once)
    }

    fn remove(&mut self, unwanted: &[String]) {
        let is_wanted = |table: &AskedTable| {
            !unwanted.is_empty() && !unwanted.iter().any(|pattern| matches(pattern, &table.name))
        };
        let is_current_wanted = self.position.tables.front().is_some_and(is_wanted);
        self.position.tables.retain(is_wanted);
        self.position.is_paused &= !self.position.tables.is_empty();
        if !is_current_wanted {
            self.give_up_chunk();
            (self.position.keys, self.table, self.rows) = (None, None, 0);
        }
    }
}

/// What is no pattern matches nothing: a signal must not end the task.
fn matches(pattern: &str, name: &str) -> bool {
    patterns("data-collections", &[pattern]).is_ok_and(|patterns| patterns.is_match(name))
}
