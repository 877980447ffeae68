//! The types, values and serialization formats of Tidemill SQL. This crate is internal; programs use `tidemill-sql`.
//!
//! In reading order: `schema` defines types and columns, `value` the rows, and `exact` the values of
//! Postgres's types. `dialect` selects between ksqlDB's and Postgres's meaning. `formats` serializes rows for the user's
//! topics, and `row_encoding` for stores and internal topics. `suggestion` completes error messages.

#![expect(missing_docs, reason = "only the SQL crates use this one, and a comment must add to the name")]

mod dialect;
pub mod exact;
pub mod formats;
pub mod row_encoding;
pub mod schema;
pub mod suggestion;
pub mod value;

pub use dialect::Dialect;
