//! Integration tests of the connectors and the Kafka Connect REST API. Each test starts its own broker and
//! worker.
//!
//! * `worker`, `topics`: fixtures for a broker and worker, REST requests, producing and consuming;
//! * `postgres_server`, `postgres_source`: fixtures for a Postgres server and a source connector on it;
//! * `configs`: shared connector configurations;
//! * `faulty_search_server`: a mock of Elasticsearch that injects faults;
//! * `postgres_source_*`, `postgres_sink*`, `postgres_tls`: the Postgres source and sink;
//! * `search_faults`: the Elasticsearch sink against the mock;
//! * `postgres_copy`: CDC pipelines from Postgres to Postgres;
//! * `key_types`: keys of composite, domain and extension types;
//! * `lost_records`: topics that expire or are deleted, and targets that are dropped;
//! * `files`, `datagen`: the file and datagen connectors;
//! * `requests`: REST responses and configuration validation;
//! * `management`: the topics, offsets, loggers and metrics endpoints;
//! * `manual`: the examples in `docs/connectors`;
//! * `access`: authorization;
//! * `exactly_once`: transactional sources;
//! * `secrets`: config providers and secret redaction;
//! * `cluster`: distributed mode;
//! * `takeover`: internal topics written by Apache Kafka Connect;
//! * `faults`: crashes of workers and servers;
//! * `external`: the tests that need Elasticsearch, a JVM or conda.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

mod access;
mod cluster;
mod concurrent_migrations;
mod configs;
mod datagen;
mod drift;
mod drift_events;
mod dumped_target;
mod exactly_once;
mod external;
mod failover;
mod faults;
mod faulty_search_server;
mod files;
mod inherited_tables;
mod key_types;
mod late_partitions;
mod leftover_rows;
mod lost_records;
mod management;
mod manual;
mod merged_tables;
mod postgres_copy;
mod postgres_presets;
mod postgres_server;
mod postgres_sink;
mod postgres_sink_batches;
mod postgres_sink_errors;
mod postgres_sink_tasks;
mod postgres_sink_types;
mod postgres_source;
mod postgres_source_changes;
mod postgres_source_gaps;
mod postgres_source_preflight;
mod postgres_source_setups;
mod postgres_source_signals;
mod postgres_source_slot;
mod postgres_source_snapshot;
mod postgres_source_types;
mod postgres_tls;
mod reconfigured;
mod requests;
mod restored_targets;
mod schemas;
mod search_faults;
mod secrets;
mod sink_defaults;
mod takeover;
mod topics;
mod unique_collisions;
mod verify;
mod whole_database;
mod worker;
