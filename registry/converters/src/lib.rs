//! Maps Kafka Connect's schemas and values to Avro, Protobuf and JSON Schema, as Confluent's converters do.
//!
//! Connect's converters and SQL share this mapping. It does no I/O. `codec` is the entry point; each format's folder
//! has `export` and `import` for schemas, and `encode` and `decode` for values.
//!
//! A Connect schema cannot be recursive. A field whose type contains itself becomes a string with the value as JSON.

mod avro;
mod codec;
mod json_schema;
mod mapping;
mod protobuf;

pub use codec::{Decoder, Encoder, Options, export};
pub use mapping::{DECIMAL_PRECISION, is_union, scrubbed};

#[cfg(test)]
mod tests;
