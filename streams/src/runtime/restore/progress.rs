//! How far and how fast state is restored, for the outside and for the log.

use std::time::Duration;

/// How often a long restore is told of.
const TIME_BETWEEN_LOGS: Duration = Duration::from_secs(10);

/// How far the state of an application is restored that its tasks need to run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RestoreProgress {
    /// Tasks that wait for their state.
    pub tasks: usize,
    /// Records that were read since the first of them began to wait, also for those that run by now.
    pub restored_records: u64,
    /// The bytes of these records, uncompressed.
    pub restored_bytes: u64,
    /// Records that are left to read; some of them may be markers of transactions.
    pub remaining_records: u64,
    /// How many records were read in a second, on average.
    pub records_per_second: u64,
    /// How long the rest takes at this rate; nothing before the first records.
    pub time_left: Option<Duration>,
}

impl RestoreProgress {
    /// Adds that of another thread.
    pub(crate) fn add(&mut self, other: &Self) {
        self.tasks += other.tasks;
        self.restored_records += other.restored_records;
        self.restored_bytes += other.restored_bytes;
        self.remaining_records += other.remaining_records;
        self.records_per_second += other.records_per_second;
        // Threads restore side by side: the slowest one decides.
        self.time_left = self.time_left.max(other.time_left);
    }

    /// Says how fast that was, if it took `elapsed`.
    fn measure(&mut self, elapsed: Duration) {
        let elapsed_ms = u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX);
        let rate = self.restored_records.saturating_mul(1_000).checked_div(elapsed_ms);
        self.records_per_second = rate.unwrap_or_default();
        self.time_left = self.remaining_records.checked_div(self.records_per_second).map(Duration::from_secs);
    }
}

/// Measures the restore of a thread and tells from time to time how far a long one has come.
#[derive(Debug, Default)]
pub(crate) struct RestoreWatch {
    /// When the restore began, and when it was told of last.
    times: Option<(Duration, Duration)>,
}

impl RestoreWatch {
    /// Adds to the progress at `now` how fast it is, and logs it if that is due.
    pub(crate) fn note(&mut self, now: Duration, progress: &mut RestoreProgress) {
        if progress.tasks == 0 {
            self.times = None;
            return;
        }
        let (began, told) = self.times.get_or_insert((now, now));
        progress.measure(now.saturating_sub(*began));
        if now.saturating_sub(*told) < TIME_BETWEEN_LOGS {
            return;
        }
        *told = now;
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
    fn a_restore_tells_how_fast_it_is_and_how_long_it_will_take() {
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
    fn the_next_restore_is_measured_anew() {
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
