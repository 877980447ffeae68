//! Writes the rows of `INSERT`, `UPDATE`, `DELETE`, `TRUNCATE`, `COPY` and `tidemill load`
//! (docs/decisions/0037-tables-that-sql-owns.md).
//!
//! * `statements` runs the queries of a statement, and `imports` writes the rows of `COPY` and of `/load`, which `row_parser` reads.
//! * `defaults` starts a new row. `row_writer` applies the constraints to a row, and encodes it.
//! * `topic_writer` has the Kafka transactions of the tables that SQL owns, and `key_set` their primary keys.

mod defaults;
mod imports;
mod key_set;
mod row_parser;
mod row_writer;
mod statements;
mod topic_writer;

pub(crate) use defaults::Defaults;
pub(crate) use imports::Import;
pub(crate) use statements::TableChanges;
pub(super) use topic_writer::TopicWriters;
