//! Binds calls of scalar and set-returning functions, and operators.

use datafusion::functions::core::expr_fn::coalesce;
use datafusion::logical_expr::{Expr, Operator, binary_expr, lit, when};
use datafusion::sql::sqlparser::ast::{self, FunctionArg, FunctionArgExpr, FunctionArguments};
use tidemill_sql_core::exact::Interval;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;
use tidemill_sql_postgres::{Resolution, ResolutionError, comparison_type, internal, is_defined, resolve};

use super::binder::{Binder, Bound, error, unsupported};
use super::foreign::arrow_interval;
use super::parser::INFORMATION_SCHEMA;
use super::scope::{Clause, Deferred};
use super::typed::{Typed, array_of};

/// The types whose names can be called as a cast.
const CAST_NAMES: [&str; 11] =
    ["date", "text", "bool", "int2", "int4", "int8", "float4", "float8", "timestamptz", "uuid", "jsonb"];
/// The functions that Postgres has for `bytea`, although the allow list lacks that overload.
const BYTEA_FUNCTIONS: [&str; 5] = ["btrim", "ltrim", "rtrim", "strpos", "overlay"];
const INTERVAL_PARAMETERS: [&str; 7] = ["YEARS", "MONTHS", "WEEKS", "DAYS", "HOURS", "MINS", "SECS"];

pub(super) fn function_name(name: &ast::ObjectName) -> Bound<String> {
    match &name.0[..] {
        [_] => Ok(super::from::last_name(name).to_lowercase()),
        [schema, _]
            if schema
                .as_ident()
                .is_some_and(|schema| ["PG_CATALOG", INFORMATION_SCHEMA].contains(&&*schema.value)) =>
        {
            Ok(super::from::last_name(name).to_lowercase())
        }
        _ => error(format!("function {name} does not exist")),
    }
}

pub(super) fn argument_list(call: &ast::Function) -> &[FunctionArg] {
    if let FunctionArguments::List(list) = &call.args { &list.args } else { &[] }
}

/// Returns the arguments of a call that has only expressions without names.
pub(super) fn plain_arguments(call: &ast::Function) -> Bound<Vec<&ast::Expr>> {
    let plain = |argument| match argument {
        &FunctionArg::Unnamed(FunctionArgExpr::Expr(ref argument)) => Ok(argument),
        other => unsupported(format_args!("the argument {other} of {}", call.name)),
    };
    argument_list(call).iter().map(plain).collect()
}

/// The array that a set-returning function returns, or the value of another function.
pub(super) enum CallResult {
    Value(Typed),
    Set(Typed),
}

impl<'a> Binder<'a> {
    pub(super) fn function(&mut self, call: &'a ast::Function) -> Bound<Typed> {
        let name = function_name(&call.name)?;
        if call.over.is_some() || self.is_aggregate(&name) {
            return self.aggregate_or_window(&name, call);
        }
        if !call.within_group.is_empty() {
            return unsupported(format_args!("{name} with WITHIN GROUP"));
        }
        let has_clause = matches!(&call.args, FunctionArguments::List(list) if list.duplicate_treatment.is_some() || !list.clauses.is_empty());
        if has_clause || call.filter.is_some() || call.null_treatment.is_some() {
            return error(format!(
                "{name} is not an aggregate function, so it cannot have DISTINCT, ORDER BY or FILTER"
            ));
        }
        match (name.as_str(), &call.args) {
            ("array", FunctionArguments::Subquery(query)) => self.array_subquery(query),
            (_, FunctionArguments::Subquery(_)) => {
                error("a subquery as an argument needs its own parentheses")
            }
            // sqlparser takes this word for a function.
            ("user", FunctionArguments::None) => self.unqualified("USER"),
            ("grouping", _) => self.grouping_call(plain_arguments(call)?),
            ("row", _) => {
                let items = self.expressions(plain_arguments(call)?)?;
                self.anonymous_row(items)
            }
            ("coalesce" | "nullif" | "greatest" | "least", _) => {
                let arguments =
                    self.limited_to(Clause::Window, |binder| binder.arguments(&name, argument_list(call)))?;
                self.conditional(&name, arguments)
            }
            ("lower" | "upper" | "initcap", _) => {
                let arguments =
                    self.without_collation(&name, |binder| binder.arguments(&name, argument_list(call)))?;
                self.scalar_call(&name, arguments)
            }
            _ => {
                let sets = self.level().sets.len();
                let arguments = self.arguments(&name, argument_list(call))?;
                match self.any_call(&name, arguments)? {
                    CallResult::Value(value) => Ok(value),
                    CallResult::Set(_) if self.level().sets.len() > sets => {
                        unsupported("a set-returning function in the argument of another")
                    }
                    CallResult::Set(array) => self.set_element(&name, array),
                }
            }
        }
    }

    pub(super) fn arguments(&mut self, name: &str, written: &'a [FunctionArg]) -> Bound<Vec<Typed>> {
        let is_interval = name == "make_interval";
        let mut arguments =
            vec![
                Typed::integer(0);
                if is_interval { INTERVAL_PARAMETERS.len().max(written.len()) } else { written.len() }
            ];
        for (position, argument) in written.iter().enumerate() {
            let named = |parameter: &ast::Ident| {
                INTERVAL_PARAMETERS.iter().position(|known| is_interval && *known == parameter.value)
            };
            match argument {
                FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) => {
                    arguments[position] = super::foreign::unit(name, position, value)
                        .map_or_else(|| self.expression(value), Ok)?;
                }
                FunctionArg::Unnamed(FunctionArgExpr::QualifiedWildcard(range)) => {
                    arguments[position] = self.whole_row(&super::from::last_name(range))?
                }
                FunctionArg::Named { name, arg: FunctionArgExpr::Expr(value), .. }
                    if let Some(position) = named(name) =>
                {
                    arguments[position] = self.expression(value)?;
                }
                other => return unsupported(format_args!("the argument {other} of {name}")),
            }
        }
        Ok(arguments)
    }

    /// Makes the `SELECT` expand an array, and returns its element.
    fn set_element(&mut self, name: &str, array: Typed) -> Bound<Typed> {
        let (Clause::Output, Some(SqlType::Array(element))) = (self.level().clause, array.kind) else {
            return error(format!("the set-returning function {name} is not allowed here; move it to FROM"));
        };
        let known = self.level().sets.iter().find(|set| set.call == array.expr).map(|set| set.column.clone());
        let column = known.unwrap_or_else(|| {
            let column = self.new_column(name, *element);
            self.level().sets.push(Deferred { call: array.expr, column: column.clone() });
            column
        });
        match &column.kind {
            SqlType::Struct(fields) if fields.len() == 1 && name.starts_with("json") => {
                self.field_at(column.typed(), 0)
            }
            SqlType::Struct(_) if name.starts_with("json") => {
                self.row_types.push(column.kind.clone());
                Ok(column.typed())
            }
            _ => Ok(column.typed()),
        }
    }

    /// Calls a function that is neither an aggregate nor has a syntax of its own.
    pub(super) fn any_call(&mut self, name: &str, mut arguments: Vec<Typed>) -> Bound<CallResult> {
        if self.environment.user_functions.has(name) {
            return self.foreign_call(name, arguments);
        }
        if let Some(result) = self.system_call(name, &arguments)? {
            return Ok(result);
        }
        if let Some(now) = self.current_time(name, &arguments)? {
            return Ok(CallResult::Value(now));
        }
        match name {
            "uuid" if matches!(arguments[..], [Typed { kind: Some(SqlType::Bytes), .. }]) => {
                return self.foreign_call(name, arguments);
            }
            "gen_random_uuid" if arguments.is_empty() => {
                let CallResult::Value(text) = self.foreign_call("uuid", arguments)? else {
                    return error("UUID returns no set");
                };
                return self.cast(text, &"UUID").map(CallResult::Value);
            }
            _ if CAST_NAMES.contains(&name) && arguments.len() == 1 => {
                return self.cast(arguments.remove(0), &name.to_uppercase()).map(CallResult::Value);
            }
            "generate_subscripts" if arguments.first().is_some_and(super::system_types::is_vector) => {
                let count = self.resolved("cardinality", vec![arguments.remove(0)])?;
                let last = self.resolved("-", vec![count, Typed::integer(1)])?;
                return self.any_call("generate_series", vec![Typed::integer(0), last]);
            }
            "age" if arguments.len() == 1 => {
                arguments.splice(..0, self.current_time("current_date", &[])?).for_each(drop)
            }
            "num_nulls" | "num_nonnulls" if !arguments.is_empty() => {
                let is_counted = if name == "num_nulls" { Expr::is_null } else { Expr::is_not_null };
                let counts = arguments
                    .into_iter()
                    .map(|value| when(is_counted(value.expr), lit(1)).otherwise(lit(0)))
                    .collect::<Result<Vec<_>, _>>()?;
                return Ok(CallResult::Value(Typed::new(
                    counts.into_iter().fold(lit(0), std::ops::Add::add),
                    SqlType::Integer,
                )));
            }
            _ => {}
        }
        let (name, arguments) = self.for_extension_types(name, arguments)?;
        match resolve(name, &arguments.iter().map(|argument| argument.kind.clone()).collect::<Vec<_>>()) {
            Ok(resolution) => self.apply(&resolution, arguments),
            Err(ResolutionError::NoMatch) if !is_defined(name) => self.foreign_call(name, arguments),
            Err(reason) => {
                // Postgres has no such overload, but ksqlDB may.
                let is_released = |argument: &Typed| {
                    let has_own_overload =
                        argument.kind == Some(SqlType::Bytes) && BYTEA_FUNCTIONS.contains(&name);
                    let kind = argument.settled_kind();
                    kind.has_values_of(&kind.in_ksqldb()) && !has_own_overload
                };
                let failure = no_overload(name, &arguments, reason);
                if arguments.iter().all(is_released) && reason == ResolutionError::NoMatch {
                    self.foreign_call(name, arguments).or(failure)
                } else {
                    failure
                }
            }
        }
    }

    pub(super) fn scalar_call(&mut self, name: &str, arguments: Vec<Typed>) -> Bound<Typed> {
        self.any_call(name, arguments).and_then(|result| result.value(name))
    }

    /// Calls a function or operator of the allow list.
    pub(super) fn resolved(&self, name: &str, arguments: Vec<Typed>) -> Bound<Typed> {
        let (name, arguments) = self.for_extension_types(name, arguments)?;
        match resolve(name, &arguments.iter().map(|argument| argument.kind.clone()).collect::<Vec<_>>()) {
            Ok(resolution) => self.apply(&resolution, arguments)?.value(name),
            Err(reason) => no_overload(name, &arguments, reason),
        }
    }

    fn apply(&self, resolution: &Resolution, arguments: Vec<Typed>) -> Bound<CallResult> {
        let arguments = arguments
            .into_iter()
            .zip(&resolution.arguments)
            .map(|(argument, kind)| self.convert(argument, kind));
        let arguments = arguments.collect::<Bound<Vec<_>>>()?;
        if resolution.returns_set {
            return self
                .call(resolution.signature, arguments, array_of(resolution.result.clone()))
                .map(CallResult::Set);
        }
        let places = arguments.get(1).and_then(Typed::constant).and_then(|places| places.as_bigint());
        self.call(resolution.signature, arguments, resolution.narrowed_result(places)).map(CallResult::Value)
    }

    pub(super) fn operator(&self, symbol: &str, operands: Vec<Typed>) -> Bound<Typed> {
        let kinds = [&operands[0].kind, &operands[1].kind];
        let shift = operands[1]
            .constant()
            .as_ref()
            .and_then(Interval::of)
            .filter(|shift| shift.months == 0 && shift.micros % 1_000 == 0);
        match (symbol, kinds, shift.and_then(arrow_interval)) {
            // The result keeps its milliseconds, and the planner of views can bound it by a watermark.
            ("+" | "-", [Some(SqlType::Timestamp), Some(SqlType::INTERVAL)], Some(shift)) => {
                let operator = if symbol == "+" { Operator::Plus } else { Operator::Minus };
                Ok(Typed::new(binary_expr(operands[0].expr.clone(), operator, shift), SqlType::Timestamp))
            }
            // ksqlDB's concatenation, which Postgres does not have.
            ("+", [Some(text), None] | [None, Some(text)], _) if text.is_text() => {
                self.resolved("||", operands)
            }
            ("+", [Some(left), Some(right)], _) if left.is_text() && right.is_text() => {
                self.resolved("||", operands)
            }
            _ => self.resolved(symbol, operands),
        }
    }

    pub(super) fn current_time(&self, name: &str, arguments: &[Typed]) -> Bound<Option<Typed>> {
        let kind = match name {
            "now" | "current_timestamp" | "transaction_timestamp" | "statement_timestamp" => {
                SqlType::TIMESTAMPTZ
            }
            "localtimestamp" => SqlType::EXACT_TIMESTAMP,
            "localtime" | "current_time" => SqlType::EXACT_TIME,
            "current_date" => SqlType::Date,
            _ => return Ok(None),
        };
        let now = match self.environment.now {
            Some(now) => Typed::literal(&Value::Bigint(now), SqlType::TIMESTAMPTZ)?,
            None => Typed::new(crate::view_clock(name), SqlType::TIMESTAMPTZ),
        };
        let now = self.convert(now, &kind)?;
        match arguments {
            [] => Ok(Some(now)),
            [digits @ Typed { kind: Some(SqlType::Integer), .. }] if kind != SqlType::Date => {
                self.call(internal::ROUND_SECONDS, vec![now, digits.clone()], kind).map(Some)
            }
            _ => unsupported(format_args!("this argument of {name}")),
        }
    }

    fn conditional(&mut self, name: &str, mut arguments: Vec<Typed>) -> Bound<Typed> {
        if arguments.is_empty() || (name == "nullif" && arguments.len() != 2) {
            return no_overload(name, &arguments, ResolutionError::NoMatch);
        }
        if name == "nullif" {
            let first = self.copy(&arguments[0])?;
            let is_equal = self.compare(first, Operator::Eq, arguments[1].clone())?;
            // The result has the type of the comparison's operand.
            if let [Some(SqlType::VARCHAR), other] = [&arguments[0].kind, &arguments[1].kind] {
                let compared = comparison_type(&SqlType::VARCHAR, other.as_ref().unwrap_or(&SqlType::String));
                arguments[0] = self.convert(arguments[0].clone(), &compared.unwrap_or(SqlType::String))?;
            }
            let (values, kind) = self.unify(arguments.clone(), "NULLIF")?;
            // Integers are compared without a conversion.
            let is_exact =
                |kind: &SqlType| matches!(*kind, SqlType::SMALLINT | SqlType::Integer | SqlType::Bigint);
            let keeps_type = arguments[0]
                .kind
                .as_ref()
                .is_some_and(|own| is_exact(own) == is_exact(&kind) && kind != SqlType::Double);
            let value = if keeps_type { &arguments[0] } else { &values[0] };
            return Ok(Typed::new(
                when(is_equal.is_not_true(), value.expr.clone()).end()?,
                value.settled_kind(),
            ));
        }
        let (values, kind) = self.unify(arguments, &name.to_uppercase())?;
        if name == "coalesce" {
            return Ok(Typed::new(coalesce(values.into_iter().map(|value| value.expr).collect()), kind));
        }
        self.order_key(values[0].clone())?;
        self.call(if name == "least" { internal::LEAST } else { internal::GREATEST }, values, kind)
    }
}

impl CallResult {
    fn value(self, name: &str) -> Bound<Typed> {
        match self {
            Self::Value(value) => Ok(value),
            Self::Set(_) => error(format!("the set-returning function {name} is not allowed here")),
        }
    }
}

pub(super) fn no_overload<T>(name: &str, arguments: &[Typed], reason: ResolutionError) -> Bound<T> {
    let types: Vec<String> = arguments.iter().map(Typed::type_name).collect();
    let problem = if reason == ResolutionError::Ambiguous { "is not unique" } else { "does not exist" };
    let advice = "add explicit casts, or see the function reference for the supported types";
    error(match &types[..] {
        _ if name.starts_with(|first: char| first.is_ascii_alphabetic()) => {
            format!("function {name}({}) {problem}; {advice}", types.join(", "))
        }
        [left, right] => format!("operator {problem}: {left} {name} {right}; {advice}"),
        _ => format!("operator {problem}: {name} {}; {advice}", types.join(", ")),
    })
}
