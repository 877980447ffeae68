//! The dead letter queue: a topic that receives skipped records unchanged, optionally with headers that
//! describe the error.

use std::any::type_name_of_val;
use std::error::Error;
use std::sync::Arc;

use bytes::Bytes;
use tidemill_client::{
    Admin, BlockingProducer, Header, HeaderRef, NewTopic, Producer, ProducerRecord, RecordRef,
};
use tidemill_connect_api::{Origin, Settings, TopicPartition};

use super::error_policy::ProcessingStage;
use super::task_error::{TaskError, explain};
use super::task_job::TaskJob;
use super::task_thread::ConnectorCalls;
use crate::missing_topic;

/// The maximum length of a context header, in characters; some error messages include the whole value.
const MAX_CHARS: usize = 4096;

/// A serialized record with its origin.
pub(super) struct RawRecord<'a> {
    pub(super) origin: Origin,
    pub(super) key: Option<&'a [u8]>,
    pub(super) value: Option<&'a [u8]>,
    pub(super) headers: Vec<Header>,
    pub(super) timestamp: i64,
}

impl<'a> RawRecord<'a> {
    /// Wraps a record consumed from `partition`.
    pub(super) fn new(partition: &TopicPartition, record: RecordRef<'a>) -> Self {
        let header = |header: HeaderRef<'_>| Header {
            key: header.key_text().into_owned(),
            value: header.value.map(Bytes::copy_from_slice),
        };
        Self {
            origin: Origin { partition: partition.clone(), offset: record.offset },
            key: record.key,
            value: record.value,
            headers: record.headers.map(header).collect(),
            timestamp: record.timestamp,
        }
    }
}

/// Writes one task's skipped records to the dead letter queue.
pub(super) struct DeadLetters {
    topic: Arc<str>,
    has_context: bool,
    job: TaskJob,
    producer: BlockingProducer,
}

impl DeadLetters {
    /// Creates the topic with one partition if it is missing. A source task passes its own `producer`, so
    /// that dead letters are part of its transactions.
    pub(super) fn open(
        job: &TaskJob,
        settings: &Settings,
        calls: &ConnectorCalls,
        producer: Option<&BlockingProducer>,
    ) -> Result<Self, TaskError> {
        let worker = &job.shared.config;
        let topic: Arc<str> = settings.text("errors.deadletterqueue.topic.name").trim().into();
        let admin =
            worker.admin(&job.connector_config).and_then(Admin::connect).map_err(TaskError::Client)?;
        let replicas = settings.integer("errors.deadletterqueue.topic.replication.factor");
        let missing =
            NewTopic::new(&*topic, 1).replication_factor(i16::try_from(replicas).unwrap_or(i16::MAX));
        let created = calls.wait(missing_topic::create(&admin, missing));
        created.map_err(|source| TaskError::Topic { topic: topic.to_string(), source: Box::new(source) })?;
        let new = || worker.producer(&job.connector_config).and_then(Producer::connect);
        let producer = match producer {
            Some(producer) => producer.clone(),
            None => new().map_err(TaskError::Client)?.blocking(),
        };
        let has_context = settings.is_set("errors.deadletterqueue.context.headers.enable");
        Ok(Self { topic, has_context, job: job.clone(), producer })
    }

    /// Writes a record to the queue. If it is too large, writes only its origin, the error and a short key.
    pub(super) fn send(
        &self,
        record: &RawRecord<'_>,
        stage: ProcessingStage,
        error: &dyn Error,
    ) -> Result<(), TaskError> {
        let mut headers = record.headers.clone();
        if self.has_context {
            headers.extend(self.context(record, stage, error));
        }
        let stored = match self.store(record.key, record.value, headers, record.timestamp) {
            Err(too_large) if too_large.is_too_large() => {
                let reason = explain(&too_large);
                let mut headers = self.context(record, stage, error).to_vec();
                headers.push(header("value.omitted", reason.clone()));
                let key = record.key.filter(|key| key.len() <= MAX_CHARS);
                self.store(key, None, headers, record.timestamp).inspect(|()| {
                    tracing::warn!(
                        connector = self.job.id.connector,
                        queue = %self.topic,
                        record = %record.origin,
                        "wrote a skipped record to the dead letter queue without its value: {reason}"
                    );
                })
            }
            stored => stored,
        };
        self.job.metrics.count(|counts| {
            counts.dead_letters += 1;
            counts.failed_dead_letters += u64::from(stored.is_err());
        });
        stored
    }

    /// Sends a record and waits for its acknowledgement.
    fn store(
        &self,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: Vec<Header>,
        timestamp: i64,
    ) -> Result<(), TaskError> {
        let delivery = self.producer.send(ProducerRecord {
            topic: Arc::clone(&self.topic),
            partition: None,
            key: key.map(Bytes::copy_from_slice),
            value: value.map(Bytes::copy_from_slice),
            headers,
            timestamp: Some(timestamp),
        });
        let unsent = |source| TaskError::Send { record: format!("a record to {}", self.topic), source };
        delivery.map_err(unsent)?.wait().map(drop).map_err(TaskError::Delivery)
    }

    fn context(&self, record: &RawRecord<'_>, stage: ProcessingStage, error: &dyn Error) -> [Header; 10] {
        let Origin { partition, offset } = &record.origin;
        let texts = [
            ("topic", partition.topic.to_string()),
            ("partition", partition.partition.to_string()),
            ("offset", offset.to_string()),
            ("connector.name", self.job.id.connector.clone()),
            ("task.id", self.job.id.number.to_string()),
            ("stage", stage.name().to_owned()),
            ("class.name", type_name_of_val(self).to_owned()),
            ("exception.class.name", type_name_of_val(error).to_owned()),
            ("exception.message", self.job.masked.hide(&error.to_string())),
            ("exception.stacktrace", self.job.masked.hide(&explain(error))),
        ];
        texts.map(|(name, text)| header(name, text))
    }
}

fn header(name: &str, text: String) -> Header {
    let text: String = text.chars().take(MAX_CHARS).collect();
    Header { key: format!("__connect.errors.{name}"), value: Some(text.into()) }
}
