//! Reads the committed records in ranges of offsets, without a consumer group.

use std::error::Error;
use std::ops::Range;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tidemill_client::{BlockingConsumer, Consumer, IsolationLevel, Properties, RecordRef, TopicPartition};

use super::context::ServerContext;

const POLL: Duration = Duration::from_millis(100);
/// A fetch that waits at the end of one range delays the next range.
const FETCH_WAIT: Duration = Duration::from_millis(10);
/// A read fails after this many polls without progress.
const MAX_IDLE_POLLS: u32 = 300;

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
        if offsets.is_empty() {
            return Ok(());
        }
        self.consumer.assign(vec![partition.clone()])?;
        self.consumer.seek(partition, offsets.start)?;
        let mut idle_polls = 0;
        while self.consumer.position(partition)? < offsets.end {
            if idle_polls == MAX_IDLE_POLLS || self.context.is_stopping.load(Ordering::Acquire) {
                return Err(format!("cannot read {partition} up to offset {}", offsets.end).into());
            }
            let polled = self.consumer.poll(POLL)?;
            idle_polls = if polled.is_empty() { idle_polls + 1 } else { 0 };
            for record in polled.batches().flat_map(|batch| batch.records()) {
                let record = record?;
                if offsets.contains(&record.offset) {
                    visit(record)?;
                }
            }
        }
        Ok(self.consumer.assign(Vec::new())?)
    }
}
