//! JSON schemas, drafts 4 to 2020-12.
//!
//! `document` validates a schema with the `jsonschema` crate and resolves `$ref`. `comparison` checks compatibility
//! with the rules of Confluent's registry. It splits each schema into `facets`, and compares their `bounds` and the
//! members of `containers`. `applicable` finds the subschemas and defaults of a value in a record.

mod applicable;
mod bounds;
mod comparison;
mod containers;
mod document;
mod facets;

pub use applicable::{Applicable, DefaultSearch, ValuePath};
pub use document::{JsonSchema, Subschema};

#[cfg(test)]
mod tests;
