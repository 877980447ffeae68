//! The task of the Elasticsearch/OpenSearch sink, which writes each record to the index of its topic.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use reqwest::Method;
use tidemill_connect_api::{
    BoxFuture, ConfigProblem, ConnectorError, Datum, ErrantRecords, Origin, Record, SafeOffsets, Settings,
    SinkTask, TaskContext, TopicPartition,
};
use tidemill_connect_api::{SinkTarget, TargetKind, TargetName, TopicBinding};

use super::bad_records::BadRecordReporter;
use super::change_rows::ChangeRows;
use super::config::IdWithoutKey;
use super::config::{OnNull, SinkConfig};
use super::current_document::current_document;
use super::document::{DocumentDestination, ExternalVersion};
use super::indexes::PreparedIndexes;
use super::keyless;
use super::operation::{RawFields, document_hash};
use super::row_copies::{PendingSteps, offset};
use super::scroll::Scroll;
use super::versions::VersionBases;
use super::writer::BulkWriter;
use crate::change_event::{TruncateOrder, is_truncate};
use crate::elasticsearch::client::RequestError;
use crate::elasticsearch::client::SearchClient;
use crate::topic_targets::TopicTargets;

/// The number of unexplained version conflicts at which the task settles them without waiting for a flush.
const MAX_CONFLICTS: usize = 10_000;

pub(super) struct IndexWriter {
    read: fn(&Settings) -> Result<SinkConfig, ConfigProblem>,
    /// Set by `start`.
    running: Option<StartedSink>,
}

struct StartedSink {
    config: Arc<SinkConfig>,
    indexes: PreparedIndexes,
    bad_records: BadRecordReporter,
    writer: BulkWriter,
    client: Arc<SearchClient>,
    rows: ChangeRows,
    /// Every partition that was assigned to the task.
    partitions: BTreeSet<TopicPartition>,
    targets: TopicTargets,
    version_bases: VersionBases,
}

impl IndexWriter {
    pub(super) fn new(read: fn(&Settings) -> Result<SinkConfig, ConfigProblem>) -> Self {
        Self { read, running: None }
    }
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
            self.running = Some(StartedSink {
                writer: BulkWriter::start(&client, &config.bulk, config.on_malformed, &bad_records),
                indexes: PreparedIndexes::new(Arc::clone(&client), Arc::clone(&config)),
                version_bases: VersionBases::new(&client, &config.documents),
                client,
                rows: ChangeRows::new(config.is_preset),
                partitions: BTreeSet::new(),
                targets: TopicTargets::default(),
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
        let running = self.running.as_mut().expect("open is called after start");
        running.partitions.extend(partitions.iter().cloned());
        // Another task may have changed what the index stores about the topic.
        partitions.iter().for_each(|partition| running.forget(&partition.topic));
        Box::pin(async {
            // A partition that was lost may still have pending operations.
            running.writer.flush().await?;
            running.writer.conflicts.assign(partitions);
            Ok(BTreeMap::new())
        })
    }

    fn put(&mut self, records: Vec<Record>) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(async move {
            let running = self.running.as_mut().expect("put is called after start");
            for run in records
                .chunk_by(|one, next| running.is_keyless(one) == running.is_keyless(next))
                .collect::<Vec<_>>()
            {
                let topic = run[0].origin.as_ref().map_or(&run[0].topic, |origin| &origin.partition.topic);
                running.put_run(run).await.map_err(|error| error.of_topic(topic))?;
            }
            if running.writer.conflicts.len() > MAX_CONFLICTS
                && let Some(last) = records.last().and_then(|record| record.origin.as_ref())
            {
                running.writer.flush().await?;
                running.writer.conflicts.note_position(&last.partition, last.offset + 1);
                running.writer.resend(running.writer.conflicts.edited_operations()).await?;
            }
            Ok(())
        })
    }

    fn flush(&mut self) -> BoxFuture<'_, Result<SafeOffsets, ConnectorError>> {
        Box::pin(async {
            let running = self.running.as_mut().expect("flush is called after start");
            let writer = &mut running.writer;
            writer.flush().await?;
            let operations = [writer.conflicts.edited_operations(), writer.conflicts.undecided_operations()];
            writer.resend(operations.concat()).await?;
            Ok(SafeOffsets::All)
        })
    }

    fn close<'a>(
        &'a mut self,
        partitions: &'a [TopicPartition],
    ) -> BoxFuture<'a, Result<(), ConnectorError>> {
        if let Some(running) = &mut self.running {
            running.writer.conflicts.revoke(partitions);
        }
        Box::pin(std::future::ready(Ok(())))
    }

    fn warnings(&self) -> Vec<String> {
        let Some(running) = &self.running else { return Vec::new() };
        running.targets.collisions().into_iter().chain(running.version_bases.warnings()).collect()
    }

    fn target(&mut self) -> Option<&mut dyn SinkTarget> {
        Some(self.running.as_mut()?)
    }
}

impl SinkTarget for StartedSink {
    fn kind(&self, topic: &str) -> TargetKind {
        self.config.documents.kind(topic)
    }

    fn row_keys(&self) -> &'static [&'static str] {
        &["key.ignore", "behavior.on.null.values", "compact.map.entries"]
    }

    fn address(&self) -> Option<String> {
        let without_credentials =
            self.config.connection.nodes.iter().filter_map(|node| node.rsplit('@').next());
        Some(Vec::from_iter(without_credentials).join(","))
    }

    fn bind(&mut self, topic: &Arc<str>, binding: TopicBinding) {
        self.indexes.has_other_writers = binding.has_other_writers;
        let is_resumed = binding.has_consumed;
        if self.targets.binding(topic).is_some_and(|earlier| earlier.epoch != binding.epoch) {
            self.writer.conflicts.discard(|partition| partition.topic == *topic);
        }
        if self.targets.bind(topic, binding) {
            self.forget(topic);
        }
        self.version_bases.begin(topic, is_resumed);
    }

    fn note_progress(&mut self, partition: &TopicPartition, position: i64, end: i64) -> Option<String> {
        let conflicts = &self.writer.conflicts;
        // No record has a version past the end.
        conflicts.note_position(partition, if position >= end { i64::MAX } else { position });
        conflicts.take_rejection(partition, position..end).map(|rejection| rejection.to_string())
    }

    fn unwritten_offsets(&self) -> BTreeMap<TopicPartition, i64> {
        self.writer.conflicts.first_offsets()
    }

    fn name(&self, topic: &str) -> TargetName {
        self.targets
            .name(topic, || self.indexes.configured_name(topic).filter(|_| !self.indexes.is_owned(topic)))
    }

    fn locate<'a>(&'a mut self, record: &'a Record) -> BoxFuture<'a, Result<Option<String>, ConnectorError>> {
        Box::pin(async move {
            match self.indexes.find(&record.topic).await {
                // The write of the record reports a permanent error.
                Err(ConnectorError::Failed { .. }) => Ok(None),
                name => name.map(Some),
            }
        })
    }

    fn may_empty_target(&self, record: &Record) -> bool {
        self.is_keyless(record) || (is_truncate(record) && self.kind(&record.topic) == TargetKind::Table)
    }

    fn has_written(&self, topic: &str) -> bool {
        self.targets.has_written(topic)
    }

    fn identify<'a>(
        &'a mut self,
        names: &'a [String],
    ) -> BoxFuture<'a, Result<BTreeMap<String, Option<String>>, ConnectorError>> {
        Box::pin(async move {
            let mut ids = BTreeMap::new();
            for name in names {
                let path = format!("/{name}/_settings/index.uuid");
                // The response for an alias or a data stream has other names, whose indexes roll over.
                match self.client.call(Method::GET, &path, None).await {
                    Ok(found) => {
                        let id = found[name]["settings"]["index"]["uuid"].as_str();
                        ids.insert(name.clone(), id.map(str::to_owned));
                    }
                    Err(RequestError::Refused { status: 404, .. }) => {}
                    Err(error) if error.is_temporary() => return Err(error.during(format!("look up {name}"))),
                    Err(_) => drop(ids.insert(name.clone(), None)),
                }
            }
            Ok(ids)
        })
    }

    fn is_empty<'a>(&'a mut self, name: &'a str) -> BoxFuture<'a, Result<Option<bool>, ConnectorError>> {
        Box::pin(async move {
            match self.client.call(Method::GET, &format!("/{name}/_count"), None).await {
                Ok(found) => Ok(Some(found["count"] == 0)),
                Err(error) if error.is_temporary() => {
                    Err(error.during(format!("count the documents of {name}")))
                }
                // A user who may only write cannot tell.
                Err(error) => Ok((error.status() == Some(404)).then_some(true)),
            }
        })
    }

    fn is_idempotent(&self) -> bool {
        self.config.documents.id_without_key == IdWithoutKey::Position
    }
}

impl StartedSink {
    fn forget(&mut self, topic: &str) {
        if self.version_bases.forget(topic) {
            // The index may be new too.
            self.indexes.forget();
        }
    }

    fn is_keyless(&self, record: &Record) -> bool {
        keyless::is_row_change(record, &self.config)
    }

    /// Writes consecutive records that are all changes of a keyless table, or none of which is.
    async fn put_run(&mut self, records: &[Record]) -> Result<(), ConnectorError> {
        if !self.is_keyless(&records[0]) {
            for record in records {
                self.put(record).await?;
            }
            return Ok(());
        }
        keyless::check_versions(&self.config.documents)?;
        let mut changes = Vec::new();
        for record in records {
            match keyless::row_changes(record, &mut self.rows, &self.config.documents) {
                Ok(more) => changes.extend(more),
                Err(reason) => {
                    let origin =
                        record.origin.as_ref().expect("sink records have a topic, partition and offset");
                    self.bad_records.report(self.config.on_invalid, origin, reason).await?;
                }
            }
        }
        let Some(first) = changes.first() else { return Ok(()) };
        let topic = &first
            .row
            .origin
            .as_ref()
            .expect("sink records have a topic, partition and offset")
            .partition
            .topic;
        let index = self.indexes.of(&first.row).await?.name.clone();
        // Changes that the index already has write no document, and the offsets belong to it all the same.
        self.targets.note(topic, &index);
        let version_base = self.version_bases.get(&self.targets, topic, &index).await?;
        self.writer.flush().await?;
        // The record at offset 0 may have been aborted or skipped, so the index also records a rereading.
        if (version_base > 0 && offset(&records[0]) == 0)
            || self.version_bases.has_outdated_documents(topic, &index)
        {
            self.clear_for_rereading(&records[0], &index, version_base).await?;
            self.version_bases.note_cleared(topic, &index).await?;
        }
        let mut steps = PendingSteps::of(&self.client, &index, version_base, &changes).await?;
        while let Some(step) = steps.next().await? {
            for record in &step {
                self.put(record).await?;
            }
            if !steps.is_empty() {
                self.writer.flush().await?;
            }
        }
        Ok(())
    }

    /// Empties the index of a keyless table whose topic is read again, which would add each row a second time.
    async fn clear_for_rereading(
        &mut self,
        first: &Record,
        index: &str,
        version_base: i64,
    ) -> Result<(), ConnectorError> {
        if self.indexes.is_shared(index) {
            // Skipping the record would not help, so `errors.tolerance` does not apply.
            return Err(ConnectorError::failed(
                format!("empty index {index} before a table without a key is read again"),
                "other topics write to it: give the topic its own index",
            ));
        }
        // The deletes have the version before the base, so documents of this rereading are kept.
        self.delete_documents(first, index, ExternalVersion::Exact(version_base - 1), |_| true).await?;
        self.writer.flush().await
    }

    async fn put(&mut self, record: &Record) -> Result<(), ConnectorError> {
        let origin = record.origin.as_ref().expect("sink records have a topic, partition and offset");
        let has_id = !self.config.documents.key_ignored.contain(&record.topic);
        if has_id && record.key.value.is_null() && is_truncate(record) {
            return self.truncate(record, origin).await;
        }
        let unwrapped = has_id.then(|| self.rows.unwrap(record)).flatten();
        let record = unwrapped.as_ref().unwrap_or(record);
        let index = self.indexes.of(record).await?;
        self.targets.note(&origin.partition.topic, &index.name);
        let version_base =
            self.version_bases.get(&self.targets, &origin.partition.topic, &index.name).await?;
        let mut current = RawFields::new();
        if let Some(id) = self.config.documents.id_to_complete(record) {
            // A partial update would be simpler, but it takes no external version, so a replay could undo later changes.
            self.writer.flush().await?;
            current = match self.writer.conflicts.kept_fields(document_hash(&index.name, &id)) {
                Some(fields) => fields,
                None => current_document(&self.client, &index.name, &id).await?,
            };
        }
        let destination = DocumentDestination {
            index: &index.name,
            raw_fields: &index.raw_fields,
            current: &current,
            version: ExternalVersion::OfOffset { base: version_base },
        };
        match self.config.documents.operation(record, origin, destination) {
            Ok(Some(operation)) => self.writer.write(operation).await,
            Ok(None) => Ok(()),
            Err(error) => self.bad_records.report(self.config.on_invalid, origin, error.to_string()).await,
        }
    }

    /// Deletes the documents that precede a truncate event.
    async fn truncate(&mut self, event: &Record, origin: &Origin) -> Result<(), ConnectorError> {
        let delete = Record { key: Datum::NULL, value: Datum::NULL, ..event.clone() };
        let index = self.indexes.of(&delete).await?.name.clone();
        let is_routed = event.topic != origin.partition.topic;
        let is_other = |other: &TopicPartition| {
            *other != origin.partition && (is_routed || other.topic == origin.partition.topic)
        };
        let has_several_partitions = self.targets.has_several_partitions(&origin.partition.topic);
        let order = if self.config.is_preset { TruncateOrder::of(event) } else { TruncateOrder::Unknown };
        let is_only_partition = !has_several_partitions && !self.partitions.iter().any(is_other);
        let is_ordered = origin.partition.partition == 0
            && (order != TruncateOrder::Unknown || is_only_partition)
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
        let version_base = self.version_bases.get(&self.targets, &origin.partition.topic, &index).await?;
        // The other partitions may already have written later rows with a key.
        let is_truncated = |id: &str| !has_several_partitions || keyless::is_copy_id(id);
        if !has_several_partitions {
            self.writer.conflicts.discard_index(&index);
        }
        self.delete_documents(event, &index, ExternalVersion::OfOffset { base: version_base }, is_truncated)
            .await
    }

    /// Deletes the documents of an index that are selected by their ID and older than `version`.
    async fn delete_documents(
        &mut self,
        event: &Record,
        index: &str,
        version: ExternalVersion,
        is_selected: impl Fn(&str) -> bool,
    ) -> Result<(), ConnectorError> {
        let origin = event.origin.as_ref().expect("sink records have a topic, partition and offset");
        let mut delete = Record { key: Datum::NULL, value: Datum::NULL, ..event.clone() };
        let mut documents = Scroll::new(index, false);
        loop {
            let ids: Vec<String> =
                documents.next(&self.client).await?.into_iter().map(|hit| hit.id).collect();
            if ids.is_empty() {
                return Ok(());
            }
            for id in ids.into_iter().filter(|id| is_selected(id)) {
                delete.key = Datum::schemaless(id.into());
                let destination =
                    DocumentDestination { index, raw_fields: &[], current: &RawFields::new(), version };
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
