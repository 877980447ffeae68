//! Runs a batch query that has subqueries with the operators of views, which decorrelate all of them.
//!
//! DataFusion still reads the sources, and sorts the result.

use std::sync::Arc;

use datafusion::catalog::MemTable;
use datafusion::common::{Result, TableReference};
use datafusion::datasource::provider_as_source;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::execution::memory_pool::MemoryReservation;
use datafusion::logical_expr::{LogicalPlan, LogicalPlanBuilder, UNNAMED_TABLE, ident};
use datafusion::prelude::SessionContext;
use futures_util::StreamExt;
use tidemill_sql_core::schema::{Column, SqlType};
use tidemill_sql_core::value::{Row, memory_bytes};

use super::columns::{batch, rows, sql_type};
use super::source_table::schema;

/// Some columns of a source.
pub struct ProgramInput {
    pub source: Arc<str>,
    pub columns: Vec<Column>,
}

/// Is given the bytes that a step has added to memory. It fails if the query must end.
pub type Checkpoint<'a> = &'a dyn Fn(usize) -> Result<()>;

/// Computes the result of a plan from the complete rows of its sources.
pub trait RowProgram: Send {
    fn inputs(&self) -> Vec<ProgramInput>;

    /// Takes the rows of each of [`Self::inputs`].
    fn run(&self, inputs: Vec<Vec<Row>>, checkpoint: Checkpoint<'_>) -> Result<Vec<Row>>;
}

/// Returns the rows of an input.
pub(super) async fn read(
    context: &SessionContext,
    input: ProgramInput,
    memory: &MemoryReservation,
) -> Result<Vec<Row>> {
    let table = context.table(TableReference::bare(&*input.source)).await?;
    let kinds: Vec<SqlType> = input.columns.iter().map(|column| column.kind.clone()).collect();
    let batches =
        table.select(input.columns.iter().map(|column| ident(&*column.name)))?.execute_stream().await?;
    collect(batches, &kinds, memory).await
}

/// Returns all rows of a running plan.
pub(super) async fn collect(
    mut batches: SendableRecordBatchStream,
    kinds: &[SqlType],
    memory: &MemoryReservation,
) -> Result<Vec<Row>> {
    let mut all = Vec::new();
    while let Some(next) = batches.next().await {
        let next = rows(&next?, kinds)?;
        memory.try_grow(next.iter().map(|row| memory_bytes(row)).sum())?;
        all.extend(next);
    }
    Ok(all)
}

/// Returns a plan that has the columns of `plan` and these rows.
pub(super) fn as_plan(plan: &LogicalPlan, rows: &[Row]) -> Result<LogicalPlan> {
    let fields = plan.schema().fields().iter();
    let columns: Vec<Column> = fields
        .map(|field| {
            Column::value(field.name().as_str(), sql_type(field.data_type()).unwrap_or(SqlType::String))
        })
        .collect();
    let kinds: Vec<SqlType> = columns.iter().map(|column| column.kind.clone()).collect();
    let schema = schema(&columns);
    let table = MemTable::try_new(Arc::clone(&schema), vec![vec![batch(&schema, &kinds, rows)?]])?;
    let scan = LogicalPlanBuilder::scan(UNNAMED_TABLE, provider_as_source(Arc::new(table)), None)?;
    scan.project(columns.iter().map(|column| ident(&*column.name).alias(&*column.name)))?.build()
}
