//! ksqlDB's dialect in Tidemill SQL, without DataFusion. This crate is internal; programs use `tidemill-sql`.
//!
//! ```text
//! text -> parser -> ast -> analyzer (reads the catalog) -> plan -> engine -> topology
//! ```
//!
//! `expressions` compiles expressions, which call `functions` and `aggregates`.

#![expect(missing_docs, reason = "only the SQL crates use this one, and a comment must add to the name")]

pub mod aggregates;
pub mod analyzer;
pub mod ast;
pub mod catalog;
pub mod engine;
pub mod expressions;
pub mod functions;
pub mod parser;
pub mod plan;
