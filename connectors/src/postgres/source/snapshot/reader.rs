//! Reads a consistent snapshot of tables over several parallel connections.
//!
//! ```text
//! reader 1   range 1 ········ range 3 ···            each range has its own queue
//! reader 2   range 2 ··· range 4 ········
//! rows       range 1, range 2, range 3, range 4      always in the order of `ranges`
//! ```
//!
//! Each row is therefore emitted once, in an order that does not depend on the number of readers, and the end
//! of each range is a point at which a later snapshot can resume. A reader is at most a few portions ahead.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::Arc;

use bytes::Bytes;
use tidemill_connect_api::ConnectorError;
use tokio::sync::{Mutex, mpsc};

use super::copy_text;
use super::ranges::{RemainingRanges, SnapshotRange, StoredTable};
use crate::postgres::connection::{catalog_failure, execute, failure, quoted};
use crate::postgres::source::catalog::SourceCatalog;
use crate::postgres::source::config::options::SourceOptions;
use crate::postgres::source::config::selection::TableName;
use crate::postgres::source::config::selection::patterns;
use crate::postgres::source::events::row::RowValues;
use crate::postgres::source::events::table::TableSchema;
use crate::postgres::source::position::{NextRows, SnapshotPosition};
use crate::postgres::source::replication::connection::{ExportedSnapshot, PARAMETERS};
use crate::postgres::source::replication::pgoutput::Cell;
use crate::postgres::source::replication::publication;

/// A portion is complete once its rows reach this size.
const MAX_BYTES: usize = 1024 * 1024;
/// Capacity of a range's queue, in portions.
const MAX_PORTIONS: usize = 8;

/// Consecutive rows of a table.
pub(crate) struct Portion {
    pub(crate) table: Arc<TableSchema>,
    pub(crate) rows: Vec<RowValues>,
    /// The resume position, if the portion ends a range.
    pub(crate) next: Option<NextRows>,
    pub(super) is_first_of_table: bool,
    pub(super) is_last_of_table: bool,
    /// Number of blocks that this portion completes.
    pub(crate) blocks: u64,
    /// How many tables remain, this one included.
    pub(crate) remaining_tables: usize,
}

/// A consistent snapshot that is being read.
pub(crate) struct Snapshot {
    /// Changes from this LSN on are not included in the rows.
    pub(crate) lsn: u64,
    /// The snapshot's `xmin`: the oldest transaction that it may not include.
    pub(crate) since: u64,
    pub(crate) tables: usize,
    pub(crate) blocks: u64,
    /// Readers start only when the first rows are requested. Earlier, their table locks could block a
    /// migration, which would in turn block the reselection of the changes that precede the snapshot.
    waiting: Vec<(RangeReader, Arc<Mutex<RangeQueue>>)>,
    /// The ranges that readers have started, in order.
    ranges: mpsc::Receiver<RangeRows>,
    current: Option<RangeRows>,
    held: Option<Portion>,
    ready: VecDeque<Portion>,
    /// The tables of which only some rows are read.
    partial: Vec<String>,
}

struct RangeRows {
    range: SnapshotRange,
    rows: mpsc::Receiver<Result<ReadRows, ConnectorError>>,
}

/// Rows of a range. If the channel closes before `is_last`, the reader has died.
struct ReadRows {
    table: Arc<TableSchema>,
    rows: Vec<RowValues>,
    is_last: bool,
}

impl Snapshot {
    /// Imports the snapshot `exported` and prepares to read from the position `from`.
    pub(crate) async fn open(
        options: &Arc<SourceOptions>,
        exported: ExportedSnapshot,
        from: &SnapshotPosition,
    ) -> Result<Self, ConnectorError> {
        let mut first = RangeReader::connect(options, &exported).await?;
        let since = first.first_unseen().await?;
        let tables = first.tables(from).await?;
        let restricted = first.catalog.restricted_reads(&tables, options).await?;
        let overrides = options.snapshot.statements.iter();
        let overrides = overrides.map(|(table, statement)| (table.clone(), format!("({statement}) AS rows")));
        let ranges = RemainingRanges::new(tables, restricted.into_iter().chain(overrides).collect(), from);
        let tables = ranges.tables().len();
        let blocks = ranges.blocks();
        let count = options.snapshot.readers;
        tracing::info!(tables, blocks, readers = count, lsn = exported.lsn, "starting snapshot");
        let mut readers = vec![first];
        for _ in 1..count {
            readers.push(RangeReader::connect(options, &exported).await?);
        }
        let (begun, begun_ranges) = mpsc::channel(count);
        let work = Arc::new(Mutex::new(RangeQueue { ranges, table: None, begun }));
        Ok(Self {
            lsn: exported.lsn,
            since,
            tables,
            blocks,
            waiting: readers.into_iter().map(|reader| (reader, Arc::clone(&work))).collect(),
            ranges: begun_ranges,
            current: None,
            held: None,
            ready: VecDeque::new(),
            partial: options
                .snapshot
                .statements
                .keys()
                .cloned()
                .chain(from.next.iter().map(|next| next.table.to_string()))
                .collect(),
        })
    }

    /// Returns whether all rows of a table are read.
    pub(super) fn is_whole(&self, table: &TableName) -> bool {
        !self.partial.contains(&table.to_string())
    }

    /// Returns the next rows, or `None` at the end. Cancellation safe.
    pub(crate) async fn next(&mut self) -> Result<Option<Portion>, ConnectorError> {
        for (reader, work) in self.waiting.drain(..) {
            // Readers exit when no ranges remain or the snapshot is dropped.
            drop(tokio::spawn(reader.run(work)));
        }
        loop {
            if let Some(ready) = self.ready.pop_front() {
                return Ok(Some(ready));
            }
            if self.current.is_none() {
                self.current = self.ranges.recv().await;
            }
            let Some(RangeRows { range, rows }) = &mut self.current else { return Ok(None) };
            let gone = || ConnectorError::retriable("read the snapshot", "a reader exited unexpectedly");
            let ReadRows { table, rows, is_last } = rows.recv().await.ok_or_else(gone)??;
            let portion = Portion {
                table,
                rows,
                next: range.next.clone().filter(|_| is_last),
                is_first_of_table: false,
                is_last_of_table: is_last && range.is_last_of_table,
                blocks: if is_last { range.blocks } else { 0 },
                remaining_tables: self.tables - range.table,
            };
            if is_last {
                self.current = None;
            }
            self.hold(portion);
        }
    }

    /// Holds a portion back until it is known whether it is the last of its table. An empty portion only
    /// updates the resume position.
    fn hold(&mut self, portion: Portion) {
        let is_last_of_table = portion.is_last_of_table;
        let held = match self.held.take() {
            None => Portion { is_first_of_table: true, ..portion },
            Some(held) if portion.rows.is_empty() => {
                Portion { next: portion.next, blocks: held.blocks + portion.blocks, ..held }
            }
            Some(held) if held.rows.is_empty() => Portion {
                is_first_of_table: held.is_first_of_table,
                blocks: held.blocks + portion.blocks,
                ..portion
            },
            Some(held) => {
                self.ready.push_back(held);
                portion
            }
        };
        if is_last_of_table {
            self.ready.push_back(Portion { is_last_of_table, ..held });
        } else {
            self.held = Some(held);
        }
    }
}

/// The work queue shared by the readers.
struct RangeQueue {
    ranges: RemainingRanges,
    /// The index and description of the most recently started table.
    table: Option<(usize, SnapshotTable)>,
    begun: mpsc::Sender<RangeRows>,
}

impl RangeQueue {
    /// Claims the next range. Returns `None` at the end, or if the snapshot was dropped.
    async fn begin(&mut self) -> Option<(SnapshotRange, mpsc::Sender<Result<ReadRows, ConnectorError>>)> {
        let range = self.ranges.next()?;
        let (sender, rows) = mpsc::channel(MAX_PORTIONS);
        self.begun.send(RangeRows { range: range.clone(), rows }).await.ok()?;
        Some((range, sender))
    }
}

#[derive(Clone)]
struct SnapshotTable {
    table: Arc<TableSchema>,
    /// The quoted, comma-separated column list.
    columns: Arc<str>,
    /// The row filter of the publication.
    filter: Option<String>,
    /// The table itself, or its partitions.
    relations: Arc<[u32]>,
}

struct RangeReader {
    catalog: SourceCatalog,
    options: Arc<SourceOptions>,
}

impl RangeReader {
    async fn connect(
        options: &Arc<SourceOptions>,
        exported: &ExportedSnapshot,
    ) -> Result<Self, ConnectorError> {
        let action = "start the snapshot";
        let connected = options.server.connect(&options.application_name(), &PARAMETERS).await;
        let mut connection = connected.map_err(|error| failure(action, error))?;
        let begin = format!(
            "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT '{}'",
            exported.name
        );
        execute(&mut connection, begin).await.map_err(|error| failure(action, error))?;
        Ok(Self { catalog: SourceCatalog::new(connection, options).await?, options: Arc::clone(options) })
    }

    async fn first_unseen(&mut self) -> Result<u64, ConnectorError> {
        const SQL: &str = "SELECT pg_snapshot_xmin(pg_current_snapshot())::text::int8";
        let first = sqlx::query_scalar::<_, i64>(SQL).fetch_one(&mut self.catalog.connection).await;
        Ok(first.map_err(|error| failure("read the xmin of the snapshot", error))?.cast_unsigned())
    }

    /// Returns the tables that remain, in order.
    async fn tables(&mut self, from: &SnapshotPosition) -> Result<Vec<StoredTable>, ConnectorError> {
        let asked = from.tables.as_ref().map(|tables| patterns("data-collections", tables));
        let asked = asked
            .transpose()
            .map_err(|problem| ConnectorError::failed("select the tables to snapshot", problem))?;
        let wanted = asked.as_ref().or(self.options.snapshot.tables.as_ref());
        let mut tables = self.catalog.snapshot_tables(&self.options).await?;
        tables.retain(|table| {
            let selection = &self.options.selection;
            let is_done =
                from.next.as_ref().is_some_and(|next| selection.is_before(&table.name, &next.table));
            !is_done && wanted.is_none_or(|patterns| patterns.is_match(&table.name.to_string()))
        });
        self.catalog.stored_tables(tables, &self.options).await
    }

    async fn run(mut self, shared: Arc<Mutex<RangeQueue>>) {
        loop {
            let mut work = shared.lock().await;
            let Some((range, output)) = work.begin().await else { return };
            let described = self.describe(&mut work, &range).await;
            drop(work);
            let read = match described {
                Ok(description) => self.read(&range, &description, &output).await,
                Err(error) => Err(error),
            };
            if let Err(error) = read {
                // The send fails if the task has stopped.
                drop(output.send(Err(error)).await);
                return;
            }
        }
    }

    /// Describes the table of a range, reusing the previous range's description if possible.
    async fn describe(
        &mut self,
        work: &mut RangeQueue,
        range: &SnapshotRange,
    ) -> Result<SnapshotTable, ConnectorError> {
        if let Some((table, description)) = &work.table
            && *table == range.table
        {
            return Ok(description.clone());
        }
        let StoredTable { published, files } = &work.ranges.tables()[range.table];
        let relations = files.iter().map(|file| file.relation).collect();
        let (table, columns) = self.catalog.current_table(published, &self.options, true).await?;
        let columns: Vec<String> = columns.iter().map(|column| quoted(column)).collect();
        let restriction =
            publication::restriction(&mut self.catalog.connection, &self.options, &published.name);
        let filter = restriction.await?.filter;
        let description =
            SnapshotTable { table: Arc::new(table), columns: columns.join(", ").into(), filter, relations };
        work.table = Some((range.table, description.clone()));
        Ok(description)
    }

    async fn read(
        &mut self,
        range: &SnapshotRange,
        SnapshotTable { table, columns, filter, relations }: &SnapshotTable,
        output: &mpsc::Sender<Result<ReadRows, ConnectorError>>,
    ) -> Result<(), ConnectorError> {
        let from = match filter {
            // A subquery would need the privilege for every column.
            Some(filter) if range.relation.is_none() => format!("{} WHERE {filter}", range.rows),
            Some(filter) => format!("(SELECT * FROM {}) AS unfiltered WHERE {filter}", range.rows),
            None => range.rows.clone(),
        };
        let sql = format!("COPY (SELECT {columns} FROM {from}) TO STDOUT");
        // Another attempt cannot correct a wrong name in the user's own statement.
        let is_overridden = self.options.snapshot.statements.contains_key(&table.name.to_string());
        let failed = |error| {
            if is_overridden {
                failure(format!("run snapshot.select.statement.overrides.{} as {sql}", table.name), error)
            } else {
                catalog_failure(format!("read rows with {sql}"), error)
            }
        };
        let skips_failures = self.options.records.skips_failures;
        let mut copied = self.catalog.connection.copy_out_raw(&sql).await.map_err(failed)?;
        let mut lines = Vec::new();
        let mut size = 0;
        while let Some(line) = poll_fn(|context| copied.as_mut().poll_next(context)).await {
            let line = line.map_err(failed)?;
            size += line.len();
            lines.push(line);
            if lines.len() >= self.options.snapshot.max_rows || size >= MAX_BYTES {
                size = 0;
                let read = rows(table, std::mem::take(&mut lines), skips_failures).await?;
                if output.send(Ok(ReadRows { is_last: false, ..read })).await.is_err() {
                    return Ok(());
                }
            }
        }
        drop(copied);
        for relation in if range.relation.is_some() { range.relation.as_slice() } else { relations } {
            if self.catalog.is_rewritten(*relation).await? {
                let reason =
                    "the table was rewritten after the snapshot started, so its rows are no longer visible";
                return Err(ConnectorError::retriable(format!("read rows with {sql}"), reason));
            }
        }
        // The send fails if the task has stopped.
        drop(output.send(Ok(rows(table, lines, skips_failures).await?)).await);
        Ok(())
    }
}

/// Converts `COPY` lines to rows on a blocking thread, in parallel with other readers. The result is marked
/// as the last of its range.
async fn rows(
    table: &Arc<TableSchema>,
    lines: Vec<Bytes>,
    skips_failures: bool,
) -> Result<ReadRows, ConnectorError> {
    let table = Arc::clone(table);
    let read = move || -> Result<ReadRows, ConnectorError> {
        let rows = lines.iter().filter_map(|line| row(&table, line, skips_failures).transpose());
        Ok(ReadRows { rows: rows.collect::<Result<_, ConnectorError>>()?, table, is_last: true })
    };
    let read = tokio::task::spawn_blocking(read).await;
    read.map_err(|error| ConnectorError::failed("convert snapshot rows to records", error))?
}

/// Converts a `COPY` line to a row. An invalid row fails the task, or is skipped if `skips_failures` is set.
pub(crate) fn row(
    table: &TableSchema,
    line: &[u8],
    skips_failures: bool,
) -> Result<Option<RowValues>, ConnectorError> {
    // An empty line is a row without columns, or a single empty string.
    let empty = || (line == b"\n" && table.width() == 1).then(|| Ok(Cell::Text("".into())));
    match table.convert(&|table| table.row(copy_text::cells(line).chain(empty()), None)) {
        Ok(row) => Ok(Some(row)),
        Err(error) if skips_failures => {
            tracing::warn!("skipping row: {error}");
            table.losses.note(&table.name, || format!("a row was skipped, because {error}"));
            Ok(None)
        }
        Err(error) => Err(ConnectorError::failed("convert a snapshot row to a record", error)),
    }
}
