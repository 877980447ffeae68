//! Builds the query summaries of `SHOW QUERIES` and the query descriptions of `EXPLAIN`.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value as Json;
use tidemill_sql_ksql::analyzer::{TransientQuery, transient_query};
use tidemill_sql_ksql::ast::{Query, Statement};
use tidemill_sql_ksql::engine::{LoweringError, Problems, push_topology, queryable_topology};
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_ksql::parser::ParsedStatement;
use tidemill_sql_ksql::plan::explain;

use super::diagnostics::Diagnostics;
use crate::responses::{
    Entity, FieldInfo, PersistentQueryDetails, QueryDescription, QuerySummary, StatementResponse,
};
use crate::server::Caller;
use crate::server::context::ServerContext;
use crate::server::disclosure::Disclosure;
use crate::server::persistent::metrics::row_counts;
use crate::server::persistent::registry::PersistentQueries;
use crate::server::persistent::running_query::RunningQuery;
use crate::server::request::RequestError;
use crate::server::transient::open_queries::OpenQueries;
use crate::session::{Session, StartedQuery, describe};

/// Describes persistent and push queries.
pub(crate) struct QueryDescriber {
    pub(crate) context: Arc<ServerContext>,
    pub(crate) persistent: Arc<PersistentQueries>,
    pub(crate) open_queries: Arc<OpenQueries>,
    pub(crate) diagnostics: Arc<Diagnostics>,
}

impl QueryDescriber {
    /// Returns the summary of a persistent query.
    pub(crate) fn query_summary(&self, id: &str, started: &StartedQuery) -> QuerySummary {
        let state = self.persistent.query_state(id);
        let sink = (!started.only_materializes).then_some(&started.query.sink);
        QuerySummary {
            id: id.to_owned(),
            query_string: started.text.to_string(),
            query_type: "PERSISTENT".to_owned(),
            state: state.to_owned(),
            status_count: BTreeMap::from([(state.to_owned(), 1)]),
            sinks: sink.iter().map(|sink| sink.name.to_string()).collect(),
            sink_kafka_topics: sink.iter().map(|sink| sink.topic.name.to_string()).collect(),
        }
    }

    /// Returns the summaries of all persistent queries in start order, followed by the push queries.
    pub(crate) fn query_summaries(&self, session: &Session) -> Vec<QuerySummary> {
        let mut queries: Vec<_> = session.started().iter().collect();
        queries.sort_by_key(|(_, started)| started.order);
        let persistent = queries.into_iter().map(|(id, started)| self.query_summary(id, started));
        let open = self.open_queries.all();
        let open = open.iter().filter(|(_, query)| !query.text.is_empty()).map(|(id, query)| QuerySummary {
            id: id.to_string(),
            query_string: query.text.clone(),
            query_type: "PUSH".to_owned(),
            state: "RUNNING".to_owned(),
            status_count: BTreeMap::from([("RUNNING".to_owned(), 1)]),
            sinks: Vec::new(),
            sink_kafka_topics: Vec::new(),
        });
        persistent.chain(open).collect()
    }

    /// Describes all persistent queries.
    ///
    /// # Errors
    /// [`LoweringError`], which is not expected because each query has been planned before.
    pub(crate) fn query_descriptions(
        &self,
        caller: &Caller,
        session: &Session,
    ) -> Result<Vec<QueryDescription>, LoweringError> {
        session.started().iter().map(|(id, started)| self.query_description(caller, id, started)).collect()
    }

    /// Describes a query with its plan and its topology.
    ///
    /// # Errors
    /// [`LoweringError`] for a plan that the analyzer should have rejected.
    pub(crate) fn query_description(
        &self,
        caller: &Caller,
        id: &str,
        started: &StartedQuery,
    ) -> Result<QueryDescription, LoweringError> {
        let query = &started.query;
        let (topology, _) = queryable_topology(Problems::of(id), query, started.only_materializes, None)?;
        let sink = (!started.only_materializes).then_some(&query.sink);
        let state = self.persistent.query_state(id);
        let address = self.context.advertised_address();
        let shared = self.context.config.shared();
        let is_running = |running: &Arc<RunningQuery>| Arc::ptr_eq(&running.started.query, query);
        let errors =
            Disclosure::of(&self.context, caller, &query.plan).query_errors(self.persistent.query_errors(id));
        let properties = started.properties.iter();
        let overridden = properties.filter(|(name, value)| shared.get(*name) != Some(*value));
        let details = PersistentQueryDetails {
            state: state.to_owned(),
            window_type: describe(&query.sink).window.map(|(kind, _)| kind.to_owned()),
            query_errors: errors,
            row_counts: self.persistent.get(id).filter(is_running).and_then(|running| row_counts(&running)),
            tasks_metadata: Vec::new(),
        };
        Ok(QueryDescription {
            id: id.to_owned(),
            statement_text: started.text.to_string(),
            query_type: "PERSISTENT".to_owned(),
            fields: query.sink.schema.columns.iter().map(FieldInfo::of).collect(),
            sources: query.sources.iter().map(ToString::to_string).collect(),
            sinks: sink.iter().map(|sink| sink.name.to_string()).collect(),
            execution_plan: explain(id, &query.plan, sink),
            topology: topology.describe(),
            overridden_properties: overridden
                .map(|(name, value)| (name.clone(), Json::from(value.as_str())))
                .collect(),
            ksql_host_query_status: BTreeMap::from([(address.to_owned(), state.to_owned())]),
            persistent: Some(details),
        })
    }

    /// Describes the query of a statement without executing it, with a warning about what it would replace.
    ///
    /// # Errors
    /// [`AnalysisError`] if the statement is invalid or starts no query.
    pub(crate) fn explain(
        &self,
        caller: &Caller,
        statement: &Statement,
        session: &Session,
        parsed: &ParsedStatement,
    ) -> Result<StatementResponse, AnalysisError> {
        let text = &*parsed.text;
        let (described, consequence) = match statement {
            Statement::Query(query) => {
                let explained = explain_transient(query, session, text);
                (explained.map_err(|error| error.or_at(query.from.span))?, None)
            }
            Statement::CreateSourceAs(_) | Statement::CreateView(_) | Statement::InsertInto { .. } => {
                let mut changed = session.clone();
                changed.statement(&ParsedStatement { statement: statement.clone(), ..parsed.clone() })?;
                let is_new = |(id, started): &(&Arc<str>, &StartedQuery)| {
                    let before = session.started().get(*id);
                    before.is_none_or(|before| !Arc::ptr_eq(&before.query, &started.query))
                };
                let started = changed.started().iter().find(is_new);
                let (id, started) = started.ok_or_else(|| {
                    AnalysisError::new("the statement changes nothing: its query is already running")
                })?;
                let consequence =
                    changed.rebuild_consequence(statement).or_else(|| session.consequence(statement));
                (
                    self.query_description(caller, id, started)
                        .map_err(|error| AnalysisError::new(error.to_string()))?,
                    consequence,
                )
            }
            _ => return Err(AnalysisError::new("The provided statement does not run a ksql query")),
        };
        Ok(explanation(text, described).with_warnings(consequence))
    }

    /// Describes a running push query with its diagnostics, or returns `None` if no push query has this id.
    ///
    /// # Errors
    /// [`RequestError`] if a Kafka request fails.
    pub(crate) fn explain_open(
        &self,
        caller: &Caller,
        id: &str,
        session: &Session,
        text: &str,
    ) -> Result<Option<StatementResponse>, RequestError> {
        let open = self.open_queries.get(id);
        let Some((open, watch)) = open.as_ref().and_then(|open| Some((open, open.watch.as_ref()?))) else {
            return Ok(None);
        };
        let described = describe_transient(&watch.query, session, &open.text)
            .map_err(|error| RequestError::Failed(error.to_string()))?;
        let disclosure = Disclosure::of(&self.context, caller, &watch.query.plan);
        let reasons = disclosure.warnings(self.diagnostics.diagnose_push(open, watch)?);
        Ok(Some(explanation(text, described).with_warnings(reasons)))
    }
}

/// Returns the response to `EXPLAIN`.
pub(super) fn explanation(text: &str, description: QueryDescription) -> StatementResponse {
    StatementResponse::new(text, Entity::QueryDescription { query_description: Box::new(description) })
}

fn explain_transient(
    query: &Query,
    session: &Session,
    text: &str,
) -> Result<QueryDescription, AnalysisError> {
    let planned = transient_query(query, session.catalog())?;
    describe_transient(&Arc::new(planned), session, text)
        .map_err(|error| AnalysisError::new(error.to_string()))
}

/// Describes a transient query.
fn describe_transient(
    planned: &Arc<TransientQuery>,
    session: &Session,
    text: &str,
) -> Result<QueryDescription, LoweringError> {
    const ID: &str = "transient";
    let (rows, _) = tokio::sync::mpsc::channel(1);
    let topology = push_topology(Problems::of(ID), planned, &session.defaults().for_queries, rows)?;
    Ok(QueryDescription {
        statement_text: text.to_owned(),
        query_type: "PUSH".to_owned(),
        fields: planned.columns.iter().map(|column| FieldInfo::value(&column.name, &column.kind)).collect(),
        sources: planned.plan.sources().iter().map(|source| source.name.to_string()).collect(),
        execution_plan: explain(ID, &planned.plan, None),
        topology: topology.describe(),
        ..QueryDescription::default()
    })
}
