//! Executes `SHOW` and `LIST` for streams, tables, topics, queries, functions, properties, types and
//! variables.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidemill_sql_ksql::ast::{Shown, SourceKind, Statement};
use tidemill_sql_ksql::parser::ParsedStatement;

use super::queries::QueryDescriber;
use super::sources::{SourceDescriber, source_summary};
use super::{functions, offsets};
use crate::responses::{
    Entity, PropertyInfo, PropertyList, SchemaInfo, StatementResponse, TopicInfo, TypeList, VariableInfo,
};
use crate::server::Caller;
use crate::server::context::ServerContext;
use crate::server::keys::{is_per_query, is_secret};
use crate::server::persistent::rebuilds::Rebuilds;
use crate::server::request::RequestError;
use crate::server::statements::connectors::ConnectorStatements;
use crate::server::statements::topics::replicas;
use crate::session::Session;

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
    ) -> Result<StatementResponse, RequestError> {
        let (&Statement::Show { what, is_extended }, text) = (&parsed.statement, &*parsed.text) else {
            return Err(RequestError::Failed("expected a SHOW statement".to_owned()));
        };
        let entity = match what {
            Shown::Streams => self.sources(SourceKind::Stream, is_extended, session)?,
            Shown::Tables => self.sources(SourceKind::Table, is_extended, session)?,
            Shown::Topics | Shown::AllTopics => self.topics(caller, what == Shown::AllTopics, is_extended)?,
            Shown::Functions => Entity::FunctionNames { functions: functions::list() },
            Shown::Properties => Entity::Properties(self.properties(session)),
            Shown::Types => Entity::TypeList(types(session)),
            Shown::Variables => Entity::Variables { variables: variables(session) },
            Shown::PlainViews => super::plain_views::list(session.catalog()),
            Shown::Views => return self.views.show(caller, session, text),
            Shown::Queries => {
                let progress = self.rebuilds.rebuild_progress(session, None);
                let entity = self.queries(caller, is_extended, session)?;
                return Ok(StatementResponse::new(text, entity).with_warnings(progress));
            }
            Shown::Connectors | Shown::SourceConnectors | Shown::SinkConnectors | Shown::ConnectorPlugins => {
                return self.connectors.show_connectors(caller, what, text);
            }
        };
        Ok(StatementResponse::new(text, entity))
    }

    fn sources(
        &self,
        kind: SourceKind,
        is_extended: bool,
        session: &Session,
    ) -> Result<Entity, RequestError> {
        if is_extended {
            let source_descriptions = self.source_describer.sources(kind, true, session)?;
            return Ok(Entity::SourceDescriptions { source_descriptions });
        }
        let found = session.catalog().sources().filter(|source| source.kind == kind);
        let summaries = found.map(|source| source_summary(source)).collect();
        Ok(match kind {
            SourceKind::Stream => Entity::Streams { streams: summaries },
            SourceKind::Table => Entity::Tables { tables: summaries },
        })
    }

    fn queries(&self, caller: &Caller, is_extended: bool, session: &Session) -> Result<Entity, RequestError> {
        if !is_extended {
            return Ok(Entity::Queries { queries: self.query_describer.query_summaries(session) });
        }
        let query_descriptions = self
            .query_describer
            .query_descriptions(caller, session)
            .map_err(|error| RequestError::Failed(error.to_string()))?;
        Ok(Entity::QueryDescriptions { query_descriptions })
    }

    fn topics(&self, caller: &Caller, shows_all: bool, is_extended: bool) -> Result<Entity, RequestError> {
        let readers = if is_extended { offsets::readers(&self.context.admin)? } else { BTreeMap::new() };
        let is_shown = |name: &str| shows_all || !(name.starts_with('_') || HIDDEN.contains(&name));
        let topics = self.context.admin.list_topics()?;
        let topics = topics
            .iter()
            .filter(|topic| is_shown(&topic.name) && caller.may_describe(&topic.name))
            .map(|topic| {
                let readers = readers.get(&*topic.name);
                TopicInfo {
                    name: topic.name.to_string(),
                    replica_info: vec![replicas(topic); topic.partitions.len()],
                    consumer_count: is_extended.then(|| readers.map_or(0, |readers| readers.consumers)),
                    consumer_group_count: is_extended
                        .then(|| readers.map_or(0, |readers| readers.groups.len())),
                }
            })
            .collect();
        Ok(if is_extended { Entity::KafkaTopicsExtended { topics } } else { Entity::KafkaTopics { topics } })
    }

    /// Lists the effective properties of a request, with secret values hidden.
    fn properties(&self, session: &Session) -> PropertyList {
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
            PropertyInfo {
                name: name.clone(),
                value: Some(value.to_owned()),
                scope: "KSQL".to_owned(),
                level: level.to_owned(),
                editable: is_per_query(name),
            }
        };
        let overwritten = all.iter().filter(|(name, value)| own.get(*name) != Some(*value));
        let overwritten: Vec<String> = overwritten.map(|(name, _)| name.clone()).collect();
        let is_default = |name: &&String| !self.context.config.is_set(name) && !overwritten.contains(name);
        PropertyList {
            properties: all.iter().map(property).collect(),
            default_properties: all.keys().filter(is_default).cloned().collect(),
            overwritten_properties: overwritten,
        }
    }
}

fn types(session: &Session) -> TypeList {
    let types = session.catalog().types().map(|(name, kind)| (name.to_string(), SchemaInfo::of(kind)));
    TypeList { types: types.collect() }
}

/// Lists the variables in the order of their names.
fn variables(session: &Session) -> Vec<VariableInfo> {
    let variables: BTreeMap<_, _> = session.variables().iter().collect();
    variables
        .into_iter()
        .map(|(name, value)| VariableInfo { name: name.clone(), value: value.clone() })
        .collect()
}
