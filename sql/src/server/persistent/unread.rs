//! Tells unread records from transaction markers. A query never commits past a trailing marker, so its lag alone does not reach 0.

use std::collections::BTreeMap;
use std::error::Error;
use std::ops::Range;
use std::time::Duration;

use tidemill_client::{Consumer, IsolationLevel, TopicPartition};

use crate::server::SqlServerConfig;
use crate::server::context::ServerContext;

const POLL: Duration = Duration::from_millis(100);
/// The polls only need to see whether a record exists.
const FETCH_BYTES: u32 = 1 << 16;

pub(crate) type Ranges = BTreeMap<TopicPartition, Range<i64>>;

/// Returns whether a group has consumed all records before these offsets.
pub(crate) fn has_read(
    context: &ServerContext,
    group: &str,
    ends: &BTreeMap<TopicPartition, i64>,
) -> Result<bool, Box<dyn Error>> {
    const POLLS: u32 = 50;
    let committed = context.admin.list_group_offsets(group, None)?;
    let next = |partition: &TopicPartition| committed.get(partition).map_or(0, |next| next.offset);
    let mut left = ends.iter().map(|(partition, end)| (partition.clone(), next(partition)..*end)).collect();
    retain_unread(&context.config, &mut left, POLLS)?;
    Ok(left.is_empty())
}

/// Removes the ranges that have no committed record. A range that `polls` polls do not decide is kept.
pub(crate) fn retain_unread(
    config: &SqlServerConfig,
    ranges: &mut Ranges,
    polls: u32,
) -> Result<(), Box<dyn Error>> {
    ranges.retain(|_, range| !range.is_empty());
    if ranges.is_empty() {
        return Ok(());
    }
    let mut config = config.consumer(&BTreeMap::new())?;
    config.isolation_level = IsolationLevel::ReadCommitted;
    config.fetch_max_bytes = FETCH_BYTES;
    let consumer = Consumer::connect(config)?.blocking();
    let mut undecided = ranges.clone();
    consumer.assign(ranges.keys().cloned().collect())?;
    for (partition, range) in &undecided {
        consumer.seek(partition, range.start)?;
    }
    for _ in 0..polls {
        let polled = consumer.poll(POLL)?;
        // Records may have arrived after the end of a range.
        let within = polled.batches().filter(|batch| {
            let first = batch.records().map_while(Result::ok).next();
            let first_offset = first.map_or(batch.last_offset(), |record| record.offset);
            undecided.get(batch.topic_partition()).is_some_and(|range| first_offset < range.end)
        });
        let found: Vec<TopicPartition> = within.map(|batch| batch.topic_partition().clone()).collect();
        consumer.pause(&found)?;
        undecided.retain(|partition, _| !found.contains(partition));
        for (partition, range) in undecided.clone() {
            if consumer.position(&partition)? >= range.end {
                undecided.remove(&partition);
                ranges.remove(&partition);
            }
        }
        if undecided.is_empty() {
            break;
        }
    }
    Ok(())
}
