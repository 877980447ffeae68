//! Compatibility with release 0.1, checked against the frozen files in `compatibility/v0.1`.
//!
//! * `frozen`: reads and unpacks the frozen files, and verifies their checksums;
//! * `servers`: starts servers, sends HTTP requests, reads topics and polls;
//! * `stored_records`, `stored_queries`, `stored_connectors`: the released data directory opens and continues;
//! * `query_model`: the expected results of the stored queries;
//! * `program`: the released Rust API;
//! * `command_line`, `routes`, `config_keys`: the frozen lists.

mod command_line;
mod config_keys;
mod frozen;
mod program;
mod query_model;
mod routes;
mod servers;
mod stored_connectors;
mod stored_queries;
mod stored_records;
