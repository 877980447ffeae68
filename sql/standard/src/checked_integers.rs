//! Makes integer operations of the `ksqldb` dialect fail where DataFusion's would return a wrong value: the negation of the
//! smallest integer, and a `BIGINT` that is rounded to 10^19.

use datafusion::arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, Result, ScalarValue};
use datafusion::logical_expr::{Expr, ExprSchemable, LogicalPlan};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_postgres::{ResolvedCall, internal};

use crate::expression_rewrite::rewrite_expressions;
use crate::postgres::PostgresFunction;
use crate::shared::QueryResources;

/// DataFusion rounds a `BIGINT` correctly to this number of decimal places, and to any greater one.
const FEWEST_PLACES: i32 = -18;

pub(super) fn check_integers(plan: LogicalPlan, resources: &QueryResources) -> Result<LogicalPlan> {
    rewrite_expressions(plan, &|expression, place| {
        expression.transform_up(|part| {
            let checked = match &part {
                Expr::Negative(operand) => negation(operand, &place.schema, resources)?,
                Expr::ScalarFunction(call) if call.name() == "round" => {
                    rounding(&call.args, &place.schema, resources)?
                }
                _ => None,
            };
            Ok(checked.map_or(Transformed::no(part), Transformed::yes))
        })
    })
}

fn resolved(function: &str, arguments: Vec<SqlType>, result: SqlType) -> ResolvedCall {
    ResolvedCall { function: function.to_owned(), arguments, result, time_zone: None }
}

fn negation(operand: &Expr, schema: &DFSchema, resources: &QueryResources) -> Result<Option<Expr>> {
    let call = match operand.get_type(schema) {
        Ok(DataType::Int32) => resolved("-(int4) int4", vec![SqlType::Integer], SqlType::Integer),
        Ok(DataType::Int64) => resolved("-(int8) int8", vec![SqlType::Bigint], SqlType::Bigint),
        _ => return Ok(None),
    };
    PostgresFunction::call(call, vec![operand.clone()], resources).map(Some)
}

/// Rounds a `BIGINT` as a `numeric`, unless the number of places is a constant that DataFusion handles.
fn rounding(arguments: &[Expr], schema: &DFSchema, resources: &QueryResources) -> Result<Option<Expr>> {
    let [value, places] = arguments else { return Ok(None) };
    let is_handled = match places {
        Expr::Literal(ScalarValue::Int32(Some(places)), _) => *places >= FEWEST_PLACES,
        Expr::Literal(ScalarValue::Int64(Some(places)), _) => *places >= FEWEST_PLACES.into(),
        _ => false,
    };
    if is_handled || !matches!(value.get_type(schema), Ok(DataType::Int64)) {
        return Ok(None);
    }
    let widen = resolved(internal::CAST, vec![SqlType::Bigint], SqlType::NUMERIC);
    let round =
        resolved("round(numeric, int4) numeric", vec![SqlType::NUMERIC, SqlType::Integer], SqlType::NUMERIC);
    let narrow = resolved(internal::CAST, vec![SqlType::NUMERIC], SqlType::Bigint);
    let widened = PostgresFunction::call(widen, vec![value.clone()], resources)?;
    let places = places.clone().cast_to(&DataType::Int32, schema)?;
    let rounded = PostgresFunction::call(round, vec![widened, places], resources)?;
    PostgresFunction::call(narrow, vec![rounded], resources).map(Some)
}
