//! Decides whether the records that a broker has removed from a changelog were still part of its store.
//!
//! A store keeps windows and versions by stream time, but a broker removes their records by its clock. Stream time falls
//! behind the clock during a stop, and while an application reads old events.

use tidemill_client::ConfigDescription;

use crate::runtime::topics::internal::ADDITIONAL_RETENTION_MS;

/// Records that a restore has not found.
#[derive(Debug, Clone, Copy)]
pub(super) struct Gap {
    /// The timestamp of the record after them; `None` if there is none. In a versioned changelog, the latest timestamp of
    /// the records that can have replaced them.
    pub(super) next_ms: Option<i64>,
    /// The stream time of the restored store.
    pub(super) stream_time_ms: i64,
    pub(super) now_ms: i64,
}

/// The settings by which a broker removes the records of a topic. The default deletes none, and compacts at once.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct TopicLimits {
    max_age_ms: Option<i64>,
    has_size_limit: bool,
    /// `i64::MAX` if the topic is not compacted.
    compaction_lag_ms: i64,
}

impl TopicLimits {
    pub(super) fn of(config: &ConfigDescription) -> Self {
        let limit =
            |key| config.value(key)?.parse::<i64>().ok().filter(|limit| (0..i64::MAX).contains(limit));
        let is_compacted = config.value("cleanup.policy").is_some_and(|policy| policy.contains("compact"));
        Self {
            max_age_ms: limit("retention.ms"),
            has_size_limit: limit("retention.bytes").is_some(),
            compaction_lag_ms: limit("min.compaction.lag.ms").filter(|_| is_compacted).unwrap_or(i64::MAX),
        }
    }

    /// Returns the time before which compaction can have reached the records of the topic.
    pub(super) fn compacted_before_ms(self, now_ms: i64) -> i64 {
        match self.compaction_lag_ms {
            // Without a lag, a timestamp in the future does not protect a record either.
            0 => i64::MAX,
            lag_ms => now_ms.saturating_sub(lag_ms),
        }
    }
}

impl Gap {
    /// Returns whether a gap at the start of a window changelog can have had rows within `retention_ms`.
    ///
    /// It cannot if stream time is a retention past the latest deleted record. The clock and the next record both bound
    /// the time of that record.
    pub(super) fn may_hold_windows(self, retention_ms: i64, limits: TopicLimits) -> bool {
        let Some(next_ms) = self.next_ms else { return true };
        // The topic may have had its default limit until it was altered.
        let default_age_ms = retention_ms.saturating_add(ADDITIONAL_RETENTION_MS);
        let max_age_ms = limits.max_age_ms.map_or(default_age_ms, |age_ms| age_ms.min(default_age_ms));
        let expired_before_ms = self.now_ms.saturating_sub(max_age_ms);
        let deleted_before_ms = if limits.has_size_limit {
            next_ms
        } else if limits.max_age_ms.is_some() {
            // The next record may have been late, but by less than the retention.
            expired_before_ms.min(next_ms.saturating_add(retention_ms))
        } else {
            // A purge leaves an expired record.
            expired_before_ms.min(next_ms)
        };
        self.stream_time_ms < deleted_before_ms.saturating_add(retention_ms)
    }

    /// Returns whether a gap in a versioned changelog can have had a version that was valid within `history_ms`.
    ///
    /// A version is valid until its successor, however old it is itself.
    pub(super) fn may_hold_versions(self, history_ms: i64) -> bool {
        self.next_ms.is_none_or(|next_ms| self.stream_time_ms.saturating_sub(history_ms) < next_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: i64 = 3_600_000;
    const RETENTION_MS: i64 = 10 * HOUR_MS;

    fn gap(next_hours_ago: i64, stream_time_hours_ago: i64) -> Gap {
        Gap {
            next_ms: Some(-next_hours_ago * HOUR_MS),
            stream_time_ms: -stream_time_hours_ago * HOUR_MS,
            now_ms: 0,
        }
    }

    #[test]
    fn changelog_gap_is_a_loss_unless_its_windows_had_expired() {
        let unlimited = TopicLimits::default();
        let by_age = TopicLimits { max_age_ms: Some(34 * HOUR_MS), ..unlimited };
        let by_size = TopicLimits { has_size_limit: true, ..by_age };
        let matters =
            |gap: Gap| [unlimited, by_age, by_size].map(|limits| gap.may_hold_windows(RETENTION_MS, limits));
        assert_eq!(matters(gap(100, 95)), [true, true, true]);
        assert_eq!(matters(gap(100, 90)), [false, true, false]);
        assert_eq!(matters(gap(100, 80)), [false, false, false]);
        assert_eq!(matters(gap(25, 25)), [true, true, true]);
        assert_eq!(matters(gap(24, 24)), [false, false, true]);
        assert_eq!(matters(Gap { next_ms: None, ..gap(0, 0) }), [true, true, true]);
    }

    #[test]
    fn a_raised_retention_does_not_hide_a_loss() {
        let raised = TopicLimits { max_age_ms: Some(1000 * HOUR_MS), ..TopicLimits::default() };
        assert!(gap(100, 95).may_hold_windows(RETENTION_MS, raised));
    }

    #[test]
    fn versioned_changelog_gap_is_a_loss_within_history_retention() {
        assert_eq!(
            [gap(100, 95), gap(100, 90)].map(|gap| gap.may_hold_versions(RETENTION_MS)),
            [true, false]
        );
    }
}
