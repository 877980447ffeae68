//! Connectors for Elasticsearch and OpenSearch.
//!
//! * `sink`: writes records as documents; `source`: reads documents as records;
//! * `client`: the HTTP client; `connection`: its settings;
//! * `server`: version detection, and the APIs in which the two products differ.

mod client;
mod connection;
mod server;
mod sink;
mod source;

pub use sink::SearchSink;
pub use source::SearchSource;
