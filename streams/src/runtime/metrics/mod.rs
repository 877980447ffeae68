//! Application metrics: `collector` exports them to Prometheus, `latencies` times the work, and `node_counts` counts records
//! per node.

pub(super) mod collector;
pub(super) mod latencies;
pub(super) mod node_counts;
