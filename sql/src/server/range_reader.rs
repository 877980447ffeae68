//! Reads the committed records in ranges of offsets, without a consumer group.

use std::error::Error;
use std::ops::{ControlFlow, Range};
use std::sync::atomic::Ordering;
use std::time::Duration;

use tidemill_client::{BlockingConsumer, Consumer, IsolationLevel, Properties, RecordRef, TopicPartition};

use super::context::ServerContext;

/// A fetch that waits at the end of one range delays the next range.
const FETCH_WAIT: Duration = Duration::from_millis(10);
/// A read fails after this time without records.
const MAX_IDLE: Duration = Duration::from_secs(30);

pub(crate) type Outcome<T> = Result<T, Box<dyn Error>>;

pub(crate) struct RangeReader<'a> {
    pub(crate) context: &'a ServerContext,
    consumer: BlockingConsumer,
}

impl<'a> RangeReader<'a> {
    pub(crate) fn new(context: &'a ServerContext) -> Outcome<Self> {
        let mut config = context.config.consumer(&Properties::new())?;
        config.isolation_level = IsolationLevel::ReadCommitted;
        config.fetch_max_wait = FETCH_WAIT;
        Ok(Self { context, consumer: Consumer::connect(config)?.blocking() })
    }

    /// Returns the offset at which the first open transaction of a partition starts, or else its end.
    pub(crate) fn stable_end(&self, partition: &TopicPartition) -> Outcome<i64> {
        Ok(self
            .consumer
            .end_offsets(std::slice::from_ref(partition))?
            .get(partition)
            .copied()
            .unwrap_or_default())
    }

    pub(crate) fn read(
        &self,
        partition: &TopicPartition,
        offsets: Range<i64>,
        mut visit: impl FnMut(RecordRef<'_>) -> Outcome<()>,
    ) -> Outcome<()> {
        let gives_up = |idle| idle >= MAX_IDLE || self.context.is_stopping.load(Ordering::Acquire);
        self.consumer
            .read_range(partition, offsets, gives_up, |record| visit(record).map(ControlFlow::Continue))
    }
}
