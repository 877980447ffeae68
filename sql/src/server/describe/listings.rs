//! Executes `SHOW` and `LIST` for streams, tables, topics, queries, functions, properties, types and
//! variables.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Map, Value as Json, json};
use tidemill_sql_ksql::ast::{Shown, SourceKind, Statement};
use tidemill_sql_ksql::catalog::Source;
use tidemill_sql_ksql::parser::ParsedStatement;

use super::describer::{entity, kind_json, warnings};
use super::queries::QueryDescriber;
use super::sources::SourceDescriber;
use super::{functions, offsets};
use crate::server::Caller;
use crate::server::context::ServerContext;
use crate::server::keys::{is_per_query, is_secret};
use crate::server::persistent::rebuilds::Rebuilds;
use crate::server::request::RequestError;
use crate::server::statements::connectors::ConnectorStatements;
use crate::server::statements::topics::replicas;
use crate::session::{Session, describe};

/// Connect's internal topics. Like names that start with an underscore, only `SHOW ALL TOPICS` lists them.
const HIDDEN: [&str; 4] = ["connect-configs", "connect-offsets", "connect-status", "connect-statuses"];
/// The properties that ksqlDB lists with the level `QUERY`.
const OF_QUERIES: [&str; 7] = [
    "ksql.cast.strings.preserve.nulls",
    "ksql.nested.error.set.null",
    "ksql.query.error.max.queue.size",
    "ksql.query.retry.backoff.initial.ms",
    "ksql.query.retry.backoff.max.ms",
    "ksql.timestamp.throw.on.invalid",
    "ksql.fail.on.deserialization.error",
];

/// Executes `SHOW` and `LIST`.
pub(crate) struct Listings {
    pub(crate) context: Arc<ServerContext>,
    pub(crate) rebuilds: Arc<Rebuilds>,
    pub(crate) query_describer: Arc<QueryDescriber>,
    pub(crate) source_describer: Arc<SourceDescriber>,
    pub(crate) connectors: Arc<ConnectorStatements>,
    pub(crate) views: super::views::ViewListing,
}

impl Listings {
    /// Lists the objects of one kind.
    ///
    /// # Errors
    /// [`RequestError`] if a request to Kafka or the Connect worker fails.
    pub(crate) fn show(
        &self,
        caller: &Caller,
        parsed: &ParsedStatement,
        session: &Session,
    ) -> Result<Json, RequestError> {
        let (&Statement::Show { what, is_extended }, text) = (&parsed.statement, &*parsed.text) else {
            return Err(RequestError::Failed("expected a SHOW statement".to_owned()));
        };
        Ok(match what {
            Shown::Streams => return self.show_sources(SourceKind::Stream, is_extended, session, text),
            Shown::Tables => return self.show_sources(SourceKind::Table, is_extended, session, text),
            Shown::Views => return self.views.show(caller, session, text),
            Shown::Topics | Shown::AllTopics => {
                return self.show_topics(caller, what == Shown::AllTopics, is_extended, text);
            }
            Shown::Queries => {
                let progress = warnings(self.rebuilds.rebuild_progress(session, None));
                if is_extended {
                    let described = self
                        .query_describer
                        .query_descriptions(caller, session)
                        .map_err(|error| RequestError::Failed(error.to_string()))?;
                    let described = json!({ "queryDescriptions": described, "warnings": progress });
                    return Ok(entity("query_descriptions", text, described));
                }
                let queries =
                    json!({ "queries": self.query_describer.query_summaries(session), "warnings": progress });
                entity("queries", text, queries)
            }
            Shown::Functions => entity("function_names", text, json!({ "functions": functions::list() })),
            Shown::Properties => entity("properties", text, self.shown_properties(session)),
            Shown::Types => {
                let types: Map<String, Json> = session
                    .catalog()
                    .types()
                    .map(|(name, kind)| (name.to_string(), kind_json(kind)))
                    .collect();
                entity("type_list", text, json!({ "types": types }))
            }
            Shown::Variables => {
                let variables: BTreeMap<_, _> = session.variables().iter().collect();
                let variables =
                    variables.into_iter().map(|(name, value)| json!({ "name": name, "value": value }));
                entity("variables", text, json!({ "variables": variables.collect::<Vec<_>>() }))
            }
            Shown::Connectors | Shown::SourceConnectors | Shown::SinkConnectors | Shown::ConnectorPlugins => {
                return self.connectors.show_connectors(caller, what, text);
            }
        })
    }

    fn show_sources(
        &self,
        kind: SourceKind,
        is_extended: bool,
        session: &Session,
        text: &str,
    ) -> Result<Json, RequestError> {
        if is_extended {
            let found = self.source_describer.sources(kind, true, session)?;
            return Ok(entity("source_descriptions", text, json!({ "sourceDescriptions": found })));
        }
        let found = session.catalog().sources().filter(|source| source.kind == kind);
        let name = if kind == SourceKind::Stream { "streams" } else { "tables" };
        Ok(entity(name, text, json!({ name: found.map(|source| listed(source)).collect::<Vec<_>>() })))
    }

    fn show_topics(
        &self,
        caller: &Caller,
        shows_all: bool,
        is_extended: bool,
        text: &str,
    ) -> Result<Json, RequestError> {
        let readers = if is_extended { offsets::readers(&self.context.admin)? } else { BTreeMap::new() };
        let is_shown = |name: &str| shows_all || !(name.starts_with('_') || HIDDEN.contains(&name));
        let topics = self.context.admin.list_topics()?;
        let described = topics
            .iter()
            .filter(|topic| is_shown(&topic.name) && caller.may_describe(&topic.name))
            .map(|topic| {
                let replicas = vec![replicas(topic); topic.partitions.len()];
                let mut described = json!({ "name": topic.name, "replicaInfo": replicas });
                if is_extended {
                    let readers = readers.get(&*topic.name);
                    described["consumerCount"] = readers.map_or(0, |readers| readers.consumers).into();
                    described["consumerGroupCount"] =
                        readers.map_or(0, |readers| readers.groups.len()).into();
                }
                described
            });
        let kind = if is_extended { "kafka_topics_extended" } else { "kafka_topics" };
        Ok(entity(kind, text, json!({ "topics": described.collect::<Vec<_>>() })))
    }

    /// Lists the effective properties of a request, with secret values hidden.
    fn shown_properties(&self, session: &Session) -> Json {
        let own = self.context.config.effective();
        let mut all = own.clone();
        all.extend(session.properties().clone());
        let property = |(name, value): (&String, &String)| {
            let value = if is_secret(name) || tidemill_config::has_url_password(value) {
                "[hidden]"
            } else {
                value.as_str()
            };
            let level = if OF_QUERIES.contains(&name.as_str()) { "QUERY" } else { "SERVER" };
            json!({ "name": name, "scope": "KSQL", "value": value, "editable": is_per_query(name), "level": level })
        };
        let overwritten = all.iter().filter(|(name, value)| own.get(*name) != Some(*value));
        let overwritten: Vec<&String> = overwritten.map(|(name, _)| name).collect();
        let properties: Vec<Json> = all.iter().map(property).collect();
        let defaults: Vec<&String> = all
            .keys()
            .filter(|name| !self.context.config.is_set(name) && !overwritten.contains(name))
            .collect();
        json!({ "properties": properties, "overwrittenProperties": overwritten, "defaultProperties": defaults })
    }
}

fn listed(source: &Source) -> Json {
    let described = describe(source);
    json!({
        "type": if described.is_table { "TABLE" } else { "STREAM" },
        "name": described.name, "topic": described.topic, "keyFormat": described.key_format,
        "valueFormat": described.value_format, "isWindowed": described.window.is_some(),
    })
}
