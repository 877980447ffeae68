//! Reads the rows of tables as they were at one moment, over several connections at the same time.
//!
//! ```text
//! reader 1   range 1 ········ range 3 ···            each range into a queue of its own
//! reader 2   range 2 ··· range 4 ········
//! rows       range 1, range 2, range 3, range 4      always in the order of `ranges`
//! ```
//!
//! So a row comes once, in the same order whatever the number of readers, and behind each range there is one place to go on from,
//! with the rows of a later moment. A reader is ahead by a few portions at most.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::Arc;

use bytes::Bytes;
use tidemill_connect_api::ConnectorError;
use tokio::sync::{Mutex, mpsc};

use super::copy_text;
use super::ranges::{Range, Ranges, StoredTable};
use crate::postgres::connection::{execute, failure, quoted};
use crate::postgres::source::catalog::Catalog;
use crate::postgres::source::config::options::Options;
use crate::postgres::source::config::selection::patterns;
use crate::postgres::source::events::table::{Row, Table};
use crate::postgres::source::position::{NextRows, SnapshotPosition};
use crate::postgres::source::replication::connection::{ExportedSnapshot, PARAMETERS};
use crate::postgres::source::replication::pgoutput::Cell;
use crate::postgres::source::replication::publication;

/// How many bytes of rows are read at a time at most, unless a single one has more.
const MAX_BYTES: usize = 1024 * 1024;
/// How many portions of a range wait to be taken.
const MAX_PORTIONS: usize = 8;

/// Rows of a table that follow each other.
pub(crate) struct Portion {
    pub(crate) table: Arc<Table>,
    pub(crate) rows: Vec<Row>,
    /// Where to go on, if that is a place.
    pub(crate) next: Option<NextRows>,
    pub(super) is_first_of_table: bool,
    pub(super) is_last_of_table: bool,
    /// How many blocks are done with it that were not before.
    pub(crate) blocks: u64,
    /// How many tables remain, this one included.
    pub(crate) remaining_tables: usize,
}

/// The rows of one moment.
pub(crate) struct Snapshot {
    /// Changes from there on are not in the rows.
    pub(crate) lsn: u64,
    /// The first transaction that may not be in the rows.
    pub(crate) since: u64,
    pub(crate) tables: usize,
    pub(crate) blocks: u64,
    /// Readers start when the first rows are asked for. Earlier, their table locks could block a migration, which would in turn block
    /// the reselection of the changes that precede the rows.
    waiting: Vec<(Reader, Arc<Mutex<Work>>)>,
    /// Those that a reader has begun, in order.
    ranges: mpsc::Receiver<RangeRows>,
    current: Option<RangeRows>,
    held: Option<Portion>,
    ready: VecDeque<Portion>,
}

struct RangeRows {
    range: Range,
    rows: mpsc::Receiver<Result<ReadRows, ConnectorError>>,
}

/// Rows of a range. Without the last of them, its reader is gone.
struct ReadRows {
    table: Arc<Table>,
    rows: Vec<Row>,
    is_last: bool,
}

impl Snapshot {
    /// Begins to read the rows of the moment that `exported` has, from `from` on.
    pub(crate) async fn open(
        options: &Arc<Options>,
        exported: ExportedSnapshot,
        from: &SnapshotPosition,
    ) -> Result<Self, ConnectorError> {
        let mut first = Reader::connect(options, &exported).await?;
        let since = first.first_unseen().await?;
        let tables = first.tables(from).await?;
        let restricted = first.catalog.restricted_reads(&tables).await?;
        let statements = restricted.into_iter().chain(options.snapshot.statements.clone()).collect();
        let ranges = Ranges::new(tables, statements, from);
        let (tables, blocks) = (ranges.tables().len(), ranges.blocks());
        let count = options.snapshot.readers;
        tracing::info!(tables, blocks, readers = count, lsn = exported.lsn, "begins to read rows");
        let mut readers = vec![first];
        for _ in 1..count {
            readers.push(Reader::connect(options, &exported).await?);
        }
        let (begun, begun_ranges) = mpsc::channel(count);
        let work = Arc::new(Mutex::new(Work { ranges, table: None, begun }));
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
        })
    }

    /// Returns the next rows; nothing after the last. Nothing is lost if it is not waited for.
    pub(crate) async fn next(&mut self) -> Result<Option<Portion>, ConnectorError> {
        for (reader, work) in self.waiting.drain(..) {
            // They end when the work or the snapshot does.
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
            let gone = || ConnectorError::retriable("read rows", "a reader has ended");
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

    /// Holds a portion back until it is known whether it is the last of its table. One without rows says only where to go on.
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

/// What remains to be read.
struct Work {
    ranges: Ranges,
    /// The table of the last range that was begun, by its number.
    table: Option<(usize, Description)>,
    begun: mpsc::Sender<RangeRows>,
}

impl Work {
    /// Begins the next range; there is none at the end, or if nobody wants the rows any more.
    async fn begin(&mut self) -> Option<(Range, mpsc::Sender<Result<ReadRows, ConnectorError>>)> {
        let range = self.ranges.next()?;
        let (sender, rows) = mpsc::channel(MAX_PORTIONS);
        self.begun.send(RangeRows { range: range.clone(), rows }).await.ok()?;
        Some((range, sender))
    }
}

#[derive(Clone)]
struct Description {
    table: Arc<Table>,
    /// As SQL.
    columns: Arc<str>,
    /// The row filter of the publication.
    filter: Option<String>,
    /// The table itself, or its partitions.
    relations: Arc<[u32]>,
}

struct Reader {
    catalog: Catalog,
    options: Arc<Options>,
}

impl Reader {
    async fn connect(options: &Arc<Options>, exported: &ExportedSnapshot) -> Result<Self, ConnectorError> {
        let action = "begin to read rows";
        let connected = options.server.connect(&options.application_name(), &PARAMETERS).await;
        let mut connection = connected.map_err(|error| failure(action, error))?;
        let begin = format!(
            "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT '{}'",
            exported.name
        );
        execute(&mut connection, begin).await.map_err(|error| failure(action, error))?;
        Ok(Self { catalog: Catalog::new(connection, options).await?, options: Arc::clone(options) })
    }

    async fn first_unseen(&mut self) -> Result<u64, ConnectorError> {
        const SQL: &str = "SELECT pg_snapshot_xmin(pg_current_snapshot())::text::int8";
        let first = sqlx::query_scalar::<_, i64>(SQL).fetch_one(&mut self.catalog.connection).await;
        Ok(first.map_err(|error| failure("ask what the snapshot sees", error))?.cast_unsigned())
    }

    /// Returns the tables that remain, in order.
    async fn tables(&mut self, from: &SnapshotPosition) -> Result<Vec<StoredTable>, ConnectorError> {
        let asked = from.tables.as_ref().map(|tables| patterns("data-collections", tables));
        let asked = asked.transpose().map_err(|problem| ConnectorError::failed("choose tables", problem))?;
        let wanted = asked.as_ref().or(self.options.snapshot.tables.as_ref());
        let mut tables = self.catalog.snapshot_tables(&self.options).await?;
        tables.retain(|table| {
            let selection = &self.options.selection;
            let is_done =
                from.next.as_ref().is_some_and(|next| selection.is_before(&table.name, &next.table));
            !is_done && wanted.is_none_or(|patterns| patterns.is_match(&table.name.to_string()))
        });
        self.catalog.stored_tables(tables).await
    }

    async fn run(mut self, shared: Arc<Mutex<Work>>) {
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
                // Nobody takes it if the task has ended.
                drop(output.send(Err(error)).await);
                return;
            }
        }
    }

    /// Describes the table of a range, unless that was done for the one before.
    async fn describe(&mut self, work: &mut Work, range: &Range) -> Result<Description, ConnectorError> {
        if let Some((table, description)) = &work.table
            && *table == range.table
        {
            return Ok(description.clone());
        }
        let StoredTable { published, files } = &work.ranges.tables()[range.table];
        let relations = files.iter().map(|file| file.relation).collect();
        let (table, columns) = self.catalog.table_as_it_is(published, &self.options, true).await?;
        let columns: Vec<String> = columns.iter().map(|column| quoted(column)).collect();
        let restriction =
            publication::restriction(&mut self.catalog.connection, &self.options, &published.name);
        let filter = restriction.await?.filter;
        let description =
            Description { table: Arc::new(table), columns: columns.join(", ").into(), filter, relations };
        work.table = Some((range.table, description.clone()));
        Ok(description)
    }

    async fn read(
        &mut self,
        range: &Range,
        Description { table, columns, filter, relations }: &Description,
        output: &mpsc::Sender<Result<ReadRows, ConnectorError>>,
    ) -> Result<(), ConnectorError> {
        let from = match filter {
            Some(filter) => format!("(SELECT * FROM {}) AS unfiltered WHERE {filter}", range.rows),
            None => range.rows.clone(),
        };
        let sql = format!("COPY (SELECT {columns} FROM {from}) TO STDOUT");
        let failed = |error| read_failure(&sql, range, error);
        let skips_failures = self.options.records.skips_failures;
        let mut copied = self.catalog.connection.copy_out_raw(&sql).await.map_err(failed)?;
        let (mut lines, mut size) = (Vec::new(), 0);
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
                let reason = "a table was rewritten after the snapshot had begun, which does not see its rows any more";
                return Err(ConnectorError::retriable(format!("read rows with {sql}"), reason));
            }
        }
        // Nobody takes them if the task has ended.
        drop(output.send(Ok(rows(table, lines, skips_failures).await?)).await);
        Ok(())
    }
}

/// Makes the last rows of a range of lines, beside the other readers.
async fn rows(
    table: &Arc<Table>,
    lines: Vec<Bytes>,
    skips_failures: bool,
) -> Result<ReadRows, ConnectorError> {
    let table = Arc::clone(table);
    let read = move || -> Result<ReadRows, ConnectorError> {
        let rows = lines.iter().filter_map(|line| row(&table, line, skips_failures).transpose());
        Ok(ReadRows { rows: rows.collect::<Result<_, ConnectorError>>()?, table, is_last: true })
    };
    let read = tokio::task::spawn_blocking(read).await;
    read.map_err(|error| ConnectorError::failed("make records of rows", error))?
}

/// Makes a row of a line of `COPY`. One that has no record ends the task, or is left out if that is asked for.
pub(crate) fn row(table: &Table, line: &[u8], skips_failures: bool) -> Result<Option<Row>, ConnectorError> {
    // An empty line is a row without columns, or a single empty string.
    let empty = (line == b"\n" && table.width() == 1).then(|| Ok(Cell::Text("".into())));
    match table.row(copy_text::cells(line).chain(empty), None) {
        Ok(row) => Ok(Some(row)),
        Err(error) if skips_failures => {
            tracing::warn!("leaves out a row: {error}");
            Ok(None)
        }
        Err(error) => Err(ConnectorError::failed("make a record of a row", error)),
    }
}

/// A table that others have changed or dropped before it is read is another one at the next attempt.
fn read_failure(sql: &str, range: &Range, error: sqlx::Error) -> ConnectorError {
    const UNDEFINED: [&str; 2] = ["42P01", "42703"];
    let code = error.as_database_error().and_then(|error| error.code());
    let has_changed = range.relation.is_some() && code.is_some_and(|code| UNDEFINED.contains(&&*code));
    let action = format!("read rows with {sql}");
    if has_changed { ConnectorError::retriable(action, error) } else { failure(action, error) }
}
