//! The keys of all sinks, and the rules for records that a topic lost before the sink read them.

use tidemill_client::retention::Gap;
use tidemill_connect_api::{ConfigKey, ConfigType, Settings, TargetKind};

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
        "Whether a sink that keeps a table stops reading a topic that has lost unread records (fail), or \
         continues with a wrong table (skip).",
    )
    .or("fail")
    .one_of(&["fail", "skip"])
    .group("Error Handling"),
];

/// `tidemill.lost.records.action`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LossAction {
    Fail,
    Skip,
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
        Ok(if settings.text(ACTION).trim().eq_ignore_ascii_case("skip") { Self::Skip } else { Self::Fail })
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

/// Returns the status message for a stopped topic.
pub(super) fn stop_message(topic: &str, loss: &Loss) -> String {
    format!(
        "stopped reading topic {topic}, because its target would be wrong: {loss}. Take a new snapshot of the \
         source into a new topic and target, or set {ACTION}=skip to continue without these records"
    )
}

/// Returns the status message for records that the sink has skipped.
pub(super) fn skip_message(topic: &str, loss: &Loss) -> String {
    format!("the target of topic {topic} is incomplete: {loss}")
}

/// Returns the status message for a target that has rows from an earlier topic.
pub(super) fn stale_rows_message(topic: &str, cause: &str) -> String {
    format!(
        "the target of topic {topic} may have rows that the topic does not have, because {cause}. Drop the table \
         or index; the sink then writes it again"
    )
}

/// Returns the status message for a topic that the sink has read, and that was deleted.
pub(super) fn deleted_message(topic: &str) -> String {
    format!(
        "topic {topic} no longer exists, so its target keeps its last rows. Create the topic again, or remove it from topics"
    )
}
