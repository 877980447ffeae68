//! The Elasticsearch/OpenSearch sink connector and its task, which writes each record to the index of its
//! topic.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};

use reqwest::Method;
use serde_json::json;
use tidemill_connect_api::{
    BoxFuture, Config, ConfigKey, ConfigProblem, Connector, ConnectorError, Datum, ErrantRecords, Origin,
    Record, SafeOffsets, Settings, SinkTask, Task, TaskContext, TopicPartition,
};

use super::bad_records::BadRecordReporter;
use super::change_rows::ChangeRows;
use super::config::{OnNull, SinkConfig};
use super::document::{Destination, RawFields};
use super::indexes::Indexes;
use super::truncation::DocumentIds;
use super::writer::BulkWriter;
use super::{elasticsearch, opensearch};
use crate::change_event::View;
use crate::elasticsearch::client::SearchClient;
use crate::elasticsearch::server::{self, ConnectionKeys};

/// Minimum supported versions.
const ELASTICSEARCH: [u32; 2] = [7, 0];
const OPENSEARCH: [u32; 2] = [1, 0];

/// The class name and configuration keys of a Java connector that the sink is compatible with.
pub(super) struct Flavor {
    pub(super) class: &'static str,
    pub(super) aliases: &'static [&'static str],
    pub(super) keys: LazyLock<Vec<ConfigKey>>,
    pub(super) read: fn(&Settings) -> Result<SinkConfig, ConfigProblem>,
}

/// A sink that writes records as documents to Elasticsearch or OpenSearch.
#[derive(Clone, Copy)]
pub struct SearchSink(&'static Flavor);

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

    fn new_task(&self) -> Task {
        Task::Sink(Box::new(IndexWriter { read: self.0.read, running: None }))
    }
}

struct IndexWriter {
    read: fn(&Settings) -> Result<SinkConfig, ConfigProblem>,
    /// Set by `start`.
    running: Option<Running>,
}

struct Running {
    config: Arc<SinkConfig>,
    indexes: Indexes,
    bad_records: BadRecordReporter,
    writer: BulkWriter,
    client: Arc<SearchClient>,
    rows: ChangeRows,
    /// Every partition that was assigned to the task.
    partitions: BTreeSet<TopicPartition>,
}

impl SinkTask for IndexWriter {
    fn start(
        &mut self,
        context: TaskContext,
        errant: Arc<dyn ErrantRecords>,
    ) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(async move {
            let problem = |problem| ConnectorError::failed("apply the configuration", problem);
            let config = Arc::new((self.read)(&context.settings).map_err(problem)?);
            let client = Arc::new(SearchClient::new(&config.connection).map_err(problem)?);
            let bad_records = BadRecordReporter::new(errant);
            self.running = Some(Running {
                writer: BulkWriter::start(&client, &config.bulk, config.on_malformed, &bad_records),
                indexes: Indexes::new(Arc::clone(&client), Arc::clone(&config)),
                client,
                rows: ChangeRows::default(),
                partitions: BTreeSet::new(),
                bad_records,
                config,
            });
            Ok(())
        })
    }

    fn open<'a>(
        &'a mut self,
        partitions: &'a [TopicPartition],
    ) -> BoxFuture<'a, Result<BTreeMap<TopicPartition, i64>, ConnectorError>> {
        self.running
            .as_mut()
            .expect("open is called after start")
            .partitions
            .extend(partitions.iter().cloned());
        Box::pin(std::future::ready(Ok(BTreeMap::new())))
    }

    fn put(&mut self, records: Vec<Record>) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(async move {
            let running = self.running.as_mut().expect("put is called after start");
            for record in &records {
                running.put(record).await?;
            }
            Ok(())
        })
    }

    fn flush(&mut self) -> BoxFuture<'_, Result<SafeOffsets, ConnectorError>> {
        Box::pin(async {
            let running = self.running.as_mut().expect("flush is called after start");
            running.writer.flush().await?;
            Ok(SafeOffsets::All)
        })
    }
}

impl Running {
    async fn put(&mut self, record: &Record) -> Result<(), ConnectorError> {
        let origin = record.origin.as_ref().expect("sink records have a topic, partition and offset");
        let has_id = !self.config.documents.key_ignored.contain(&record.topic);
        if has_id
            && record.key.value.is_null()
            && View::of(&record.value).envelope().is_some_and(|event| event.operation == "t")
        {
            return self.truncate(record, origin).await;
        }
        let unwrapped = has_id.then(|| self.rows.unwrap(record)).flatten();
        let record = unwrapped.as_ref().unwrap_or(record);
        let index = self.indexes.of(record).await?;
        let mut current = RawFields::new();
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
            Err(error) => self.bad_records.report(self.config.on_invalid, origin, error.to_string()).await,
        }
    }

    /// Deletes the documents that precede a truncate event.
    async fn truncate(&mut self, event: &Record, origin: &Origin) -> Result<(), ConnectorError> {
        let mut delete = Record { key: Datum::NULL, value: Datum::NULL, ..event.clone() };
        let index = self.indexes.of(&delete).await?.name.clone();
        let is_routed = event.topic != origin.partition.topic;
        let is_other = |other: &TopicPartition| {
            *other != origin.partition && (is_routed || other.topic == origin.partition.topic)
        };
        let is_ordered = origin.partition.partition == 0
            && !self.partitions.iter().any(is_other)
            && !self.indexes.is_shared(&index);
        let refusal = match self.config.documents.on_null {
            OnNull::Ignore => return Ok(()),
            OnNull::Fail => Some("the record is a truncate event: set behavior.on.null.values to delete to \
                 empty the index, or to ignore to skip it"),
            OnNull::Delete => (!is_ordered).then_some(
                "the record is a truncate event, which cannot be ordered because several partitions write \
                 to the index: empty the index and take a new snapshot, or set skipped.operations=t on the source",
            ),
        };
        if let Some(reason) = refusal {
            return self.bad_records.report(self.config.on_invalid, origin, reason.to_owned()).await;
        }
        self.writer.flush().await?;
        let mut documents = DocumentIds::new(&self.client, &index);
        loop {
            let ids = documents.next().await?;
            if ids.is_empty() {
                return Ok(());
            }
            for id in ids {
                delete.key = Datum::schemaless(id.into());
                let destination = Destination { index: &index, raw_fields: &[], current: &RawFields::new() };
                match self.config.documents.operation(&delete, origin, destination) {
                    Ok(Some(operation)) => self.writer.write(operation).await?,
                    Ok(None) => {}
                    Err(error) => {
                        return self
                            .bad_records
                            .report(self.config.on_invalid, origin, error.to_string())
                            .await;
                    }
                }
            }
        }
    }
}

/// Returns the `_source` of a document, or no fields if the document does not exist.
async fn current_document(client: &SearchClient, index: &str, id: &str) -> Result<RawFields, ConnectorError> {
    const ACTION: &str = "read a document to keep its unchanged fields";
    let parse = |text: &[u8]| {
        serde_json::from_slice::<BTreeMap<String, Vec<RawFields>>>(text).ok()?.remove("docs")?.pop()
    };
    let request = json!({ "ids": [id] }).to_string().into_bytes();
    let found = client.call_with(Method::POST, &format!("/{index}/_mget"), Some(request), parse).await;
    let document = found.map_err(|error| error.during(ACTION))?;
    let field = |name: &str| document.get(name).map_or("", |value| value.get());
    match field("found") {
        "true" => serde_json::from_str(field("_source")).map_err(|_| {
            ConnectorError::failed(
                ACTION,
                format!("{index} stores no _source: set REPLICA IDENTITY FULL on the source table"),
            )
        }),
        "false" => {
            tracing::warn!(
                index,
                id,
                "new document lacks an unchanged TOAST value that the change event omits; set REPLICA \
                 IDENTITY FULL"
            );
            Ok(RawFields::new())
        }
        _ => Err(ConnectorError::retriable(ACTION, field("error").to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::elasticsearch::sink::config::{IdWithoutKey, OnBadRecord, OnNull, Target, WriteMethod};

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
