//! Builds ksqlDB's `sourceDescription` entity for streams and tables.

use std::sync::Arc;

use serde_json::{Value as Json, json};
use tidemill_sql_ksql::ast::SourceKind;
use tidemill_sql_ksql::catalog::Source;

use super::describer::field;
use super::offsets;
use super::queries::QueryDescriber;
use crate::server::context::ServerContext;
use crate::server::persistent::query_config::application_id;
use crate::server::persistent::registry::PersistentQueries;
use crate::server::request::RequestError;
use crate::server::statements::topics::{self, partitions, replicas};
use crate::session::{Session, StartedQuery, describe};

type NamedQuery<'a> = (&'a Arc<str>, &'a StartedQuery);

/// Returns the queries that write to a sink topic and match the predicate.
fn queries(session: &Session, is_meant: impl Fn(&StartedQuery) -> bool) -> Vec<NamedQuery<'_>> {
    session.started().iter().filter(|(_, started)| !started.only_materializes && is_meant(started)).collect()
}

/// Builds the source descriptions of `DESCRIBE` and `SHOW .. EXTENDED`.
pub(crate) struct SourceDescriber {
    pub(crate) context: Arc<ServerContext>,
    pub(crate) persistent: Arc<PersistentQueries>,
    pub(crate) query_describer: Arc<QueryDescriber>,
}

impl SourceDescriber {
    pub(crate) fn sources(
        &self,
        kind: SourceKind,
        is_extended: bool,
        session: &Session,
    ) -> Result<Vec<Json>, RequestError> {
        let found = session.catalog().sources().filter(|source| source.kind == kind);
        found.map(|source| self.source_description(source, session, is_extended)).collect()
    }

    /// Describes a stream or table. The extended form adds this server's metrics for its queries and the
    /// committed offsets of the queries that write it.
    pub(crate) fn source_description(
        &self,
        source: &Source,
        session: &Session,
        is_extended: bool,
    ) -> Result<Json, RequestError> {
        let described = describe(source);
        let readers = queries(session, |started| started.query.sources.contains(&source.name));
        let writers = queries(session, |started| started.query.sink.name == source.name);
        let made_of_it = readers
            .iter()
            .map(|(_, started)| &started.query.sink.name)
            .filter(|sink| session.definition(sink).is_some_and(|definition| definition.is_of_query));
        let topic = topics::find(&self.context.admin, &source.topic.name)?;
        let mut statistics = String::new();
        let mut errors = String::new();
        let mut summaries = Vec::new();
        if is_extended {
            let running = self.persistent.running();
            let counts =
                readers.iter().chain(&writers).filter_map(|(id, _)| Some(running.get(*id)?.counts()));
            let [processed, dropped, failed] =
                counts.fold([0_u64; 3], |all, more| std::array::from_fn(|index| all[index] + more[index]));
            statistics = format!("total-messages: {processed} dropped-messages: {dropped}");
            errors = format!("failed-messages: {failed}");
            for (id, _) in &writers {
                summaries
                    .push(offsets::summary(&self.context.admin, &application_id(&self.context.config, id))?);
            }
        }
        let summary = |(id, started): &NamedQuery<'_>| self.query_describer.query_summary(id, started);
        Ok(json!({
            "name": source.name,
            "windowType": described.window.map(|(kind, _)| kind),
            "readQueries": readers.iter().map(summary).collect::<Vec<_>>(),
            "writeQueries": writers.iter().map(summary).collect::<Vec<_>>(),
            "fields": source.schema.columns.iter().map(field).collect::<Vec<_>>(),
            "type": if described.is_table { "TABLE" } else { "STREAM" },
            "timestamp": source.timestamp.as_ref().map_or("", |timestamp| &*timestamp.name),
            "statistics": statistics, "errorStats": errors, "clusterStatistics": [], "clusterErrorStats": [],
            "extended": is_extended,
            "keyFormat": described.key_format,
            "valueFormat": described.value_format,
            "topic": described.topic,
            "partitions": topic.as_ref().map_or(0, partitions),
            "replication": topic.as_ref().map_or(0, replicas),
            "statement": session.definition(&source.name).map_or("", |definition| &*definition.text),
            "queryOffsetSummaries": summaries, "sourceConstraints": made_of_it.collect::<Vec<_>>(),
        }))
    }
}
