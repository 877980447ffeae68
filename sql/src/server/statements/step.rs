//! The action that a validated statement takes.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_client::Properties;
use tidemill_sql_core::schema::quoted;
use tidemill_sql_ksql::ast::CreateSource;
use tidemill_sql_ksql::ast::CreateView;
use tidemill_sql_ksql::ast::{SourceKind, Statement};
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::engine::InsertedRecord;
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_ksql::parser::ParsedStatement;
use tidemill_sql_views::plan::ViewPlan;

use super::guarantee::with_default_guarantee;
use super::schemas::SchemaChanges;
use super::settings;
use super::topics::NeededTopic;
use crate::responses::{CommandStatus, CurrentStatus, Entity, StatementResponse, Warning};
use crate::server::commands::log::Command;
use crate::server::request::RequestError;
use crate::session::{Session, StartedQuery};

/// The action for one statement. Steps run after all statements of the request have been validated.
pub(super) enum StatementStep {
    Log(Box<LogStep>),
    Insert(InsertedRecord),
    /// Runs a statement that bypasses the command log, against this session.
    Describe(Box<Session>),
    /// Returns a prepared response for a statement that has no effect.
    Respond(Box<StatementResponse>),
    Nothing,
}

impl StatementStep {
    /// Makes the step complete even if the client leaves, so that a script does not end halfway.
    pub(super) fn ignore_client(&mut self) {
        if let Self::Describe(session) = self {
            **session = Session::clone(session).with_client(None);
        }
    }
}

/// Registers `schemas`, creates `topic`, writes the command under `id`, and then deletes the topic `deleted`.
pub(super) struct LogStep {
    pub(super) id: String,
    pub(super) command: Command,
    pub(super) topic: Option<NeededTopic>,
    pub(super) schemas: SchemaChanges,
    pub(super) deleted: Option<String>,
    /// The query that the statement adds.
    pub(super) new_query: Option<StartedQuery>,
    /// A warning about the effect on existing sources and queries.
    pub(super) consequence: Option<String>,
}

fn word(kind: SourceKind) -> &'static str {
    if kind == SourceKind::Stream { "stream" } else { "table" }
}

/// Returns whether the validation of a statement plans a view.
pub(super) fn plans_views(statement: &Statement) -> bool {
    matches!(statement, Statement::CreateView(_) | Statement::RefreshView(_) | Statement::RefreshTable(_))
}

/// Returns the command id of a statement, or `None` if the statement is not logged.
pub(super) fn command_id(statement: &Statement) -> Option<String> {
    Some(match statement {
        Statement::CreateSource(create) => format!("{}/{}/create", word(create.kind), create.name),
        Statement::CreateSourceAs(create) => format!("{}/{}/create", word(create.kind), create.name),
        Statement::CreateView(create) => format!("table/{}/create", create.name),
        Statement::CreatePlainView(create) => format!("view/{}/create", create.name),
        Statement::CreateIndex(create) => {
            format!("index/{}/create", create.name.as_ref().unwrap_or(&create.view))
        }
        Statement::DropIndex { name, .. } => format!("index/{name}/drop"),
        Statement::RenamePlainView { name, .. } => format!("view/{name}/alter"),
        Statement::DropPlainView { name, .. } => format!("view/{name}/drop"),
        Statement::RefreshView(name) | Statement::RefreshTable(name) => format!("table/{name}/refresh"),
        Statement::InsertInto { target, .. } => format!("stream/{target}/create"),
        Statement::DropSource { kind, name, .. } => format!("{}/{name}/drop", word(*kind)),
        Statement::AlterSource { kind, name, .. } => format!("{}/{name}/alter", word(*kind)),
        Statement::AlterSystem { name, .. } => format!("system/{name}/alter"),
        Statement::Terminate(id) => format!("terminate/{}/execute", id.as_deref().unwrap_or("ALL")),
        Statement::Pause(pause) => {
            let action = if pause.resumes { "resume" } else { "pause" };
            format!("{action}/{}/execute", pause.query.as_deref().unwrap_or("ALL"))
        }
        Statement::CreateType { name, .. } => format!("type/{name}/create"),
        Statement::DropType { name, .. } => format!("type/{name}/drop"),
        _ => return None,
    })
}

/// Returns the response to a statement that `IF EXISTS` or `IF NOT EXISTS` turns into a no-op.
pub(super) fn no_op_response(parsed: &ParsedStatement, session: &Session) -> Option<StatementResponse> {
    let is_defined =
        |name: &str| session.catalog().source(name).is_some() || session.catalog().plain_view(name).is_some();
    let (kind, name) = match &parsed.statement {
        Statement::CreateSource(create) if create.if_not_exists => (word(create.kind), &create.name),
        Statement::CreateSourceAs(create) if create.if_not_exists => (word(create.kind), &create.name),
        Statement::CreateView(create) if create.if_not_exists => ("table", &create.name),
        Statement::CreatePlainView(create) if create.if_not_exists => ("view", &create.name),
        Statement::DropSource { name, if_exists: true, .. }
        | Statement::DropPlainView { name, if_exists: true, .. }
            if !is_defined(name) =>
        {
            let message = format!("Source {} does not exist.", quoted(name));
            let status = CurrentStatus {
                command_id: command_id(&parsed.statement)?,
                command_status: CommandStatus::done(message, None),
                command_sequence_number: None,
            };
            return Some(StatementResponse::new(&parsed.text, Entity::CurrentStatus(status)));
        }
        _ => return None,
    };
    if !is_defined(name) {
        return None;
    }
    let message = format!("Cannot add {kind} {}: A {kind} with the same name already exists.", quoted(name));
    Some(StatementResponse::new(&parsed.text, Entity::Warning(Warning { message })))
}

/// Rejects an `ALTER SYSTEM` that would have no effect.
pub(super) fn check_property(statement: &Statement) -> Result<(), RequestError> {
    let Statement::AlterSystem { name, value } = statement else { return Ok(()) };
    let Some(warning) = settings::set(&mut BTreeMap::new(), name, value)?.pop() else { return Ok(()) };
    Err(RequestError::BadRequest(format!(
        "Not recognizable as ksql, streams, consumer, or producer property: '{name}': {warning}"
    )))
}

/// Returns the topic that `DROP .. DELETE TOPIC` deletes.
///
/// # Errors
/// ksqlDB's error if the source is read-only or another source uses the topic.
pub(super) fn deleted_topic(name: &str, session: &Session) -> Result<Option<String>, AnalysisError> {
    let Some(source) = session.catalog().source(name) else { return Ok(None) };
    if source.is_read_only && !source.is_view() {
        return Err(AnalysisError::new(format!("Cannot delete topic for read-only source: {name}")));
    }
    let topic = &source.topic.name;
    let others = session.catalog().sources().filter(|other| other.name != source.name);
    let others: Vec<&str> =
        others.filter(|other| other.topic.name == *topic).map(|other| &*other.name).collect();
    if others.is_empty() {
        return Ok(Some(topic.to_string()));
    }
    let others = others.join(", ");
    Err(AnalysisError::new(format!(
        "Refusing to delete topic. Found other data sources ({others}) using topic {topic}"
    )))
}

/// Returns the command for a statement that `session` has executed.
pub(crate) fn command_of(parsed: &ParsedStatement, session: &Session, properties: &Properties) -> Command {
    let statement = &parsed.statement;
    let mut command = Command::new(&parsed.text, with_default_guarantee(statement, session, properties));
    let is_keyless = |name: &str| session.catalog().source(name).is_some_and(|table| table.is_keyless());
    let command = match statement {
        Statement::CreateView(create) if !create.or_replace => {
            command.of_view(session.plan_of(&create.name).cloned())
        }
        Statement::CreateView(CreateView { name, .. }) | Statement::RefreshView(name) => {
            command.of_view(session.plan_of(name).cloned()).with_replacement_version()
        }
        Statement::RefreshTable(name) => {
            command.details.definition =
                session.definition(name).map(|definition| definition.text.to_string());
            command.details.origin =
                session.catalog().source(name).map(|table| table.origin).unwrap_or_default();
            command.with_replacement_version()
        }
        Statement::CreateSource(create) => {
            command.details.origin = create.origin;
            if is_keyless(&create.name) { command.with_replacement_version() } else { command }
        }
        Statement::CreatePlainView(create) => {
            command.details.plain_view = session.catalog().plain_view(&create.name).cloned();
            command.with_dialect_version()
        }
        Statement::RenamePlainView { .. } | Statement::DropPlainView { .. } => command.with_dialect_version(),
        Statement::CreateIndex(_) | Statement::DropIndex { .. } => command.with_epoch_version(),
        Statement::DropSource { cascades: true, .. } => command.with_replacement_version(),
        Statement::DropSource { is_view: true, .. } => command.of_view(None),
        _ => command,
    };
    let is_exact = |source: &Arc<Source>| {
        source.has_exact_types() || source.is_owned() || !source.origin.dialect.is_ksqldb()
    };
    let plan_version = command.plan.as_ref().map(|plan| plan.version);
    match statement {
        Statement::CreateSource(CreateSource { name, .. })
        | Statement::AlterSource { name, .. }
        | Statement::RefreshTable(name)
            if session.future_catalog().source(name).is_some_and(is_exact) =>
        {
            command.with_dialect_version()
        }
        _ if plan_version == Some(ViewPlan::PARTITIONED_VERSION) => command.with_dialect_version(),
        _ if plan_version == Some(ViewPlan::EPOCH_VERSION) => command.with_epoch_version(),
        _ if plan_version == Some(ViewPlan::VERSION) => command.with_latest_version(),
        _ => command,
    }
}

/// Returns the note about a view or table that `session` has replaced.
///
/// # Errors
/// The readers that could not follow the new definition of a view. Those of a table only get a warning, because the
/// database has changed already.
pub(super) fn replacement_consequence(
    statement: &Statement,
    session: &Session,
) -> Result<Option<String>, String> {
    let (Statement::CreateView(CreateView { name, or_replace: true, .. })
    | Statement::RefreshView(name)
    | Statement::RefreshTable(name)) = statement
    else {
        return Ok(None);
    };
    let stranded = session.stranded_readers(name).join("; ");
    if matches!(statement, Statement::RefreshTable(_)) {
        return Ok(
            (!stranded.is_empty()).then(|| format!("Replace or drop these readers of {name}: {stranded}"))
        );
    }
    if !stranded.is_empty() {
        return Err(format!("Cannot replace {name}: {stranded}. Replace or drop that reader first."));
    }
    Ok(session.replacement_of(name).map(|(_, replacement)| {
        let topic = &replacement.view.topic.name;
        let exception = match replacement.has_new_key {
            true => format!(" The key changes, so if {topic} has several partitions, it is created again and its consumers must start over."),
            false => String::new(),
        };
        format!(
            "{name} keeps its old definition until the new query has caught up; SHOW MATERIALIZED VIEWS shows the progress. \
             Topic {topic} then receives the difference.{exception}"
        )
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_is_not_deleted_while_others_read_it() {
        let mut session = Session::new(&BTreeMap::new());
        session
            .execute(
                "CREATE STREAM a (v INT) WITH (kafka_topic='t', value_format='JSON');
                 CREATE STREAM b (v INT) WITH (kafka_topic='t', value_format='JSON');
                 CREATE SOURCE STREAM c (v INT) WITH (kafka_topic='u', value_format='JSON');",
            )
            .unwrap();
        let refused = |name: &str| deleted_topic(name, &session).unwrap_err().message;
        assert!(refused("A").ends_with("Found other data sources (B) using topic t"), "{}", refused("A"));
        assert_eq!(refused("C"), "Cannot delete topic for read-only source: C");
        session.execute("DROP STREAM b;").unwrap();
        assert_eq!(deleted_topic("A", &session), Ok(Some("t".to_owned())));
    }
}
