//! Headless mode: the server executes the statements of `ksql.queries.file` and accepts no others.
//!
//! It executes them at every start with the same sequence numbers, so the queries keep their ids and resume
//! from their committed offsets. Servers with the same file and `ksql.service.id` share the work.

use tidemill_sql_ksql::ast::Statement;

use super::executor::StatementExecutor;
use crate::server::request::{Request, RequestError};

const ALLOWED: &str = "Unsupported statement. Only the following statements are supporting in standalone mode:\n\
    CREATE STREAM\nCREATE STREAM AS SELECT\nCREATE TABLE\nCREATE TABLE AS SELECT\nINSERT INTO\nREGISTER TYPE\nSET\nUNSET";
const NO_QUERIES: &str = "The SQL file does not contain any persistent queries. i.e. it contains no 'INSERT INTO', \
    'CREATE TABLE x AS SELECT' or 'CREATE STREAM x AS SELECT' style statements.";

fn is_query(statement: &Statement) -> bool {
    matches!(statement, Statement::CreateSourceAs(_) | Statement::InsertInto { .. })
}

fn is_allowed(statement: &Statement) -> bool {
    is_query(statement)
        || matches!(
            statement,
            Statement::CreateSource(_)
                | Statement::CreateType { .. }
                | Statement::SetProperty { .. }
                | Statement::UnsetProperty(_)
        )
}

/// Executes the queries file, if one is configured.
///
/// # Errors
/// [`RequestError`] if the file cannot be read or a statement fails.
pub(crate) fn execute_file(executor: &StatementExecutor) -> Result<(), RequestError> {
    let Some(path) = &executor.context.config.queries_file else { return Ok(()) };
    let text = tidemill_config::read_text(path).map_err(|error| {
        RequestError::Failed(format!(
            "Could not read the query file: {}. Details: {}",
            path.display(),
            std::error::Error::source(&error).unwrap_or(&error)
        ))
    })?;
    let parsed = executor.commands.session(&Request::default()).parsed(&text);
    let (_, statements) = parsed.map_err(|error| RequestError::statement(error, &text))?;
    if let Some(other) = statements.iter().find(|parsed| !is_allowed(&parsed.statement)) {
        return Err(RequestError::Statement { message: ALLOWED.to_owned(), text: other.text.to_string() });
    }
    if !statements.iter().any(|parsed| is_query(&parsed.statement)) {
        return Err(RequestError::BadRequest(NO_QUERIES.to_owned()));
    }
    let executed = executor.execute(&Request { text, ..Request::default() })?;
    executed.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
    Ok(())
}
