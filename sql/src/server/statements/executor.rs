//! Validates all statements of a request and then executes them. Statements that change the catalog or the
//! queries go through the command log; the others run only on this server.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tidemill_access::AclOperation;
use tidemill_sql_ksql::analyzer::{admit_sources, admit_statement};
use tidemill_sql_ksql::ast::Statement;
use tidemill_sql_ksql::engine::SqlError;
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_ksql::parser::ParsedStatement;

use super::authorization::authorize_step;
use super::connectors::ConnectorStatements;
use super::guarantee::check_transactions;
use super::inference::ColumnInference;
use super::inserts::Inserts;
use super::schemas::{SchemaChanges, subjects_of};
use super::settings;
use super::step::{
    LogStep, StatementStep, check_property, command_id, command_of, deleted_topic, no_op_response,
    plans_views, replacement_consequence,
};
use super::table_logs::QueryLogs;
use super::topics::{NeededTopic, find, needed_topic, partition_counts, partitions};
use crate::responses::{CurrentStatus, Entity, StatementResponse};
use crate::server::access::Caller;
use crate::server::changes::{Defaults, TableChanges};
use crate::server::commands::runner::CommandRunner;
use crate::server::commands::status::status_of;
use crate::server::context::ServerContext;
use crate::server::describe::describer::Describer;
use crate::server::disclosure::Disclosure;
use crate::server::persistent::registry::PersistentQueries;
use crate::server::request::{Request, RequestError};
use crate::session::{ExecutedStatement, Session, StartedQuery};

/// The result of a request.
pub(crate) struct ExecutedRequest {
    /// `SET`, `DEFINE` and `INSERT .. VALUES` have no response.
    pub(crate) responses: Vec<StatementResponse>,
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
    pub(crate) changes: Arc<TableChanges>,
    pub(crate) inference: Arc<ColumnInference>,
}

impl StatementExecutor {
    /// Validates all statements of a request, executes them, and returns ksqlDB's response entities.
    ///
    /// # Errors
    /// [`RequestError`] for the first statement that fails. After a validation error nothing has been
    /// executed; after an execution error the earlier statements remain in effect.
    pub(crate) fn execute(&self, request: &Request) -> Result<ExecutedRequest, RequestError> {
        if let Some(after) = request.after {
            self.commands.wait_for(after)?;
        }
        let mut session = Session::clone(&self.commands.session(request))
            .with_partition_counts(partition_counts(&self.context))
            .with_client(request.client_token.clone());
        let mut properties = self.commands.properties(&request.properties);
        let server_wide = self.commands.current();
        let mut warnings = request.warnings.clone();
        let (text, statements) = self
            .inference
            .parsed(request, &session, server_wide.properties(), &mut warnings)
            .map_err(|error| error.with_hint(session.view_hint(&request.text)))?;
        let mut steps = Vec::with_capacity(statements.len());
        for parsed in statements {
            match &parsed.statement {
                Statement::SetProperty { .. } | Statement::UnsetProperty(_) => {
                    let set = settings::apply(&mut properties, &parsed.statement, server_wide.properties());
                    warnings.extend(set.map_err(|error| error.at(parsed.subject, &text, &parsed.text))?);
                    session = session.with_properties(&properties);
                }
                _ => {
                    for parsed in session.cascade(&parsed).into_iter().chain([parsed]) {
                        if let Statement::RefreshTable(name) = &parsed.statement {
                            let details = self.inference.refreshed(name, &session, &request.caller);
                            session.set_details(
                                details.map_err(|error| error.at(parsed.subject, &text, &parsed.text))?,
                            );
                        }
                        let step = self.step(&parsed, &mut session, &text, &properties);
                        // Canceled planning makes a valid view, or a reader of a replaced one, look invalid.
                        if plans_views(&parsed.statement) && request.is_abandoned() {
                            return Err(RequestError::Canceled);
                        }
                        let step = step.map_err(|error| error.with_hint(session.view_hint(&parsed.text)))?;
                        authorize_step(
                            &self.context.access,
                            &request.caller,
                            &parsed.statement,
                            &step,
                            &session,
                        )?;
                        self.connectors.check_connector(&request.caller, &parsed.statement)?;
                        warnings.extend(session.insert_warning.take().filter(|new| !warnings.contains(new)));
                        steps.push((parsed, step));
                    }
                }
            }
        }
        if self.context.is_headless() && session.rebuilds().next().is_some() {
            let message = "a headless server (ksql.queries.file) does not support rebuilds, which would rerun at each start";
            return Err(RequestError::BadRequest(message.to_owned()));
        }
        self.check_topics(&request.caller, &steps, &text)?;
        if !steps.iter().all(|(parsed, _)| matches!(parsed.statement, Statement::Explain(_))) {
            steps.iter_mut().for_each(|(_, step)| step.ignore_client());
        }
        let mut answers = Vec::new();
        for (parsed, step) in steps {
            let writes = matches!(step, StatementStep::Insert(_) | StatementStep::Log(_));
            answers.extend(self.execute_step(&request.caller, &parsed, step, &text)?);
            request.has_written.fetch_or(writes, Ordering::Relaxed);
        }
        Ok(ExecutedRequest { responses: answers, warnings })
    }

    /// Validates a statement on a copy of the session, and returns its step.
    fn step(
        &self,
        parsed: &ParsedStatement,
        session: &mut Session,
        text: &str,
        properties: &BTreeMap<String, String>,
    ) -> Result<StatementStep, RequestError> {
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
            return Ok(StatementStep::Respond(Box::new(answer)));
        }
        let deleted = topic_to_delete(parsed, session).map_err(placed)?;
        let id = command_id(statement);
        let changes = id.is_some()
            || matches!(
                statement,
                Statement::InsertValues(_)
                    | Statement::DefineVariable { .. }
                    | Statement::UndefineVariable(_)
            );
        if !changes {
            return Ok(StatementStep::Describe(Box::new(session.clone())));
        }
        let dropped = deleted.as_ref().map(|_| subjects_of(statement, session)).unwrap_or_default();
        let consequence = session.consequence(statement);
        let refused = |error| RequestError::statement(error, &parsed.text);
        let before = session.clone();
        let executed = session.execute_parsed(parsed, text).map_err(refused)?;
        let inadmissible = |error| refused(SqlError::in_text(&error, text, &parsed.text));
        admit_statement(statement, session.catalog()).map_err(inadmissible)?;
        if let Statement::CreateSource(create) = statement
            && let Some(table) = session.catalog().source(&create.name)
        {
            // A default has no subquery, so it needs no permissions.
            let request = Request::default();
            let defaults = Defaults::new(&self.changes, table, &table.schema.columns, &request);
            defaults.and_then(|mut defaults| defaults.fill(&mut Vec::new())).map_err(placed)?;
        }
        // A headless server executes its file at every start, and a file of an earlier release must still run.
        if let Some(query) = statement.persistent_query().filter(|_| !self.context.is_headless()) {
            admit_sources(query, session.catalog()).map_err(inadmissible)?;
        }
        // The co-partitioning check skips topics that cannot be described.
        let count =
            |topic: &str| find(&self.context.admin, topic).ok().flatten().map(|found| partitions(&found));
        session.check_partitions(parsed, text, &count).map_err(refused)?;
        match (executed, id) {
            (ExecutedStatement::Inserted(record), _) => Ok(StatementStep::Insert(record)),
            (ExecutedStatement::Done, None) => Ok(StatementStep::Nothing),
            (ExecutedStatement::Done, Some(id)) => {
                let topic = needed_topic(statement, &before, session);
                let command = command_of(parsed, session, properties);
                let replaced = replacement_consequence(statement, session)
                    .map_err(|message| placed(refused(SqlError(message))))?;
                let consequence = replaced.or(session.rebuild_consequence(statement)).or(consequence);
                let notes = consequence.into_iter().chain(session.dialect_warning(statement, &before));
                let notes = notes.chain(session.index_warning(statement, &before));
                let consequence = notes.reduce(|one, other| format!("{one} {other}"));
                let schemas = SchemaChanges::checked(parsed, text, session, dropped)?;
                let new_query = new_query(&before, session);
                if new_query.is_some() {
                    check_transactions(&command.properties, self.context.has_transactions)
                        .map_err(|message| refused(SqlError(message)))?;
                }
                Ok(StatementStep::Log(Box::new(LogStep {
                    id,
                    command,
                    topic,
                    schemas,
                    deleted,
                    new_query,
                    consequence,
                })))
            }
        }
    }

    /// Checks that the command log is readable and that every needed topic exists or can be created, so that
    /// a request does not fail halfway.
    fn check_topics(
        &self,
        caller: &Caller,
        steps: &[(ParsedStatement, StatementStep)],
        text: &str,
    ) -> Result<(), RequestError> {
        // Topics that an earlier statement creates or deletes, whose current state is therefore irrelevant.
        let mut changed: BTreeSet<&str> = BTreeSet::new();
        let mut removed: BTreeSet<&str> = BTreeSet::new();
        for (parsed, step) in steps {
            let StatementStep::Log(step) = step else { continue };
            let LogStep { topic, deleted, new_query, .. } = &**step;
            self.commands.check_commands()?;
            if let Some(topic) = topic.as_ref().filter(|topic| removed.contains(topic.name())) {
                caller.check_acl(AclOperation::Create, topic.name())?;
            }
            if let Some(topic) = topic
                && changed.insert(topic.name())
            {
                let span = topic.span().unwrap_or(parsed.subject);
                // A headless server has created the topic at an earlier start.
                let owns_topic =
                    matches!(&parsed.statement, Statement::CreateSource(create) if create.rules.is_some());
                if owns_topic && !self.context.is_headless() {
                    topic.check_absent(&self.context.admin, &parsed.text)?;
                }
                let checked = topic.check_exists(&self.context.admin, caller, &parsed.text);
                if !checked.map_err(|error| error.at(span, text, &parsed.text))? {
                    caller.check_acl(AclOperation::Create, topic.name())?;
                } else if matches!(parsed.statement, Statement::CreateView(_)) {
                    topic
                        .check_unused(&self.context.admin, &parsed.text)
                        .map_err(|error| error.at(span, text, &parsed.text))?;
                }
            }
            // A headless server repeats its statements at each start, when their queries have long had the rows.
            if let Some(query) = new_query.as_ref().filter(|_| !self.context.is_headless()) {
                let logs = QueryLogs::describe(&self.context.inspector, query)?
                    .without(|topic| removed.contains(topic));
                logs.check_complete().map_err(|error| error.at(parsed.subject, text, &parsed.text))?;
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
        step: StatementStep,
        text: &str,
    ) -> Result<Option<StatementResponse>, RequestError> {
        match step {
            StatementStep::Nothing => Ok(None),
            StatementStep::Respond(answer) => Ok(Some(*answer)),
            StatementStep::Insert(record) => self.inserts.insert(record).map(|()| None),
            StatementStep::Describe(session) => {
                self.describer.describe(caller, parsed, text, &session).map(Some)
            }
            StatementStep::Log(step) => self.log(caller, parsed, *step, text).map(Some),
        }
    }

    /// Prepares the topics and schemas of a command, waits until it has been executed, and returns its `currentStatus` entity.
    fn log(
        &self,
        caller: &Caller,
        parsed: &ParsedStatement,
        step: LogStep,
        text: &str,
    ) -> Result<StatementResponse, RequestError> {
        let LogStep { id, mut command, topic, schemas, deleted, new_query, consequence } = step;
        // A caller who may only read a topic does not choose its schema.
        let may_write = |topic: &NeededTopic| caller.allows_acl(AclOperation::Write, topic.name());
        if topic.as_ref().is_some_and(may_write) {
            schemas.register(parsed, text)?;
        }
        if let Some(topic) = topic {
            topic.create_if_missing(&self.context.admin, caller, &parsed.text)?;
        }
        let mut notes = Vec::new();
        if let Some(query) = &new_query {
            let logs = QueryLogs::describe(&self.context.inspector, query)?;
            command.topic_ids = logs.topic_ids();
            notes = logs.warnings()?;
        }
        command.details.submitter = caller.submitter();
        let offset = self.commands.submit(&id, &command)?;
        tracing::info!(target: "tidemill::authorizer", principal = ?caller.principal(), command = ?id, "submitted a statement");
        if let Some(topic) = deleted {
            for (_, deleted) in self.context.admin.delete_topics(&[&topic])? {
                deleted?;
            }
        }
        let consequence = consequence.or(schemas.delete(self.context.config.registry.as_ref()));
        let command_status =
            status_of(&parsed.statement, &self.commands.session(&Request::default()), offset);
        let failure =
            command_status.query_id.as_deref().and_then(|query| self.failure_warning(caller, query));
        let status = CurrentStatus { command_id: id, command_status, command_sequence_number: Some(offset) };
        let warnings = consequence.into_iter().chain(notes).chain(failure);
        Ok(StatementResponse::new(&parsed.text, Entity::CurrentStatus(status)).with_warnings(warnings))
    }

    /// Returns a warning if a query is in `ERROR`.
    fn failure_warning(&self, caller: &Caller, query: &str) -> Option<String> {
        let running = self.persistent.get(query).filter(|running| running.state() == "ERROR")?;
        let disclosure = Disclosure::of(&self.context, caller, &running.started.query.plan);
        let error = disclosure.query_errors(running.errors()).pop()?;
        Some(format!("The query failed and will be retried: {}", error.error_message))
    }
}

/// Returns the topic that a `DROP` deletes: that of `DELETE TOPIC`, or the one that a table owns.
fn topic_to_delete(parsed: &ParsedStatement, session: &Session) -> Result<Option<String>, RequestError> {
    let Statement::DropSource { name, deletes_topic, .. } = &parsed.statement else { return Ok(None) };
    if !deletes_topic && !session.catalog().source(name).is_some_and(|source| source.is_owned()) {
        return Ok(None);
    }
    deleted_topic(name, session).map_err(|AnalysisError { message, .. }| RequestError::Statement {
        message,
        text: parsed.text.to_string(),
    })
}

/// Returns the query that a statement has started.
fn new_query(before: &Session, after: &Session) -> Option<StartedQuery> {
    let mut queries = after.started().iter();
    queries.find(|(id, _)| !before.started().contains_key(*id)).map(|(_, query)| query.clone())
}
