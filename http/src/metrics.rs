//! Builds the response of `/metrics` from values that are read at each scrape.

use std::fs;
use std::sync::atomic::AtomicU64;

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use prometheus_client::metrics::TypedMetric;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Metric;
pub use prometheus_client::registry::Registry;
use rustix::process::{Resource, getrlimit};
use rustix::time::{ClockId, clock_gettime};

/// The content type of OpenMetrics 1.0, as Prometheus requests it.
pub const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The names and values of the labels of one series.
pub type Labels = Vec<(&'static str, String)>;

/// Adds a gauge with these series.
pub fn gauge(
    registry: &mut Registry,
    name: &str,
    help: &str,
    series: impl IntoIterator<Item = (Labels, f64)>,
) {
    register(registry, name, help, series, Gauge::<f64, AtomicU64>::set);
}

/// Adds a counter with these series. Its name gets the suffix `_total`.
pub fn counter(
    registry: &mut Registry,
    name: &str,
    help: &str,
    series: impl IntoIterator<Item = (Labels, f64)>,
) {
    register(registry, name, help, series, Counter::<f64, AtomicU64>::inc_by);
}

fn register<M: Metric + TypedMetric + Default>(
    registry: &mut Registry,
    name: &str,
    help: &str,
    series: impl IntoIterator<Item = (Labels, f64)>,
    set: fn(&M, f64) -> f64,
) {
    let family = Family::<Labels, M>::default();
    for (labels, value) in series {
        // A family would write empty braces after the name.
        if labels.is_empty() {
            let metric = M::default();
            set(&metric, value);
            return registry.register(name, help, metric);
        }
        set(&family.get_or_create(&labels), value);
    }
    registry.register(name, help, family);
}

/// Returns the series of a metric without labels.
#[must_use]
pub fn single(value: impl Into<Option<f64>>) -> Option<(Labels, f64)> {
    Some((Labels::new(), value.into()?))
}

/// Adds the standard metrics of the process. Those that need `/proc` are missing without it.
fn of_process(registry: &mut Registry) {
    let cpu = clock_gettime(ClockId::ProcessCPUTime);
    counter(
        registry,
        "process_cpu_seconds",
        "User and system CPU time",
        single(cpu.tv_sec as f64 + cpu.tv_nsec as f64 / 1e9),
    );
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let resident_kib = status
        .lines()
        .find_map(|line| line.strip_prefix("VmRSS:")?.split_whitespace().next()?.parse::<f64>().ok());
    gauge(
        registry,
        "process_resident_memory_bytes",
        "Resident memory",
        single(resident_kib.map(|kib| kib * 1024.0)),
    );
    let open = fs::read_dir("/proc/self/fd").ok().map(|entries| entries.count() as f64);
    gauge(registry, "process_open_fds", "Open file descriptors", single(open));
    let limit = getrlimit(Resource::Nofile).current.map(|limit| limit as f64);
    gauge(registry, "process_max_fds", "The limit on open file descriptors", single(limit));
}

/// Responds with the metrics of the registries, and those of the process.
#[must_use]
pub fn respond(registries: &[&Registry]) -> Response {
    use prometheus_client::encoding::text::{encode, encode_registry};
    let mut text = String::new();
    let mut process = Registry::default();
    of_process(&mut process);
    let encoded = registries.iter().try_for_each(|registry| encode_registry(&mut text, registry));
    match encoded.and_then(|()| encode(&mut text, &process)) {
        Ok(()) => ([(header::CONTENT_TYPE, CONTENT_TYPE)], text).into_response(),
        Err(error) => {
            (StatusCode::INTERNAL_SERVER_ERROR, format!("cannot write metrics: {error}\n")).into_response()
        }
    }
}
