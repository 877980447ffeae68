//! Makes the negation of the smallest integer fail in the `ksqldb` dialect, where DataFusion's would wrap around.

use datafusion::arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, Result};
use datafusion::logical_expr::{Expr, ExprSchemable, LogicalPlan};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_postgres::ResolvedCall;

use crate::expression_rewrite::rewrite_expressions;
use crate::postgres::PostgresFunction;
use crate::shared::QueryResources;

pub(super) fn check_negations(plan: LogicalPlan, resources: &QueryResources) -> Result<LogicalPlan> {
    rewrite_expressions(plan, &|expression, place| {
        expression.transform_up(|part| checked(part, &place.schema, resources))
    })
}

fn checked(expression: Expr, schema: &DFSchema, resources: &QueryResources) -> Result<Transformed<Expr>> {
    let Expr::Negative(operand) = &expression else { return Ok(Transformed::no(expression)) };
    let (function, kind) = match operand.get_type(schema) {
        Ok(DataType::Int32) => ("-(int4) int4", SqlType::Integer),
        Ok(DataType::Int64) => ("-(int8) int8", SqlType::Bigint),
        _ => return Ok(Transformed::no(expression)),
    };
    let call = ResolvedCall {
        function: function.to_owned(),
        arguments: vec![kind.clone()],
        result: kind,
        time_zone: None,
    };
    PostgresFunction::call(call, vec![Expr::clone(operand)], resources).map(Transformed::yes)
}
