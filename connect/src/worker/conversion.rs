//! Applies a connector's transforms and converters, between Connect records and serialized Kafka records.

use std::sync::Arc;

use bytes::Bytes;
use tidemill_client::{Header, ProducerRecord};
use tidemill_connect_api::{ConfigProblem, Converter, DataError, Datum, Record};
use tidemill_registry_client::Side;

use super::dead_letters::RawRecord;
use super::error_policy::ProcessingStage;
use super::task_error::TaskError;
use super::task_job::TaskJob;
use crate::converters::{self, header_text};
use crate::transforms::TransformChain;

/// A record's conversion error, with the stage in which it occurred.
pub(super) type StageError = (ProcessingStage, DataError);

/// The converters and transforms of one task.
pub(super) struct RecordConversion {
    pub(super) key: Box<dyn Converter>,
    pub(super) value: Box<dyn Converter>,
    transforms: TransformChain,
}

impl RecordConversion {
    /// Creates the connector's transforms and converters. Converters default to the worker's.
    pub(super) fn new(job: &TaskJob) -> Result<Self, TaskError> {
        let defaults = job.defaults();
        let build = |key: &str| {
            converters::of_connector(
                key,
                &job.connector_config,
                &job.shared.config,
                &defaults,
                job.submitter.as_ref(),
            )
        };
        let wrong = |problems: Vec<ConfigProblem>| TaskError::Config { problems };
        Ok(Self {
            key: build("key.converter").map_err(wrong)?,
            value: build("value.converter").map_err(wrong)?,
            transforms: TransformChain::new(&job.connector_config).map_err(wrong)?,
        })
    }

    /// Transforms and serializes a source record; returns `None` if a transform drops it.
    pub(super) fn write(&mut self, record: Record) -> Result<Option<ProducerRecord>, StageError> {
        self.transform(record)?.map(|record| self.serialize(&record)).transpose()
    }

    pub(super) fn transform(&mut self, record: Record) -> Result<Option<Record>, StageError> {
        self.transforms.apply(record).map_err(at(ProcessingStage::Transformation))
    }

    pub(super) fn serialize(&mut self, record: &Record) -> Result<ProducerRecord, StageError> {
        Ok(ProducerRecord {
            key: self.key.write(&record.topic, &record.key).map_err(at(ProcessingStage::KeyConverter))?,
            value: self
                .value
                .write(&record.topic, &record.value)
                .map_err(at(ProcessingStage::ValueConverter))?,
            headers: headers(record),
            timestamp: record.timestamp,
            partition: record.partition,
            topic: Arc::clone(&record.topic),
        })
    }

    /// Deserializes and transforms a consumed record; returns `None` if a transform drops it.
    pub(super) fn read(&mut self, raw: &RawRecord<'_>) -> Result<Option<Record>, StageError> {
        let topic = &raw.origin.partition.topic;
        let schema_header = |side: Side| {
            let header = raw.headers.iter().rfind(|header| header.key == side.schema_header());
            header.and_then(|header| header.value.as_deref())
        };
        let key = self.key.read_with_schema_header(topic, raw.key, schema_header(Side::Key));
        let key = key.map_err(at(ProcessingStage::KeyConverter))?;
        let value = self.value.read_with_schema_header(topic, raw.value, schema_header(Side::Value));
        let record = Record {
            topic: topic.clone(),
            partition: Some(raw.origin.partition.partition),
            key,
            value: value.map_err(at(ProcessingStage::ValueConverter))?,
            headers: raw.headers.iter().map(header).collect(),
            timestamp: Some(raw.timestamp),
            origin: Some(raw.origin.clone()),
        };
        self.transforms.apply(record).map_err(at(ProcessingStage::Transformation))
    }
}

fn at(stage: ProcessingStage) -> impl Fn(DataError) -> StageError {
    move |error| (stage, error)
}

/// Serializes a record's headers as strings.
pub(super) fn headers(record: &Record) -> Vec<Header> {
    let text = |datum: &Datum| (!datum.value.is_null()).then(|| Bytes::from(header_text::write(datum)));
    let header = |header: &tidemill_connect_api::Header| Header {
        key: header.key.clone(),
        value: text(&header.datum),
    };
    record.headers.iter().map(header).collect()
}

fn header(header: &Header) -> tidemill_connect_api::Header {
    let text = header.value.as_deref().map(String::from_utf8_lossy);
    let datum = text.map_or(Datum::NULL, |text| header_text::parse(&text));
    tidemill_connect_api::Header { key: header.key.clone(), datum }
}
