//! Reads the records in ranges of offsets, without a consumer group.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tidemill_client::retention::{BlockingLogInspector, TopicLog};
use tidemill_client::{AutoOffsetReset, BlockingConsumer, Consumer, IsolationLevel, TopicPartition};
use tidemill_connect_api::TopicPartition as RecordPartition;

use crate::worker::dead_letters::RawRecord;
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;

const POLL: Duration = Duration::from_millis(100);
const FETCH_WAIT: Duration = Duration::from_millis(10);
/// The number of polls without progress after which the topic is looked up again.
const IDLE_POLLS: u32 = 50;

/// A blocking reader of topics.
pub(in crate::worker) struct TopicScan {
    consumer: BlockingConsumer,
    inspector: BlockingLogInspector,
    is_stopped: Box<dyn Fn() -> bool + Send>,
}

impl TopicScan {
    /// Connects with the connector's client overrides, to read committed records. A read fails once `is_stopped`
    /// returns true.
    pub(in crate::worker) fn new(
        job: &TaskJob,
        is_stopped: impl Fn() -> bool + Send + 'static,
    ) -> Result<Self, TaskError> {
        Self::with_isolation(job, IsolationLevel::ReadCommitted, is_stopped)
    }

    pub(in crate::worker) fn with_isolation(
        job: &TaskJob,
        isolation: IsolationLevel,
        is_stopped: impl Fn() -> bool + Send + 'static,
    ) -> Result<Self, TaskError> {
        let mut config = job.topic_reader()?;
        config.group_id = None;
        config.group_instance_id = None;
        config.allow_auto_create_topics = false;
        config.auto_offset_reset = AutoOffsetReset::Earliest;
        config.isolation_level = isolation;
        // A fetch that waits at the end of one range delays the next range.
        config.fetch_max_wait = FETCH_WAIT;
        Ok(Self {
            consumer: Consumer::connect(config).map_err(TaskError::Client)?.blocking(),
            inspector: job.inspector()?.blocking(),
            is_stopped: Box::new(is_stopped),
        })
    }

    /// Describes a topic; `None` if it does not exist.
    pub(in crate::worker) fn describe(&self, topic: &str) -> Result<Option<TopicLog>, TaskError> {
        self.inspector.describe_one(topic).map_err(TaskError::Topics)
    }

    /// Visits the records of a partition in a range of offsets.
    pub(in crate::worker) fn read(
        &self,
        log: &TopicLog,
        partition: i32,
        offsets: Range<i64>,
        mut visit: impl FnMut(RawRecord<'_>) -> Result<(), TaskError>,
    ) -> Result<(), TaskError> {
        if offsets.is_empty() {
            return Ok(());
        }
        let assigned = TopicPartition::new(log.name.as_str(), partition);
        let origin = RecordPartition { topic: Arc::clone(&assigned.topic), partition };
        self.consumer.assign(vec![assigned.clone()]).map_err(TaskError::Subscribe)?;
        self.consumer.seek(&assigned, offsets.start).map_err(TaskError::Seek)?;
        let mut idle_polls = 0;
        while self.consumer.position(&assigned).map_err(TaskError::Seek)? < offsets.end {
            if (self.is_stopped)() {
                return Err(TaskError::Stopped);
            }
            let polled = self.consumer.poll(POLL).map_err(TaskError::Poll)?;
            idle_polls = if polled.is_empty() { idle_polls + 1 } else { 0 };
            if idle_polls % IDLE_POLLS == IDLE_POLLS - 1 {
                self.check_unchanged(log)?;
            }
            for record in polled.batches().flat_map(|batch| batch.records()) {
                let record = record.map_err(TaskError::Batch)?;
                if offsets.contains(&record.offset) {
                    visit(RawRecord::new(&origin, record))?;
                }
            }
        }
        Ok(())
    }

    /// Returns the result of `select` for the last record of a partition that has one.
    pub(in crate::worker) fn find_last<T>(
        &self,
        log: &TopicLog,
        partition: i32,
        mut select: impl FnMut(RawRecord<'_>) -> Option<T>,
    ) -> Result<Option<T>, TaskError> {
        let Range { start, mut end } = log.range(partition);
        let mut window = 8;
        let mut found = None;
        while found.is_none() && end > start {
            let from = start.max(end - window);
            self.read(log, partition, from..end, |record| {
                found = select(record).or(found.take());
                Ok(())
            })?;
            end = from;
            window *= 8;
        }
        Ok(found)
    }

    fn check_unchanged(&self, log: &TopicLog) -> Result<(), TaskError> {
        match self.describe(&log.name)? {
            Some(current) if !current.is_recreated(log.id.as_deref()) => Ok(()),
            _ => Err(TaskError::Incomparable(format!("topic {} was deleted while it was read", log.name))),
        }
    }
}
