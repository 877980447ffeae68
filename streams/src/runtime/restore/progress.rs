//! Measures and logs the progress and rate of state restoration.

use std::sync::Arc;
use std::time::Duration;

/// How often the progress of a long restore is logged.
const TIME_BETWEEN_LOGS: Duration = Duration::from_secs(10);

/// The progress of state restoration for an application's active tasks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RestoreProgress {
    /// The number of tasks being restored.
    pub tasks: usize,
    /// Records restored since the first of these tasks began restoring, including those of tasks that have
    /// finished.
    pub restored_records: u64,
    /// The bytes of these records, uncompressed.
    pub restored_bytes: u64,
    /// Records left to restore, including transaction markers.
    pub remaining_records: u64,
    /// The average restore rate.
    pub records_per_second: u64,
    /// The estimated remaining time at this rate; `None` before the first records.
    pub time_left: Option<Duration>,
}

impl RestoreProgress {
    /// Adds the progress of another thread.
    pub(crate) fn add(&mut self, other: &Self) {
        self.tasks += other.tasks;
        self.restored_records += other.restored_records;
        self.restored_bytes += other.restored_bytes;
        self.remaining_records += other.remaining_records;
        self.records_per_second += other.records_per_second;
        // Threads restore in parallel, so the slowest one determines the remaining time.
        self.time_left = self.time_left.max(other.time_left);
    }

    /// Computes the rate and remaining time, given the time `elapsed` so far.
    fn measure(&mut self, elapsed: Duration) {
        let elapsed_ms = u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX);
        let rate = self.restored_records.saturating_mul(1_000).checked_div(elapsed_ms);
        self.records_per_second = rate.unwrap_or_default();
        self.time_left = self.remaining_records.checked_div(self.records_per_second).map(Duration::from_secs);
    }
}

/// The position of one partition of a store that an active task is restoring.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RestoringStore {
    /// The store's name.
    pub store: Arc<str>,
    /// The partition.
    pub partition: i32,
    /// The next changelog offset to restore.
    pub offset: i64,
    /// The changelog offset at which the restore ends.
    pub end_offset: i64,
}

/// Times the restore of a thread and periodically logs its progress.
#[derive(Debug, Default)]
pub(crate) struct RestoreWatch {
    /// When the restore began, and when it was last logged.
    times: Option<(Duration, Duration)>,
}

impl RestoreWatch {
    /// Fills in the rate and remaining time of `progress`, and logs it when due.
    pub(crate) fn note(&mut self, now: Duration, progress: &mut RestoreProgress) {
        if progress.tasks == 0 {
            self.times = None;
            return;
        }
        let (began, logged) = self.times.get_or_insert((now, now));
        progress.measure(now.saturating_sub(*began));
        if now.saturating_sub(*logged) < TIME_BETWEEN_LOGS {
            return;
        }
        *logged = now;
        let RestoreProgress { tasks, restored_records, restored_bytes, remaining_records, .. } = *progress;
        tracing::info!(
            tasks,
            restored_records,
            restored_bytes,
            remaining_records,
            records_per_second = progress.records_per_second,
            seconds_left = progress.time_left.map(|time_left| time_left.as_secs()),
            "restoring state"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restore_reports_rate_and_remaining_time() {
        let mut watch = RestoreWatch::default();
        let mut first = RestoreProgress { tasks: 2, remaining_records: 900, ..RestoreProgress::default() };
        watch.note(Duration::from_secs(5), &mut first);
        assert_eq!((first.records_per_second, first.time_left), (0, None));
        let mut next = RestoreProgress { restored_records: 300, remaining_records: 600, ..first };
        watch.note(Duration::from_secs(7), &mut next);
        assert_eq!((next.records_per_second, next.time_left), (150, Some(Duration::from_secs(4))));
        let slower = RestoreProgress { time_left: Some(Duration::from_secs(9)), ..next };
        next.add(&slower);
        assert_eq!((next.records_per_second, next.time_left), (300, Some(Duration::from_secs(9))));
    }

    #[test]
    fn rate_is_reset_for_the_next_restore() {
        let mut watch = RestoreWatch::default();
        watch.note(Duration::ZERO, &mut RestoreProgress { tasks: 1, ..RestoreProgress::default() });
        watch.note(Duration::from_secs(60), &mut RestoreProgress::default());
        let mut later = RestoreProgress { tasks: 1, restored_records: 10, ..RestoreProgress::default() };
        watch.note(Duration::from_secs(99), &mut later);
        later.restored_records = 20;
        watch.note(Duration::from_secs(100), &mut later);
        assert_eq!(later.records_per_second, 20);
    }
}
