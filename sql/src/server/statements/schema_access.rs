//! Authorizes the schemas that a statement names. The server calls the registry with its own credentials, so the
//! registry does not check the caller.
//!
//! A caller may use a subject with `DescribeConfigs` on it, as at the registry, or with `Read` or `Write` on the topic that the subject
//! belongs to. It may use a schema id if it may use one of the id's subjects.

use tidemill_registry_client::found;
use tidemill_sql_ksql::ast::{CreateSource, CreateSourceAs, CreateView, Statement};
use tidemill_sql_ksql::parser::ParsedStatement;

use crate::server::access::Caller;
use crate::server::context::ServerContext;
use crate::server::request::RequestError;
use crate::session::property_text;

/// Checks the subjects and schema ids of a statement, before anything reads their schemas.
///
/// # Errors
/// [`RequestError::Forbidden`], or a statement error if the registry fails.
pub(super) fn authorize_schemas(
    context: &ServerContext,
    caller: &Caller,
    parsed: &ParsedStatement,
) -> Result<(), RequestError> {
    let Some(registry) = context.config.registry.as_ref().filter(|_| caller.submitter().is_some()) else {
        return Ok(());
    };
    let denied = |resource: String| {
        RequestError::Forbidden(format!(
            "{} may not read {resource}; it needs Read or Write on the subject's topic, or DescribeConfigs on the group \
             schema-registry/<subject>",
            caller.principal()
        ))
    };
    if let Statement::AssertSchema(assert) = &parsed.statement
        && let Some(subject) = &assert.subject
    {
        // With a subject, the result says nothing about the ids of other subjects.
        return if caller.may_read_subject(subject) {
            Ok(())
        } else {
            Err(denied(format!("subject {subject}")))
        };
    }
    for id in schema_ids(&parsed.statement) {
        let subjects = found(registry.subjects_of(id)).map_err(|error| RequestError::Statement {
            message: format!("Cannot check the permissions for schema {id}: {error}"),
            text: parsed.text.to_string(),
        })?;
        // An unknown id is denied too, so that the response does not tell which ids exist.
        if !subjects.iter().flatten().any(|subject| caller.may_read_subject(subject)) {
            return Err(denied(format!("schema {id}, or it does not exist")));
        }
    }
    Ok(())
}

fn schema_ids(statement: &Statement) -> Vec<i32> {
    match statement {
        Statement::CreateSource(CreateSource { properties, .. })
        | Statement::CreateSourceAs(CreateSourceAs { properties, .. })
        | Statement::CreateView(CreateView { properties, .. }) => properties
            .iter()
            .filter(|(name, _)| ["KEY_SCHEMA_ID", "VALUE_SCHEMA_ID"].contains(&name.to_uppercase().as_str()))
            .filter_map(|(_, value)| property_text(value).trim().parse().ok())
            .collect(),
        Statement::Explain(explained) => schema_ids(explained),
        Statement::AssertSchema(assert) => assert.id.into_iter().collect(),
        _ => Vec::new(),
    }
}
