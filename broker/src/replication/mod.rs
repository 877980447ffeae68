//! Replication of partitions between brokers, by Kafka's protocol: followers fetch from the leader, and their fetch offsets
//! advance its high watermark.
//!
//! Reading order: `fetchers` runs one `fetcher` per leader, each with a `session`; `follower` applies a leader's response to a log; `isr` sends a
//! leader's ISR changes to the controller; `throttle` limits the traffic of reassignments. The leader's side of a fetch is
//! in `handlers::fetch` and `partition::leadership`. `leader_check` precedes the repair of a replica.

mod fetcher;
pub(crate) mod fetchers;
mod follower;
pub(crate) mod isr;
pub(crate) mod leader_check;
pub(crate) mod metrics;
mod session;
pub(crate) mod throttle;
