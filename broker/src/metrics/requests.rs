//! The number and the duration of requests, by API.

use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

/// In milliseconds. A fetch or a join may wait for a long time by design.
pub(crate) const BUCKETS_MS: [f64; 14] =
    [0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 25.0, 50.0, 100.0, 250.0, 500.0, 1_000.0, 5_000.0, 30_000.0];

type Request = [(&'static str, &'static str); 1];

#[derive(Debug)]
pub(crate) struct RequestMetrics {
    counts: Family<Request, Counter>,
    times: Family<Request, Histogram, fn() -> Histogram>,
}

impl RequestMetrics {
    pub(super) fn new(registry: &mut Registry) -> Self {
        let own = Self {
            counts: Family::default(),
            times: Family::new_with_constructor(|| Histogram::new(BUCKETS_MS)),
        };
        registry.register("kafka_network_requestmetrics_requests", "Completed requests", own.counts.clone());
        let help = "Time from the start of a request until its response is ready, in milliseconds";
        registry.register("kafka_network_requestmetrics_totaltimems", help, own.times.clone());
        own
    }

    pub(crate) fn note(&self, api: &'static str, elapsed: Duration) {
        let labels = [("request", api)];
        self.counts.get_or_create(&labels).inc();
        self.times.get_or_create(&labels).observe(elapsed.as_secs_f64() * 1e3);
    }
}
