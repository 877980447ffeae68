//! Metrics of the log cleaner and the scrubber.

use std::sync::atomic::AtomicU64;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

#[derive(Debug, Default)]
pub(crate) struct CleanerMetrics {
    pub(super) passes: Counter<u64, AtomicU64>,
    pub(super) bytes_read: Counter<u64, AtomicU64>,
    pub(super) bytes_written: Counter<u64, AtomicU64>,
    pub(super) records_removed: Counter<u64, AtomicU64>,
    pub(super) uncleanable: Gauge,
    pub(super) max_dirty_percent: Gauge,
    pub(super) bytes_scrubbed: Counter<u64, AtomicU64>,
    pub(super) walks: Counter<u64, AtomicU64>,
    pub(crate) damaged_batches: Gauge,
}

impl CleanerMetrics {
    /// Registers the metrics, under Kafka's names where Kafka has an equivalent.
    pub(crate) fn register(&self, registry: &mut Registry) {
        let counters = [
            ("tidemill_log_cleaner_passes", "Completed compaction passes", &self.passes),
            ("tidemill_log_cleaner_bytes_read", "Bytes read by compactions", &self.bytes_read),
            ("tidemill_log_cleaner_bytes_written", "Bytes kept by compactions", &self.bytes_written),
            ("tidemill_log_cleaner_records_removed", "Records removed by compactions", &self.records_removed),
            ("tidemill_log_scrub_bytes", "Bytes verified by the scrubber", &self.bytes_scrubbed),
            ("tidemill_log_scrub_walks", "Completed scrubber passes over all logs", &self.walks),
        ];
        for (name, help, counter) in counters {
            registry.register(name, help, counter.clone());
        }
        let gauges = [
            (
                "kafka_log_logcleanermanager_uncleanable_partitions_count",
                "Partitions excluded from compaction after an error",
                &self.uncleanable,
            ),
            (
                "kafka_log_logcleanermanager_max_dirty_percent",
                "Dirty percentage of the dirtiest compacted log",
                &self.max_dirty_percent,
            ),
            (
                "tidemill_log_damaged_batches",
                "Corrupt batches found by the scrubber, which are not served",
                &self.damaged_batches,
            ),
        ];
        for (name, help, gauge) in gauges {
            registry.register(name, help, gauge.clone());
        }
    }
}
