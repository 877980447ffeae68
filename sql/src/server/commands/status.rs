//! Builds the status of a statement that has been executed.

use std::sync::Arc;

use tidemill_sql_ksql::ast::{SourceKind, Statement};

use crate::responses::CommandStatus;
use crate::session::{Session, StartedQuery};

/// Returns the id of the query that the statement at `offset` started.
fn started(statement: &Statement, session: &Session, offset: i64) -> Option<String> {
    let queries = session.started();
    let ends = format!("_{offset}");
    let is_new = |(id, query): &(&Arc<str>, &StartedQuery)| id.ends_with(&ends) && !query.only_materializes;
    let found = queries.iter().find(is_new).or_else(|| match statement {
        // A query that is replaced in place keeps its id.
        Statement::CreateSourceAs(create) => {
            queries.iter().find(|(_, query)| query.query.sink.name == create.name)
        }
        _ => None,
    });
    found.map(|(id, _)| id.to_string())
}

/// Returns the status of the statement at `offset`, which `session` has already executed.
pub(crate) fn status_of(statement: &Statement, session: &Session, offset: i64) -> CommandStatus {
    let query = started(statement, session, offset);
    let message = match (statement, &query) {
        (
            Statement::CreateSourceAs(_)
            | Statement::CreateView(_)
            | Statement::RefreshView(_)
            | Statement::InsertInto { .. },
            Some(query),
        ) => {
            format!("Created query with ID {query}")
        }
        (Statement::CreateSource(create), _) => {
            format!("{} created", if create.kind == SourceKind::Stream { "Stream" } else { "Table" })
        }
        (Statement::CreateView(create), None) => format!("View {} is unchanged.", create.name),
        (Statement::CreatePlainView(_), _) => "View created".to_owned(),
        (Statement::CreateIndex(_), _) => "Index created".to_owned(),
        (Statement::DropIndex { name, .. }, _) => format!("Index `{name}` was dropped."),
        (Statement::RenamePlainView { name, new_name }, _) => {
            format!("View `{name}` was renamed to `{new_name}`.")
        }
        (Statement::DropPlainView { name, .. }, _) => format!("View `{name}` was dropped."),
        (Statement::RefreshTable(name), _) => format!("Table {name} refreshed."),
        (Statement::DropSource { name, .. }, _) => format!("Source `{name}` was dropped."),
        (Statement::AlterSource { kind, name, .. }, _) => {
            format!("{} {name} altered.", if *kind == SourceKind::Stream { "Stream" } else { "Table" })
        }
        (Statement::AlterSystem { name, value }, _) => {
            format!("System property {name} was set to {value} for statements from now on.")
        }
        (Statement::Terminate(_), _) => "Query terminated.".to_owned(),
        (Statement::Pause(pause), _) => {
            format!("Query {}.", if pause.resumes { "resumed" } else { "paused" })
        }
        (Statement::CreateType { name, kind, .. }, _) => {
            format!("Registered custom type with name '{name}' and SQL type {kind}")
        }
        (Statement::DropType { name, .. }, _) => format!("Dropped type '{name}'"),
        _ => "Statement executed".to_owned(),
    };
    CommandStatus::done(message, query)
}
