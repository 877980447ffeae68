//! Task metrics: the standard Kafka Connect metrics of every task, and the gauges that its connector reports.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tidemill_connect_api::Gauges;

/// The count, sum and maximum of a series of samples.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct Samples {
    count: f64,
    sum: f64,
    pub(crate) max: f64,
}

impl Samples {
    /// Adds a sample.
    pub(crate) fn add(&mut self, value: f64) {
        self.count += 1.0;
        self.sum += value;
        self.max = self.max.max(value);
    }

    /// Adds a duration, in milliseconds.
    pub(crate) fn add_time(&mut self, time: Duration) {
        self.add(time.as_secs_f64() * 1000.0);
    }

    /// Returns the average, or 0 if there are no samples.
    pub(crate) fn average(&self) -> f64 {
        if self.count > 0.0 { self.sum / self.count } else { 0.0 }
    }
}

/// The standard metrics of a task, since it started on this worker.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct TaskCounts {
    /// Records polled from the source or consumed from topics.
    pub(crate) read: u64,
    /// Records sent to topics or passed to the sink.
    pub(crate) written: u64,
    /// Records in flight: not yet acknowledged or flushed.
    pub(crate) active: u64,
    pub(crate) batch_size: Samples,
    /// The duration of a source's polls or a sink's puts.
    pub(crate) batch_time_ms: Samples,
    pub(crate) commit_time_ms: Samples,
    pub(crate) failed_commits: u64,
    pub(crate) partitions: u64,
    /// The maximum lag of a sink's partitions, in records.
    pub(crate) lag: u64,
    pub(crate) skipped: u64,
    pub(crate) failures: u64,
    pub(crate) retries: u64,
    pub(crate) logged: u64,
    pub(crate) dead_letters: u64,
    pub(crate) failed_dead_letters: u64,
    /// Milliseconds since the Unix epoch.
    pub(crate) last_error_ms: i64,
}

/// The metrics of one task, shared between its thread and the metrics endpoint.
#[derive(Debug, Default)]
pub(crate) struct TaskMetrics {
    counts: Mutex<TaskCounts>,
    of_connector: Mutex<BTreeMap<&'static str, f64>>,
}

impl TaskMetrics {
    /// Updates the standard metrics.
    pub(crate) fn count(&self, change: impl FnOnce(&mut TaskCounts)) {
        change(&mut self.counts.lock());
    }

    /// Returns a snapshot of the standard metrics.
    pub(crate) fn counts(&self) -> TaskCounts {
        self.counts.lock().clone()
    }

    /// Returns the gauges that the connector reported.
    pub(crate) fn of_connector(&self) -> BTreeMap<&'static str, f64> {
        self.of_connector.lock().clone()
    }
}

impl Gauges for TaskMetrics {
    fn set(&self, name: &'static str, value: f64) {
        self.of_connector.lock().insert(name, value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn measurements_have_an_average_and_a_maximum() {
        let mut measured = Samples::default();
        assert_eq!((measured.average(), measured.max), (0.0, 0.0));
        measured.add_time(Duration::from_millis(10));
        measured.add(20.0);
        assert_eq!((measured.average(), measured.max), (15.0, 20.0));
    }
}
