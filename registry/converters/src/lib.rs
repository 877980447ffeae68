//! Maps Kafka Connect's schemas and values to Avro, Protobuf and JSON Schema, as Confluent's converters do.
//!
//! Connect's converters and SQL share this mapping. It does no I/O. `codec` is the entry point; each format's folder
//! has `export` and `import` for schemas, and `encode` and `decode` for values.
//!
//! A Connect schema cannot be recursive. A field whose type contains itself becomes a string with the value as JSON.

#![cfg_attr(
    not(all(feature = "avro", feature = "json-schema", feature = "protobuf")),
    allow(unused, irrefutable_let_patterns, unreachable_patterns, reason = "the formats share code")
)]

#[cfg(feature = "avro")]
mod avro;
mod codec;
#[cfg(feature = "json-schema")]
mod json_schema;
mod mapping;
#[cfg(feature = "protobuf")]
mod protobuf;

pub use codec::{Decoder, Encoder, Options, export};
#[cfg(feature = "json-schema")]
pub use json_schema::{
    ADDITIONAL_PROPERTIES, CONDITIONAL, JSON_DEFAULT, decode as decode_json, has_json_type, is_inapplicable,
    path_of_parsed_text, path_of_replaced_null, ranked_branches,
};
pub use mapping::{ALIASES, DECIMAL_PRECISION, FIELD_NUMBER, is_union, scrubbed};

#[cfg(test)]
mod tests;
