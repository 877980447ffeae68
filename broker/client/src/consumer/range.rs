//! Reads a range of offsets of one partition, without a consumer group.

use std::error::Error;
use std::ops::{ControlFlow, Range};
use std::time::Duration;

use super::BlockingConsumer;
use crate::{RecordRef, TopicPartition};

const POLL: Duration = Duration::from_millis(100);

impl BlockingConsumer {
    /// Passes the records in `offsets` to `visit` until it breaks. The consumer loses its assignment.
    ///
    /// Before each poll, `gives_up` is called with the time for which no record has arrived.
    ///
    /// # Errors
    /// The error of `visit` or of the consumer, or one that names the partition if `gives_up` returns true.
    pub fn read_range(
        &self,
        partition: &TopicPartition,
        offsets: Range<i64>,
        gives_up: impl Fn(Duration) -> bool,
        mut visit: impl FnMut(RecordRef<'_>) -> Result<ControlFlow<()>, Box<dyn Error>>,
    ) -> Result<(), Box<dyn Error>> {
        if offsets.is_empty() {
            return Ok(());
        }
        self.assign(vec![partition.clone()])?;
        self.seek(partition, offsets.start)?;
        let mut idle = Duration::ZERO;
        'polls: while self.position(partition)? < offsets.end {
            if gives_up(idle) {
                return Err(format!("cannot read {partition} up to offset {}", offsets.end).into());
            }
            let polled = self.poll(POLL)?;
            idle = if polled.is_empty() { idle + POLL } else { Duration::ZERO };
            for record in polled.batches().flat_map(|batch| batch.records()) {
                let record = record?;
                if offsets.contains(&record.offset) && visit(record)?.is_break() {
                    break 'polls;
                }
            }
        }
        Ok(self.assign(Vec::new())?)
    }
}
