//! Integration tests of the library's public API, on the test driver and on a broker.

#![expect(clippy::unwrap_used, reason = "a test must fail if its setup fails")]

mod applications;
mod async_topologies;
mod async_values;
mod bad_input;
mod cases;
mod cdc_joins;
mod cdc_tables;
mod cluster;
mod compatibility;
mod copies;
mod describe;
mod exactly_once;
mod expired_changelogs;
mod expired_offsets;
mod failed_records;
mod flipped_bits;
mod foreign_key_model;
mod globals;
mod golden_descriptions;
mod initial_state;
mod large_restore;
mod last_commits;
mod outage;
mod outdated_state;
mod patterns;
mod processor_stores;
mod queries;
mod read_back;
mod redeploys;
mod registry;
mod run_sizes;
mod secured_queries;
mod self_join;
mod shared_runtime;
mod shared_sources;
mod slow_purge;
mod source_changelogs;
mod sources;
mod suppression_limits;
mod threads;
mod tokio_applications;
mod topology_changes;
mod unstable_serdes;
