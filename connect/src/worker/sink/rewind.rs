//! Decides what a target may still hold when a sink reads its topic from the beginning again, or its source has lost
//! deletes.

use tidemill_client::retention::TopicLog;

use super::checkpoint::{CleanupMode, RepairRequester, TopicCheckpoint};
use super::cleanup;
use super::rules::LossAction;

/// Why the offsets of a topic are void.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rewind {
    /// The target is missing or empty.
    EmptyTarget,
    /// The target is another one and has rows, as after a restore from a backup. If it has another name, its rows
    /// may be those of another writer.
    FilledTarget {
        has_other_name: bool,
    },
    /// The sink has written the target under other [settings](super::row_settings).
    Reconfigured,
    RecreatedTopic,
    /// The sink has written another topic to the target instead of this one.
    Overwritten,
    Requested(RepairRequester),
    /// A task ended before it had stored the identity of its target, and was last caught up at this time.
    UnknownTarget {
        caught_up_ms: i64,
    },
}

impl Rewind {
    pub(super) fn cause(self) -> &'static str {
        match self {
            Self::EmptyTarget | Self::FilledTarget { .. } => "its target was replaced",
            Self::Reconfigured => "the connector's configuration has changed",
            Self::RecreatedTopic => "the topic was recreated",
            Self::Overwritten => "the sink has written another topic to its target",
            Self::Requested(RepairRequester::RestoredTarget) => "its target was restored from a backup",
            Self::Requested(RepairRequester::User) => cleanup::REQUESTED,
            Self::Requested(RepairRequester::Task) => cleanup::MISSED_CHANGES,
            Self::UnknownTarget { .. } => "its target may have been replaced",
        }
    }
}

/// The possible causes of stale rows in a keyed target, as of one position check.
pub(super) struct StaleRowFindings<'a> {
    pub(super) rewind: Option<Rewind>,
    /// See [`TopicCheckpoint::lost_deletes_ms`].
    pub(super) lost_deletes_ms: Option<i64>,
    pub(super) log: &'a TopicLog,
    pub(super) action: LossAction,
    pub(super) now_ms: i64,
}

impl StaleRowFindings<'_> {
    /// Notes whether rows may remain that the topic does not have, and whether the task deletes them.
    pub(super) fn note(&self, checkpoint: &mut TopicCheckpoint) {
        // A running cleanup may miss the rows of later lost deletes, so they wait for the next one.
        let can_start = self.rewind.is_some() || checkpoint.cleanup.is_none();
        if self.lost_deletes_ms > checkpoint.lost_deletes_ms && can_start {
            checkpoint.lost_deletes_ms = self.lost_deletes_ms;
            checkpoint.stale_rows = Some("its table was repaired after records had expired".to_owned());
            if self.action == LossAction::Repair {
                checkpoint.schedule_cleanup();
            }
        }
        if let Some(rewind) = self.rewind {
            self.note_rewind(rewind, checkpoint);
        }
    }

    fn note_rewind(&self, rewind: Rewind, checkpoint: &mut TopicCheckpoint) {
        let repairs = self.action == LossAction::Repair;
        let lacks_deletes = |since_ms: i64| may_lack_deletes(self.log, self.now_ms - since_ms);
        let cause = match rewind {
            Rewind::EmptyTarget => None,
            // The stored cause may name the other topic.
            Rewind::Overwritten => checkpoint.stale_rows.as_deref().or(Some(rewind.cause())),
            // A backup of the target is no older than the first read of the topic.
            Rewind::FilledTarget { .. } if !repairs && !lacks_deletes(checkpoint.first_read_ms) => return,
            Rewind::UnknownTarget { caught_up_ms } if !lacks_deletes(caught_up_ms) => return,
            Rewind::UnknownTarget { .. } => Some(cleanup::MISSED_CHANGES),
            Rewind::FilledTarget { .. }
            | Rewind::Reconfigured
            | Rewind::RecreatedTopic
            | Rewind::Requested(_) => Some(rewind.cause()),
        };
        checkpoint.stale_rows = cause.map(str::to_owned);
        match rewind {
            Rewind::EmptyTarget => {
                checkpoint.cleanup = None;
                checkpoint.may_have_foreign_rows = false;
            }
            Rewind::Requested(RepairRequester::User) => checkpoint.cleanup = Some(CleanupMode::Requested),
            _ if !repairs => checkpoint.cleanup = None,
            Rewind::Reconfigured | Rewind::Overwritten | Rewind::FilledTarget { has_other_name: true } => {
                checkpoint.schedule_comparison()
            }
            _ => checkpoint.schedule_cleanup(),
        }
    }
}

/// Returns whether a log may have lost deletes that are missing from a target of this age.
fn may_lack_deletes(log: &TopicLog, age_ms: i64) -> bool {
    let has_expired = log.offsets.values().any(|range| range.start > 0);
    let compaction = log.retention.filter(|retention| retention.is_compacted);
    has_expired || compaction.is_some_and(|retention| age_ms > retention.tombstone_ms)
}
