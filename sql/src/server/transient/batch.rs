//! Hands queries that exceed ksqlDB's pull queries to the batch engine, which reads streams and tables
//! through pull queries.
//!
//! ```text
//! ORDER BY, WITH, subqueries; JOIN, GROUP BY, HAVING or aggregates without EMIT  ->  batch query, batch errors
//! other standard syntax that ksqlDB's grammar lacks, such as `a::INT`            ->  batch query, both errors
//! anything else, including typos such as `==`                                    ->  ksqlDB query, ksqlDB errors
//! ```

use std::fmt;
use std::sync::Arc;

use tidemill_access::Operation;
use tidemill_client::{Consumer, OffsetSpec, Properties};
use tidemill_sql_ksql::analyzer::{TransientQuery, has_aggregate, has_table_function, transient_query};
use tidemill_sql_ksql::ast::{ExpressionKind, Query, SelectItem, Statement};
use tidemill_sql_ksql::catalog::Catalog;
use tidemill_sql_ksql::engine::{AnswerRow, LoweringError, QueryError, TopicScan};
use tidemill_sql_ksql::parser::substitute;
use tidemill_sql_standard::BatchEngine;
use tidemill_sql_standard::{Dialect, Offsets, ParseError, Ranges, Requester, SourceReader, StandardQuery};
use tokio::sync::mpsc;

use super::open_queries::OpenQueries;
use super::open_queries::{OpenQuery, QueryOutput, ROWS, ResponseEnd};
use crate::server::commands::runner::CommandRunner;
use crate::server::context::ServerContext;
use crate::server::persistent::registry::PersistentQueries;
use crate::server::persistent::topic_offsets::ends;
use crate::server::pull::table_rows::PullQueries;
use crate::server::request::{Request, RequestError};
use crate::session::Session;

/// Returns whether a query without `EMIT` uses a clause or function that pull queries do not support.
pub(super) fn is_beyond_pull(query: &Query) -> bool {
    let is_beyond = |item: &SelectItem| match item {
        SelectItem::Expression { expression, .. } => {
            has_aggregate(expression) || has_table_function(expression)
        }
        _ => false,
    };
    let has_clause = !query.joins.is_empty() || !query.group_by.is_empty() || query.having.is_some();
    query.emit.is_none() && (has_clause || query.select.iter().any(is_beyond))
}

/// Returns whether a query without `EMIT` has an expression over a view. Like the view, it must have standard null logic.
pub(super) fn computes_over_view(query: &Query, catalog: &Catalog) -> bool {
    let is_computed = |item: &SelectItem| matches!(item, SelectItem::Expression { expression, .. } if !matches!(expression.kind, ExpressionKind::Column { .. }));
    let is_view = catalog.source(&query.from.name).is_some_and(|source| source.is_view());
    is_view && query.emit.is_none() && (query.filter.is_some() || query.select.iter().any(is_computed))
}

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
    /// Retries as a batch query a query that failed as a ksqlDB query with the error `refused`.
    ///
    /// # Errors
    /// The original error, the batch engine's error, or both; see the table in the module documentation.
    pub(crate) fn run_as_batch(
        self: &Arc<Self>,
        session: Arc<Session>,
        request: &Request,
        refused: RequestError,
        is_beyond_pull: bool,
    ) -> Result<QueryOutput, RequestError> {
        let text = substitute(&request.text, session.variables());
        let (Ok(text), true) = (text, self.context.config.batch_enabled) else { return Err(refused) };
        let dialect = Dialect::of(&text);
        let answered = match (dialect != Dialect::Ksql).then(|| StandardQuery::read(&text)) {
            None => return Err(refused),
            Some(Err(ParseError::Syntax(_))) if dialect == Dialect::Unknown => return Err(refused),
            Some(Err(error)) => Err(error.to_string()),
            Some(Ok(query)) => {
                let sources = query.sources.iter().map(String::as_str);
                self.context.access.authorize_topics(&request.caller, Operation::Read, sources, &session)?;
                match self.execute(query, session, request) {
                    Err(error) if error.is_denial() => {
                        return Err(RequestError::Forbidden(error.to_string()));
                    }
                    executed => executed.map_err(|error| error.to_string()),
                }
            }
        };
        answered.map_err(|reason| match refused {
            RequestError::Statement { text, .. } if is_beyond_pull || dialect == Dialect::Standard => {
                RequestError::Statement { message: reason, text }
            }
            RequestError::Statement { message, text } => {
                RequestError::Statement { message: format!("{message}\nAs a batch query: {reason}"), text }
            }
            refused => refused,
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
        let requester = Requester {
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
        formatter.debug_struct("Reader").finish_non_exhaustive()
    }
}

impl BatchSourceReader {
    fn planned(&self, query: &str) -> Result<Arc<TransientQuery>, QueryError> {
        let (_, statements) = self.session.parsed(query)?;
        match statements.first().map(|parsed| &parsed.statement) {
            Some(Statement::Query(query)) => {
                transient_query(query, self.session.catalog()).map(Arc::new).map_err(QueryError::from)
            }
            _ => Err(LoweringError::InvalidPlan("a batch query reads its sources with SELECT").into()),
        }
    }
}

impl SourceReader for BatchSourceReader {
    fn table_rows(&self, query: &str) -> Result<mpsc::Receiver<AnswerRow>, QueryError> {
        let planned = self.planned(query)?;
        let request = Request { text: query.to_owned(), ..self.request.clone() };
        let properties = self.queries.commands.properties(&request.properties);
        self.queries.pull.table_rows(&planned, planned.plan.sources()[0], &properties, &request)
    }

    fn stream_rows(&self, query: &str, ranges: Ranges) -> Result<mpsc::Receiver<AnswerRow>, QueryError> {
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
