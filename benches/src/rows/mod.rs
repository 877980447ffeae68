//! The rows, in groups that share their setup, and the list of the standard ones.

mod backfill;
mod brokers;
mod captured;
mod cluster;
mod connect;
mod fetch;
mod file_load;
mod idle_partitions;
mod life;
mod many;
mod native;
mod nexmark;
mod paced;
mod produce;
mod repair;
mod schemas;
mod secured;
mod shop;
mod sink;
mod source;
mod sql_latency;
mod sql_load;
mod sql_start;
mod state;
mod streams;
mod view_reads;
mod views;

use crate::bench::Bench;

/// Measures the wanted rows of one group.
type Group = fn(&Bench) -> anyhow::Result<()>;

/// All groups, in measurement order.
pub(crate) const GROUPS: &[(&str, Group)] = &[
    ("broker life", life::measure),
    ("broker produce", produce::measure),
    ("broker fetch", fetch::measure),
    ("broker security", secured::measure),
    ("broker latency", paced::measure),
    ("broker scale", many::measure),
    ("client", native::measure),
    ("cluster", cluster::measure),
    ("cluster with idle partitions", idle_partitions::measure),
    ("streams", streams::measure),
    ("streams state", state::measure),
    ("nexmark", nexmark::measure),
    ("sql latency", sql_latency::measure),
    ("sql start", sql_start::measure),
    ("sql schemas", schemas::measure),
    ("sql lookups", sql_load::measure),
    ("sql files", file_load::measure),
    ("connect", connect::measure),
    ("sources", source::measure),
    ("sinks", sink::measure),
    ("shop", shop::measure),
    ("backfill", backfill::measure),
    ("shop against the last release", shop::measure_against_release),
    ("backfill against the last release", backfill::measure_against_release),
    ("view reads", view_reads::measure),
    ("streams growth", streams::measure_growth),
    ("views growth", views::measure),
    ("queries growth", sql_load::measure_growth),
    ("sources growth", source::measure_growth),
    ("repair", repair::measure),
];

/// The groups, and the rows of other groups, that a run without `BENCH_ROWS` has.
const STANDARD: [&str; 18] = [
    "broker/produce 100 B, acks=all",
    "broker/produce 1 KiB, acks=all",
    "broker/produce 1 KiB, synced",
    "broker/fetch 1 KiB",
    "broker/latency at 10,000 records/s",
    "cluster/replicate 1 KiB",
    "streams/filter and map, exactly once",
    "streams/count of a million keys, exactly once",
    "streams/stream-stream join, exactly once",
    "streams/restore 10 million records",
    "streams/pause when an instance joins",
    "nexmark",
    "sql/latency of a stateless query",
    "cdc/snapshot",
    "cdc/latency at 5,000 changes/s",
    "cdc/Postgres sink",
    "cdc/OpenSearch sink",
    "growth",
];

pub(crate) fn is_standard(row: &str) -> bool {
    STANDARD.contains(&row) || row.split_once('/').is_some_and(|(group, _)| STANDARD.contains(&group))
}
