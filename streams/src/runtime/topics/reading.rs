//! Reads a partition of an internal topic outside of any task.

use std::error::Error;
use std::ops::ControlFlow;
use std::time::Duration;

use tidemill_client::{BlockingAdmin, Consumer, ConsumerConfig, OffsetSpec, RecordRef, TopicPartition};

/// A read waits for the open transaction of a crashed instance to time out. It fails after this time without records.
const MAX_IDLE: Duration = Duration::from_secs(60);

/// Passes the records that a partition has from `offset` on to `visit`, until it breaks.
pub(crate) fn read_to_end(
    admin: &BlockingAdmin,
    reader: &ConsumerConfig,
    partition: &TopicPartition,
    offset: i64,
    mut visit: impl FnMut(RecordRef<'_>) -> ControlFlow<()>,
) -> Result<(), Box<dyn Error>> {
    let look_up = |spec| admin.partition_offsets([partition.clone()], spec).map(|found| found[partition]);
    let end = look_up(OffsetSpec::Latest)?;
    if end <= offset {
        return Ok(());
    }
    let start = offset.max(look_up(OffsetSpec::Earliest)?);
    let consumer = Consumer::connect(reader.clone())?.blocking();
    consumer.read_range(partition, start..end, |idle| idle >= MAX_IDLE, |record| Ok(visit(record)))
}
