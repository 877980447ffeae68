//! Plans and executes batch queries with DataFusion. Queries are read-only and limited in memory and time.
//!
//! The response starts only after the first record batch or the end of the result, because most errors are
//! known by then. A later failure is sent as the last row.

use std::sync::{Arc, Weak};
use std::time::{Duration, SystemTime};

use datafusion::arrow::array::RecordBatch;
use datafusion::catalog::TableProvider;
use datafusion::common::{SchemaError, TableReference, exec_err};
use datafusion::datasource::empty::EmptyTable;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::SendableRecordBatchStream;
use datafusion::execution::disk_manager::{DiskManagerBuilder, DiskManagerMode};
use datafusion::execution::memory_pool::{GreedyMemoryPool, MemoryConsumer};
use datafusion::execution::runtime_env::{RuntimeEnv, RuntimeEnvBuilder};
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::execute_stream;
use datafusion::prelude::SessionContext;
use futures_util::StreamExt;
use tidemill_sql_core::schema::{ROWOFFSET, SqlType};
use tidemill_sql_core::value::{Row, memory_bytes};
use tidemill_sql_ksql::analyzer::SelectedColumn;
use tidemill_sql_ksql::catalog::{Catalog, Source};
use tidemill_sql_ksql::engine::{AnswerRow, QueryError, Tally};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep, timeout_at};

use super::columns::rows;
use super::context::{BatchScope, check_unique, plan_query, session_context};
use super::planning_budget::PlanningBudget;
use super::reader::SourceReader;
use super::row_program::{self, RowProgram};
use super::shared::QueryResources;
use super::source_table::{SourceTable, schema, source_columns};
use super::statement::StandardQuery;
use super::user_functions::UserFunctions;

/// The number of rows buffered for the client.
const ROWS: usize = 1_000;
const CLIENT_CHECK_INTERVAL: Duration = Duration::from_millis(100);
const LARGE_ROW_BYTES: usize = 64 << 10;

/// The memory limit shared by all batch queries, and the timeout of each.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BatchLimits {
    pub memory_bytes: usize,
    pub timeout: Duration,
}

/// Executes the batch queries of one server.
pub struct BatchEngine {
    environment: Arc<RuntimeEnv>,
    limits: BatchLimits,
    /// A dedicated runtime, so that batch queries do not delay other requests.
    threads: Handle,
}

/// The sender of a batch query.
pub struct Requester {
    /// The functions of its session.
    pub functions: UserFunctions,
    /// Collects the query's warnings.
    pub tally: Arc<Tally>,
    /// Has no strong reference once the client has left.
    pub client: Option<Weak<()>>,
    pub plan_program: Box<ProgramPlanner>,
}

/// Plans a query of the `postgres` dialect that has subqueries.
pub type ProgramPlanner = dyn Fn(LogicalPlan, &PlanningBudget) -> Result<Box<dyn RowProgram>>;

/// A query between its start and its first record batch.
struct QueryStart<'a> {
    context: &'a SessionContext,
    catalog: &'a Catalog,
    resources: &'a QueryResources,
    budget: &'a PlanningBudget,
    plan_program: &'a ProgramPlanner,
    deadline: Instant,
}

/// The columns and the row stream of a batch query.
pub struct BatchResult {
    pub columns: Vec<SelectedColumn>,
    pub rows: mpsc::Receiver<AnswerRow>,
}

/// The types of a prepared statement.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Description {
    pub columns: Vec<SelectedColumn>,
    /// `None` for a parameter that the query does not convert. The columns assume that it is text.
    pub parameters: Vec<Option<SqlType>>,
}

/// A query that has produced its first record batch.
struct StartedExecution {
    columns: Vec<SelectedColumn>,
    first: Option<RecordBatch>,
    rest: SendableRecordBatchStream,
}

impl BatchEngine {
    /// Creates an engine that runs queries on `threads`.
    pub fn new(limits: BatchLimits, threads: Handle) -> Self {
        let no_disk = DiskManagerBuilder::default().with_mode(DiskManagerMode::Disabled);
        let environment = RuntimeEnvBuilder::new()
            .with_memory_pool(Arc::new(GreedyMemoryPool::new(limits.memory_bytes)))
            .with_disk_manager_builder(no_disk)
            .build_arc();
        let environment = environment.expect("building a runtime without a disk manager cannot fail");
        Self { environment, limits, threads }
    }

    /// Returns a function that reserves batch memory for rows that are read outside DataFusion. Its argument
    /// is the new total in bytes. Dropping the function releases the memory.
    pub fn memory(&self) -> impl Fn(usize) -> Result<(), QueryError> + Send + use<> {
        let limits = self.limits;
        let pool = &self.environment.memory_pool;
        let taken = MemoryConsumer::new("rows").register(pool);
        move |bytes| taken.try_resize(bytes).map_err(|error| limits.explain(&error))
    }

    /// Blocks on a read outside DataFusion, subject to the batch query timeout.
    ///
    /// # Errors
    /// [`QueryError::Timeout`], or the error of the read.
    pub fn wait_for<T>(&self, rows: impl Future<Output = Result<T, QueryError>>) -> Result<T, QueryError> {
        let deadline = Instant::now() + self.limits.timeout;
        let read = block_in_place(|| self.threads.block_on(async { timeout_at(deadline, rows).await }));
        // On a busy machine, the read can end after the deadline but before the timer fires.
        read.ok().filter(|_| Instant::now() <= deadline).ok_or_else(|| self.limits.exceeded())?
    }

    /// Finds the types of a query's columns, and of the parameters that have none.
    ///
    /// # Errors
    /// [`QueryError`] if the query is invalid.
    pub fn describe(
        &self,
        mut query: StandardQuery,
        catalog: &Catalog,
        functions: &UserFunctions,
    ) -> Result<Description, QueryError> {
        let explain = |error: DataFusionError| self.limits.explain(&error);
        let resources = QueryResources::new(Arc::clone(&self.environment.memory_pool), Arc::default());
        let context =
            session_context(Arc::clone(&self.environment), &resources, functions, None).map_err(explain)?;
        register_sources(&query, catalog, &context, &|source| {
            Ok(Arc::new(EmptyTable::new(schema(&source_columns(source, &query)))))
        })?;
        query.bindings.is_description = true;
        let plan = |query: &StandardQuery| {
            let planned =
                plan_query(&context, query.clone(), catalog, &resources, Some(BatchScope::default()));
            self.threads.block_on(planned).map_err(explain)
        };
        let mut planned = plan(&query)?;
        let parameters = planned.parameter_types.clone();
        if query.bindings.parameters.iter().any(|parameter| parameter.kind.is_none()) {
            for (parameter, kind) in query.bindings.parameters.iter_mut().zip(planned.parameter_types) {
                parameter.kind = Some(kind.unwrap_or(SqlType::String));
            }
            planned = plan(&query)?;
        }
        Ok(Description { columns: planned.columns, parameters })
    }

    /// Starts a query. It blocks, so it must not be called from an async runtime thread.
    ///
    /// # Errors
    /// [`QueryError`] if the query is invalid, or fails before its first record batch.
    pub fn execute(
        &self,
        query: StandardQuery,
        catalog: &Catalog,
        reader: &Arc<dyn SourceReader>,
        requester: Requester,
    ) -> Result<BatchResult, QueryError> {
        let limits = self.limits;
        let budget = PlanningBudget::start(requester.client);
        let resources = QueryResources::new(Arc::clone(&self.environment.memory_pool), requester.tally);
        let context =
            session_context(Arc::clone(&self.environment), &resources, &requester.functions, Some(&budget))
                .map_err(|error| limits.explain(&error))?;
        context.state_ref().write().config_mut().options_mut().optimizer.enable_round_robin_repartition =
            !query.is_ordered;
        register_sources(&query, catalog, &context, &|source| {
            Ok(Arc::new(SourceTable::new(source, &query, reader)?))
        })?;
        let deadline = Instant::now() + limits.timeout;
        let plan_program = &*requester.plan_program;
        let start = QueryStart {
            context: &context,
            catalog,
            resources: &resources,
            budget: &budget,
            plan_program,
            deadline,
        };
        let begun = self.threads.block_on(async {
            tokio::select! {
                begun = timeout_at(deadline, start.begin(query)) => {
                    let begun = begun.ok().filter(|_| Instant::now() <= deadline);
                    begun.ok_or_else(|| limits.exceeded())?.map_err(|error| limits.explain(&error))
                }
                () = abandoned(&budget) => Err(QueryError::Abandoned),
            }
        })?;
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
            // The client may have disconnected.
            let _ = sender.send(AnswerRow::of_error(&failure)).await;
        });
        Ok(BatchResult { columns, rows: received })
    }
}

type TableFactory<'a> = &'a dyn Fn(&Arc<Source>) -> Result<Arc<dyn TableProvider>, QueryError>;

fn register_sources(
    query: &StandardQuery,
    catalog: &Catalog,
    context: &SessionContext,
    provider: TableFactory<'_>,
) -> Result<(), QueryError> {
    let failed = |error: DataFusionError| QueryError::DataFusion { message: error.message().into_owned() };
    for name in &query.sources {
        let source = match catalog.source(name) {
            Some(source) => source,
            None if query.settings.dialect.is_ksqldb() => {
                return Err(QueryError::UnknownSource { name: name.clone() });
            }
            // The binder reports it, with its position.
            None => continue,
        };
        context.register_table(TableReference::bare(name.as_str()), provider(source)?).map_err(failed)?;
    }
    Ok(())
}

/// Completes once the client has left.
async fn abandoned(budget: &PlanningBudget) {
    while !budget.is_abandoned() {
        sleep(CLIENT_CHECK_INTERVAL).await;
    }
}

impl QueryStart<'_> {
    async fn begin(&self, query: StandardQuery) -> Result<StartedExecution> {
        let needs_unique_names = query.settings.dialect.is_ksqldb();
        let now =
            SystemTime::UNIX_EPOCH.elapsed().ok().and_then(|elapsed| elapsed.as_micros().try_into().ok());
        let evaluate = |plan, kinds: &[SqlType], needs_operators| {
            block_in_place(|| Handle::current().block_on(self.all_rows(plan, kinds, needs_operators)))
        };
        let scope = BatchScope { now: now.unwrap_or_default(), evaluate: Some(&evaluate) };
        let mut planned = plan_query(self.context, query, self.catalog, self.resources, Some(scope)).await?;
        let columns = planned.columns.clone();
        if needs_unique_names {
            check_unique(&columns)?;
        }
        if planned.needs_operators {
            planned.plan = self.evaluated(&planned.plan).await?;
        }
        let mut rest = self.started(planned.into_plan()?).await?;
        let first = rest.next().await.transpose()?;
        Ok(StartedExecution { columns, first, rest })
    }

    async fn started(&self, plan: LogicalPlan) -> Result<SendableRecordBatchStream> {
        let state = self.context.state();
        let optimized = crate::row_seek::with_first_rows(self.budget.optimize(plan, &state)?)?;
        let optimized = crate::lookup_join::with_lookups(optimized, &state).await?;
        let physical = state.query_planner().create_physical_plan(&optimized, &state).await?;
        execute_stream(physical, state.task_ctx())
    }

    /// Computes one step of a recursive query.
    async fn all_rows(
        &self,
        plan: LogicalPlan,
        kinds: &[SqlType],
        needs_operators: bool,
    ) -> Result<Vec<Row>> {
        let plan = if needs_operators { self.evaluated(&plan).await? } else { plan };
        let memory = MemoryConsumer::new("recursion").register(&self.resources.pool);
        let rows =
            timeout_at(self.deadline, row_program::collect(self.started(plan).await?, kinds, &memory)).await;
        rows.or_else(|_| exec_err!("the query has ended"))?
    }

    /// Returns a plan that holds the result of `plan`.
    async fn evaluated(&self, plan: &LogicalPlan) -> Result<LogicalPlan> {
        let program = (self.plan_program)(plan.clone(), self.budget)?;
        let memory = MemoryConsumer::new("subqueries").register(&self.resources.pool);
        let mut inputs = Vec::new();
        for input in program.inputs() {
            inputs.push(row_program::read(self.context, input, &memory).await?);
        }
        let checkpoint = |bytes| {
            if Instant::now() > self.deadline || self.budget.is_abandoned() {
                return exec_err!("the query has ended");
            }
            memory.try_grow(bytes)
        };
        row_program::as_plan(plan, &program.run(inputs, &checkpoint)?)
    }
}

/// Sends rows until the result ends or the client disconnects.
async fn send(begun: StartedExecution, sender: &mpsc::Sender<AnswerRow>) -> Result<()> {
    let StartedExecution { columns, first, mut rest } = begun;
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

impl BatchLimits {
    fn exceeded(self) -> QueryError {
        let timeout_ms = self.timeout.as_millis();
        QueryError::Timeout { timeout_ms }
    }

    /// Converts a DataFusion error to a message for the user.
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
                        "; only streams have ROWOFFSET, tables have ROWTIME and ROWPARTITION"
                    } else {
                        ""
                    };
                    QueryError::UnknownColumn { name: field.flat_name(), known: known.join(", "), hint }
                }
                problem => QueryError::DataFusion { message: problem.to_string() },
            },
            DataFusionError::External(source) if source.downcast_ref().is_some_and(QueryError::is_denial) => {
                QueryError::ForbiddenSchema { message: source.to_string() }
            }
            DataFusionError::NotImplemented(message)
                if message.contains("Subquery") || message.contains("OuterReference") =>
            {
                let message = "batch queries do not support this form of subquery or LATERAL join; rewrite it as a join, or run it \
                    in a materialized view";
                QueryError::DataFusion { message: message.to_owned() }
            }
            _ => QueryError::DataFusion { message: error.message().into_owned() },
        }
    }
}
