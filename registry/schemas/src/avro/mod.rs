//! Avro schemas and Avro's binary encoding.
//!
//! `apache-avro` validates a schema, except for its `names`. `graph` also keeps the attributes that it discards,
//! which carry Connect's metadata; `parser` builds the graph and `printer` prints it. `resolution` checks
//! compatibility, and `transcoding` resolves a payload.
//! `binary` reads and writes primitive values, and `json_values` converts whole payloads. `typed` converts Rust types.

mod binary;
mod graph;
mod json_values;
mod names;
mod parser;
mod printer;
mod resolution;
mod transcoding;
mod typed;

pub use apache_avro;
pub use binary::{Reader, write_bytes};
pub use graph::{AvroSchema, Field, Kind, Node, NodeId};

pub use crate::varint::write_long;

#[cfg(test)]
mod tests;
