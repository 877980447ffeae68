//! Streams changes through logical replication.
//!
//! `connection` speaks the replication protocol and `pgoutput` decodes its messages. `streaming` is the receive loop,
//! `changes` converts transactions to records, and `reselect` queries unchanged TOAST values. `publication` and
//! `replica_identity` prepare the tables. `slot_guard` monitors retained WAL, and `missed_changes` reports gaps.
//! `row_changes` converts single changes, `generated` adds their generated columns, and `deferred_keys` reorders those
//! of a table whose key is deferrable.

pub(super) mod changes;
pub(super) mod connection;
mod deferred_keys;
mod generated;
pub(super) mod missed_changes;
pub(super) mod pgoutput;
pub(super) mod publication;
pub(super) mod replica_identity;
pub(super) mod reselect;
mod row_changes;
pub(super) mod slot_guard;
pub(super) mod streaming;
