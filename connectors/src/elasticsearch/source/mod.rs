//! The Elasticsearch/OpenSearch source, which polls indexes by an incrementing field. In reading order:
//!
//! * `connector`: the connector and its task; `config`: its keys;
//! * `rounds`: paginated reads of each index in turn;
//! * `cursor`: the read position in an index;
//! * `fields`, `document`: field filters and schema inference.

mod config;
mod connector;
mod cursor;
mod document;
mod fields;
mod rounds;

pub use connector::SearchSource;
