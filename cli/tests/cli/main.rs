//! The binary from outside: real processes, real files, real sockets.
//!
//! * `process`: starting a broker and running commands;
//! * `serving`: a broker starts, says so, stops, and refuses what it cannot use;
//! * `topics`, `records`, `groups`, `applications`, `health`: each subcommand against a running broker;
//! * `configuration`, `configuration_page`: files, profiles and `config`; docs/configuration.md is up to date;
//! * `web_pages`: no HTTP endpoint serves a foreign origin or host name;
//! * `connect`: a worker starts, says so, answers, stops;
//! * `sql_shell`, `dev`: SQL without a server, and with all servers in one process;
//! * `demo`: the main job, and that it notices a difference;
//! * `readme`: every command of README.md works, and every example of the SQL reference;
//! * `released`: the data, API, flags and routes of earlier releases still work;
//! * `kill`: acknowledged records survive `kill -9`;
//! * `compaction`: so does the last value of each key when the log is compacted;
//! * `instances`: a Streams application counts once whoever is killed;
//! * `sql_kills`: so do the queries of SQL servers;
//! * `transactions`, `copier`, `workload`: transactions under late requests, zombies, kills; what clients saw is judged;
//! * `rounds`, `wire`: how much the fault tests do, and requests without a client.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod applications;
mod compaction;
mod configuration;
mod configuration_page;
mod connect;
mod copier;
mod demo;
mod dev;
mod groups;
mod health;
mod instances;
mod kill;
mod process;
mod readme;
mod records;
mod released;
mod rounds;
mod serving;
mod sql_kills;
mod sql_shell;
mod topics;
mod transactions;
mod web_pages;
mod wire;
mod workload;
