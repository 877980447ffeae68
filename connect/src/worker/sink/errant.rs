//! The errant record reporter (KIP-610), which handles records that a sink cannot write.
//!
//! The sink has only converted values, so the original bytes are fetched again from the topic for the dead
//! letter queue.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_client::{BlockingConsumer, ConsumedBatch, Consumer, Polled, TopicPartition};
use tidemill_connect_api::{BoxFuture, ConnectorError, ErrantRecords, Origin};

use crate::worker::dead_letters::RawRecord;
use crate::worker::error_policy::{ErrorPolicy, ProcessingStage};
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;

/// The time limit for fetching a record again.
const REREAD: Duration = Duration::from_secs(30);

/// The errant record reporter of one sink task.
pub(super) struct ErrantReporter {
    job: TaskJob,
    policy: Arc<ErrorPolicy>,
    /// Created when the first record is reported.
    reader: Mutex<Option<RecordFetcher>>,
}

impl ErrantReporter {
    pub(super) fn new(job: &TaskJob, policy: Arc<ErrorPolicy>) -> Self {
        Self { job: job.clone(), policy, reader: Mutex::new(None) }
    }

    fn skip(&self, origin: &Origin, error: &ConnectorError) -> Result<(), TaskError> {
        let mut reader = self.reader.lock();
        let reader = match &mut *reader {
            Some(reader) => reader,
            none => none.insert(RecordFetcher::new(&self.job)?),
        };
        reader.read(origin)?;
        for record in reader.batches_of(&origin.partition).flat_map(ConsumedBatch::records) {
            let record = record.map_err(TaskError::Batch)?;
            if record.offset == origin.offset {
                let raw = RawRecord::new(&origin.partition, record);
                return self.policy.skip(ProcessingStage::TaskPut, error, Some(&raw), || origin.to_string());
            }
        }
        self.policy.skip(ProcessingStage::TaskPut, error, None, || {
            format!("{origin}, which is no longer in the topic")
        })
    }
}

impl ErrantRecords for ErrantReporter {
    fn report(&self, record: Origin, error: ConnectorError) -> BoxFuture<'_, Result<(), ConnectorError>> {
        Box::pin(async move {
            if !self.policy.is_tolerant() {
                return Err(error.of_topic(&record.partition.topic));
            }
            let skipped = self.skip(&record, &error);
            skipped.map_err(|cause| {
                ConnectorError::retriable(format!("report the errant record from {record}"), cause)
            })
        })
    }
}

/// Fetches records by offset. Records reported together are usually adjacent, so one poll serves many.
struct RecordFetcher {
    consumer: BlockingConsumer,
    polled: Polled,
}

impl RecordFetcher {
    fn new(job: &TaskJob) -> Result<Self, TaskError> {
        let config = job.shared.config.consumer(None, &job.connector_config);
        let consumer = config.and_then(Consumer::connect).map_err(TaskError::Client)?;
        Ok(Self { consumer: consumer.blocking(), polled: Polled::default() })
    }

    fn batches_of<'a>(
        &'a self,
        partition: &'a tidemill_connect_api::TopicPartition,
    ) -> impl Iterator<Item = &'a ConsumedBatch> {
        let is_meant = move |batch: &&ConsumedBatch| {
            batch.partition() == partition.partition && *batch.topic() == partition.topic
        };
        self.polled.batches().filter(is_meant)
    }

    /// Fetches the batch that contains a record, unless the previous poll returned it.
    fn read(&mut self, Origin { partition, offset }: &Origin) -> Result<(), TaskError> {
        let is_there = |batch: &ConsumedBatch| {
            let first = batch.records().next().and_then(Result::ok);
            first.is_some_and(|first| (first.offset..batch.next_offset()).contains(offset))
        };
        if self.batches_of(partition).any(is_there) {
            return Ok(());
        }
        let place = TopicPartition::new(Arc::clone(&partition.topic), partition.partition);
        self.consumer.assign(vec![place.clone()]).map_err(TaskError::Subscribe)?;
        self.consumer.seek(&place, *offset).map_err(TaskError::Seek)?;
        self.polled = self.consumer.poll(REREAD).map_err(TaskError::Poll)?;
        if self.polled.is_empty() {
            return Err(TaskError::NotReread { record: format!("{partition} at offset {offset}") });
        }
        Ok(())
    }
}
