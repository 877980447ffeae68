//! Tracks the progress of a snapshot for periodic log lines, with an estimate of the remaining time.

use std::fmt;
use std::time::Duration;

/// Interval between log lines.
const INTERVAL: Duration = Duration::from_secs(10);

/// The progress of a snapshot. Times are monotonic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SnapshotProgress {
    pub(crate) tables: usize,
    pub(crate) remaining_tables: usize,
    pub(crate) rows: usize,
    blocks: u64,
    done_blocks: u64,
    began: Duration,
    told: Duration,
}

impl SnapshotProgress {
    /// Starts tracking a snapshot of the given size.
    pub(crate) fn new(tables: usize, blocks: u64, now: Duration) -> Self {
        Self { tables, remaining_tables: tables, rows: 0, blocks, done_blocks: 0, began: now, told: now }
    }

    /// Counts completed blocks.
    pub(super) fn add_blocks(&mut self, blocks: u64) {
        self.done_blocks += blocks;
    }

    /// Returns the elapsed time.
    pub(crate) fn duration(&self, now: Duration) -> Duration {
        now.saturating_sub(self.began)
    }

    /// Returns whether a log line is due, and if so restarts the interval.
    pub(crate) fn is_due(&mut self, now: Duration) -> bool {
        let is_due = now.saturating_sub(self.told) >= INTERVAL;
        if is_due {
            self.told = now;
        }
        is_due
    }

    /// Returns the progress in displayable form.
    pub(crate) fn report(&self, now: Duration) -> ProgressReport<'_> {
        ProgressReport { progress: self, duration: self.duration(now) }
    }
}

/// A line for the log.
pub(crate) struct ProgressReport<'a> {
    progress: &'a SnapshotProgress,
    duration: Duration,
}

impl fmt::Display for ProgressReport<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let SnapshotProgress { tables, remaining_tables, rows, blocks, done_blocks, .. } = self.progress;
        let seconds = self.duration.as_secs_f64().max(0.001);
        let rate = *rows as f64 / seconds;
        write!(formatter, "{} of {tables} tables, {rows} rows, {rate:.0} rows/s", tables - remaining_tables)?;
        if (1..*blocks).contains(done_blocks) {
            let done = *done_blocks as f64 / *blocks as f64;
            let left = seconds / done - seconds;
            write!(formatter, ", {:.0} %, about {left:.0} s left", done * 100.0)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_is_reported_periodically_with_an_estimate() {
        let second = Duration::from_secs;
        let mut progress = SnapshotProgress::new(3, 1000, second(5));
        assert_eq!(progress.report(second(6)).to_string(), "0 of 3 tables, 0 rows, 0 rows/s");
        progress.add_blocks(250);
        progress.rows = 4000;
        progress.remaining_tables = 2;
        assert!(!progress.is_due(second(14)) && progress.is_due(second(15)) && !progress.is_due(second(16)));
        let expected = "1 of 3 tables, 4000 rows, 400 rows/s, 25 %, about 30 s left";
        assert_eq!(progress.report(second(15)).to_string(), expected);
    }
}
