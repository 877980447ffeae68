//! Reads a search server by a field whose values grow. In reading order:
//!
//! * `connector`: the connector and its task; `config`: its keys;
//! * `rounds`: one index after the other, page by page;
//! * `cursor`: how far an index is read;
//! * `fields`, `document`: what a record gets of a document.

mod config;
mod connector;
mod cursor;
mod document;
mod fields;
mod rounds;

pub use connector::SearchSource;
