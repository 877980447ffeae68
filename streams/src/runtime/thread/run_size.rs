//! Adapts the size of runs (records processed together) to their cost, so that slow records delay neither
//! commits nor polls.

use std::time::Duration;

/// The maximum processing time between polls. Longer would risk eviction from the group and delay restoration
/// and shutdown.
pub(super) const MAX_PROCESSING: Duration = Duration::from_secs(1);
/// The run size until the time per record has been measured.
const FIRST_RECORDS: usize = 10;

/// The most recently measured processing time per record.
#[derive(Debug, Default)]
pub(super) struct Pace {
    record_time: Duration,
}

impl Pace {
    /// Returns how many records fit into `interval` and [`MAX_PROCESSING`]: at least one, at most `limit`.
    pub(super) fn records_within(&self, interval: Duration, limit: usize) -> usize {
        let fitting = interval.min(MAX_PROCESSING).as_nanos().checked_div(self.record_time.as_nanos());
        let fitting = fitting.map_or(FIRST_RECORDS, |count| usize::try_from(count).unwrap_or(usize::MAX));
        fitting.clamp(1, limit)
    }

    /// Records the processing time of a number of records.
    pub(crate) fn note(&mut self, records: usize, took: Duration) {
        if let Ok(records @ 1..) = u32::try_from(records) {
            self.record_time = took / records;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_records_shrink_the_run_size() {
        let interval = Duration::from_millis(100);
        let mut pace = Pace::default();
        assert_eq!(pace.records_within(interval, 1_000), FIRST_RECORDS);
        for (took_ms, fitting) in [(1, 1_000), (500, 200), (5_000, 20), (500_000, 1)] {
            pace.note(1_000, Duration::from_millis(took_ms));
            assert_eq!(pace.records_within(interval, 1_000), fitting, "{took_ms} ms for a thousand");
        }
        pace.note(1_000, Duration::from_secs(10));
        assert_eq!(pace.records_within(Duration::from_secs(30), 1_000), 100);
    }
}
