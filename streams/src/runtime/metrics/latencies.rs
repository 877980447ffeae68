//! The durations of processing and of commits, over all threads of an application.

use prometheus_client::metrics::histogram::Histogram;

/// The upper bounds of the buckets, in seconds.
const BUCKETS: [f64; 12] = [0.0001, 0.0005, 0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1.0, 5.0, 10.0, 30.0];

/// Histograms in seconds. Clones share their counts.
#[derive(Clone)]
pub(crate) struct Latencies {
    /// The turns of tasks that have processed records.
    pub(crate) process: Histogram,
    /// The commits that had something to commit.
    pub(crate) commit: Histogram,
}

impl Default for Latencies {
    fn default() -> Self {
        Self { process: Histogram::new(BUCKETS), commit: Histogram::new(BUCKETS) }
    }
}
