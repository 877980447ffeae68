//! Configuration of the Postgres source, with Debezium's keys.
//!
//! `keys` declares them and `options` parses them. `selection` holds the table and column filters, `mask` the column
//! masks, and `snapshot_mode` the values of `snapshot.mode`. `server` reads the address, `topic_names` names the
//! topics, and `preset` has the defaults of `tidemill.PostgresSource`.

pub(super) mod ignored_keys;
pub(super) mod keys;
pub(super) mod mask;
pub(super) mod options;
pub(super) mod preset;
pub(super) mod selection;
pub(super) mod server;
pub(super) mod snapshot_mode;
pub(super) mod topic_names;
