//! Translates the operators that depend on the order of rows: window functions, Top-N and limits.

use datafusion::common::{Column, Result, internal_err};
use datafusion::logical_expr::expr::WindowFunction;
use datafusion::logical_expr::{self as logical, Expr, LogicalPlan, Operator, SortExpr};

use super::relation::Relation;
use super::translate::{Translator, unaliased};
use super::{calls, unsupported};
use crate::plan::{Ordering, Ranking};
use crate::scalar::Scalar;

fn window_calls(window: &logical::Window) -> Result<Vec<&WindowFunction>> {
    let calls = window.window_expr.iter().map(|call| match unaliased(call) {
        Expr::WindowFunction(call) => Ok(&**call),
        other => internal_err!("{other} is not a window function"),
    });
    calls.collect()
}

/// Returns the greatest value that a condition allows for a column.
fn upper_bound(condition: &Expr, column: &Column) -> Option<u64> {
    let Expr::BinaryExpr(test) = condition else { return None };
    let (operator, bound) = match (&*test.left, &*test.right) {
        (Expr::Column(found), Expr::Literal(bound, _)) if found == column => (test.op, bound),
        (Expr::Literal(bound, _), Expr::Column(found)) if found == column => (test.op.swap()?, bound),
        _ => return None,
    };
    let bound = u64::try_from(calls::count(bound)?).ok()?;
    match operator {
        Operator::Eq | Operator::LtEq => Some(bound),
        Operator::Lt => bound.checked_sub(1),
        _ => None,
    }
}

/// Appends the results of window functions. A ranking that `conditions` limit is a Top-N.
pub(super) fn window(
    translator: &mut Translator<'_, '_>,
    window: &logical::Window,
    conditions: &[&Expr],
) -> Result<Relation> {
    let mut relation = translator.relation(&window.input)?;
    let schema = window.input.schema();
    let calls = window_calls(window)?;
    let results = window.schema.columns().split_off(relation.width);
    let limit = conditions.iter().filter_map(|condition| upper_bound(condition, &results[0])).min();
    let top = limit.zip(calls::ranking(calls[0])).filter(|_| calls.len() == 1);
    let have_one_order = |one: &&WindowFunction, other: &&WindowFunction| {
        (&one.params.partition_by, &one.params.order_by)
            == (&other.params.partition_by, &other.params.order_by)
    };
    for group in calls.chunk_by(have_one_order) {
        let width = relation.width;
        let first = &group[0].params;
        let operands =
            group.iter().flat_map(|call| calls::operands(&WindowFunction::clone(call).into())).collect();
        let (input, inputs) = translator.inputs(relation, width, operands, schema)?;
        let partition = first
            .partition_by
            .iter()
            .map(|key| inputs.position(key))
            .chain(input.bound_columns().iter().copied())
            .collect();
        let ordering = Ordering { partition, order: inputs.order(&first.order_by), deadline: None };
        let node = match top {
            Some((limit, ranking)) => translator.graph.top_n(input.node, ordering, ranking, limit),
            None => {
                let stored = group.iter().map(|call| inputs.window_call(call)).collect::<Result<_>>()?;
                translator.graph.over(input.node, ordering, stored, calls::reach(group))
            }
        };
        let kept = (0..width).chain(input.width..input.width + group.len());
        relation =
            input.extended_by(translator.graph, node)?.select(translator.graph, Scalar::columns(kept))?;
    }
    Ok(relation)
}

/// Applies a limit to `plan`, below the projections that separate it from its sort.
pub(super) fn limited(
    translator: &mut Translator<'_, '_>,
    limit: &logical::Limit,
    plan: &LogicalPlan,
) -> Result<Relation> {
    let (logical::SkipType::Literal(skip), logical::FetchType::Literal(fetch)) =
        (limit.get_skip_type()?, limit.get_fetch_type()?)
    else {
        return unsupported("a LIMIT or OFFSET that is not a constant", "LIMIT");
    };
    let (input, order): (&LogicalPlan, &[SortExpr]) = match plan {
        LogicalPlan::Projection(projection)
            if matches!(
                *projection.input,
                LogicalPlan::Sort(_) | LogicalPlan::Projection(_) | LogicalPlan::SubqueryAlias(_)
            ) =>
        {
            let rows = limited(translator, limit, &projection.input)?;
            return translator.select(rows, &projection.expr, projection.input.schema());
        }
        LogicalPlan::SubqueryAlias(alias) => return limited(translator, limit, &alias.input),
        LogicalPlan::Sort(sort) => (&sort.input, &sort.expr),
        other => (other, &[]),
    };
    let relation = translator.relation(input)?;
    let width = relation.width;
    let (input, inputs) = translator.inputs(
        relation,
        width,
        order.iter().map(|key| key.expr.clone()).collect(),
        input.schema(),
    )?;
    let last = fetch.map_or(u64::MAX, |fetch| skip.saturating_add(fetch) as u64);
    let ordering =
        Ordering { partition: input.bound_columns().to_vec(), order: inputs.order(order), deadline: None };
    let node = translator.graph.top_n(input.node, ordering, Ranking::RowNumber, last);
    let is_kept =
        Scalar::Column(input.width).binary(">", Scalar::literal(i64::try_from(skip).unwrap_or(i64::MAX))?);
    let conditions = if skip > 0 { vec![is_kept] } else { Vec::new() };
    input
        .extended_by(translator.graph, node)?
        .filter(translator.graph, conditions)
        .truncate(translator.graph, width)
}
