//! The Elasticsearch/OpenSearch sink. In reading order:
//!
//! * `connector`, `task`: the Connect interface;
//! * `config`: the parsed configuration; `keys`: shared keys; `elasticsearch`, `opensearch`: Confluent's and
//!   Aiven's keys;
//! * `target`, `mapping`, `indexes`: index names, mappings and index creation;
//! * `change_rows`, `document`, `current_document`, `json`, `versions`, `index_metadata`, `scroll`: conversion of records to
//!   bulk operations;
//! * `operation`, `writer`, `lane`, `bulk`, `backoff`: concurrent bulk requests with retries;
//! * `conflicts`: records whose documents have a higher version;
//! * `bad_records`: handling of invalid and rejected records.
//!
//! `preset` has the defaults of `tidemill.ElasticsearchSink`, and `keyless` and `row_copies` its documents for tables
//! without a key. `target_reader` reads the indexes for `verify`.

mod backoff;
mod bad_records;
mod bulk;
mod change_rows;
mod config;
mod conflicts;
mod connector;
mod current_document;
mod document;
mod elasticsearch;
mod index_metadata;
mod indexes;
mod json;
mod keyless;
mod keys;
mod lane;
mod mapping;
mod opensearch;
mod operation;
mod preset;
mod row_copies;
mod scroll;
mod target;
mod target_reader;
mod task;
mod versions;
mod writer;

pub use connector::SearchSink;
