//! Dispatches `SHOW`, `DESCRIBE`, `EXPLAIN`, `ASSERT` and connector statements, which bypass the command log.

use std::sync::Arc;

use tidemill_sql_ksql::ast::Statement;
use tidemill_sql_ksql::engine::{LoweringError, SqlError};
use tidemill_sql_ksql::expressions::{AnalysisError, unknown_function};
use tidemill_sql_ksql::parser::ParsedStatement;

use super::diagnostics::Diagnostics;
use super::functions;
use super::listings::Listings;
use super::queries::{QueryDescriber, explanation};
use super::sources::SourceDescriber;
use crate::responses::{Entity, StatementResponse};
use crate::server::Caller;
use crate::server::disclosure::Disclosure;
use crate::server::persistent::rebuilds::Rebuilds;
use crate::server::request::RequestError;
use crate::server::statements::assertions::Assertions;
use crate::server::statements::connectors::ConnectorStatements;
use crate::session::{Session, Stage, StartedQuery};

/// Returns the result of `SHOW CREATE`, if the name exists.
fn show_create(name: &str, session: &Session, text: &str) -> Option<StatementResponse> {
    let statement = match session.catalog().plain_view(name) {
        Some(view) => view.statement.to_string(),
        None => session.definition(name)?.statement(),
    };
    let pending = session.newest_query(name).filter(|(_, started)| started.stage() == Some(Stage::Building));
    let pending = pending.map(|(_, started)| format!("{name} is being replaced by: {}", started.text));
    Some(
        StatementResponse::new(text, Entity::ShowCreate { name: name.to_owned(), statement })
            .with_warnings(pending),
    )
}

/// Dispatches the statements that bypass the command log.
pub(crate) struct Describer {
    pub(crate) rebuilds: Arc<Rebuilds>,
    pub(crate) diagnostics: Arc<Diagnostics>,
    pub(crate) query_describer: Arc<QueryDescriber>,
    pub(crate) source_describer: Arc<SourceDescriber>,
    pub(crate) connectors: Arc<ConnectorStatements>,
    pub(crate) listings: Arc<Listings>,
    pub(crate) assertions: Arc<Assertions>,
}

impl Describer {
    /// Executes a statement that bypasses the command log. `all` is the text of the whole request, and
    /// `session` includes the effects of its earlier statements.
    ///
    /// # Errors
    /// [`RequestError`] if the statement is invalid, or a request to Kafka or Connect fails.
    pub(crate) fn describe(
        &self,
        caller: &Caller,
        parsed: &ParsedStatement,
        all: &str,
        session: &Session,
    ) -> Result<StatementResponse, RequestError> {
        let text = &*parsed.text;
        let refused = |error: AnalysisError| {
            RequestError::statement(SqlError::in_text(&error.or_at(parsed.subject), all, text), text)
        };
        let failed = |message: String| refused(AnalysisError::new(message));
        match &parsed.statement {
            Statement::Show { .. } => self.listings.show(caller, parsed, session),
            Statement::Describe { source, is_extended }
                if let Some(view) = session.catalog().plain_view(source) =>
            {
                Ok(StatementResponse::new(text, super::plain_views::describe(view, *is_extended)))
            }
            Statement::Describe { source, is_extended } => {
                let found = session.catalog().source(source);
                let found = found.ok_or_else(|| {
                    let meant = session.catalog().suggestion(source);
                    failed(format!("Could not find STREAM/TABLE '{source}' in the Metastore.{meant}"))
                })?;
                let described = self.source_describer.source_description(found, session, *is_extended)?;
                let notices = self.rebuilds.persistent.notices(source);
                let progress = self.rebuilds.rebuild_progress(session, Some(source));
                let entity = Entity::SourceDescription { source_description: Box::new(described) };
                Ok(StatementResponse::new(text, entity).with_warnings(progress).with_warnings(notices))
            }
            Statement::ShowCreate(name) => show_create(name, session, text).ok_or_else(|| {
                failed(format!("{name} does not exist.{}", session.catalog().suggestion(name)))
            }),
            Statement::DescribeAll { kind, is_extended } => {
                let source_descriptions = self.source_describer.sources(*kind, *is_extended, session)?;
                Ok(StatementResponse::new(text, Entity::SourceDescriptions { source_descriptions }))
            }
            Statement::DescribeFunction(name) => {
                let described = functions::describe(name).ok_or_else(|| failed(unknown_function(name)))?;
                Ok(StatementResponse::new(text, Entity::DescribeFunction(described)))
            }
            Statement::ExplainQuery(id) => {
                if let Some(explained) = self.query_describer.explain_open(caller, id, session, text)? {
                    return Ok(explained);
                }
                let started = session.started().get(id);
                let started = started.ok_or_else(|| {
                    failed(format!(
                        "Query with id:{id} does not exist, use SHOW QUERIES to view the full set of queries."
                    ))
                })?;
                self.explain_persistent(caller, id, started, text).map_err(|error| failed(error.to_string()))
            }
            Statement::Explain(statement) => {
                self.query_describer.explain(caller, statement, session, parsed).map_err(refused)
            }
            Statement::AssertTopic(assert) => self.assertions.assert_topic(assert, text),
            Statement::AssertSchema(assert) => self.assertions.assert_schema(assert, text),
            Statement::CreateConnector { .. }
            | Statement::DropConnector { .. }
            | Statement::DescribeConnector(_) => {
                self.connectors.connector_statement(caller, &parsed.statement, session, text)
            }
            _ => Err(failed("This statement is not supported".to_owned())),
        }
    }

    /// Describes a persistent query with its diagnostics.
    fn explain_persistent(
        &self,
        caller: &Caller,
        id: &str,
        started: &StartedQuery,
        text: &str,
    ) -> Result<StatementResponse, LoweringError> {
        let described = self.query_describer.query_description(caller, id, started)?;
        // A failure to collect diagnostics, for example because a topic was deleted, is itself a diagnostic.
        let reasons = self.diagnostics.diagnose_persistent(id, started);
        let reasons = reasons.unwrap_or_else(|error| vec![error.to_string()]);
        let disclosure = Disclosure::of(&self.query_describer.context, caller, &started.query.plan);
        Ok(explanation(text, described).with_warnings(disclosure.warnings(reasons)))
    }
}
