//! Converts the calls of aggregate and window functions, whose arguments become columns of their input.

use datafusion::arrow::datatypes::DataType;
use datafusion::common::{DFSchema, Result, ScalarValue, internal_err, plan_datafusion_err};
use datafusion::logical_expr::expr::{NullTreatment, WindowFunction};
use datafusion::logical_expr::{
    Expr, ExprSchemable, SortExpr, WindowFrameBound, WindowFrameUnits, WindowFunctionDefinition,
};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_standard::NUMERIC_SUM;
use tidemill_sql_standard::{SESSION_END, SESSION_START, interval_ms, needs_order, sql_type};

use super::scalars::as_type;
use super::unsupported;
use crate::plan::{
    AggregateCall, AggregateFunction, Field, FrameBound, FrameUnits, Ranking, Reach, SortKey, WindowCall,
};
use crate::scalar::{Literal, Scalar};

/// The greatest reach for which a window function reads only the neighbours of a change.
const MAX_REACH_ROWS: usize = 10_000;

/// The expressions that an operator reads, as columns.
pub(super) struct OperandColumns<'a> {
    pub(super) schema: &'a DFSchema,
    pub(super) expressions: Vec<Expr>,
    /// The position and the stored form of each expression.
    pub(super) columns: Vec<(usize, Field)>,
}

impl OperandColumns<'_> {
    fn find(&self, expression: &Expr) -> &(usize, Field) {
        let index = self.expressions.iter().position(|known| known == expression);
        &self.columns[index.expect("every operand was made a column")]
    }

    pub(super) fn position(&self, expression: &Expr) -> usize {
        self.find(expression).0
    }

    fn argument(&self, expression: &Expr) -> Result<Scalar> {
        if let Expr::Literal(value, _) = expression {
            return Literal::of(value).map(Scalar::Literal);
        }
        let (position, field) = self.find(expression);
        as_type(Scalar::Column(*position), field, &expression.get_type(self.schema)?)
    }

    fn arguments<'e>(&self, expressions: impl IntoIterator<Item = &'e Expr>) -> Result<Vec<Scalar>> {
        expressions.into_iter().map(|expression| self.argument(expression)).collect()
    }

    pub(super) fn order(&self, order: &[SortExpr]) -> Vec<SortKey> {
        order
            .iter()
            .map(|key| SortKey {
                column: self.position(&key.expr),
                is_descending: !key.asc,
                nulls_first: key.nulls_first,
            })
            .collect()
    }

    fn result(&self, call: &Expr) -> Result<Field> {
        let data_type = call.get_type(self.schema)?;
        let kind = sql_type(&data_type)
            .ok_or_else(|| plan_datafusion_err!("the type {data_type} is not supported"))?;
        let name = match call {
            Expr::WindowFunction(window) => window.fun.name().to_uppercase(),
            other => other.human_display().to_string(),
        };
        Ok(Field { name: name.into(), kind })
    }

    pub(super) fn aggregate_call(&self, expression: &Expr) -> Result<AggregateCall> {
        let Expr::AggregateFunction(call) = expression else {
            return internal_err!("{expression} is not an aggregate");
        };
        let name = call.func.name();
        let given = &call.params;
        let result = self.result(expression)?;
        check_order_free(name)?;
        if given.null_treatment == Some(NullTreatment::IgnoreNulls) {
            return unsupported("IGNORE NULLS in an aggregate; use FILTER", "IGNORE");
        }
        if name.contains("percentile") && given.order_by.iter().any(|key| !key.asc) {
            return unsupported("a percentile in descending order", name);
        }
        let is_number = matches!(result.kind, SqlType::Bigint | SqlType::Double | SqlType::Decimal { .. });
        let (function, arguments) = match name {
            "count" => (AggregateFunction::Count, None),
            "sum" if is_number => (AggregateFunction::Sum, None),
            NUMERIC_SUM => (AggregateFunction::Sum, None),
            "avg" if is_number => (AggregateFunction::Avg, None),
            "min" | "bool_and" => (AggregateFunction::Min, None),
            "max" | "bool_or" => (AggregateFunction::Max, None),
            _ => (AggregateFunction::Other(name.to_owned()), Some(self.arguments(&given.args)?)),
        };
        let columns = given
            .args
            .iter()
            .filter(|argument| !counts_rows(name, given.distinct, argument))
            .map(|argument| self.position(argument));
        Ok(AggregateCall {
            order: if arguments.is_some() { self.order(&given.order_by) } else { Vec::new() },
            arguments: arguments.unwrap_or_else(|| Scalar::columns(columns)),
            function,
            filter: given.filter.as_ref().map(|filter| self.position(filter)),
            is_distinct: given.distinct,
            result,
        })
    }

    pub(super) fn window_call(&self, call: &WindowFunction) -> Result<WindowCall> {
        let given = &call.params;
        check_order_free(call.fun.name())?;
        let bound = |bound: &WindowFrameBound| match bound {
            WindowFrameBound::Preceding(distance) => Literal::of(distance).map(FrameBound::Preceding),
            WindowFrameBound::CurrentRow => Ok(FrameBound::CurrentRow),
            WindowFrameBound::Following(distance) => Literal::of(distance).map(FrameBound::Following),
        };
        let sort_key = |key: &SortExpr| match key.expr {
            Expr::Literal(..) => Ok(Scalar::Column(self.position(&key.expr))),
            _ => self.argument(&key.expr),
        };
        Ok(WindowCall {
            function: call.fun.name().to_owned(),
            is_aggregate: matches!(call.fun, WindowFunctionDefinition::AggregateUDF(_)),
            arguments: self.arguments(&given.args)?,
            order: given.order_by.iter().map(sort_key).collect::<Result<_>>()?,
            filter: given.filter.as_ref().map(|filter| self.position(filter)),
            is_distinct: given.distinct,
            ignores_nulls: given.null_treatment == Some(NullTreatment::IgnoreNulls),
            units: match given.window_frame.units {
                WindowFrameUnits::Rows => FrameUnits::Rows,
                WindowFrameUnits::Range => FrameUnits::Range,
                WindowFrameUnits::Groups => FrameUnits::Groups,
            },
            bounds: [bound(&given.window_frame.start_bound)?, bound(&given.window_frame.end_bound)?],
            result: self.result(&call.clone().into())?,
        })
    }
}

fn check_order_free(name: &str) -> Result<()> {
    match needs_order(&name.to_uppercase()) {
        true => unsupported(
            format!(
                "{}, which depends on the order of arrival; use LAST_VALUE or ARRAY_AGG with ORDER BY",
                name.to_uppercase()
            ),
            name,
        ),
        false => Ok(()),
    }
}

/// Returns whether an argument is the constant of `COUNT(*)`.
fn counts_rows(function: &str, is_distinct: bool, argument: &Expr) -> bool {
    function == "count" && !is_distinct && matches!(argument, Expr::Literal(value, _) if !value.is_null())
}

/// Returns the expressions of a call that must be columns.
pub(super) fn operands(call: &Expr) -> Vec<Expr> {
    let (arguments, filter, order): (Vec<&Expr>, _, _) = match call {
        Expr::AggregateFunction(call) => {
            let is_read = |argument: &&Expr| !counts_rows(call.func.name(), call.params.distinct, argument);
            (call.params.args.iter().filter(is_read).collect(), &call.params.filter, &call.params.order_by)
        }
        Expr::WindowFunction(call) => {
            let arguments = call.params.args.iter().filter(|argument| !matches!(argument, Expr::Literal(..)));
            (arguments.chain(&call.params.partition_by).collect(), &call.params.filter, &call.params.order_by)
        }
        _ => return Vec::new(),
    };
    arguments.into_iter().chain(filter.as_deref()).chain(order.iter().map(|key| &key.expr)).cloned().collect()
}

pub(super) fn ranking(call: &WindowFunction) -> Option<Ranking> {
    match call.fun.name() {
        "row_number" => Some(Ranking::RowNumber),
        "rank" => Some(Ranking::Rank),
        "dense_rank" => Some(Ranking::DenseRank),
        _ => None,
    }
}

/// Returns a constant as a count.
pub(super) fn count(value: &ScalarValue) -> Option<i64> {
    if let Ok(ScalarValue::Int64(count)) = value.cast_to(&DataType::Int64) { count } else { None }
}

fn reach_of(call: &WindowFunction) -> Option<Reach> {
    let given = &call.params;
    let frame = &call.params.window_frame;
    let rows = |value: &ScalarValue| {
        usize::try_from(count(value)?.unsigned_abs()).ok().filter(|rows| *rows <= MAX_REACH_ROWS)
    };
    let distance = |bound: &WindowFrameBound| match bound {
        WindowFrameBound::CurrentRow => Some(0),
        WindowFrameBound::Preceding(distance) | WindowFrameBound::Following(distance) => rows(distance),
    };
    match call.fun.name() {
        SESSION_START | SESSION_END => {
            Some(Reach::Session { gap_ms: interval_ms(given.args.get(1)?.as_literal()?)? })
        }
        "lag" | "lead" if given.null_treatment != Some(NullTreatment::IgnoreNulls) => {
            given.args.get(1).map_or(Some(1), |offset| rows(offset.as_literal()?)).map(Reach::Rows)
        }
        name if frame.units == WindowFrameUnits::Rows
            && (matches!(call.fun, WindowFunctionDefinition::AggregateUDF(_))
                || name.ends_with("_value")) =>
        {
            Some(Reach::Rows(distance(&frame.start_bound)?.max(distance(&frame.end_bound)?)))
        }
        _ => None,
    }
}

/// Returns the reach that covers all calls.
pub(super) fn reach(calls: &[&WindowFunction]) -> Reach {
    let widest = |one, other| match (one, other) {
        (Reach::Rows(one), Reach::Rows(other)) => Reach::Rows(one.max(other)),
        _ if one == other => one,
        _ => Reach::Partition,
    };
    calls
        .iter()
        .map(|call| reach_of(call).unwrap_or(Reach::Partition))
        .reduce(widest)
        .unwrap_or(Reach::Partition)
}
