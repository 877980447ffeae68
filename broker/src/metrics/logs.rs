//! The sizes and offsets of the local logs, and the free space of their disk. They are read at each scrape.

use tidemill_http::metrics::{Labels, Registry, gauge};

use crate::broker_state::BrokerState;
use crate::disk::space::DiskSpace;
use crate::partition::partition::{Partition, Role};

/// A metric's name, its help text, whether only the leader reports it, and its accessor.
type Metric = (&'static str, &'static str, bool, fn(&Partition) -> f64);

/// The names with `topic_partition` are those of kafka_exporter.
const OF_PARTITIONS: [Metric; 4] = [
    ("kafka_log_log_size", "Size of a replica in bytes", false, |one| {
        one.with_log(|log| log.size_bytes()) as f64
    }),
    ("kafka_log_log_logendoffset", "Log end offset of a replica", false, |one| {
        one.with_log(|log| log.end_offset()) as f64
    }),
    ("kafka_topic_partition_oldest_offset", "Log start offset", true, |one| {
        one.with_log(|log| log.start_offset()) as f64
    }),
    ("kafka_topic_partition_current_offset", "High watermark", true, |one| one.high_watermark() as f64),
];

pub(super) fn labels(topic: &str, partition: i32) -> Labels {
    vec![("topic", topic.to_owned()), ("partition", partition.to_string())]
}

/// Blocks while a log is locked.
pub(crate) fn collect(broker: &BrokerState, registry: &mut Registry) {
    let partitions = broker.partitions.all();
    for (name, help, is_of_leader, read) in OF_PARTITIONS {
        let reported =
            partitions.iter().filter(|one| !is_of_leader || matches!(one.role(), Role::Leader { .. }));
        gauge(registry, name, help, reported.map(|one| (labels(one.topic(), one.id().index), read(one))));
    }
    let damaged: usize = partitions.iter().map(|one| one.with_log(|log| log.damaged_batches().count())).sum();
    broker.metrics.cleaner.damaged_batches.set(i64::try_from(damaged).unwrap_or(i64::MAX));
    let count = [(Labels::new(), partitions.len() as f64)];
    gauge(registry, "kafka_server_replicamanager_partitioncount", "Replicas on this broker", count);
    let path = broker.data_dir_path();
    let space = DiskSpace::of(path);
    let of_dir = |bytes: i64| (vec![("path", path.display().to_string())], bytes as f64);
    gauge(
        registry,
        "tidemill_log_dir_usable_bytes",
        "Free space of the data directory",
        space.map(|space| of_dir(space.usable_bytes)),
    );
    gauge(
        registry,
        "tidemill_log_dir_size_bytes",
        "Size of the data directory's volume",
        space.map(|space| of_dir(space.total_bytes)),
    );
}
