//! Corrects the intervals of the `ksqldb` dialect, which have no SQL type.
//!
//! A difference of timestamps is a duration, and an `INTERVAL` is months, days and nanoseconds. DataFusion compares the two field
//! by field, so that 200 hours are less than one day. Here an interval counts by its length, with 30 days to a month, as in
//! Postgres.

use datafusion::arrow::datatypes::{DataType, IntervalMonthDayNano, TimeUnit};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, Result, ScalarValue, plan_err};
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::planner::RawBinaryExpr;
use datafusion::logical_expr::utils::merge_schema;
use datafusion::logical_expr::{Expr, ExprSchemable, LogicalPlan, cast, lit};
use datafusion::sql::sqlparser::ast::BinaryOperator;

const NANOSECONDS_PER_DAY: i128 = 86_400_000_000_000;
const DAYS_PER_MONTH: i128 = 30;

fn constant(expression: &Expr) -> Option<IntervalMonthDayNano> {
    match expression {
        Expr::Literal(ScalarValue::IntervalMonthDayNano(interval), _) => *interval,
        Expr::Negative(operand) => constant(operand)?.checked_neg(),
        _ => None,
    }
}

/// Makes a date a timestamp if an interval with hours is added to it. DataFusion would cut the result to a date.
pub(super) fn keep_time_of_day(raw: &mut RawBinaryExpr, schema: &DFSchema) {
    let has_hours = |operand| {
        constant(operand).is_some_and(|interval| i128::from(interval.nanoseconds) % NANOSECONDS_PER_DAY != 0)
    };
    if !matches!(raw.op, BinaryOperator::Plus | BinaryOperator::Minus)
        || !(has_hours(&raw.left) || has_hours(&raw.right))
    {
        return;
    }
    for operand in [&mut raw.left, &mut raw.right] {
        if operand.get_type(schema).is_ok_and(|kind| kind == DataType::Date32) {
            *operand = cast(operand.clone(), DataType::Timestamp(TimeUnit::Millisecond, None));
        }
    }
}

/// Rewrites the comparisons of durations with intervals.
pub(super) fn compare_by_length(plan: LogicalPlan) -> Result<LogicalPlan> {
    let rewritten = plan.transform_up_with_subqueries(|node| {
        let schema = merge_schema(&node.inputs());
        let names = NamePreserver::new(&node);
        node.map_expressions(|expression| {
            let name = names.save(&expression);
            let rewritten = expression.transform_up(|part| with_durations(part, &schema))?;
            Ok(rewritten.update_data(|expression| name.restore(expression)))
        })
    });
    Ok(rewritten?.data)
}

/// Returns the operands that an expression compares with each other.
fn compared(expression: &mut Expr) -> Vec<&mut Expr> {
    match expression {
        Expr::BinaryExpr(binary) if binary.op.negate().is_some() => vec![&mut binary.left, &mut binary.right],
        Expr::Between(range) => vec![&mut range.expr, &mut range.low, &mut range.high],
        Expr::InList(test) => [&mut *test.expr].into_iter().chain(&mut test.list).collect(),
        Expr::Case(case) if case.expr.is_some() => {
            let tests = case.when_then_expr.iter_mut().map(|(when, _)| &mut **when);
            case.expr.as_deref_mut().into_iter().chain(tests).collect()
        }
        _ => Vec::new(),
    }
}

fn with_durations(mut expression: Expr, schema: &DFSchema) -> Result<Transformed<Expr>> {
    let operands = compared(&mut expression);
    let types: Vec<_> = operands.iter().map(|operand| operand.get_type(schema).ok()).collect();
    let is_interval = |kind: &Option<DataType>| matches!(kind, Some(DataType::Interval(_)));
    let unit = types
        .iter()
        .find_map(|kind| if let Some(DataType::Duration(unit)) = kind { Some(*unit) } else { None });
    let Some(unit) = unit.filter(|_| types.iter().any(is_interval)) else {
        return Ok(Transformed::no(expression));
    };
    for (operand, _) in operands.into_iter().zip(&types).filter(|(_, kind)| is_interval(kind)) {
        let Some(duration) = constant(operand).and_then(|interval| duration(interval, unit)) else {
            return plan_err!(
                "a difference of timestamps can be compared only with a constant INTERVAL of whole milliseconds; \
                 compare the timestamps, as in later > earlier + interval, or use the postgres dialect"
            );
        };
        *operand = lit(duration);
    }
    Ok(Transformed::yes(expression))
}

/// Returns `None` if the unit cannot hold the length exactly.
fn duration(interval: IntervalMonthDayNano, unit: TimeUnit) -> Option<ScalarValue> {
    let days = i128::from(interval.months) * DAYS_PER_MONTH + i128::from(interval.days);
    let nanoseconds = days * NANOSECONDS_PER_DAY + i128::from(interval.nanoseconds);
    let count =
        |per_unit: i128| i64::try_from(nanoseconds / per_unit).ok().filter(|_| nanoseconds % per_unit == 0);
    Some(match unit {
        TimeUnit::Second => ScalarValue::DurationSecond(Some(count(1_000_000_000)?)),
        TimeUnit::Millisecond => ScalarValue::DurationMillisecond(Some(count(1_000_000)?)),
        TimeUnit::Microsecond => ScalarValue::DurationMicrosecond(Some(count(1_000)?)),
        TimeUnit::Nanosecond => ScalarValue::DurationNanosecond(Some(count(1)?)),
    })
}
