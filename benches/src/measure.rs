//! Samples one run, computes medians over interleaved runs, and classifies each row's bottleneck.

use crate::clients::Ran;
use crate::peers::{Peer, Side};
use crate::process::Cpu;

/// Clients that use this fraction of a core are the bottleneck.
const BUSY_CLIENT: f64 = 0.85;
/// A row that reaches this fraction of `sendfile` throughput is kernel-bound.
pub(crate) const SENDFILE_SHARE: f64 = 0.8;
/// If the discarding reader is faster by this factor, the row is client-bound.
const FASTER_READER: f64 = 1.25;
/// Relative differences below this are run-to-run noise on one machine.
pub(crate) const NOISE: f64 = 0.05;

/// One run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sample {
    pub(crate) ran: Ran,
    /// CPU seconds of the broker while the clients ran.
    broker_cpu: f64,
    /// CPU seconds of the clients, including their startup.
    client_cpu: f64,
    /// Resident memory of the broker after the run.
    resident_bytes: u64,
}

/// Runs clients against a broker and samples the resource usage of both.
pub(crate) fn observe(peer: &Peer, work: impl FnOnce() -> anyhow::Result<Ran>) -> anyhow::Result<Sample> {
    let (before, clients_before) = (peer.usage()?, Cpu::of_ended_children()?);
    let ran = work()?;
    let (after, clients_after) = (peer.usage()?, Cpu::of_ended_children()?);
    anyhow::ensure!(ran.failed == 0, "{} records failed", ran.failed);
    Ok(Sample {
        ran,
        broker_cpu: after.cpu_seconds - before.cpu_seconds,
        client_cpu: clients_after.total() - clients_before.total(),
        resident_bytes: after.resident_bytes,
    })
}

/// The machine's baselines for fetching a row's data, measured in the same run.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct FetchLimits {
    /// MB/s of values with `sendfile` over loopback, with the same page cache state as the row.
    pub(crate) sendfile: f64,
    /// CPU seconds per GB of the `sendfile` sender.
    pub(crate) sendfile_cpu: f64,
    /// MB/s of the discarding reader on the same records.
    pub(crate) discarding: Option<f64>,
}

/// A row's workload type, which determines its targets.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Kind {
    Produce,
    Fetch(FetchLimits),
    /// Records at a fixed rate; only latency is meaningful.
    Paced,
    Transactions,
}

/// Both sides' samples of one workload.
#[derive(Debug, Clone)]
pub(crate) struct Row {
    pub(crate) group: &'static str,
    pub(crate) name: String,
    pub(crate) client: &'static str,
    pub(crate) kind: Kind,
    pub(crate) record_bytes: usize,
    pub(crate) tidemill: Vec<Sample>,
    pub(crate) kafka: Vec<Sample>,
}

/// The medians of one side.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Medians {
    pub(crate) megabytes_per_second: f64,
    pub(crate) records_per_second: f64,
    /// Broker CPU seconds per gigabyte of record values.
    pub(crate) cpu_per_gigabyte: f64,
    /// Cores that the clients kept busy.
    pub(crate) client_cores: f64,
    pub(crate) p50_ms: Option<f64>,
    pub(crate) p99_ms: Option<f64>,
    pub(crate) p999_ms: Option<f64>,
    pub(crate) resident_bytes: f64,
}

/// The bottleneck of a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bound {
    /// The clients are saturated, the discarding reader is much faster, or both sides are equal. A faster
    /// broker would not help.
    Client,
    /// The row reaches `sendfile` throughput, limited by disk, page cache and loopback.
    Kernel,
    Broker,
    /// The rate is fixed.
    Pace,
}

impl Row {
    pub(crate) fn medians(&self, side: Side) -> Medians {
        let samples = match side {
            Side::Tidemill => &self.tidemill,
            Side::Kafka => &self.kafka,
        };
        let bytes = |sample: &Sample| sample.ran.records as f64 * self.record_bytes as f64;
        let of = |value: &dyn Fn(&Sample) -> f64| median(samples.iter().map(value).collect());
        let latency = |value: &dyn Fn(&Sample) -> Option<f64>| {
            let values: Vec<f64> = samples.iter().filter_map(value).collect();
            (!values.is_empty()).then(|| median(values))
        };
        Medians {
            megabytes_per_second: of(&|sample| bytes(sample) / 1e6 / sample.ran.seconds),
            records_per_second: of(&|sample| sample.ran.records as f64 / sample.ran.seconds),
            cpu_per_gigabyte: of(&|sample| sample.broker_cpu / (bytes(sample) / 1e9)),
            client_cores: of(&|sample| sample.client_cpu / sample.ran.seconds),
            p50_ms: latency(&|sample| sample.ran.p50_ms),
            p99_ms: latency(&|sample| sample.ran.p99_ms),
            p999_ms: latency(&|sample| sample.ran.p999_ms),
            resident_bytes: of(&|sample| sample.resident_bytes as f64),
        }
    }

    pub(crate) fn bound(&self) -> Bound {
        if self.kind == Kind::Paced {
            return Bound::Pace;
        }
        let (tidemill, kafka) = (self.medians(Side::Tidemill), self.medians(Side::Kafka));
        let ratio = tidemill.records_per_second / kafka.records_per_second;
        let same = (1.0 - NOISE..=1.0 + NOISE).contains(&ratio);
        let rate = tidemill.megabytes_per_second;
        let (is_of_kernel, is_read_faster) = match self.kind {
            Kind::Fetch(limits) => (
                rate >= limits.sendfile * SENDFILE_SHARE,
                limits.discarding.is_some_and(|discarding| discarding >= rate * FASTER_READER),
            ),
            _ => (false, false),
        };
        if is_of_kernel {
            Bound::Kernel
        } else if same || is_read_faster || tidemill.client_cores > BUSY_CLIENT {
            Bound::Client
        } else {
            Bound::Broker
        }
    }
}

/// Returns the median, or 0 for no values.
pub(crate) fn median(mut values: Vec<f64>) -> f64 {
    values.sort_unstable_by(f64::total_cmp);
    let middle = values.len() / 2;
    match (values.get(middle), values.len() % 2) {
        (Some(value), 1) => *value,
        (Some(value), _) => f64::midpoint(*value, values.get(middle - 1).copied().unwrap_or(*value)),
        (None, _) => 0.0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(kind: Kind, tidemill: (f64, f64), kafka: (f64, f64)) -> Row {
        let sample = |(seconds, client_cpu): (f64, f64)| Sample {
            ran: Ran { records: 1_000_000, seconds, ..Ran::default() },
            broker_cpu: 0.5,
            client_cpu,
            resident_bytes: 1,
        };
        let (tidemill, kafka) = (vec![sample(tidemill)], vec![sample(kafka)]);
        Row { group: "g", name: "n".into(), client: "c", kind, record_bytes: 1_000, tidemill, kafka }
    }

    #[test]
    fn the_median_is_the_middle_value_or_between_the_two() {
        assert_eq!(median(vec![9.0, 1.0, 2.0]), 2.0);
        assert_eq!(median(vec![4.0, 1.0, 2.0, 9.0]), 3.0);
        assert_eq!(median(Vec::new()), 0.0);
    }

    #[test]
    fn a_busy_client_or_equal_sides_bound_a_row_and_a_given_rate_always_does() {
        assert_eq!(row(Kind::Produce, (1.0, 0.2), (2.0, 0.2)).bound(), Bound::Broker);
        assert_eq!(row(Kind::Produce, (1.0, 0.9), (2.0, 0.2)).bound(), Bound::Client);
        assert_eq!(row(Kind::Produce, (1.0, 0.2), (1.04, 0.2)).bound(), Bound::Client);
        assert_eq!(row(Kind::Paced, (1.0, 0.2), (2.0, 0.2)).bound(), Bound::Pace);
    }

    #[test]
    fn the_kernel_bounds_what_is_as_fast_as_sendfile_and_the_client_what_another_reads_faster() {
        let bound = |sendfile, discarding| {
            let limits = FetchLimits { sendfile, sendfile_cpu: 0.1, discarding: Some(discarding) };
            row(Kind::Fetch(limits), (1.0, 0.2), (1.2, 0.2)).bound()
        };
        // The row has 1,000 MB/s.
        assert_eq!(bound(1_200.0, 1_000.0), Bound::Kernel);
        assert_eq!(bound(1_300.0, 1_250.0), Bound::Client);
        assert_eq!(bound(1_300.0, 1_200.0), Bound::Broker);
    }

    #[test]
    fn broker_cpu_counts_for_each_gigabyte_of_values() {
        let medians = row(Kind::Produce, (2.0, 0.2), (2.0, 0.2)).medians(Side::Tidemill);
        assert_eq!(medians.cpu_per_gigabyte, 0.5);
        assert_eq!(medians.megabytes_per_second, 500.0);
    }
}
