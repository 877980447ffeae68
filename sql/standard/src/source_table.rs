//! Exposes a stream or table to DataFusion as a `TableProvider` that streams record batches.

use std::any::Any;
use std::collections::BTreeSet;
use std::sync::Arc;

use async_trait::async_trait;
use datafusion::arrow::array::RecordBatch;
use datafusion::arrow::datatypes::{Field, Schema, SchemaRef};
use datafusion::catalog::{Session, TableProvider};
use datafusion::datasource::{provider_as_source, source_as_provider};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::{Expr, TableProviderFilterPushDown, TableScan, TableType};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::streaming::{PartitionStream, StreamingTableExec};
use futures_util::{TryFutureExt, stream};
use tidemill_sql_core::Dialect;
use tidemill_sql_core::exact::row_in_ksqldb;
use tidemill_sql_core::schema::{Column, ROWOFFSET, SqlType, extended, starred};
use tidemill_sql_ksql::ast::{Query, SourceKind};
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::engine::{AnswerRow, QueryError};
use tokio::sync::mpsc;

use super::pushdown::{ColumnPredicate, pull_query};
use super::reader::{Offsets, SourceReader};
use super::row_seek::{ColumnCondition, FirstRows, RowSeek, is_seekable};
use super::statement::StandardQuery;
use super::{columns, table_state, topic_scan};

/// The maximum number of rows in a record batch.
const ROWS: usize = 1_000;

/// A stream or table in one batch query.
#[derive(Debug, Clone)]
pub(super) struct SourceTable {
    source: Arc<Source>,
    columns: Vec<Column>,
    schema: SchemaRef,
    /// The end offsets of a stream's topic at the start of the query.
    ends: Offsets,
    reader: Arc<dyn SourceReader>,
    /// The columns of a materialized view that it can seek by, and that the query sees as they are stored.
    seekable: Vec<Column>,
    first: Option<FirstRows>,
}

/// Returns the columns that a query sees: those of `*`, and the pseudocolumns that it names.
pub fn source_columns(source: &Source, query: &StandardQuery) -> Vec<Column> {
    visible_columns(source, query.settings.dialect, &query.provenance)
}

/// Returns the columns of `*`, followed by those of the pseudocolumns in `provenance` that the source has.
pub(super) fn visible_columns(
    source: &Source,
    dialect: Dialect,
    provenance: &BTreeSet<String>,
) -> Vec<Column> {
    let mut all = extended(&source.schema, source.topic.key.window.is_some());
    if dialect.is_ksqldb() {
        all.columns.iter_mut().for_each(|column| column.kind = column.kind.in_ksqldb());
    }
    // Tables do not store the offset of the record that produced a row.
    let provenance =
        provenance.iter().filter(|name| source.kind == SourceKind::Stream || **name != ROWOFFSET);
    let mut visible: Vec<_> = starred(&all).into_iter().filter(|name| !source.is_hidden(name)).collect();
    if !dialect.is_ksqldb() && source.topic.key.window.is_none() {
        visible.sort_by_key(|name| {
            source.column_order.iter().position(|declared| declared == name).unwrap_or(usize::MAX)
        });
    }
    // `UPDATE` and `DELETE` need the generated key, which the binder omits from `*`.
    if source.is_owned() && !dialect.is_ksqldb() {
        visible.extend(
            source.schema.key().map(|key| Arc::clone(&key.name)).filter(|name| source.is_hidden(name)),
        );
    }
    visible
        .into_iter()
        .chain(provenance.map(|name| name.as_str().into()))
        .filter_map(|name| all.find(&name).cloned())
        .collect()
}

pub fn schema(columns: &[Column]) -> SchemaRef {
    let field = |column: &Column| Field::new(&*column.name, columns::arrow_type(&column.kind), true);
    Arc::new(Schema::new(columns.iter().map(field).collect::<Vec<_>>()))
}

impl SourceTable {
    /// Creates the provider for a source of a query. It blocks.
    ///
    /// # Errors
    /// [`QueryError`] if the end offsets of a stream's topic cannot be listed.
    pub(super) fn new(
        source: &Arc<Source>,
        query: &StandardQuery,
        reader: &Arc<dyn SourceReader>,
    ) -> Result<Self, QueryError> {
        let is_stream = source.kind == SourceKind::Stream;
        let columns = source_columns(source, query);
        let ends = if is_stream { reader.ends(&source.topic.name)? } else { Offsets::new() };
        let is_stored = |column: &&Column| {
            source.schema.find(&column.name).is_some_and(|stored| stored.kind == column.kind)
        };
        let seekable =
            columns.iter().filter(is_stored).filter(|column| source.is_view() && is_seekable(&column.kind));
        Ok(Self {
            seekable: seekable.cloned().collect(),
            first: None,
            source: Arc::clone(source),
            schema: schema(&columns),
            columns,
            ends,
            reader: Arc::clone(reader),
        })
    }

    /// Returns the source of a scan, if it is a stream or table.
    pub(super) fn of(scan: &TableScan) -> Option<Arc<Self>> {
        let provider: Arc<dyn Any + Send + Sync> = source_as_provider(&scan.source).ok()?;
        provider.downcast().ok()
    }

    /// Warns if the `ksqldb` dialect reads any of these columns with fewer digits than the source has.
    fn warn_of_rounding(&self, columns: &[Column]) {
        let is_rounded = |column: &&Column| {
            let stored = self.source.schema.find(&column.name);
            stored.is_some_and(|stored| stored.kind != column.kind && stored.kind.is_rounded_in_ksqldb())
        };
        let names: Vec<_> = columns
            .iter()
            .filter(is_rounded)
            .map(|column| format!("{}.{}", self.source.name, column.name))
            .collect();
        if !names.is_empty() {
            let names = names.join(", ");
            self.reader.warn(&format!(
                "ksqlDB's types round {names}; set tidemill.dialect to postgres to keep all digits"
            ));
        }
    }

    /// Returns the only key column of a table, if a pull query can look up its values.
    fn lookup_key(&self) -> Option<Column> {
        let is_table = self.source.kind == SourceKind::Table && self.source.topic.key.window.is_none();
        let [key] = <[Column; 1]>::try_from(self.source.schema.record_key()).ok().filter(|_| is_table)?;
        (key.kind.is_text() || matches!(key.kind, SqlType::Integer | SqlType::Bigint)).then_some(key)
    }

    /// Returns whether a scan can be narrowed to a list of values of a column, and then reads only their rows.
    pub(super) fn can_look_up(&self, scan: &TableScan, column: &str) -> bool {
        let is_leading =
            self.reader.leading_columns(&self.source.name).iter().any(|leading| **leading == *column)
                && self.seekable.iter().any(|seekable| *seekable.name == *column);
        let is_key = self.lookup_key().is_some_and(|key| *key.name == *column);
        // A condition would change which rows are the first.
        let has_limit = self.first.is_some() || scan.fetch.is_some() || scan.skip.is_some();
        (is_leading || is_key) && !has_limit
    }

    /// Returns whether a scan has a limit, or a condition that the key or an index serves.
    pub(super) fn is_selective(&self, scan: &TableScan) -> bool {
        let leading = self.reader.leading_columns(&self.source.name);
        if !leading.is_empty() {
            let mut conditions =
                scan.filters.iter().filter_map(|filter| ColumnCondition::of(filter, &self.seekable));
            return conditions.any(|condition| leading.contains(&condition.column))
                || self.first.is_some()
                || scan.fetch.is_some();
        }
        let mut predicates = scan.filters.iter().filter_map(|filter| self.predicate(filter));
        self.lookup_key().is_some_and(|key| predicates.any(|predicate| predicate.lists_values_of(&key.name)))
    }

    /// Returns the scan of only the `first` rows that pass `filters`, if its source can tell which those are.
    pub(super) fn limited_scan(scan: &TableScan, filters: &[&Expr], first: FirstRows) -> Option<TableScan> {
        let table = Self::of(scan)?;
        let has_column = table.seekable.iter().any(|column| column.name == first.column);
        let are_pushed = filters.iter().all(|filter| scan.filters.contains(filter));
        let are_exact =
            scan.filters.iter().all(|filter| ColumnCondition::of(filter, &table.seekable).is_some());
        let source = provider_as_source(Arc::new(Self { first: Some(first), ..Self::clone(&table) }));
        (has_column && are_pushed && are_exact && scan.fetch.is_none())
            .then(|| TableScan { source, ..scan.clone() })
    }

    /// A pull query sees a column as the `ksqldb` dialect does, so a filter is pushed down only if that is its stored form.
    fn predicate(&self, filter: &Expr) -> Option<ColumnPredicate> {
        let differs = |column: &Column| column.kind.stored() != column.kind.in_ksqldb();
        let is_read = |column: &&Column| filter.column_refs().iter().any(|read| *read.name == *column.name);
        ColumnPredicate::of(filter).filter(|_| !self.columns.iter().filter(is_read).any(differs))
    }
}

#[async_trait]
impl TableProvider for SourceTable {
    fn schema(&self) -> SchemaRef {
        Arc::clone(&self.schema)
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    fn supports_filters_pushdown(&self, filters: &[&Expr]) -> Result<Vec<TableProviderFilterPushDown>> {
        let support = |filter: &&Expr| {
            if self.predicate(filter).is_some() || ColumnCondition::of(filter, &self.seekable).is_some() {
                TableProviderFilterPushDown::Inexact
            } else {
                TableProviderFilterPushDown::Unsupported
            }
        };
        Ok(filters.iter().map(support).collect())
    }

    async fn scan(
        &self,
        _state: &dyn Session,
        projection: Option<&[usize]>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let mut columns: Vec<Column> = match projection {
            Some(indices) => indices.iter().map(|index| self.columns[*index].clone()).collect(),
            None => self.columns.clone(),
        };
        self.warn_of_rounding(&columns);
        let schema = schema(&columns);
        if columns.is_empty() {
            // The query only counts rows, but a pull query must select a column.
            columns.extend(self.columns.first().cloned());
        }
        let bounds: Vec<ColumnPredicate> =
            filters.iter().filter_map(|filter| self.predicate(filter)).collect();
        // A stream needs no `LIMIT`: its scan stops when the receiver is dropped.
        let pushed = limit.filter(|_| self.source.kind == SourceKind::Table);
        let declared = |column: &Column| self.source.schema.find(&column.name).unwrap_or(column).kind.clone();
        let conditions =
            filters.iter().filter_map(|filter| ColumnCondition::of(filter, &self.seekable)).collect();
        let scan = SourceScan {
            seek: RowSeek { conditions, first: self.first.clone(), ..RowSeek::default() },
            declared: columns.iter().map(declared).collect(),
            query: pull_query(&self.source.name, &columns, &bounds, pushed),
            kinds: columns.into_iter().map(|column| column.kind).collect(),
            schema: Arc::clone(&schema),
            bounds,
            source: Arc::clone(&self.source),
            ends: self.ends.clone(),
            reader: Arc::clone(&self.reader),
        };
        let scan: Arc<dyn PartitionStream> = Arc::new(scan);
        Ok(Arc::new(StreamingTableExec::try_new(schema, vec![scan], None, Vec::new(), false, limit)?))
    }
}

/// One scan of a source.
#[derive(Debug, Clone)]
struct SourceScan {
    query: Query,
    seek: RowSeek,
    /// The types of the columns that `query` selects. `schema` may have fewer columns.
    kinds: Vec<SqlType>,
    /// The types that the rows arrive in. They differ from `kinds` if the `ksqldb` dialect reads exact types.
    declared: Vec<SqlType>,
    schema: SchemaRef,
    bounds: Vec<ColumnPredicate>,
    source: Arc<Source>,
    ends: Offsets,
    reader: Arc<dyn SourceReader>,
}

impl SourceScan {
    /// Starts the scan. It blocks.
    fn begin(&self) -> Result<mpsc::Receiver<AnswerRow>, QueryError> {
        if self.source.kind == SourceKind::Table {
            return self.reader.table_rows(&self.query, &self.seek);
        }
        let starts = self.reader.starts(&self.ends, topic_scan::start(&self.bounds, &self.source))?;
        self.reader.stream_rows(&self.query, topic_scan::ranges(&self.bounds, &starts, &self.ends))
    }

    fn batch(&self, rows: Vec<AnswerRow>) -> Result<RecordBatch> {
        let rows = rows.into_iter().filter_map(|row| table_state::values(row, &self.declared).transpose());
        let mut rows = rows.collect::<Result<Vec<_>, QueryError>>().map_err(failed)?;
        if self.declared != self.kinds {
            rows = rows
                .iter()
                .map(|row| row_in_ksqldb(row, &self.declared))
                .collect::<Result<_, _>>()
                .map_err(failed)?;
        }
        Ok(columns::batch(&self.schema, &self.kinds, &rows)?)
    }
}

fn failed(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> DataFusionError {
    DataFusionError::External(error.into())
}

impl PartitionStream for SourceScan {
    fn schema(&self) -> &SchemaRef {
        &self.schema
    }

    fn execute(&self, _context: Arc<TaskContext>) -> SendableRecordBatchStream {
        let scan = self.clone();
        let beginning = self.clone();
        let batches = async move {
            let begun = tokio::task::spawn_blocking(move || beginning.begin()).await;
            let rows = begun.map_err(|error| failed(error.to_string()))?.map_err(failed)?;
            Ok::<_, DataFusionError>(stream::unfold((rows, scan), |(mut rows, scan)| async move {
                let mut next = Vec::with_capacity(ROWS);
                let count = rows.recv_many(&mut next, ROWS).await;
                (count > 0).then(|| (scan.batch(next), (rows, scan)))
            }))
        };
        Box::pin(RecordBatchStreamAdapter::new(Arc::clone(&self.schema), batches.try_flatten_stream()))
    }
}
