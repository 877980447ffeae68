//! The Elasticsearch/OpenSearch sink. In reading order:
//!
//! * `connector`, `task`: the Connect interface;
//! * `config`: the parsed configuration; `keys`: shared keys; `elasticsearch`, `opensearch`: Confluent's and
//!   Aiven's keys;
//! * `target`, `mapping`, `indexes`: index names, mappings and index creation;
//! * `change_rows`, `document`, `json`, `versions`, `truncation`: conversion of records to bulk operations;
//! * `writer`, `lane`, `bulk`, `backoff`: concurrent bulk requests with retries;
//! * `bad_records`: handling of invalid and rejected records.

mod backoff;
mod bad_records;
mod bulk;
mod change_rows;
mod config;
mod connector;
mod document;
mod elasticsearch;
mod indexes;
mod json;
mod keys;
mod lane;
mod mapping;
mod opensearch;
mod target;
mod task;
mod truncation;
mod versions;
mod writer;

pub use connector::SearchSink;
