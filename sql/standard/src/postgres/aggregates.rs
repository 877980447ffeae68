//! Reduces Postgres's aggregate functions to those that views maintain: `count`, `sum`, `min`, `max` and `array_agg`.
//!
//! ```text
//! avg(x)             sum(x) / count(x)
//! stddev(x)          a function of count(x), sum(x) and sum(x * x), unless x is a float
//! max(x)             max((key of x, x)), if the stored values of x are not ordered
//! string_agg(x, d)   a function of array_agg((x, d))
//! ```
//!
//! With `OVER`, each of the parts becomes a window function.

use std::sync::Arc;

use datafusion::logical_expr::expr::{AggregateFunction, NullTreatment};
use datafusion::logical_expr::{AggregateUDF, Expr, SortExpr, WindowFunctionDefinition, cast, lit, when};
use datafusion::sql::sqlparser::ast::{
    self, DuplicateTreatment, FunctionArg, FunctionArgExpr, FunctionArgumentClause, FunctionArguments,
};
use tidemill_sql_core::schema::{SqlType, StructField};
use tidemill_sql_postgres::{KeyNeed, ResolutionError, common_type, internal, key_need};

use super::binder::{Binder, Bound, error, unsupported};
use super::calls::{argument_list, no_overload};
use super::expressions::one_dimensional;
use super::query::SortKey;
use super::scope::{Clause, Deferred, UnorderedList};
use super::subqueries::has_subquery;
use super::typed::{Typed, array_of};
use super::windows::Window;
use crate::columns::arrow_type;

/// The aggregates that DataFusion has under no such name.
#[rustfmt::skip]
const OWN_NAMES: [&str; 8] = ["every", "variance", "json_agg", "jsonb_agg", "json_object_agg", "jsonb_object_agg", "percentile_disc", "mode"];

/// The clauses of a call, which all its parts share.
#[derive(Default)]
pub(super) struct Clauses {
    pub(super) is_distinct: bool,
    pub(super) filter: Option<Expr>,
    pub(super) order: Vec<SortKey>,
    pub(super) nulls: Option<NullTreatment>,
    pub(super) window: Option<Window>,
}

impl Clauses {
    /// Returns whether rows leave the frame. DataFusion subtracts those from a sum, which is wrong for floats.
    pub(super) fn is_sliding(&self) -> bool {
        self.window.as_ref().is_some_and(|window| !window.frame.start_bound.is_unbounded())
    }
}

pub(super) fn is_exact_number(kind: &SqlType) -> bool {
    matches!(
        *kind,
        SqlType::SMALLINT | SqlType::Integer | SqlType::Bigint | SqlType::Decimal { .. } | SqlType::NUMERIC
    )
}

impl<'a> Binder<'a> {
    pub(super) fn is_aggregate(&self, name: &str) -> bool {
        name != "grouping"
            && (OWN_NAMES.contains(&name) || self.environment.state.aggregate_functions().contains_key(name))
    }

    pub(super) fn aggregate_or_window(&mut self, name: &str, call: &'a ast::Function) -> Bound<Typed> {
        let (needed, inner) =
            if call.over.is_some() { (Clause::Window, Clause::Group) } else { (Clause::Group, Clause::Row) };
        if self.level().clause < needed {
            let kind = if call.over.is_some() { "window" } else { "aggregate" };
            return error(format!(
                "the {kind} function {name} is not allowed in this clause, or within another such call"
            ));
        }
        let written = match argument_list(call) {
            [FunctionArg::Unnamed(FunctionArgExpr::Wildcard)] if name == "count" => &[],
            [] if name == "count" => return error("count(*) must be used to count rows"),
            written => written,
        };
        let clauses = self.limited_to(inner, |binder| binder.clauses(name, call))?;
        let arguments = self.limited_to(inner, |binder| binder.arguments(name, written))?;
        let inputs = || {
            arguments
                .iter()
                .map(|argument| &argument.expr)
                .chain(&clauses.filter)
                .chain(clauses.order.iter().map(|key| &key.value.expr))
        };
        let reads_own_column = |input: &Expr| input.any_column_refs() || has_subquery(input);
        if call.over.is_none() && inputs().any(Expr::contains_outer) && !inputs().any(reads_own_column) {
            return unsupported("an aggregate of only the columns of an enclosing query");
        }
        if call.over.is_some() && (clauses.is_distinct || !clauses.order.is_empty()) {
            return unsupported("DISTINCT or ORDER BY in the arguments of a window function");
        }
        match self.environment.state.window_functions().get(name) {
            Some(function) if call.over.is_some() => {
                self.window_function(Arc::clone(function), arguments, &clauses)
            }
            _ if !self.is_aggregate(name) => error(format!(
                "OVER specified, but {name} is not a window function nor an aggregate function"
            )),
            _ if !call.within_group.is_empty() => self.ordered_set(name, arguments, clauses),
            _ => self.aggregate(name, arguments, &clauses),
        }
    }

    fn clauses(&mut self, name: &str, call: &'a ast::Function) -> Bound<Clauses> {
        let mut clauses = Clauses {
            order: self.sort_keys(&call.within_group)?,
            nulls: call.null_treatment.map(Into::into),
            ..Clauses::default()
        };
        if let FunctionArguments::List(list) = &call.args {
            clauses.is_distinct = list.duplicate_treatment == Some(DuplicateTreatment::Distinct);
            for clause in &list.clauses {
                match clause {
                    FunctionArgumentClause::OrderBy(order) if clauses.order.is_empty() => {
                        clauses.order = self.sort_keys(order)?
                    }
                    FunctionArgumentClause::IgnoreOrRespectNulls(nulls) => {
                        clauses.nulls = Some((*nulls).into())
                    }
                    other => return unsupported(format_args!("{other} in a call of {name}")),
                }
            }
        }
        clauses.filter = call.filter.as_ref().map(|filter| self.boolean(filter, "FILTER")).transpose()?;
        clauses.window = call.over.as_ref().map(|over| self.window(name, over)).transpose()?;
        Ok(clauses)
    }

    /// Returns the column of a deferred call, which is added unless an equal one exists.
    pub(super) fn deferred(&mut self, name: &str, call: Expr, kind: SqlType) -> Typed {
        let is_window = matches!(call, Expr::WindowFunction(_));
        let level = self.level();
        if let Some(known) = level.aggregates.iter().chain(&level.windows).find(|known| known.call == call) {
            return Typed::new(known.column.expr(), kind);
        }
        let column = self.new_column(name, kind);
        let level = self.level();
        if is_window { &mut level.windows } else { &mut level.aggregates }
            .push(Deferred { call, column: column.clone() });
        column.typed()
    }

    pub(super) fn native_call(
        &self,
        name: &str,
        arguments: Vec<Expr>,
        order: Vec<SortExpr>,
        clauses: &Clauses,
    ) -> Expr {
        let function: Arc<AggregateUDF> = Arc::clone(&self.environment.state.aggregate_functions()[name]);
        match &clauses.window {
            Some(window) => window.call(WindowFunctionDefinition::AggregateUDF(function), arguments, clauses),
            None => {
                let filter = clauses.filter.clone().map(Box::new);
                Expr::AggregateFunction(AggregateFunction::new_udf(
                    function,
                    arguments,
                    clauses.is_distinct,
                    filter,
                    order,
                    clauses.nulls,
                ))
            }
        }
    }

    /// Calls one of DataFusion's aggregates, whose result does not depend on the order of its input.
    pub(super) fn native(&mut self, name: &str, argument: Expr, kind: SqlType, clauses: &Clauses) -> Typed {
        let call = self.native_call(name, vec![argument], Vec::new(), clauses);
        self.deferred(name, call, kind)
    }

    fn aggregate(&mut self, name: &str, mut arguments: Vec<Typed>, clauses: &Clauses) -> Bound<Typed> {
        let kinds: Vec<SqlType> = arguments.iter().map(Typed::settled_kind).collect();
        let is_number = |kind: &SqlType| common_type(kind, &SqlType::Double).is_some();
        let is_additive = |kind: &SqlType| is_number(kind) || *kind == SqlType::INTERVAL;
        let is_spread =
            matches!(name, "stddev" | "stddev_samp" | "stddev_pop" | "variance" | "var_samp" | "var_pop");
        match (name, &kinds[..]) {
            _ if self.environment.user_functions.has(name) => {
                self.foreign_aggregate(name, arguments, clauses)
            }
            ("count", []) => Ok(self.native("count", lit(1_i64), SqlType::Bigint, clauses)),
            ("count", [_]) => self.count(arguments.remove(0), clauses),
            ("sum", [kind]) if is_additive(kind) => self.sum(arguments.remove(0), clauses),
            ("avg", [kind]) if is_additive(kind) => self.average(arguments.remove(0), clauses),
            ("min" | "max", [SqlType::VARCHAR]) => {
                self.extreme(name, self.convert(arguments.remove(0), &SqlType::String)?, clauses)
            }
            ("min" | "max", [_]) => self.extreme(name, arguments.remove(0), clauses),
            ("bool_and" | "every" | "bool_or", [_]) => {
                let value = self.coerce(arguments.remove(0), &SqlType::Boolean, name)?;
                Ok(self.native(
                    if name == "bool_or" { "max" } else { "min" },
                    value.expr,
                    SqlType::Boolean,
                    clauses,
                ))
            }
            (_, [kind]) if is_spread && is_exact_number(kind) && !clauses.is_distinct => {
                self.spread(name, arguments.remove(0), clauses)
            }
            (_, [kind]) if is_spread && is_number(kind) && !is_exact_number(kind) => {
                let value = self.convert(arguments.remove(0), &SqlType::Double)?;
                self.finished(name, value, SqlType::Double, clauses)
            }
            ("array_agg", [kind]) => {
                one_dimensional(kind.clone()).and_then(|_| self.listed(arguments.remove(0), clauses))
            }
            ("json_agg", [_]) => self.finished(name, arguments.remove(0), SqlType::JSON, clauses),
            ("jsonb_agg", [_]) => self.finished(name, arguments.remove(0), SqlType::JSONB, clauses),
            ("json_object_agg" | "jsonb_object_agg", [_, _]) => {
                let pair = self.anonymous_row(arguments)?;
                self.finished(
                    name,
                    pair,
                    if name == "json_object_agg" { SqlType::JSON } else { SqlType::JSONB },
                    clauses,
                )
            }
            ("string_agg", [_, _]) => {
                let texts = arguments
                    .into_iter()
                    .map(|argument| self.coerce(argument, &SqlType::String, name))
                    .collect::<Bound<_>>()?;
                let pair = self.anonymous_row(texts)?;
                self.finished(name, pair, SqlType::String, clauses)
            }
            (
                "bit_and" | "bit_or" | "bit_xor",
                [kind @ (SqlType::SMALLINT | SqlType::Integer | SqlType::Bigint)],
            ) => self.finished(name, arguments.remove(0), kind.clone(), clauses),
            ("corr" | "covar_pop" | "covar_samp", [_, _]) => self.of_floats(name, arguments, clauses),
            (_, [_, _]) if name.starts_with("regr_") => self.of_floats(name, arguments, clauses),
            _ if is_spread
                || OWN_NAMES.contains(&name)
                || ["count", "sum", "avg", "array_agg", "string_agg", "percentile_cont"].contains(&name) =>
            {
                no_overload(name, &arguments, ResolutionError::NoMatch)
            }
            _ => self.foreign_aggregate(name, arguments, clauses),
        }
    }

    pub(super) fn of_floats(&mut self, name: &str, arguments: Vec<Typed>, clauses: &Clauses) -> Bound<Typed> {
        if clauses.is_sliding() {
            return unsupported(format_args!("{name} over a frame with a moving start"));
        }
        let floats = arguments
            .into_iter()
            .map(|argument| self.coerce(argument, &SqlType::Double, name))
            .collect::<Bound<_>>()?;
        self.foreign_aggregate(name, floats, clauses)
    }

    fn foreign_aggregate(&mut self, name: &str, arguments: Vec<Typed>, clauses: &Clauses) -> Bound<Typed> {
        let arguments =
            arguments.into_iter().map(|argument| self.foreign_argument(argument)).collect::<Bound<_>>()?;
        let call = self.native_call(name, arguments, self.sort_exprs(&clauses.order)?, clauses);
        self.foreign_deferred(name, call)
    }

    /// Defers a call whose type DataFusion decides.
    pub(super) fn foreign_deferred(&mut self, name: &str, call: Expr) -> Bound<Typed> {
        let (data_type, kind) = self.foreign_type(&call)?;
        let result = self.deferred(name, call, kind.clone());
        Ok(if data_type == arrow_type(&kind) {
            result
        } else {
            Typed::new(cast(result.expr, arrow_type(&kind)), kind)
        })
    }

    pub(super) fn count(&mut self, value: Typed, clauses: &Clauses) -> Bound<Typed> {
        let counted = if clauses.is_distinct { self.equality_key(value)? } else { value.expr };
        Ok(self.native("count", counted, SqlType::Bigint, clauses))
    }

    fn extreme(&mut self, name: &str, value: Typed, clauses: &Clauses) -> Bound<Typed> {
        let kind = value.settled_kind();
        let clauses = Clauses {
            is_distinct: false,
            filter: clauses.filter.clone(),
            window: clauses.window.clone(),
            ..Clauses::default()
        };
        if key_need(&kind) == KeyNeed::Never {
            return Ok(self.native(name, value.expr, kind, &clauses));
        }
        self.order_key(value.clone())?;
        self.needs_operators |= matches!(kind, SqlType::Array(_) | SqlType::Struct(_));
        let field = |name: &str, kind| StructField { name: name.into(), kind };
        let pair = SqlType::Struct(vec![field("KEY", SqlType::Bytes), field("VALUE", kind)]);
        let keyed = self.call(internal::WITH_KEY, vec![value], pair.clone())?;
        let extreme = self.native(name, keyed.expr, pair, &clauses);
        self.field_at(extreme, 1)
    }

    /// Returns the array of the values, or NULL if there are none. Distinct values are sorted.
    pub(super) fn collect(&mut self, value: Typed, clauses: &Clauses) -> Bound<Typed> {
        let kind = array_of(value.settled_kind());
        if clauses.is_distinct {
            self.order_key(value.clone())?;
            let first = if let Expr::ScalarFunction(row) = &value.expr { row.args.first() } else { None };
            let key = match &clauses.order[..] {
                [] => SortKey { value: value.clone(), is_descending: false, nulls_first: false },
                [key] if key.value.expr == value.expr || Some(&key.value.expr) == first => key.clone(),
                _ => return error("in an aggregate with DISTINCT, ORDER BY must be its first argument"),
            };
            let values = self.native("array_agg", value.expr, kind.clone(), clauses);
            return self.call(
                internal::SORTED,
                vec![values, Typed::flag(key.is_descending), Typed::flag(key.nulls_first), Typed::flag(true)],
                kind,
            );
        }
        let call = self.native_call("array_agg", vec![value.expr], self.sort_exprs(&clauses.order)?, clauses);
        let values = self.deferred("array_agg", call, kind.clone());
        if clauses.window.is_none() {
            return Ok(values);
        }
        // An empty frame has an empty array.
        let count = self.resolved("cardinality", vec![values.clone()])?;
        Ok(Typed::new(when(count.expr.gt(lit(0)), values.expr).end()?, kind))
    }

    /// As [`Self::collect`], for a result that shows the order of the values.
    pub(super) fn listed(&mut self, element: Typed, clauses: &Clauses) -> Bound<Typed> {
        let values = self.collect(element.clone(), clauses)?;
        let lists = &mut self.level().unordered_lists;
        let is_unordered = clauses.order.is_empty() && !clauses.is_distinct && clauses.window.is_none();
        if is_unordered && lists.iter().all(|known| known.result != values.expr) {
            lists.push(UnorderedList { element, result: values.expr.clone() });
        }
        Ok(values)
    }

    pub(super) fn finished(
        &mut self,
        name: &str,
        value: Typed,
        result: SqlType,
        clauses: &Clauses,
    ) -> Bound<Typed> {
        let values =
            if name.ends_with("_agg") { self.listed(value, clauses) } else { self.collect(value, clauses) }?;
        self.call(internal::FINISH, vec![values, Typed::text(name)], result)
    }

    fn ordered_set(&mut self, name: &str, arguments: Vec<Typed>, mut clauses: Clauses) -> Bound<Typed> {
        if !["mode", "percentile_cont", "percentile_disc"].contains(&name) {
            let all = clauses.order.iter().map(|key| key.value.clone()).chain(arguments).collect();
            return if name.starts_with("approx_") {
                self.foreign_aggregate(name, all, &clauses)
            } else {
                unsupported(format_args!("{name} with WITHIN GROUP"))
            };
        }
        let (Some(key), true) = (
            clauses.order.pop(),
            clauses.order.is_empty()
                && arguments.len() == usize::from(name != "mode")
                && !clauses.is_distinct,
        ) else {
            return no_overload(name, &arguments, ResolutionError::NoMatch);
        };
        let is_interpolated = name == "percentile_cont" && key.value.kind != Some(SqlType::INTERVAL);
        let value = if is_interpolated { self.coerce(key.value, &SqlType::Double, name)? } else { key.value };
        self.order_key(value.clone())?;
        let mut result = value.settled_kind();
        let values = self.native("array_agg", value.expr, array_of(result.clone()), &clauses);
        let flags = [key.is_descending, false, false].map(Typed::flag);
        let mut all = vec![
            self.call(
                internal::SORTED,
                [values].into_iter().chain(flags).collect(),
                array_of(result.clone()),
            )?,
            Typed::text(name),
        ];
        for fraction in arguments {
            let is_array = matches!(fraction.kind, Some(SqlType::Array(_)));
            all.push(self.coerce(
                fraction,
                &if is_array { array_of(SqlType::Double) } else { SqlType::Double },
                name,
            )?);
            result = if is_array { array_of(result) } else { result };
        }
        self.call(internal::FINISH, all, result)
    }
}
