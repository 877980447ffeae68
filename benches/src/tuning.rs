//! The settings of every system that differ from its defaults. The report lists them.

use std::sync::OnceLock;

/// The `KEY=VALUE` pairs of one system.
pub(crate) type Tuning = &'static [&'static str];

/// The options of a JVM. A heap should be the smallest power of two with which its rows keep their throughput.
pub(crate) struct Jvm {
    heap_mib: u32,
    pub(crate) collector: &'static str,
}

/// `BENCH_HEAP_FACTOR`, if it is set. It scales the heaps, to check that larger ones are no faster.
pub(crate) static HEAP_FACTOR: OnceLock<f64> = OnceLock::new();

impl Jvm {
    pub(crate) fn heap(&self) -> String {
        format!("-Xmx{:.0}m", f64::from(self.heap_mib) * HEAP_FACTOR.get().unwrap_or(&1.0))
    }

    /// Returns the variables that `scripts/kafka` reads.
    pub(crate) fn environment(&self) -> [(&'static str, String); 2] {
        [("KAFKA_HEAP_OPTS", self.heap()), ("KAFKA_JVM_PERFORMANCE_OPTS", self.collector.to_owned())]
    }
}

/// On two cores it needs less CPU than G1, and no throughput row measures pauses.
const PARALLEL: &str = "-XX:+UseParallelGC";

/// With the default regions, every request of a megabyte would be a humongous object.
pub(crate) const KAFKA_JVM: Jvm =
    Jvm { heap_mib: 1_024, collector: "-XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:G1HeapRegionSize=16M" };
/// Like Tidemill, Kafka then leaves the size of socket buffers to the kernel.
pub(crate) const KAFKA: Tuning = &["socket.send.buffer.bytes=-1", "socket.receive.buffer.bytes=-1"];

pub(crate) const KAFKA_STREAMS_JVM: Jvm = Jvm { heap_mib: 1_024, collector: PARALLEL };
/// The batch and poll sizes are the defaults of Tidemill Streams.
pub(crate) const KAFKA_STREAMS: Tuning = &[
    "batch.size=65536",
    "max.poll.records=10000",
    "receive.buffer.bytes=-1",
    "send.buffer.bytes=-1",
    "statestore.cache.max.bytes=134217728",
    "probing.rebalance.interval.ms=60000",
    "enable.metrics.push=false",
];

pub(crate) const KAFKA_CONNECT_JVM: Jvm = Jvm { heap_mib: 1_024, collector: PARALLEL };
pub(crate) const DEBEZIUM_SOURCE: Tuning = &[
    "poll.interval.ms=5",
    "max.batch.size=8192",
    "max.queue.size=32768",
    "producer.override.batch.size=262144",
    "producer.override.send.buffer.bytes=-1",
];
pub(crate) const DEBEZIUM_SINK: Tuning = &[
    "batch.size=5000",
    "consumer.override.max.poll.records=5000",
    "consumer.override.receive.buffer.bytes=-1",
];

pub(crate) const FLINK_JVM: Jvm = Jvm { heap_mib: 1_024, collector: PARALLEL };
/// Mini-batches and split distinct aggregates are from Nexmark's own configuration. With 256 MiB of managed memory and whole index
/// blocks, RocksDB decompresses an index for each lookup, and the joins are ten times slower.
pub(crate) const FLINK: Tuning = &[
    "parallelism.default=2",
    "pipeline.object-reuse=true",
    "state.backend.type=rocksdb",
    "taskmanager.memory.managed.size=1g",
    "state.backend.rocksdb.memory.partitioned-index-filters=true",
    "state.backend.rocksdb.use-bloom-filter=true",
    "execution.checkpointing.interval=10 s",
    "execution.checkpointing.incremental=true",
    "table.exec.mini-batch.enabled=true",
    "table.exec.mini-batch.allow-latency=2 s",
    "table.exec.mini-batch.size=50000",
    "table.optimizer.distinct-agg.split.enabled=true",
    "table.exec.sink.upsert-materialize=NONE",
];
pub(crate) const FLINK_SOURCE: Tuning =
    &["properties.max.poll.records=10000", "properties.receive.buffer.bytes=-1"];
/// Not for the latency row, in which the producer does not linger.
pub(crate) const FLINK_SINK: Tuning =
    &["properties.batch.size=65536", "properties.linger.ms=100", "properties.send.buffer.bytes=-1"];

/// For Nexmark.
pub(crate) const TIDEMILL_SQL: Tuning =
    &["ksql.streams.num.stream.threads=2", "ksql.streams.tidemill.state.memory.bytes=268435456"];

/// The systems in the order of the report.
pub(crate) const ALL: [(&str, Option<&Jvm>, Tuning); 8] = [
    ("Kafka", Some(&KAFKA_JVM), KAFKA),
    ("Kafka Streams", Some(&KAFKA_STREAMS_JVM), KAFKA_STREAMS),
    ("Debezium source", Some(&KAFKA_CONNECT_JVM), DEBEZIUM_SOURCE),
    ("Debezium JDBC sink", Some(&KAFKA_CONNECT_JVM), DEBEZIUM_SINK),
    ("Flink", Some(&FLINK_JVM), FLINK),
    ("Flink Kafka source", None, FLINK_SOURCE),
    ("Flink Kafka sink", None, FLINK_SINK),
    ("Tidemill SQL", None, TIDEMILL_SQL),
];

/// Splits `KEY=VALUE` settings into keys and values.
pub(crate) fn pairs<'a>(settings: &[&'a str]) -> impl Iterator<Item = (&'a str, &'a str)> {
    settings.iter().map(|setting| setting.split_once('=').unwrap_or((setting, "")))
}
