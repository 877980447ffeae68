//! SQL types (`sql_type`) and schemas (`columns`), displayed as in ksqlDB, and the parts of a row that a
//! query reads (`needed`).

mod columns;
mod needed;
mod sql_type;

pub(crate) use columns::{Column, Namespace, ROW_KEY, Schema, VIEW_KEY};
pub(crate) use needed::Needed;
pub(crate) use sql_type::{SqlType, StructField, quoted};
