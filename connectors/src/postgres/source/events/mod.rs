//! Builds change events in Debezium's format.
//!
//! `table` holds the key and row schemas of a table, `records` builds the events, `envelope` their schemas, and
//! `source_block` their `source` field. `row` converts cells, and `losses` collects the values that records lack.

pub(super) mod envelope;
pub(super) mod losses;
pub(super) mod records;
pub(super) mod row;
pub(super) mod source_block;
pub(super) mod table;
