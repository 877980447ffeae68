//! Authorizes a client's query, and starts it on the pull, push or batch path, or as `PRINT`.

use std::sync::Arc;

use tidemill_access::{Operation, Resource};
use tidemill_client::Properties;
use tidemill_sql_core::Dialect;
use tidemill_sql_ksql::analyzer::TransientQuery;
use tidemill_sql_ksql::ast::{SourceKind, Statement};
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::engine::{QueryError, SqlError};
use tidemill_sql_ksql::expressions::AnalysisError;

use tidemill_sql_standard::Description;

use super::analysis::analyze;
use super::batch::BatchQueries;
use super::classifier::{ClassifiedStatement, QueryKind, classify};
use super::lookups::{has_postgres_columns, is_lookup, is_plain_scan, may_run_at_once};
use super::open_queries::OpenQueries;
use super::open_queries::{OpenQuery, QueryOutput, ResponseEnd, RowStream};
use super::print::print_topic;
use super::push::PushQueries;
use crate::server::access::sources;
use crate::server::commands::runner::CommandRunner;
use crate::server::context::ServerContext;
use crate::server::pull::table_rows::PullQueries;
use crate::server::request::{Request, RequestError, SelectStatement};
use crate::session::Session;

/// Executes the queries of `/query`, `/query-stream` and WebSocket requests.
pub(crate) struct QueryExecutor {
    pub(crate) context: Arc<ServerContext>,
    pub(crate) commands: Arc<CommandRunner>,
    pub(crate) open_queries: Arc<OpenQueries>,
    pub(crate) pull: Arc<PullQueries>,
    pub(crate) push: Arc<PushQueries>,
    pub(crate) batch: Arc<BatchQueries>,
}

/// The result of [`QueryExecutor::describe`].
pub(crate) struct QueryDescription {
    pub(crate) types: Description,
    /// Whether it is a push query over a table, which also has tombstones.
    pub(crate) marks_deletes: bool,
}

impl QueryExecutor {
    /// Runs a single-key lookup without blocking. Returns `None` if the request is another kind of query or
    /// cannot be served immediately.
    pub(crate) fn look_up(&self, request: &mut Request) -> Option<Result<QueryOutput, RequestError>> {
        if !may_run_at_once(request) {
            return None;
        }
        let session = self.commands.session(request);
        let (text, statements) = session.parsed(&request.text).ok()?;
        let [parsed] = &statements[..] else { return None };
        let Statement::Query(query) = &parsed.statement else { return None };
        let source = session.catalog().source(&query.from.name)?;
        let is_ksqldb = Dialect::of(session.properties()).is_ksqldb();
        if !is_lookup(query, source) || !(is_ksqldb || has_postgres_columns(query, source, &parsed.text)) {
            return None;
        }
        if let Err(refused) =
            self.context.access.authorize_topics(&request.caller, Operation::Read, sources(query), &session)
        {
            return Some(Err(refused));
        }
        request.must_not_wait = true;
        let select = SelectStatement { query, text: &parsed.text, script: &text };
        let answer = self.answer(select, &session, request);
        request.must_not_wait = false;
        Some(Ok(QueryOutput::Rows(Box::new(answer.ok()?))))
    }

    /// As [`Self::look_up`], for a query that reads a few rows of a view by its key or an index.
    pub(crate) fn seek_at_once(&self, request: &mut Request) -> Option<Result<QueryOutput, RequestError>> {
        if !may_run_at_once(request) {
            return None;
        }
        let session = self.commands.session(request);
        request.must_not_wait = true;
        let output = self.seek(&session, request);
        request.must_not_wait = false;
        output.transpose().filter(|output| !matches!(output, Err(RequestError::Statement { .. })))
    }

    fn seek(&self, session: &Arc<Session>, request: &Request) -> Result<Option<QueryOutput>, RequestError> {
        if !self.context.config.batch_enabled || !self.pull.rules(session.properties()).allows_scans {
            return Ok(None);
        }
        self.batch.seek(session, request)
    }

    /// Starts a query.
    ///
    /// # Errors
    /// [`RequestError`] if the request is not exactly one query, or the query cannot start.
    pub(crate) fn query(&self, request: &Request) -> Result<QueryOutput, RequestError> {
        if let Some(after) = request.after {
            self.commands.wait_for(after)?;
        }
        let cutovers = self.commands.cutovers();
        let answered = self.query_now(request);
        if self.commands.cutovers() == cutovers {
            return answered.map_err(|error| {
                let session = Session::clone(&self.commands.session(request));
                error.with_hint(session.with_client(request.client_token.clone()).view_hint(&request.text))
            });
        }
        // A rebuild cut over meanwhile, so the query may be reading the old table or topic. Start it again.
        drop(answered);
        self.query_now(request)
    }

    /// Finds the columns of a query and the types of its parameters, without starting it.
    ///
    /// # Errors
    /// As [`Self::query`].
    pub(crate) fn describe(&self, request: &Request) -> Result<QueryDescription, RequestError> {
        let session = self.commands.session(request);
        let rules = self.pull.rules(session.properties());
        let ClassifiedStatement { kind, text, script } = classify(request, &session, true, rules)?;
        match kind {
            QueryKind::Batch(statement) => Ok(QueryDescription {
                types: self.batch.describe(statement.query, request)?,
                marks_deletes: false,
            }),
            QueryKind::Ksql(query) => {
                self.context.access.authorize_topics(
                    &request.caller,
                    Operation::Read,
                    sources(&query),
                    &session,
                )?;
                let planned = analyze(&query, session.catalog(), rules).map_err(|error| {
                    RequestError::statement(SqlError::in_text(&error, &script, &text), &text)
                })?;
                let marks_deletes = query.emit.is_some() && planned.is_table();
                Ok(QueryDescription {
                    types: Description { columns: planned.columns, parameters: Vec::new() },
                    marks_deletes,
                })
            }
            QueryKind::Print { .. } | QueryKind::Rejected { .. } => {
                self.query(request)?;
                Err(RequestError::BadRequest("the statement is not a query".to_owned()))
            }
        }
    }

    /// Returns why a query cannot be parsed in the dialect of a request.
    pub(crate) fn syntax_error(&self, request: &Request) -> Option<String> {
        let session = self.commands.session(request);
        match classify(request, &session, true, self.pull.rules(session.properties())).ok()?.kind {
            QueryKind::Rejected { message, .. } => Some(message),
            _ => None,
        }
    }

    fn query_now(&self, request: &Request) -> Result<QueryOutput, RequestError> {
        let session = self.commands.session(request);
        if let Some(output) = self.seek(&session, request)? {
            return Ok(output);
        }
        let rules = self.pull.rules(session.properties());
        let ClassifiedStatement { kind, text, script } =
            classify(request, &session, self.context.config.batch_enabled, rules)?;
        let access = &self.context.access;
        let caller = &request.caller;
        match kind {
            QueryKind::Ksql(query) => {
                if query.emit.is_some()
                    && !is_plain_scan(&query)
                    && !Dialect::of(session.properties()).is_ksqldb()
                {
                    request.tally.note("the expressions of a push query have ksqlDB's types and meaning; for Postgres's, read a materialized view with EMIT CHANGES");
                }
                access.authorize_topics(caller, Operation::Read, sources(&query), &session)?;
                let select = SelectStatement { query: &query, text: &text, script: &script };
                self.answer(select, &session, request).map(|rows| QueryOutput::Rows(Box::new(rows)))
            }
            QueryKind::Batch(statement) => {
                let sources = statement.query.sources.iter().map(String::as_str);
                access.authorize_topics(caller, Operation::Read, sources, &session)?;
                self.batch.start(*statement, &text, session, request)
            }
            QueryKind::Print { print, topic_span } => {
                access.authorize(caller, Operation::Read, Resource::Topic(&print.topic))?;
                let lines = print_topic(&self.context, caller, &print, &text, session.properties());
                lines.map(QueryOutput::Lines).map_err(|error| error.at(topic_span, &script, &text))
            }
            QueryKind::Rejected { sources, message } => {
                access.authorize_topics(
                    caller,
                    Operation::Read,
                    sources.iter().map(String::as_str),
                    &session,
                )?;
                Err(RequestError::Statement { message, text: text.to_string() })
            }
        }
    }

    /// Starts a parsed pull or push query.
    ///
    /// # Errors
    /// [`RequestError`] if the query is invalid or cannot start.
    pub(crate) fn answer(
        &self,
        select: SelectStatement<'_>,
        session: &Session,
        request: &Request,
    ) -> Result<RowStream, RequestError> {
        let SelectStatement { query, text, script } = select;
        let refused =
            |error: &AnalysisError| RequestError::statement(SqlError::in_text(error, script, text), text);
        let properties = session.properties();
        let source = session.catalog().source(&query.from.name).cloned();
        let planned = analyze(query, session.catalog(), self.pull.rules(properties))
            .map_err(|error| refused(&error))?;
        let planned = Arc::new(planned);
        let slot = query.emit.is_some().then(|| self.open_queries.reserve_push_slot()).transpose()?;
        let failed = |error: QueryError| {
            if error.is_denial() {
                RequestError::Forbidden(error.to_string())
            } else {
                refused(&AnalysisError::new(error.to_string()))
            }
        };
        match source {
            Some(source) if query.emit.is_none() && source.kind == SourceKind::Table => {
                self.pull(&planned, &source, properties, request).map_err(failed)
            }
            _ => {
                let answer = self.push.read(&planned, select, properties, request);
                answer.map(|answer| answer.holding(slot)).map_err(failed)
            }
        }
    }

    /// Starts a pull query over a table.
    fn pull(
        &self,
        query: &Arc<TransientQuery>,
        source: &Source,
        properties: &Properties,
        request: &Request,
    ) -> Result<RowStream, QueryError> {
        let rows = self.pull.table_rows(query, source, properties, request);
        // A later query of the request reads a later epoch.
        request.snapshots.lock().clear();
        let rows = rows?;
        let id = format!("query_{}", rand::random::<u64>());
        let open = OpenQuery::of(request);
        let mut answer = self.open_queries.register(id, query.columns.clone(), rows, open);
        answer.limit = query.limit;
        answer.shows_keys = true;
        answer.end = ResponseEnd::LastRow;
        Ok(answer)
    }
}
