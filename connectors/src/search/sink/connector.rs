//! The sink: puts records into the index of their topic.

use std::sync::{Arc, LazyLock};

use reqwest::Method;
use serde_json::{Value as Json, json};
use tidemill_connect_api::{
    BoxFuture, ConfigKey, ConfigProblem, Connector, ConnectorError, ErrantRecords, Record, SafeOffsets,
    Settings, SinkTask, Task, TaskContext,
};

use super::change_rows::ChangeRows;
use super::config::SinkConfig;
use super::document::Destination;
use super::indexes::Indexes;
use super::refusals::Refusals;
use super::writer::BulkWriter;
use super::{elasticsearch, opensearch};
use crate::search::client::SearchClient;
use crate::search::server::{self, ConnectionKeys};

/// The oldest versions that have all that is asked of them.
const ELASTICSEARCH: [u32; 2] = [7, 0];
const OPENSEARCH: [u32; 2] = [1, 0];

/// How a connector calls what can be configured.
pub(super) struct Vocabulary {
    pub(super) class: &'static str,
    pub(super) aliases: &'static [&'static str],
    pub(super) keys: LazyLock<Vec<ConfigKey>>,
    pub(super) read: fn(&Settings) -> Result<SinkConfig, ConfigProblem>,
}

/// See the module.
#[derive(Clone, Copy)]
pub struct SearchSink(&'static Vocabulary);

impl SearchSink {
    /// Makes the connector with the keys of Confluent's for Elasticsearch.
    #[must_use]
    pub fn elasticsearch() -> Self {
        Self(&elasticsearch::VOCABULARY)
    }

    /// Makes the connector with the keys of Aiven's for OpenSearch. Either writes both.
    #[must_use]
    pub fn opensearch() -> Self {
        Self(&opensearch::VOCABULARY)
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
            let client = (self.0.read)(settings).and_then(|config| SearchClient::new(&config.connection));
            let problem = match client {
                Ok(client) => server::problem(&client, &KEYS, ELASTICSEARCH, OPENSEARCH).await,
                Err(problem) => Some(problem),
            };
            problem.into_iter().collect()
        })
    }

    fn new_task(&self) -> Task {
        Task::Sink(Box::new(IndexWriter { read: self.0.read, running: None }))
    }
}

struct IndexWriter {
    read: fn(&Settings) -> Result<SinkConfig, ConfigProblem>,
    /// There from the start on.
    running: Option<Running>,
}

struct Running {
    config: Arc<SinkConfig>,
    indexes: Indexes,
    refusals: Refusals,
    writer: BulkWriter,
    client: Arc<SearchClient>,
    rows: ChangeRows,
}

impl SinkTask for IndexWriter {
    fn start(
        &mut self,
        context: TaskContext,
        errant: Arc<dyn ErrantRecords>,
    ) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(async move {
            let problem = |problem| ConnectorError::failed("use the configuration", problem);
            let config = Arc::new((self.read)(&context.settings).map_err(problem)?);
            let client = Arc::new(SearchClient::new(&config.connection).map_err(problem)?);
            let refusals = Refusals::new(errant);
            self.running = Some(Running {
                writer: BulkWriter::start(&client, &config.bulk, config.on_malformed, &refusals),
                indexes: Indexes::new(Arc::clone(&client), Arc::clone(&config)),
                client,
                rows: ChangeRows::default(),
                refusals,
                config,
            });
            Ok(())
        })
    }

    fn put(&mut self, records: Vec<Record>) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(async move {
            let running = self.running.as_mut().expect("records come after the start");
            for record in &records {
                running.put(record).await?;
            }
            Ok(())
        })
    }

    fn flush(&mut self) -> BoxFuture<'_, Result<SafeOffsets, ConnectorError>> {
        Box::pin(async {
            let running = self.running.as_mut().expect("records come after the start");
            running.writer.flush().await?;
            Ok(SafeOffsets::All)
        })
    }
}

impl Running {
    async fn put(&mut self, record: &Record) -> Result<(), ConnectorError> {
        let origin = record.origin.as_ref().expect("a record for a sink was read from a topic");
        let has_id = !self.config.documents.key_ignored.contain(&record.topic);
        let unwrapped = has_id.then(|| self.rows.unwrap(record)).flatten();
        let record = unwrapped.as_ref().unwrap_or(record);
        let index = self.indexes.of(record).await?;
        let mut current = Json::Null;
        if let Some(id) = self.config.documents.id_to_complete(record) {
            // A partial update would be simpler, but it takes no external version, so a replay could undo later changes.
            self.writer.flush().await?;
            current = current_document(&self.client, &index.name, &id).await?;
        }
        let destination =
            Destination { index: &index.name, raw_fields: &index.raw_fields, current: &current };
        match self.config.documents.operation(record, origin, destination) {
            Ok(Some(operation)) => self.writer.write(operation).await,
            Ok(None) => Ok(()),
            Err(error) => self.refusals.report(self.config.on_invalid, origin, error.to_string()).await,
        }
    }
}

/// Returns the source of a document; null if there is none.
async fn current_document(client: &SearchClient, index: &str, id: &str) -> Result<Json, ConnectorError> {
    let found = client.send(Method::POST, &format!("/{index}/_mget"), &json!({ "ids": [id] })).await;
    let mut found = found.map_err(|error| error.during("read a document to keep its unchanged fields"))?;
    let mut document = found.pointer_mut("/docs/0").map(Json::take).unwrap_or_default();
    match document["found"].as_bool() {
        Some(true) => Ok(document["_source"].take()),
        Some(false) => {
            tracing::warn!(
                index,
                id,
                "a new document lacks a long value that its change event does not carry; set REPLICA IDENTITY FULL"
            );
            Ok(Json::Null)
        }
        None => Err(ConnectorError::retriable(
            "read a document to keep its unchanged fields",
            document["error"].to_string(),
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::sink::config::{IdWithoutKey, OnBadRecord, OnNull, Target, WriteMethod};

    fn read(sink: SearchSink, pairs: &[(&str, &str)]) -> Result<SinkConfig, String> {
        let address = ("connection.url", "search:9200");
        let pairs = pairs.iter().chain([&address]);
        let config = pairs.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        (sink.0.read)(&Settings::read(sink.keys(), &config).unwrap()).map_err(|problem| problem.to_string())
    }

    #[test]
    fn both_connectors_need_an_address_only_and_have_defaults_of_their_own() {
        let elasticsearch = read(SearchSink::elasticsearch(), &[]).ok().unwrap();
        let opensearch = read(SearchSink::opensearch(), &[]).ok().unwrap();
        assert_eq!(elasticsearch.documents.on_null, OnNull::Fail);
        assert_eq!(opensearch.documents.on_null, OnNull::Ignore);
        for config in [elasticsearch, opensearch] {
            assert_eq!((config.target, config.on_malformed), (Target::Index, OnBadRecord::Report));
            assert_eq!(config.documents.method, WriteMethod::Insert);
        }
    }

    #[test]
    fn the_keys_of_the_connector_for_opensearch_choose_streams_and_ids() {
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
    fn what_contradicts_itself_or_cannot_be_honoured_is_refused() {
        let refused = |pairs: &[(&str, &str)]| read(SearchSink::elasticsearch(), pairs).err().unwrap();
        assert!(refused(&[("connection.username", "me")]).contains("connection.password"));
        assert!(refused(&[("data.stream.type", "logs")]).contains("data.stream.dataset"));
        assert!(refused(&[("external.resource.usage", "INDEX")]).contains("set both or none"));
        assert!(refused(&[("kerberos.user.principal", "me")]).contains("not supported"));
        let stream = [("data.stream.type", "logs"), ("data.stream.dataset", "a"), ("write.method", "UPSERT")];
        assert!(refused(&stream).contains("new documents only"));
    }
}
