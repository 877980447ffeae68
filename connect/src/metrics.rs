//! `/metrics`: the worker's Prometheus metrics, under the names that Strimzi's Kafka Connect dashboards and
//! alerts use.
//!
//! Rates are omitted, because Prometheus derives them from the counters.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tidemill_http::metrics::{Labels, Registry, counter, gauge, single};

use crate::plugins::with_defaults;
use crate::storage::{StoredConnector, TaskId, TaskState};
use crate::worker::{Herder, TaskCounts, TaskMetrics};

/// A metric's name, help text and accessor.
type MetricDefinition = (&'static str, &'static str, fn(&TaskCounts) -> f64);

/// Gauges of every task.
const OF_TASKS: &[MetricDefinition] = &[
    ("connector_task_batch_size_avg", "Average records per batch", |counts| counts.batch_size.average()),
    ("connector_task_batch_size_max", "Records in the largest batch", |counts| counts.batch_size.max),
    ("connector_task_offset_commit_avg_time_ms", "Average time to commit offsets", |counts| {
        counts.commit_time_ms.average()
    }),
    ("connector_task_offset_commit_max_time_ms", "Maximum time to commit offsets", |counts| {
        counts.commit_time_ms.max
    }),
    ("task_error_last_error_timestamp", "Time of the last record error", |counts| {
        counts.last_error_ms as f64
    }),
];
/// Counters of every task.
const TOTALS_OF_TASKS: &[MetricDefinition] = &[
    ("connector_task_offset_commit_failure", "Failed offset commits", |counts| counts.failed_commits as f64),
    ("task_error_total_record_errors", "Record processing errors", |counts| counts.failures as f64),
    ("task_error_total_record_failures", "Records that failed", |counts| counts.failures as f64),
    ("task_error_total_records_skipped", "Records that were skipped", |counts| counts.skipped as f64),
    ("task_error_total_retries", "Task restarts after a retriable error", |counts| counts.retries as f64),
    ("task_error_total_errors_logged", "Skipped records that were logged", |counts| counts.logged as f64),
    ("task_error_deadletterqueue_produce_requests", "Records sent to the dead letter queue", |counts| {
        counts.dead_letters as f64
    }),
    ("task_error_deadletterqueue_produce_failures", "Failed writes to the dead letter queue", |counts| {
        counts.failed_dead_letters as f64
    }),
];
const OF_SOURCES: &[MetricDefinition] = &[
    ("source_task_source_record_active_count", "Records sent but not yet acknowledged", |counts| {
        counts.active as f64
    }),
    ("source_task_poll_batch_avg_time_ms", "Average poll time", |counts| counts.batch_time_ms.average()),
    ("source_task_poll_batch_max_time_ms", "Maximum poll time", |counts| counts.batch_time_ms.max),
];
const TOTALS_OF_SOURCES: &[MetricDefinition] = &[
    ("source_task_source_record_poll", "Records polled from the source", |counts| counts.read as f64),
    ("source_task_source_record_write", "Records that were sent to topics", |counts| counts.written as f64),
];
const OF_SINKS: &[MetricDefinition] = &[
    ("sink_task_partition_count", "Partitions assigned to the task", |counts| counts.partitions as f64),
    ("sink_task_sink_record_active_count", "Records not yet flushed", |counts| counts.active as f64),
    ("sink_task_sink_record_lag_max", "Maximum lag of any assigned partition, in records", |counts| {
        counts.lag as f64
    }),
    ("sink_task_put_batch_avg_time_ms", "Average put time", |counts| counts.batch_time_ms.average()),
    ("sink_task_put_batch_max_time_ms", "Maximum put time", |counts| counts.batch_time_ms.max),
];
const TOTALS_OF_SINKS: &[MetricDefinition] = &[
    ("sink_task_sink_record_read", "Records that were read from topics", |counts| counts.read as f64),
    ("sink_task_sink_record_send", "Records passed to the sink", |counts| counts.written as f64),
];

/// Debezium's snapshot metrics; its other metrics belong to the streaming context.
const OF_SNAPSHOTS: [&str; 7] = [
    "SnapshotRunning",
    "SnapshotCompleted",
    "SnapshotPaused",
    "SnapshotDurationInSeconds",
    "TotalTableCount",
    "RemainingTableCount",
    "RowsScanned",
];

/// A task running on this worker.
struct TaskSnapshot {
    id: TaskId,
    metrics: Arc<TaskMetrics>,
    counts: TaskCounts,
    connector: StoredConnector,
    state: TaskState,
    is_sink: bool,
}

impl TaskSnapshot {
    fn labels(&self) -> Labels {
        vec![("connector", self.id.connector.clone()), ("task", self.id.number.to_string())]
    }

    /// Returns the labels for a Debezium metric, if the connector has a Debezium class or a preset of one.
    fn debezium_labels(&self, metric: &str) -> Option<Labels> {
        let value = |key: &str| self.connector.config.get(key).map_or("", |value| value.trim());
        let class = match value("connector.class") {
            "tidemill.PostgresSource" => "PostgresConnector",
            class => class.strip_prefix("io.debezium.connector.")?,
        };
        let simple = class.rsplit('.').next().unwrap_or(class);
        let plugin = simple.trim_end_matches("Connector").to_ascii_lowercase();
        let server = value("topic.prefix").to_owned();
        let context = if OF_SNAPSHOTS.contains(&metric) { "snapshot" } else { "streaming" };
        let own = vec![("plugin", plugin), ("name", server), ("context", context.to_owned())];
        Some([self.labels(), own].concat())
    }
}

/// Reads the current metrics.
pub(crate) async fn collect(herder: &Herder) -> Registry {
    let metrics = herder.metrics().await;
    let running = metrics.into_iter().filter_map(|(id, metrics)| {
        let mut connector = herder.connector(&id.connector).ok()?;
        if let Some(plugin) =
            connector.config.get("connector.class").and_then(|class| herder.plugins().find(class))
        {
            connector.config = with_defaults(plugin.as_ref(), &connector.config);
        }
        let state = herder.status(&id.connector, Some(id.number)).state;
        let is_sink = herder.is_sink(&connector.config);
        Some(TaskSnapshot { counts: metrics.counts(), id, metrics, connector, state, is_sink })
    });
    let running: Vec<TaskSnapshot> = running.collect();
    let mut registry = Registry::default();
    let kafka = registry.sub_registry_with_prefix("kafka_connect");
    of_worker(kafka, &running);
    if let Some((count, since_last)) = herder.rebalances() {
        of_rebalances(kafka, count, since_last);
    }
    let (sinks, sources): (Vec<&TaskSnapshot>, Vec<&TaskSnapshot>) =
        running.iter().partition(|task| task.is_sink);
    of_tasks(kafka, &running.iter().collect::<Vec<_>>(), OF_TASKS, TOTALS_OF_TASKS);
    of_tasks(kafka, &sources, OF_SOURCES, TOTALS_OF_SOURCES);
    of_tasks(kafka, &sinks, OF_SINKS, TOTALS_OF_SINKS);
    of_connectors(&mut registry, &running);
    registry
}

fn of_worker(registry: &mut Registry, running: &[TaskSnapshot]) {
    let mut connectors: BTreeMap<&str, Vec<TaskState>> = BTreeMap::new();
    for task in running {
        connectors.entry(&task.id.connector).or_default().push(task.state);
    }
    for (name, help, value) in [
        ("worker_connector_count", "Connectors with tasks on this worker", connectors.len()),
        ("worker_task_count", "Tasks on this worker", running.len()),
    ] {
        gauge(registry, name, help, single(value as f64));
    }
    let count = |is_meant: &dyn Fn(TaskState) -> bool| {
        let counts = connectors.iter().map(|(connector, states)| {
            let count = states.iter().filter(|state| is_meant(**state)).count();
            (vec![("connector", (*connector).to_owned())], count as f64)
        });
        counts.collect::<Vec<_>>()
    };
    let total = "Tasks of the connector on this worker";
    gauge(registry, "worker_connector_total_task_count", total, count(&|_| true));
    for (state, name) in TaskState::ALL.iter().filter(|(state, _)| *state != TaskState::Stopped) {
        let name = name.to_ascii_lowercase();
        let help = format!("Tasks of the connector on this worker that are {name}");
        gauge(
            registry,
            &format!("worker_connector_{name}_task_count"),
            &help,
            count(&|other| other == *state),
        );
    }
    let status = running.iter().map(|task| {
        let status = task.state.name().to_ascii_lowercase();
        ([task.labels(), vec![("status", status)]].concat(), 1.0)
    });
    gauge(registry, "connector_status", "State of a task, in the status label", status);
}

fn of_rebalances(registry: &mut Registry, count: u64, since_last: Duration) {
    counter(
        registry,
        "worker_rebalance_completed_rebalances",
        "Rebalances completed by this worker",
        single(count as f64),
    );
    let age_ms = single(since_last.as_secs_f64() * 1000.0);
    gauge(registry, "worker_rebalance_time_since_last_rebalance_ms", "Time since the last rebalance", age_ms);
}

fn of_tasks(
    registry: &mut Registry,
    running: &[&TaskSnapshot],
    gauges: &[MetricDefinition],
    totals: &[MetricDefinition],
) {
    let values =
        |read: fn(&TaskCounts) -> f64| running.iter().map(move |task| (task.labels(), read(&task.counts)));
    for (name, help, read) in gauges {
        gauge(registry, name, help, values(*read));
    }
    for (name, help, read) in totals {
        counter(registry, name, help, values(*read));
    }
}

/// Registers the metrics that connectors report themselves. Debezium connectors get Debezium's metric names.
fn of_connectors(registry: &mut Registry, running: &[TaskSnapshot]) {
    let mut metrics: BTreeMap<String, Vec<(Labels, f64)>> = BTreeMap::new();
    for task in running {
        for (name, value) in task.metrics.of_connector() {
            let (prefix, labels) = match task.debezium_labels(name) {
                Some(labels) => ("debezium_metrics", labels),
                None => ("tidemill_connector", task.labels()),
            };
            metrics.entry(format!("{prefix}_{name}")).or_default().push((labels, value));
        }
    }
    for (name, values) in metrics {
        gauge(registry, &name, "Metric reported by the connector", values);
    }
}
