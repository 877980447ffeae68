//! Performance targets: the thresholds, and which of them apply to a row.

use crate::measure::{Bound, Kind, Medians, NOISE, Row, SENDFILE_SHARE};
use crate::peers::Side;

/// Whether a limit is an upper or a lower bound.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Direction {
    AtMost,
    AtLeast,
}

/// A threshold for a measured value.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limit {
    pub(crate) what: &'static str,
    pub(crate) direction: Direction,
    pub(crate) value: f64,
    /// Whether a miss fails the run. CPU time, memory and startup time do; throughput and latency depend on
    /// other load on the machine, so they are only reported.
    pub(crate) decides: bool,
}

impl Limit {
    const fn reported(self) -> Self {
        Self { decides: false, ..self }
    }
}

const fn at_most(what: &'static str, value: f64) -> Limit {
    Limit { what, direction: Direction::AtMost, value, decides: true }
}

const fn at_least(what: &'static str, value: f64) -> Limit {
    Limit { what, direction: Direction::AtLeast, value, decides: true }
}

// Compared with Kafka, on a two-core machine.
pub(crate) const PRODUCE_CPU: Limit = at_most("broker CPU for each GB, of Kafka's", 0.5);
const FETCH_CPU: Limit = at_most("broker CPU for each GB, of Kafka's", 1.0 / 3.0);
/// Both brokers serve fetches with `sendfile`, so its CPU cost is the floor.
const FETCH_CPU_OF_SENDFILE: Limit = at_most("broker CPU for each GB, of what sendfile itself takes", 1.25);
const THROUGHPUT: Limit = at_least("throughput, of Kafka's", 1.5).reported();
/// For client-bound rows: no slower than Kafka, within run-to-run noise.
const THROUGHPUT_OF_CLIENT: Limit =
    at_least("throughput, of Kafka's; the client is the limit", 1.0 - NOISE).reported();
const THROUGHPUT_OF_KERNEL: Limit =
    at_least("throughput, of Kafka's; sendfile is the limit", 1.0 - NOISE).reported();
const P99: Limit = at_most("p99, of Kafka's", 0.5).reported();
pub(crate) const RESIDENT: Limit = at_most("resident memory, of Kafka's", 0.1);
pub(crate) const SECURED_CPU: Limit = PRODUCE_CPU;
pub(crate) const SECURED_RESIDENT: Limit = at_most("resident MB", 100.0);
pub(crate) const START: Limit = at_most("start time, of Kafka's", 0.05);

// The best Rust broker known (krabka, 1 KiB records into the page cache).
const ABSOLUTE_CPU: Limit = at_most("broker CPU seconds for each GB", 0.75);
pub(crate) const ABSOLUTE_RESIDENT: Limit = at_most("resident MB", 33.0);

// Materialized views.
pub(crate) const VIEW_GROWTH: Limit = at_most("cost of a change, of that with a tenth of the state", 2.0);
pub(crate) const VIEW_STATE: Limit = at_least("state, of the memory budget", 10.0);
pub(crate) const VIEW_MEMORY: Limit = at_most("peak MiB above the budget", 128.0);

// Three nodes compared with three Kafka nodes.
pub(crate) const NODE_RESIDENT: Limit = at_most("resident MB", 100.0);
pub(crate) const STALL: Limit = at_most("time, of Kafka's", 1.0 / 3.0);
pub(crate) const FALSE_FAILOVERS: Limit = at_most("leader changes", 0.0);

// 10,000 partitions, idle connections.
pub(crate) const CREATED: Limit = at_most("seconds to create 10,000 partitions", 60.0);
pub(crate) const SERVED: Limit = at_most("seconds from the restart until all are served", 10.0);
pub(crate) const MANY_RESIDENT: Limit = at_most("resident MB with 10,000 partitions", 1_073.7);
pub(crate) const MANY_DESCRIPTORS: Limit = at_most("descriptors with 10,000 partitions", 15_000.0);
pub(crate) const CONNECTION: Limit = at_most("KiB for an idle connection", 32.0);

// The kernel baseline and the native client.
pub(crate) const OF_SENDFILE: Limit =
    at_least("fetch throughput, of sendfile over loopback", SENDFILE_SHARE).reported();
pub(crate) const NATIVE_PRODUCE: Limit = at_most("µs of CPU for a produced 100 B record", 0.2);
pub(crate) const NATIVE_CONSUME: Limit = at_most("µs of user CPU for a consumed 100 B record", 0.05);

// Streams compared with Kafka Streams.
const PER_CPU_SECOND: &str = "records for each CPU second, of Kafka Streams'";
pub(crate) const STATELESS: Limit = at_least(PER_CPU_SECOND, 3.0);
pub(crate) const STATEFUL: Limit = at_least(PER_CPU_SECOND, 5.0);
pub(crate) const RESTORED: Limit = at_most("time, of Kafka Streams'", 1.0 / 3.0);
pub(crate) const RESUMED: Limit = at_most("seconds", 2.0);
pub(crate) const PAUSED: Limit = at_most("time, of Kafka Streams'", 1.0).reported();
pub(crate) const BUDGET: Limit = at_most("of the budget, a tenth of it and 64 MiB", 1.0);

// Connect compared with Kafka Connect running Debezium and Apache Camel connectors.
const PER_WORKER_SECOND: &str = "records for each CPU second of the worker, of Kafka Connect's";
pub(crate) const ROWS_READ: Limit = at_least(PER_WORKER_SECOND, 5.0);
pub(crate) const CHANGES_READ: Limit = at_least(PER_WORKER_SECOND, 3.0);
pub(crate) const ROWS_WRITTEN: Limit = at_least(PER_WORKER_SECOND, 3.0);
pub(crate) const DOCUMENTS_WRITTEN: Limit = at_least(PER_WORKER_SECOND, 3.0);
pub(crate) const CHANGE_P99: Limit = at_most("ms", 20.0);
pub(crate) const WORKER_RESIDENT: Limit = at_most("resident memory, of Kafka Connect's", 0.1);
pub(crate) const WORKER_START: Limit = at_most("seconds", 0.2);

// SQL compared with Flink.
const PER_FLINK_SECOND: &str = "records for each CPU second, of Flink's";
pub(crate) const QUERY_OF_ROWS: Limit = at_least(PER_FLINK_SECOND, 3.0);
pub(crate) const QUERY_WITH_STATE: Limit = at_least(PER_FLINK_SECOND, 2.0);
pub(crate) const QUERY_RESIDENT: Limit = at_most("resident memory, of Flink's", 0.1);

// Ten times the per-core throughput in ksqlDB's documentation (docs/operate-and-deploy/capacity-planning.md).
// On four cores and with messages under 256 bytes, it expects 50 MB/s for a filter, 25 MB/s for a
// stream-table join, 12.5 MB/s for an aggregation and 7.7 MB/s for all three in a pipeline.
pub(crate) const ROWS_OF_KSQLDB: Limit = at_least("MB for each CPU second; ksqlDB: 12.5", 125.0);
pub(crate) const GROUPS_OF_KSQLDB: Limit = at_least("MB for each CPU second; ksqlDB: 3.1", 31.25);
pub(crate) const TABLE_JOIN_OF_KSQLDB: Limit = at_least("MB for each CPU second; ksqlDB: 6.3", 62.5);
pub(crate) const PIPELINE_OF_KSQLDB: Limit = at_least("MB for each CPU second; ksqlDB: 1.9", 19.25);

// Absolute SQL targets.
pub(crate) const IDLE_QUERY: Limit = at_most("KiB for a query that has nothing to do", 1_024.0);
pub(crate) const FILTERS_RESIDENT: Limit = at_most("resident MB with 500 queries", 2_000.0);
pub(crate) const FILTERS_AT_REST: Limit = at_most("cores that 500 queries keep busy at rest", 0.25);
pub(crate) const LOOKUPS: Limit = at_least("lookups a second over HTTP/2", 10_000.0).reported();
pub(crate) const LOOKUP_P99: Limit = at_most("ms", 5.0).reported();
pub(crate) const LOOKUPS_WITHIN: Limit = at_least("lookups a second in one process", 50_000.0).reported();
/// Output is flushed every 100 ms; grouped rows pass through a repartition topic first.
pub(crate) const ROW_P99: Limit = at_most("ms", 200.0).reported();
pub(crate) const GROUP_P99: Limit = at_most("ms", 400.0).reported();
pub(crate) const FIRST_ROW: Limit = at_most("seconds", 2.0);
pub(crate) const DEV_READY: Limit = at_most("seconds", 1.0);
pub(crate) const DEV_RESIDENT: Limit = at_most("resident MB", 150.0);
pub(crate) const AVRO_FILTER: Limit = at_most("times the CPU of the same filter over JSON", 1.0);
pub(crate) const REGISTRY_RESIDENT: Limit = at_most("resident MB", 15.0);

/// A measured value and its limit.
#[derive(Debug, Clone)]
pub(crate) struct Target {
    pub(crate) row: String,
    pub(crate) limit: Limit,
    /// `None` if the measurement failed, which misses the target.
    pub(crate) measured: Option<f64>,
}

impl Target {
    pub(crate) fn new(row: impl Into<String>, limit: Limit, measured: f64) -> Self {
        Self { row: row.into(), limit, measured: Some(measured) }
    }

    pub(crate) fn is_met(&self) -> bool {
        self.measured.is_some_and(|measured| match self.limit.direction {
            Direction::AtMost => measured <= self.limit.value,
            Direction::AtLeast => measured >= self.limit.value,
        })
    }
}

/// The row that the best Rust broker was measured with.
pub(crate) const ABSOLUTE_ROW: &str = "1 KiB, acks=all, page cache";

/// Returns the targets of a row that is compared with Kafka.
pub(crate) fn of_row(row: &Row) -> Vec<Target> {
    let (tidemill, kafka) = (row.medians(Side::Tidemill), row.medians(Side::Kafka));
    let name = format!("{}/{}", row.group, row.name);
    let target = |limit, measured| Target::new(name.clone(), limit, measured);
    let mut targets = Vec::new();
    targets.extend(cpu(row.kind, tidemill, kafka).map(|(limit, measured)| target(limit, measured)));
    let throughput = tidemill.records_per_second / kafka.records_per_second;
    match row.bound() {
        Bound::Broker => targets.push(target(THROUGHPUT, throughput)),
        Bound::Client => targets.push(target(THROUGHPUT_OF_CLIENT, throughput)),
        Bound::Kernel => targets.push(target(THROUGHPUT_OF_KERNEL, throughput)),
        Bound::Pace => {}
    }
    // An unthrottled client fills its own queue, so its latency reflects only the queue length.
    if let (Kind::Paced | Kind::Transactions, Some(ours), Some(theirs)) =
        (row.kind, tidemill.p99_ms, kafka.p99_ms)
    {
        targets.push(target(P99, ours / theirs));
    }
    if row.name == ABSOLUTE_ROW {
        targets.push(target(ABSOLUTE_CPU, tidemill.cpu_per_gigabyte));
    }
    targets
}

/// Returns the broker CPU limit and the measured value to compare with it.
fn cpu(kind: Kind, tidemill: Medians, kafka: Medians) -> Option<(Limit, f64)> {
    let of_kafka = tidemill.cpu_per_gigabyte / kafka.cpu_per_gigabyte;
    match kind {
        Kind::Produce | Kind::Transactions => Some((PRODUCE_CPU, of_kafka)),
        Kind::Fetch(limits) => {
            let least = limits.sendfile_cpu * FETCH_CPU_OF_SENDFILE.value;
            Some(if least > kafka.cpu_per_gigabyte * FETCH_CPU.value {
                (FETCH_CPU_OF_SENDFILE, tidemill.cpu_per_gigabyte / limits.sendfile_cpu)
            } else {
                (FETCH_CPU, of_kafka)
            })
        }
        Kind::Paced => None,
    }
}

#[cfg(test)]
mod tests {
    use crate::measure::FetchLimits;

    use super::*;

    #[test]
    fn a_bound_is_met_on_its_good_side_and_a_missing_measurement_misses_it() {
        let met = |limit, measured| Target { row: String::new(), limit, measured }.is_met();
        assert!(met(PRODUCE_CPU, Some(0.5)) && !met(PRODUCE_CPU, Some(0.51)));
        assert!(met(THROUGHPUT, Some(1.5)) && !met(THROUGHPUT, Some(1.49)));
        assert!(!met(PRODUCE_CPU, None) && !met(PRODUCE_CPU, Some(f64::NAN)));
    }

    #[test]
    fn fetching_takes_a_third_of_kafkas_cpu_unless_sendfile_itself_takes_more() {
        let medians = |cpu_per_gigabyte| Medians { cpu_per_gigabyte, ..Medians::default() };
        let target = |sendfile_cpu| {
            let limits = FetchLimits { sendfile: 1.0, sendfile_cpu, discarding: None };
            let (limit, measured) = cpu(Kind::Fetch(limits), medians(0.2), medians(0.6)).unwrap();
            (limit.value, measured)
        };
        assert_eq!(target(0.1), (FETCH_CPU.value, 0.2 / 0.6));
        assert_eq!(target(0.2), (FETCH_CPU_OF_SENDFILE.value, 1.0));
    }
}
