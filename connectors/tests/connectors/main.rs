//! Connectors on a worker and a broker of their own, asked over HTTP as Kafka Connect is.
//!
//! * `worker`: starting both, requests, waiting;
//! * `postgres_server`: a Postgres of a test's own;
//! * `postgres_source`: a database and the topics with its changes; `postgres_source_*`: the tests of that connector;
//! * `postgres_copy`, `search_changes`: the source feeds a sink, and the copy equals the table;
//! * `postgres_tls`: encrypted sessions of both;
//! * `files`: lines go from file to topic to file, also when the worker ends in between;
//! * `search_server`, `search_sink`, `search_source`: a real search server, documents that go there and come from there;
//! * `faulty_search_server`, `search_faults`: one that fails on purpose, and what becomes of the documents;
//! * `topics`: records that tests write and read themselves;
//! * `datagen`: records to try things with;
//! * `postgres_sink*`: records become rows; what the sink does with errors, restarts and zombies; what it says before it starts;
//! * `requests`: the answers of the REST API, and what is wrong with configurations;
//! * `management`: topics, offsets, loggers and figures;
//! * `access`: who may do what, if somebody decides that;
//! * `exactly_once`: sources that write in transactions;
//! * `secrets`: references to secrets, and that these are nowhere else;
//! * `cluster`: several workers share connectors;
//! * `takeover`: the topics of Kafka Connect's own workers;
//! * `faults`: workers and servers that end without a word; `rounds`: how often they do.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod access;
mod cluster;
mod datagen;
mod exactly_once;
mod faults;
mod faulty_search_server;
mod files;
mod management;
mod postgres_copy;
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
mod requests;
mod rounds;
mod search_changes;
mod search_faults;
mod search_server;
mod search_sink;
mod search_source;
mod secrets;
mod takeover;
mod topics;
mod worker;
