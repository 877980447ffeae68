//! Broker metrics, under the names that Strimzi's dashboards and alerts use. This file has the counters, `requests` times the
//! requests, and `logs` and `groups` read their values at each scrape.

pub(crate) mod failures;
pub(crate) mod groups;
pub(crate) mod logs;
pub(crate) mod requests;

use std::sync::atomic::AtomicU64;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

use self::requests::RequestMetrics;
use crate::fetch_session::sessions::SessionCounts;
use crate::partition::cleaner_metrics::CleanerMetrics;
use crate::replication::metrics::ReplicationMetrics;

/// The label `topic`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct TopicLabel {
    topic: String,
}

/// Counters of one broker.
#[derive(Debug)]
pub(crate) struct Metrics {
    pub(crate) registry: Registry,
    pub(crate) requests: RequestMetrics,
    pub(crate) connections: Counter<u64, AtomicU64>,
    pub(crate) request_panics: Counter<u64, AtomicU64>,
    open_connections: Gauge,
    bytes_in: Family<TopicLabel, Counter>,
    bytes_out: Family<TopicLabel, Counter>,
    messages_in: Family<TopicLabel, Counter>,
    failed_produce: Counter,
    failed_fetch: Counter,
    fetch_sessions: Gauge,
    fetch_session_partitions: Gauge,
    fetch_session_evictions: Counter,
    pub(crate) cleaner: CleanerMetrics,
    pub(crate) replication: ReplicationMetrics,
}

/// Counts a connection as open until dropped.
pub(crate) struct OpenConnection(Gauge);

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.0.dec();
    }
}

impl Metrics {
    /// Creates and registers all metrics.
    pub(crate) fn new(sync_times_ms: Histogram) -> Self {
        let mut registry = Registry::default();
        registry.register(
            "kafka_log_logflushstats_logflushrateandtimems",
            "Time to sync a log, in milliseconds",
            sync_times_ms,
        );
        let mut metrics = Self {
            requests: RequestMetrics::new(&mut registry),
            registry,
            connections: Counter::default(),
            request_panics: Counter::default(),
            open_connections: Gauge::default(),
            bytes_in: Family::default(),
            bytes_out: Family::default(),
            messages_in: Family::default(),
            failed_produce: Counter::default(),
            failed_fetch: Counter::default(),
            fetch_sessions: Gauge::default(),
            fetch_session_partitions: Gauge::default(),
            fetch_session_evictions: Counter::default(),
            cleaner: CleanerMetrics::default(),
            replication: ReplicationMetrics::default(),
        };
        metrics.register();
        metrics
    }

    /// Counts one connection as open until the result is dropped.
    pub(crate) fn count_open_connection(&self) -> OpenConnection {
        self.open_connections.inc();
        OpenConnection(self.open_connections.clone())
    }

    /// Counts records produced to `topic`.
    pub(crate) fn count_produced(&self, topic: &str, records: u64, size_bytes: u64) {
        let label = TopicLabel { topic: topic.to_owned() };
        self.messages_in.get_or_create(&label).inc_by(records);
        self.bytes_in.get_or_create(&label).inc_by(size_bytes);
    }

    /// Counts bytes fetched from `topic`.
    pub(crate) fn count_fetched(&self, topic: &str, size_bytes: u64) {
        self.bytes_out.get_or_create(&TopicLabel { topic: topic.to_owned() }).inc_by(size_bytes);
    }

    /// Counts a failed partition of a Produce request.
    pub(crate) fn count_failed_produce(&self) {
        self.failed_produce.inc();
    }

    /// Counts a failed partition of a Fetch request.
    pub(crate) fn count_failed_fetch(&self) {
        self.failed_fetch.inc();
    }

    /// Updates the fetch session metrics.
    pub(crate) fn set_fetch_sessions(&self, counts: SessionCounts) {
        self.fetch_sessions.set(i64::try_from(counts.sessions).unwrap_or(i64::MAX));
        self.fetch_session_partitions.set(i64::try_from(counts.partitions).unwrap_or(i64::MAX));
        self.fetch_session_evictions.inc_by(counts.new_evictions);
    }

    /// Removes the series of a deleted topic.
    pub(crate) fn forget_topic(&self, topic: &str) {
        let label = TopicLabel { topic: topic.to_owned() };
        for family in [&self.bytes_in, &self.bytes_out, &self.messages_in] {
            family.remove(&label);
        }
    }

    fn register(&mut self) {
        let topics = [
            ("messagesin", "Records appended by clients", self.messages_in.clone()),
            ("bytesin", "Bytes of record batches appended by clients", self.bytes_in.clone()),
            ("bytesout", "Bytes of record batches sent to consumers", self.bytes_out.clone()),
        ];
        for (name, help, family) in topics {
            self.registry.register(format!("kafka_server_brokertopicmetrics_{name}"), help, family);
        }
        let counters = [
            (
                "kafka_server_brokertopicmetrics_failedproducerequests",
                "Partitions that failed in Produce requests",
                self.failed_produce.clone(),
            ),
            (
                "kafka_server_brokertopicmetrics_failedfetchrequests",
                "Partitions that failed in Fetch requests",
                self.failed_fetch.clone(),
            ),
            (
                "kafka_server_fetchsessioncache_incrementalfetchsessionevictions",
                "Fetch sessions evicted from the cache",
                self.fetch_session_evictions.clone(),
            ),
            (
                "kafka_server_socket_server_metrics_connection_creation",
                "Connections accepted",
                self.connections.clone(),
            ),
            (
                "tidemill_request_panics",
                "Requests that panicked, each closing its connection",
                self.request_panics.clone(),
            ),
        ];
        for (name, help, counter) in counters {
            self.registry.register(name, help, counter);
        }
        self.cleaner.register(&mut self.registry);
        self.replication.register(&mut self.registry);
        let gauges = [
            (
                "kafka_server_socket_server_metrics_connection_count",
                "Open connections",
                self.open_connections.clone(),
            ),
            (
                "kafka_server_fetchsessioncache_numincrementalfetchsessions",
                "Cached fetch sessions",
                self.fetch_sessions.clone(),
            ),
            (
                "kafka_server_fetchsessioncache_numincrementalfetchpartitionscached",
                "Partitions in cached fetch sessions",
                self.fetch_session_partitions.clone(),
            ),
        ];
        for (name, help, gauge) in gauges {
            self.registry.register(name, help, gauge);
        }
    }
}
