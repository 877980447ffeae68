//! Obtains DataFusion's logical plan of a view, and applies a fixed list of rules to it.

use std::sync::Arc;

use datafusion::arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Result, TableReference, internal_datafusion_err};
use datafusion::datasource::empty::EmptyTable;
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::{
    Distinct, Expr, ExprFunctionExt as _, ExprSchemable as _, LogicalPlan, LogicalPlanBuilder, Volatility,
    ident, lit,
};
use datafusion::optimizer::analyzer::type_coercion::TypeCoercion;
use datafusion::optimizer::eliminate_cross_join::EliminateCrossJoin;
use datafusion::optimizer::eliminate_outer_join::EliminateOuterJoin;
use datafusion::optimizer::extract_equijoin_predicate::ExtractEquijoinPredicate;
use datafusion::optimizer::optimize_projections::OptimizeProjections;
use datafusion::optimizer::push_down_filter::PushDownFilter;
use datafusion::optimizer::replace_distinct_aggregate::ReplaceDistinctWithAggregate;
use datafusion::optimizer::simplify_expressions::SimplifyExpressions;
use datafusion::optimizer::{AnalyzerRule, ApplyOrder, OptimizerContext, OptimizerRule};
use datafusion::prelude::SessionContext;
use futures_util::FutureExt as _;
use tidemill_sql_ksql::analyzer::SelectedColumn;
use tidemill_sql_ksql::catalog::Catalog;
use tidemill_sql_standard::{
    BatchScope, CURRENT_ROWS, PlannedQuery, PlanningBudget, StandardQuery, clock_function, plan_query,
    source_columns, source_schema,
};

use super::time_conditions::{misplaced_clock, with_view_clock};
use super::{hidden_subquery, unsupported};
use crate::Functions;

/// How often the list of rules is applied. One pass is not enough, because a rule can enable an earlier one.
const PASSES: usize = 3;

/// Resolves the names and types of a query. A materialized view has no `batch`.
pub(super) fn resolve(
    query: StandardQuery,
    catalog: &Catalog,
    functions: &Functions,
    batch: Option<BatchScope<'_>>,
) -> Result<PlannedQuery> {
    let context = SessionContext::new_with_state(functions.state.clone());
    for source in query.sources.iter().filter_map(|name| catalog.source(name)) {
        let table = EmptyTable::new(source_schema(&source_columns(source, &query)));
        context.register_table(TableReference::bare(&*source.name), Arc::new(table))?;
    }
    let planned = plan_query(&context, query, catalog, &functions.resources, batch).now_or_never();
    planned.ok_or_else(|| internal_datafusion_err!("planning does no I/O"))?
}

/// Returns the plan and its result columns.
pub(super) fn plan(
    query: StandardQuery,
    catalog: &Catalog,
    functions: &Functions,
    budget: &PlanningBudget,
) -> Result<(LogicalPlan, Vec<SelectedColumn>)> {
    let planned = resolve(query, catalog, functions, None)?;
    let columns = planned.columns.clone();
    let plan = planned.into_plan()?.transform_up_with_subqueries(with_view_clock)?.data;
    plan.apply_with_subqueries(|node| {
        check_interval_order(node)?;
        node.apply_expressions(|expression| expression.apply(check_deterministic))
    })?;
    Ok((prepare(plan, functions, budget)?, columns))
}

/// Returns a plan in the form that is translated to operators.
pub(super) fn prepare(
    plan: LogicalPlan,
    functions: &Functions,
    budget: &PlanningBudget,
) -> Result<LogicalPlan> {
    let plan = plan.transform_up_with_subqueries(rank_distinct_on)?.data;
    optimize(TypeCoercion::new().analyze(plan, functions.state.config_options())?, budget)
}

/// Turns `DISTINCT ON` into a Top-1. DataFusion's aggregate of first values could mix the columns of rows that tie.
fn rank_distinct_on(node: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    let LogicalPlan::Distinct(Distinct::On(on)) = node else { return Ok(Transformed::no(node)) };
    let rank = row_number().partition_by(on.on_expr).order_by(on.sort_expr.unwrap_or_default()).build()?;
    let name = rank.schema_name().to_string();
    let first = LogicalPlanBuilder::from(on.input).window([rank])?.filter(ident(name).eq(lit(1_u64)))?;
    let selected = on
        .select_expr
        .into_iter()
        .zip(on.schema.iter())
        .map(|(value, (table, field))| value.unalias().alias_qualified(table.cloned(), field.name()));
    first.project(selected)?.build().map(Transformed::yes)
}

/// A retraction must compute the same values as the insertion did.
fn check_deterministic(expression: &Expr) -> Result<TreeNodeRecursion> {
    match expression {
        _ if clock_function(expression).is_some() => Ok(TreeNodeRecursion::Continue),
        Expr::ScalarFunction(call) if ["now", "current_date"].contains(&call.name()) => {
            misplaced_clock(call.name())
        }
        Expr::ScalarFunction(call) if call.func.signature().volatility != Volatility::Immutable => {
            let name = call.name().split('(').next().unwrap_or_default().to_uppercase();
            let advice = "whose result changes between calls; call it when reading the view, or use STATE_TTL to keep recent rows";
            unsupported(format!("{name}, {advice}"), &name)
        }
        _ => Ok(TreeNodeRecursion::Continue),
    }
}

/// Rejects the sorting of intervals in the `ksqldb` dialect, where operators receive them as text.
fn check_interval_order(node: &LogicalPlan) -> Result<()> {
    let mut sorted: Vec<Expr> = Vec::new();
    let mut reader = node;
    match node {
        LogicalPlan::Limit(limit) => {
            reader = &limit.input;
            while let LogicalPlan::Projection(projection) = reader {
                reader = &projection.input;
            }
            if let LogicalPlan::Sort(sort) = reader {
                sorted.extend(sort.expr.iter().map(|key| key.expr.clone()));
            }
        }
        LogicalPlan::Distinct(Distinct::On(on)) => {
            sorted.extend(on.sort_expr.iter().flatten().map(|key| key.expr.clone()));
        }
        _ => {
            node.apply_expressions(|expression| {
                expression.apply(|part| {
                    sorted.extend(compared_arguments(part).into_iter().cloned());
                    Ok(TreeNodeRecursion::Continue)
                })
            })?;
        }
    }
    let Some(input) = reader.inputs().first().copied() else { return Ok(()) };
    let is_interval = |key: &Expr| {
        matches!(key.get_type(input.schema()), Ok(DataType::Duration(_) | DataType::Interval(_)))
    };
    if sorted.iter().any(is_interval) {
        let construct = "ORDER BY, MIN, MAX or a subquery test of an interval in the ksqldb dialect; use EXTRACT(EPOCH FROM ..) or the postgres dialect";
        return unsupported(construct, "SELECT");
    }
    Ok(())
}

/// Returns the values that an aggregate, a window function or a subquery test compares in their stored form.
fn compared_arguments(call: &Expr) -> Vec<&Expr> {
    match call {
        Expr::AggregateFunction(call) if ["min", "max"].contains(&call.func.name()) => {
            call.params.args.iter().collect()
        }
        Expr::AggregateFunction(call) => call.params.order_by.iter().map(|key| &key.expr).collect(),
        Expr::WindowFunction(call) if ["min", "max"].contains(&call.fun.name()) => {
            call.params.args.iter().collect()
        }
        Expr::InSubquery(test) => vec![&test.expr],
        Expr::SetComparison(test) => vec![&test.expr],
        Expr::WindowFunction(call) => call.params.order_by.iter().map(|key| &key.expr).collect(),
        _ => Vec::new(),
    }
}

/// Optimizes a query or subquery.
pub(super) fn optimize(plan: LogicalPlan, budget: &PlanningBudget) -> Result<LogicalPlan> {
    let mut plan = hidden_subquery::hide_all(plan, budget)?;
    let config = OptimizerContext::new();
    let simplify = SimplifyExpressions::new();
    let distinct = ReplaceDistinctWithAggregate::new();
    let equijoin = ExtractEquijoinPredicate::new();
    let cross = EliminateCrossJoin::new();
    let outer = EliminateOuterJoin::new();
    let filters = PushDownFilter::new();
    let projections = OptimizeProjections::new();
    let rules: [&dyn OptimizerRule; 7] =
        [&simplify, &distinct, &equijoin, &cross, &outer, &filters, &projections];
    // The rules that move or prune columns do not see the references of a LATERAL subquery.
    let has_lateral = plan.exists(|node| Ok(matches!(node, LogicalPlan::Subquery(_))))?;
    let rules = if has_lateral { &rules[..2] } else { &rules[..] };
    for rule in rules.iter().cycle().take(PASSES * rules.len()) {
        let rewrite = |node| {
            budget.check()?;
            let moves_filters = [filters.name(), cross.name()].contains(&rule.name());
            if (filters_global_aggregate(&node) && rule.name() == filters.name())
                || (moves_filters && tests_temporal_join_by_subquery(&node)?)
            {
                Ok(Transformed::no(node))
            } else {
                rule.rewrite(node, &config)
            }
        };
        plan = match rule.apply_order() {
            Some(ApplyOrder::TopDown) => plan.transform_down(rewrite),
            Some(ApplyOrder::BottomUp) => plan.transform_up(rewrite),
            None => rewrite(plan),
        }?
        .data;
    }
    Ok(plan)
}

/// Such an aggregate has a row even without input, so a condition that has no columns must stay above it.
fn filters_global_aggregate(node: &LogicalPlan) -> bool {
    matches!(node, LogicalPlan::Filter(filter) if matches!(&*filter.input, LogicalPlan::Aggregate(below) if below.group_expr.is_empty()))
}

/// A temporal join needs the table itself as its input, so a condition with a subquery must stay above it.
fn tests_temporal_join_by_subquery(node: &LogicalPlan) -> Result<bool> {
    let is_current_rows = |below: &LogicalPlan| {
        Ok(matches!(below, LogicalPlan::TableScan(scan) if scan.table_name.schema() == Some(CURRENT_ROWS)))
    };
    match node {
        LogicalPlan::Filter(filter) if hidden_subquery::has_subquery(&filter.predicate) => {
            node.exists(is_current_rows)
        }
        _ => Ok(false),
    }
}
