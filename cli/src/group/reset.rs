//! `tidemill group reset-offsets`: computes and commits new offsets for a consumer group.

use std::collections::BTreeMap;

use anyhow::{Context, bail, ensure};
use clap::Args;
use serde::Serialize;
use tidemill_client::{BlockingAdmin, OffsetAndMetadata, OffsetSpec, TopicPartition};

use crate::arguments::{Output, point_in_time};
use crate::connection::Connection;
use crate::output::{self, Row};
use crate::topic::offsets;

/// Arguments of `tidemill group reset-offsets`.
#[derive(Debug, Args)]
pub(crate) struct ResetOffsets {
    /// Group id; the group is created if it does not exist
    group: String,
    /// Topic or partition to reset; repeatable [default: all partitions with a committed offset]
    #[arg(long = "topic", value_name = "NAME[:PARTITION]")]
    topics: Vec<String>,
    #[command(flatten)]
    target: TargetArguments,
    /// Commit the new offsets
    #[arg(long)]
    execute: bool,
    /// Only show what would change (the default)
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    connection: Connection,
}

/// The mutually exclusive reset options.
#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub(crate) struct TargetArguments {
    /// Reset to the earliest offset
    #[arg(long)]
    to_earliest: bool,
    /// Reset to the end offset
    #[arg(long)]
    to_latest: bool,
    /// Reset to this offset
    #[arg(long, value_name = "OFFSET")]
    to_offset: Option<i64>,
    /// Reset to the first record at or after this time: a date (UTC), RFC 3339 or epoch milliseconds
    #[arg(long, value_name = "TIME", value_parser = point_in_time)]
    to_datetime: Option<i64>,
    /// Shift the committed offsets by this number, backwards if negative
    #[arg(long, value_name = "RECORDS", allow_negative_numbers = true)]
    shift_by: Option<i64>,
}

/// The target of a reset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ResetTarget {
    Earliest,
    Latest,
    Offset(i64),
    Time(i64),
    Shift(i64),
}

impl TargetArguments {
    /// Returns the target that the options select.
    pub(crate) fn target(&self) -> anyhow::Result<ResetTarget> {
        Ok(match self {
            Self { to_earliest: true, .. } => ResetTarget::Earliest,
            Self { to_latest: true, .. } => ResetTarget::Latest,
            Self { to_offset: Some(offset), .. } => ResetTarget::Offset(*offset),
            Self { to_datetime: Some(ms), .. } => ResetTarget::Time(*ms),
            Self { shift_by: Some(records), .. } => ResetTarget::Shift(*records),
            _ => bail!("specify a reset target, such as --to-earliest"),
        })
    }
}

/// The offsets of a partition from which its new offset is computed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct PartitionOffsets {
    committed: Option<i64>,
    start: i64,
    end: i64,
    /// Offset of the first record at or after the target time.
    at_time: Option<i64>,
}

/// Returns the new offset, clamped to the log's range, or `None` for a shift without a committed offset.
fn new_position(target: ResetTarget, bounds: PartitionOffsets) -> Option<i64> {
    let wanted = match target {
        ResetTarget::Earliest => bounds.start,
        ResetTarget::Latest => bounds.end,
        ResetTarget::Offset(offset) => offset,
        ResetTarget::Time(_) => bounds.at_time.unwrap_or(bounds.end),
        ResetTarget::Shift(records) => bounds.committed?.saturating_add(records),
    };
    Some(wanted.clamp(bounds.start, bounds.end.max(bounds.start)))
}

/// A committed offset before and after the reset.
#[derive(Debug, Serialize)]
struct MoveRow {
    topic: String,
    partition: i32,
    from: Option<i64>,
    to: i64,
}

impl Row for MoveRow {
    const TITLES: &'static [&'static str] = &["TOPIC", "PARTITION", "FROM", "TO"];

    fn cells(&self) -> Vec<String> {
        vec![self.topic.clone(), self.partition.to_string(), output::or_dash(self.from), self.to.to_string()]
    }
}

pub(super) fn run(arguments: &ResetOffsets) -> anyhow::Result<()> {
    let admin = arguments.connection.admin()?;
    let target = arguments.target.target()?;
    let committed = admin.list_group_offsets(&arguments.group, None)?;
    let partitions = chosen(&admin, &arguments.topics, &committed)?;
    ensure!(
        !partitions.is_empty(),
        "group {} has no committed offsets; specify the topics with --topic",
        arguments.group
    );
    let moves = moves(&admin, target, &partitions, &committed)?;
    if arguments.execute {
        execute(&admin, &arguments.group, &moves)?;
    }
    let rows: Vec<MoveRow> = moves
        .iter()
        .map(|(partition, to)| MoveRow {
            topic: partition.topic.to_string(),
            partition: partition.partition,
            from: committed.get(partition).map(|committed| committed.offset),
            to: *to,
        })
        .collect();
    output::print(&rows, arguments.output.format)?;
    if !arguments.execute {
        eprintln!("dry run: nothing was changed; add --execute to apply the changes");
    }
    Ok(())
}

/// Returns the partitions of `topics` or, if it is empty, all partitions with a committed offset.
pub(crate) fn chosen(
    admin: &BlockingAdmin,
    topics: &[String],
    committed: &BTreeMap<TopicPartition, OffsetAndMetadata>,
) -> anyhow::Result<Vec<TopicPartition>> {
    if topics.is_empty() {
        return Ok(committed.keys().cloned().collect());
    }
    let mut chosen = Vec::new();
    for topic in topics {
        if let Some((name, partition)) = topic.split_once(':') {
            let partition = partition
                .parse()
                .with_context(|| format!("topic {topic}: {partition:?} is not a partition number"))?;
            chosen.push(TopicPartition::new(name, partition));
            continue;
        }
        let (described, failed) = output::split_results(admin.describe_topics(&[topic])?);
        output::ensure_no_failures(&failed)?;
        for (name, topic) in described {
            chosen
                .extend(topic.partitions.iter().map(|row| TopicPartition::new(name.as_str(), row.partition)));
        }
    }
    Ok(chosen)
}

/// Returns the new offset of each partition.
pub(crate) fn moves(
    admin: &BlockingAdmin,
    target: ResetTarget,
    partitions: &[TopicPartition],
    committed: &BTreeMap<TopicPartition, OffsetAndMetadata>,
) -> anyhow::Result<Vec<(TopicPartition, i64)>> {
    let starts = offsets(admin, partitions, OffsetSpec::Earliest)?;
    let ends = offsets(admin, partitions, OffsetSpec::Latest)?;
    let at_time = match target {
        ResetTarget::Time(ms) => offsets(admin, partitions, OffsetSpec::AtOrAfter(ms))?,
        _ => BTreeMap::new(),
    };
    let mut moves = Vec::new();
    for partition in partitions {
        let offset = |offsets: &BTreeMap<TopicPartition, i64>| {
            offsets
                .get(partition)
                .copied()
                .with_context(|| format!("{partition}: UNKNOWN_TOPIC_OR_PARTITION"))
        };
        let bounds = PartitionOffsets {
            committed: committed.get(partition).map(|committed| committed.offset),
            start: offset(&starts)?,
            end: offset(&ends)?,
            at_time: at_time.get(partition).copied(),
        };
        moves.extend(new_position(target, bounds).map(|to| (partition.clone(), to)));
    }
    Ok(moves)
}

/// Commits the new offsets. The group must have no members.
pub(crate) fn execute(
    admin: &BlockingAdmin,
    group: &str,
    moves: &[(TopicPartition, i64)],
) -> anyhow::Result<()> {
    let offsets: BTreeMap<TopicPartition, OffsetAndMetadata> =
        moves.iter().map(|(partition, to)| (partition.clone(), OffsetAndMetadata::new(*to))).collect();
    output::ensure_no_failures(&output::split_results(admin.alter_group_offsets(group, &offsets)?).1)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOUNDS: PartitionOffsets =
        PartitionOffsets { committed: Some(50), start: 10, end: 100, at_time: None };

    #[test]
    fn each_reset_target_resolves_to_its_offset() {
        let at_time = PartitionOffsets { at_time: Some(70), ..BOUNDS };
        for (target, bounds, expected) in [
            (ResetTarget::Earliest, BOUNDS, 10),
            (ResetTarget::Latest, BOUNDS, 100),
            (ResetTarget::Offset(42), BOUNDS, 42),
            (ResetTarget::Time(0), at_time, 70),
            (ResetTarget::Shift(-5), BOUNDS, 45),
            (ResetTarget::Shift(5), BOUNDS, 55),
        ] {
            assert_eq!(new_position(target, bounds), Some(expected), "{target:?}");
        }
    }

    #[test]
    fn reset_offsets_are_clamped_to_the_log() {
        assert_eq!(new_position(ResetTarget::Offset(3), BOUNDS), Some(10));
        assert_eq!(new_position(ResetTarget::Offset(i64::MAX), BOUNDS), Some(100));
        assert_eq!(new_position(ResetTarget::Shift(i64::MIN), BOUNDS), Some(10));
        assert_eq!(new_position(ResetTarget::Shift(i64::MAX), BOUNDS), Some(100));
    }

    #[test]
    fn a_time_after_the_last_record_is_the_end() {
        assert_eq!(new_position(ResetTarget::Time(i64::MAX), BOUNDS), Some(100));
    }

    #[test]
    fn a_partition_without_a_committed_offset_is_not_shifted() {
        assert_eq!(new_position(ResetTarget::Shift(1), PartitionOffsets { committed: None, ..BOUNDS }), None);
    }
}
