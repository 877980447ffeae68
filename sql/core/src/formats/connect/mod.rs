//! Converts between SQL and Connect's data model, through which Avro, Protobuf and JSON Schema are mapped as in ksqlDB.
//!
//! `schema` converts types, `coercion` reads values and `values` writes them. `coercion` matches fields by their
//! `names`, and leaves Avro's `unions` and Protobuf's `oneofs` to those files. `renames` follows a field to its other
//! names. `json_values` reads JSON, which needs no schema.

mod coercion;
mod json_losses;
mod json_values;
mod names;
mod oneofs;
mod renames;
mod schema;
mod unions;
mod values;

pub(super) use coercion::{Coercion, FieldTarget, Fields, Rules};
pub(super) use json_values::{JsonReader, extends};
pub(super) use oneofs::Regrouping;
pub(super) use renames::Renaming;
pub(super) use schema::{adapted, connect_schema, sql_type, without_dots};
pub(super) use unions::resolve_root;
pub(super) use values::{connect_struct, connect_value};
