//! Compatibility with the releases, checked against the frozen files in `compatibility`.
//!
//! * `frozen`: reads and unpacks the frozen files, and verifies their checksums;
//! * `servers`: starts servers, sends HTTP requests, reads topics and polls;
//! * `script`: runs the frozen scripts;
//! * `state_copies`: removes the local state or the changelogs of a data directory;
//! * `stored_records`, `stored_queries`, `stored_connectors`, `stored_views`, `stored_schemas`, `stored_security`: the
//!   released data directories open and continue;
//! * `query_model`: the expected results of the stored queries;
//! * `guides`: the SQL of the released guides;
//! * `program`: the released Rust API;
//! * `command_line`, `routes`, `config_keys`: the frozen lists.

mod command_line;
mod config_keys;
mod frozen;
mod guides;
mod program;
mod query_model;
mod routes;
mod script;
mod servers;
mod state_copies;
mod stored_connectors;
mod stored_queries;
mod stored_records;
mod stored_schemas;
mod stored_security;
mod stored_views;
