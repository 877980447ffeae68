//! Protobuf schemas in proto2 and proto3 syntax.
//!
//! `file` compiles a schema with `protox`, which finds the standard imports in `built_in`, after `option_depth` has
//! checked it. `printer` and `options` print the canonical text, `comparison` checks compatibility, and `payload` encodes messages.

mod built_in;
mod comparison;
mod file;
mod option_depth;
mod options;
mod payload;
mod printer;

pub use file::ProtobufSchema;
pub(crate) use payload::encode;
pub use payload::{decode_message, from_json, message_indexes, to_json};
pub use prost_reflect;

#[cfg(test)]
mod tests;
