//! Derives the Streams configuration of a query from its plan, the server's settings and its own.

use std::time::Duration;

use tidemill_client::{ConfigError, Properties};
use tidemill_sql_ksql::ast::SourceKind;
use tidemill_sql_ksql::plan::Node;
use tidemill_sql_views::View;
use tidemill_streams::{
    DeserializationExceptionHandler, Emission, StreamsConfig, ThreadFailureHandler, ThreadFailureResponse,
};

use crate::server::config::SqlServerConfig;
use crate::server::context::SharedResources;
use crate::server::keys;

/// Returns a query's application id, which is its group id and the prefix of its internal topics.
pub(crate) fn application_id(config: &SqlServerConfig, query: &str) -> String {
    crate::session::application_id(&config.service_id, query)
}

/// The keys that set where a query starts; a later one takes precedence.
const RESET_KEYS: [&str; 3] =
    ["auto.offset.reset", "consumer.auto.offset.reset", "main.consumer.auto.offset.reset"];

/// Returns the topics that a new query starts to read at their end. Unless `auto.offset.reset` is set, those are the topics of
/// its streams: a table consists of its whole topic. A materialized view always reads everything.
pub(crate) fn skipped_topics<'a>(plan: &'a Node, properties: &Properties) -> Vec<&'a str> {
    if View::of(plan).is_some() {
        return Vec::new();
    }
    let streams = keys::of_streams(properties);
    let reset = RESET_KEYS.iter().rev().find_map(|key| streams.get(*key));
    let sources = plan.sources();
    let is_of_table = |topic: &str| {
        sources.iter().any(|source| source.kind == SourceKind::Table && *source.topic.name == *topic)
    };
    let mut topics = plan.topics();
    topics.retain(|topic| {
        reset.map_or_else(|| !is_of_table(topic), |reset| !reset.trim().eq_ignore_ascii_case("earliest"))
    });
    topics
}

/// Returns the Streams keys that follow from a plan, unless the user sets them.
fn plan_properties(plan: &Node) -> Properties {
    if View::of(plan).is_some() {
        // The result does not depend on the order of the inputs, and a record of a repartition topic has many rows.
        let keys = [("max.task.idle.ms", "-1"), ("buffered.records.per.partition", "500")];
        return keys.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    }
    let millis = |duration: Duration| duration.as_millis().min(i64::MAX as u128).to_string();
    let alignment = plan.drift().into_iter().flat_map(|drift| {
        [("", true.to_string()), (".drift.ms", millis(drift.ahead)), (".step.ms", millis(drift.step))]
            .map(|(suffix, value)| (format!("tidemill.task.alignment{suffix}"), value))
    });
    alignment
        .chain(plan.batch_limit().map(|limit| ("tidemill.run.max.records".to_owned(), limit.to_string())))
        .collect()
}

/// Builds the Streams configuration of a query. `properties` override the server's, which override the
/// plan's.
pub(crate) fn streams_config(
    config: &SqlServerConfig,
    shared: &SharedResources,
    application_id: String,
    plan: &Node,
    properties: &Properties,
) -> Result<StreamsConfig, ConfigError> {
    let mut all = plan_properties(plan);
    all.extend(config.streams_properties(properties));
    // `skip_to_end` sets the start of the sources; internal topics are read from their first record.
    all.retain(|key, _| !RESET_KEYS.contains(&key.as_str()));
    // An earlier release stored statements with values that it ignored and that are rejected now; those queries keep running.
    all.retain(|name, value| {
        let key = tidemill_streams::CONFIG_KEYS.keys().find(|key| key.name == name);
        let problem = key.and_then(|key| key.check(value).err());
        problem
            .inspect(|expected| tracing::warn!(application_id, "{name} is ignored: expected {expected}"))
            .is_none()
    });
    // The server checks a replaced query itself.
    all.entry(tidemill_streams::TOPOLOGY_CHECK_KEY.to_owned()).or_insert_with(|| "off".to_owned());
    // Inserted last so that it cannot be overridden: cleanup deletes topics and groups by this name.
    all.insert("application.id".to_owned(), application_id);
    let mut config = StreamsConfig::from_properties(&all)?;
    config.runtime = Some(shared.runtime.clone());
    config.deserialization_exceptions =
        DeserializationExceptionHandler::LogAndContinue { dead_letter_topic: None };
    config.thread_failures = ThreadFailureHandler::new(|error| {
        tracing::warn!(%error, "a query failed and will be retried");
        ThreadFailureResponse::ReplaceThread
    });
    Ok(config)
}

/// Returns whether rows may be pre-aggregated before the repartition topic. They may not if every update is
/// emitted, or if a rejected record may be skipped, because it would stand for many rows.
pub(super) fn pre_aggregates(fails_on_production_error: bool, streams: &StreamsConfig) -> bool {
    let leaves_out = !fails_on_production_error || streams.production_exceptions.is_set();
    streams.emission == Emission::Coalesced && !leaves_out
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::session::Session;

    fn plan() -> Node {
        let mut session = Session::new(&BTreeMap::new());
        let source = "CREATE STREAM s (v INT) WITH (kafka_topic='s', value_format='JSON');";
        session.execute(&format!("{source} CREATE STREAM c AS SELECT * FROM s;")).unwrap();
        session.started().values().next().unwrap().query.plan.clone()
    }

    #[test]
    fn the_application_id_cannot_be_overridden() {
        let server = SqlServerConfig::new("localhost:9092").unwrap();
        let shared = SharedResources::new(&server);
        let asked = Properties::from([("ksql.streams.application.id".to_owned(), "orders".to_owned())]);
        let streams = streams_config(&server, &shared, "own".to_owned(), &plan(), &asked).unwrap();
        assert_eq!(streams.application_id, "own");
    }

    #[test]
    fn pre_aggregation_is_off_if_every_update_is_emitted_or_rejected_rows_are_skipped() {
        let shared = SharedResources::new(&SqlServerConfig::new("localhost:9092").unwrap());
        for (key, value, expected) in [
            ("ksql.fail.on.production.error", "true", true),
            ("ksql.fail.on.production.error", "false", false),
            ("production.exception.handler", "AlwaysContinueProductionExceptionHandler", false),
            ("cache.max.bytes.buffering", "0", false),
        ] {
            let given = [("bootstrap.servers", "localhost:9092"), (key, value)];
            let given = Properties::from(given.map(|(key, value)| (key.to_owned(), value.to_owned())));
            let server = SqlServerConfig::from_properties(&given).unwrap();
            let streams = streams_config(&server, &shared, "own".to_owned(), &plan(), &given).unwrap();
            assert_eq!(
                pre_aggregates(server.fails_on_production_error(&Properties::new()), &streams),
                expected,
                "{key}={value}"
            );
        }
    }
}
