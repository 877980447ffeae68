//! Builds the query summaries of `SHOW QUERIES` and the query descriptions of `EXPLAIN`.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Value as Json, json};
use tidemill_sql_ksql::analyzer::{TransientQuery, transient_query};
use tidemill_sql_ksql::ast::{Query, Statement};
use tidemill_sql_ksql::engine::{LoweringError, Problems, push_topology, queryable_topology};
use tidemill_sql_ksql::expressions::AnalysisError;
use tidemill_sql_ksql::parser::ParsedStatement;
use tidemill_sql_ksql::plan::explain;

use super::describer::{entity, field, kind_json, warnings};
use super::diagnostics::Diagnostics;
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
    pub(crate) fn query_summary(&self, id: &str, started: &StartedQuery) -> Json {
        let state = self.persistent.query_state(id);
        let sink = &started.query.sink;
        let (sinks, topics) = if started.only_materializes {
            (vec![], vec![])
        } else {
            (vec![&sink.name], vec![&sink.topic.name])
        };
        json!({
            "queryString": started.text, "sinks": sinks, "sinkKafkaTopics": topics, "id": id,
            "statusCount": { state: 1 }, "queryType": "PERSISTENT", "state": state,
        })
    }

    /// Returns the summaries of all persistent queries in start order, followed by the push queries.
    pub(crate) fn query_summaries(&self, session: &Session) -> Vec<Json> {
        let mut queries: Vec<_> = session.started().iter().collect();
        queries.sort_by_key(|(_, started)| started.order);
        let persistent = queries.into_iter().map(|(id, started)| self.query_summary(id, started));
        let open = self.open_queries.all();
        let open = open.iter().filter(|(_, query)| !query.text.is_empty()).map(|(id, query)| {
            json!({
                "queryString": query.text, "sinks": [], "sinkKafkaTopics": [], "id": id,
                "statusCount": { "RUNNING": 1 }, "queryType": "PUSH", "state": "RUNNING",
            })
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
    ) -> Result<Vec<Json>, LoweringError> {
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
    ) -> Result<Json, LoweringError> {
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
        let overridden: BTreeMap<&String, &String> =
            properties.filter(|(name, value)| shared.get(*name) != Some(*value)).collect();
        Ok(json!({
            "id": id, "statementText": started.text,
            "windowType": describe(&query.sink).window.map(|(kind, _)| kind),
            "fields": query.sink.schema.columns.iter().map(field).collect::<Vec<_>>(),
            "sources": query.sources, "sinks": sink.iter().map(|sink| &sink.name).collect::<Vec<_>>(),
            "topology": topology.describe(), "executionPlan": explain(id, &query.plan, sink),
            "overriddenProperties": overridden, "ksqlHostQueryStatus": { address: state },
            "queryType": "PERSISTENT", "queryErrors": errors, "tasksMetadata": [],
            "state": state, "rowCounts": self.persistent.get(id).filter(is_running).and_then(|running| row_counts(&running)),
        }))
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
    ) -> Result<Json, AnalysisError> {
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
        let explained = json!({ "queryDescription": described, "warnings": warnings(consequence) });
        Ok(entity("queryDescription", text, explained))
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
    ) -> Result<Option<Json>, RequestError> {
        let open = self.open_queries.get(id);
        let Some((open, watch)) = open.as_ref().and_then(|open| Some((open, open.watch.as_ref()?))) else {
            return Ok(None);
        };
        let described = describe_transient(&watch.query, session, &open.text)
            .map_err(|error| RequestError::Failed(error.to_string()))?;
        let disclosure = Disclosure::of(&self.context, caller, &watch.query.plan);
        let reasons = warnings(disclosure.warnings(self.diagnostics.diagnose_push(open, watch)?));
        let explained = json!({ "queryDescription": described, "warnings": reasons });
        Ok(Some(entity("queryDescription", text, explained)))
    }
}

fn explain_transient(query: &Query, session: &Session, text: &str) -> Result<Json, AnalysisError> {
    let planned = transient_query(query, session.catalog())?;
    describe_transient(&Arc::new(planned), session, text)
        .map_err(|error| AnalysisError::new(error.to_string()))
}

/// Describes a transient query.
fn describe_transient(
    planned: &Arc<TransientQuery>,
    session: &Session,
    text: &str,
) -> Result<Json, LoweringError> {
    const ID: &str = "transient";
    let (rows, _) = tokio::sync::mpsc::channel(1);
    let topology = push_topology(Problems::of(ID), planned, &session.defaults().for_queries, rows)?;
    let fields = planned.columns.iter();
    let fields = fields.map(|column| json!({ "name": column.name, "schema": kind_json(&column.kind) }));
    let sources = planned.plan.sources();
    Ok(json!({
        "id": "", "statementText": text, "fields": fields.collect::<Vec<_>>(),
        "sources": sources.iter().map(|source| &source.name).collect::<Vec<_>>(), "sinks": [],
        "topology": topology.describe(), "executionPlan": explain(ID, &planned.plan, None),
        "overriddenProperties": {}, "ksqlHostQueryStatus": {}, "queryType": "PUSH",
    }))
}
