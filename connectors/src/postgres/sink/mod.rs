//! The Postgres sink, which accepts the configuration of Confluent's, Aiven's and Debezium's JDBC sinks.
//!
//! ```text
//! record -> event (operation, fields) -> catalog (table, statement) -> batch (encoded rows)
//!        -> writer -> plan (few statements, many rows) -> database (one transaction, with the offsets)
//! ```
//!
//! In reading order:
//!
//! * `connector`, `task`, `target`: the Connect interface; `preflight`: validation against the database;
//! * `options`: the parsed configuration; `confluent_keys`, `debezium_keys`, `preset`: its keys; `url`:
//!   `connection.url`;
//! * `batch_builder`: turns records into batches, using `event` (row operations) and `table_name` and
//!   `tombstones` (target tables);
//! * `table`, `catalog`, `evolution`, `column_type`: table definitions and DDL; `mirror`: the tables of the preset, which
//!   follow their sources; `statement`, `sql`: DML; `key_equality`: which keys can be compared as text;
//!   `unique_keys`, `special_indexes`: which collisions reveal a stale row; `row_scope`: inheriting tables;
//! * `column_text`, `json_text`, `temporal_text`: value encoding; `row_text`: row encoding; `batch`: the row
//!   buffer;
//! * `writer`: background writes; `plan`: grouping of rows into statements; `execute`: their execution;
//! * `database`: transactions and error isolation; `offsets`: exactly-once offsets;
//! * `target_reader`: reads the tables for `verify`.

mod batch;
mod batch_builder;
mod catalog;
mod column_text;
mod column_type;
mod confluent_keys;
mod connector;
mod database;
mod debezium_keys;
mod event;
mod evolution;
mod execute;
mod json_text;
mod key_equality;
mod mirror;
mod offsets;
mod options;
mod partition_order;
mod plan;
mod preflight;
mod preset;
mod rounding;
mod row_scope;
mod row_text;
mod special_indexes;
mod sql;
mod statement;
mod table;
mod table_name;
mod target;
mod target_reader;
mod task;
mod temporal_text;
mod tombstones;
mod unique_keys;
mod url;
mod writer;

pub use connector::PostgresSink;
