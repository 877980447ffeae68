//! The measured quantities, and their medians and ranges over the runs of a row.

use crate::clients::Ran;

/// A measured quantity.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Metric {
    pub(crate) name: &'static str,
    is_higher_better: bool,
}

/// Returns a metric for which less is better.
pub(crate) const fn cost(name: &'static str) -> Metric {
    Metric { name, is_higher_better: false }
}

/// Returns a metric for which more is better.
pub(crate) const fn rate(name: &'static str) -> Metric {
    Metric { name, is_higher_better: true }
}

pub(crate) const PER_CPU_SECOND: Metric = rate("thousand records per CPU s");
pub(crate) const PER_SECOND: Metric = rate("thousand records per s");
pub(crate) const MEGABYTES_PER_SECOND: Metric = rate("MB/s");
pub(crate) const CPU_PER_GIGABYTE: Metric = cost("broker CPU s per GB");
pub(crate) const CPU_PER_RECORD: Metric = cost("CPU µs per record");
pub(crate) const PEAK: Metric = cost("peak MiB");
pub(crate) const RESIDENT: Metric = cost("resident MiB");
pub(crate) const SECONDS: Metric = cost("s");
pub(crate) const P50: Metric = cost("p50 ms");
pub(crate) const P99: Metric = cost("p99 ms");

/// The values of one run. The first one stands for its row in the chart.
pub(crate) type Sample = Vec<(Metric, f64)>;

pub(crate) fn mebibytes(bytes: u64) -> f64 {
    bytes as f64 / f64::from(1 << 20)
}

impl Ran {
    pub(crate) fn cpu_seconds(&self) -> f64 {
        self.user_seconds + self.system_seconds
    }

    /// Returns the rates and the memory of a process that ran at full speed.
    pub(crate) fn throughput(&self) -> Sample {
        let thousands = self.records as f64 / 1e3;
        vec![
            (PER_CPU_SECOND, thousands / self.cpu_seconds()),
            (PER_SECOND, thousands / self.seconds),
            (PEAK, mebibytes(self.peak_bytes)),
        ]
    }

    /// Returns the figures that must not grow with the size of a workload.
    pub(crate) fn unit_cost(&self) -> Sample {
        vec![
            (CPU_PER_RECORD, self.cpu_seconds() * 1e6 / self.records as f64),
            (PEAK, mebibytes(self.peak_bytes)),
        ]
    }

    /// Returns the latencies that the run has measured.
    pub(crate) fn latency(&self) -> Sample {
        [(P50, self.p50_ms), (P99, self.p99_ms)]
            .into_iter()
            .filter_map(|(metric, value)| Some((metric, value?)))
            .collect()
    }

    /// Sets the percentiles from all latencies in milliseconds.
    pub(crate) fn with_latencies(self, mut latencies: Vec<f64>) -> Self {
        latencies.sort_unstable_by(f64::total_cmp);
        let percentile = |percent: usize| latencies.get(latencies.len() * percent / 100).copied();
        Self { p50_ms: percentile(50), p99_ms: percentile(99), ..self }
    }
}

/// The values of one side in all runs.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Spread {
    pub(crate) median: f64,
    pub(crate) min: f64,
    pub(crate) max: f64,
}

impl Spread {
    /// Returns `None` if no sample has the metric.
    fn of(samples: &[Sample], metric: Metric) -> Option<Self> {
        let mut values: Vec<f64> =
            samples.iter().flatten().filter(|(known, _)| *known == metric).map(|(_, value)| *value).collect();
        values.sort_unstable_by(f64::total_cmp);
        let min = *values.first()?;
        let max = *values.last()?;
        Some(Self {
            median: f64::midpoint(values[(values.len() - 1) / 2], values[values.len() / 2]),
            min,
            max,
        })
    }
}

/// One metric of a row.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Figure {
    pub(crate) metric: Metric,
    pub(crate) tidemill: Spread,
    pub(crate) peer: Option<Spread>,
}

impl Figure {
    /// Summarises the samples of Tidemill and of its peer.
    pub(crate) fn all([tidemill, peer]: &[Vec<Sample>; 2]) -> Vec<Self> {
        let figure = |&(metric, _): &(Metric, f64)| {
            Some(Self { metric, tidemill: Spread::of(tidemill, metric)?, peer: Spread::of(peer, metric) })
        };
        tidemill.first().into_iter().flatten().filter_map(figure).collect()
    }

    /// Returns the ratio of the medians, which is above 1 if Tidemill is better.
    pub(crate) fn advantage(&self) -> Option<f64> {
        let ratio = self.tidemill.median / self.peer?.median;
        Some(if self.metric.is_higher_better { ratio } else { ratio.recip() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_reports_median_range_and_advantage() {
        let runs = |values: &[f64]| {
            values.iter().map(|value| vec![(PER_SECOND, *value), (SECONDS, *value)]).collect()
        };
        let figures = Figure::all(&[runs(&[9.0, 1.0, 2.0]), runs(&[3.0, 5.0])]);
        assert_eq!(figures[0].tidemill, Spread { median: 2.0, min: 1.0, max: 9.0 });
        assert_eq!([figures[0].advantage(), figures[1].advantage()], [Some(0.5), Some(2.0)]);
        assert_eq!(Figure::all(&[runs(&[1.0]), Vec::new()])[0].advantage(), None);
    }
}
