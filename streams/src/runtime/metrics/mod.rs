//! Application metrics: `collector` exports them to Prometheus, and `node_counts` counts records per node.

pub(super) mod collector;
pub(super) mod node_counts;
