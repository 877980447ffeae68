//! The Elasticsearch/OpenSearch sink connector.

use std::sync::LazyLock;

use tidemill_connect_api::{BoxFuture, Config, ConfigKey, ConfigProblem, Connector, Settings, Task};
use tidemill_connect_api::{ConnectorError, TargetReader, TaskContext};

use super::config::{OnNull, SinkConfig};
use super::preset;
use super::target_reader::IndexComparer;
use super::task::IndexWriter;
use super::{elasticsearch, opensearch};
use crate::elasticsearch::server::{self, ConnectionKeys};

/// Minimum supported versions.
const ELASTICSEARCH: [u32; 2] = [7, 0];
const OPENSEARCH: [u32; 2] = [1, 0];

/// The class name and configuration keys of a Java connector that the sink is compatible with.
pub(super) struct CompatibleConnector {
    pub(super) class: &'static str,
    pub(super) aliases: &'static [&'static str],
    pub(super) keys: LazyLock<Vec<ConfigKey>>,
    pub(super) defaults: fn() -> Config,
    pub(super) read: fn(&Settings) -> Result<SinkConfig, ConfigProblem>,
}

/// A sink that writes records as documents to Elasticsearch or OpenSearch.
#[derive(Clone, Copy)]
pub struct SearchSink(&'static CompatibleConnector);

impl SearchSink {
    /// Creates the connector with the class name and keys of Confluent's Elasticsearch sink.
    #[must_use]
    pub fn elasticsearch() -> Self {
        Self(&elasticsearch::FLAVOR)
    }

    /// Creates the connector with the class name and keys of Aiven's OpenSearch sink. Both variants can write
    /// to both products.
    #[must_use]
    pub fn opensearch() -> Self {
        Self(&opensearch::FLAVOR)
    }

    /// Creates `tidemill.ElasticsearchSink`, whose defaults keep an index equal to each topic's table.
    #[must_use]
    pub fn preset() -> Self {
        Self(&preset::FLAVOR)
    }
}

impl Connector for SearchSink {
    fn class(&self) -> &'static str {
        self.0.class
    }

    fn aliases(&self) -> &'static [&'static str] {
        self.0.aliases
    }

    fn version(&self) -> &'static str {
        env!("CARGO_PKG_VERSION")
    }

    fn keys(&self) -> &'static [ConfigKey] {
        &self.0.keys
    }

    fn validate<'a>(&'a self, settings: &'a Settings) -> BoxFuture<'a, Vec<ConfigProblem>> {
        const KEYS: ConnectionKeys = ConnectionKeys {
            address: "connection.url",
            user: "connection.username",
            password: "connection.password",
        };
        Box::pin(async move {
            let problem = match (self.0.read)(settings) {
                Ok(config) => server::problem(config.connection, &KEYS, ELASTICSEARCH, OPENSEARCH).await,
                Err(problem) => Some(problem),
            };
            problem.into_iter().collect()
        })
    }

    fn advise<'a>(&'a self, config: &'a Config) -> BoxFuture<'a, Vec<String>> {
        const KEY: &str = "behavior.on.null.values";
        let read =
            Settings::read(self.keys(), config).ok().and_then(|settings| (self.0.read)(&settings).ok());
        let skips_deletes = read
            .is_some_and(|read| read.documents.on_null == OnNull::Ignore && !read.documents.key_ignored.all);
        let advice = || {
            format!(
                "deletes are skipped, so deleted rows stay in the index. Set {KEY}=delete, or ignore to \
                 keep them"
            )
        };
        Box::pin(std::future::ready(
            (skips_deletes && !config.contains_key(KEY)).then(advice).into_iter().collect(),
        ))
    }

    fn defaults(&self, _config: &Config) -> Config {
        (self.0.defaults)()
    }

    fn target_reader<'a>(
        &'a self,
        context: &'a TaskContext,
    ) -> BoxFuture<'a, Result<Option<Box<dyn TargetReader>>, ConnectorError>> {
        let reader = (self.0.read)(&context.settings).and_then(IndexComparer::new);
        let reader = reader.map_err(|problem| ConnectorError::failed("apply the configuration", problem));
        Box::pin(std::future::ready(reader.map(|reader| Some(Box::new(reader) as _))))
    }

    fn new_task(&self) -> Task {
        Task::Sink(Box::new(IndexWriter::new(self.0.read)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::elasticsearch::sink::config::{
        DocumentTarget, IdWithoutKey, OnBadRecord, OnNull, WriteMethod,
    };

    fn read(sink: SearchSink, pairs: &[(&str, &str)]) -> Result<SinkConfig, String> {
        let address = ("connection.url", "search:9200");
        let pairs = pairs.iter().chain([&address]);
        let config = pairs.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        (sink.0.read)(&Settings::read(sink.keys(), &config).unwrap()).map_err(|problem| problem.to_string())
    }

    #[test]
    fn both_connectors_require_only_a_url_and_have_their_own_defaults() {
        let elasticsearch = read(SearchSink::elasticsearch(), &[]).ok().unwrap();
        let opensearch = read(SearchSink::opensearch(), &[]).ok().unwrap();
        assert_eq!(elasticsearch.documents.on_null, OnNull::Fail);
        assert_eq!(opensearch.documents.on_null, OnNull::Ignore);
        for config in [elasticsearch, opensearch] {
            assert_eq!((config.target, config.on_malformed), (DocumentTarget::Index, OnBadRecord::Report));
            assert_eq!(config.documents.method, WriteMethod::Insert);
        }
    }

    #[test]
    fn opensearch_keys_configure_data_streams_and_document_ids() {
        let streams = [("data.stream.enabled", "true"), ("data.stream.prefix", "logs")];
        let config = read(SearchSink::opensearch(), &streams).ok().unwrap();
        assert_eq!(config.target.name("Web").unwrap(), "logs-web");
        assert_eq!(config.documents.time_fields.unwrap(), ["@timestamp"]);
        let ids =
            [("key.ignore", "true"), ("key.ignore.id.strategy", "none"), ("index.write.method", "upsert")];
        let documents = read(SearchSink::opensearch(), &ids).ok().unwrap().documents;
        assert_eq!(
            (documents.id_without_key, documents.method),
            (IdWithoutKey::Generated, WriteMethod::Upsert)
        );
    }

    #[test]
    fn conflicting_and_unsupported_keys_are_rejected() {
        let refused = |pairs: &[(&str, &str)]| read(SearchSink::elasticsearch(), pairs).err().unwrap();
        assert!(refused(&[("connection.username", "me")]).contains("connection.password"));
        assert!(refused(&[("data.stream.type", "logs")]).contains("data.stream.dataset"));
        assert!(refused(&[("external.resource.usage", "INDEX")]).contains("set both or neither"));
        assert!(refused(&[("kerberos.user.principal", "me")]).contains("not supported"));
        let stream = [("data.stream.type", "logs"), ("data.stream.dataset", "a"), ("write.method", "UPSERT")];
        assert!(refused(&stream).contains("data streams are append-only"));
    }
}
