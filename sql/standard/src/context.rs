//! Sets up DataFusion for a query: its settings, its functions, and the corrections of its logical plan. Batch queries and
//! materialized views share all of it, so that they agree.

use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::common::{DataFusionError, Result};
use datafusion::execution::SessionStateBuilder;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::{SQLOptions, SessionConfig, SessionContext};
use datafusion::sql::parser::Statement;
use tidemill_sql_core::schema::is_pseudo;
use tidemill_sql_ksql::catalog::Catalog;

use super::planning_budget::PlanningBudget;
use super::provenance::StarRewriter;
use super::shared::{self, QueryResources};
use super::source_table::source_columns;
use super::statement::StandardQuery;
use super::user_functions::UserFunctions;
use super::{
    bounded, expression_growth, ksql_aggregates, released_results, set_operations, syntax_pass, time_windows,
};

/// Returns a session without tables. `budget` limits its physical planning.
pub fn session_context(
    environment: Arc<RuntimeEnv>,
    resources: &QueryResources,
    user: &UserFunctions,
    budget: Option<&PlanningBudget>,
) -> Result<SessionContext> {
    let mut config = SessionConfig::new();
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
    bounded::register(&context, &resources.pool)?;
    time_windows::register(&context);
    user.register(&context, &resources.tally);
    Ok(context)
}

/// Plans a query whose sources are registered.
pub async fn logical_plan(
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
    if let Statement::Statement(statement) = &mut statement {
        syntax_pass::apply(&mut StarRewriter { hidden }, statement).map_err(DataFusionError::Plan)?;
    }
    let mut state = context.state();
    shared::register(&mut state, query.templates, resources.clone())?;
    let plan = state.statement_to_plan(statement).await?;
    SQLOptions::new()
        .with_allow_ddl(false)
        .with_allow_dml(false)
        .with_allow_statements(false)
        .verify_plan(&plan)?;
    let plan = set_operations::count_duplicates(plan)?;
    expression_growth::check(&plan)?;
    Ok(plan)
}
