//! Reads the current rows of captured tables through a cursor, for their comparison with the topics.

use std::sync::Arc;

use sqlx::{AssertSqlSafe, Row};
use tidemill_connect_api::{
    BoxFuture, ConnectorError, Record, StoredOffsets, TableReader, TableTopic, TaskContext,
};

use super::boundaries::CURRENT_LSN;
use super::catalog::{PublishedTable, SourceCatalog};
use super::config::options::SourceOptions;
use super::config::selection::TableName;
use super::drift::StoredTables;
use super::events::records::{CapturedChange, RecordBuffer};
use super::events::source_block::ChangeOrigin;
use super::events::table::TableSchema;
use super::position::SourcePosition;
use super::replication::connection::PARAMETERS;
use super::replication::pgoutput::Cell;
use super::replication::publication;
use crate::postgres::connection::{execute, failure, quoted};

/// A fetch has about this size, and at most this many rows.
const FETCH_BYTES: usize = 2 * 1024 * 1024;
const MAX_FETCH_ROWS: usize = 4000;

/// A connection that reads one table at a time.
pub(super) struct TableCursor {
    options: Arc<SourceOptions>,
    catalog: SourceCatalog,
    records: RecordBuffer,
    tables: Vec<PublishedTable>,
    keyless: Vec<TableName>,
    /// The table whose cursor is open.
    open: Option<TableSchema>,
    /// Every change that the open table includes is before this LSN.
    lsn: u64,
    fetch_rows: usize,
}

impl TableCursor {
    pub(super) async fn connect(
        context: &TaskContext,
        offsets: &dyn StoredOffsets,
    ) -> Result<Self, ConnectorError> {
        let options = SourceOptions::of_task(&context.settings).await?;
        // The checkpoints have the names of the topics.
        let keyless = StoredTables::load(&options, offsets).keyless();
        let connection = options.server.connect(&options.application_name(), &PARAMETERS).await;
        let connection = connection.map_err(|error| failure("connect to the database", error))?;
        let catalog = SourceCatalog::new(connection, &options).await?;
        Ok(Self {
            records: RecordBuffer::new(&options),
            options,
            catalog,
            tables: Vec::new(),
            keyless,
            open: None,
            lsn: 0,
            fetch_rows: 1,
        })
    }

    async fn open_table(&mut self, published: &PublishedTable) -> Result<(), ConnectorError> {
        let failed = |error| failure(format!("read table {}", published.name), error);
        let (table, columns) = self.catalog.current_table(published, &self.options, false).await?;
        let filter = publication::restriction(&mut self.catalog.connection, &self.options, &published.name)
            .await?
            .filter;
        let columns: Vec<String> = columns.iter().map(|column| quoted(column)).collect();
        // At READ COMMITTED, the cursor takes its snapshot after its lock, so a rewrite does not hide its rows.
        let declare = format!(
            "BEGIN ISOLATION LEVEL READ COMMITTED READ ONLY; DECLARE rows NO SCROLL CURSOR FOR SELECT {} FROM {} WHERE {}",
            columns.join(", "),
            published.rows(),
            filter.as_deref().unwrap_or("true")
        );
        execute(&mut self.catalog.connection, declare).await.map_err(failed)?;
        let lsn: i64 =
            sqlx::query_scalar(CURRENT_LSN).fetch_one(&mut self.catalog.connection).await.map_err(failed)?;
        self.lsn = lsn.cast_unsigned();
        self.open = Some(table);
        self.fetch_rows = 16;
        Ok(())
    }

    async fn fetch(&mut self) -> Result<Vec<Record>, ConnectorError> {
        let Some(table) = &self.open else { return Ok(Vec::new()) };
        let action = format!("read table {}", table.name);
        let fetch = sqlx::raw_sql(AssertSqlSafe(format!("FETCH {} FROM rows", self.fetch_rows)));
        let rows =
            fetch.fetch_all(&mut self.catalog.connection).await.map_err(|error| failure(&action, error))?;
        let origin = ChangeOrigin { snapshot: "true", lsn: self.lsn, ..ChangeOrigin::default() };
        let mut bytes = 0;
        for row in &rows {
            let texts: Vec<Option<&str>> = (0..row.len()).map(|index| row.get_unchecked(index)).collect();
            bytes += texts.iter().flatten().map(|text| text.len()).sum::<usize>();
            let cells =
                || texts.iter().map(|text| Ok(text.map_or(Cell::Null, |text| Cell::Text(text.into()))));
            let converted = table.convert(&|table| table.row(cells(), None));
            let converted = converted.map_err(|error| ConnectorError::failed(&action, error))?;
            self.records.change(table, &origin, CapturedChange::Read(converted));
        }
        self.fetch_rows = (rows.len() * FETCH_BYTES / bytes.max(1)).clamp(1, MAX_FETCH_ROWS);
        if rows.is_empty() {
            self.open = None;
            execute(&mut self.catalog.connection, "COMMIT".to_owned())
                .await
                .map_err(|error| failure(action, error))?;
        }
        Ok(self.records.take())
    }
}

impl TableReader for TableCursor {
    fn tables(&mut self) -> BoxFuture<'_, Result<Vec<TableTopic>, ConnectorError>> {
        Box::pin(async {
            self.tables = self.catalog.published_tables(&self.options).await?;
            let topic = |table: &PublishedTable| {
                self.options.table_topic(&table.name, !self.keyless.contains(&table.name))
            };
            Ok(self.tables.iter().map(topic).collect())
        })
    }

    fn open<'a>(&'a mut self, table: &'a TableTopic) -> BoxFuture<'a, Result<(), ConnectorError>> {
        Box::pin(async {
            let published =
                self.tables.iter().find(|known| self.options.topics.of(&known.name) == table.name).cloned();
            let unknown =
                || ConnectorError::failed(format!("read table {}", table.table), "it is not captured");
            self.open_table(&published.ok_or_else(unknown)?).await
        })
    }

    fn rows(&mut self) -> BoxFuture<'_, Result<Vec<Record>, ConnectorError>> {
        Box::pin(self.fetch())
    }

    fn is_streamed(&self, offsets: &dyn StoredOffsets) -> bool {
        let position = offsets
            .get(&SourcePosition::partition(&self.options.prefix))
            .as_ref()
            .and_then(SourcePosition::read);
        let has_changes = self.options.snapshot.mode.has_changes;
        position
            .is_some_and(|position| position.snapshot.is_none() && (position.lsn >= self.lsn || !has_changes))
    }

    fn is_repaired(&self, offsets: &dyn StoredOffsets, request: i64) -> bool {
        !self.options.snapshot.mode.has_changes
            || StoredTables::load(&self.options, offsets).is_repaired(request)
    }
}
