//! The keys of all sinks, and the rules for records that a topic lost before the sink read them.

use tidemill_client::TopicPartition;
use tidemill_client::retention::Gap;
use tidemill_connect_api::{ConfigKey, ConfigType, Settings, TargetKind};

use super::checkpoint::{CleanupMode, TopicCheckpoint};
use crate::transforms::Routing;
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;

const ACTION: &str = "tidemill.lost.records.action";
pub(super) const OTHER_WRITERS: &str = "tidemill.target.has.other.writers";

/// The cause in the checkpoint of a topic whose target was not empty when the sink began.
pub(super) const EARLIER_ROWS: &str = "it had rows before the sink's first write";

/// Keys that every sink connector has. Exactly one of the first two must be set.
pub(crate) const KEYS: &[ConfigKey] = &[
    ConfigKey::new("topics", ConfigType::List, "The topics to read.").optional().group("Common"),
    ConfigKey::new("topics.regex", ConfigType::String, "A regular expression for the topics to read.")
        .optional()
        .group("Common"),
    ConfigKey::new(
        ACTION,
        ConfigType::String,
        "Whether a sink that keeps a table stops reading a topic that has lost unread records (fail), continues \
         with a wrong table (skip), or compares the table with the topic and corrects it (repair). With repair, a \
         topic whose target fails is also tried again.",
    )
    .or("fail")
    .one_of(&["fail", "skip", "repair"])
    .group("Error Handling"),
    ConfigKey::new(
        OTHER_WRITERS,
        ConfigType::Boolean,
        "Whether other applications add rows to the sink's tables or indexes. The sink then does not report the rows \
         that it finds there, and a repair deletes no extra rows.",
    )
    .or("false")
    .group("Error Handling"),
];

fn settings(job: &TaskJob) -> Result<Settings, TaskError> {
    Settings::read(KEYS, &job.connector_config).map_err(|problems| TaskError::Config { problems })
}

/// Returns `tidemill.target.has.other.writers`.
pub(super) fn has_other_writers(job: &TaskJob) -> Result<bool, TaskError> {
    Ok(settings(job)?.is_set(OTHER_WRITERS))
}

/// `tidemill.lost.records.action`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LossAction {
    Fail,
    Skip,
    Repair,
}

/// Records that a sink cannot read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum RecordLoss {
    /// The sink has a position, and records after it are gone.
    #[error(transparent)]
    Gap(Gap),
    /// The sink starts at the beginning of a topic whose first records are gone.
    #[error("its oldest records have expired, so it lacks the rows that have not changed since")]
    Beginning,
}

impl LossAction {
    pub(super) fn read(job: &TaskJob) -> Result<Self, TaskError> {
        Ok(match settings(job)?.text(ACTION).trim().to_ascii_lowercase().as_str() {
            "skip" => Self::Skip,
            "repair" => Self::Repair,
            _ => Self::Fail,
        })
    }

    /// Returns whether a loss stops the topic.
    ///
    /// A sink that applies no deletes may read a stream of events, so it may start at any point of it.
    pub(super) fn stops_at(self, loss: &RecordLoss, kind: TargetKind) -> bool {
        let is_wrong = match kind {
            TargetKind::Table => true,
            TargetKind::Rows => *loss != RecordLoss::Beginning,
            _ => false,
        };
        is_wrong && self != Self::Skip
    }
}

/// The start of each message about a stopped topic. The topic and a comma follow.
pub(super) const STOPPED: &str = "stopped reading topic ";

/// Returns the status message for a topic that has lost records.
pub(super) fn stop_message(job: &TaskJob, topic: &str, loss: &RecordLoss, kind: TargetKind) -> String {
    if kind == TargetKind::Stream {
        return format!(
            "{STOPPED}{topic}, because auto.offset.reset is none and {loss}. To continue without these records, set \
             consumer.override.auto.offset.reset=earliest"
        );
    }
    format!(
        "{STOPPED}{topic}, because its target would be wrong: {loss}. If the topic lacks rows, repair its source. \
         Then run {}, or set {ACTION}=skip to continue without these records",
        job.repair_command()
    )
}

/// Returns the status message for a topic whose target has failed.
pub(super) fn failure_message(topic: &str, cause: &str, is_retried: bool) -> String {
    let next = if is_retried { "The sink keeps trying it" } else { "Remove the cause and restart the task" };
    format!("{STOPPED}{topic}, while the other topics continue: {}. {next}", cause.replace('\n', " "))
}

/// Returns the status message for records that the sink has skipped.
pub(super) fn skip_message(topic: &str, loss: &RecordLoss) -> String {
    format!("the target of topic {topic} is incomplete: {loss}")
}

/// Returns the status message for a record that the target has not applied.
pub(super) fn rejection_message(job: &TaskJob, topic: &str, cause: &str) -> String {
    format!(
        "the target of topic {topic} lacks a change: {cause}. Run: {}. If that does not help, delete the target, so \
         that the sink writes it again",
        job.repair_command()
    )
}

/// Returns the status message for a target that may have rows which its topic lacks.
pub(super) fn stale_rows_message(
    job: &TaskJob,
    topic: &str,
    checkpoint: &TopicCheckpoint,
    keeps_extra_rows: bool,
) -> Option<String> {
    let cause = checkpoint.stale_rows.as_ref()?;
    let command = job.repair_command();
    let finding =
        format!("the target of topic {topic} may have rows that the topic does not have, because {cause}");
    Some(match checkpoint.cleanup {
        Some(CleanupMode::Compare) => {
            format!("checking the target of topic {topic} for extra rows, because {cause}")
        }
        Some(_) => format!("repairing the target of topic {topic}, because {cause}"),
        None if keeps_extra_rows => format!(
            "{finding}. Run: {command}. The target has other writers, so that ends this warning and only counts the \
             extra rows; delete the stale ones yourself"
        ),
        None => format!(
            "{finding}. Run: {command}. It deletes the extra rows of all targets; if other applications write to them, \
             first set {OTHER_WRITERS}=true"
        ),
    })
}

/// Returns the status message for an edited sink that applies no deletes, or routes each record.
pub(super) fn outdated_message(job: &TaskJob, topic: &str) -> String {
    let remedy = if Routing::of(&job.connector_config) == Routing::ByRecord {
        "Only a new sink with new targets writes the records that the topic still has again".to_owned()
    } else {
        format!("If the topic still has their records, run: {}", job.repair_command())
    };
    format!(
        "the targets of topic {topic} keep the rows that were written under the earlier configuration. {remedy}. \
         A restart of the task ends this warning"
    )
}

/// Returns the status message for an appending sink whose offset is missing from its target system.
pub(super) fn lost_offset_message(topic: &str) -> String {
    format!(
        "the target database has lost the offset of topic {topic}, so the sink continues at that of its consumer \
         group. If the database was restored from a backup, it lacks records: stop the sink and set its offsets back"
    )
}

/// Returns the status message for an appending sink that has `reached` an offset, and that `auto.offset.reset` moves to `position`.
pub(super) fn reset_message(partition: &TopicPartition, reached: i64, position: i64) -> String {
    let effect = if position < reached { "may have duplicates" } else { "lacks the records in between" };
    format!(
        "the consumer group had no offset for partition {} of topic {}, because it expired or was deleted. The sink \
         continues at offset {position} instead of {reached}, so the target {effect}",
        partition.partition, partition.topic
    )
}

/// Returns the status message for a topic that the sink has read, and that was deleted.
pub(super) fn deleted_message(topic: &str) -> String {
    format!(
        "topic {topic} no longer exists, so its target keeps its last rows. Have its source write the topic again, or \
         remove it from topics"
    )
}

/// Returns the status message for a deleted topic of `topics.regex` whose target still has rows.
pub(super) fn deleted_match_message(job: &TaskJob, topic: &str, target: &str) -> String {
    format!(
        "topic {topic} no longer exists, so {target} keeps its last rows. Have its source write the topic again, \
         exclude it from topics.regex, or drop that target if nothing else writes to it. If other topics of this sink \
         do, run: {}",
        job.repair_command()
    )
}

/// Returns the status message for a listed topic that has never existed.
pub(super) fn unknown_topic_message(topic: &str) -> String {
    format!(
        "topic {topic} does not exist, so the sink waits for it. Topic names are case-sensitive, and a pattern needs topics.regex"
    )
}

/// Returns the status message for a pattern that matches no topic.
pub(super) fn unmatched_pattern_message(pattern: &str) -> String {
    format!(
        "no topic matches topics.regex={pattern}, so the sink waits for one. The pattern must match the whole name"
    )
}
