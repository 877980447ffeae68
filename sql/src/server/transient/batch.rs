//! Runs a query on the batch engine, and reads its streams and tables through pull queries.

use std::fmt;
use std::sync::Arc;

use tidemill_client::{Consumer, OffsetSpec, Properties};
use tidemill_sql_ksql::analyzer::{TransientQuery, transient_query};
use tidemill_sql_ksql::ast::Query;
use tidemill_sql_ksql::engine::{AnswerRow, LoweringError, QueryError, TopicScan};
use tidemill_sql_standard::{BatchEngine, Offsets, Ranges, Requester, SourceReader, StandardQuery};
use tidemill_sql_views::plan_program;
use tokio::sync::mpsc;

use super::classifier::{BatchStatement, batch_message};
use super::open_queries::OpenQueries;
use super::open_queries::{OpenQuery, QueryOutput, ROWS, ResponseEnd};
use crate::server::commands::runner::CommandRunner;
use crate::server::context::ServerContext;
use crate::server::persistent::registry::PersistentQueries;
use crate::server::persistent::topic_offsets::ends;
use crate::server::pull::table_rows::PullQueries;
use crate::server::request::{Request, RequestError};
use crate::session::Session;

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
        self.execute(query, session, request).map_err(|error| {
            if error.is_denial() {
                return RequestError::Forbidden(error.to_string());
            }
            let message = batch_message(ksql_error.as_deref(), error.to_string());
            RequestError::Statement { message, text: text.to_owned() }
        })
    }

    fn execute(
        self: &Arc<Self>,
        query: StandardQuery,
        session: Arc<Session>,
        request: &Request,
    ) -> Result<QueryOutput, QueryError> {
        let catalog = session.catalog().clone();
        let open = OpenQuery::of(request);
        let tally = Arc::clone(&request.tally);
        let planning_session = Arc::clone(&session);
        let requester = Requester {
            plan_program: Box::new(move |plan, budget| {
                plan_program(
                    plan,
                    planning_session.catalog(),
                    planning_session.functions(),
                    Arc::clone(&tally),
                    budget,
                )
            }),
            functions: session.functions().clone(),
            tally: Arc::clone(&request.tally),
            client: request.client_token.clone(),
        };
        // Variables have already been substituted. Rows of other servers are decoded here, so they are
        // never requested as Protobuf. Some are read after the response has started, so the
        // disconnect token is removed.
        let request = Request {
            variables: Properties::new(),
            is_protobuf: false,
            client_token: None,
            ..request.clone()
        };
        let reader: Arc<dyn SourceReader> =
            Arc::new(BatchSourceReader { queries: Arc::clone(self), session, request });
        let answer = self.engine.execute(query, &catalog, &reader, requester)?;
        let id = format!("query_{}", rand::random::<u64>());
        let mut answer = self.open_queries.register(id, answer.columns, answer.rows, open);
        answer.end = ResponseEnd::LastRow;
        Ok(QueryOutput::Rows(Box::new(answer)))
    }
}

/// Reads the sources of one batch query.
struct BatchSourceReader {
    queries: Arc<BatchQueries>,
    session: Arc<Session>,
    request: Request,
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
    fn table_rows(&self, query: &Query) -> Result<mpsc::Receiver<AnswerRow>, QueryError> {
        let planned = self.planned(query)?;
        // Other servers receive the query as text, like a client's.
        let request = Request { text: format!("{query};"), ..self.request.clone() };
        let properties = self.queries.commands.properties(&request.properties);
        self.queries.pull.table_rows(&planned, planned.plan.sources()[0], &properties, &request)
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
