//! Puts records into a search server. In reading order:
//!
//! * `connector`: the connector and its task;
//! * `config`: what can be configured; `keys`, `elasticsearch` and `opensearch` read it from the keys of three worlds;
//! * `target`, `mapping`, `indexes`: where documents go, and that it is there;
//! * `change_rows`, `document`, `json`, `truncation`: what a record does to its index;
//! * `writer`, `lane`, `bulk`, `backoff`: requests, several at a time, until each operation is settled;
//! * `refusals`: what becomes of records that can be no documents.

mod backoff;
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
mod refusals;
mod target;
mod truncation;
mod writer;

pub use connector::SearchSink;
