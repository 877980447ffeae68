//! The preview task, which returns the first rows of each table as records without changing the database. It
//! creates a missing publication inside a transaction that is rolled back, and uses no replication slot.

use std::sync::Arc;

use tidemill_connect_api::{
    BoxFuture, ConnectorError, Record, SourceBatch, SourceTask, StoredOffsets, TaskContext,
};
use tidemill_environment::{Clock, SystemClock};

use crate::postgres::connection::{execute, failure, quoted};
use crate::postgres::source::catalog::{PublishedTable, SourceCatalog};
use crate::postgres::source::config::options::SourceOptions;
use crate::postgres::source::events::records::{CapturedChange, RecordBuffer};
use crate::postgres::source::events::source_block::ChangeOrigin;
use crate::postgres::source::replication::connection::PARAMETERS;
use crate::postgres::source::replication::publication;
use crate::postgres::source::snapshot::copy_text::copy;
use crate::postgres::source::snapshot::reader::row;
use crate::postgres::source::task::POLL_TIMEOUT;

/// Maximum bytes of rows per table.
const MAX_BYTES: usize = 16 * 1024 * 1024;

/// The preview task.
pub(crate) struct PreviewTask {
    /// Row limit per table.
    max_rows: usize,
    /// Set by `start`.
    reading: Option<PreviewReader>,
}

struct PreviewReader {
    options: Arc<SourceOptions>,
    catalog: SourceCatalog,
    /// The tables that remain to be read.
    tables: std::vec::IntoIter<PublishedTable>,
    records: RecordBuffer,
}

impl PreviewTask {
    /// Creates a task that returns at most `max_rows` rows per table.
    pub(crate) fn new(max_rows: usize) -> Self {
        Self { max_rows, reading: None }
    }
}

impl SourceTask for PreviewTask {
    fn start(
        &mut self,
        context: TaskContext,
        _offsets: Arc<dyn StoredOffsets>,
    ) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(async move {
            self.reading = Some(PreviewReader::start(&context).await?);
            Ok(())
        })
    }

    fn poll(&mut self) -> BoxFuture<'_, Result<SourceBatch, ConnectorError>> {
        Box::pin(async {
            let Some(reading) = &mut self.reading else { return Ok(SourceBatch::default()) };
            while let Some(table) = reading.tables.next() {
                let records = reading.read(&table, self.max_rows).await?;
                if !records.is_empty() {
                    return Ok(SourceBatch { records, offsets: Vec::new() });
                }
            }
            tokio::time::sleep(POLL_TIMEOUT).await;
            Ok(SourceBatch::default())
        })
    }

    fn stop(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            if let Some(mut reading) = self.reading.take()
                && let Err(error) = execute(&mut reading.catalog.connection, "ROLLBACK".to_owned()).await
            {
                // Closing the connection also rolls the transaction back.
                tracing::debug!("cannot roll back the preview transaction: {error}");
            }
        })
    }
}

impl PreviewReader {
    async fn start(context: &TaskContext) -> Result<Self, ConnectorError> {
        let options = SourceOptions::of_task(&context.settings).await?;
        let failed = |error| failure("prepare a preview", error);
        let connection = options.server.connect(&options.application_name(), &PARAMETERS).await;
        let mut catalog = SourceCatalog::new(connection.map_err(failed)?, &options).await?;
        let begin = "BEGIN ISOLATION LEVEL REPEATABLE READ; SAVEPOINT unpublished".to_owned();
        execute(&mut catalog.connection, begin).await.map_err(failed)?;
        publication::prepare(&mut catalog.connection, &options, &[]).await?;
        let tables = catalog.published_tables(&options).await?;
        // Release the publication's locks before rows are read.
        let undo = "ROLLBACK TO unpublished".to_owned();
        execute(&mut catalog.connection, undo).await.map_err(failed)?;
        let mut records = RecordBuffer::new(&options);
        records.now_ms = SystemClock::new().now().wall_ms;
        Ok(Self { options, catalog, tables: tables.into_iter(), records })
    }

    /// Reads the first rows of a table.
    async fn read(
        &mut self,
        published: &PublishedTable,
        max_rows: usize,
    ) -> Result<Vec<Record>, ConnectorError> {
        let (table, columns) = self.catalog.current_table(published, &self.options, true).await?;
        let columns: Vec<String> = columns.iter().map(|column| quoted(column)).collect();
        let statement = self.options.snapshot.statements.get(&published.name.to_string());
        let rows = statement.map_or_else(|| published.rows(), |statement| format!("({statement}) AS rows"));
        let restriction =
            publication::restriction(&mut self.catalog.connection, &self.options, &published.name).await?;
        let filter = restriction.filter.as_deref().unwrap_or("true");
        let query = format!("SELECT {} FROM {rows} WHERE {filter} LIMIT {max_rows}", columns.join(", "));
        let timestamp_us = self.records.now_ms * 1000;
        let origin = ChangeOrigin { snapshot: "true", timestamp_us, ..ChangeOrigin::default() };
        for line in copy(&mut self.catalog.connection, &query, MAX_BYTES).await?.lines {
            if let Some(row) = row(&table, &line, self.options.records.skips_failures)? {
                self.records.change(&table, &origin, CapturedChange::Read(row));
            }
        }
        Ok(self.records.take())
    }
}
