//! Renders an application's metrics for Prometheus, under Kafka Streams' metric names.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use prometheus_client::encoding::{EncodeLabelSet, text};
use prometheus_client::metrics::counter::{ConstCounter, Counter};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::registry::Registry;

use super::latencies::Latencies;
use super::node_counts::AllNodeCounts;
use crate::runtime::status::{ApplicationState, Status};
use crate::state::PublishedState;
use crate::topology::Topology;

/// Collects the client, thread, processor node and store metrics of one application.
pub(crate) struct MetricsCollector {
    pub(crate) application_id: String,
    pub(crate) topology: Topology,
    pub(crate) node_counts: Arc<AllNodeCounts>,
    pub(crate) latencies: Latencies,
    pub(crate) status: Arc<Status>,
    pub(crate) published: Arc<PublishedState>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct StateLabels {
    state: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ThreadLabels {
    application_id: String,
    /// Counted from 1, as in the names of the threads.
    thread_id: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct NodeLabels {
    application_id: String,
    task_id: String,
    processor_node_id: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct StoreLabels {
    application_id: String,
    store: String,
    partition: i32,
}

impl MetricsCollector {
    /// Returns the current metrics in the Prometheus text format.
    ///
    /// # Errors
    /// Never fails, because writing to a string cannot fail.
    pub(crate) fn render(&self) -> Result<String, fmt::Error> {
        let mut registry = Registry::with_prefix("kafka_streams");
        let application_id = ("application_id".into(), self.application_id.clone().into());
        self.client(registry.sub_registry_with_label(application_id));
        self.threads(&mut registry);
        self.nodes(&mut registry);
        self.stores(&mut registry);
        let mut text = String::new();
        text::encode(&mut text, &registry)?;
        Ok(text)
    }

    fn client(&self, registry: &mut Registry) {
        use ApplicationState::{Failed, Running, Starting, Stopped, Stopping};
        let current = self.status.state();
        let states = Family::<StateLabels, Gauge>::default();
        for state in [Starting, Running, Stopping, Stopped, Failed] {
            let labels = StateLabels { state: format!("{state:?}").to_lowercase() };
            states.get_or_create(&labels).set(i64::from(state == current));
        }
        registry.register("client_state", "1 for the current state of the application", states);
        let is_failing = ConstGauge::new(i64::from(self.status.is_failing()));
        registry.register(
            "client_failing",
            "1 during an outage, and until a replaced thread commits",
            is_failing,
        );
        let alive = ConstGauge::new(i64::try_from(self.status.alive_threads()).unwrap_or(i64::MAX));
        registry.register("alive_stream_threads", "Stream threads that have not stopped", alive);
        let failed = ConstCounter::new(self.status.failed_threads());
        registry.register(
            "failed_stream_threads",
            "Failures of stream threads, also of replaced ones",
            failed,
        );
        let Latencies { process, commit } = self.latencies.clone();
        registry.register("process_latency_seconds", "Time of a task for one batch of records", process);
        registry.register("commit_latency_seconds", "Time of a thread for one commit", commit);
    }

    fn threads(&self, registry: &mut Registry) {
        let counter = Family::<ThreadLabels, Counter>::default;
        let processed = counter();
        let dropped = counter();
        let restored = counter();
        let committed = counter();
        let punctuated = counter();
        let remaining = Family::<ThreadLabels, Gauge>::default();
        for (number, (metrics, restoring)) in (1..).zip(self.status.thread_metrics()) {
            let labels = ThreadLabels { application_id: self.application_id.clone(), thread_id: number };
            processed.get_or_create(&labels).inc_by(metrics.processed_records);
            dropped.get_or_create(&labels).inc_by(metrics.dropped_records);
            committed.get_or_create(&labels).inc_by(metrics.commits);
            punctuated.get_or_create(&labels).inc_by(metrics.punctuations);
            restored.get_or_create(&labels).inc_by(restoring.restored_records);
            let left = i64::try_from(restoring.remaining_records).unwrap_or(i64::MAX);
            remaining.get_or_create(&labels).set(left);
        }
        registry.register("thread_process", "Records processed from source topics", processed);
        registry.register("task_commit", "Commits, counted once per task with uncommitted work", committed);
        registry.register("task_punctuate", "Punctuations", punctuated);
        registry.register("task_dropped_records", "Records dropped by Kafka Streams' rules", dropped);
        registry.register("task_restore", "Changelog records restored for active tasks", restored);
        registry.register("task_restore_remaining_records", "Changelog records left to restore", remaining);
    }

    fn nodes(&self, registry: &mut Registry) {
        let processed = Family::<NodeLabels, Counter>::default();
        for (task, node, count) in self.node_counts.all() {
            let labels = NodeLabels {
                application_id: self.application_id.clone(),
                task_id: task.to_string(),
                processor_node_id: self.topology.nodes()[node].name.clone(),
            };
            processed.get_or_create(&labels).inc_by(count);
        }
        registry.register("processor_node_process", "Records received by a processor node", processed);
    }

    fn stores(&self, registry: &mut Registry) {
        let mut gauges: BTreeMap<&str, Family<StoreLabels, Gauge>> = BTreeMap::new();
        for (store, partition, properties) in self.published.properties() {
            let labels = StoreLabels { application_id: self.application_id.clone(), store, partition };
            for (name, value) in properties {
                let gauge = gauges.entry(name).or_default().get_or_create(&labels).clone();
                gauge.set(i64::try_from(value).unwrap_or(i64::MAX));
            }
        }
        for (name, gauge) in gauges {
            let metric = format!("state_{}", name.replace('-', "_"));
            registry.register(metric, format!("RocksDB's {name} of a store"), gauge);
        }
    }
}
