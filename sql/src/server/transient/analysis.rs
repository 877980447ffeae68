//! Checks and plans a pull or push query.

use std::sync::Arc;

use tidemill_sql_ksql::analyzer::{TransientQuery, admit_query, admit_sources, transient_query};
use tidemill_sql_ksql::ast::Query;
use tidemill_sql_ksql::catalog::Catalog;
use tidemill_sql_ksql::engine::{PullRules, check_pull};
use tidemill_sql_ksql::expressions::AnalysisError;

/// Returns the plan of a query, or why ksqlDB's engine cannot run it.
pub(super) fn analyze(
    query: &Query,
    catalog: &Catalog,
    rules: PullRules,
) -> Result<TransientQuery, AnalysisError> {
    admit_query(query)?;
    admit_sources(query, catalog)?;
    if query.emit.is_none() {
        check_pull(query, catalog.source(&query.from.name).map(Arc::as_ref), rules)?;
    }
    transient_query(query, catalog).map_err(|error| match &query.filter {
        // As in ksqlDB, an error in `WHERE` is followed by the condition.
        Some(condition) if error.message.starts_with("Error in WHERE expression") => {
            AnalysisError { message: format!("{}\nStatement: {condition}", error.message), ..error }
        }
        _ => error,
    })
}
