//! Disguises each subquery as a function of the outer columns that it reads. DataFusion's rules expect subqueries to be gone,
//! and would move or prune those columns. Its own decorrelation covers fewer forms than `subquery` does.

use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::arrow::datatypes::{DataType, FieldRef};
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, DFSchema, Result, exec_err, plan_datafusion_err};
use datafusion::logical_expr::expr::SetQuantifier;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::merge_schema;
use datafusion::logical_expr::{
    Case, ColumnarValue, Expr, LogicalPlan, Operator, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl,
    Signature, Subquery, Volatility,
};
use tidemill_sql_standard::PlanningBudget;

use super::logical;

/// The guard of a branch repeats the earlier conditions, so the number of guards is limited.
const MAX_GUARDED_BRANCHES: usize = 16;

/// The use of a subquery's rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum SubqueryUsage {
    Scalar,
    Exists,
    /// Whether the operand, which follows the values of the outer columns, compares so with any row.
    Any(Operator),
}

/// The function. Its first arguments are the values of `outer`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct HiddenSubquery {
    pub(super) plan: LogicalPlan,
    pub(super) usage: SubqueryUsage,
    pub(super) outer: Vec<Column>,
    /// Whether the last argument is a condition without which the result is not needed.
    pub(super) has_guard: bool,
    signature: Signature,
}

impl HiddenSubquery {
    /// Returns the subquery and the arguments of a call.
    pub(super) fn of(expression: &Expr) -> Option<(&Self, &[Expr])> {
        let Expr::ScalarFunction(call) = expression else { return None };
        Some((call.func.inner().downcast_ref()?, &call.args))
    }
}

impl ScalarUDFImpl for HiddenSubquery {
    fn name(&self) -> &str {
        "subquery"
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(if self.usage == SubqueryUsage::Scalar {
            self.plan.schema().field(0).data_type().clone()
        } else {
            DataType::Boolean
        })
    }

    /// Constant folding keeps a call that fails.
    fn invoke_with_args(&self, _: ScalarFunctionArgs) -> Result<ColumnarValue> {
        exec_err!("a subquery is not a constant")
    }
}

/// Returns the columns of enclosing queries that a plan reads.
pub(super) fn outer_columns(plan: &LogicalPlan) -> Result<BTreeMap<Column, FieldRef>> {
    let mut found = BTreeMap::new();
    plan.apply(|node| {
        node.apply_expressions(|expression| {
            expression.apply(|part| {
                if let Expr::OuterReferenceColumn(field, column) = part {
                    found.insert(column.clone(), Arc::clone(field));
                }
                Ok(TreeNodeRecursion::Continue)
            })
        })
    })?;
    Ok(found)
}

fn call(
    subquery: Subquery,
    usage: SubqueryUsage,
    operand: Option<Expr>,
    schema: &DFSchema,
    budget: &PlanningBudget,
) -> Result<Expr> {
    if operand.is_some() && subquery.subquery.schema().fields().len() > 1 {
        return super::unsupported("a comparison with a subquery of several columns (use EXISTS)", "IN");
    }
    let plan = logical::optimize(Arc::unwrap_or_clone(subquery.subquery), budget)?;
    let outer = outer_columns(&plan)?;
    let argument = |(column, field): (&Column, &FieldRef)| match schema.has_column(column) {
        true => Expr::Column(column.clone()),
        false => Expr::OuterReferenceColumn(Arc::clone(field), column.clone()),
    };
    let arguments: Vec<Expr> = outer.iter().map(argument).chain(operand).collect();
    let signature = match arguments.len() {
        0 => Signature::nullary(Volatility::Immutable),
        count => Signature::any(count, Volatility::Immutable),
    };
    Ok(ScalarUDF::new_from_impl(HiddenSubquery {
        plan,
        usage,
        outer: outer.into_keys().collect(),
        has_guard: false,
        signature,
    })
    .call(arguments))
}

pub(super) fn has_subquery(expression: &Expr) -> bool {
    expression.exists(|part| Ok(HiddenSubquery::of(part).is_some())).unwrap_or(true)
}

/// Adds a condition to the guard of a correlated subquery.
fn guarded(call: Expr, condition: &Expr) -> Transformed<Expr> {
    let Some((subquery, arguments)) =
        HiddenSubquery::of(&call).filter(|(subquery, _)| !subquery.outer.is_empty())
    else {
        return Transformed::no(call);
    };
    let mut arguments = arguments.to_vec();
    let earlier = arguments.pop_if(|_| subquery.has_guard);
    arguments.push(match earlier {
        Some(inner) => {
            Expr::Case(Case::new(None, vec![(Box::new(condition.clone()), Box::new(inner))], None))
        }
        None => condition.clone(),
    });
    let signature = Signature::any(arguments.len(), Volatility::Immutable);
    let function = HiddenSubquery { has_guard: true, signature, ..subquery.clone() };
    Transformed::yes(ScalarUDF::new_from_impl(function).call(arguments))
}

/// Limits the subqueries in a branch of `CASE` to the rows that take that branch. A subquery is joined before the `CASE` is
/// evaluated, and would otherwise fail for the values that the conditions exclude.
fn guard_branches(mut case: Case) -> Result<Transformed<Expr>> {
    let conditions: Vec<Expr> = case.when_then_expr.iter().map(|(when, _)| Expr::clone(when)).collect();
    let results = case.when_then_expr.iter_mut().map(|(_, result)| result).chain(&mut case.else_expr);
    let mut is_changed = false;
    for (position, result) in results.enumerate().take(MAX_GUARDED_BRANCHES) {
        let earlier = conditions[..position].iter().map(|condition| condition.clone().is_not_true());
        let tests = earlier.chain(conditions.get(position).cloned()).filter(|test| !has_subquery(test));
        let Some(is_taken) = tests.reduce(Expr::and) else { continue };
        let rewritten = std::mem::take(&mut **result).transform_up(|part| Ok(guarded(part, &is_taken)))?;
        is_changed |= rewritten.transformed;
        **result = rewritten.data;
    }
    Ok(Transformed::new_transformed(Expr::Case(case), is_changed))
}

fn hide(expression: Expr, schema: &DFSchema, budget: &PlanningBudget) -> Result<Transformed<Expr>> {
    let (hidden, is_negated) = match expression {
        Expr::ScalarSubquery(subquery) => {
            (call(subquery, SubqueryUsage::Scalar, None, schema, budget)?, false)
        }
        Expr::Exists(exists) => {
            (call(exists.subquery, SubqueryUsage::Exists, None, schema, budget)?, exists.negated)
        }
        Expr::InSubquery(test) => (
            call(test.subquery, SubqueryUsage::Any(Operator::Eq), Some(*test.expr), schema, budget)?,
            test.negated,
        ),
        Expr::SetComparison(test) => {
            let is_all = test.quantifier == SetQuantifier::All;
            let operator = if is_all { test.op.negate() } else { Some(test.op) };
            let operator =
                operator.ok_or_else(|| plan_datafusion_err!("ALL does not support {}", test.op))?;
            (call(test.subquery, SubqueryUsage::Any(operator), Some(*test.expr), schema, budget)?, is_all)
        }
        Expr::Case(case) if case.expr.is_none() => return guard_branches(case),
        other => return Ok(Transformed::no(other)),
    };
    Ok(Transformed::yes(if is_negated { !hidden } else { hidden }))
}

/// Hides the subqueries in the expressions of a plan, each optimized on its own.
pub(super) fn hide_all(plan: LogicalPlan, budget: &PlanningBudget) -> Result<LogicalPlan> {
    let hidden = plan.transform_up(|node| {
        let schema = merge_schema(&node.inputs());
        let names = NamePreserver::new(&node);
        node.map_expressions(|expression| {
            let name = names.save(&expression);
            Ok(expression
                .transform_up(|part| hide(part, &schema, budget))?
                .update_data(|hidden| name.restore(hidden)))
        })
    });
    Ok(hidden?.data)
}
