//! Stands for the current time in the plan of a materialized view, whose planner replaces it.

use std::sync::Arc;

use datafusion::common::exec_err;
use datafusion::logical_expr::{Expr, Volatility, create_udf};
use tidemill_sql_core::schema::SqlType;

use crate::arrow_type;

const PREFIX: &str = "view_clock:";

/// Returns the time as a `timestamptz`. `function` is the one that the query has called.
pub fn view_clock(function: &str) -> Expr {
    // Constant folding keeps a call that fails.
    let unplanned = Arc::new(|_: &[_]| exec_err!("the time of a view is not a constant"));
    let name = format!("{PREFIX}{function}");
    create_udf(&name, Vec::new(), arrow_type(&SqlType::TIMESTAMPTZ), Volatility::Stable, unplanned)
        .call(Vec::new())
}

/// Returns the function that the query has called, if an expression is a [`view_clock`].
pub fn clock_function(expression: &Expr) -> Option<&str> {
    if let Expr::ScalarFunction(call) = expression { call.name().strip_prefix(PREFIX) } else { None }
}
