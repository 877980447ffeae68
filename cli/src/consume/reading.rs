//! The consumer of `tidemill consume`: resolves start offsets, tracks positions and detects the end of the
//! topic.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, ensure};
use tidemill_client::{
    BlockingAdmin, BlockingConsumer, Consumer, ConsumerConfig, OffsetAndMetadata, OffsetSpec, TopicPartition,
    keys,
};

use super::record_row::Printer;
use super::{ConsumeArguments, Start};
use crate::connection::admin_with;
use crate::output;
use crate::topic::offsets;

/// Poll timeout, which bounds the delay in noticing a signal.
const POLL_TIMEOUT: Duration = Duration::from_millis(200);
/// How long leaving a group may take.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// A consumer and its progress in each partition.
#[derive(Debug)]
pub(super) struct TopicReader {
    consumer: BlockingConsumer,
    is_member: bool,
    /// The next offset to print.
    positions: BTreeMap<TopicPartition, i64>,
    /// End offsets at startup.
    ends: BTreeMap<TopicPartition, i64>,
    /// Offsets that were printed but not yet committed.
    uncommitted: BTreeMap<TopicPartition, OffsetAndMetadata>,
}

impl TopicReader {
    pub(super) fn start(arguments: &ConsumeArguments) -> anyhow::Result<Self> {
        let properties = arguments.connection.properties(
            &keys::CONSUMER,
            &[
                ("group.id", arguments.group.as_deref().unwrap_or_default()),
                ("auto.offset.reset", if arguments.begins_first() { "earliest" } else { "latest" }),
                ("enable.auto.commit", "false"),
                ("max.poll.records", "10000"),
            ],
        )?;
        let admin = admin_with(&properties)?;
        let partitions = chosen(&admin, &arguments.topic, &arguments.partitions)?;
        let ends = offsets(&admin, &partitions, OffsetSpec::Latest)?;
        let first = starts(&admin, arguments, &partitions, &ends)?;
        let consumer = Consumer::connect(ConsumerConfig::from_properties(&properties)?)?.blocking();
        if arguments.group.is_some() {
            consumer.subscribe(&[arguments.topic.as_str()])?;
        } else {
            consumer.assign(partitions)?;
            first.iter().try_for_each(|(partition, offset)| consumer.seek(partition, *offset))?;
        }
        let is_member = arguments.group.is_some();
        Ok(Self { consumer, is_member, positions: first, ends, uncommitted: BTreeMap::new() })
    }

    /// Whether all records that existed at startup have been printed. A group member considers only its
    /// assigned partitions, and is not at the end until it has an assignment.
    pub(super) fn at_end(&self) -> bool {
        let reached = |partition: &TopicPartition| {
            let end = self.ends.get(partition).copied().unwrap_or(0);
            self.positions.get(partition).is_some_and(|position| *position >= end)
        };
        if self.is_member {
            let own = self.consumer.assignment();
            return !own.is_empty() && own.iter().all(reached);
        }
        self.ends.keys().all(reached)
    }

    /// Polls once, adds at most `limit` records to `printer` and returns their number.
    pub(super) fn poll(&mut self, limit: u64, printer: &mut Printer) -> anyhow::Result<u64> {
        let polled = self.consumer.poll(POLL_TIMEOUT)?;
        let mut printed = 0;
        for batch in polled.batches() {
            for record in batch.records() {
                if printed == limit {
                    return Ok(printed);
                }
                let record = record?;
                printer.add(batch, &record)?;
                printed += 1;
                self.advance(batch.topic_partition(), record.offset + 1);
            }
            self.advance(batch.topic_partition(), batch.next_offset());
        }
        if printed == 0 {
            self.skip_invisible_offsets();
        }
        Ok(printed)
    }

    /// Catches up with the consumer, which steps over transaction markers and aborted records without returning them.
    fn skip_invisible_offsets(&mut self) {
        for partition in self.consumer.assignment() {
            // The call fails if a rebalance has just revoked the partition.
            if let Ok(position) = self.consumer.position(&partition)
                && self.positions.get(&partition).is_some_and(|printed| *printed < position)
            {
                self.advance(&partition, position);
            }
        }
    }

    fn advance(&mut self, partition: &TopicPartition, next_offset: i64) {
        self.positions.insert(partition.clone(), next_offset);
        self.uncommitted.insert(partition.clone(), OffsetAndMetadata::new(next_offset));
    }

    /// Commits the offsets of the printed records, if the consumer is a group member.
    pub(super) fn commit(&mut self) -> anyhow::Result<()> {
        let offsets = std::mem::take(&mut self.uncommitted);
        if self.is_member && !offsets.is_empty() {
            self.consumer.commit_sync(Some(offsets))?;
        }
        Ok(())
    }

    pub(super) fn close(self) {
        self.consumer.close(CLOSE_TIMEOUT);
    }
}

impl ConsumeArguments {
    /// Whether the default start position is the earliest offset.
    fn begins_first(&self) -> bool {
        self.start.from_beginning || !self.follow
    }
}

fn chosen(admin: &BlockingAdmin, topic: &str, wanted: &[i32]) -> anyhow::Result<Vec<TopicPartition>> {
    let (mut topics, failed) = output::split_results(admin.describe_topics(&[topic])?);
    output::ensure_no_failures(&failed)?;
    let (_, metadata) = topics.pop().with_context(|| format!("topic {topic}: UNKNOWN_TOPIC_OR_PARTITION"))?;
    let existing: Vec<i32> = metadata.partitions.iter().map(|partition| partition.partition).collect();
    for partition in wanted {
        let count = existing.len() as u64;
        let partitions = output::counted(count, "partition");
        ensure!(
            existing.contains(partition),
            "partition {partition} does not exist: topic {topic} has {partitions}"
        );
    }
    let chosen = if wanted.is_empty() { &existing } else { wanted };
    Ok(chosen.iter().map(|partition| TopicPartition::new(topic, *partition)).collect())
}

/// Returns the start offset of each partition.
fn starts(
    admin: &BlockingAdmin,
    arguments: &ConsumeArguments,
    partitions: &[TopicPartition],
    ends: &BTreeMap<TopicPartition, i64>,
) -> anyhow::Result<BTreeMap<TopicPartition, i64>> {
    let earliest = offsets(admin, partitions, OffsetSpec::Earliest)?;
    let mut starts = match &arguments.start {
        Start { offset: Some(offset), .. } => {
            let within = |(partition, end): (&TopicPartition, &i64)| {
                let wanted = if *offset < 0 { end.saturating_add(*offset) } else { *offset };
                let start = earliest.get(partition).copied().unwrap_or(0);
                (partition.clone(), wanted.clamp(start, (*end).max(start)))
            };
            ends.iter().map(within).collect()
        }
        Start { from_time: Some(ms), .. } => {
            let mut found = ends.clone();
            found.extend(offsets(admin, partitions, OffsetSpec::AtOrAfter(*ms))?);
            found
        }
        _ if arguments.begins_first() => earliest,
        _ => ends.clone(),
    };
    if let Some(group) = &arguments.group {
        let committed = admin.list_group_offsets(group, Some(partitions))?;
        starts.extend(committed.into_iter().map(|(partition, committed)| (partition, committed.offset)));
    }
    Ok(starts)
}
