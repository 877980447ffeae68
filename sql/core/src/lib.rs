//! The types, values and serialization formats of Tidemill SQL. This crate is internal; programs use `tidemill-sql`.
//!
//! In reading order: `schema` defines types and columns, and `value` the rows. `formats` serializes rows for the user's
//! topics, and `row_encoding` for stores and internal topics. `suggestion` completes error messages.

#![expect(missing_docs, reason = "only the SQL crates use this one, and a comment must add to the name")]

pub mod formats;
pub mod row_encoding;
pub mod schema;
pub mod suggestion;
pub mod value;
