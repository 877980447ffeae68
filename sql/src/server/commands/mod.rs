//! The command log: the ordered statements that define a service's catalog and queries.
//!
//! `log` reads and writes the command topic, `runner` applies the commands, and `status` is the result of one command.

pub(super) mod log;
pub(super) mod runner;
pub(super) mod status;
