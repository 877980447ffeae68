//! Runs a query on the batch engine, and reads its streams and tables through pull queries.

use std::fmt;
use std::sync::Arc;

use tidemill_access::Operation;
use tidemill_client::{Consumer, OffsetSpec, Properties};
use tidemill_sql_core::value::Row;
use tidemill_sql_ksql::analyzer::{SelectedColumn, TransientQuery, transient_query};
use tidemill_sql_ksql::ast::Query;
use tidemill_sql_ksql::engine::{AnswerRow, LoweringError, QueryError, TopicScan};
use tidemill_sql_standard::{
    BatchEngine, BatchResult, Description, Offsets, Ranges, Requester, RowSeek, SeekQuery, SourceReader,
    StandardQuery, row_values,
};
use tidemill_sql_views::{View, plan_program, seek_text};
use tokio::sync::mpsc;

use super::classifier::{BatchStatement, batch_message};
use super::open_queries::OpenQueries;
use super::open_queries::{OpenQuery, QueryOutput, ROWS, ResponseEnd};
use super::scope::MemoryTables;
use crate::server::commands::runner::CommandRunner;
use crate::server::context::ServerContext;
use crate::server::persistent::registry::PersistentQueries;
use crate::server::persistent::topic_offsets::ends;
use crate::server::pull::epochs::SEEK;
use crate::server::pull::table_rows::PullQueries;
use crate::server::request::{Request, RequestError};
use crate::session::Session;

/// With a longer list of constants a view is scanned, because the request to its server must fit the limit of a body.
const MAX_SEEK_BYTES: usize = 1 << 20;

/// Runs the queries that need DataFusion.
pub(crate) struct BatchQueries {
    pub(crate) context: Arc<ServerContext>,
    pub(crate) commands: Arc<CommandRunner>,
    pub(crate) persistent: Arc<PersistentQueries>,
    pub(crate) open_queries: Arc<OpenQueries>,
    pub(crate) pull: Arc<PullQueries>,
    pub(crate) engine: Arc<BatchEngine>,
}

impl BatchQueries {
    /// Starts a query whose sources the caller may read. `text` is the statement, for errors.
    ///
    /// # Errors
    /// [`RequestError`] if the query is invalid, or fails before its first rows.
    pub(super) fn start(
        self: &Arc<Self>,
        statement: BatchStatement,
        text: &str,
        session: Arc<Session>,
        request: &Request,
    ) -> Result<QueryOutput, RequestError> {
        let BatchStatement { query, ksql_error } = statement;
        let refused = |error| refused(&error, ksql_error.as_deref(), text);
        let result = self.execute(query, session, request).map_err(refused)?;
        Ok(self.register(result, request))
    }

    fn register(&self, result: BatchResult, request: &Request) -> QueryOutput {
        let id = format!("query_{}", rand::random::<u64>());
        let mut answer = self.open_queries.register(id, result.columns, result.rows, OpenQuery::of(request));
        answer.end = ResponseEnd::LastRow;
        QueryOutput::Rows(Box::new(answer))
    }

    /// Runs a query that reads a few rows of a view, without planning it. Returns `None` for any other query.
    ///
    /// # Errors
    /// [`RequestError`] if the caller may not read the view, or it cannot be read.
    pub(super) fn seek(
        self: &Arc<Self>,
        session: &Arc<Session>,
        request: &Request,
    ) -> Result<Option<QueryOutput>, RequestError> {
        let has_variables = request.text.contains("${");
        if has_variables || request.scope.needs_schemas || request.is_forwarded() {
            return Ok(None);
        }
        let query = SeekQuery::of(
            &request.text,
            &session.query_settings(),
            &request.scope.parameters,
            session.catalog(),
        );
        let Some(query) = query else { return Ok(None) };
        self.context.access.authorize_topics(
            &request.caller,
            Operation::Read,
            std::iter::once(&*query.source),
            session,
        )?;
        let reader = BatchSourceReader {
            queries: Arc::clone(self),
            session: Arc::clone(session),
            request: scan_request(request),
            tables: MemoryTables::new(),
        };
        let result = query
            .run(&reader, !request.must_not_wait)
            .map_err(|error| refused(&error, None, &request.text))?;
        Ok(result.map(|result| self.register(result, request)))
    }

    fn authorized_session(
        &self,
        query: &StandardQuery,
        request: &Request,
    ) -> Result<Arc<Session>, RequestError> {
        let session = self.commands.session(request);
        let sources = query.sources.iter().map(String::as_str);
        self.context.access.authorize_topics(&request.caller, Operation::Read, sources, &session)?;
        Ok(session)
    }

    /// Finds the types of a query without running it.
    pub(crate) fn describe(
        &self,
        mut query: StandardQuery,
        request: &Request,
    ) -> Result<Description, RequestError> {
        let session = self.authorized_session(&query, request)?;
        let mut catalog = session.catalog().clone();
        request.scope.apply(&mut query, &mut catalog);
        let functions = session.functions().with_system(Arc::clone(&request.scope.functions));
        self.engine
            .describe(query, &catalog, &functions)
            .map_err(|error| refused(&error, None, &request.text))
    }

    /// Runs a query to its end, and returns its columns. It blocks.
    pub(crate) fn for_each_row(
        self: &Arc<Self>,
        query: StandardQuery,
        request: &Request,
        visit: &mut dyn FnMut(Row) -> Result<(), RequestError>,
    ) -> Result<Vec<SelectedColumn>, RequestError> {
        let session = self.authorized_session(&query, request)?;
        let refused = |error: QueryError| refused(&error, None, &request.text);
        let BatchResult { columns, mut rows } = self.execute(query, session, request).map_err(refused)?;
        while let Some(row) = rows.blocking_recv() {
            if request.is_abandoned() {
                return Err(RequestError::Canceled);
            }
            row_values(row, &[]).map_err(refused)?.map_or(Ok(()), &mut *visit)?;
        }
        // A source may have skipped records, or a function may have failed.
        match request.tally.failure() {
            Some(reason) => Err(RequestError::Failed(reason.to_owned())),
            None => Ok(columns),
        }
    }

    fn execute(
        self: &Arc<Self>,
        mut query: StandardQuery,
        session: Arc<Session>,
        request: &Request,
    ) -> Result<BatchResult, QueryError> {
        let mut catalog = session.catalog().clone();
        let tables = request.scope.apply(&mut query, &mut catalog);
        let functions = session.functions().with_system(Arc::clone(&request.scope.functions));
        let tally = Arc::clone(&request.tally);
        let planned_catalog = catalog.clone();
        let requester = Requester {
            functions: functions.clone(),
            plan_program: Box::new(move |plan, budget| {
                plan_program(plan, &planned_catalog, &functions, Arc::clone(&tally), budget)
            }),
            tally: Arc::clone(&request.tally),
            client: request.client_token.clone(),
        };
        let mut request = scan_request(request);
        self.pull.align_views(&query, &mut request)?;
        // Some rows are read after the response has started.
        request.client_token = None;
        let reader: Arc<dyn SourceReader> =
            Arc::new(BatchSourceReader { queries: Arc::clone(self), session, request, tables });
        self.engine.execute(query, &catalog, &reader, requester)
    }
}

/// Returns the request from which the scans of a query are derived. Its variables have been substituted. The rows of other
/// servers are decoded here, so they are never requested as Protobuf.
fn scan_request(request: &Request) -> Request {
    Request { variables: Properties::new(), is_protobuf: false, snapshots: Arc::default(), ..request.clone() }
}

fn refused(error: &QueryError, ksql_error: Option<&str>, text: &str) -> RequestError {
    if error.is_denial() {
        return RequestError::Forbidden(error.to_string());
    }
    RequestError::Statement { message: batch_message(ksql_error, error.to_string()), text: text.to_owned() }
}

/// Reads the sources of one batch query.
struct BatchSourceReader {
    queries: Arc<BatchQueries>,
    session: Arc<Session>,
    request: Request,
    tables: MemoryTables,
}

impl fmt::Debug for BatchSourceReader {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("BatchSourceReader").finish_non_exhaustive()
    }
}

impl BatchSourceReader {
    fn planned(&self, query: &Query) -> Result<Arc<TransientQuery>, QueryError> {
        Ok(Arc::new(transient_query(query, self.session.catalog())?))
    }
}

impl SourceReader for BatchSourceReader {
    fn table_rows(&self, query: &Query, seek: &RowSeek) -> Result<mpsc::Receiver<AnswerRow>, QueryError> {
        if let Some(table) = self.tables.get(&*query.from.name) {
            return Ok(table.scan(query));
        }
        let planned = self.planned(query)?;
        // Other servers receive the query as text, like a client's.
        let mut request = Request { text: format!("{query};"), ..self.request.clone() };
        request.properties.remove(SEEK);
        let runs_in_epochs =
            self.session.serving_query(&query.from.name).is_some_and(|(_, view)| view.runs_in_epochs());
        if runs_in_epochs && (!seek.conditions.is_empty() || seek.first.is_some()) {
            let text = Some(seek_text(seek)).filter(|text| text.len() <= MAX_SEEK_BYTES);
            request.properties.extend(text.map(|text| (SEEK.to_owned(), text)));
        }
        let properties = self.queries.commands.properties(&request.properties);
        self.queries.pull.table_rows(&planned, planned.plan.sources()[0], &properties, &request)
    }

    fn leading_columns(&self, source: &str) -> Vec<Arc<str>> {
        let view = self.session.serving_query(source).and_then(|(_, started)| View::of(&started.query.plan));
        view.map(View::leading_columns).unwrap_or_default()
    }

    fn warn(&self, warning: &str) {
        self.request.tally.note(warning);
    }

    fn stream_rows(&self, query: &Query, ranges: Ranges) -> Result<mpsc::Receiver<AnswerRow>, QueryError> {
        let (sender, rows) = mpsc::channel(ROWS);
        if ranges.is_empty() {
            return Ok(rows);
        }
        let planned = self.planned(query)?;
        let problems = self.queries.persistent.problems_of("batch query", &planned.plan, &self.request);
        let scan = TopicScan::of(&problems, &planned)?;
        let scan = scan.ok_or(LoweringError::InvalidPlan("a batch query scans streams without state"))?;
        let consumer =
            self.queries.context.config.consumer(self.session.properties()).and_then(Consumer::connect);
        let consumer = consumer?;
        consumer.assign(ranges.keys().cloned().collect())?;
        for (partition, range) in &ranges {
            consumer.seek(partition, range.start)?;
        }
        let ends = ranges.into_iter().map(|(partition, range)| (partition, range.end)).collect();
        tokio::spawn(scan.run(consumer, Some(ends), sender));
        Ok(rows)
    }

    fn ends(&self, topic: &str) -> Result<Offsets, QueryError> {
        ends(&self.queries.context.admin, &[topic]).map_err(QueryError::from)
    }

    fn starts(&self, ends: &Offsets, first: OffsetSpec) -> Result<Offsets, QueryError> {
        let wanted = ends.keys().map(|partition| (partition.clone(), first)).collect();
        let found = self.queries.context.admin.list_offsets(&wanted)?;
        let mut starts = Offsets::new();
        for (partition, found) in found {
            if let Some(found) = found? {
                starts.insert(partition, found.offset);
            }
        }
        Ok(starts)
    }
}
