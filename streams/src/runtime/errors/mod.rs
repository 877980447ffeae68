//! Errors of applications and threads, and the runtime's reaction to them.
//!
//! `kinds` defines the errors. `uncaught` handles a failed thread, `failed_tasks` a processing failure,
//! `undecodable` a deserialization failure, and `sent_records` a record that the broker rejected.

pub(super) mod failed_tasks;
pub(super) mod kinds;
pub(super) mod sent_records;
pub(super) mod uncaught;
pub(super) mod undecodable;
