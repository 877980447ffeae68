//! What holds whoever asks: `queries` and `restarts` of a SQL server with a broker, `robustness` of the engine alone. `access`: who may
//! ask for what.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod access;
mod change_events;
mod cluster;
mod configuration;
mod diagnostics;
mod gone_servers;
mod history;
mod limits;
mod many_queries;
mod mistakes;
mod parity;
mod queries;
mod rebuilds;
mod reference;
mod replay;
mod rest;
mod restarts;
mod robustness;
mod statements;
mod test_driver;
mod worker;
