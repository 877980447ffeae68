//! The keys of all sinks, and the rules for records that a topic lost before the sink read them.

use tidemill_client::retention::Gap;
use tidemill_connect_api::{ConfigKey, ConfigType, Settings, TargetKind};

use super::checkpoint::{CleanupMode, TopicCheckpoint};
use crate::worker::task_error::TaskError;
use crate::worker::task_job::TaskJob;

const ACTION: &str = "tidemill.lost.records.action";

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
];

/// `tidemill.lost.records.action`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LossAction {
    Fail,
    Skip,
    Repair,
}

/// Records that a sink cannot read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Loss {
    /// The sink has a position, and records after it are gone.
    #[error(transparent)]
    Gap(Gap),
    /// The sink starts at the beginning of a topic whose first records are gone.
    #[error("its oldest records have expired, so it lacks the rows that have not changed since")]
    Beginning,
}

impl LossAction {
    pub(super) fn read(job: &TaskJob) -> Result<Self, TaskError> {
        let settings = Settings::read(KEYS, &job.connector_config);
        let settings = settings.map_err(|problems| TaskError::Config { problems })?;
        Ok(match settings.text(ACTION).trim().to_ascii_lowercase().as_str() {
            "skip" => Self::Skip,
            "repair" => Self::Repair,
            _ => Self::Fail,
        })
    }

    /// Returns whether a loss stops the topic.
    ///
    /// A sink that applies no deletes may read a stream of events, so it may start at any point of it.
    pub(super) fn stops_at(self, loss: &Loss, kind: TargetKind) -> bool {
        let is_wrong = match kind {
            TargetKind::Table => true,
            TargetKind::Rows => *loss != Loss::Beginning,
            _ => false,
        };
        is_wrong && self != Self::Skip
    }
}

/// The start of each message about a stopped topic. The topic and a comma follow.
pub(super) const STOPPED: &str = "stopped reading topic ";

/// Returns the status message for a topic that has lost records.
pub(super) fn stop_message(job: &TaskJob, topic: &str, loss: &Loss) -> String {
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
pub(super) fn skip_message(topic: &str, loss: &Loss) -> String {
    format!("the target of topic {topic} is incomplete: {loss}")
}

/// Returns the status message for a target that may have rows which its topic lacks.
pub(super) fn stale_rows_message(job: &TaskJob, topic: &str, checkpoint: &TopicCheckpoint) -> Option<String> {
    let cause = checkpoint.stale_rows.as_ref()?;
    Some(match checkpoint.cleanup {
        Some(CleanupMode::Compare) => {
            format!("checking the target of topic {topic} for extra rows, because {cause}")
        }
        Some(_) => format!("repairing the target of topic {topic}, because {cause}"),
        None => format!(
            "the target of topic {topic} may have rows that the topic does not have, because {cause}. Run: {}",
            job.repair_command()
        ),
    })
}

/// Returns the status message for a topic that the sink has read, and that was deleted.
pub(super) fn deleted_message(topic: &str) -> String {
    format!(
        "topic {topic} no longer exists, so its target keeps its last rows. Create the topic again, or remove it from topics"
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
