//! Integration tests of the SQL crate. Most run servers against a broker through the `cluster` harness;
//! `robustness` and `test_driver` use only the engine.

#![expect(clippy::unwrap_used, reason = "a panic is how a test fails")]

mod abandoned_planning;
mod access;
mod added_partitions;
mod batch;
mod change_events;
mod cluster;
mod configuration;
mod diagnostics;
mod expired_changelogs;
mod expired_offsets;
mod forwarded_queries;
mod json_defaults;
mod json_schemas;
mod key_encodings;
mod limits;
mod lost_records;
mod lost_state;
mod managed_services;
mod many_queries;
mod migrations;
mod mistakes;
mod other_registries;
mod parity;
mod queries;
mod rebuilds;
mod reference;
mod replaced_views;
mod replay;
mod rest;
mod restarts;
mod robustness;
mod schema_evolution;
mod schemas;
mod shared_topics;
mod slow_clients;
mod statements;
mod test_driver;
mod unreachable_servers;
mod user_functions;
mod view_reads;
mod worker;
