//! Configuration of the Postgres source, with Debezium's keys.
//!
//! `keys` declares them and `options` parses them. `selection` holds the table and column filters, `mask` the column
//! masks, and `snapshot_mode` the values of `snapshot.mode`.

pub(super) mod keys;
pub(super) mod mask;
pub(super) mod options;
pub(super) mod selection;
pub(super) mod snapshot_mode;
