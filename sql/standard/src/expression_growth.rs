//! Limits the growth of expressions in the optimizer, whose rules can be neither interrupted nor limited in memory.
//!
//! The optimizer copies subexpressions in two ways, and both are exponential in the nesting:
//!
//! ```text
//! an operand is repeated                  x BETWEEN 0 AND 1                         ->  x >= 0 AND x <= 1
//! a condition moves below a projection    FROM (SELECT a + a AS b ..) WHERE b > 0   ->  WHERE a + a > 0
//! ```
//!
//! This module computes the number of added terms on the unoptimized plan, without building them.

use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, DataFusionError, Result};
use datafusion::logical_expr::{Expr, LogicalPlan, Operator};

/// The maximum number of terms that the optimizer may add to one query.
const MAX_ADDED_TERMS: usize = 20_000;
/// The optimizer replaces an `IN` list up to this length with comparisons.
const MAX_INLINED_LIST: usize = 3;
/// The optimizer replaces a regular expression that has up to this many alternatives with comparisons.
const MAX_INLINED_ALTERNATIVES: usize = 4;
const REGEX_OPERATORS: [Operator; 4] =
    [Operator::RegexMatch, Operator::RegexIMatch, Operator::RegexNotMatch, Operator::RegexNotIMatch];

/// Checks a plan that has not been optimized.
///
/// # Errors
/// [`DataFusionError::Plan`] if its expressions would grow too much.
pub(super) fn check(plan: &LogicalPlan) -> Result<()> {
    Growth::default().visit(plan).map(drop)
}

#[derive(Default)]
struct Growth {
    added_terms: usize,
}

/// An input of a plan node, with the number of terms that replace each of its columns in a condition.
struct PlanInput<'a> {
    plan: &'a LogicalPlan,
    column_terms: Vec<usize>,
}

impl Growth {
    /// Counts the growth of a node and those below it, and returns the terms of each of its columns.
    fn visit(&mut self, plan: &LogicalPlan) -> Result<Vec<usize>> {
        plan.apply_subqueries(|subquery| self.visit(subquery).map(|_| TreeNodeRecursion::Continue))?;
        let mut inputs = Vec::new();
        for plan in plan.inputs() {
            inputs.push(PlanInput { plan, column_terms: self.visit(plan)? });
        }
        let is_condition = matches!(plan, LogicalPlan::Filter(_) | LogicalPlan::Join(_));
        plan.apply_expressions(|expression| self.add(expression, if is_condition { &inputs } else { &[] }))?;
        Ok(output_terms(plan, &inputs))
    }

    fn add(&mut self, expression: &Expr, inputs: &[PlanInput<'_>]) -> Result<TreeNodeRecursion> {
        let mut written = 0;
        expression.apply(|_| {
            written += 1;
            Ok(TreeNodeRecursion::Continue)
        })?;
        let added = expanded_terms(expression, inputs).saturating_sub(written);
        self.added_terms = self.added_terms.saturating_add(added);
        if self.added_terms > MAX_ADDED_TERMS {
            return Err(DataFusionError::Plan(format!(
                "the expressions of the query expand to more than {MAX_ADDED_TERMS} additional terms; nest BETWEEN, IN and \
                 COALESCE less deeply, or store the columns that a condition uses in a materialized view"
            )));
        }
        Ok(TreeNodeRecursion::Continue)
    }
}

fn output_terms(plan: &LogicalPlan, inputs: &[PlanInput<'_>]) -> Vec<usize> {
    let count = plan.schema().fields().len();
    let expanded = |expressions: &[Expr]| {
        let terms = expressions.iter().map(|expression| expanded_terms(expression, inputs));
        terms.chain(std::iter::repeat(1)).take(count).collect()
    };
    match plan {
        LogicalPlan::Projection(projection) => expanded(&projection.expr),
        // A condition passes an aggregation only through its keys, and never passes a limit.
        LogicalPlan::Aggregate(aggregate) => expanded(&aggregate.group_expr),
        LogicalPlan::Limit(_) => vec![1; count],
        LogicalPlan::SubqueryAlias(_) | LogicalPlan::Union(_) => (0..count)
            .map(|index| {
                inputs.iter().filter_map(|input| input.column_terms.get(index).copied()).fold(1, usize::max)
            })
            .collect(),
        _ => plan.schema().columns().iter().map(|column| column_terms(column, inputs)).collect(),
    }
}

fn column_terms(column: &Column, inputs: &[PlanInput<'_>]) -> usize {
    let of_input = |input: &PlanInput<'_>| {
        input.column_terms.get(input.plan.schema().maybe_index_of_column(column)?).copied()
    };
    inputs.iter().find_map(of_input).unwrap_or(1)
}

/// Returns the number of terms of an expression after its operands are repeated and its columns replaced.
fn expanded_terms(expression: &Expr, inputs: &[PlanInput<'_>]) -> usize {
    match expression {
        Expr::Column(column) => return column_terms(column, inputs),
        Expr::Alias(alias) => return expanded_terms(&alias.expr, inputs),
        _ => {}
    }
    let mut terms = 1_usize;
    let mut position = 0;
    // The closure never fails.
    let _ = expression.apply_children(|operand| {
        let copies = copies(expression, position);
        terms = terms.saturating_add(expanded_terms(operand, inputs).saturating_mul(copies));
        position += 1;
        Ok(TreeNodeRecursion::Continue)
    });
    terms
}

/// Returns how often the operand at a position occurs in the simplified expression.
fn copies(expression: &Expr, position: usize) -> usize {
    match expression {
        Expr::Between(_) if position == 0 => 2,
        Expr::InList(list) if position == 0 && list.list.len() <= MAX_INLINED_LIST => list.list.len().max(1),
        // All but the last argument are tested for null, and then returned.
        Expr::ScalarFunction(call)
            if ["coalesce", "nvl"].contains(&call.name()) && position + 1 < call.args.len() =>
        {
            2
        }
        // A comparison with one of these functions becomes a range of its argument.
        Expr::ScalarFunction(call) if ["floor", "date_part"].contains(&call.name()) => 2,
        Expr::BinaryExpr(binary) if position == 0 && REGEX_OPERATORS.contains(&binary.op) => {
            MAX_INLINED_ALTERNATIVES
        }
        _ => 1,
    }
}
