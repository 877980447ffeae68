//! Performs the worker's steps of repairs: marks topics, and deletes their stale keys. One topic is swept at a time.
//!
//! The deletes go through the task's producer, so they are ordered with its other records.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use tidemill_client::{BlockingProducer, ProducerRecord};
use tidemill_connect_api::{
    DROPPED_TABLE_HEADER, DataError, Datum, DeleteRecords, RepairEvent, TableSource, TableTopic, Value,
};

use super::moved_keys::{MovedKeys, StoredKey};
use super::sweep::{RepairMarks, ScanResult, StaleKeyScan, StaleRecord};
use super::topic_watch::TopicWatch;
use crate::converters::is_outage;
use crate::transforms::routed_topic;
use crate::worker::conversion::RecordConversion;
use crate::worker::scan::events;
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;
use crate::worker::task_thread::ConnectorCalls;

/// The checkpoint in which a comparison asks something of a source task.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(in crate::worker) struct RepairRequest {
    /// Identifies the request for the repair of `topics`; 0 if there is none.
    pub(in crate::worker) id: i64,
    pub(in crate::worker) topics: Vec<String>,
    /// Until this time, in epoch milliseconds, the task commits its offsets every second.
    pub(in crate::worker) commits_until_ms: i64,
}

impl RepairRequest {
    /// The name of the checkpoint. No topic name contains a colon.
    pub(in crate::worker) const NAME: &str = "request:";
}

/// The repairs of one task.
pub(super) struct Repairs {
    job: TaskJob,
    calls: Arc<ConnectorCalls>,
    producer: BlockingProducer,
    watch: Arc<TopicWatch>,
    sweep: Option<Sweep>,
}

/// The running sweep.
struct Sweep {
    table: TableTopic,
    stored_marks: Json,
    marks: RepairMarks,
    topic: Arc<str>,
    is_shared: bool,
    /// `None` if there is nothing to find.
    scan: Option<StaleKeyScan>,
    last_key: Option<Bytes>,
    moved_keys: Option<MovedKeys>,
    must_repeat: bool,
    /// Whether a stale key is in another partition than its row would be now.
    has_moved_keys: bool,
    /// Whether a stale key of a shared topic could not be attributed to a table.
    has_unknown_keys: bool,
}

impl Repairs {
    pub(super) fn new(
        job: &TaskJob,
        calls: &Arc<ConnectorCalls>,
        producer: BlockingProducer,
        watch: Arc<TopicWatch>,
    ) -> Self {
        Self { job: job.clone(), calls: Arc::clone(calls), producer, watch, sweep: None }
    }

    /// Passes on the damages of topics and the user's request. Returns whether the offsets are wanted.
    pub(super) fn notify(&self, source: &mut dyn TableSource) -> bool {
        for (topic, cause) in self.watch.damages() {
            source.notify(RepairEvent::Damaged { topic, cause });
        }
        let shared = &self.job.shared;
        let request = shared.offsets.checkpoint::<RepairRequest>(&self.job.id.connector, RepairRequest::NAME);
        let Some(RepairRequest { id, topics, commits_until_ms }) = request else { return false };
        source.notify(RepairEvent::Requested { id, topics });
        let are_offsets_wanted = shared.clock.now().wall_ms < commits_until_ms;
        if are_offsets_wanted {
            source.notify(RepairEvent::OffsetsWanted);
        }
        are_offsets_wanted
    }

    /// Marks topics, which are given by their names before transforms.
    pub(super) fn mark(&self, names: Vec<String>, source: &mut dyn TableSource) -> Result<(), TaskError> {
        self.producer.flush().map_err(TaskError::Delivery)?;
        let topics: Vec<String> =
            names.iter().map(|name| routed_topic(&self.job.connector_config, name)).collect();
        let described: Vec<&str> = topics.iter().map(String::as_str).collect();
        let logs = self.calls.ask_cluster(async {
            self.watch.inspector.describe(&described).await.map_err(TaskError::Topics)
        })?;
        for (name, topic) in names.into_iter().zip(&topics) {
            let log = logs.get(topic);
            let marks = RepairMarks {
                topic: topic.clone(),
                topic_id: log.and_then(|log| log.id.clone()),
                offsets: log.map(|log| log.end_offsets()).unwrap_or_default(),
                losses: self.watch.checkpoint(&name).losses,
            };
            source.notify(RepairEvent::Marked {
                topic: name,
                is_empty: marks.is_at_start(),
                marks: json!(marks),
            });
        }
        Ok(())
    }

    pub(super) fn is_sweeping(&self) -> bool {
        self.sweep.is_some()
    }

    /// Starts a sweep. `last_key` is the last key that this run has written for the table.
    pub(super) fn start_sweep(
        &mut self,
        table: TableTopic,
        stored_marks: Json,
        last_key: Option<Bytes>,
        moved_keys: Option<MovedKeys>,
    ) -> Result<(), TaskError> {
        let marks: RepairMarks = serde_json::from_value(stored_marks.clone()).unwrap_or_default();
        let mut sweep = Sweep {
            // Another connector may route its records to the same topic.
            is_shared: marks.topic != table.name || self.watch.is_shared(&table.name, &marks.topic),
            topic: marks.topic.as_str().into(),
            table,
            stored_marks,
            marks,
            scan: None,
            last_key,
            moved_keys,
            must_repeat: false,
            has_moved_keys: false,
            has_unknown_keys: false,
        };
        self.start_scan(&mut sweep)?;
        self.sweep = Some(sweep);
        Ok(())
    }

    fn start_scan(&self, sweep: &mut Sweep) -> Result<(), TaskError> {
        sweep.scan = None;
        if sweep.marks.is_at_start() || sweep.table.deletes == DeleteRecords::None {
            return Ok(());
        }
        self.producer.flush().map_err(TaskError::Delivery)?;
        let described =
            async { self.watch.inspector.describe_one(&sweep.topic).await.map_err(TaskError::Topics) };
        let log = self.calls.ask_cluster(described)?;
        let Some(log) = log.filter(|log| !log.is_recreated(sweep.marks.topic_id.as_deref())) else {
            sweep.must_repeat = true;
            return Ok(());
        };
        sweep.scan = Some(StaleKeyScan::start(&self.job, log, &sweep.marks, sweep.moved_keys.is_some())?);
        Ok(())
    }

    /// Notes a record that the task writes, whose key the sweep must then leave alone.
    pub(super) fn note_written(&mut self, record: &ProducerRecord) {
        let sweep = self.sweep.as_mut().filter(|sweep| sweep.topic == record.topic);
        if let Some((scan, key)) = sweep.and_then(|sweep| sweep.scan.as_mut()).zip(record.key.as_ref()) {
            scan.note_written(record.partition, key);
        }
    }

    /// Returns the deletes for the next stale keys; `None` if none has been found yet. Tells the task when the sweep
    /// has ended.
    pub(super) fn next_deletes(
        &mut self,
        conversion: &mut RecordConversion,
        source: &mut dyn TableSource,
    ) -> Result<Option<Vec<ProducerRecord>>, TaskError> {
        let Some(mut sweep) = self.sweep.take() else { return Ok(None) };
        let found = sweep.scan.as_mut().map_or(Ok(ScanResult::End { is_complete: true }), StaleKeyScan::next);
        let deletes = match found {
            Ok(ScanResult::Nothing) => None,
            Ok(ScanResult::Records(records)) => {
                let deletes = sweep.deletes(records, conversion, self.job.shared.clock.now().wall_ms)?;
                // The warning is stored first, so that it survives a crash after these deletes.
                if sweep.has_moved_keys {
                    self.calls.ask_cluster(self.watch.note_moved_keys(&sweep.table.name, &sweep.marks))?;
                }
                Some(deletes)
            }
            Ok(ScanResult::End { is_complete: true }) => return self.finish(sweep, source).map(|()| None),
            // The topic was deleted, which the next scan finds out.
            Ok(ScanResult::End { is_complete: false }) | Err(TaskError::Incomparable(_)) => {
                self.start_scan(&mut sweep)?;
                None
            }
            Err(error) => return Err(error),
        };
        self.sweep = Some(sweep);
        Ok(deletes)
    }

    fn finish(&mut self, sweep: Sweep, source: &mut dyn TableSource) -> Result<(), TaskError> {
        let Sweep { table, stored_marks, marks, must_repeat, has_unknown_keys, .. } = sweep;
        if !must_repeat {
            self.calls.ask_cluster(self.watch.finish_repair(&table, &marks, has_unknown_keys))?;
        }
        self.calls.ask_cluster(self.watch.note_dropped(&table.name, table.is_dropped))?;
        source.notify(RepairEvent::Swept { topic: table.name, marks: stored_marks, must_repeat });
        Ok(())
    }
}

impl Sweep {
    fn deletes(
        &mut self,
        records: Vec<StaleRecord>,
        conversion: &mut RecordConversion,
        now_ms: i64,
    ) -> Result<Vec<ProducerRecord>, TaskError> {
        let topic = Arc::clone(&self.topic);
        let failed = |source| TaskError::of_conversion(&topic, source);
        // A record of an earlier converter cannot be read. Its key gets a tombstone.
        let readable = |read: Result<Datum, DataError>| match read {
            Err(error) if is_outage(&error) => Err(failed(error)),
            read => Ok(read.unwrap_or(Datum::NULL)),
        };
        let current_key =
            self.last_key.as_deref().map(|key| readable(conversion.key.read(&topic, Some(key))));
        let current_key = current_key.transpose()?;
        let mut deletes = Vec::new();
        for StaleRecord { partition, key, value } in records {
            let stale_key = readable(conversion.key.read(&topic, Some(&key)))?;
            let has_other_form =
                current_key.as_ref().is_some_and(|current| !have_same_form(current, &stale_key));
            let stored = StoredKey { key: &stale_key, bytes: &key, partition, has_other_form };
            let Some(value) = value else {
                // An earlier repair may have deleted a moved key. Only its schema names the table of a tombstone.
                if !self.is_shared || events::is_key_of_table(&stale_key, &self.table, &topic) {
                    self.note_if_moved(&stored, conversion);
                }
                continue;
            };
            let last = readable(conversion.value.read(&topic, Some(&value)))?;
            let is_own = events::is_of_table(&last, &self.table, &topic);
            self.has_unknown_keys |= is_own.is_none() && self.is_shared;
            if !is_own.unwrap_or(!self.is_shared) {
                continue;
            }
            let has_moved = self.note_if_moved(&stored, conversion);
            if events::operation(&last) == Some("d") {
                continue;
            }
            self.must_repeat |= has_moved || has_other_form;
            let mut tombstone = ProducerRecord::new(Arc::clone(&topic)).partition(partition).key(key);
            // A shared topic still has the rows of its other tables.
            if self.table.is_dropped && !self.is_shared {
                tombstone = tombstone.header(DROPPED_TABLE_HEADER, Bytes::new());
            }
            let is_event = events::operation(&last).is_some();
            if is_event {
                let value =
                    conversion.value.write(&topic, &events::into_delete(last, now_ms)).map_err(failed)?;
                deletes.push(ProducerRecord { value, ..tombstone.clone() });
            }
            if !is_event || self.table.deletes == DeleteRecords::EventAndTombstone {
                deletes.push(tombstone);
            }
        }
        Ok(deletes)
    }

    /// Returns whether the row of a key belongs in another partition now, and notes that.
    fn note_if_moved(&mut self, key: &StoredKey<'_>, conversion: &mut RecordConversion) -> bool {
        let Some(moved_keys) = &self.moved_keys else { return false };
        let has_moved = moved_keys.has_moved(&self.topic, key, &mut *conversion.key);
        self.has_moved_keys |= has_moved;
        has_moved
    }
}

/// Returns whether two keys have the same schema, or without one the same fields and types.
fn have_same_form(one: &Datum, other: &Datum) -> bool {
    let form = |(name, value): &(Value, Value)| (name.clone(), value.kind_name());
    match (&one.value, &other.value) {
        (Value::Map(one), Value::Map(other)) => one.iter().map(form).eq(other.iter().map(form)),
        _ => one.schema == other.schema,
    }
}
