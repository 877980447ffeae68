//! What holds whoever asks: `queries` and `restarts` of a SQL server with a broker, `robustness` of the engine alone. `access`: who may
//! ask for what.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod access;
mod cluster;
mod configuration;
mod gone_servers;
mod history;
mod many_queries;
mod mistakes;
mod queries;
mod rebuilds;
mod reference;
mod rest;
mod restarts;
mod robustness;
mod statements;
mod test_driver;
mod worker;
