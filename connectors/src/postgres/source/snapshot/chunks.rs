//! Reads the chunks of an incremental snapshot, in primary key order.
//!
//! Each chunk is read in one read-only transaction, which also reports the transactions that it can see. A
//! watermark message is then written to the WAL, so that the change stream reaches that point promptly even
//! if the database is idle.

use std::sync::Arc;
use std::time::Duration;

use sqlx::AssertSqlSafe;
use tidemill_connect_api::ConnectorError;

use super::copy_text::{CopiedRows, cells, copy};
use super::reader::row;
use super::window::{ChunkWindow, SeenTransactions};
use crate::postgres::comparison::TableComparisons;
use crate::postgres::connection::{execute, failure, quoted};
use crate::postgres::source::catalog::{PublishedTable, SourceCatalog};
use crate::postgres::source::config::options::SourceOptions;
use crate::postgres::source::events::table::TableSchema;
use crate::postgres::source::position::{KeyRange, RequestedTable};
use crate::postgres::source::replication::connection::PARAMETERS;
use crate::postgres::source::replication::pgoutput::Cell;
use crate::postgres::source::replication::publication;

/// The logical message prefix of watermarks, shared by all connectors.
pub(crate) const WATERMARK_PREFIX: &str = "tidemill.mark";
/// Maximum bytes of rows per chunk. Rows beyond it are read again with the next chunk.
const MAX_BYTES: usize = 16 * 1024 * 1024;
/// Delay while a transaction that was already streamed is not yet visible.
const PAUSE: Duration = Duration::from_millis(5);

/// Rows with consecutive primary keys.
pub(crate) struct Chunk {
    pub(crate) table: Arc<TableSchema>,
    pub(crate) window: ChunkWindow,
    /// The remaining key range; `None` after the last chunk.
    pub(crate) next: Option<KeyRange>,
}

/// The parameters of one chunk.
pub(super) struct ChunkRequest {
    pub(crate) table: PublishedTable,
    pub(super) asked: RequestedTable,
    /// `None` for a table's first chunk.
    pub(crate) keys: Option<KeyRange>,
    /// Recently streamed transactions, which must be visible to the chunk.
    pub(crate) known: Vec<u32>,
}

/// A dedicated connection for reading chunks.
pub(super) struct ChunkReader {
    catalog: SourceCatalog,
    options: Arc<SourceOptions>,
}

impl ChunkReader {
    pub(crate) async fn connect(options: &Arc<SourceOptions>) -> Result<Self, ConnectorError> {
        // The watermark must be flushed locally, but must not wait for standbys.
        let parameters = [PARAMETERS.as_slice(), &[("synchronous_commit", "local")]].concat();
        let connected = options.server.connect(&options.application_name(), &parameters).await;
        let connection = connected.map_err(|error| failure("connect for an incremental snapshot", error))?;
        Ok(Self { catalog: SourceCatalog::new(connection, options).await?, options: Arc::clone(options) })
    }

    /// Reads a chunk.
    pub(crate) async fn read(&mut self, request: &ChunkRequest) -> Result<Chunk, ConnectorError> {
        loop {
            if let Some(chunk) = self.try_read(request).await? {
                return Ok(chunk);
            }
        }
    }

    /// Returns `None` if the table was rewritten during the read, which then sees none of its rows.
    async fn try_read(&mut self, request: &ChunkRequest) -> Result<Option<Chunk>, ConnectorError> {
        let (seen, end_lsn) = self.begin(&request.known).await?;
        let (table, columns) = self.catalog.current_table(&request.table, &self.options, false).await?;
        let key = self.catalog.chunk_key(&request.table).await?;
        let places = places(&columns, &key);
        if places.is_empty() || places.len() < key.len() {
            let action = format!("take an incremental snapshot of {}", request.table.name);
            return Err(ConnectorError::failed(
                action,
                "the table has no primary key whose columns are all published",
            ));
        }
        let comparisons = self.catalog.comparisons(&request.table.name, request.table.id).await?;
        let restriction =
            publication::restriction(&mut self.catalog.connection, &self.options, &request.table.name);
        let query =
            ChunkQuery::new(request, &columns, &key, comparisons, restriction.await?.filter.as_deref());
        let end = match &request.keys {
            Some(keys) => Some(keys.end.clone()),
            None => {
                self.check_condition(&query).await?;
                let last =
                    copy(&mut self.catalog.connection, &query.last_key(), MAX_BYTES).await?.lines.pop();
                last.map(|line| texts(&line, 0..key.len())).transpose()?
            }
        };
        let last = request.keys.as_ref().and_then(|keys| keys.last.as_deref());
        let chunk_size = self.options.snapshot.chunk_size;
        let CopiedRows { lines, count } = match &end {
            Some(end) => {
                let rows = query.rows(last, end, chunk_size);
                copy(&mut self.catalog.connection, &rows, MAX_BYTES).await?
            }
            None => CopiedRows::default(),
        };
        let is_rewritten = self.catalog.is_rewritten(request.table.id).await?;
        let mark = format!("COMMIT; SELECT pg_logical_emit_message(true, '{WATERMARK_PREFIX}', '')");
        let marked = execute(&mut self.catalog.connection, mark).await;
        marked.map_err(|error| failure("write a watermark to the WAL", error))?;
        let is_last = count < chunk_size && lines.len() == count;
        let mut rows = Vec::with_capacity(lines.len());
        let mut last = None;
        for line in lines {
            let key = texts(&line, places.iter().copied())?;
            last = Some(key.clone());
            rows.extend(row(&table, &line, self.options.records.skips_failures)?.map(|row| (key, row)));
        }
        Ok((!is_rewritten).then(|| Chunk {
            table: Arc::new(table),
            window: ChunkWindow::new(request.table.id, key, seen, end_lsn, rows),
            next: end.filter(|_| !is_last).map(|end| KeyRange { last, end }),
        }))
    }

    /// Begins a transaction that sees all `known` transactions. Returns its visibility, and an LSN after
    /// every commit that it sees.
    async fn begin(&mut self, known: &[u32]) -> Result<(SeenTransactions, u64), ConnectorError> {
        const SQL: &str =
            "SELECT pg_current_snapshot()::text, (pg_current_wal_insert_lsn() - '0/0'::pg_lsn)::int8";
        let failed = |error| failure("begin an incremental snapshot chunk", error);
        loop {
            let begin = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY".to_owned();
            execute(&mut self.catalog.connection, begin).await.map_err(failed)?;
            let query = sqlx::query_as::<_, (String, i64)>(SQL).fetch_one(&mut self.catalog.connection);
            let (seen, end_lsn) = query.await.map_err(failed)?;
            let unreadable = || {
                ConnectorError::failed(
                    "parse the result of pg_current_snapshot()",
                    format!("unexpected value {seen}"),
                )
            };
            let seen = SeenTransactions::read(&seen).ok_or_else(unreadable)?;
            if known.iter().all(|transaction| seen.has(*transaction)) {
                return Ok((seen, end_lsn.cast_unsigned()));
            }
            execute(&mut self.catalog.connection, "ROLLBACK".to_owned()).await.map_err(failed)?;
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Checks the condition in a prepared statement, which rejects multiple statements. The `COPY` command
    /// would not.
    async fn check_condition(&mut self, query: &ChunkQuery) -> Result<(), ConnectorError> {
        let sql = AssertSqlSafe(format!("SELECT 1 FROM {} WHERE {} LIMIT 0", query.table, query.condition));
        let checked = sqlx::query(sql).fetch_optional(&mut self.catalog.connection).await;
        checked.map(drop).map_err(|error| failure(format!("apply the condition {}", query.condition), error))
    }
}

/// The SQL fragments of a table's chunk queries.
struct ChunkQuery {
    table: String,
    columns: String,
    /// The names of the key columns.
    key: Vec<String>,
    comparisons: TableComparisons,
    condition: String,
}

impl ChunkQuery {
    fn new(
        request: &ChunkRequest,
        columns: &[String],
        key: &[String],
        comparisons: TableComparisons,
        row_filter: Option<&str>,
    ) -> Self {
        Self {
            table: request.table.rows(),
            columns: name_list(columns, ""),
            key: key.to_vec(),
            comparisons,
            // The condition may end with a line comment.
            condition: format!(
                "({}\n) AND {}",
                request.asked.condition.as_deref().unwrap_or("true"),
                row_filter.unwrap_or("true")
            ),
        }
    }

    fn last_key(&self) -> String {
        let key = name_list(&self.key, "");
        let descending_key = name_list(&self.key, " DESC");
        format!("SELECT {key} FROM {} ORDER BY {descending_key} LIMIT 1", self.table)
    }

    fn rows(&self, last: Option<&[String]>, end: &[String], count: usize) -> String {
        let Self { table, columns, key, comparisons, condition } = self;
        let lower = last.map(|last| comparisons.after(key, last) + " AND ").unwrap_or_default();
        let upper = comparisons.up_to(key, end);
        let order = name_list(key, "");
        format!(
            "SELECT {columns} FROM {table} WHERE {lower}{upper} AND {condition} ORDER BY {order} LIMIT {count}"
        )
    }
}

/// Returns a list of quoted names, each followed by `suffix`.
fn name_list(names: &[String], suffix: &str) -> String {
    let names: Vec<String> = names.iter().map(|name| format!("{}{suffix}", quoted(name))).collect();
    names.join(", ")
}

/// Returns the indexes of the key columns in `columns`.
fn places(columns: &[String], key: &[String]) -> Vec<usize> {
    key.iter().filter_map(|key| columns.iter().position(|column| column == key)).collect()
}

/// Returns the cells at the given indexes of a `COPY` line.
fn texts(line: &[u8], places: impl IntoIterator<Item = usize>) -> Result<Vec<String>, ConnectorError> {
    let cells: Result<Vec<Cell<'_>>, _> = cells(line).collect();
    let cells = cells.map_err(|error| ConnectorError::failed("read the key of a row", error))?;
    let text = |place: usize| match cells.get(place) {
        Some(Cell::Text(text)) => text.clone().into_owned(),
        _ => String::new(),
    };
    Ok(places.into_iter().map(text).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::postgres::source::config::selection::TableName;

    #[test]
    fn chunk_queries_escape_key_values() {
        let name = TableName { schema: "public".to_owned(), table: "a".to_owned() };
        let request = ChunkRequest {
            table: PublishedTable { name, id: 7, is_partitioned: false },
            asked: RequestedTable {
                name: "public.a".to_owned(),
                condition: Some("x > 1 -- all".to_owned()),
                is_repair: false,
            },
            keys: None,
            known: Vec::new(),
        };
        let texts = |texts: [&str; 2]| texts.map(str::to_owned);
        let query = ChunkQuery::new(
            &request,
            &texts(["id", "x"]),
            &texts(["x", "id"]),
            TableComparisons::default(),
            None,
        );
        assert_eq!(
            query.rows(Some(&texts(["it's", "a\\b"])), &texts(["9", "9"]), 10),
            "SELECT \"id\", \"x\" FROM ONLY \"public\".\"a\" WHERE \
             (\"x\", \"id\") > (COALESCE(E'it''s', \"x\"), COALESCE(E'a\\\\b', \"id\")) AND \
             (\"x\", \"id\") <= (COALESCE(E'9', \"x\"), COALESCE(E'9', \"id\")) AND \
             (x > 1 -- all\n) AND true ORDER BY \"x\", \"id\" LIMIT 10"
        );
        assert_eq!(
            query.last_key(),
            "SELECT \"x\", \"id\" FROM ONLY \"public\".\"a\" ORDER BY \"x\" DESC, \"id\" DESC LIMIT 1"
        );
    }
}
