//! Validates all statements of a request and then executes them. Statements that change the catalog or the
//! queries go through the command log; the others run only on this server.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::{Value as Json, json};
use tidemill_access::{AclOperation, Operation, Resource};

use super::connectors::ConnectorStatements;
use super::guarantee::with_default_guarantee;
use super::inference::ColumnInference;
use super::inserts::Inserts;
use super::schemas::{SchemaChanges, subjects_of};
use super::settings;
use super::topics::{NeededTopic, find, needed_topic, partitions};
use crate::analyzer::admit_statement;
use crate::ast::{CreateSourceAs, SourceKind, Statement};
use crate::engine::{ExecutedStatement, InsertedRecord, Session, SqlError};
use crate::expressions::AnalysisError;
use crate::parser::ParsedStatement;
use crate::schema::quoted;
use crate::server::access::{Caller, sources};
use crate::server::commands::log::Command;
use crate::server::commands::runner::CommandRunner;
use crate::server::commands::status::CommandStatus;
use crate::server::context::ServerContext;
use crate::server::describe::describer::Describer;
use crate::server::describe::describer::{entity, warnings};
use crate::server::keys::full_name;
use crate::server::persistent::registry::PersistentQueries;
use crate::server::request::{Request, RequestError};

/// The action for one statement. Steps run after all statements of the request have been validated.
enum Step {
    /// Registers `schemas`, creates `topic`, writes the command under `id`, and then deletes the topic `deleted`.
    Log {
        id: String,
        command: Box<Command>,
        topic: Option<NeededTopic>,
        schemas: SchemaChanges,
        deleted: Option<String>,
        /// A warning about the effect on existing sources and queries.
        consequence: Option<String>,
    },
    Insert(InsertedRecord),
    /// Runs a statement that bypasses the command log, against this session.
    Describe(Box<Session>),
    /// Returns a prepared response for a statement that has no effect.
    Respond(Json),
    Nothing,
}

fn word(kind: SourceKind) -> &'static str {
    if kind == SourceKind::Stream { "stream" } else { "table" }
}

/// Returns the command id of a statement, or `None` if the statement is not logged.
fn command_id(statement: &Statement) -> Option<String> {
    Some(match statement {
        Statement::CreateSource(create) => format!("{}/{}/create", word(create.kind), create.name),
        Statement::CreateSourceAs(create) => format!("{}/{}/create", word(create.kind), create.name),
        Statement::CreateView(create) => format!("table/{}/create", create.name),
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
fn no_op_response(parsed: &ParsedStatement, session: &Session) -> Option<Json> {
    let is_defined = |name: &str| session.catalog().source(name).is_some();
    let (kind, name) = match &parsed.statement {
        Statement::CreateSource(create) if create.if_not_exists => (create.kind, &create.name),
        Statement::CreateSourceAs(create) if create.if_not_exists => (create.kind, &create.name),
        Statement::CreateView(create) if create.if_not_exists => (SourceKind::Table, &create.name),
        Statement::DropSource { name, if_exists: true, .. } if !is_defined(name) => {
            let message = format!("Source {} does not exist.", quoted(name));
            return Some(json!({
                "@type": "currentStatus", "statementText": parsed.text, "commandId": command_id(&parsed.statement),
                "commandStatus": { "status": "SUCCESS", "message": message, "queryId": null },
                "commandSequenceNumber": null, "warnings": [],
            }));
        }
        _ => return None,
    };
    if !is_defined(name) {
        return None;
    }
    let kind = word(kind);
    let message = format!("Cannot add {kind} {}: A {kind} with the same name already exists.", quoted(name));
    Some(entity("warning_entity", &parsed.text, json!({ "message": message })))
}

/// Rejects an `ALTER SYSTEM` that would have no effect.
fn check_property(statement: &Statement) -> Result<(), RequestError> {
    let Statement::AlterSystem { name, value } = statement else { return Ok(()) };
    let Some(warning) = settings::set(&mut BTreeMap::new(), name, value)?.pop() else { return Ok(()) };
    Err(RequestError::BadRequest(format!(
        "Not recognizable as ksql, streams, consumer, or producer property: '{name}': {warning}"
    )))
}

/// The result of a request.
pub(crate) struct Executed {
    /// ksqlDB's entity for each statement that has one.
    pub(crate) entities: Vec<Json>,
    /// A warning for each property that has no effect.
    pub(crate) warnings: Vec<String>,
}

/// Validates and executes the statements of a request.
pub(crate) struct StatementExecutor {
    pub(crate) context: Arc<ServerContext>,
    pub(crate) commands: Arc<CommandRunner>,
    pub(crate) persistent: Arc<PersistentQueries>,
    pub(crate) connectors: Arc<ConnectorStatements>,
    pub(crate) describer: Arc<Describer>,
    pub(crate) inserts: Arc<Inserts>,
    pub(crate) inference: Arc<ColumnInference>,
}

impl StatementExecutor {
    /// Validates all statements of a request, executes them, and returns ksqlDB's response entities.
    ///
    /// # Errors
    /// [`RequestError`] for the first statement that fails. After a validation error nothing has been
    /// executed; after an execution error the earlier statements remain in effect.
    pub(crate) fn execute(&self, request: &Request) -> Result<Executed, RequestError> {
        if let Some(after) = request.after {
            self.commands.wait_for(after)?;
        }
        let context = Arc::clone(&self.context);
        let count =
            move |topic: &str| find(&context.admin, topic).ok().flatten().map(|found| partitions(&found));
        let mut session =
            Session::clone(&self.commands.session(request)).with_partition_counts(Arc::new(count));
        let mut properties = self.commands.properties(&request.properties);
        let (text, statements) = self
            .inference
            .parsed(&request.text, &session, &request.caller)
            .map_err(|error| error.with_hint(session.view_hint(&request.text)))?;
        let mut warnings = request.warnings.clone();
        let mut steps = Vec::with_capacity(statements.len());
        for parsed in &statements {
            match &parsed.statement {
                Statement::SetProperty { name, value } => {
                    let set = settings::set(&mut properties, name, value);
                    warnings.extend(set.map_err(|error| error.at(parsed.subject, &text, &parsed.text))?);
                }
                Statement::UnsetProperty(name) => {
                    let name = full_name(name);
                    properties.remove(&name);
                    // Restores the server-wide value.
                    properties.extend(self.commands.properties(&BTreeMap::new()).remove_entry(&name));
                }
                _ => {
                    let step = self.step(parsed, &mut session, &text, &properties);
                    let step = step.map_err(|error| error.with_hint(session.view_hint(&parsed.text)))?;
                    self.authorize_step(&request.caller, &parsed.statement, &step, &session)?;
                    self.connectors.check_connector(&request.caller, &parsed.statement)?;
                    steps.push((parsed, step));
                    continue;
                }
            }
            session = session.with_properties(&properties);
        }
        if self.context.is_headless() && session.rebuilds().next().is_some() {
            let message = "a headless server (ksql.queries.file) does not support rebuilds, which would rerun at each start";
            return Err(RequestError::BadRequest(message.to_owned()));
        }
        self.check_topics(&request.caller, &steps, &text)?;
        let mut answers = Vec::new();
        for (parsed, step) in steps {
            answers.extend(self.execute_step(&request.caller, parsed, step, &text)?);
        }
        Ok(Executed { entities: answers, warnings })
    }

    /// Validates a statement on a copy of the session, and returns its step.
    fn step(
        &self,
        parsed: &ParsedStatement,
        session: &mut Session,
        text: &str,
        properties: &BTreeMap<String, String>,
    ) -> Result<Step, RequestError> {
        let statement = &parsed.statement;
        if matches!(statement, Statement::Query(_) | Statement::Print(_)) {
            return Err(RequestError::Endpoint {
                message: "The following statement types should be issued to the websocket endpoint '/query':\n\tPRINT\n\tSELECT".to_owned(),
                text: parsed.text.to_string(),
            });
        }
        let placed = |error: RequestError| error.at(parsed.subject, text, &parsed.text);
        check_property(statement).map_err(placed)?;
        if let Some(answer) = no_op_response(parsed, session) {
            return Ok(Step::Respond(answer));
        }
        let deleted = match statement {
            Statement::DropSource { name, deletes_topic: true, .. } => {
                let refused = |AnalysisError { message, .. }| RequestError::Statement {
                    message,
                    text: parsed.text.to_string(),
                };
                deleted_topic(name, session).map_err(refused).map_err(placed)?
            }
            _ => None,
        };
        let id = command_id(statement);
        let changes = id.is_some()
            || matches!(
                statement,
                Statement::InsertValues(_)
                    | Statement::DefineVariable { .. }
                    | Statement::UndefineVariable(_)
            );
        if !changes {
            return Ok(Step::Describe(Box::new(session.clone())));
        }
        let dropped = deleted.as_ref().map(|_| subjects_of(statement, session)).unwrap_or_default();
        let consequence = session.consequence(statement);
        let refused = |error| RequestError::statement(error, &parsed.text);
        let executed = session.execute_parsed(parsed, text).map_err(refused)?;
        admit_statement(statement, session.catalog())
            .map_err(|error| refused(SqlError::in_text(&error, text, &parsed.text)))?;
        // The co-partitioning check skips topics that cannot be described.
        let count =
            |topic: &str| find(&self.context.admin, topic).ok().flatten().map(|found| partitions(&found));
        session.check_partitions(parsed, text, &count).map_err(refused)?;
        match (executed, id) {
            (ExecutedStatement::Inserted(record), _) => Ok(Step::Insert(record)),
            (ExecutedStatement::Done, None) => Ok(Step::Nothing),
            (ExecutedStatement::Done, Some(id)) => {
                let topic = needed_topic(statement, session);
                let command =
                    Command::new(&parsed.text, with_default_guarantee(statement, session, properties));
                let command = match statement {
                    Statement::CreateView(create) => command.of_view(session.plan_of(&create.name).cloned()),
                    Statement::DropSource { is_view: true, .. } => command.of_view(None),
                    _ => command,
                };
                let consequence = session.rebuild_consequence(statement).or(consequence);
                let schemas = SchemaChanges::checked(parsed, text, session, dropped)?;
                Ok(Step::Log { id, command: Box::new(command), topic, schemas, deleted, consequence })
            }
        }
    }

    /// Authorizes the caller for a statement that `session` has already executed.
    fn authorize_step(
        &self,
        caller: &Caller,
        statement: &Statement,
        step: &Step,
        session: &Session,
    ) -> Result<(), RequestError> {
        match step {
            Step::Log { topic, deleted, .. } => {
                self.context.access.authorize(caller, Operation::Alter, Resource::Server)?;
                if let (Some(topic), Statement::CreateSource(_)) = (topic, statement) {
                    caller.check_acl(AclOperation::Read, topic.name())?;
                }
                if let Some(topic) = deleted {
                    self.context.access.authorize(caller, Operation::Alter, Resource::Topic(topic))?;
                }
            }
            Step::Insert(record) => {
                self.context.access.authorize(caller, Operation::Write, Resource::Topic(&record.topic))?;
            }
            Step::Describe(_) | Step::Respond(_) | Step::Nothing => {}
        }
        match statement {
            Statement::CreateSourceAs(CreateSourceAs { name: target, query, .. })
            | Statement::InsertInto { target, query, .. } => {
                self.context.access.authorize_topics(caller, Operation::Write, [&**target], session)?;
                // A rebuild writes to a new topic, not to the current topic of the stream or table.
                let mut rebuilds = session.rebuilds().map(|(_, started, _)| &started.query.sink);
                if let Some(sink) = rebuilds.find(|sink| sink.name == *target) {
                    caller.check_acl(AclOperation::Create, &sink.topic.name)?;
                    self.context.access.authorize(
                        caller,
                        Operation::Write,
                        Resource::Topic(&sink.topic.name),
                    )?;
                }
                self.context.access.authorize_topics(caller, Operation::Read, sources(query), session)
            }
            Statement::CreateView(create) => {
                let read = session
                    .plan_of(&create.name)
                    .into_iter()
                    .flat_map(|plan| plan.scans())
                    .map(|(name, _)| &**name);
                self.context.access.authorize_topics(caller, Operation::Write, [&*create.name], session)?;
                self.context.access.authorize_topics(caller, Operation::Read, read, session)
            }
            Statement::CreateConnector { name, .. } | Statement::DropConnector { name, .. } => {
                self.context.access.authorize(caller, Operation::Alter, Resource::Connector(name))
            }
            Statement::AssertTopic(assert) => caller.check_acl(AclOperation::Describe, &assert.topic),
            Statement::DescribeConnector(name) => {
                self.context.access.authorize(caller, Operation::Describe, Resource::Connector(name))
            }
            _ => Ok(()),
        }
    }

    /// Checks that the command log is readable and that every needed topic exists or can be created, so that
    /// a request does not fail halfway.
    fn check_topics(
        &self,
        caller: &Caller,
        steps: &[(&ParsedStatement, Step)],
        text: &str,
    ) -> Result<(), RequestError> {
        // Topics that an earlier statement creates or deletes, whose current state is therefore irrelevant.
        let mut changed: BTreeSet<&str> = BTreeSet::new();
        let mut removed: BTreeSet<&str> = BTreeSet::new();
        for (parsed, step) in steps {
            let Step::Log { topic, deleted, .. } = step else { continue };
            self.commands.check_commands()?;
            if let Some(topic) = topic.as_ref().filter(|topic| removed.contains(topic.name())) {
                caller.check_acl(AclOperation::Create, topic.name())?;
            }
            if let Some(topic) = topic
                && changed.insert(topic.name())
            {
                let span = topic.span().unwrap_or(parsed.subject);
                let checked = topic.check_exists(&self.context.admin, &parsed.text);
                if !checked.map_err(|error| error.at(span, text, &parsed.text))? {
                    caller.check_acl(AclOperation::Create, topic.name())?;
                } else if matches!(parsed.statement, Statement::CreateView(_)) {
                    topic
                        .check_unused(&self.context.admin, &parsed.text)
                        .map_err(|error| error.at(span, text, &parsed.text))?;
                }
            }
            changed.extend(deleted.as_deref());
            removed.extend(deleted.as_deref());
        }
        Ok(())
    }

    fn execute_step(
        &self,
        caller: &Caller,
        parsed: &ParsedStatement,
        step: Step,
        text: &str,
    ) -> Result<Option<Json>, RequestError> {
        match step {
            Step::Nothing => Ok(None),
            Step::Respond(answer) => Ok(Some(answer)),
            Step::Insert(record) => self.inserts.insert(record).map(|()| None),
            Step::Describe(session) => self.describer.describe(caller, (parsed, text), &session).map(Some),
            Step::Log { id, command, topic, schemas, deleted, consequence } => {
                // A caller who may only read a topic does not choose its schema.
                let may_write = |topic: &NeededTopic| caller.allows_acl(AclOperation::Write, topic.name());
                if topic.as_ref().is_some_and(may_write) {
                    schemas.register(parsed, text)?;
                }
                if let Some(topic) = topic {
                    topic.create_if_missing(&self.context.admin, &parsed.text)?;
                }
                let offset = self.commands.submit(&id, &command)?;
                tracing::info!(target: "tidemill::authorizer", principal = ?caller.principal(), command = ?id, "submitted a statement");
                if let Some(topic) = deleted {
                    for (_, deleted) in self.context.admin.delete_topics(&[&topic])? {
                        deleted?;
                    }
                }
                let consequence = consequence.or(schemas.delete(self.context.config.registry.as_ref()));
                Ok(Some(self.status(parsed, &id, offset, consequence)))
            }
        }
    }

    /// Builds the `currentStatus` entity of an executed command.
    fn status(&self, parsed: &ParsedStatement, id: &str, offset: i64, consequence: Option<String>) -> Json {
        let status =
            CommandStatus::of(&parsed.statement, &self.commands.session(&Request::default()), offset);
        let status = status.json();
        let error = status["queryId"].as_str().filter(|query| self.persistent.query_state(query) == "ERROR");
        let error = error.and_then(|query| self.persistent.query_errors(query).pop()).map(|error| {
            format!(
                "The query failed and will be retried: {}",
                error["errorMessage"].as_str().unwrap_or_default()
            )
        });
        json!({
            "@type": "currentStatus",
            "statementText": parsed.text,
            "commandId": id,
            "commandStatus": status,
            "commandSequenceNumber": offset,
            "warnings": warnings(consequence.into_iter().chain(error)),
        })
    }
}

/// Returns the topic that `DROP .. DELETE TOPIC` deletes.
///
/// # Errors
/// ksqlDB's error if the source is read-only or another source uses the topic.
fn deleted_topic(name: &str, session: &Session) -> Result<Option<String>, AnalysisError> {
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
