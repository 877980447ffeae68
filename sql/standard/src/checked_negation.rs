//! Makes the negation of the smallest integer fail in the `ksqldb` dialect, where DataFusion's would wrap around.

use datafusion::arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, Result};
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::merge_schema;
use datafusion::logical_expr::{Expr, ExprSchemable, LogicalPlan};
use tidemill_sql_core::schema::SqlType;
use tidemill_sql_postgres::ResolvedCall;

use crate::postgres::PostgresFunction;
use crate::shared::QueryResources;

pub(super) fn check_negations(plan: LogicalPlan, resources: &QueryResources) -> Result<LogicalPlan> {
    let rewritten = plan.transform_up_with_subqueries(|node| {
        let schema = merge_schema(&node.inputs());
        let names = NamePreserver::new(&node);
        node.map_expressions(|expression| {
            let name = names.save(&expression);
            let rewritten = expression.transform_up(|part| checked(part, &schema, resources))?;
            Ok(rewritten.update_data(|expression| name.restore(expression)))
        })
    });
    Ok(rewritten?.data)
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
