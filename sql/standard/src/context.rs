//! Sets up DataFusion for a query: its settings, its functions, and the corrections of its logical plan. Batch queries and
//! materialized views share all of it, so that they agree.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use datafusion::arrow::datatypes::{FieldRef, Fields};
use datafusion::common::{DataFusionError, Result, TableReference, internal_err, plan_err};
use datafusion::datasource::provider_as_source;
use datafusion::execution::SessionStateBuilder;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::logical_expr::{Expr, LogicalPlan, Projection, Sort, SortExpr};
use datafusion::prelude::{SQLOptions, SessionConfig, SessionContext};
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast;
use tidemill_sql_core::schema::{SqlType, is_pseudo};
use tidemill_sql_core::value::Row;
use tidemill_sql_ksql::analyzer::SelectedColumn;
use tidemill_sql_ksql::catalog::Catalog;

use super::columns::sql_type;
use super::merged_columns::MergedColumns;
use super::planning_budget::PlanningBudget;
use super::provenance::StarRewriter;
use super::shared::{self, QueryResources, TemplatePlanner};
use super::source_table::source_columns;
use super::statement::StandardQuery;
use super::user_functions::UserFunctions;
use super::{
    bounded, checked_integers, checked_sum, expression_growth, intervals, join_aliases, ksql_aggregates,
    postgres, released_results, set_operations, syntax_pass, time_windows,
};

/// Returns a session without tables. `budget` limits its physical planning.
pub fn session_context(
    environment: Arc<RuntimeEnv>,
    resources: &QueryResources,
    user: &UserFunctions,
    budget: Option<&PlanningBudget>,
) -> Result<SessionContext> {
    let mut config = SessionConfig::new().with_extension(Arc::new(user.clone()));
    let parser = &mut config.options_mut().sql_parser;
    // `statement` has already normalized the case of identifiers.
    parser.enable_ident_normalization = false;
    parser.map_string_types_to_utf8view = false;
    // As in ksqlDB, 0.1 is a decimal.
    parser.parse_float_as_decimal = true;
    let mut state =
        SessionStateBuilder::new().with_config(config).with_runtime_env(environment).with_default_features();
    if let Some(budget) = budget {
        state = state.with_physical_optimizer_rules(budget.physical_rules());
    }
    let context = SessionContext::new_with_state(state.build());
    ksql_aggregates::register(&context);
    released_results::register(&context)?;
    if resources.wrap_warning.is_none() {
        checked_sum::register(&context)?;
    }
    bounded::register(&context, &resources.pool)?;
    time_windows::register(&context);
    context.register_udf(intervals::length_function());
    context.register_udaf(postgres::numeric_sum());
    user.register(&context, &resources.tally);
    Ok(context)
}

/// The logical plan of a query.
pub struct PlannedQuery {
    pub(crate) plan: LogicalPlan,
    /// The result columns. In the `postgres` dialect their types say more than the plan's, and their names may repeat.
    pub columns: Vec<SelectedColumn>,
    /// Selects `columns` from the plan, which also has the columns of `order`. It is empty if the plan has just those.
    pub(crate) outputs: Vec<Expr>,
    pub(crate) order: Vec<SortExpr>,
    /// Whether a batch query must run as a `RowProgram`.
    pub(crate) needs_operators: bool,
    /// The given or inferred type of each parameter.
    pub(crate) parameter_types: Vec<Option<SqlType>>,
}

impl PlannedQuery {
    /// Returns the plan that has the result columns, in the query's order.
    pub fn into_plan(self) -> Result<LogicalPlan> {
        if self.outputs.is_empty() {
            return Ok(self.plan);
        }
        let mut input = Arc::new(self.plan);
        if !self.order.is_empty() {
            input = Arc::new(LogicalPlan::Sort(Sort { expr: self.order, input, fetch: None }));
        }
        let outputs =
            self.outputs.into_iter().enumerate().map(|(position, value)| value.alias(position.to_string()));
        Projection::try_new(outputs.collect(), input).map(LogicalPlan::Projection)
    }
}

/// Computes the rows of a plan, which have these types. The flag says whether it must run as a `RowProgram`.
pub(crate) type Evaluator<'a> = &'a dyn Fn(LogicalPlan, &[SqlType], bool) -> Result<Vec<Row>>;

/// The means that a batch query has and a view lacks.
#[derive(Clone, Copy, Default)]
pub struct BatchScope<'a> {
    /// The start of the query, in microseconds.
    pub now: i64,
    /// Absent if only the types of the query are wanted.
    pub evaluate: Option<Evaluator<'a>>,
}

/// Plans a query whose sources are registered.
pub async fn plan_query(
    context: &SessionContext,
    query: StandardQuery,
    catalog: &Catalog,
    resources: &QueryResources,
    batch: Option<BatchScope<'_>>,
) -> Result<PlannedQuery> {
    if query.settings.dialect.is_ksqldb() {
        let plan = ksqldb_plan(context, query, catalog, resources).await?;
        let columns = result_columns(plan.schema().fields())?;
        return Ok(PlannedQuery {
            plan,
            columns,
            outputs: Vec::new(),
            order: Vec::new(),
            needs_operators: false,
            parameter_types: Vec::new(),
        });
    }
    let mut tables = HashMap::new();
    for name in query.sources.iter().filter(|name| catalog.source(name).is_some()) {
        let table = context.table_provider(TableReference::bare(name.as_str())).await?;
        tables.insert(name.as_str(), provider_as_source(table));
    }
    let state = context.state();
    let user_functions = state.config().get_extension::<UserFunctions>().unwrap_or_default();
    let environment = postgres::Environment {
        query: &query,
        catalog,
        tables,
        state: &state,
        templates: TemplatePlanner::new(&state, query.templates.clone(), resources.clone()),
        user_functions: &user_functions,
        resources,
        now: batch.map(|batch| batch.now),
        evaluate: batch.and_then(|batch| batch.evaluate),
    };
    let Statement::Statement(statement) = &query.statement else { return internal_err!("not a query") };
    let ast::Statement::Query(syntax) = &**statement else { return internal_err!("not a query") };
    let planned = postgres::bind(&environment, syntax)?;
    expression_growth::check(&planned.plan)?;
    Ok(planned)
}

fn result_columns(fields: &Fields) -> Result<Vec<SelectedColumn>> {
    if fields.is_empty() {
        return plan_err!("the query selects no columns");
    }
    let column = |field: &FieldRef| match sql_type(field.data_type()) {
        Some(kind) => Ok(SelectedColumn {
            name: field.name().as_str().into(),
            kind,
            key: None,
            keeps_case: false,
            has_rows: false,
        }),
        None => plan_err!("result column {} has the unsupported type {}", field.name(), field.data_type()),
    };
    fields.iter().map(column).collect()
}

/// Checks that result columns have distinct names.
pub fn check_unique(columns: &[SelectedColumn]) -> Result<()> {
    let mut names = BTreeSet::new();
    match columns.iter().find(|column| !names.insert(&column.name)) {
        Some(column) => {
            plan_err!("duplicate result column {}; list the columns and rename one with AS", column.name)
        }
        None => Ok(()),
    }
}

async fn ksqldb_plan(
    context: &SessionContext,
    query: StandardQuery,
    catalog: &Catalog,
    resources: &QueryResources,
) -> Result<LogicalPlan> {
    let mut hidden = BTreeMap::new();
    for source in query.sources.iter().filter_map(|name| catalog.source(name)) {
        let names = source_columns(source, &query).into_iter().map(|column| column.name.to_string());
        hidden.insert(source.name.to_string(), names.filter(|name| is_pseudo(name)).collect());
    }
    let mut statement = query.statement;
    let mut merged = MergedColumns::default();
    if let Statement::Statement(statement) = &mut statement {
        syntax_pass::apply(&mut StarRewriter { hidden }, statement).map_err(DataFusionError::Plan)?;
        join_aliases::rename_right_inputs(statement).map_err(DataFusionError::Plan)?;
        syntax_pass::apply(&mut merged, statement).map_err(DataFusionError::Plan)?;
    }
    let mut state = context.state();
    shared::register(&mut state, query.templates, resources.clone())?;
    let plan = state.statement_to_plan(statement).await?;
    SQLOptions::new()
        .with_allow_ddl(false)
        .with_allow_dml(false)
        .with_allow_statements(false)
        .verify_plan(&plan)?;
    merged.check_plan(&plan)?;
    let plan = set_operations::count_duplicates(plan)?;
    expression_growth::check(&plan)?;
    intervals::compare_by_length(checked_integers::check_integers(plan, resources)?)
}
