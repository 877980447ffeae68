//! Corrects the intervals of the `ksqldb` dialect, which have no SQL type.
//!
//! A difference of timestamps is a duration, and an `INTERVAL` is months, days and nanoseconds. DataFusion compares intervals
//! field by field, so that 200 hours are less than one day. Here they are compared by length, with 30 days to a month, as in
//! Postgres. A comparison that cannot be rewritten is rejected if its intervals may have days.

use std::sync::Arc;

use datafusion::arrow::array::{AsArray, Decimal128Array};
use datafusion::arrow::compute::cast as cast_array;
use datafusion::arrow::datatypes::{
    DECIMAL128_MAX_PRECISION, DataType, IntervalMonthDayNano, IntervalMonthDayNanoType, IntervalUnit,
    TimeUnit,
};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, Result, ScalarValue, plan_err};
use datafusion::logical_expr::planner::RawBinaryExpr;
use datafusion::logical_expr::{
    ColumnarValue, Expr, ExprSchemable, LogicalPlan, ScalarUDF, Volatility, WindowFrame, WindowFrameUnits,
    cast, create_udf,
};
use datafusion::sql::sqlparser::ast::BinaryOperator;

/// The name of the function that gives the length of an interval. No query can call it, because names are looked up in lower
/// case.
pub const INTERVAL_LENGTH: &str = "INTERVAL_LENGTH";

const INTERVAL: DataType = DataType::Interval(IntervalUnit::MonthDayNano);
const NANOSECONDS_PER_DAY: i64 = 86_400_000_000_000;
const DAYS_PER_MONTH: i128 = 30;
/// The functions that compare their arguments.
const COMPARING_FUNCTIONS: [&str; 5] = ["greatest", "least", "max", "min", "nullif"];

/// Returns the function that gives the length of an interval in nanoseconds.
pub(super) fn length_function() -> ScalarUDF {
    let length = |interval: IntervalMonthDayNano| {
        let days = i128::from(interval.months) * DAYS_PER_MONTH + i128::from(interval.days);
        days * i128::from(NANOSECONDS_PER_DAY) + i128::from(interval.nanoseconds)
    };
    let invoke = move |arguments: &[ColumnarValue]| {
        let intervals = cast_array(&ColumnarValue::values_to_arrays(arguments)?[0], &INTERVAL)?;
        let lengths: Decimal128Array = intervals.as_primitive::<IntervalMonthDayNanoType>().unary(length);
        Ok(ColumnarValue::Array(Arc::new(lengths.with_precision_and_scale(DECIMAL128_MAX_PRECISION, 0)?)))
    };
    let result = DataType::Decimal128(DECIMAL128_MAX_PRECISION, 0);
    create_udf(INTERVAL_LENGTH, vec![INTERVAL], result, Volatility::Immutable, Arc::new(invoke))
}

fn length_of(interval: &Expr) -> Expr {
    length_function().call(vec![cast(interval.clone(), INTERVAL)])
}

/// Returns the value of an interval literal, or of a string that is cast to an interval.
fn constant(expression: &Expr) -> Option<IntervalMonthDayNano> {
    let value = match expression {
        Expr::Cast(cast) => cast.expr.as_literal()?.cast_to(cast.field.data_type()).ok()?,
        other => other.as_literal()?.clone(),
    };
    if let ScalarValue::IntervalMonthDayNano(interval) = value { interval } else { None }
}

fn is_interval(expression: &Expr, schema: &DFSchema) -> bool {
    matches!(expression.get_type(schema), Ok(DataType::Interval(_)))
}

/// Makes a date a timestamp if an interval with hours is added to it. DataFusion would cut the result to a date.
pub(super) fn keep_time_of_day(raw: &mut RawBinaryExpr, schema: &DFSchema) -> Result<()> {
    let (date, interval) = match raw.op {
        BinaryOperator::Plus | BinaryOperator::Minus if is_date(&raw.left, schema) => {
            (&mut raw.left, &raw.right)
        }
        BinaryOperator::Plus if is_date(&raw.right, schema) => (&mut raw.right, &raw.left),
        _ => return Ok(()),
    };
    let has_hours =
        |part: &Expr| Ok(constant(part).is_some_and(|known| known.nanoseconds % NANOSECONDS_PER_DAY != 0));
    if is_interval(interval, schema) && interval.exists(has_hours)? {
        *date = cast(date.clone(), DataType::Timestamp(TimeUnit::Millisecond, None));
    }
    Ok(())
}

fn is_date(expression: &Expr, schema: &DFSchema) -> bool {
    matches!(expression.get_type(schema), Ok(DataType::Date32))
}

/// Rewrites the comparisons and sort keys of intervals.
pub(super) fn compare_by_length(plan: LogicalPlan) -> Result<LogicalPlan> {
    crate::expression_rewrite::rewrite_expressions(plan, &|expression, place| {
        let rewritten = expression.transform_up(|part| with_lengths(part, &place.schema))?;
        if place.is_sort_key && is_interval(&rewritten.data, &place.schema) {
            return Ok(Transformed::yes(length_of(&rewritten.data)));
        }
        Ok(rewritten)
    })
}

/// Returns the sort keys of a call that lengths cannot replace: `DISTINCT` needs them to be arguments, and the offsets of a
/// `RANGE` frame have their type.
fn fixed_sort_keys(expression: &Expr) -> Vec<Expr> {
    let has_offsets = |frame: &WindowFrame| frame.units == WindowFrameUnits::Range && !frame.free_range();
    let order = match expression {
        Expr::WindowFunction(call) if has_offsets(&call.params.window_frame) => &call.params.order_by,
        Expr::AggregateFunction(call) if call.params.distinct => &call.params.order_by,
        _ => return Vec::new(),
    };
    order.iter().map(|sort| sort.expr.clone()).collect()
}

/// Returns the intervals by which a window or aggregate function sorts its rows.
fn sorted_intervals<'a>(expression: &'a mut Expr, schema: &DFSchema) -> Vec<&'a mut Expr> {
    let order = match expression {
        Expr::WindowFunction(call) => &mut call.params.order_by,
        Expr::AggregateFunction(call) => &mut call.params.order_by,
        _ => return Vec::new(),
    };
    order.iter_mut().map(|sort| &mut sort.expr).filter(|key| is_interval(key, schema)).collect()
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

fn with_lengths(mut expression: Expr, schema: &DFSchema) -> Result<Transformed<Expr>> {
    let fixed_keys = fixed_sort_keys(&expression);
    if compares_fields(&expression, schema)? || any_may_have_days(&fixed_keys, schema)? {
        return plan_err!(
            "in the ksqldb dialect, an INTERVAL with days or months can be compared only by an operator, BETWEEN or an IN \
             list; write it in hours, or use the postgres dialect"
        );
    }
    let operands = match expression {
        Expr::WindowFunction(_) | Expr::AggregateFunction(_) if fixed_keys.is_empty() => {
            sorted_intervals(&mut expression, schema)
        }
        _ => compared(&mut expression),
    };
    if !operands.iter().any(|operand| is_interval(operand, schema)) {
        return Ok(Transformed::no(expression));
    }
    for operand in operands {
        *operand = length_of(operand);
    }
    Ok(Transformed::yes(expression))
}

/// Returns whether a function or a subquery test would compare intervals that may have days.
fn compares_fields(expression: &Expr, schema: &DFSchema) -> Result<bool> {
    let (operands, subquery) = match expression {
        Expr::ScalarFunction(call) if COMPARING_FUNCTIONS.contains(&call.name()) => (&call.args[..], None),
        Expr::AggregateFunction(call) if COMPARING_FUNCTIONS.contains(&call.func.name()) => {
            (&call.params.args[..], None)
        }
        Expr::WindowFunction(call) if COMPARING_FUNCTIONS.contains(&call.fun.name()) => {
            (&call.params.args[..], None)
        }
        Expr::InSubquery(test) => (std::slice::from_ref(&*test.expr), Some(&test.subquery.subquery)),
        Expr::SetComparison(test) => (std::slice::from_ref(&*test.expr), Some(&test.subquery.subquery)),
        _ => return Ok(false),
    };
    if let Some(LogicalPlan::Projection(result)) = subquery.map(|plan| &**plan)
        && any_may_have_days(&result.expr, result.input.schema())?
    {
        return Ok(true);
    }
    any_may_have_days(operands, schema)
}

fn any_may_have_days(operands: &[Expr], schema: &DFSchema) -> Result<bool> {
    let may_have_days = |part: &Expr| {
        Ok(match constant(part) {
            Some(known) => known.months != 0 || known.days != 0,
            None => matches!(part, Expr::Column(_) | Expr::Cast(_)) && is_interval(part, schema),
        })
    };
    for operand in operands {
        if is_interval(operand, schema) && operand.exists(may_have_days)? {
            return Ok(true);
        }
    }
    Ok(false)
}
