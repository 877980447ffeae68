//! Plans a query and runs it: DataFusion does both. It may read and nothing else, within limits of memory and time.
//!
//! Nothing is answered before the first rows are there, or none: what is wrong with a query is mostly known by then. If it fails later,
//! the last row of the answer is an error.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use datafusion::arrow::array::RecordBatch;
use datafusion::common::{DFSchema, SchemaError, TableReference};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::SendableRecordBatchStream;
use datafusion::execution::disk_manager::{DiskManagerBuilder, DiskManagerMode};
use datafusion::execution::memory_pool::{GreedyMemoryPool, MemoryConsumer};
use datafusion::execution::runtime_env::{RuntimeEnv, RuntimeEnvBuilder};
use datafusion::prelude::{SQLOptions, SessionConfig, SessionContext};
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::VisitMut;
use futures_util::StreamExt;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::block_in_place;
use tokio::time::{Instant, timeout, timeout_at};

use super::columns::{rows, sql_type};
use super::provenance::Stars;
use super::reader::SourceReader;
use super::shared::{self, Surroundings};
use super::source_table::SourceTable;
use super::statement::StandardQuery;
use super::{bounded, ksql_aggregates};
use crate::analyzer::SelectedColumn;
use crate::catalog::{Catalog, ROWOFFSET};
use crate::engine::{AnswerRow, QueryError, Tally};
use crate::schema::SqlType;
use crate::value::memory_bytes;

/// How many rows wait for whoever asked.
const ROWS: usize = 1_000;
const LARGE_ROW_BYTES: usize = 64 << 10;

/// What all queries together may take, and how long each.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct HistoryLimits {
    pub(crate) memory_bytes: usize,
    pub(crate) timeout: Duration,
}

/// See the module.
pub(crate) struct History {
    environment: Arc<RuntimeEnv>,
    limits: HistoryLimits,
    /// Where queries run, so that nobody else waits for them.
    threads: Handle,
}

/// The columns and the rows of a query.
pub(crate) struct HistoryAnswer {
    pub(crate) columns: Vec<SelectedColumn>,
    pub(crate) rows: mpsc::Receiver<AnswerRow>,
}

/// A query whose first rows are there.
struct Begun {
    columns: Vec<SelectedColumn>,
    first: Option<RecordBatch>,
    rest: SendableRecordBatchStream,
}

impl History {
    /// Makes what runs queries on these threads.
    pub(crate) fn new(limits: HistoryLimits, threads: Handle) -> Self {
        let no_disk = DiskManagerBuilder::default().with_mode(DiskManagerMode::Disabled);
        let environment = RuntimeEnvBuilder::new()
            .with_memory_pool(Arc::new(GreedyMemoryPool::new(limits.memory_bytes)))
            .with_disk_manager_builder(no_disk)
            .build_arc();
        let environment = environment.expect("without a disk there is nothing to fail");
        Self { environment, limits, threads }
    }

    /// Returns what takes memory for rows that are read before the query that needs them: it is told how many bytes they take by now, and
    /// gives them back when it is dropped.
    pub(crate) fn memory(&self) -> impl Fn(usize) -> Result<(), QueryError> + Send + use<> {
        let (limits, pool) = (self.limits, &self.environment.memory_pool);
        let taken = MemoryConsumer::new("rows").register(pool);
        move |bytes| taken.try_resize(bytes).map_err(|error| limits.explain(&error))
    }

    /// Waits for rows that are read before the query that needs them, as long as any query may take.
    ///
    /// # Errors
    /// That it takes longer, or what went wrong.
    pub(crate) fn wait_for<T>(
        &self,
        rows: impl Future<Output = Result<T, QueryError>>,
    ) -> Result<T, QueryError> {
        let limited = async { timeout(self.limits.timeout, rows).await };
        block_in_place(|| self.threads.block_on(limited)).map_err(|_| self.limits.exceeded())?
    }

    /// Begins to answer a query. It blocks, and must not be called by a thread of a runtime.
    ///
    /// # Errors
    /// What is wrong with it, for the user.
    pub(crate) fn ask(
        &self,
        query: StandardQuery,
        catalog: &Catalog,
        reader: &Arc<dyn SourceReader>,
        tally: &Arc<Tally>,
    ) -> Result<HistoryAnswer, QueryError> {
        let limits = self.limits;
        let config = config().with_round_robin_repartition(!query.is_ordered);
        let mut context = SessionContext::new_with_config_rt(config, Arc::clone(&self.environment));
        let pool = Arc::clone(&self.environment.memory_pool);
        ksql_aggregates::register(&context);
        bounded::register(&context, &pool);
        shared::register(&mut context, Surroundings { pool, tally: Arc::clone(tally) })
            .map_err(|error| limits.explain(&error))?;
        let statement = prepared(query, catalog, &context, reader)?;
        let deadline = Instant::now() + limits.timeout;
        let begun = self.threads.block_on(async { timeout_at(deadline, begin(&context, statement)).await });
        let begun = begun.map_err(|_| limits.exceeded())?.map_err(|error| limits.explain(&error))?;
        let (sender, received) = mpsc::channel(ROWS);
        let columns = begun.columns.clone();
        self.threads.spawn(async move {
            let failure = tokio::select! {
                sent = timeout_at(deadline, send(begun, &sender)) => match sent {
                    Ok(Ok(())) => return,
                    Ok(Err(error)) => limits.explain(&error),
                    Err(_) => limits.exceeded(),
                },
                () = sender.closed() => return,
            };
            // Nobody may listen any more.
            let _ = sender.send(AnswerRow::failed(&failure.to_string())).await;
        });
        Ok(HistoryAnswer { columns, rows: received })
    }
}

fn config() -> SessionConfig {
    let mut config = SessionConfig::new();
    let parser = &mut config.options_mut().sql_parser;
    // The names have their case already.
    parser.enable_ident_normalization = false;
    parser.map_string_types_to_utf8view = false;
    // As in ksqlDB, 0.1 is a tenth.
    parser.parse_float_as_decimal = true;
    config
}

/// Makes known what a query names, and puts the right columns in the place of `*`.
fn prepared(
    query: StandardQuery,
    catalog: &Catalog,
    context: &SessionContext,
    reader: &Arc<dyn SourceReader>,
) -> Result<Statement, QueryError> {
    let failed = |error: DataFusionError| QueryError::DataFusion { message: error.message().into_owned() };
    let mut hidden = BTreeMap::new();
    for name in &query.sources {
        let source = catalog.source(name).ok_or_else(|| QueryError::UnknownSource { name: name.clone() })?;
        let table = SourceTable::new(source, &query.provenance, reader)?;
        hidden.insert(name.clone(), table.provenance());
        context.register_table(TableReference::bare(name.as_str()), Arc::new(table)).map_err(failed)?;
    }
    let mut statement = query.statement;
    if let Statement::Statement(statement) = &mut statement {
        // It visits all of it.
        let _ = statement.visit(&mut Stars { hidden });
    }
    Ok(statement)
}

async fn begin(context: &SessionContext, statement: Statement) -> Result<Begun> {
    let plan = context.state().statement_to_plan(statement).await?;
    let only_reads =
        SQLOptions::new().with_allow_ddl(false).with_allow_dml(false).with_allow_statements(false);
    only_reads.verify_plan(&plan)?;
    let frame = context.execute_logical_plan(plan).await?;
    let columns = selected(frame.schema())?;
    let mut rest = frame.execute_stream().await?;
    let first = rest.next().await.transpose()?;
    Ok(Begun { columns, first, rest })
}

/// Returns the columns of an answer. As in ksqlDB, each has a name of its own.
fn selected(schema: &DFSchema) -> Result<Vec<SelectedColumn>> {
    if schema.fields().is_empty() {
        return Err(DataFusionError::Plan("nothing is selected".to_owned()));
    }
    let mut names = BTreeSet::new();
    let mut columns = Vec::new();
    for field in schema.fields() {
        let name = field.name();
        if !names.insert(name) {
            let message = format!("two columns are called {name}: name them, and use AS");
            return Err(DataFusionError::Plan(message));
        }
        let kind = sql_type(field.data_type()).ok_or_else(|| {
            DataFusionError::Plan(format!("{name} has a type that cannot be answered: {}", field.data_type()))
        })?;
        columns.push(SelectedColumn { name: name.as_str().into(), kind, key: None });
    }
    Ok(columns)
}

/// Sends all rows, as long as somebody takes them.
async fn send(begun: Begun, sender: &mpsc::Sender<AnswerRow>) -> Result<()> {
    let Begun { columns, first, mut rest } = begun;
    let kinds: Vec<SqlType> = columns.into_iter().map(|column| column.kind).collect();
    let mut next = first;
    while let Some(batch) = next {
        for row in rows(&batch, &kinds)? {
            let is_large = memory_bytes(&row) > LARGE_ROW_BYTES;
            if sender.send(AnswerRow::Values(row)).await.is_err() {
                return Ok(());
            }
            if is_large {
                // Waits until the queue is empty, so that it never holds many such rows.
                drop(sender.reserve_many(ROWS).await);
            }
        }
        next = rest.next().await.transpose()?;
    }
    Ok(())
}

impl HistoryLimits {
    fn exceeded(self) -> QueryError {
        let timeout_ms = self.timeout.as_millis();
        QueryError::Timeout { timeout_ms }
    }

    /// Says in the words of users what is wrong.
    fn explain(self, error: &DataFusionError) -> QueryError {
        let error = error.find_root();
        match error {
            DataFusionError::ResourcesExhausted(_) => {
                let memory_bytes = self.memory_bytes;
                QueryError::MemoryLimit { memory_bytes }
            }
            DataFusionError::SchemaError(problem, _) => match &**problem {
                SchemaError::FieldNotFound { field, valid_fields } => {
                    let known: Vec<String> = valid_fields.iter().map(|field| field.flat_name()).collect();
                    let hint = if field.name == ROWOFFSET {
                        ": only streams have it, tables have ROWTIME and ROWPARTITION"
                    } else {
                        ""
                    };
                    QueryError::UnknownColumn { name: field.flat_name(), known: known.join(", "), hint }
                }
                problem => QueryError::DataFusion { message: problem.to_string() },
            },
            _ => QueryError::DataFusion { message: error.message().into_owned() },
        }
    }
}
