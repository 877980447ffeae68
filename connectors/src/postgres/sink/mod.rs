//! Writes records to tables, with the keys of the JDBC sinks of Confluent, Aiven and Debezium.
//!
//! ```text
//! record -> event (what it says) -> catalog (the table, its columns) -> batch (a statement and its row)
//!        -> writer -> plan (few statements, many rows) -> database (one transaction, with the offsets)
//! ```
//!
//! In reading order: `options` is what can be configured, `confluent_keys` and `debezium_keys` are the two ways to say it, `url`
//! says where the server is, `table_name` is the way from a topic to a table; `event` reads a record; `column_type`, `column_text`,
//! `json_text` and `moment` are types and values, `row_text` the rows made of them; `table` and `catalog` know the tables,
//! `evolution` alters them,
//! `statement` writes the SQL, `batch` gathers rows, `plan` puts them together, `execute` sends them; `offsets` stores how far a task
//! has come; `preparation` makes batches of records, `writer` has `database` write them meanwhile; `task` and `connector` are what the
//! worker sees, `preflight` looks at a database before.

mod batch;
mod catalog;
mod column_text;
mod column_type;
mod confluent_keys;
mod connector;
mod database;
mod debezium_keys;
mod event;
mod evolution;
mod execute;
mod json_text;
mod moment;
mod offsets;
mod options;
mod plan;
mod preflight;
mod preparation;
mod row_text;
mod statement;
mod table;
mod table_name;
mod task;
mod url;
mod writer;

pub use connector::PostgresSink;
