//! Avro, Protobuf and JSON schemas as a Schema Registry treats them. The crate does no I/O.
//!
//! [`ParsedSchema`] validates a schema, prints its canonical text, checks it against other versions, and converts
//! payloads to and from JSON. [`avro`], [`protobuf`] and [`json_schema`] implement the formats, and [`limits`] bounds
//! their input.

pub mod avro;
mod compatibility;
mod definition;
mod error;
mod json;
pub mod json_schema;
pub mod limits;
mod parsed;
pub mod protobuf;

pub use compatibility::{CompatibilityLevel, Incompatibility};
pub use definition::{Dependency, Reference, SchemaDefinition, SchemaType};
pub use error::{InvalidData, InvalidSchema};
pub use json::Json;
pub use parsed::ParsedSchema;
