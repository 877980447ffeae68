//! Builds the summaries and descriptions of streams and tables.

use std::sync::Arc;

use tidemill_sql_ksql::ast::SourceKind;
use tidemill_sql_ksql::catalog::Source;

use super::offsets;
use super::queries::QueryDescriber;
use crate::responses::{FieldInfo, SourceDescription, SourceSummary};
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

fn kind_name(source: &Source) -> &'static str {
    if source.kind == SourceKind::Table { "TABLE" } else { "STREAM" }
}

pub(super) fn source_summary(source: &Source) -> SourceSummary {
    let described = describe(source);
    SourceSummary {
        kind: kind_name(source).to_owned(),
        name: described.name,
        topic: described.topic,
        key_format: described.key_format,
        value_format: described.value_format,
        is_windowed: Some(described.window.is_some()),
    }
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
    ) -> Result<Vec<SourceDescription>, RequestError> {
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
    ) -> Result<SourceDescription, RequestError> {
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
        Ok(SourceDescription {
            kind: kind_name(source).to_owned(),
            name: described.name,
            statement: session.definition(&source.name).map_or("", |definition| &*definition.text).to_owned(),
            fields: source.schema.columns.iter().map(FieldInfo::of).collect(),
            window_type: described.window.map(|(kind, _)| kind.to_owned()),
            timestamp: source.timestamp.as_ref().map_or("", |timestamp| &*timestamp.name).to_owned(),
            topic: described.topic,
            partitions: topic.as_ref().map_or(0, partitions),
            replication: topic.as_ref().map_or(0, replicas),
            key_format: described.key_format,
            value_format: described.value_format,
            read_queries: readers.iter().map(summary).collect(),
            write_queries: writers.iter().map(summary).collect(),
            source_constraints: made_of_it.map(ToString::to_string).collect(),
            extended: is_extended,
            statistics,
            error_stats: errors,
            query_offset_summaries: summaries,
            cluster_statistics: Vec::new(),
            cluster_error_stats: Vec::new(),
        })
    }
}
