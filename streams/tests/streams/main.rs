//! What a user of the library sees: text forms, results whatever the size of runs, applications on a broker.

#![expect(clippy::unwrap_used, reason = "a test that cannot make its world must stop")]

mod applications;
mod async_values;
mod bad_input;
mod cases;
mod cluster;
mod compatibility;
mod copies;
mod describe;
mod exactly_once;
mod failed_records;
mod flipped_bits;
mod globals;
mod golden_descriptions;
mod large_restore;
mod outage;
mod patterns;
mod processor_stores;
mod queries;
mod run_sizes;
mod self_join;
mod shared_runtime;
mod source_changelogs;
mod sources;
mod threads;
mod unstable_serdes;
