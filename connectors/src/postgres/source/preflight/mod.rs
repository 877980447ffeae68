//! Validates a configuration against the database before the connector starts.
//!
//! `server_checks`, `table_checks` and `pattern_check` report errors with their remedy. `advice` warns about
//! defaults that can lose data, and `preview` shows the first records without changing the database.

pub(super) mod advice;
pub(super) mod pattern_check;
pub(super) mod preview;
pub(super) mod server_checks;
pub(super) mod table_checks;
