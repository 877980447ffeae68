//! Binds `OVER` clauses and the functions that exist only as window functions.

use std::sync::Arc;

use datafusion::common::ScalarValue;
use datafusion::logical_expr::expr::{WindowFunction, WindowFunctionParams};
use datafusion::logical_expr::{
    Expr, LogicalPlan, SortExpr, WindowFrame, WindowFrameBound, WindowFrameUnits, WindowFunctionDefinition,
    WindowUDF, lit,
};
use datafusion::sql::sqlparser::ast::{self, NamedWindowExpr, WindowSpec, WindowType};
use tidemill_sql_core::exact::{Interval, TimeZone};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;
use tidemill_sql_postgres::{ResolutionError, comparison_type};

use super::aggregates::Clauses;
use super::binder::{Binder, Bound, error, unsupported};
use super::calls::no_overload;
use super::query::SortKey;
use super::scope::Deferred;
use super::typed::Typed;
use crate::time_windows::{SESSION_END, SESSION_START};

#[derive(Debug, Clone)]
pub(super) struct Window {
    pub(super) partition: Vec<Expr>,
    pub(super) order: Vec<SortExpr>,
    pub(super) frame: WindowFrame,
}

impl Window {
    /// Returns a window with the default frame, which ends with the last peer of the row.
    pub(super) fn new(partition: Vec<Expr>, order: Vec<SortExpr>) -> Self {
        let frame = WindowFrame::new((!order.is_empty()).then_some(false));
        Self { partition, order, frame }
    }

    pub(super) fn call(&self, fun: WindowFunctionDefinition, args: Vec<Expr>, clauses: &Clauses) -> Expr {
        let params = WindowFunctionParams {
            args,
            partition_by: self.partition.clone(),
            order_by: self.order.clone(),
            window_frame: self.frame.clone(),
            filter: clauses.filter.clone().map(Box::new),
            null_treatment: clauses.nulls,
            distinct: false,
        };
        Expr::WindowFunction(Box::new(WindowFunction { fun, params }))
    }
}

/// Adds a plan node for each distinct partitioning and order.
pub(super) fn with_windows(mut plan: LogicalPlan, mut calls: Vec<Deferred>) -> Bound<LogicalPlan> {
    let ordering = |deferred: &Deferred| match &deferred.call {
        Expr::WindowFunction(call) => Some((call.params.partition_by.clone(), call.params.order_by.clone())),
        _ => None,
    };
    while let Some(first) = calls.first().map(ordering) {
        let together =
            calls.extract_if(.., |call| ordering(call) == first).map(|call| call.named()).collect();
        plan = LogicalPlan::Window(datafusion::logical_expr::Window::try_new(together, Arc::new(plan))?);
    }
    Ok(plan)
}

/// Returns whether a frame is invalid or always empty. An unbounded side has a NULL offset.
fn is_reversed(frame: &WindowFrame) -> bool {
    use WindowFrameBound::{CurrentRow, Following, Preceding};
    match (&frame.start_bound, &frame.end_bound) {
        (Following(offset), _) | (_, Preceding(offset)) if offset.is_null() => true,
        (Preceding(start), Preceding(end)) => !start.is_null() && start < end,
        (Following(start), Following(end)) => !end.is_null() && start > end,
        (Following(_), _) | (CurrentRow, Preceding(_)) => true,
        _ => false,
    }
}

impl<'a> Binder<'a> {
    /// Returns the specification of a window, followed by those that it extends. A window can name only an earlier one.
    fn specifications(&mut self, over: &'a WindowType) -> Bound<Vec<&'a WindowSpec>> {
        let mut definitions = self.level().named_windows;
        let (mut specifications, mut base) = match over {
            WindowType::WindowSpec(specification) => {
                (vec![specification], specification.window_name.as_ref())
            }
            WindowType::NamedWindow(name) => (Vec::new(), Some(name)),
        };
        while let Some(name) = base {
            let Some(position) = definitions.iter().position(|definition| definition.0.value == name.value)
            else {
                return error(format!("window \"{}\" does not exist", name.value.to_lowercase()));
            };
            base = match &definitions[position].1 {
                NamedWindowExpr::NamedWindow(other) => Some(other),
                NamedWindowExpr::WindowSpec(specification) => {
                    specifications.push(specification);
                    specification.window_name.as_ref()
                }
            };
            definitions = &definitions[..position];
        }
        Ok(specifications)
    }

    pub(super) fn window(&mut self, function: &str, over: &'a WindowType) -> Bound<Window> {
        let specifications = self.specifications(over)?;
        let partition =
            self.expressions(specifications.iter().flat_map(|specification| &specification.partition_by))?;
        let partition = partition.into_iter().map(|key| self.equality_key(key)).collect::<Bound<_>>()?;
        let mut keys = Vec::new();
        for specification in &specifications {
            keys.extend(self.sort_keys(&specification.order_by)?);
        }
        if [SESSION_START, SESSION_END].contains(&function) {
            // The gap is measured in the milliseconds of the sort key.
            let order = keys.into_iter().map(|key| Ok(self.foreign_argument(key.value)?.sort(true, false)));
            return Ok(Window::new(partition, order.collect::<Bound<_>>()?));
        }
        let Some(written) =
            specifications.first().and_then(|specification| specification.window_frame.as_ref())
        else {
            return Ok(Window::new(partition, self.sort_exprs(&keys)?));
        };
        let end = written.end_bound.as_ref().unwrap_or(&ast::WindowFrameBound::CurrentRow);
        let units = WindowFrameUnits::from(written.units);
        let mut offsets = Vec::new();
        for bound in [&written.start_bound, end] {
            if let ast::WindowFrameBound::Preceding(Some(offset))
            | ast::WindowFrameBound::Following(Some(offset)) = bound
            {
                offsets.push(self.expression(offset)?);
            }
        }
        let mut offsets = self.frame_offsets(units, &mut keys, offsets)?.into_iter();
        let mut bound = |bound: &ast::WindowFrameBound| {
            let mut distance = |offset: &Option<_>| {
                offset.as_ref().and_then(|_| offsets.next()).unwrap_or(ScalarValue::UInt64(None))
            };
            match bound {
                ast::WindowFrameBound::CurrentRow => WindowFrameBound::CurrentRow,
                ast::WindowFrameBound::Preceding(offset) => WindowFrameBound::Preceding(distance(offset)),
                ast::WindowFrameBound::Following(offset) => WindowFrameBound::Following(distance(offset)),
            }
        };
        let frame = WindowFrame::new_bounds(units, bound(&written.start_bound), bound(end));
        if is_reversed(&frame) {
            return unsupported("a frame that ends before it starts");
        }
        let mut order = self.sort_exprs(&keys)?;
        frame.regularize_order_bys(&mut order)?;
        Ok(Window { partition, order, frame })
    }

    /// Returns the offsets of a frame. Those of `RANGE` and its sort key get one stored type.
    fn frame_offsets(
        &self,
        units: WindowFrameUnits,
        keys: &mut [SortKey],
        offsets: Vec<Typed>,
    ) -> Bound<Vec<ScalarValue>> {
        let constant = |offset: Typed| match (offset.constant(), offset.expr) {
            (Some(value), Expr::Literal(scalar, _))
                if value.as_double().is_some_and(|number| (0.0..1e18).contains(&number)) =>
            {
                Ok(scalar)
            }
            _ => error("the offset of a frame must be a constant that is neither null nor negative"),
        };
        let key = match keys {
            _ if units != WindowFrameUnits::Range || offsets.is_empty() => {
                let count = |offset| {
                    Ok(constant(self.assigned_integer(offset, &SqlType::Bigint, "a frame")?)?
                        .cast_to(&datafusion::arrow::datatypes::DataType::UInt64)?)
                };
                return offsets.into_iter().map(count).collect();
            }
            [key] => key,
            _ => return error("RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column"),
        };
        let own = key.value.settled_kind();
        if let Some(time) = [SqlType::EXACT_TIMESTAMP, SqlType::TIMESTAMPTZ]
            .into_iter()
            .find(|time| comparison_type(&own, time).as_ref() == Some(time))
        {
            key.value = Typed::new(self.convert(key.value.clone(), &time)?.expr, SqlType::Bigint);
            let has_fixed_days = time != SqlType::TIMESTAMPTZ || self.zone == TimeZone::UTC;
            let micros = |offset| match self
                .coerce(offset, &SqlType::INTERVAL, "RANGE")?
                .constant()
                .as_ref()
                .and_then(Interval::of)
            {
                Some(offset) if offset.months == 0 && (offset.days == 0 || has_fixed_days) => constant(
                    Typed::literal(&Value::Bigint(offset.span().try_into().unwrap_or(-1)), SqlType::Bigint)?,
                ),
                _ => unsupported(
                    "a RANGE offset that is not a constant, or that has months or the days of a time zone,",
                ),
            };
            return offsets.into_iter().map(micros).collect();
        }
        let widest = offsets
            .iter()
            .filter_map(|offset| offset.kind.as_ref())
            .try_fold(own, |kind, other| comparison_type(&kind, other));
        let kind = match widest {
            Some(SqlType::SMALLINT | SqlType::Integer | SqlType::Bigint) => SqlType::Bigint,
            Some(SqlType::REAL | SqlType::Double) => SqlType::Double,
            Some(SqlType::Decimal { scale, .. }) => SqlType::Decimal { precision: 38, scale },
            _ => {
                return unsupported(format_args!(
                    "RANGE with this offset on the type {}",
                    key.value.type_name()
                ));
            }
        };
        key.value = self.convert(key.value.clone(), &kind)?;
        offsets.into_iter().map(|offset| constant(self.convert(offset, &kind)?)).collect()
    }

    pub(super) fn window_function(
        &mut self,
        function: Arc<WindowUDF>,
        mut arguments: Vec<Typed>,
        clauses: &Clauses,
    ) -> Bound<Typed> {
        let name = function.name().to_owned();
        let Some(window) = clauses.window.as_ref().filter(|_| clauses.filter.is_none()) else {
            return unsupported(format_args!("FILTER on {name}"));
        };
        let call = |arguments| {
            window.call(WindowFunctionDefinition::WindowUDF(Arc::clone(&function)), arguments, clauses)
        };
        let count = |count: Typed| match self.coerce(count, &SqlType::Bigint, &name)?.constant() {
            Some(Value::Bigint(count)) if count > 0 || ["lag", "lead"].contains(&&*name) => Ok(lit(count)),
            _ => error(format!(
                "the count in {name} must be a constant, and greater than zero unless it is an offset"
            )),
        };
        match (name.as_str(), arguments.len()) {
            ("row_number" | "rank" | "dense_rank" | "percent_rank" | "cume_dist", 0) => {
                self.foreign_deferred(&name, call(Vec::new()))
            }
            ("ntile", 1) => {
                let bucket = self.foreign_deferred(&name, call(vec![count(arguments.remove(0))?]))?;
                self.convert(bucket, &SqlType::Integer)
            }
            ("lag" | "lead", 3) => {
                let offset = count(arguments.remove(1))?;
                let (values, kind) = self.unify(arguments, &name)?;
                // Without a row at the offset, even a constant is NULL.
                let has_row = self.deferred(&name, call(vec![lit(true), offset.clone()]), SqlType::Boolean);
                let value = self.deferred(&name, call(vec![values[0].expr.clone(), offset]), kind.clone());
                Ok(Typed::new(
                    datafusion::logical_expr::when(has_row.expr, value.expr)
                        .otherwise(values[1].expr.clone())?,
                    kind,
                ))
            }
            ("lag" | "lead", 1 | 2) | ("first_value" | "last_value", 1) | ("nth_value", 2) => {
                let value = arguments.remove(0);
                let kind = value.settled_kind();
                let all = [Ok(value.expr)]
                    .into_iter()
                    .chain(arguments.into_iter().map(count))
                    .collect::<Bound<_>>()?;
                Ok(self.deferred(&name, call(all), kind))
            }
            (SESSION_START | SESSION_END, 2) => {
                let arguments = arguments
                    .into_iter()
                    .map(|argument| self.foreign_argument(argument))
                    .collect::<Bound<_>>()?;
                self.foreign_deferred(&name, call(arguments))
            }
            _ => no_overload(&name, &arguments, ResolutionError::NoMatch),
        }
    }
}
