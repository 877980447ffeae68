//! Previews a connector configuration: returns the first records as its topics or its sink would receive
//! them.
//!
//! A source is read by a preview task without side effects on the source system. For a sink, its topics are
//! read from the beginning without a consumer group. No records or offsets are written.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::Value as Json;
use tidemill_access::Identity;
use tidemill_client::retention::TopicLog;
use tidemill_client::{Consumer, TopicPartition};
use tidemill_connect_api::{
    Config, Converter, OffsetMap, Record, SourceTask, StoredOffsets, Task, TopicPartition as SinkPartition,
};
use tokio::sync::watch;

use super::conversion::{RecordConversion, StageError};
use super::dead_letters::RawRecord;
use super::herder::Herder;
use super::request_error::RequestError;
use super::sink::subscribed_topics;
use super::task_error::{TaskError, explain};
use super::task_job::TaskJob;
use super::task_thread::{ConnectorCalls, TaskThread};
use crate::converters;
use crate::secrets::SecretMask;

/// How long to wait for records.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The upper bound for the requested number of records.
const MAX_RECORDS: usize = 1000;

/// A previewed record, or the error that prevented its conversion.
#[derive(Debug, Default, Serialize)]
pub(crate) struct PreviewedRecord {
    topic: String,
    key: Json,
    value: Json,
    timestamp: Option<i64>,
    error: Option<String>,
}

impl Herder {
    /// Returns up to `limit` records that a connector with this configuration would produce.
    pub(crate) async fn preview(
        &self,
        config: Config,
        submitter: Option<Identity>,
        limit: usize,
    ) -> Result<Vec<PreviewedRecord>, RequestError> {
        self.check(&config).await?;
        let plugin = config.get("connector.class").and_then(|class| self.plugins().find(class));
        let Some(plugin) = plugin.map(Arc::clone) else { return Ok(Vec::new()) };
        let job = TaskJob::detached(&self.shared, plugin, "preview", &config, submitter);
        let failed = |error: TaskError, masked: &SecretMask| RequestError::Preview {
            reason: masked.hide(&explain(&error)),
        };
        let job = job.with_secrets().map_err(|error| failed(error, &SecretMask::default()))?;
        let masked = job.masked.clone();
        let clock = Arc::clone(&self.shared.clock);
        let found = Arc::new(Mutex::new(Vec::new()));
        let (_stop, stopped) = watch::channel(false);
        let seen = CollectedRecords { records: Arc::clone(&found), limit: limit.min(MAX_RECORDS) };
        let run = move |calls: &Arc<ConnectorCalls>| match job.plugin.preview_task(seen.limit) {
            Task::Source(task) => of_source(&job, task, calls, &seen),
            Task::Sink(_) => of_sink(&job, calls, &seen),
        };
        let mut thread = TaskThread::start("connect-preview".to_owned(), stopped, clock, run)
            .map_err(|error| failed(error, &masked))?;
        thread.join(TIMEOUT * 2).await.map_err(|error| failed(error, &masked))?;
        Ok(std::mem::take(&mut found.lock()))
    }
}

/// The records collected so far.
struct CollectedRecords {
    records: Arc<Mutex<Vec<PreviewedRecord>>>,
    limit: usize,
}

impl CollectedRecords {
    fn is_enough(&self) -> bool {
        self.records.lock().len() >= self.limit
    }

    /// Adds a record or its conversion error. Records that a transform drops are omitted.
    fn add(&self, topic: &str, record: Result<Option<PreviewedRecord>, StageError>) {
        let refused = |(stage, error): StageError| PreviewedRecord {
            topic: topic.to_owned(),
            error: Some(format!("{}: {error}", stage.name())),
            ..PreviewedRecord::default()
        };
        if !self.is_enough() {
            self.records.lock().extend(record.unwrap_or_else(|error| Some(refused(error))));
        }
    }
}

/// An empty offset store, so that the source starts from the beginning.
struct EmptyOffsetStore;

impl StoredOffsets for EmptyOffsetStore {
    fn get(&self, _partition: &OffsetMap) -> Option<OffsetMap> {
        None
    }
}

fn of_source(
    job: &TaskJob,
    mut task: Box<dyn SourceTask>,
    calls: &ConnectorCalls,
    seen: &CollectedRecords,
) -> Result<(), TaskError> {
    let clock = &job.shared.clock;
    let deadline = clock.now().monotonic + TIMEOUT;
    let mut conversion = RecordConversion::new(job)?;
    calls.call("start", task.start(job.context()?, Arc::new(EmptyOffsetStore)))?;
    while !seen.is_enough() && clock.now().monotonic < deadline {
        let records = calls.call("poll", task.poll())?.records;
        // An empty poll after the first records means that the source has caught up.
        if records.is_empty() && !seen.records.lock().is_empty() {
            break;
        }
        for record in records {
            let topic = Arc::clone(&record.topic);
            let written = conversion.write(record).map(|record| {
                record.map(|record| PreviewedRecord {
                    topic: record.topic.to_string(),
                    key: shown(record.key),
                    value: shown(record.value),
                    timestamp: record.timestamp,
                    error: None,
                })
            });
            seen.add(&topic, written);
        }
    }
    calls.call("stop", task.stop());
    Ok(())
}

fn of_sink(job: &TaskJob, calls: &ConnectorCalls, seen: &CollectedRecords) -> Result<(), TaskError> {
    let config = &job.shared.config;
    let mut conversion = RecordConversion::new(job)?;
    let mut json = plain_json()?;
    let partitions = partitions(job, calls)?;
    let consumer = config.consumer(None, &job.connector_config).and_then(Consumer::connect);
    let consumer = consumer.map_err(TaskError::Client)?.blocking();
    consumer.assign(partitions.clone()).map_err(TaskError::Subscribe)?;
    consumer.seek_to_beginning(&partitions).map_err(TaskError::Seek)?;
    while !seen.is_enough() {
        let polled = consumer.poll(TIMEOUT).map_err(TaskError::Poll)?;
        if polled.is_empty() {
            break;
        }
        for batch in polled.batches() {
            let partition = SinkPartition { topic: Arc::clone(batch.topic()), partition: batch.partition() };
            for record in batch.records().take_while(|_| !seen.is_enough()) {
                let raw = RawRecord::new(&partition, record.map_err(TaskError::Batch)?);
                let read =
                    conversion.read(&raw).map(|record| record.map(|record| given(&record, json.as_mut())));
                seen.add(batch.topic(), read);
            }
        }
    }
    Ok(())
}

/// Finds the partitions of a sink's topics.
fn partitions(job: &TaskJob, calls: &ConnectorCalls) -> Result<Vec<TopicPartition>, TaskError> {
    let inspector = job.inspector()?;
    let topics = calls.wait(subscribed_topics(job, &inspector))?;
    let topics: Vec<&str> = topics.iter().map(String::as_str).collect();
    let logs = calls.wait(inspector.describe(&topics)).map_err(TaskError::Topics)?;
    let of_log = |log: &TopicLog| {
        log.offsets.keys().map(|number| TopicPartition::new(log.name.as_str(), *number)).collect::<Vec<_>>()
    };
    Ok(logs.values().flat_map(of_log).collect())
}

fn plain_json() -> Result<Box<dyn Converter>, TaskError> {
    let keys = [("schemas.enable", "false"), ("decimal.format", "NUMERIC")];
    let keys = keys.map(|(key, value)| (key.to_owned(), value.to_owned()));
    converters::build("JsonConverter", &Config::from(keys)).map_err(|problems| TaskError::Config { problems })
}

/// Renders a record as the sink would receive it.
fn given(record: &Record, json: &mut dyn Converter) -> PreviewedRecord {
    let mut shown =
        |datum| json.write(&record.topic, datum).map_or_else(|error| error.to_string().into(), shown);
    PreviewedRecord {
        topic: record.topic.to_string(),
        key: shown(&record.key),
        value: shown(&record.value),
        timestamp: record.timestamp,
        error: None,
    }
}

/// Renders serialized bytes: JSON objects and arrays as JSON, and anything else as a string.
fn shown(bytes: Option<Bytes>) -> Json {
    let Some(bytes) = bytes else { return Json::Null };
    let json = serde_json::from_slice(&bytes).ok();
    json.filter(|json: &Json| json.is_object() || json.is_array())
        .unwrap_or_else(|| String::from_utf8_lossy(&bytes).into())
}
