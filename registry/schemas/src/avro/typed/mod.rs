//! Converts between Rust types and Avro payloads, guided by the schema.
//!
//! `apache-avro` turns a Rust value into a tree, which `writer` encodes. Its own encoder is not used, because that applies the
//! lenient rules of schema resolution. `reader` deserializes a payload, with `containers`. `payloads` joins them, and reads each
//! written value back.

mod containers;
mod payloads;
mod reader;
mod writer;

#[cfg(test)]
mod tests;
