//! Calls the functions that Postgres does not have: ksqlDB's, DataFusion's and the user's. They see ksqlDB's types.

use std::collections::BTreeMap;

use datafusion::arrow::datatypes::{DataType, Field, IntervalMonthDayNano, Schema};
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::logical_expr::{Expr, ExprSchemable, cast, lit, try_cast};
use datafusion::sql::sqlparser::ast;
use tidemill_sql_core::exact::Interval;
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::suggestion::word_suggestion;
use tidemill_sql_ksql::functions;
use tidemill_sql_ksql::parser::interval_unit;
use tidemill_sql_postgres::internal;

use super::binder::{Binder, Bound, error, unsupported};
use super::calls::CallResult;
use super::typed::Typed;
use crate::columns::{arrow_type, sql_type};
use crate::ksql_syntax::takes_unit;
use crate::shared::CARRIER;

/// Returns an argument such as the `DAYS` of `DATEADD`, which is not a column.
pub(super) fn unit(function: &str, position: usize, argument: &ast::Expr) -> Option<Typed> {
    let ast::Expr::Identifier(unit) = argument else { return None };
    let is_unit = interval_unit(&unit.value).is_some()
        && takes_unit(functions::find(&function.to_uppercase())?, position);
    is_unit.then(|| Typed::text(&unit.value))
}

pub(super) fn arrow_interval(interval: Interval) -> Option<Expr> {
    let interval =
        IntervalMonthDayNano::new(interval.months, interval.days, interval.micros.checked_mul(1_000)?);
    Some(lit(ScalarValue::IntervalMonthDayNano(Some(interval))))
}

impl Binder<'_> {
    pub(super) fn foreign_argument(&self, value: Typed) -> Bound<Expr> {
        let kind = value.settled_kind();
        let interval = value
            .constant()
            .filter(|_| kind == SqlType::INTERVAL)
            .as_ref()
            .and_then(Interval::of)
            .and_then(arrow_interval);
        Ok(match interval {
            Some(interval) => interval,
            None if value.kind.is_none() && value.untyped_text().is_none() => lit(ScalarValue::Null),
            // The other dialect has only this type of integer literal.
            None if let Expr::Literal(ScalarValue::Int32(Some(number)), _) = value.expr => {
                lit(i64::from(number))
            }
            None if !kind.has_values_of(&kind.in_ksqldb()) => {
                self.call(internal::IN_KSQLDB, vec![value], kind.in_ksqldb())?.expr
            }
            None => value.expr,
        })
    }

    /// Returns the columns that some expressions read.
    pub(super) fn schema_of(&self, expressions: &[Expr]) -> Bound<DFSchema> {
        let columns = expressions.iter().flat_map(Expr::column_refs);
        let columns: BTreeMap<_, _> =
            columns.map(|column| (&column.name, arrow_type(&self.types[&column.name]))).collect();
        let fields: Vec<Field> =
            columns.into_iter().map(|(name, data_type)| Field::new(name, data_type, true)).collect();
        Ok(DFSchema::try_from(Schema::new(fields))?)
    }

    /// Returns the Arrow type of an expression, and the type to which it must be cast.
    pub(super) fn foreign_type(&self, expr: &Expr) -> Bound<(DataType, SqlType)> {
        let data_type = expr.get_type(&self.schema_of(std::slice::from_ref(expr))?)?;
        match sql_type(&data_type)
            .filter(|_| !matches!(data_type, DataType::Interval(_) | DataType::Duration(_)))
        {
            Some(kind) => Ok((data_type, kind)),
            None => unsupported(format_args!("a result of the type {data_type}")),
        }
    }

    fn foreign_result(&self, expr: Expr) -> Bound<Typed> {
        let (data_type, kind) = self.foreign_type(&expr)?;
        Ok(Typed::new(
            if data_type == arrow_type(&kind) { expr } else { cast(expr, arrow_type(&kind)) },
            kind,
        ))
    }

    pub(super) fn foreign_call(&self, name: &str, arguments: Vec<Typed>) -> Bound<CallResult> {
        let arguments = arguments
            .into_iter()
            .map(|argument| self.foreign_argument(argument))
            .collect::<Bound<Vec<_>>>()?;
        let schema = self.schema_of(&arguments)?;
        let upper = name.to_uppercase();
        let templates = &self.environment.templates;
        let call = match (functions::find(&upper), self.environment.state.scalar_functions().get(name)) {
            _ if upper == CARRIER => templates.carried(&arguments, &schema)?,
            (Some(function), _) => templates.call(function.name, &arguments, &schema)?,
            (None, Some(function)) => function.call(arguments),
            (None, None) if self.environment.state.window_functions().contains_key(name) => {
                return error(format!("window function {name} requires an OVER clause"));
            }
            (None, None) => {
                let suggestion = word_suggestion(name, tidemill_sql_postgres::names());
                return error(format!("function {name} does not exist or is not supported.{suggestion}"));
            }
        };
        let result = self.foreign_result(call)?;
        Ok(if functions::find_table(&upper).is_some() {
            CallResult::Set(result)
        } else {
            CallResult::Value(result)
        })
    }

    pub(super) fn try_cast(&self, value: Typed, target: &SqlType) -> Bound<Typed> {
        self.foreign_result(try_cast(self.foreign_argument(value)?, arrow_type(&target.in_ksqldb())))
    }
}
