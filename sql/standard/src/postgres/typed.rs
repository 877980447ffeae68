//! Expressions with their Postgres types, and the conversions between those types.

use datafusion::common::ScalarValue;
use datafusion::logical_expr::{Expr, cast, lit};
use tidemill_sql_core::exact::{Numeric, opaque, parse_text, timestamp, type_name};
use tidemill_sql_core::schema::{SqlType, StructField};
use tidemill_sql_core::value::{Decimal, Value};
use tidemill_sql_postgres::{
    CastContext, KeyNeed, ResolvedCall, cast_context, common_type, internal, key_need, widened,
};

use super::binder::{Binder, Bound, error};
use super::function::PostgresFunction;
use super::spelling::{catalog_name, means};
use crate::columns::{array, arrow_type, values_as};

#[derive(Debug, Clone, PartialEq)]
pub(super) struct Typed {
    pub(super) expr: Expr,
    /// `None` for a string literal or NULL, which gets the type that its context needs.
    pub(super) kind: Option<SqlType>,
}

impl Typed {
    pub(super) fn new(expr: Expr, kind: SqlType) -> Self {
        Self { expr, kind: Some(kind) }
    }

    pub(super) fn boolean(expr: Expr) -> Self {
        Self::new(expr, SqlType::Boolean)
    }

    pub(super) fn untyped(text: Option<String>) -> Self {
        Self { expr: lit(ScalarValue::Utf8(text)), kind: None }
    }

    pub(super) fn integer(number: i32) -> Self {
        Self::new(lit(number), SqlType::Integer)
    }

    pub(super) fn text(text: &str) -> Self {
        Self::new(lit(text), SqlType::String)
    }

    pub(super) fn flag(value: bool) -> Self {
        Self::boolean(lit(value))
    }

    pub(super) fn literal(value: &Value, kind: SqlType) -> Bound<Self> {
        let values = array(&[value], &kind).map_err(datafusion::common::DataFusionError::from)?;
        Ok(Self::new(lit(ScalarValue::try_from_array(&values, 0)?), kind))
    }

    /// Returns a `numeric` literal, as a `DECIMAL` if one can hold it.
    pub(super) fn number(text: &str) -> Bound<Self> {
        let number: Numeric = text.parse()?;
        match number.to_string().parse::<Decimal>().ok().filter(|decimal| decimal.precision() <= 38) {
            Some(decimal) => {
                let kind = SqlType::Decimal {
                    precision: decimal.precision().max(decimal.scale()),
                    scale: decimal.scale(),
                };
                Self::literal(&Value::Decimal(decimal), kind)
            }
            None => Self::literal(&number.to_value(), SqlType::NUMERIC),
        }
    }

    /// Returns the type, which is `text` for a literal without a context.
    pub(super) fn settled_kind(&self) -> SqlType {
        self.kind.clone().unwrap_or(SqlType::String)
    }

    pub(super) fn type_name(&self) -> String {
        self.kind.as_ref().map_or("unknown".to_owned(), |kind| type_name(&widened(kind)))
    }

    pub(super) fn constant(&self) -> Option<Value> {
        let Expr::Literal(value, _) = &self.expr else { return None };
        values_as(&value.to_array().ok()?, &self.settled_kind()).ok()?.pop()
    }

    /// Returns the text of a string literal that has no type yet.
    pub(super) fn untyped_text(&self) -> Option<&str> {
        match &self.expr {
            Expr::Literal(ScalarValue::Utf8(Some(text)), _) if self.kind.is_none() => Some(text),
            _ => None,
        }
    }
}

pub(super) fn array_of(element: SqlType) -> SqlType {
    SqlType::Array(Box::new(element))
}

impl Binder<'_> {
    /// Calls a function from the allow list. It is computed now if its arguments are constants.
    pub(super) fn call(&self, function: &str, arguments: Vec<Typed>, result: SqlType) -> Bound<Typed> {
        let resolved = ResolvedCall {
            function: function.to_owned(),
            arguments: arguments.iter().map(Typed::settled_kind).collect(),
            result: result.clone(),
            time_zone: self.environment.query.settings.time_zone.clone(),
        };
        let mut kinds = resolved.arguments.iter();
        if matches!(result, SqlType::JSON | SqlType::JSONB) && kinds.any(opaque::has_composite) {
            return error("a captured composite type cannot be converted to JSON; cast it to text");
        }
        let compiled = resolved.compile()?;
        let constants: Vec<Option<Value>> = arguments.iter().map(Typed::constant).collect();
        if let Some(values) = constants.iter().cloned().collect::<Option<Vec<_>>>() {
            return Typed::literal(&compiled.evaluate(&values)?, result);
        }
        compiled.check_constants(&constants)?;
        let arguments = arguments.into_iter().map(|argument| argument.expr).collect();
        Ok(Typed::new(
            PostgresFunction::call_compiled(compiled, arguments, self.environment.resources),
            result,
        ))
    }

    /// Converts a value by a cast that is known to exist.
    pub(super) fn convert(&self, typed: Typed, to: &SqlType) -> Bound<Typed> {
        self.infer_parameter(&typed, to);
        match (&typed.kind, to) {
            (None, _) if let Some(time) = self.relative_time(&typed, to)? => self.convert(time, to),
            (None, _) => {
                let value = typed
                    .untyped_text()
                    .map_or(Ok(Value::Null), |text| parse_text(text, to, &self.literal_zone))?;
                Typed::literal(&value, to.clone())
            }
            (Some(from), _) if from.has_values_of(to) => Ok(Typed::new(typed.expr, to.clone())),
            (Some(SqlType::SMALLINT), SqlType::Integer) | (Some(SqlType::REAL), SqlType::Double) => {
                Ok(Typed::new(typed.expr, to.clone()))
            }
            // The planner of views knows that this cast keeps a key unique.
            (Some(SqlType::SMALLINT | SqlType::Integer), SqlType::Bigint) if typed.constant().is_none() => {
                Ok(Typed::new(cast(typed.expr, arrow_type(to)), to.clone()))
            }
            _ => self.call(internal::CAST, vec![typed], to.clone()),
        }
    }

    /// Returns the time that a literal such as `'today'` stands for.
    fn relative_time(&self, literal: &Typed, to: &SqlType) -> Bound<Option<Typed>> {
        let is_time = matches!(widened(to), SqlType::Date | SqlType::EXACT_TIMESTAMP | SqlType::TIMESTAMPTZ);
        let word = literal.untyped_text().filter(|_| is_time).map(|text| text.trim().to_ascii_lowercase());
        let is_relative = matches!(word.as_deref(), Some("now" | "yesterday" | "today" | "tomorrow"));
        // In Postgres, such a literal keeps the time at which the view was created.
        if is_relative && self.environment.now.is_none() {
            return error(
                "materialized views do not support a literal such as 'now' or 'today'; write now() or current_date",
            );
        }
        let days = match word.as_deref() {
            Some("now") => return self.current_time("now", &[]),
            Some("yesterday") => -1,
            Some("today") => 0,
            Some("tomorrow") => 1,
            _ => return Ok(None),
        };
        let today = self.current_time("current_date", &[])?;
        today.map(|today| self.resolved("+", vec![today, Typed::integer(days)])).transpose()
    }

    /// Converts the value of a clause, if that needs no written cast.
    pub(super) fn coerce(&self, typed: Typed, to: &SqlType, clause: &str) -> Bound<Typed> {
        if typed.kind.as_ref().is_some_and(|from| cast_context(from, to) != Some(CastContext::Implicit)) {
            return error(format!(
                "argument of {clause} must be type {}, not type {}",
                type_name(to),
                typed.type_name()
            ));
        }
        self.convert(typed, to)
    }

    /// Gives a string literal the type of its neighbour. The neighbour's modifier must not round it.
    pub(super) fn typed_like(&self, typed: Typed, neighbour: &SqlType) -> Bound<Typed> {
        match (typed.untyped_text(), neighbour) {
            _ if typed.kind.is_some() => Ok(typed),
            // `varchar` is compared as `text`, which a driver can send for either.
            (None, &SqlType::VARCHAR) if matches!(typed.expr, Expr::Placeholder(_)) => {
                self.convert(typed, &SqlType::String)
            }
            (None, _) => self.convert(typed, neighbour),
            (Some(text), SqlType::Decimal { .. }) => Typed::number(text),
            (Some(_), _) => self.narrowed(self.convert(typed, &widened(neighbour))?, neighbour),
        }
    }

    /// Gives a constant timestamp the milliseconds of its neighbour, if it has no more digits.
    pub(super) fn narrowed(&self, typed: Typed, neighbour: &SqlType) -> Bound<Typed> {
        match (typed.constant(), &typed.kind, neighbour) {
            (Some(Value::Bigint(micros)), Some(SqlType::EXACT_TIMESTAMP), SqlType::Timestamp)
                if micros % 1_000 == 0 =>
            {
                Typed::literal(&Value::Timestamp(timestamp::millis(micros)), SqlType::Timestamp)
            }
            _ => Ok(typed),
        }
    }

    /// Converts the values of a construct such as `CASE` to their common type.
    pub(super) fn unify(&self, values: Vec<Typed>, construct: &str) -> Bound<(Vec<Typed>, SqlType)> {
        let common = |values: &[Typed]| {
            let mut kinds = values.iter().filter_map(|value| value.kind.as_ref());
            let first = kinds.next().cloned().unwrap_or(SqlType::String);
            kinds.try_fold(first, |common, kind| match common_type(&common, kind) {
                Some(common) => Ok(common),
                None => error(format!(
                    "{construct} types {} and {} cannot be matched",
                    type_name(&widened(&common)),
                    type_name(&widened(kind))
                )),
            })
        };
        let of_typed = common(&values)?;
        let values =
            values.into_iter().map(|value| self.typed_like(value, &of_typed)).collect::<Bound<Vec<_>>>()?;
        let kind = common(&values)?;
        Ok((values.into_iter().map(|value| self.convert(value, &kind)).collect::<Bound<_>>()?, kind))
    }

    /// Returns an expression whose stored values are ordered as Postgres orders `typed`. With [`KeyNeed::OrderAndEquality`],
    /// they only need to be equal where those are.
    pub(super) fn key(&self, typed: Typed, threshold: KeyNeed) -> Bound<Expr> {
        let typed = self.as_array(self.as_oid(typed)?)?;
        match key_need(&typed.settled_kind()) {
            KeyNeed::NoKey => error(format!(
                "values of type {} cannot be compared, grouped or sorted; cast them to text",
                typed.type_name()
            )),
            need if need >= threshold => Ok(self.call(internal::SORT_KEY, vec![typed], SqlType::Bytes)?.expr),
            _ => Ok(typed.expr),
        }
    }

    pub(super) fn order_key(&self, typed: Typed) -> Bound<Expr> {
        self.key(typed, KeyNeed::Order)
    }

    pub(super) fn equality_key(&self, typed: Typed) -> Bound<Expr> {
        self.key(typed, KeyNeed::OrderAndEquality)
    }

    /// Builds a row from named values.
    pub(super) fn row(&self, fields: Vec<(String, Typed)>) -> Bound<Typed> {
        let kind = fields
            .iter()
            .map(|(name, value)| StructField { name: name.as_str().into(), kind: value.settled_kind() })
            .collect();
        self.call(internal::ROW, fields.into_iter().map(|(_, value)| value).collect(), SqlType::Struct(kind))
    }

    /// Builds a row whose fields have Postgres's default names.
    pub(super) fn anonymous_row(&self, values: Vec<Typed>) -> Bound<Typed> {
        self.row((1..).map(|number: usize| format!("F{number}")).zip(values).collect())
    }

    pub(super) fn field(&self, row: Typed, name: &str) -> Bound<Typed> {
        let fields = if let Some(SqlType::Struct(fields)) = &row.kind { &fields[..] } else { &[] };
        match fields
            .iter()
            .position(|field| *field.name == *name)
            .or_else(|| fields.iter().position(|field| means(name, catalog_name(&field.name))))
        {
            Some(position) => self.field_at(row, position),
            None => error(format!(
                "the type {} has no field {name}",
                row.kind.as_ref().map_or("unknown".to_owned(), ToString::to_string)
            )),
        }
    }

    pub(super) fn field_at(&self, row: Typed, position: usize) -> Bound<Typed> {
        let Some(SqlType::Struct(fields)) = &row.kind else { return error("the value is not a row") };
        let kind = fields[position].kind.clone();
        self.call(internal::FIELD, vec![row, Typed::integer(position as i32)], kind)
    }
}
