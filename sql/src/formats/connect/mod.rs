//! Converts between SQL and Connect's data model, through which Avro, Protobuf and JSON Schema are mapped as in ksqlDB.
//!
//! `schema` converts types, `coercion` reads values and `values` writes them.

mod coercion;
mod schema;
mod values;

pub(super) use coercion::{Coercion, Fields, Rules, Target};
pub(super) use schema::{adapted, connect_schema, sql_type, without_dots};
pub(super) use values::{connect_struct, connect_value};
