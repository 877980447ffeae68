//! Prepares the topic of a captured table before a record is written to it, and places the record.

use std::collections::HashSet;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use hashbrown::HashMap;
use tidemill_client::{IsolationLevel, PartitionerChoice, ProducerRecord};
use tidemill_connect_api::{CHANGE_POSITION_HEADER, Converter, Record, Schema, TableSource};

use super::key_order::KeyOrder;
use super::key_placement::{KeyPlacement, StoredSchema};
use super::moved_keys::MovedKeys;
use super::topic_creation::stop_compaction;
use super::topic_watch::{TableCheckpoint, TopicWatch};
use crate::converters::is_outage;
use crate::worker::scan::TopicScan;
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;
use crate::worker::task_thread::ConnectorCalls;

/// The topics of a task's tables.
pub(super) struct TableTopics {
    job: TaskJob,
    calls: Arc<ConnectorCalls>,
    pub(super) watch: Arc<TopicWatch>,
    hashes_keys: bool,
    /// The tables that have had a record in this run, by their topic before transforms.
    prepared: HashMap<Arc<str>, PreparedTopic>,
    /// The tables between the marks and the sweep of a repair.
    copying: HashSet<String>,
}

struct PreparedTopic {
    topic: Arc<str>,
    key_schema: Option<Arc<Schema>>,
    key_order: Option<KeyOrder>,
    accepts_keyless_records: bool,
    placement: KeyPlacement,
    last_key: Option<Bytes>,
    /// The position of the last keyless change from before this run, until the source has passed it.
    written_position: Option<Bytes>,
}

/// A record on its way to the producer.
pub(super) struct OutgoingRecord {
    /// The topic before transforms.
    pub(super) name: Arc<str>,
    /// The record after transforms.
    pub(super) record: Record,
    pub(super) serialized: ProducerRecord,
}

impl OutgoingRecord {
    fn reorder_key(&mut self, order: Option<&KeyOrder>, keys: &mut dyn Converter) -> Result<(), TaskError> {
        let Some(order) = order.filter(|_| self.serialized.key.is_some()) else { return Ok(()) };
        let Record { topic, key, .. } = &mut self.record;
        *key = order.apply(key);
        self.serialized.key =
            keys.write(topic, key).map_err(|source| TaskError::of_conversion(topic, source))?;
        Ok(())
    }
}

/// What to do with a record.
pub(super) enum RecordPlacement {
    /// Its topic is not that of a table.
    Other,
    /// It is in the topic already.
    Repeated,
    /// It follows tombstones for these other encodings of its key, so that no later delete of one removes the row.
    After(Vec<Bytes>),
}

impl TableTopics {
    /// Starts to watch the topics that the task has written to before.
    pub(super) fn start(
        job: &TaskJob,
        source: &dyn TableSource,
        calls: &Arc<ConnectorCalls>,
    ) -> Result<Self, TaskError> {
        let captured = source.captured_topics();
        let is_captured = |topic: &str| {
            source.is_table_topic(topic) && captured.as_ref().is_none_or(|captured| captured.contains(topic))
        };
        let watch = Arc::new(TopicWatch::new(job, is_captured, source.repairs_damage())?);
        calls.spawn(Arc::clone(&watch).run());
        let producer = job.shared.config.producer(&job.connector_config).map_err(TaskError::Client)?;
        Ok(Self {
            job: job.clone(),
            calls: Arc::clone(calls),
            watch,
            hashes_keys: producer.partitioner == PartitionerChoice::Default
                && !producer.partitioner_ignore_keys,
            prepared: HashMap::new(),
            copying: HashSet::new(),
        })
    }

    /// Prepares the topic of a record, and sets its partition.
    pub(super) fn place(
        &mut self,
        source: &dyn TableSource,
        outgoing: &mut OutgoingRecord,
        keys: &mut dyn Converter,
    ) -> Result<RecordPlacement, TaskError> {
        let OutgoingRecord { name, record, serialized } = &*outgoing;
        if let Some(prepared) = self.prepared.get(name).filter(|prepared| prepared.fits(record, serialized)) {
            outgoing.reorder_key(prepared.key_order.as_ref(), keys)?;
        } else if source.is_table_topic(name) {
            let prepared = self.prepare(source, outgoing, keys)?;
            self.prepared.insert(Arc::clone(&outgoing.name), prepared);
        } else {
            return Ok(RecordPlacement::Other);
        }
        let OutgoingRecord { name, record, serialized } = outgoing;
        let prepared = self.prepared.get_mut(name).expect("the topic was prepared above");
        let Some(key) = &serialized.key else { return Ok(prepared.place_keyless(serialized)) };
        if serialized.partition.is_none() {
            serialized.partition = prepared.placement.partition(&record.topic, &record.key, key, keys);
        }
        let mut others = Vec::new();
        prepared.last_key = Some(key.clone());
        if !prepared.placement.other_schemas.is_empty() && self.copying.contains(&**name) {
            others = prepared.placement.other_encodings(&record.topic, &record.key, keys);
            others.retain(|other| other != key);
        }
        Ok(RecordPlacement::After(others))
    }

    /// Notes that a repair starts to send the rows of some tables.
    pub(super) fn begin_copies(&mut self, names: &[String]) {
        self.copying.extend(names.iter().cloned());
    }

    /// Notes that a repair has sent the rows of a table, and returns the last key of this run.
    pub(super) fn end_copy(&mut self, name: &str) -> Option<Bytes> {
        self.copying.remove(name);
        self.prepared.get(name)?.last_key.clone()
    }

    /// Returns the search for moved keys in the topic of a table; `None` if the topic cannot have any.
    pub(super) fn moved_keys(&self, name: &str) -> Option<MovedKeys> {
        let TableCheckpoint { is_adopted, partitions, key_schemas, key_schema, .. } =
            self.watch.checkpoint(name);
        if !is_adopted || !self.hashes_keys || partitions? == 1 {
            return None;
        }
        let schema = key_schemas.get(key_schema)?.schema()?;
        Some(MovedKeys::new(schema, KeyPlacement::new(partitions, &key_schemas, key_schema)))
    }

    /// Forgets the topics of tables that are no longer captured, which may then be deleted, and the placement in topics
    /// that were recreated with another number of partitions.
    pub(super) fn forget_outdated(&mut self, source: &dyn TableSource) {
        let watch = &self.watch;
        // A running check would add them again.
        if let (Ok(_changes), Some(captured)) = (watch.changes.try_lock(), source.captured_topics()) {
            watch.topics.lock().retain(|name, _| captured.contains(name.as_str()));
            self.prepared.retain(|name, _| captured.contains(&**name));
            *watch.former.captured.lock() = Some(captured.into_iter().map(str::to_owned).collect());
        }
        self.prepared.retain(|name, prepared| {
            prepared.placement.partitions.is_none_or(|count| watch.checkpoint(name).partitions == Some(count))
        });
    }

    /// Prepares a topic for the records that are like this one, and puts its key into the topic's order.
    fn prepare(
        &self,
        source: &dyn TableSource,
        outgoing: &mut OutgoingRecord,
        keys: &mut dyn Converter,
    ) -> Result<PreparedTopic, TaskError> {
        let key_schema = outgoing.record.key.schema.clone();
        let key_order = match key_schema.as_ref().filter(|schema| schema.fields().len() > 1) {
            Some(schema) => KeyOrder::of(schema, &self.earlier_key_schemas(outgoing, keys)?),
            None => None,
        };
        outgoing.reorder_key(key_order.as_ref(), keys)?;
        let OutgoingRecord { record, serialized, .. } = &*outgoing;
        let name = &*outgoing.name;
        let is_keyless = serialized.key.is_none();
        let may_be_keyless = is_keyless || source.has_keyless_events();
        let _changes = self.calls.until_stopped(self.watch.changes.lock())?;
        self.calls.ask_cluster(self.adopt(name, &record.topic, may_be_keyless))?;
        let mut checkpoint = self.watch.checkpoint(name);
        let mut written_position = None;
        if is_keyless {
            self.calls.ask_cluster(self.accept_keyless_records(name))?;
            written_position = self.written_position(serialized)?;
        }
        let losses = checkpoint.losses;
        let placement = self.placement(&mut checkpoint, record, serialized, keys);
        if self.copying.contains(name) {
            // The running repair sweeps the keys of other encodings.
            checkpoint.losses = losses;
        }
        self.calls.ask_cluster(self.watch.store(name, &checkpoint))?;
        Ok(PreparedTopic {
            topic: Arc::clone(&record.topic),
            key_schema,
            key_order,
            accepts_keyless_records: is_keyless,
            placement,
            last_key: None,
            written_position,
        })
    }

    /// Returns the key schemas that the topic of a record has had. Without a checkpoint, those are the schemas of the
    /// last keys of its partitions, if the converter stores them.
    fn earlier_key_schemas(
        &self,
        outgoing: &OutgoingRecord,
        keys: &mut dyn Converter,
    ) -> Result<Vec<Arc<Schema>>, TaskError> {
        let schemas = self.watch.checkpoint(&outgoing.name).key_schemas;
        let topic = &outgoing.record.topic;
        // The last keys of a routed topic may be those of another table.
        if !schemas.is_empty() || *topic != outgoing.name {
            return Ok(schemas.iter().filter_map(StoredSchema::schema).collect());
        }
        let described = async { self.watch.inspector.describe_one(topic).await.map_err(TaskError::Topics) };
        let Some(log) = self.calls.ask_cluster(described)? else { return Ok(Vec::new()) };
        if log.offsets.values().all(Range::is_empty) {
            return Ok(Vec::new());
        }
        // The open transaction of this task would block a read of committed records.
        let scan = self.scan(IsolationLevel::ReadUncommitted)?;
        let mut last_schemas = Vec::new();
        for &partition in log.offsets.keys() {
            let last = match scan
                .find_last(&log, partition, |record| Some(record.key.map(Bytes::copy_from_slice)))
            {
                // The topic was deleted meanwhile, or the source may not read it.
                Err(error @ (TaskError::Incomparable(_) | TaskError::Poll(_))) if !error.is_retriable() => {
                    return Ok(Vec::new());
                }
                last => last?,
            };
            match keys.read(topic, last.flatten().as_deref()) {
                Ok(key) => last_schemas.extend(key.schema),
                Err(error) if is_outage(&error) => return Err(TaskError::Registry(error)),
                // The key of an earlier converter has other bytes in any order.
                Err(_) => {}
            }
        }
        Ok(last_schemas)
    }

    /// Adds the schema of a record's key to the checkpoint, and returns the placement for such keys.
    fn placement(
        &self,
        checkpoint: &mut TableCheckpoint,
        record: &Record,
        serialized: &ProducerRecord,
        keys: &mut dyn Converter,
    ) -> KeyPlacement {
        let partitions = checkpoint.partitions.filter(|_| self.hashes_keys);
        let Some(schema) = record.key.schema.as_deref().and_then(StoredSchema::new) else {
            return KeyPlacement { partitions, other_schemas: Vec::new(), earlier: 0 };
        };
        let schemas = &mut checkpoint.key_schemas;
        let index = schemas.iter().position(|known| *known == schema).unwrap_or(schemas.len());
        if index == schemas.len() {
            schemas.push(schema);
        }
        if index != checkpoint.key_schema {
            let other_schemas =
                schemas.get(checkpoint.key_schema).and_then(StoredSchema::schema).into_iter().collect();
            let previous = KeyPlacement { partitions, other_schemas, earlier: 0 };
            // A converter without schemas writes the same bytes for a wider type.
            if previous.other_encodings(&record.topic, &record.key, keys).pop() != serialized.key {
                checkpoint.note_loss("the encoding of its keys has changed".to_owned());
            }
            checkpoint.key_schema = index;
        }
        KeyPlacement::new(partitions, &checkpoint.key_schemas, index)
    }

    /// Creates or checks `topic` as the topic of a table.
    async fn adopt(&self, name: &str, topic: &str, has_keyless_records: bool) -> Result<(), TaskError> {
        let mut checkpoint = self.watch.checkpoint(name);
        checkpoint.route_to(topic);
        checkpoint.has_keyless_records = has_keyless_records;
        checkpoint.is_dropped = false;
        self.watch.topics.lock().entry(name.to_owned()).or_default().checkpoint = checkpoint;
        self.watch.check(&[name.to_owned()]).await
    }

    /// Ends the compaction of a topic, which would make the broker reject a record without a key.
    async fn accept_keyless_records(&self, name: &str) -> Result<(), TaskError> {
        let log = self.watch.topics.lock().get(name).and_then(|watched| watched.log.clone());
        let Some(log) = log.filter(|log| log.is_compacted()) else { return Ok(()) };
        tracing::warn!(
            topic = log.name,
            "the topic receives a record without a key, so it is no longer compacted"
        );
        let stopped = stop_compaction(self.watch.inspector.admin(), &log.name).await;
        stopped.map_err(|source| TaskError::Compacted { topic: log.name, source: Box::new(source) })
    }

    /// Returns the position of the last record in the topic of a keyless change. Transactions repeat no record.
    fn written_position(&self, change: &ProducerRecord) -> Result<Option<Bytes>, TaskError> {
        if self.job.shared.config.is_exactly_once || position(&change.headers).is_none() {
            return Ok(None);
        }
        let scan = self.scan(IsolationLevel::ReadCommitted)?;
        let Some(log) = scan.describe(&change.topic)? else { return Ok(None) };
        let last = scan.find_last(&log, change.partition.unwrap_or(0), |record| {
            Some(position(&record.headers).cloned())
        })?;
        Ok(last.flatten())
    }

    fn scan(&self, isolation: IsolationLevel) -> Result<TopicScan, TaskError> {
        let calls = Arc::clone(&self.calls);
        TopicScan::with_isolation(&self.job, isolation, move || calls.is_stopped())
    }
}

impl PreparedTopic {
    fn fits(&self, record: &Record, serialized: &ProducerRecord) -> bool {
        let has_same_schema = match (&self.key_schema, &record.key.schema) {
            (Some(known), Some(schema)) => Arc::ptr_eq(known, schema) || known == schema,
            (known, schema) => known.is_none() && schema.is_none(),
        };
        let fits_key = if serialized.key.is_some() { has_same_schema } else { self.accepts_keyless_records };
        self.topic == record.topic && fits_key
    }

    /// A second copy of a keyless change would add a row.
    fn place_keyless(&mut self, change: &ProducerRecord) -> RecordPlacement {
        if position(&change.headers)
            .zip(self.written_position.as_ref())
            .is_some_and(|(own, last)| own <= last)
        {
            return RecordPlacement::Repeated;
        }
        self.written_position = None;
        RecordPlacement::After(Vec::new())
    }
}

fn position(headers: &[tidemill_client::Header]) -> Option<&Bytes> {
    headers.iter().find(|header| header.key == CHANGE_POSITION_HEADER)?.value.as_ref()
}
