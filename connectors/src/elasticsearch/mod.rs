//! Elasticsearch and OpenSearch: `client` asks a server, reached as `connection` says; `server` knows in what the two differ;
//! `sink` writes documents, `source` reads them.

mod client;
mod connection;
mod server;
mod sink;
mod source;

pub use sink::SearchSink;
pub use source::SearchSource;
